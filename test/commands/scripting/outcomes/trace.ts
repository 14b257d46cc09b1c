// Applies a plan to the machine of any build, and describes the outcome of each step in one line.
import { createHash } from 'node:crypto';
import { EntryKind, makeEntry } from '../../../../src/base/entry.ts';
import { isSettingAt } from '../../../../src/base/replicated-settings.ts';
import type { Budget } from '../../../../src/commands/lua/budget.ts';
import { ScriptRunner } from '../../../../src/commands/scripting/runner.ts';
import { NO_CLIENTS } from '../../../../src/engine/machine/apply-sink.ts';
import { makeBootstrapEntry } from '../../../../src/engine/machine/bootstrap.ts';
import { digestText, type Machine } from '../../../../src/engine/machine/machine.ts';
import { RecordBuilder, RecordKind } from '../../../../src/engine/machine/record-codec.ts';
import type { Keyspace } from '../../../../src/store/keyspace/keyspace.ts';
import type { Handle } from '../../../../src/store/keyspace/types.ts';
import { RdbOutput } from '../../../../src/store/rdb/output.ts';
import { Tier } from '../../../../src/store/tier/tier.ts';
import { listenForEffects, THIS_BUILD as COMMON } from '../../../old/build.ts';
import { MemorySpill } from '../../../snapshots/live/memory-spill.ts';
import { silentReport } from '../../../snapshots/log-model.ts';
import { put, sinkInto } from '../../../snapshots/twins.ts';
import { MemoryDisk } from '../../../store/tier/memory-disk.ts';
import type { Step } from './plan.ts';

export const THIS_BUILD = { ...COMMON, RdbOutput, ScriptRunner, Tier };
export type Build = typeof THIS_BUILD;

/** Modules that a trace needs besides those of the recorded logs. */
export const MODULES = ['store/rdb/output.js', 'commands/scripting/runner.js', 'store/tier/tier.js'];

/** Local circumstances of a node. No line of a trace may depend on them. */
export interface Circumstances {
  /** Every value goes cold before each command. */
  readonly hasTier: boolean;
  /** Snapshots are written while the steps go on, and not at once. */
  readonly isSnapshotSlow: boolean;
}

const STEPS_PER_SNAPSHOT = 100;
const KEY = /^(?:s|h|z|set|l|x)\d$/;

export const checksumOf = (parts: ReadonlyArray<string | Uint8Array>): string =>
  parts
    .reduce((hash, part) => hash.update(part), createHash('sha1'))
    .digest('hex')
    .slice(0, 8);

function entryOf({ command, timeMs }: Step, machineVersion: number): Uint8Array {
  const builder = new RecordBuilder(0, 1024);
  builder.begin(RecordKind.command, 2, 0, { node: 1, boot: 1 }, 1, 1);
  put(builder, command);
  builder.end();
  return makeEntry(EntryKind.commands, machineVersion, 1, timeMs, builder.take());
}

/** Describes a key. Its RDB form has the bytes of a packed value, and of each block of a list or a stream. */
function describeKey(build: Build, keyspace: Keyspace, h: Handle): string {
  const values = keyspace.values(keyspace.type(h));
  const output = new build.RdbOutput(4096, false);
  for (let at = values.write(h, 0, output); at !== 0;) at = values.write(h, at, output);
  output.endChunk();
  const stored = `${keyspace.encodingName(h)} ${values.rdbType(h)} with bytes ${checksumOf(output.ready)}`;
  return `${keyspace.keyText(h)}: ${stored}, deadline ${keyspace.expiryMs(h)}, version ${keyspace.keyVersion(h)}`;
}

/** Applies a step. Returns its reply, what its script has spent, the digests, and the keys that it names. */
function outcomeOf(build: Build, machine: Machine, step: Step, budgets: Budget[]): string {
  const { keyspace, version } = machine;
  for (const [name, value] of Object.entries(step.settings))
    if (isSettingAt(version, name)) Object.assign(machine.settings, { [name]: value });
  const replies: string[] = [];
  const sink = step.hasClient ? sinkInto(replies) : NO_CLIENTS;
  machine.apply(entryOf(step, version), machine.appliedIndex + 1, 1, step.timeMs, sink);
  const names = new Set(step.command.map(String).filter((arg) => KEY.test(arg)));
  const keys = [...names].map((name) => keyspace.database(0).find(Buffer.from(name), 0, name.length));
  return [
    ...budgets.splice(0).map(({ stepsSpent, bytes }) => `${stepsSpent} steps, ${bytes} bytes left`),
    `digest ${digestText(machine.digest())}, ${machine.dirty} changes`,
    ...keys.map((h) => (h === 0 ? 'no key' : describeKey(build, keyspace, h))),
    `reply ${replies.join()}`,
  ].join('; ');
}

/** Runs `run` with a list to which each script adds its budget, since scripts of old logs cannot read their own. */
function withBudgets<T>({ ScriptRunner: { prototype } }: Build, run: (budgets: Budget[]) => T): T {
  const budgets: Budget[] = [];
  const budgetOf = Reflect.get(prototype, 'budgetOf');
  prototype.budgetOf = function (context) {
    budgets.push(budgetOf.call(this, context));
    return budgets.at(-1)!;
  };
  try {
    return run(budgets);
  } finally {
    prototype.budgetOf = budgetOf;
  }
}

/** Applies the steps while or after a snapshot is written. The last line also describes that snapshot. */
function traceWithSnapshot(build: Build, machine: Machine, steps: readonly Step[], isSlow: boolean): string[] {
  const options = { usedBytes: 0, chunkBytes: 200, ...(isSlow ? { spill: new MemorySpill() } : {}) };
  const writer = new build.SnapshotWriter(machine, 0, options);
  const chunks = isSlow ? [] : [...writer.chunks()];
  const lines = withBudgets(build, (budgets) =>
    steps.map((step, i) => {
      const chunk = isSlow && i % 4 === 3 ? writer.next() : undefined;
      if (chunk !== undefined) chunks.push(chunk);
      return outcomeOf(build, machine, step, budgets);
    }),
  );
  const snapshot = checksumOf([...chunks, ...writer.chunks()]);
  writer.frozen?.close();
  return lines.with(
    -1,
    `snapshot ${snapshot}, digest anew ${digestText(machine.keyspace.digestSlow())}; ${lines.at(-1)}`,
  );
}

function newMachine(build: Build, version: number, tier?: Tier): Machine {
  const machine = new build.Machine({ ...build.DEFINITION, ...(tier && { tier }) }, silentReport, () => 0);
  const bootstrap = makeBootstrapEntry({ databases: 3, hashKey: new Uint8Array(16).fill(3), settings: [] }, 0, version);
  machine.apply(bootstrap, 1, 1, 0, NO_CLIENTS);
  return machine;
}

/** Returns a line for each step on a node with listeners, which also has the events, and what each audience gets. */
export function effectsOf(build: Build, version: number, steps: readonly Step[]): string[] {
  const machine = newMachine(build, version);
  const seen: string[] = [];
  listenForEffects(build, machine, seen);
  const lines = withBudgets(build, (budgets) =>
    steps.map((step) => `${outcomeOf(build, machine, step, budgets)}; effects ${seen.splice(0).join(' ')}`),
  );
  machine.abandon();
  return lines;
}

/** Returns a line for each step. */
export function traceOf(build: Build, version: number, steps: readonly Step[], local: Circumstances): string[] {
  const disk = new MemoryDisk(4096);
  const tier = Object.assign(new build.Tier(disk, 1 << 20), { coolsAll: true });
  const machine = newMachine(build, version, local.hasTier ? tier : undefined);
  const lines: string[] = [];
  for (let from = 0; from < steps.length; from += STEPS_PER_SNAPSHOT) {
    // A slow snapshot copies a small value before it changes, and pins a large one.
    machine.keyspace.pins.bytesMin = from % (2 * STEPS_PER_SNAPSHOT) === 0 ? 1000 : 0;
    lines.push(
      ...traceWithSnapshot(build, machine, steps.slice(from, from + STEPS_PER_SNAPSHOT), local.isSnapshotSlow),
    );
    disk.settle();
  }
  machine.abandon();
  return lines;
}
