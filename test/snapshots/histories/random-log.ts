// Makes the entries of a random log, mostly of commands on large values of one family.
import { EntryKind, makeEntry } from '../../../src/base/entry.ts';
import { MiB } from '../../../src/base/limits.ts';
import type { Prng } from '../../../src/base/prng.ts';
import { CallableCommands } from '../../../src/commands/scripting/callable.ts';
import type { CommandSpec } from '../../../src/commands/spec.ts';
import { makeBootstrapEntry } from '../../../src/engine/machine/bootstrap.ts';
import type { Machine } from '../../../src/engine/machine/machine.ts';
import { NO_WATCH, RecordBuilder, RecordKind } from '../../../src/engine/machine/record-codec.ts';
import { onceCommand } from '../../../src/features/once/machine/command.ts';
import { Args } from '../../../src/resp/args.ts';
import { type Make, ONLY_IN_SCRIPTS, RARE, READS, type Situation, type Arg, WRITES } from '../any-command.ts';
import { table } from '../log-model.ts';
import { put } from '../twins.ts';
import { FAMILIES, type Family, LIMITS, misused, MISUSES, widened } from './odd-calls.ts';

const ORIGIN = { node: 1, boot: 1 };
const DATABASES = 3;
/** A round makes values, lets the machines reload, and then calls commands. */
const ROUNDS = 8;
const SETTINGS = { ...LIMITS, 'reply-forms': [0, 1] };
type Setting = keyof typeof SETTINGS;
/** Runs its arguments as a command. The first is the version of the protocol. */
const CALL = 'redis.setresp(tonumber(ARGV[1])) return {redis.pcall(unpack(ARGV, 2))}';

export const SPECS: ReadonlyMap<string, CommandSpec> = new Map(
  table.specs.flatMap((spec) => [spec, ...(spec.subcommands ?? [])]).map((spec) => [table.fullName(spec), spec]),
);
const callable = new CallableCommands(table);

/** Full names of the commands that scripts may call, of the core and of every feature. */
export const CALLABLE: readonly string[] = [...SPECS]
  .filter(([, spec]) => spec.subcommands === undefined && callable.find(spec) !== undefined)
  .map(([name]) => name);

export const MAKES: Readonly<Record<string, Make>> = { ...WRITES, ...READS, ...ONLY_IN_SCRIPTS };
/** Users are left to twins.ts: a changed default user would have the rest of a log refused. */
const NAMES = Object.keys(MAKES).filter(
  (name) => CALLABLE.includes(name) || (name in WRITES && !/^acl|^holdfast\|shardtake/.test(name)),
);

export const isForAnyType = (name: string): boolean => SPECS.get(name)!.group === 'generic' || name === 'memory|usage';

export interface PlannedEntry {
  readonly entry: Uint8Array;
  /** Description of the entry, for a failure. */
  readonly what: string;
  readonly kind: 'everywhere' | 'local reads' | 'checkpoint';
}

const described = (args: readonly Arg[]): string =>
  args
    .slice(0, 24)
    .map((arg) => JSON.stringify(String(arg).slice(0, 1000)))
    .join(' ');

function argsOf(command: readonly Arg[]): Args {
  const parts = command.map((arg) => (arg instanceof Uint8Array ? arg : Buffer.from(String(arg), 'latin1')));
  const args = new Args();
  args.reset(Buffer.concat(parts));
  let end = 0;
  for (const part of parts) args.push(end, (end += part.length));
  return args;
}

function putText(builder: RecordBuilder, text: string): void {
  builder.uint32(text.length);
  builder.put(Buffer.from(text, 'latin1'), 0, text.length);
}

export class RandomLog {
  timeMs = 1_000_000;
  readonly #random: Prng;
  readonly #machineVersion: number;
  readonly #family: Family;
  /** Commands that each round calls: those of the family, and the reads for any type. */
  readonly #reads: readonly string[];
  readonly #writes: readonly string[];
  /** Machine that applies the log, and stands for its leader. */
  readonly #leader: Machine;

  constructor(random: Prng, machineVersion: number, family: Family, leader: Machine) {
    this.#random = random;
    this.#machineVersion = machineVersion;
    this.#family = family;
    const own = NAMES.filter((name) => family.groups.includes(SPECS.get(name)!.group));
    this.#reads = [...new Set([...own, ...NAMES.filter(isForAnyType)])].filter((name) => !(name in WRITES));
    this.#writes = own.filter((name) => name in WRITES);
    this.#leader = leader;
  }

  bootstrap(): Uint8Array {
    const random = this.#random;
    const hashKey = Uint8Array.from({ length: 16 }, () => random.below(256));
    const chosen = Object.entries(SETTINGS).map(([name, values]) => [name, random.pick<number>(values)] as const);
    // A misused offset must not make a string of 512 MiB.
    const settings = [...chosen, ['proto-max-bulk-len', MiB] as const];
    return makeBootstrapEntry({ databases: DATABASES, hashKey, settings }, this.timeMs, this.#machineVersion);
  }

  /** Yields the entries after the bootstrap entry. The leader must apply each before the next is made. */
  *steps(): Generator<PlannedEntry> {
    const random = this.#random;
    const all = random.shuffle([...NAMES]);
    for (let round = 0; round < ROUNDS; round++) {
      yield* this.#reshape(random.pick(FAMILIES), random.chance(0.1));
      yield* this.#reshape(this.#family, round % 2 === 1);
      yield this.#checkpoint();
      // Reads come first, since most writes soon leave little of a large value.
      for (const name of this.#reads) yield this.#anyWay(this.#call(name));
      for (const make of random.shuffle([...MISUSES])) {
        const args = make(this.#situation);
        if (args.includes(`${this.#family.prefix}0`) || random.chance(0.1)) yield this.#anyWay(args);
      }
      const others = all.filter((_, i) => i % ROUNDS === round);
      for (const name of random.shuffle([...this.#writes, ...others])) {
        if (random.chance(0.02)) yield this.#expiry();
        if (random.chance(0.01)) yield this.#setting(random.pick(Object.keys(SETTINGS) as Setting[]));
        if (!RARE.has(name) || random.chance(0.5)) yield this.#anyWay(this.#call(name));
      }
    }
    yield this.#checkpoint();
  }

  /** Makes a value, large or at a limit of its form, or adds to one. Then changes much of it. */
  *#reshape({ prefix, limits, grow, churn }: Family, isLarge: boolean): Generator<PlannedEntry> {
    const random = this.#random;
    for (const name of limits) if (random.chance(0.5)) yield this.#setting(name);
    const counts = limits.filter((name) => /entries$|size$/.test(name)).map((name) => this.#leader.settings[name]);
    const limit = isLarge ? undefined : random.pick(counts.length > 0 ? counts : [100]);
    const at = { ...this.#situation, key: `${prefix}0`, limit };
    if (random.chance(0.8)) yield this.#command(['RENAME', at.key, `${prefix}1`], 0);
    for (let i = random.pick([1, 1, 2]); i > 0; i--) yield this.#command(random.pick(grow)(at), 0);
    const changes = churn.length === 0 ? 0 : random.pick([0, 1, 2, 2]);
    for (let i = changes; i > 0; i--) yield this.#command(random.pick(churn)(at), 0);
  }

  #checkpoint(): PlannedEntry {
    const { index, digest } = this.#leader.checkpoint;
    const builder = this.#begin(RecordKind.checkpoint, 0);
    builder.uint53(index);
    builder.uint32(digest.low);
    builder.uint32(digest.high);
    return this.#step(builder, 'a checkpoint', 'checkpoint');
  }

  get #situation(): Situation {
    return { random: this.#random, timeMs: this.timeMs, appliedIndex: this.#leader.appliedIndex };
  }

  #call(name: string): Arg[] {
    const random = this.#random;
    const { group, forLog, usage } = SPECS.get(name)!;
    const args = widened(random, MAKES[name]!(this.#situation), isForAnyType(name) ? this.#family.prefix : undefined);
    // Apply trusts the arguments of a command that the node has rewritten for the log.
    return forLog === undefined && group !== 'holdfast' && random.chance(0.2) ? misused(random, args, usage) : args;
  }

  /** Sends a command in one of the ways in which it can come into a log. */
  #anyWay(command: readonly Arg[]): PlannedEntry {
    const random = this.#random;
    const args = argsOf(command);
    const spec = table.lookup(args);
    if (spec !== undefined && table.argumentsError(spec, args) === undefined) {
      const name = table.fullName(spec);
      if (spec.class === 'write' && (!CALLABLE.includes(name) || random.chance(0.3))) return this.#command(command);
      const isTaken = onceCommand.wraps!.innerError(spec, name, args, true) === undefined;
      if (isTaken && random.chance(0.2)) return this.#transaction(command, true);
      if (name in READS && random.chance(0.1)) return this.#transaction(command, false);
    }
    return this.#command(['EVAL', CALL, 0, random.pick([2, 3]), ...command]);
  }

  #command(args: readonly Arg[], db = this.#random.chance(0.05) ? 1 : 0): PlannedEntry {
    const builder = this.#begin(RecordKind.command, this.#random.between(1, 8), db);
    put(builder, args);
    return this.#step(builder, described(args), 'everywhere');
  }

  /** With an id, a transaction's reads run on every node, and their replies become state. */
  #transaction(args: readonly Arg[], hasId: boolean): PlannedEntry {
    const builder = this.#begin(RecordKind.exec, 1);
    const id = Buffer.from(`${this.timeMs}-${this.#leader.appliedIndex}`);
    if (hasId) builder.putId(id, 0, id.length);
    builder.uint53(NO_WATCH);
    builder.uint32(0);
    builder.uint32(1);
    put(builder, args);
    const what = `a transaction ${hasId ? 'with an id ' : ''}of ${described(args)}`;
    return this.#step(builder, what, hasId ? 'everywhere' : 'local reads');
  }

  #setting(name: Setting): PlannedEntry {
    const value = this.#random.pick<number>(SETTINGS[name]);
    const builder = this.#begin(RecordKind.setting, 0);
    builder.uint32(1);
    putText(builder, name);
    builder.uint32(value < 0 ? 1 : 0);
    builder.uint53(Math.abs(value));
    return this.#step(builder, `the setting ${name} ${value}`, 'everywhere');
  }

  /** Names all keys of database 0. Apply deletes those that have expired, and expired elements of the others. */
  #expiry(): PlannedEntry {
    const { keyspace } = this.#leader;
    const db = keyspace.database(0);
    const builder = this.#begin(RecordKind.expire, 0);
    builder.uint53(this.timeMs);
    builder.uint32(db.size);
    for (let position = 0; position < db.size; position++) {
      builder.uint53(Math.max(0, keyspace.expiryMs(db.at(position))));
      putText(builder, keyspace.keyText(db.at(position)));
    }
    return this.#step(builder, 'an expiry', 'everywhere');
  }

  /** Begins a record. Session 0 is the node's own. */
  #begin(kind: RecordKind, session: number, db = 0): RecordBuilder {
    const builder = new RecordBuilder(0, 1024);
    builder.begin(kind, 2, db, ORIGIN, session, 1);
    return builder;
  }

  #step(builder: RecordBuilder, what: string, kind: PlannedEntry['kind']): PlannedEntry {
    builder.end();
    this.timeMs += this.#random.below(100);
    return { entry: makeEntry(EntryKind.commands, this.#machineVersion, 1, this.timeMs, builder.take()), what, kind };
  }
}
