// Moves of slots between shards, step by step. test/simulation/shards has the crashes.
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { RECORD_HEADER_BYTES, describeRecord } from '../../../src/base/record-envelope.ts';
import { slotOfName } from '../../../src/commands/cluster/slots.ts';
import { DatasetDigest } from '../../../src/commands/server/debug-digest.ts';
import { digestText } from '../../../src/engine/machine/machine.ts';
import { onceOf } from '../../../src/features/once/machine/records.ts';
import { ownershipOf } from '../../../src/features/shards/machine/part.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { beginNewCluster } from '../../../src/snapshots/restore/restore.ts';
import { Segments } from '../../../src/store/memory/segments.ts';
import { keeperOf } from '../../lib/features.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { WRITES } from '../../snapshots/any-command.ts';
import { ManualShards, reloaded, replies } from './manual-shards.ts';

const SLOT = slotOfName('b');
const MOVE = `HOLDFAST MOVESLOTS to ${SLOT}`;
const pair = (): ManualShards => new ManualShards({ from: '0-8191', to: '8192-16383' });
const ownerships = (shards: ManualShards): string[] =>
  Array.from(shards.nodes.values(), ({ machine }) => ownershipOf(machine).open.text);
const KEPT = ['0-8191', '8192-16383'];
const MOVED = [`0-${SLOT - 1} ${SLOT + 1}-8191`, `${SLOT} 8192-16383`];

const VALUES = [
  'SET {b}string value PX 900000',
  'SETRANGE {b}long 300000 end',
  'HSET {b}hash f 1 g 2',
  'HPEXPIRE {b}hash 900000 FIELDS 1 f',
  'RPUSH {b}list 1 2 3',
  'SADD {b}set 1 x',
  'ZADD {b}zset 1.5 m',
  'XADD {b}stream 1-1 f v',
  'XGROUP CREATE {b}stream group 0',
  'XREADGROUP GROUP group reader STREAMS {b}stream >',
  'XGROUP CREATE {b}empty group $ MKSTREAM',
  'BF.ADD {b}filter x',
  'FT.SUGADD {b}words x 1',
];
const NAMES = ['string', 'long', 'hash', 'list', 'set', 'zset', 'stream', 'empty', 'filter'].map(
  (name) => `{b}${name}`,
);
const READS = NAMES.flatMap((name) => [`DUMP ${name}`, `PEXPIRETIME ${name}`]);

test('values of every type arrive as they were, and leave the source', () => {
  const shards = pair();
  for (const command of [...VALUES, 'SET c stays']) expect(String(shards.ask('from', command))).not.toMatch(/^-/);
  const before = READS.map((read) => shards.ask('from', read));
  expect(shards.ask('from', MOVE)).toBe('OK');
  shards.runToEnd();
  expect(ownerships(shards)).toEqual(MOVED);
  expect(READS.map((read) => shards.ask('to', read))).toEqual(before);
  expect([shards.ask('from', 'DBSIZE'), shards.ask('from', 'GET b')]).toEqual([1, `-MOVED ${SLOT} to`]);
});

test('changes during the copy arrive, and the keys of a slot show on one shard at a time', () => {
  const shards = pair();
  for (const name of ['changed', 'deleted', 'kept']) shards.ask('from', `SET {b}${name} 1`);
  shards.ask('from', MOVE);
  shards.runToStep('RECEIVE');
  for (const command of ['INCR {b}changed', 'DEL {b}deleted', 'SET {b}new 3']) shards.ask('from', command);
  shards.runToStep('OPEN');
  expect(['KEYS *', 'RANDOMKEY', 'SCAN 0'].map((read) => shards.ask('to', read))).toEqual([[], null, ['0', []]]);
  shards.runToEnd();
  expect(shards.ask('to', 'MGET {b}changed {b}deleted {b}kept {b}new')).toEqual(['2', null, '1', '3']);
});

test('the receiver ends with the data of the source, whatever is written between the steps', () => {
  const seed = freshSeed();
  const random = new Prng(seed);
  const shards = new ManualShards({ from: '0-16383', to: '' });
  const { machine, server } = shards.node('from');
  const makes = Object.entries(WRITES).filter(([name]) => !/^(holdfast|acl|debug|flush|b[lrz]|xreadgroup)/.test(name));
  const write = (count: number): void => {
    for (let i = 0; i < count && ownershipOf(machine).giving?.isClosed !== true; i++)
      shards.ask('from', random.pick(makes)[1]({ random, timeMs: machine.timeMs, appliedIndex: machine.appliedIndex }));
  };
  write(500);
  keeperOf(server).source.stepSize = { bytes: 2 ** 30, keys: 20, keysExamined: 1 };
  shards.ask('from', 'HOLDFAST MOVESLOTS to 0-16383');
  shards.runUntil(() => {
    if (shards.sent[0]?.args[1] === 'RECEIVE') write(10);
    return shards.sent[0]?.args[2] === 'OPEN';
  });
  const [sent, received] = Array.from(shards.nodes.values(), ({ machine: { keyspace } }) => {
    const [db, digest] = [keyspace.database(0), new DatasetDigest(keyspace)];
    const keys = Array.from({ length: db.size }, (_, position) => db.at(position));
    return keys.map((key) => `${keyspace.keyText(key)} ${keyspace.expiryMs(key)} ${digest.value(key)}`).sort();
  });
  expect(received, `seed ${seed}`).toEqual(sent);
});

test('a snapshot at any step has the same state', () => {
  const shards = pair();
  shards.ask('from', 'SET b 1');
  shards.ask('from', MOVE);
  const digests = new Set<string>();
  shards.runUntil(() => {
    for (const { machine } of shards.nodes.values()) {
      const copy = reloaded(machine);
      expect([ownershipOf(copy).record, ownershipOf(copy).open.text]).toEqual([
        ownershipOf(machine).record,
        ownershipOf(machine).open.text,
      ]);
      digests.add(digestText(copy.digest()));
    }
    return ownershipOf(shards.node('from').machine).givenTo(SLOT) !== undefined;
  });
  expect(digests.size).toBeGreaterThan(5);
});

test('clients that wait for a key or at the gate are sent to the receiver', () => {
  const shards = pair();
  const [popping, reading, writing] = [1, 2, 3].map(() => shards.node('from').connect());
  popping!.send('BLPOP {b}list 0');
  reading!.send('XREAD BLOCK 0 STREAMS {b}stream $');
  shards.ask('from', MOVE);
  shards.runToStep('OPEN');
  writing!.send('SET b 1');
  expect([popping!, reading!, writing!].flatMap(replies)).toEqual([]);
  shards.runToEnd();
  expect([popping!, reading!, writing!].flatMap(replies)).toEqual(Array(3).fill(`-MOVED ${SLOT} to`));
  expect(shards.node('from').machine.waiters.size).toBe(0);
});

test('ids of ONCE go with their slot, and come back', () => {
  const shards = pair();
  const once = (name: string, key = 'b'): string => `HOLDFAST ONCE 1700000001000-${name} INCR ${key}`;
  shards.ask('from', once('early'));
  shards.ask('from', once('other', 'c'));
  shards.ask('from', MOVE);
  shards.runToStep('RECEIVE');
  shards.ask('from', once('late'));
  shards.runToEnd();
  expect(onceOf(shards.node('to').machine).ids.count).toBe(2);
  expect(['early', 'late', 'new'].map((name) => shards.ask('to', once(name)))).toEqual([1, 2, 3]);
  expect(shards.ask('to', once('early', '{b}other'))).toMatch(/^-IDREUSED/);
  shards.ask('to', `HOLDFAST MOVESLOTS from ${SLOT}`);
  shards.runToEnd();
  expect(['early', 'late', 'new'].map((name) => shards.ask('from', once(name)))).toEqual([1, 2, 3]);
});

describe('clocks', () => {
  test('a key that has expired on the source is not alive on a receiver whose clock is behind', () => {
    const shards = pair();
    shards.node('from').clock.wallErrorMs = 1500;
    shards.ask('from', 'SET b 1 PX 100');
    shards.ask('from', MOVE);
    shards.runToStep('RECEIVE');
    shards.pass(200);
    shards.ask('from', 'SET c 1');
    shards.runUntil(() => ownershipOf(shards.node('to').machine).open.has(SLOT));
    expect(shards.ask('to', 'GET b')).toBe(null);
  });

  /** Moves the slot to a receiver whose clock is ahead from this step on. Returns the log time of END less that of OPEN. */
  function endAfterOpenMs(step: string, aheadMs: number, onOpen: (shards: ManualShards) => void): number {
    const shards = pair();
    const [source, receiver] = [shards.node('from').machine, shards.node('to').machine];
    shards.ask('from', MOVE);
    shards.runToStep(step);
    shards.node('to').clock.wallErrorMs = aheadMs;
    shards.runToStep('OPEN');
    onOpen(shards);
    shards.runUntil(() => ownershipOf(receiver).open.has(SLOT));
    const openedMs = receiver.timeMs;
    shards.runUntil(() => !ownershipOf(source).owned.has(SLOT));
    return source.timeMs - openedMs;
  }

  test('the source gives its slots up at a later log time than the receiver has opened them', () => {
    expect(endAfterOpenMs('TAKE', 1500, () => undefined)).toBeGreaterThanOrEqual(0);
  });

  test('the source gives its slots up later also if the reply to OPEN is lost', () => {
    const loseReply = (shards: ManualShards): void => {
      const open = shards.sent.shift()!;
      shards.ask('to', open.args, true);
      open.done('-IOERR the reply is lost');
    };
    expect(endAfterOpenMs('TAKE', 1500, loseReply)).toBeGreaterThanOrEqual(0);
  });

  test('a clock that jumps on the receiver does not take the source with it', () => {
    expect(endAfterOpenMs('OPEN', 3_600_000, () => undefined)).toBeLessThan(-3_500_000);
  });

  test.each(['from', 'to'])('no slot closes while the time of %s is far ahead', (name) => {
    const shards = pair();
    shards.node(name).clock.wallErrorMs = 60_000;
    shards.ask('from', MOVE);
    const ownership = ownershipOf(shards.node('from').machine);
    const { changes } = ownership;
    shards.runUntil(() => ownership.fault !== undefined);
    expect([ownership.fault, ownership.changes]).toEqual([expect.stringContaining('check the clocks'), changes]);
  });
});

describe('an attempt that fails', () => {
  test.each(['from', 'to'])('is made again after a flush of %s', (name) => {
    const shards = pair();
    shards.ask('from', 'SET b 1');
    shards.ask('from', MOVE);
    shards.runUntil(() => ownershipOf(shards.node('to').machine).taking?.steps === 1);
    shards.ask(name, 'FLUSHALL');
    shards.runToEnd();
    expect([ownerships(shards), shards.ask('to', 'GET b')]).toEqual([MOVED, name === 'to' ? '1' : null]);
  });

  test.each(['from', 'to'])('brings the documents that the giver has after FT.DROPINDEX DD on %s', (name) => {
    const shards = pair();
    shards.ask('from', 'HSET b n 1');
    expect(shards.ask(name, 'FT.CREATE index SCHEMA n NUMERIC')).toBe('OK');
    shards.ask('from', MOVE);
    shards.runUntil(() => ownershipOf(shards.node('to').machine).taking?.steps === 1);
    expect(shards.ask(name, 'FT.DROPINDEX index DD')).toBe('OK');
    shards.runToEnd();
    expect([ownerships(shards), shards.ask('to', 'HGET b n')]).toEqual([MOVED, name === 'to' ? '1' : null]);
  });

  test('keeps its slots closed until the receiver has refused, and its late OPEN opens nothing', () => {
    const shards = pair();
    shards.ask('from', 'SET b 1');
    shards.ask('from', MOVE);
    const open = shards.runToStep('OPEN');
    for (let seconds = 0; seconds < 8; seconds++) {
      shards.sent.shift()?.done('-IOERR no answer');
      shards.pass(1000);
    }
    expect(ownerships(shards)).toEqual([MOVED[0], KEPT[1]]);
    shards.runUntil(() => ownershipOf(shards.node('from').machine).open.has(SLOT));
    shards.ask('from', 'SET b 2');
    shards.runToStep('RECEIVE');
    expect(shards.ask('to', open.args, true)).toMatch(/^-STALE/);
    shards.runToEnd();
    expect(shards.ask('to', 'GET b')).toBe('2');
  });

  test('ends as a success if only the reply to OPEN was lost', () => {
    const shards = pair();
    shards.ask('from', MOVE);
    shards.runToStep('OPEN');
    const open = shards.sent.shift()!;
    shards.ask('to', open.args, true);
    open.done('-IOERR no answer');
    shards.runToEnd();
    expect([ownerships(shards), ownershipOf(shards.node('from').machine).fault]).toEqual([MOVED, undefined]);
  });

  test('ends the move if the receiver has no memory, and leaves no key there', () => {
    const shards = pair();
    shards.ask('from', 'SET b 1');
    shards.ask('to', 'SET a 1');
    shards.ask('to', 'CONFIG SET maxmemory 1');
    shards.ask('from', MOVE);
    shards.runToEnd();
    expect(ownershipOf(shards.node('from').machine).fault).toMatch(/^shard to: OOM/);
    expect([ownerships(shards), shards.ask('to', 'DBSIZE')]).toEqual([KEPT, 1]);
  });

  test('waits for a receiver that lacks memory for a while, and loses no key', () => {
    const shards = pair();
    shards.ask('from', 'SET b 1');
    shards.ask('to', 'SET a 1');
    shards.ask('to', 'CONFIG SET maxmemory 1');
    shards.ask('from', MOVE);
    const untilMs = shards.node('from').clock.nowMs + 10_000;
    shards.runUntil(() => shards.node('from').clock.nowMs > untilMs);
    shards.ask('to', 'CONFIG SET maxmemory 0');
    shards.runToEnd();
    expect([ownerships(shards), shards.ask('to', 'GET b')]).toEqual([MOVED, '1']);
  });

  test('is cleared away by a receiver that hears no more of it', () => {
    const shards = pair();
    shards.ask('from', 'SET b 1');
    shards.ask('from', MOVE);
    shards.runToStep('OPEN');
    for (let seconds = 0; seconds < 12; seconds++) shards.pass(1000);
    expect(shards.ask('to', 'DBSIZE')).toBe(0);
  });
});

test('a move can be cancelled until its slots close', () => {
  const shards = pair();
  shards.ask('from', 'SET b 1');
  shards.ask('from', MOVE);
  shards.runToStep('RECEIVE');
  expect(shards.ask('from', 'HOLDFAST MOVESLOTS CANCEL')).toBe('OK');
  shards.runToEnd();
  expect([ownerships(shards), shards.ask('to', 'DBSIZE')]).toEqual([KEPT, 0]);
});

test('faulty orders and steps get errors', () => {
  const shards = pair();
  const faults: ReadonlyArray<readonly [string, RegExp]> = [
    ['MOVESLOTS to 9000', /does not have the slots 9000/],
    ['MOVESLOTS from 1', /to itself/],
    ['MOVESLOTS to 1-x', /slots are numbers/],
    ['MOVESLOTS t/o 1', /name of a shard/],
    ['MOVESLOTS to', /takes a shard and slots/],
    ['TAKESLOTS 1', /has the slots 1 already/],
    ['HANDOVER CLOSE 1', /only a shard's leader/],
    ['HANDOVER REFUSE other to 1', /leads to shard from/],
    ['HANDOVER OPEN from@c to@c 1 0 0 0', /^-STALE/],
    ['HANDOVER REFUSE from to 1', /do not agree yet which clusters/],
    ['HANDOVER REFUSE from@c to@copy 1', /do not agree yet which clusters/],
    ['HANDOVER TAKE from@c to@c x 1 1', /syntax/],
    ['RECEIVE from@c to@c 1 1 KEYS 0 x', /^-STALE/],
  ];
  for (const [command, error] of faults)
    expect(shards.ask('from', `HOLDFAST ${command}`, true), command).toMatch(error);
  for (const [i, step] of ['KEYS 0 damaged', 'KEYS 1 b x', 'KEYS 9 a', 'IDS 1 damaged', 'OTHER'].entries()) {
    shards.pass(1);
    expect(shards.ask('from', `HOLDFAST HANDOVER TAKE from@c to@c ${i + 1} 9000-16383 1700000001000`, true)).toBe('OK');
    expect(shards.ask('from', `HOLDFAST RECEIVE from@c to@c ${i + 1} 1 ${step}`, true), step).toMatch(/^-ERR/);
    expect(ownershipOf(shards.node('from').machine).taking).toBeUndefined();
  }
  shards.ask('from', 'HOLDFAST MOVESLOTS nobody 1');
  expect(shards.ask('from', 'HOLDFAST MOVESLOTS to 1')).toMatch(/^-BUSY/);
  shards.runToEnd();
  expect(ownershipOf(shards.node('from').machine).fault).toBe('no shard is named nobody');
});

test('no client can forge a step, whatever its rights', () => {
  const shards = pair();
  shards.ask('from', 'SET b 1');
  shards.ask('from', MOVE);
  for (const step of ['TAKE', 'RECEIVE', 'OPEN'])
    expect(shards.ask('to', shards.runToStep(step).args)).toMatch(/^-NOPERM/);
  expect(shards.ask('to', `HOLDFAST HANDOVER REFUSE to from ${2 ** 50}`)).toMatch(/^-NOPERM/);
});

test('a large key that changes all the time is not sent in every step', () => {
  const shards = pair();
  keeperOf(shards.node('from').server).source.stepSize = { bytes: 1000, keys: 100, keysExamined: 1 };
  for (let i = 0; i < 30; i++) shards.ask('from', `SET {b}${i} 1`);
  shards.ask('from', 'SETRANGE b 10000 x');
  shards.ask('from', MOVE);
  let sent = 0;
  let length = 0;
  shards.runUntil(() => {
    for (const arg of shards.sent[0]?.args ?? []) if (typeof arg === 'object') sent += arg.length;
    if (shards.sent[0]?.args[1] === 'RECEIVE' && ownershipOf(shards.node('from').machine).giving?.isClosed === false)
      length = shards.ask('from', 'APPEND b x') as number;
    return ownershipOf(shards.node('to').machine).open.has(SLOT);
  });
  expect([Math.floor(sent / 10_000), shards.ask('to', 'STRLEN b')]).toEqual([1, length]);
  expect(length).toBeGreaterThan(10_030);
});

test('consensus recognizes the steps that it must never refuse', () => {
  const header = new Uint8Array(RECORD_HEADER_BYTES).fill(1, 4, 5);
  const isHandover = (text: string): boolean =>
    describeRecord(Buffer.concat([header, commandFrame(text.split(' '))])).isHandover;
  expect(['HOLDFAST HANDOVER OPEN', 'holdfast handover', 'HOLDFAST RECEIVE', 'SET a b'].map(isHandover)).toEqual([
    true,
    true,
    false,
    false,
  ]);
});

describe('a restored shard', () => {
  /** Returns a function that puts the shard back into its present state, as a restore does. */
  function backUp(shards: ManualShards, name: string): () => void {
    const node = shards.node(name);
    const copy = reloaded(node.machine);
    return () => {
      beginNewCluster(copy);
      copy.appliedIndex = node.machine.appliedIndex--;
      node.machine.adopt(copy);
      node.server.applied();
    };
  }

  test('opens its slots only after asking, and gives up those that have moved', () => {
    const shards = pair();
    shards.ask('from', 'SET b old');
    const restore = backUp(shards, 'from');
    shards.ask('from', MOVE);
    shards.runToEnd();
    restore();
    expect(ownerships(shards)[0]).toBe('');
    shards.runToEnd();
    expect([ownerships(shards), shards.ask('from', 'DBSIZE')]).toEqual([MOVED, 0]);
  });

  const STEPS = ['TAKE', 'RECEIVE', 'OPEN', 'end'];
  test.each(STEPS.flatMap((from) => STEPS.map((to) => [from, to])))(
    'source back to %s, receiver back to %s: the slot is open once, with its key',
    (fromStep, toStep) => {
      const shards = pair();
      shards.ask('from', 'SET b 1');
      shards.ask('from', MOVE);
      const restores = STEPS.flatMap((step) => {
        if (step === 'end') shards.runToEnd();
        else shards.runToStep(step);
        return [
          ...(step === fromStep ? [backUp(shards, 'from')] : []),
          ...(step === toStep ? [backUp(shards, 'to')] : []),
        ];
      });
      for (const restore of restores) restore();
      shards.runToEnd();
      if (fromStep === 'end' && toStep !== 'end') {
        // Neither backup has the slot.
        expect(ownerships(shards)).toEqual([MOVED[0], KEPT[1]]);
        expect(shards.ask('to', `HOLDFAST TAKESLOTS ${SLOT}`)).toBe('OK');
        shards.runToEnd();
        return expect(ownerships(shards)).toEqual(MOVED);
      }
      const hasMoved = toStep === 'end';
      expect([ownerships(shards), shards.ask(hasMoved ? 'to' : 'from', 'GET b')]).toEqual([
        hasMoved ? MOVED : KEPT,
        '1',
      ]);
    },
  );

  test('follows the verdict on its attempt, although the receiver has refused a later one', () => {
    const shards = pair();
    shards.ask('from', MOVE);
    const [, , , to, from, attempt] = shards.runToStep('OPEN').args;
    shards.runToEnd();
    const verdictOn = (number: number): unknown =>
      shards.ask('to', ['HOLDFAST', 'HANDOVER', 'REFUSE', to!, from!, number], true);
    expect([verdictOn(Number(attempt) + 1), verdictOn(Number(attempt))]).toEqual(['refused', 'opened']);
  });

  test('TAKESLOTS gets no slot that another shard has', () => {
    const shards = pair();
    expect(shards.ask('to', 'HOLDFAST TAKESLOTS 1-5')).toBe('OK');
    shards.runToEnd();
    expect(ownerships(shards)).toEqual(KEPT);
  });
});

test.each([
  [['a'], ['0-99', '100-299']],
  [
    ['a', 'b'],
    ['0-199', '200-299'],
  ],
])('a slot that two new shards name opens in one, if %j have seeds', (seeded, expected) => {
  const shards = new ManualShards({ a: '0-199', b: '100-299' }, seeded);
  const [a, b] = [ownershipOf(shards.node('a').machine), ownershipOf(shards.node('b').machine)];
  shards.runUntil(() => {
    expect(a.open.common(b.open).text).toBe('');
    return a.unconfirmed === undefined && b.unconfirmed === undefined;
  });
  expect([a.open.text, b.open.text]).toEqual(expected);
});

test('the receiver allocates no new segment for each step', () => {
  const shards = pair();
  for (const command of [...VALUES, 'SET c stays']) shards.ask('from', command);
  keeperOf(shards.node('from').server).source.stepSize = { bytes: 1_000_000, keys: 1, keysExamined: 1000 };
  const added = vi.spyOn(Segments.prototype, 'add');
  onTestFinished(() => added.mockRestore());
  shards.ask('from', MOVE);
  shards.runToEnd();
  expect(ownerships(shards)).toEqual(MOVED);
  // One is for the data, and one for reading the steps.
  expect(added).toHaveBeenCalledTimes(2);
});

test.each([0, 200, 50_000])('a sorted set with %i more members keeps a score of -0', (count) => {
  const shards = pair();
  const long = 'm'.repeat(100);
  const more = Array.from({ length: count }, (_, i) => ` 5 m${i}`).join('');
  const writes = [`ZADD b 1 ${long} -1 less 0 a -0 zero${more}`, `ZREM b ${long}`, `ZADD {b}negative -1 ${long}`];
  for (const write of [...writes, MOVE]) shards.ask('from', write);
  shards.runToEnd();
  expect(shards.ask('to', 'ZRANGE b 0 2 WITHSCORES')).toEqual(['less', '-1', 'a', '0', 'zero', '-0']);
  expect(shards.ask('to', 'ZCARD {b}negative')).toBe(1);
});
