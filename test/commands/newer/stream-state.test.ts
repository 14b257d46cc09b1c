// State that streams have beyond Redis 7.0's, where no other server can be the oracle: times, expiry, snapshots,
// damaged payloads, events.
import { describe, expect, test } from 'vitest';
import { Crc64 } from '../../../src/base/crc64.ts';
import { Dump } from '../../../src/server/replicas/dump.ts';
import { ManualNode } from '../../server/manual-node.ts';
import { load, write } from '../../snapshots/files.ts';
import { Harness } from '../harness.ts';
import type { ReplyValue } from '../recorded-reply.ts';
import { Client } from './both-roles.ts';

const run = (harness: Harness, line: string): ReplyValue => harness.run(...line.split(' '));
const dumpOf = (harness: Harness): Buffer => Buffer.from(harness.run('DUMP', 'x') as string, 'latin1');

function after(...lines: string[]): Harness {
  const harness = new Harness();
  // Receipts of the lowest ids have not expired yet.
  harness.nowMs = 50;
  for (const line of lines) expect(harness.wire(...line.split(' ')), line).not.toMatch(/^-/);
  return harness;
}

const DELIVERED = [
  'XADD x 1 f v',
  'XADD x 2 f v',
  'XADD x 3 f v',
  'XGROUP CREATE x g 0',
  'XREADGROUP GROUP g a STREAMS x >',
];

/** Returns the numbers of XINFO STREAM about idempotent adds. */
const idempotence = (harness: Harness): ReplyValue[] =>
  (run(harness, 'XINFO STREAM x') as ReplyValue[]).slice(14, -6).filter((_, i) => i % 2 === 1);

test('a consumer is seen by every attempt, and active only when it gets an entry that stays pending', () => {
  const harness = after(...DELIVERED);
  const timesAfter = (line: string): ReplyValue[] => {
    harness.nowMs += 10;
    run(harness, line);
    harness.nowMs += 1;
    return (run(harness, 'XINFO CONSUMERS x g') as ReplyValue[][])[0]!.slice(4);
  };
  expect(timesAfter('XREADGROUP GROUP g a STREAMS x >')).toEqual(['idle', 1, 'inactive', 11]);
  expect(timesAfter('XREADGROUP GROUP g a STREAMS x 0')).toEqual(['idle', 1, 'inactive', 22]);
  expect(timesAfter('XAUTOCLAIM x g a 5000 0')).toEqual(['idle', 1, 'inactive', 33]);
  expect(timesAfter('XCLAIM x g a 0 1')).toEqual(['idle', 1, 'inactive', 1]);
  expect(timesAfter('XACK x g 1')).toEqual(['idle', 12, 'inactive', 12]);
  expect(timesAfter('XREADGROUP GROUP g a CLAIM 0 STREAMS x >')).toEqual(['idle', 1, 'inactive', 1]);
});

test('CLAIM 0 takes each entry once, though all have the time that it gives them', () => {
  const harness = after(...DELIVERED, 'XNACK x g FAIL IDS 1 3');
  const claimed = (id: string, idleMs: number): ReplyValue => [id, ['f', 'v'], idleMs, 1];
  expect(run(harness, 'XREADGROUP GROUP g b CLAIM 0 STREAMS x >')).toEqual([
    ['x', [claimed('3-0', harness.nowMs), claimed('1-0', 0), claimed('2-0', 0)]],
  ]);
});

describe('idempotent adds', () => {
  const ADD = 'XADD x IDMP p i * f v';

  test('are remembered to the millisecond of log time', () => {
    const harness = after();
    const first = run(harness, ADD);
    harness.nowMs += 99_999;
    expect(run(harness, ADD)).toBe(first);
    harness.nowMs += 1;
    expect(run(harness, ADD)).toBe(`${harness.nowMs}-0`);
    expect(idempotence(harness)).toEqual([100, 100, 1, 1, 2, 1]);
  });

  test('have the limits that were set when their stream was created', () => {
    const harness = after('XADD old 1 f v');
    harness.settings['stream-idmp-maxsize'] = 1;
    for (const key of ['old', 'x']) for (const id of 'iji') run(harness, `XADD ${key} IDMP p ${id} * f v`);
    expect([run(harness, 'XLEN old'), run(harness, 'XLEN x')]).toEqual([3, 3]);
    expect(idempotence(harness)).toEqual([100, 1, 1, 1, 3, 0]);
  });

  test('in an import follow what its source has decided', () => {
    const harness = after();
    harness.context.isImported = true;
    for (const line of ['i 5-0', 'j 6-0', 'i 7-0', 'j *', 'k *']) run(harness, `XADD x IDMP p ${line} f v`);
    expect(run(harness, 'XLEN x')).toBe(3);
    expect(idempotence(harness).slice(4)).toEqual([3, 2]);
    expect(run(harness, ADD)).toBe('7-0');
  });

  test('expire on a stream that nobody writes, unnoticed by WATCH and subscribers', () => {
    const node = ManualNode.leader('--stream-idmp-duration', '1', '--notify-keyspace-events', 'KA');
    node.server.expiry.active = true;
    const [client, subscriber] = [new Client(node), new Client(node)];
    client.one('XADD', 'x', '*', 'f', 'v');
    for (let i = 0; i < 30; i++) client.one('XADD', 'x', 'IDMP', `p${i}`, 'i', '*', 'f', 'v');
    const bytes = (): number => Number(client.one('MEMORY', 'USAGE', 'x').slice(1));
    const before = bytes();
    subscriber.one('PSUBSCRIBE', '*');
    client.one('WATCH', 'x');
    for (let i = 0; i < 25; i++) {
      node.clock.pass(100);
      node.commitAll();
    }
    expect(client.one('XINFO', 'STREAM', 'x')).toContain('pids-tracked\r\n:0\r\n$12\r\niids-tracked\r\n:0\r\n');
    expect(bytes()).toBeLessThan(before - 30 * 64);
    client.one('MULTI');
    expect([client.one('EXEC'), subscriber.socket.take()]).toEqual(['*0\r\n', '']);
  });
});

test.each([
  ['XDELEX x IDS 1 1', ['xdel']],
  ['XDELEX x ACKED IDS 2 1 9', []],
  ['XACKDEL x g IDS 1 1', ['xdel']],
  ['XTRIM x MAXLEN 1 DELREF', ['xtrim']],
  ['XTRIM x MAXLEN 1 ACKED', []],
  ['XADD x DELREF MAXLEN 1 IDMP p j * f v', ['xadd', 'xtrim']],
  ['XADD x IDMP p i * f v', []],
  ['XNACK x g FAIL IDS 1 1', []],
  ['XCFGSET x IDMP-MAXSIZE 5', []],
  ['XREADGROUP GROUP g new CLAIM 5000 STREAMS x >', ['xgroup-createconsumer']],
  ['XAUTOCLAIM x g new 5000 0', ['xgroup-createconsumer']],
])('%s has the events %j', (line, events) => {
  const node = ManualNode.leader('--notify-keyspace-events', 'KA');
  const [client, subscriber] = [new Client(node), new Client(node)];
  for (const before of ['XADD x 1 f v', 'XADD x IDMP p i * f v', ...DELIVERED.slice(3)])
    client.one(...before.split(' '));
  subscriber.one('SUBSCRIBE', '__keyspace@0__:x');
  expect(client.one(...line.split(' '))).not.toMatch(/^-/);
  expect(subscriber.socket.take().match(/^x[a-z-]+/gm) ?? []).toEqual(events);
});

test('the digest tells all new state, and DUMP, COPY and files keep it', () => {
  const digests = [
    [],
    ['XCFGSET x IDMP-DURATION 5'],
    ['XCFGSET x IDMP-MAXSIZE 5'],
    ['XIDMPRECORD x p i 1'],
    ['XIDMPRECORD x q i 1'],
    ['XIDMPRECORD x p j 1'],
    ['XIDMPRECORD x p i 2'],
    ['XIDMPRECORD x p i 1', 'XIDMPRECORD x p j 2'],
    ['XIDMPRECORD x p j 2', 'XIDMPRECORD x p i 1'],
    ['XNACK x g FAIL IDS 2 1 2'],
    ['XNACK x g FAIL IDS 2 2 1'],
    ['XNACK x g FATAL IDS 2 2 1'],
    ['XGROUP CREATECONSUMER x g b', 'XCLAIM x g a 0 1'],
    ['XCLAIM x g b 0 1 JUSTID', 'XCLAIM x g a 0 1'],
  ].map((lines) => {
    const harness = after(...DELIVERED, ...lines);
    const digest = { ...harness.keyspace.digest() };
    expect(load(write(harness.keyspace), {}).keyspace.digest(), lines.join()).toEqual(digest);
    harness.run('RESTORE', 'y', 0, dumpOf(harness));
    run(harness, 'COPY y x REPLACE');
    run(harness, 'DEL y');
    expect([{ ...harness.keyspace.digest() }, harness.keyspace.digestSlow()], lines.join()).toEqual([digest, digest]);
    return digest.low;
  });
  expect(new Set(digests).size).toBe(digests.length);
});

test.each(['notes', 'producers', 'released entries'])(
  'a stream whose %s fill several chunks is written in steps',
  (what) => {
    const harness = after('XADD x 1 f v');
    const name = (i: number): string => `${i}`.padEnd(what === 'notes' ? 1 : 3000, '.');
    for (let i = 0; i < (what === 'notes' ? 8000 : 200); i++) {
      if (what === 'producers') harness.run('XADD', 'x', 'IDMP', name(i), 'i', '*', 'f', 'v');
      else harness.run('XGROUP', 'CREATE', 'x', name(i), 0);
      if (what === 'notes') harness.run('XGROUP', 'CREATECONSUMER', 'x', name(i), 'c');
      if (what === 'released entries') harness.run('XNACK', 'x', name(i), 'FAIL', 'IDS', 1, 1, 'FORCE');
    }
    expect(load(write(harness.keyspace), {}, 5000).keyspace.digest()).toEqual(harness.keyspace.digest());
  },
);

test('a backup by SYNC has all state, and a replica gets the type of Redis 7.0', () => {
  const harness = after(...DELIVERED, 'XNACK x g FAIL IDS 1 1', 'XADD x IDMP p i * f v');
  const typeIn = (isComplete: boolean): number => {
    const dump = new Dump(harness.keyspace, { aux: [], hasKeys: true, isComplete });
    while (!dump.isEnded) dump.writeSome(1);
    const file = Buffer.from(dump.take()!);
    return file[file.indexOf('\x01x') - 1]!;
  };
  expect([typeIn(true), typeIn(false)]).toEqual([27, 19]);
});

describe('a damaged payload is refused', () => {
  const RECEIPTS = ['XIDMPRECORD x p i 1', 'XIDMPRECORD x p j 2'];
  const NOTED = ['XGROUP CREATECONSUMER x g b'];
  const id = (ms: number): string => `${'\0'.repeat(7)}${String.fromCharCode(ms)}${'\0'.repeat(8)}`;

  test.each([
    ['a note of another group', NOTED, 'note\x18\0', 'note\x18\x01'],
    ['a note with too many times', NOTED, 'note\x18', `note\x20${'\0'.repeat(8)}`],
    ['an entry released twice', ['XNACK x g FAIL IDS 2 2 1'], `\x02${id(2)}${id(1)}`, `\x02${id(2)}${id(2)}`],
    ['a released entry that has a consumer', ['XNACK x g FAIL IDS 1 1'], `\x01${id(1)}@d`, `\x01${id(3)}@d`],
    ['a receipt twice', RECEIPTS, '\x01j\x02', '\x01i\x02'],
    ['no room for receipts', RECEIPTS, '@d@d', '@d\0'],
  ])('%s', (_, lines, sound, damaged) => {
    const harness = after(...DELIVERED, ...lines);
    const text = dumpOf(harness).toString('latin1');
    expect(text).toContain(sound);
    const payload = Buffer.from(text.replace(sound, damaged), 'latin1');
    const crc = new Crc64();
    crc.update(payload, 0, payload.length - 8);
    crc.write(payload, payload.length - 8);
    expect(harness.run('RESTORE', 'y', 0, payload)).toEqual({ error: 'ERR Bad data format' });
  });
});
