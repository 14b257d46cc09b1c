// The engine between its clients and consensus: what it hands over, and what it tells whom.
import { describe, expect, test } from 'vitest';
import { BATCH_RECORDS_MAX, BATCH_TARGET_BYTES, MiB } from '../../src/base/limits.ts';
import { Errors } from '../../src/commands/errors.ts';
import { GATHER_MS_MAX } from '../../src/engine/forwarder.ts';
import { ManualNode, resp } from '../server/manual-node.ts';

const OK = '+OK\r\n';
const count = (text: string, part: string): number => text.split(part).length - 1;

describe('a batch that gathers while no leader is known', () => {
  const WRITES = BATCH_RECORDS_MAX + 5000;

  function gathered(): { node: ManualNode; client: ReturnType<ManualNode['connect']> } {
    const node = ManualNode.follower();
    node.state('follower', 0, 3);
    const client = node.connect();
    const command = resp(['SET', 'a', '1']);
    for (let left = WRITES; left > 0; left -= 1000)
      client.sendBytes(...Array.from({ length: Math.min(left, 1000) }, () => command));
    expect(node.outbox).toEqual([]);
    return { node, client };
  }

  test('becomes entries that every node can apply', () => {
    const { node, client } = gathered();
    node.state('leader', 1, 4);
    for (const { entry } of node.proposals) expect(entry.length).toBeLessThan(2 * BATCH_TARGET_BYTES);
    const counts = node.commitAll();
    expect(Math.max(...counts)).toBeLessThanOrEqual(BATCH_RECORDS_MAX);
    expect(counts.reduce((sum, n) => sum + n, 0)).toBe(WRITES);
    expect(count(client.take(), OK)).toBe(WRITES);
  });

  test('is forwarded in pieces that the leader takes', () => {
    const { node, client } = gathered();
    node.state('follower', 3, 4);
    for (const forward of node.forwards) {
      expect(forward.count).toBeLessThanOrEqual(BATCH_RECORDS_MAX);
      node.commitForward(forward);
    }
    expect(count(client.take(), OK)).toBe(WRITES);
  });
});

describe('forwards', () => {
  const big = (n: number): Uint8Array => resp(['SET', `k${n}`, 'x'.repeat(MiB)]);

  test('more than the leader has dealt with are held back, and go on once it has', () => {
    const node = ManualNode.follower();
    const client = node.connect();
    for (let n = 0; n < 20; n++) client.sendBytes(big(n));
    expect(node.server.gates.heldBy('log').size).toBe(1);
    expect(node.forwards.length).toBeLessThan(15);
    expect(client.paused).toBe(true);
    for (let turns = 0; node.forwards.length > 0 && turns < 50; turns++) node.commitForward(node.forwards[0]!);
    expect(count(client.take(), OK)).toBe(20);
    expect(node.server.gates.heldBy('log').size).toBe(0);
    expect(client.paused).toBe(false);
  });

  test('many small ones are held back too, since their objects count', () => {
    const node = ManualNode.follower();
    // Their bytes alone take less than 1 MiB.
    for (let n = 0; n < 8000 && !node.engine.congested; n++) {
      node.connect().send('SET a 1');
      // Each write leaves alone, as it does after its longest wait.
      node.clock.nowMs += GATHER_MS_MAX;
      node.engine.flush();
    }
    expect(node.engine.congested).toBe(true);
    for (const forward of node.forwards.slice(0, 100)) node.commitForward(forward);
    expect(node.engine.congested).toBe(false);
  });

  test('a forward that was lost is uncertain as soon as a later one is applied', () => {
    const node = ManualNode.follower();
    const [first, second] = [node.connect(), node.connect()];
    first.send('SET a 1');
    node.outbox.length = 0;
    second.send('SET b 1');
    node.commitForward(node.forwards[0]!);
    expect(second.take()).toBe(OK);
    expect(first.take()).toBe(`-${Errors.uncertain}\r\n`);
  });

  test('a refusal that was meant for a boot before this one fails nothing', () => {
    const node = ManualNode.follower();
    const client = node.connect();
    client.send('SET a 1');
    for (let id = 1; id < 10; id++) node.deliver({ type: 'forward-failed', id, code: 'unknown' });
    expect(client.take()).toBe('');
    node.commitForward(node.forwards[0]!);
    expect(client.take()).toBe(OK);
  });

  /** A node whose leader is gone with two writes that it had forwarded; a third came while nobody led. */
  function orphaned(): { node: ManualNode; client: ReturnType<ManualNode['connect']> } {
    const node = ManualNode.follower();
    const client = node.connect();
    client.send('APPEND a 1');
    client.send('APPEND a 2');
    expect(node.forwards.map((forward) => forward.count)).toEqual([1, 1]);
    node.state('follower', 0, 3);
    client.send('APPEND a 3');
    return { node, client };
  }

  test('forwards that the leader of an earlier term did not get into the log go again, in order, once an entry of a later one shows it', () => {
    const { node, client } = orphaned();
    node.outbox.length = 0;
    node.state('follower', 3, 3);
    expect(node.forwards).toEqual([]);
    node.noop();
    expect(node.forwards.map((forward) => [forward.leader, forward.term, forward.count])).toEqual([[3, 3, 3]]);
    expect(client.take()).toBe('');
    node.commitForward(node.forwards[0]!);
    expect(client.take()).toBe(':1\r\n:2\r\n:3\r\n');
  });

  test('a node that leads now proposes them itself', () => {
    const { node, client } = orphaned();
    node.outbox.length = 0;
    node.state('leader', 1, 3);
    expect(node.proposals).toEqual([]);
    node.noop();
    expect(node.commitAll()).toEqual([3]);
    expect(client.take()).toBe(':1\r\n:2\r\n:3\r\n');
  });

  test('a forward that got there goes only once', () => {
    const { node, client } = orphaned();
    node.commitForward(node.forwards[0]!);
    expect(client.take()).toBe(':1\r\n');
    node.outbox.length = 0;
    node.state('follower', 3, 3);
    node.noop();
    expect(node.forwards.map((forward) => forward.count)).toEqual([2]);
  });

  test('if the leader cut a forward in two, the part that did not get there goes again', () => {
    const node = ManualNode.follower();
    const client = node.connect();
    client.send('APPEND a 1', 'APPEND a 2', 'APPEND a 3');
    const [forward] = node.forwards;
    const all = forward!.records;
    Object.assign(forward!, { count: 1, records: all.slice(0, all.length / 3) });
    node.commitForward(forward!);
    expect(client.take()).toBe(':1\r\n');
    node.state('follower', 3, 3);
    node.noop();
    node.commitForward(node.forwards[0]!);
    expect(client.take()).toBe(':2\r\n:3\r\n');
  });

  test('the refusal of a leader whose term is over is no answer; without another one the client hears that its write was not applied', () => {
    const { node, client } = orphaned();
    for (const { id } of node.forwards) node.deliver({ type: 'forward-failed', id, code: 'not-leader' });
    expect(client.take()).toBe('');
    node.clock.pass(5000);
    expect(count(client.take(), 'not applied')).toBe(3);
  });

  test('a forward that finds its leader gone before it leaves the node waits for the next one, as what comes after it does', () => {
    const node = ManualNode.follower();
    const client = node.connect();
    client.send('APPEND a 1');
    client.send('APPEND a 2');
    const gone = node.forwards;
    node.outbox.length = 0;
    node.state('follower', 0, 2);
    client.send('APPEND a 3');
    for (const { id } of gone) node.deliver({ type: 'forward-failed', id, code: 'leader-gone' });
    expect(client.take()).toBe('');
    node.state('follower', 3, 3);
    node.noop();
    expect(node.forwards.map((forward) => forward.count)).toEqual([3]);
    node.commitForward(node.forwards[0]!);
    expect(client.take()).toBe(':1\r\n:2\r\n:3\r\n');
  });

  test('a forward that its leader refuses as deposed waits for the next one, though this node has not heard of that yet', () => {
    const node = ManualNode.follower();
    const client = node.connect();
    client.send('APPEND a 1');
    node.deliver({ type: 'forward-failed', id: node.forwards[0]!.id, code: 'not-leader' });
    expect(client.take()).toBe('');
    node.outbox.length = 0;
    node.state('follower', 3, 3);
    node.noop();
    node.commitForward(node.forwards[0]!);
    expect(client.take()).toBe(':1\r\n');
  });

  test('nothing that a later write of its connection has overtaken goes again, though the leader had only begun with that one', () => {
    const node = ManualNode.follower();
    const client = node.connect();
    client.send('APPEND a 1');
    client.send('APPEND a 2', 'APPEND a 3');
    const second = node.forwards[1]!;
    Object.assign(second, { count: 1, records: second.records.slice(0, second.records.length / 2) });
    node.commitForward(second);
    node.state('follower', 3, 3);
    node.outbox.length = 0;
    node.noop();
    expect(node.forwards.map((forward) => forward.count)).toEqual([1]);
    node.commitForward(node.forwards[0]!);
    expect(client.take()).toBe(`-${Errors.uncertain}\r\n:1\r\n:2\r\n`);
  });

  test('if the leader cut a forward in two and got only its end into the log, nothing goes again', () => {
    const node = ManualNode.follower();
    const client = node.connect();
    client.send('APPEND a 1', 'APPEND a 2');
    const [forward] = node.forwards;
    Object.assign(forward!, { count: 1, records: forward!.records.slice(forward!.records.length / 2) });
    node.commitForward(forward!);
    expect(client.take()).toBe(`-${Errors.uncertain}\r\n:1\r\n`);
    node.state('follower', 3, 3);
    node.noop();
    expect(node.forwards).toEqual([]);
  });

  test('writes that have gathered behind a forward that goes again make entries of their usual size', () => {
    const { node, client } = orphaned();
    for (let n = 0; n < 8; n++) client.send(...Array.from({ length: 100 }, () => `SET b ${'x'.repeat(1000)}`));
    node.state('leader', 1, 3);
    node.noop();
    for (const { entry } of node.proposals) expect(entry.length).toBeLessThan(2 * BATCH_TARGET_BYTES);
    expect(node.commitAll().reduce((sum, n) => sum + n, 0)).toBe(803);
  });

  test('a forward that is too large to be kept is known to be lost', () => {
    const node = ManualNode.follower();
    const client = node.connect();
    client.sendBytes(big(1));
    node.state('follower', 3, 3);
    expect(client.take()).toBe('');
    node.noop();
    expect(client.take()).toMatch(/^-CLUSTERDOWN .*not applied\r\n$/);
  });
});

test('a peer’s records in a proposal that comes to nothing are not taken for those of a session here', () => {
  const node = ManualNode.leader();
  const donor = ManualNode.follower();
  donor.connect().send('SET x 1');
  const { records } = donor.forwards[0]!;
  // The same bytes as if node 2 had sent them: session 1, write 1.
  const foreign = records.slice();
  foreign[8] = 2;
  node.deliver({ type: 'forwarded', from: 2, id: 1, term: 1, count: 1, records: foreign });
  const client = node.connect();
  client.send('SET y 1');
  const [proposal, own] = node.proposals;
  node.deliver({ type: 'refused', id: proposal!.id, reason: 'transferring' });
  if (own === undefined) {
    node.outbox.shift();
    node.commitAll();
    expect(client.take()).toBe(OK);
  } else {
    expect(client.take()).toBe('');
  }
});

test('clients go on when the batch that held them back was refused for want of a leader', () => {
  const node = ManualNode.follower();
  node.state('follower', 0, 3);
  const [filler, waiting] = [node.connect(), node.connect()];
  for (let n = 0; n < 70; n++) filler.sendBytes(resp(['SET', 'a', 'x'.repeat(MiB)]));
  expect(node.engine.congested).toBe(true);
  waiting.send('SET b 1');
  node.clock.pass(2500);
  expect(filler.take()).toContain('-CLUSTERDOWN');
  node.clock.pass(5000);
  expect(waiting.take()).toBe(`-${Errors.clusterDown}\r\n`);
});

test('committed entries are applied before a connection’s input is read, without a turn in between', () => {
  const node = ManualNode.leader();
  const [writer, reader] = [node.connect(), node.connect()];
  writer.send('SET a 1');
  // Consensus has published the commit, and its message has arrived, but the event loop has not come to it.
  node.arriveCommitted();
  reader.send('GET a');
  expect(writer.take()).toBe(OK);
  expect(reader.take()).toBe('$1\r\n1\r\n');
});

test('a large record becomes its entry where it was written, and its memory is given back', () => {
  const discarded: number[] = [];
  ManualNode.discard = (bytes) => void discarded.push(bytes.length);
  const value = 'x'.repeat(3 * MiB);
  const large = ManualNode.leader();
  ManualNode.discard = undefined;
  const client = large.connect();
  client.sendBytes(resp(['SET', 'large', value]));
  const [{ entry } = { entry: new Uint8Array(0) }] = large.proposals;
  expect(large.commitAll()).toEqual([1]);
  expect(client.take()).toBe(OK);
  expect(discarded).toEqual([entry.length]);
  client.send('STRLEN large');
  expect(client.take()).toBe(`:${value.length}\r\n`);
});
