// No write grows a machine by more than it declares, and its bound is the same whatever the machine's history.
// Tier: ci
import { describe, expect, onTestFinished, test } from 'vitest';
import { KiB, MiB } from '../../../src/base/limits.ts';
import { Prng } from '../../../src/base/prng.ts';
import { payloadOf } from '../../../src/commands/dump/payload.ts';
import { type Growth, UNBOUNDED_BYTES } from '../../../src/commands/growth/gauge.ts';
import { ENTRY_SLACK_BYTES } from '../../../src/commands/growth/sizes.ts';
import { TEMPLATE_TYPES } from '../../../src/commands/hash/templates.ts';
import { CommandTable } from '../../../src/commands/table.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { ValueType } from '../../../src/store/keyspace/types.ts';
import { sealed } from '../../lib/payloads.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { RARE, WRITES } from '../../snapshots/any-command.ts';
import { FAMILIES, LIMITS, misused, widened } from '../../snapshots/histories/odd-calls.ts';
import { namesOf } from '../../snapshots/twins.ts';
import { argsOf, described, GaugedMachines } from './gauged-machines.ts';
import { type GrowingCase, growingCases } from './growing-calls.ts';
import { filler, hash, PAYLOADS, set, sizeFor, times, VALUES, zset } from './values.ts';

const VALKEY_VERSION = 80;
const SCALE_BYTES = Number(process.env['GROWTH_BYTES'] ?? 128 * KiB);
const ROUNDS = Number(process.env['GROWTH_ROUNDS'] ?? 1);
const { table } = DEFINITION;

/** Writes whose growth no client's call on a plain machine shows. indexes.test.ts and transfers.test.ts have them. */
const TESTED_ELSEWHERE = ['ft.alter', 'ft.create', 'holdfast|receive', 'holdfast|step'];

/** A bound may exceed the growth by this factor, and by the pieces that tables and trees take at once. */
const LOOSE_FACTOR = 5;
const PIECES_BYTES = 40 * KiB;
/** A write that adds to a packed value counts its change into a table, by a count that may be twice the real one. */
const UNPACKING = /^(H[A-Z]+|[SZ]ADD|SMOVE|ZINCRBY|GEOADD) /;
const UNPACKING_BYTES = 80 * KiB;
/** Calls whose bound must assume far more than they make, with the reason. */
const LOOSE: ReadonlyArray<readonly [pattern: RegExp, reason: string]> = [
  [/^B?(LMOVE|RPOPLPUSH) /, 'the block that the element leaves may keep its size'],
  [/^JSON\.MSET \S+ \$ /, 'a path on a document that the same call has changed may find any number of places'],
  [/^JSON\.SET .* FPHA /, 'rounding may make any number long'],
  [/^COPY .* after XADD \S+ IDMP /, 'a receipt counts like the name of a group'],
  [/^HOLDFAST PART \S+ \S+ 0 FT/, 'folding may lengthen a text'],
];

/** The cases are dealt to several tests, so that none takes long on a busy machine. */
const SHARES = [0, 1, 2, 3];
const shareOf = (share: number, cases: Generator<GrowingCase>): Iterable<GrowingCase> =>
  cases.filter((_, i) => i % SHARES.length === share);

function newMachines(...parameters: ConstructorParameters<typeof GaugedMachines>): GaugedMachines {
  const machines = new GaugedMachines(...parameters);
  onTestFinished(() => machines.abandon());
  return machines;
}

const anyLimits = (random: Prng): Array<readonly [keyof typeof LIMITS, number]> =>
  Object.entries(LIMITS).map(([name, values]) => [name as keyof typeof LIMITS, random.pick<number>(values)]);

/** Runs a case, and deletes its keys. Returns the bound and the growth of its last call. */
function runCase(machines: GaugedMachines, { setup, call }: GrowingCase): { boundBytes: number; grownBytes: number } {
  for (const each of setup) expect(machines.run(each)?.reply, described(each)).toMatch(/^[^-]/);
  machines.reload();
  const outcome = machines.run(call);
  expect(outcome?.reply, described(call)).toMatch(/^[^-]/);
  machines.run(['FLUSHALL']);
  return outcome!;
}

test('every write with a bound of its own has a growing case', () => {
  const cases = [...growingCases(new Prng(1), KiB)];
  for (const { name, call } of cases) expect(table.fullName(table.lookup(argsOf(call))!)).toBe(name);
  const covered = new Set([...cases.map(({ name }) => name), ...TESTED_ELSEWHERE]);
  const bounded = namesOf('write').filter((name) => typeof table.lookupName(name)!.grows === 'function');
  expect(bounded.filter((name) => !covered.has(name))).toEqual([]);
});

describe.each(times(ROUNDS, () => [freshSeed()]))('with the seed %i', (seed) => {
  test.each(SHARES)('growing calls stay within their bounds, and come near them (share %i)', (share) => {
    const machines = newMachines();
    const loose: string[] = [];
    for (const each of shareOf(share, growingCases(new Prng(seed), SCALE_BYTES))) {
      const { boundBytes, grownBytes } = runCase(machines, each);
      const call = `${described(each.call)} after ${described(each.setup.at(-1) ?? [])}`;
      const fixedBytes = 300 * each.call.length + PIECES_BYTES + (UNPACKING.test(call) ? UNPACKING_BYTES : 0);
      if (boundBytes > LOOSE_FACTOR * grownBytes + fixedBytes && !LOOSE.some(([pattern]) => pattern.test(call)))
        loose.push(`${call}: grows by ${grownBytes}, and the bound is ${boundBytes}`);
    }
    expect([...machines.faults, ...loose]).toEqual([]);
  });

  test.each(SHARES)('growing calls stay within their bounds under other limits (share %i)', (share) => {
    const random = new Prng(seed, share);
    const machines = newMachines(anyLimits(random));
    for (const each of shareOf(share, growingCases(random, SCALE_BYTES / 8))) runCase(machines, each);
    expect(machines.faults).toEqual([]);
  });

  test('RESTORE of a dump of each type and form stays within its bound', () => {
    const random = new Prng(seed);
    const [source, machines] = [newMachines(), newMachines(anyLimits(random))];
    for (const [key, build] of Object.entries(VALUES)) {
      for (const call of build(key, sizeFor(random, SCALE_BYTES / 2))) source.run(call);
      const { keyspace } = source.first;
      const payload = payloadOf(keyspace, keyspace.database(0).find(Buffer.from(key), 0, key.length));
      expect(machines.run(['RESTORE', key, 0, payload])?.reply, key).toBe('+OK\r\n');
      // A damaged payload has some bound too.
      machines.run(['RESTORE', 'damaged', 0, payload.with(random.below(payload.length), random.below(256))]);
    }
    expect(machines.faults).toEqual([]);
  });

  test('every write stays within its bound, also with odd and wrong arguments', () => {
    const random = new Prng(seed);
    const machines = newMachines([...anyLimits(random), ['proto-max-bulk-len', MiB]]);
    const situation = () => ({ random, timeMs: machines.timeMs, appliedIndex: machines.first.appliedIndex });
    const called = new Set<string>();
    for (const { prefix, grow, churn, groups } of FAMILIES) {
      const target = () => ({ ...situation(), key: `${prefix}0`, limit: random.pick([undefined, 6, 128]) });
      for (const make of [random.pick(grow), random.pick(grow), ...churn.filter(() => random.chance(0.3))])
        machines.run(make(target()));
      machines.reload();
      const names = namesOf('write').filter((name) => !RARE.has(name));
      const own = names.filter((name) => groups.includes(table.lookupName(name)!.group));
      for (const name of random.shuffle([...names, ...own, ...own])) {
        const { forLog, group, usage } = table.lookupName(name)!;
        const call = widened(random, WRITES[name]!(situation()), group === 'generic' ? prefix : undefined);
        // Apply trusts the arguments of a command that the node has rewritten for the log.
        const mayMisuse = forLog === undefined && group !== 'holdfast';
        if (machines.run(mayMisuse && random.chance(0.2) ? misused(random, call, usage) : call)) called.add(name);
        machines.timeMs += random.below(50);
      }
    }
    for (const name of RARE) if (machines.run(WRITES[name]!(situation()))) called.add(name);
    expect(machines.faults).toEqual([]);
    expect(namesOf('write').filter((name) => !called.has(name))).toEqual([]);
  });
});

test('a bound counts the change of a large packed value into a table', () => {
  const limits = ['hash-max-listpack-entries', 'zset-max-listpack-entries', 'set-max-listpack-entries'] as const;
  const machines = newMachines(limits.map((name) => [name, 4000]));
  const size = { count: 1500, length: 1 };
  for (const call of [...hash('h', size), ...zset('z', size), ...set('s', size)]) machines.run(call);
  for (const head of [
    ['HSET', 'h', 'f'],
    ['ZADD', 'z', '1'],
    ['SADD', 's'],
  ]) {
    expect(machines.measure([...head, 'short'])[0]).toBeLessThan(4 * KiB);
    expect(machines.run([...head, filler(100)])!.grownBytes).toBeGreaterThan(20 * KiB);
  }
  expect(machines.faults).toEqual([]);
});

test('a bound follows the result and not the inputs', () => {
  const machines = newMachines();
  const size = { count: 2000, length: 20 };
  for (const call of [...set('large', size), ...set('small', { ...size, count: 3 }), ...zset('ranked', size)])
    machines.run(call);
  for (const call of [
    ['COPY', 'large', 'small'],
    ['SINTERSTORE', 'to', 'large', 'small'],
    ['ZINTERSTORE', 'to', 2, 'ranked', 'missing'],
    ['SDIFFSTORE', 'to', 'small', 'large'],
    ['ZRANGESTORE', 'to', 'ranked', 0, 9],
    ['SORT', 'large', 'ALPHA', 'LIMIT', 0, 10, 'STORE', 'to'],
  ])
    expect(machines.measure(call)[0], described(call)).toBeLessThan(8 * KiB);
  const [oneBytes] = machines.measure(['SUNIONSTORE', 'to', 'large']);
  expect(machines.measure(['SUNIONSTORE', 'to', ...times(20, () => ['large'])])[0]).toBeLessThan(1.1 * oneBytes);
});

test('the bounds of one record stop working once they have used their steps', () => {
  const machines = newMachines();
  for (const call of set('large', { count: 2000, length: 1 })) machines.run(call);
  machines.gauge.stepsMax = 20_000;
  machines.run(['SET', 'next', 'record']);
  const bounds = times(10, () => [machines.measure(['COPY', 'large', 'to'])[0]]);
  expect([bounds[0]! < MiB, bounds.at(-1)]).toEqual([true, UNBOUNDED_BYTES]);
  machines.run(['SET', 'next', 'record']);
  expect(machines.measure(['COPY', 'large', 'to'])[0]).toBe(bounds[0]);
});

test('RESTORE has a bound for each type that a payload may have', () => {
  const machines = newMachines();
  // Read as one string or as a list of one, these bytes have a long compressed string in them.
  const compressed = PAYLOADS['string']!(MiB).subarray(1, -10).toString('latin1');
  const heads = ['', '\x01', '\x01\x02', '\x00'.repeat(8), `${'\x00'.repeat(8)}\x01\x00`];
  for (const { name, rdbTypes } of DEFINITION.types)
    for (const type of rdbTypes.filter((each) => !TEMPLATE_TYPES.includes(each))) {
      const version = type > 0xff ? VALKEY_VERSION : 12;
      const payloads = heads.map((head) => sealed(String.fromCharCode(type & 0xff) + head + compressed, version));
      const bounds = payloads.map((payload) => machines.measure(['RESTORE', 'k', 0, payload])[0]);
      expect(
        bounds.some((bytes) => bytes >= MiB),
        `${name} of type ${type}`,
      ).toBe(true);
    }
});

test('an entry gives many strings no more spare room than its ration', () => {
  const machines = newMachines();
  for (let i = 0; i < 16; i++) machines.run(['SET', `k${i}`, filler(MiB)]);
  const script = "for i = 0, 15 do redis.call('APPEND', 'k' .. i, 'x') end";
  const [boundBytes] = machines.measure(['APPEND', 'k0', 'x']);
  expect(machines.run(['EVAL', script, 0])!.grownBytes).toBeLessThan(16 * boundBytes + ENTRY_SLACK_BYTES);
});

const WRONG: ReadonlyArray<readonly [name: string, grows: Growth, fault: RegExp]> = [
  ['copy', 'carried', /grows by \d+, and the bound is/],
  ['hexpire', 'carried', /grows by \d+, and the bound is/],
  ['xreadgroup', 'never', /grows by \d+, and the bound is 0/],
  ['copy', (gauge) => 2 * gauge.keyspace.memoryUsage(gauge.find(1)), /the machines have the bounds/],
  ['setbit', (gauge) => (gauge.db.setInteger(gauge.args.bytes, 0, 1, 1, -1), MiB), /has changed the machine/],
  ['append', () => 8 * KiB, /while it runs/],
];

test.each(WRONG)('the test finds a wrong bound of %s (%#)', (name, grows, fault) => {
  const specs = table.specs.map((spec) => (spec.name === name ? { ...spec, grows } : spec));
  const machines = newMachines([], { ...DEFINITION, table: new CommandTable(specs) });
  for (const each of growingCases(new Prng(1), 64 * KiB))
    if (each.name === name && !machines.faults.some((text) => fault.test(text))) runCase(machines, each);
  expect(machines.faults).toContainEqual(expect.stringMatching(fault));
});

test('the command table does not load a write that needs memory and declares that it never grows', () => {
  expect(() => new CommandTable([{ ...table.lookupName('set')!, grows: 'never' }])).toThrow(/never grows/);
});

test('LSET splits a block that would outgrow the largest block of memory', () => {
  const machines = newMachines();
  const names = ['a', 'b', 'c', 'd', 'e'];
  machines.run(['RPUSH', 'l', ...names]);
  for (const i of [0, 3, 2, 1])
    expect(machines.run(['LSET', 'l', i, Buffer.alloc(12 * MiB, names[i])])!.reply).toBe('+OK\r\n');
  const { keyspace } = machines.first;
  const elements = keyspace.values(ValueType.list).elements(keyspace.database(0).at(0));
  expect(
    Array.from(elements, ({ bytes, start, end }) => `${String.fromCharCode(bytes[start]!)}${(end - start) >>> 20}`),
  ).toEqual(['a12', 'b12', 'c12', 'd12', 'e0']);
  expect(keyspace.digest()).toEqual(keyspace.digestSlow());
  expect(machines.faults).toEqual([]);
});
