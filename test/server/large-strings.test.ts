// A large string on its way: copied as little as may be, whole whatever place it has in what its client sends, and its
// buffers given back.
import { expect, test } from 'vitest';
import { entryTimeMs, sealEntry } from '../../src/base/entry.ts';
import { MiB } from '../../src/base/limits.ts';
import { stringsOf } from '../../src/commands/string/values.ts';
import { BIG_BYTES } from '../../src/store/memory/allocator.ts';
import { ManualNode, resp, type ManualSocket } from './manual-node.ts';

const LENGTH = BIG_BYTES + MiB + 1;
const VALUE = Buffer.alloc(LENGTH, 'abcdefghijklm').toString('latin1');

interface Place {
  readonly node: ManualNode;
  readonly client: ManualSocket;
  readonly discarded: readonly number[];
}

/** What is given back is written over, as it may be another's then. */
function leader(): Place {
  const discarded: number[] = [];
  const discard = (bytes: Uint8Array): void => {
    discarded.push(bytes.length);
    bytes.fill(0);
  };
  ManualNode.discard = discard;
  ManualNode.memory = { discard };
  const node = ManualNode.leader();
  ManualNode.discard = undefined;
  ManualNode.memory = {};
  return { node, client: node.connect(), discarded };
}

function sendInChunks(client: ManualSocket, bytes: Uint8Array): void {
  for (let at = 0; at < bytes.length; at += MiB) client.sendBytes(bytes.subarray(at, at + MiB));
}

function bufferOf({ node: { machine } }: Place, key: string): number {
  const { keyspace } = machine;
  return stringsOf(keyspace).span(keyspace.database(0).find(Buffer.from(key), 0, key.length)).bytes.buffer.byteLength;
}

function expectWhole({ node, client }: Place, key: string): void {
  client.send(`GET ${key}`);
  expect(client.take() === `$${LENGTH}\r\n${VALUE}\r\n`, key).toBe(true);
  const { keyspace } = node.machine;
  expect({ ...keyspace.digest() }).toEqual({ ...keyspace.digestSlow() });
}

test('in chunks: it stays where it came, and a copy goes to the log', () => {
  const place = leader();
  const { node, client, discarded } = place;
  client.send('SET other 1');
  sendInChunks(client, Buffer.concat([resp(['SET', 'key', VALUE]), resp(['INCR', 'other'])]));
  const { entry } = node.proposals[1]!;
  expect(entry.buffer.byteLength).toBe(entry.length);
  node.commitAll();
  node.commitAll();
  expect(client.take()).toBe('+OK\r\n+OK\r\n:2\r\n');
  const inUse = bufferOf(place, 'key');
  expect(inUse).toBeGreaterThan(LENGTH);
  expect(inUse).toBeLessThan(LENGTH + 8192);
  expect(discarded).not.toContain(inUse);
  expectWhole(place, 'key');
  client.send('APPEND key x', 'SETRANGE key 0 xyz', 'STRLEN key', 'GETRANGE key 0 4');
  node.commitAll();
  expect(client.take()).toBe(`:${LENGTH + 1}\r\n:${LENGTH + 1}\r\n:${LENGTH + 1}\r\n$5\r\nxyzde\r\n`);
});

test('the copy for the log is made a little in each turn, and what is written meanwhile goes behind it', () => {
  const { node, client } = leader();
  const other = node.connect();
  node.clock.holdsTurns = true;
  sendInChunks(client, resp(['SET', 'key', VALUE]));
  other.send('SET small 1');
  other.send('GET none');
  let turns = 0;
  for (; node.proposals.length === 0 && turns < 1000; turns++) node.clock.oneTurn();
  expect(turns).toBeGreaterThanOrEqual(LENGTH / MiB - 1);
  expect(turns).toBeLessThan(1000);
  node.clock.holdsTurns = false;
  node.clock.endTurn();
  node.commitAll();
  node.commitAll();
  expect([client.take(), other.take()]).toEqual(['+OK\r\n', '+OK\r\n$-1\r\n']);
});

test.each(['k', 'ke', 'key'])('at once, wherever its words begin (%s)', (key) => {
  const place = leader();
  place.client.sendBytes(resp(['SET', key, VALUE]));
  place.node.commitAll();
  expect(place.client.take()).toBe('+OK\r\n');
  expectWhole(place, key);
});

test('with more behind it that is still to be read: options, and other commands of a transaction', () => {
  const place = leader();
  const { node, client } = place;
  sendInChunks(client, Buffer.concat([resp(['SET', 'key', VALUE, 'EX', '100']), resp(['TTL', 'key'])]));
  node.commitAll();
  expect(client.take()).toBe('+OK\r\n:100\r\n');
  expectWhole(place, 'key');
  sendInChunks(
    client,
    Buffer.concat([
      resp(['MULTI']),
      resp(['SET', 'other', VALUE]),
      resp(['DEL', 'other']),
      resp(['SET', 'b', '1']),
      resp(['EXEC']),
    ]),
  );
  node.commitAll();
  expect(client.take()).toBe('+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n+OK\r\n:1\r\n+OK\r\n');
  expectWhole(place, 'key');
});

test('with another entry in the buffer of its own, which is still to be read: it is copied', () => {
  const place = leader();
  const { node, client } = place;
  const first = node.machine.appliedIndex + 1;
  const made = [
    ['SET', 'key', VALUE],
    ['SET', 'other', 'whole'],
  ].map((args, i) => {
    const elsewhere = leader().node;
    elsewhere.connect().sendBytes(resp(args));
    elsewhere.clock.pass(1);
    const { entry } = elsewhere.proposals[0]!;
    sealEntry(entry, 1, first + i, 0);
    return entry;
  });
  const all = new Uint8Array(made[0]!.length + made[1]!.length);
  all.set(made[0]!);
  all.set(made[1]!, made[0]!.length);
  const entries = [all.subarray(0, made[0]!.length), all.subarray(made[0]!.length)].map((bytes, i) => ({
    index: first + i,
    term: 1,
    timeMs: entryTimeMs(bytes),
    proposal: 0,
    bytes,
    takenMs: 0,
    persistedMs: 0,
    committedMs: 0,
  }));
  node.deliver({ type: 'committed', entries });
  expect(bufferOf(place, 'key')).not.toBe(all.length);
  expectWhole(place, 'key');
  client.send('GET other');
  expect(client.take()).toBe('$5\r\nwhole\r\n');
});

test('read by the command that changes or removes it', () => {
  const place = leader();
  const { node, client } = place;
  const reply = `$${LENGTH}\r\n${VALUE}\r\n`;
  const expectReply = (expected: string, ...args: string[]): void => {
    client.sendBytes(resp(args));
    node.commitAll();
    expect(client.take() === expected, args.join(' ').slice(0, 50)).toBe(true);
  };
  expectReply('+OK\r\n', 'SET', 'key', VALUE);
  expectReply(reply, 'SET', 'key', VALUE, 'GET');
  expectReply(reply, 'GETSET', 'key', VALUE);
  expectReply(':1\r\n', 'COPY', 'key', 'copy');
  expectReply(reply, 'GETDEL', 'key');
  expectReply(`:${LENGTH + 3}\r\n`, 'APPEND', 'copy', 'end');
  expectReply(`:${LENGTH + 5}\r\n`, 'SETRANGE', 'copy', String(LENGTH + 2), 'end');
  expectReply(`:${LENGTH + 5}\r\n`, 'BITOP', 'AND', 'copy', 'copy', 'copy');
  expectReply('+OK\r\n', 'RENAME', 'copy', 'key');
  expectReply(`$${LENGTH + 5}\r\n${VALUE}enend\r\n`, 'GETDEL', 'key');
  expect(node.machine.keyspace.usedBytes).toBeLessThan(MiB);
});
