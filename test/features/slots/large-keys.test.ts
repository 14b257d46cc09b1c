// Moves of slots with keys that are larger than a step.
import { expect, test } from 'vitest';
import { KiB, MiB } from '../../../src/base/limits.ts';
import { Prng } from '../../../src/base/prng.ts';
import { slotOfName } from '../../../src/commands/cluster/slots.ts';
import { ownershipOf } from '../../../src/features/shards/machine/part.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { keeperOf } from '../../lib/features.ts';
import { ManualShards, reloaded } from './manual-shards.ts';

const STEP_BYTES = 4 * KiB;
const TEXT = 'x'.repeat(200);

/** Returns two shards with an order to move all slots, of which {a} has a stream, a hash and a string of many steps. */
function moving(): ManualShards {
  const shards = new ManualShards({ from: '0-16383', to: '' });
  keeperOf(shards.node('from').server).source.stepSize = { bytes: STEP_BYTES, keys: 100, keysExamined: 100 };
  const fill = `for i = 1, 100 do
    redis.call('XADD', KEYS[1], i, 'f', ARGV[1])
    redis.call('HSETEX', KEYS[2], 'EX', 1000 + i, 'FIELDS', 1, i, ARGV[1])
    redis.call('APPEND', KEYS[3], ARGV[1])
  end`;
  shards.ask('from', ['EVAL', fill, 3, '{a}stream', '{a}hash', '{a}string', TEXT]);
  for (const write of ['XGROUP CREATE {a}stream g 0', 'EXPIRE {a}hash 5000', 'SET small 1']) shards.ask('from', write);
  expect(shards.ask('from', 'HOLDFAST MOVESLOTS to 0-16383')).toBe('OK');
  return shards;
}

const READS = ['XINFO STREAM {a}stream FULL COUNT 0', 'DUMP {a}hash', 'PEXPIRETIME {a}hash', 'GET {a}string'];
const readAll = (shards: ManualShards, name: string): unknown[] => READS.map((read) => shards.ask(name, read));

/** Runs the move, with these writes before each step. Returns the bytes of the steps while open and while closed. */
function runWith(
  shards: ManualShards,
  writes: (step: number) => readonly string[],
): { open: number[]; closed: number[] } {
  const ownership = ownershipOf(shards.node('from').machine);
  const sizes = { open: [] as number[], closed: [] as number[] };
  const attempts = new Set<number>();
  let expected: unknown[] = [];
  shards.runUntil(() => {
    const { giving, move } = ownership;
    const step = shards.sent[0];
    if (giving === undefined || step === undefined) return move === undefined;
    attempts.add(giving.attempt);
    sizes[giving.isClosed ? 'closed' : 'open'].push(commandFrame(step.args).length);
    if (giving.isClosed) return false;
    for (const write of writes(sizes.open.length)) shards.ask('from', write);
    expected = readAll(shards, 'from');
    return false;
  });
  expect(readAll(shards, 'to')).toEqual(expected);
  expect([attempts.size, shards.node('to').machine.keyspace.hidden.isEmpty]).toEqual([1, true]);
  return sizes;
}

const sum = (numbers: readonly number[]): number => numbers.reduce((all, one) => all + one, 0);

test('large keys that change all the time move once, in small steps, and the slots close only for the rest', () => {
  const { open, closed } = runWith(moving(), (step) => [
    'XADD {a}stream * f v',
    'XREADGROUP GROUP g c COUNT 1 STREAMS {a}stream >',
    `HSETEX {a}hash EX 70 FIELDS 1 ${step} new`,
    'APPEND {a}string y',
  ]);
  expect(open.filter((bytes) => bytes > 4 * STEP_BYTES)).toEqual([]);
  expect(sum(open)).toBeLessThan(2 * 4 * 100 * TEXT.length);
  expect(sum(closed)).toBeLessThan(STEP_BYTES);
});

test('undone writes reach no receiver, and make it get no large key again', () => {
  const undone = ['APPEND {a}string y', 'XADD {a}stream * f v', 'DEL {a}hash', 'RENAME {a}string {a}other'];
  const calls = undone.map((write) => `redis.call('${write.replaceAll(' ', "','")}')`);
  const { open, closed } = runWith(moving(), () => [`EVAL ${calls.join(';')};error('undone') 1 {a}string`]);
  const quiet = runWith(moving(), () => []);
  expect([sum(open), sum(closed)]).toEqual([sum(quiet.open), sum(quiet.closed)]);
});

test('a large key that is replaced all the time is sent while its slot is closed', () => {
  const { closed } = runWith(moving(), (step) => [`SET {a}string ${String(step % 10).repeat(4 * STEP_BYTES)}`]);
  expect(sum(closed)).toBeGreaterThan(4 * STEP_BYTES);
});

test.each(['DEL {a}string', 'SET {a}string short', 'RENAME {a}string {a}other'])(
  'a large key that has arrived does not stay after %s',
  (write) => {
    const shards = moving();
    const { keyspace } = shards.node('to').machine;
    let isWritten = false;
    runWith(shards, () => {
      if (isWritten || keyspace.hidden.staged(0).find(Buffer.from('{a}string'), 0, 9) === 0) return [];
      isWritten = true;
      return [write];
    });
    expect(isWritten).toBe(true);
  },
);

test('the part that has arrived is hidden, is in snapshots, and goes when the move is cancelled', () => {
  const shards = moving();
  const { machine } = shards.node('to');
  const { hidden } = machine.keyspace;
  shards.runUntil(() => hidden.staged(0).size > 0 && hidden.parts.size > 0);
  expect(shards.ask('to', 'DBSIZE')).toBe(1);
  expect(reloaded(machine).digest()).toEqual(machine.digest());
  shards.ask('from', 'HOLDFAST MOVESLOTS CANCEL');
  shards.runToEnd();
  expect([hidden.isEmpty, shards.ask('from', 'XLEN {a}stream')]).toEqual([true, 100]);
});

test('the receiver waits while the source cuts a large value', () => {
  const shards = new ManualShards({ from: '0-16383', to: '' });
  shards.ask('from', ['SETRANGE', 'k', 20 * MiB, 'x']);
  shards.ask('from', 'HOLDFAST MOVESLOTS to 0-16383');
  const ownership = ownershipOf(shards.node('to').machine);
  shards.runUntil(() => ownership.announcedSilenceMs > 0);
  const waited = [12_000, 5000].map((ms) => {
    for (let left = ms; left > 0; left -= 100) shards.pass(100);
    return ownership.taking !== undefined;
  });
  expect(waited).toEqual([true, false]);
});

test('a source reports an error whose code it does not know, whatever the sentence', () => {
  const error = 'ERR [of-a-later-release] ERR syntax error';
  const shards = moving();
  const ownership = ownershipOf(shards.node('from').machine);
  shards.runUntil(() => shards.sent[0]?.args.includes('LARGE') === true);
  shards.sent.shift()!.done(`-${error}`);
  shards.runUntil(() => ownership.fault !== undefined);
  expect(ownership.fault).toBe(`shard to: ${error}`);
});

test('a receiver sends a code with a step that it cannot read, and with its refusal of a second source', () => {
  const shards = new ManualShards({ from: '0-8191', other: '8192-16383', to: '' });
  for (const source of ['from', 'other']) shards.ask(source, `SET ${source === 'from' ? 'b' : 'a'} 1`);
  shards.ask('from', `HOLDFAST MOVESLOTS to ${slotOfName('b')}`);
  const { args } = shards.runToStep('RECEIVE');
  shards.sent.length = 0;
  shards.ask('other', `HOLDFAST MOVESLOTS to ${slotOfName('a')}`);
  expect(shards.ask('to', shards.runToStep('TAKE').args, true)).toMatch(/^-TRYAGAIN \[taking\] /);
  expect(shards.ask('to', [...args.slice(0, 6), 'NEWER'], true)).toMatch(/^-ERR \[unsupported\] /);
});

test('a step that takes half a minute to arrive, and whose reply is lost, does not end its attempt', () => {
  const shards = moving();
  shards.runToStep('RECEIVE');
  const { attempt } = ownershipOf(shards.node('from').machine).giving!;
  const step = shards.sent.shift()!;
  const node = shards.node('to');
  const socket = node.connect();
  node.server.accounts.logInLink([...node.server.sessions.values()].at(-1)!, true);
  const frame = commandFrame(step.args);
  for (let second = 0; second < 30; second++) {
    socket.sendBytes(frame.subarray(second, second + 1));
    shards.pass(1000);
  }
  socket.sendBytes(frame.subarray(30));
  step.done('-IOERR the connection is lost');
  shards.runToEnd();
  expect(ownershipOf(shards.node('from').machine).lastAttempt).toBe(attempt);
});

test('on a slow link the slots close only once few changes are left', () => {
  const shards = new ManualShards({ from: '0-16383', to: '' });
  const random = new Prng(1);
  // RDB would compress a plainer value.
  const value = Array.from({ length: 1000 }, () => random.below(36).toString(36)).join('');
  let written = 0;
  const write = (count: number): void => {
    for (let i = 0; i < count; i++) shards.ask('from', `SET ${written++} ${value}`);
  };
  write(100);
  shards.ask('from', 'HOLDFAST MOVESLOTS to 0-16383');
  const ownership = ownershipOf(shards.node('from').machine);
  let closedMs = 0;
  shards.runUntil(() => {
    // The link carries 20 keys a second, and clients write 8.
    const transferMs = Math.floor(commandFrame(shards.sent[0]?.args ?? []).length / 20);
    if (ownership.giving?.isClosed === true) closedMs += transferMs;
    else if (shards.sent.length > 0) write(Math.floor(transferMs / 125));
    shards.pass(transferMs);
    return ownership.move === undefined;
  });
  expect([closedMs < 300, shards.ask('to', 'DBSIZE')]).toEqual([true, written]);
});

test('an element of the largest size moves', () => {
  const shards = new ManualShards({ from: '0-16383', to: '' });
  for (const name of ['from', 'to']) shards.ask(name, `CONFIG SET proto-max-bulk-len ${MiB}`);
  shards.ask('from', ['RPUSH', 'list', 'x'.repeat(MiB)]);
  shards.ask('from', 'HOLDFAST MOVESLOTS to 0-16383');
  shards.runToEnd();
  expect(shards.ask('to', 'LLEN list')).toBe(1);
});

test('a move ends although every step finds a new small set with a score of -0', () => {
  const shards = new ManualShards({ from: '0-16383', to: '' });
  shards.ask('from', `HOLDFAST MOVESLOTS to ${slotOfName('a')}`);
  const ownership = ownershipOf(shards.node('from').machine);
  let written = 0;
  shards.runUntil(() => {
    if (shards.sent.length > 0 && ownership.giving?.isClosed === false)
      shards.ask('from', `ZADD {a}${written++} -0 ${TEXT}`);
    return ownership.move === undefined;
  });
  expect([shards.ask('to', 'DBSIZE'), shards.ask('to', `ZSCORE {a}${written - 1} ${TEXT}`)]).toEqual([written, '-0']);
});
