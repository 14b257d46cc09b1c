// History must not show: machines whose structures came about in different ways apply one random log, and must have the
// same replies, budgets, digests and snapshots. HISTORY_SECONDS runs fresh seeds for so long, and HISTORY_SEED one seed.
import { setImmediate } from 'node:timers/promises';
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { MACHINE_VERSION } from '../../../src/base/machine-version.ts';
import { Prng } from '../../../src/base/prng.ts';
import { WorkBudget } from '../../../src/commands/common/work-budget.ts';
import { CommandContext } from '../../../src/commands/context.ts';
import { Budget } from '../../../src/commands/lua/budget.ts';
import type { ValueReply } from '../../../src/commands/scripting/value-reply.ts';
import { NO_CLIENTS } from '../../../src/engine/machine/apply-sink.ts';
import { digestText, type Machine } from '../../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { SnapshotWriter } from '../../../src/snapshots/format/machine-snapshot.ts';
import { encodingName } from '../../../src/store/keyspace/types.ts';
import { INNER_MAX, LEAF_MAX } from '../../../src/store/memory/btree-nodes.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { table } from '../log-model.ts';
import { sinkInto } from '../twins.ts';
import { FAMILIES, type Family } from './odd-calls.ts';
import { CALLABLE, MAKES, RandomLog, type PlannedEntry } from './random-log.ts';
import { HistoryCounts, newReplicas, type Replica } from './replicas.ts';

/** Seeds of the fixed run, which takes about a minute. The families of values take turns. */
const SEEDS = Array.from({ length: 2 * FAMILIES.length }, (_, i) => i);
/** Elements from which a tree has three levels, even if all its nodes are full. */
const DEEP = LEAF_MAX * INNER_MAX + 1;
const SECONDS = Number(process.env['HISTORY_SECONDS'] ?? 0);
const ONLY_SEED = process.env['HISTORY_SEED'];
const IS_FIXED = SECONDS === 0 && ONLY_SEED === undefined;

/** Each script renews its record's budget when it begins. */
const renewals = vi.spyOn(Budget.prototype, 'renew');
const spendings = vi.spyOn(WorkBudget.prototype, 'spend');
afterAll(() => void vi.restoreAllMocks());

/** Things that runs have reached. */
class Coverage extends HistoryCounts {
  /** Commands that a script has called, and those that then replied no error. */
  readonly called = new Set<string>();
  readonly succeeded = new Set<string>();
  /** Most elements of a value at a checkpoint, by type and encoding. */
  readonly elementsMax = new Map<string, number>();
  readonly types = new Set<number>();

  readonly noteCommand = ({ command, isInScript, reply }: CommandContext): void => {
    if (!isInScript) return;
    const name = table.fullName(command!);
    this.called.add(name);
    if (!(reply as ValueReply).isError) this.succeeded.add(name);
  };

  noteValues({ keyspace }: Machine): void {
    const db = keyspace.database(0);
    for (let position = 0; position < db.size; position++) {
      const key = db.at(position);
      const form = `${keyspace.typeName(key)} ${encodingName(keyspace.encoding(key))}`;
      const count = keyspace.values(keyspace.type(key)).count(key);
      this.elementsMax.set(form, Math.max(count, this.elementsMax.get(form) ?? 0));
      this.types.add(keyspace.type(key));
    }
  }
}

/** Applies an entry, and returns what must be the same on all machines. */
function outcomeOf(
  { machine, hasClients }: Replica,
  { entry, kind }: PlannedEntry,
  timeMs: number,
): Map<string, string> {
  const replies: string[] = [];
  renewals.mockClear();
  spendings.mockClear();
  machine.apply(entry, machine.appliedIndex + 1, 1, timeMs, hasClients ? sinkInto(replies) : NO_CLIENTS);
  const outcome = new Map<string, string>();
  if (kind !== 'local reads') {
    if (hasClients) outcome.set('reply', replies.join());
    const budgets = (renewals.mock.contexts as Budget[]).map(({ steps, bytes }) => `${steps} steps, ${bytes} bytes`);
    const work = spendings.mock.calls.reduce((sum, [units]) => sum + units, 0);
    outcome.set('budget', `${budgets.join()} left; ${work} units of work`);
  }
  return outcome.set('digest', digestText(machine.digest()));
}

/** Describes the first place in which a machine's outcome differs from that of the first machine. */
function differenceIn(replicas: readonly Replica[], outcomes: ReadonlyArray<Map<string, string>>): string | undefined {
  for (const [i, outcome] of outcomes.entries()) {
    for (const [aspect, own] of outcome) {
      const first = outcomes[0]!.get(aspect)!;
      if (own === first) continue;
      let at = 0;
      while (own[at] === first[at]) at++;
      const around = (text: string): string => JSON.stringify(text.slice(Math.max(0, at - 60), at + 60));
      return `the machine that ${replicas[i]!.history} has the ${aspect} ${around(own)}, the one that grew ${around(first)}`;
    }
  }
  return undefined;
}

/** A snapshot also shows what the digest leaves out, such as the order of keys and the blocks of a list. */
function snapshotOutcome({ machine }: Replica): Map<string, string> {
  const writer = new SnapshotWriter(machine, 0, { usedBytes: 0 });
  const file = Buffer.concat([...writer.chunks()]);
  return new Map([
    ['RDB file', file.toString('latin1')],
    ['sidecar', Buffer.from(writer.sidecar()).toString('latin1')],
  ]);
}

const familyOf = (seed: number): Family => FAMILIES[seed % FAMILIES.length]!;

/** Runs the log of one seed. Returns the first difference, or undefined. */
function run(seed: number, machineVersion: number, coverage = new Coverage()): string | undefined {
  const replicas = newReplicas(coverage, coverage.noteCommand);
  const leader = replicas[0]!.machine;
  const log = new RandomLog(new Prng(seed), machineVersion, familyOf(seed), leader);
  const random = new Prng(seed, 1);
  const bootstrap = log.bootstrap();
  let where = '';
  try {
    for (const { machine } of replicas) machine.apply(bootstrap, 1, 1, log.timeMs, NO_CLIENTS);
    for (const step of log.steps()) {
      where = `HISTORY_SEED=${seed}, entry ${leader.appliedIndex + 1}, ${step.what}`;
      for (const replica of replicas) replica.betweenEntries?.(random);
      const outcomes = replicas.map((replica) => outcomeOf(replica, step, log.timeMs));
      const difference = differenceIn(replicas, outcomes);
      if (difference !== undefined) return `${where}: ${difference}`;
      if (step.kind !== 'checkpoint') continue;
      const inSnapshot = differenceIn(replicas, replicas.map(snapshotOutcome));
      if (inSnapshot !== undefined) return `${where}: ${inSnapshot}`;
      coverage.noteValues(leader);
      for (const replica of replicas) replica.atCheckpoint?.(random, replicas);
    }
    return undefined;
  } catch (thrown) {
    throw new Error(`${where}: a machine threw`, { cause: thrown });
  } finally {
    for (const { machine } of replicas) machine.abandon();
  }
}

test('every command that scripts may call has a maker', () => {
  expect(CALLABLE.filter((name) => !(name in MAKES))).toEqual([]);
});

describe.runIf(IS_FIXED)('with fixed seeds', () => {
  test('machines with different histories agree', { timeout: 900_000 }, () => {
    const coverage = new Coverage();
    for (const seed of SEEDS) expect(run(seed, MACHINE_VERSION, coverage)).toBeUndefined();
    const { called, succeeded, elementsMax, types } = coverage;
    expect(CALLABLE.filter((name) => !called.has(name))).toEqual([]);
    // A few commands seldom find what they need, and one is always refused.
    expect(succeeded.size).toBeGreaterThan(0.97 * CALLABLE.length);
    expect(DEFINITION.types.filter(({ type }) => !types.has(type))).toEqual([]);
    for (const form of ['zset skiplist', 'hash hashtable', 'set hashtable', 'list quicklist', 'stream stream'])
      expect(elementsMax.get(form), form).toBeGreaterThan(DEEP);
    for (const form of ['zset listpack', 'hash listpack', 'set listpack', 'set intset', 'string int', 'string raw'])
      expect(elementsMax.has(form), form).toBe(true);
    for (const name of Object.keys(new HistoryCounts()) as Array<keyof HistoryCounts>)
      expect(coverage[name], name).toBeGreaterThan(100);
  });

  test('the same seeds fail in an older log, whose ranges by member depend on the shape of the tree', () => {
    const seeds = SEEDS.filter((seed) => familyOf(seed).prefix === 'z');
    const differences = seeds.map((seed) => run(seed, 12));
    expect(differences.join()).toMatch(/BYLEX|ZLEXCOUNT/);
  });

  test('a price that depends on allocated sizes is found', () => {
    const visit = vi.spyOn(CommandContext.prototype, 'visit').mockImplementation(function (this: CommandContext) {
      this.visitedSteps += this.keyspace.usedBytes % 1000;
    });
    onTestFinished(() => visit.mockRestore());
    expect(run(0, MACHINE_VERSION)).toContain('has the budget');
  });
});

test.runIf(ONLY_SEED !== undefined)('machines with different histories agree for one seed', () => {
  expect(run(Number(ONLY_SEED), MACHINE_VERSION)).toBeUndefined();
});

test.runIf(SECONDS > 0)(
  'machines with different histories agree for fresh seeds',
  { timeout: (SECONDS + 900) * 1000 },
  async () => {
    const endMs = Date.now() + SECONDS * 1000;
    let seeds = 0;
    for (; Date.now() < endMs; seeds++) {
      expect(run(freshSeed(), MACHINE_VERSION)).toBeUndefined();
      if (seeds % 25 === 24) console.log(`${seeds + 1} seeds agree so far`);
      // Vitest's worker must answer its runner in between.
      await setImmediate();
    }
    console.log(`${seeds} seeds agree in ${SECONDS} s`);
  },
);
