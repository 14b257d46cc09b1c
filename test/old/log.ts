// Writes a small log at one machine version, applies it to the machine of any build, and notes what each entry gives.
import { EntryKind, entryMachineVersion, makeEntry } from '../../src/base/entry.ts';
import type { SettingList } from '../../src/base/replicated-settings.ts';
import { makeBootstrapEntry } from '../../src/engine/machine/bootstrap.ts';
import { digestText, type Machine } from '../../src/engine/machine/machine.ts';
import {
  NO_WATCH,
  type Origin,
  putSettings,
  RecordBuilder,
  RecordKind,
} from '../../src/engine/machine/record-codec.ts';
import type { Old, OldName } from '../../src/old/old.ts';
import { resp } from '../snapshots/log-model.ts';
import { sinkInto } from '../snapshots/twins.ts';
import { type Build, checksumOf, listenForEffects } from './build.ts';

export interface OldLog {
  readonly name: string;
  /** Behaviours without which this log has another outcome. */
  readonly pins: readonly OldName[];
  /** Settings at the start. A version that lacks one begins without it. */
  readonly settings?: SettingList;
  /** Whether the outcomes include keyspace events, and the commands for replicas and standbys. */
  readonly showsEffects?: boolean;
  /** Is called once for each version. The outcomes of its nth entry at all versions are recorded together. */
  write(log: LogWriter): void;
}

export type Command = ReadonlyArray<string | number | bigint | Uint8Array>;

/** Fields of a record's envelope (record-codec.ts). */
export interface Envelope {
  readonly db?: number;
  readonly protocol?: 2 | 3;
  readonly origin?: Origin;
  /** 0 for a node's own record. */
  readonly session?: number;
  readonly sequence?: number;
  readonly user?: number;
  /** Id of HOLDFAST ONCE. */
  readonly id?: string;
  /** Sets further bits, before the payload is written. */
  readonly prepare?: (builder: RecordBuilder) => void;
}

export interface Step {
  readonly label: string;
  readonly outcome: string;
  /** Digest after the entry, and the checksum of its bytes. */
  readonly state: string;
}

export const START_MS = 1_700_000_000_000;

const labelOf = (command: Command): string =>
  command.map((arg) => (arg instanceof Uint8Array ? Buffer.from(arg).toString('latin1') : arg)).join(' ');

function put(builder: RecordBuilder, command: Command): void {
  const bytes = resp(command);
  builder.put(bytes, 0, bytes.length);
}

/** Every method that applies an entry returns its replies in RESP. */
export class LogWriter {
  readonly steps: Step[] = [];
  machine: Machine;
  timeMs = START_MS;
  readonly #build: Build;
  readonly #log: OldLog;
  readonly #change: ((old: Old) => Old) | undefined;
  /** What the machine has reported and its listener has heard since the last entry. */
  readonly #seen: string[] = [];
  readonly #report = {
    handlerThrew: (command: string) => void this.#seen.push(`${command} threw`),
    diverged: () => void this.#seen.push('diverged'),
  };

  /** `change` gives the behaviours that the machine follows in place of those of its version. */
  constructor(build: Build, log: OldLog, version: number, change?: (old: Old) => Old) {
    this.#build = build;
    this.#log = log;
    this.#change = change;
    this.machine = this.#changed(new build.Machine(build.DEFINITION, this.#report, () => 0));
    const bootstrap = { databases: 3, hashKey: new Uint8Array(16).fill(3), settings: log.settings ?? [] };
    this.machine.apply(makeBootstrapEntry(bootstrap, START_MS, version), 1, 1, START_MS, sinkInto([]));
    this.#listen();
  }

  get version(): number {
    return this.machine.version;
  }

  /** Applies a client's write. */
  run(...command: Command): string {
    return this.command(command);
  }

  command(command: Command, envelope: Envelope = {}): string {
    return this.record(labelOf(command), RecordKind.command, (builder) => put(builder, command), envelope);
  }

  /** Applies a transaction, in which reads run too. With session 0 it is a node's step. */
  exec(commands: readonly Command[], envelope: Envelope = {}): string {
    const fill = (builder: RecordBuilder): void => {
      builder.uint53(NO_WATCH);
      builder.uint32(0);
      builder.uint32(commands.length);
      for (const command of commands) put(builder, command);
    };
    return this.record(`EXEC ${commands.map(labelOf).join(', ')}`, RecordKind.exec, fill, envelope);
  }

  /** Applies a script that makes one call: the way in which a read's reply can reach the data. */
  call(...command: Command): string {
    const script = ['EVAL', 'return redis.pcall(unpack(ARGV))', 0, ...command];
    return this.record(`script: ${labelOf(command)}`, RecordKind.command, (builder) => put(builder, script));
  }

  set(settings: SettingList): string {
    const label = `settings ${settings.flat().join(' ')}`;
    return this.record(label, RecordKind.setting, (builder) => putSettings(builder, settings));
  }

  /** Applies an entry of one record, whose payload `fill` writes. */
  record(label: string, kind: RecordKind, fill: (builder: RecordBuilder) => void, envelope: Envelope = {}): string {
    const { db = 0, protocol = 2, origin = { node: 1, boot: 1 }, session = 1, sequence = 1, user, id } = envelope;
    const builder = new RecordBuilder(0, 1024);
    builder.begin(kind, protocol, db, origin, session, sequence, user);
    envelope.prepare?.(builder);
    if (id !== undefined) builder.putId(Buffer.from(id), 0, id.length);
    fill(builder);
    builder.end();
    return this.entry(label, makeEntry(EntryKind.commands, this.version, 1, this.timeMs, builder.take()), protocol);
  }

  /** Raises the log to this version, unless it is there already. */
  raise(version: number): void {
    this.entry(`raise to ${version}`, makeEntry(EntryKind.noop, version, 0, this.timeMs, new Uint8Array(0)));
  }

  entry(label: string, entry: Uint8Array, protocol: 2 | 3 = 2): string {
    const { machine } = this;
    const replies: string[] = [];
    const written = `${entryMachineVersion(entry)} ${checksumOf(entry)}`;
    machine.apply(entry, machine.appliedIndex + 1, 1, this.timeMs, sinkInto(replies, protocol));
    const outcome = [replies.join(''), ...this.#seen.splice(0)].join(' | ');
    this.steps.push({ label, outcome, state: `${written} ${digestText(machine.digest())}` });
    return replies.join('');
  }

  /** Goes on with a machine that has loaded this one's snapshot, as if it had been taken at entry `index`. */
  restart(index = this.machine.appliedIndex): void {
    const { machine } = this;
    const { DEFINITION, SnapshotRestore, SnapshotWriter } = this.#build;
    if (index !== machine.appliedIndex) machine.appliedIndex = machine.lastCheckpointIndex = index;
    const writer = new SnapshotWriter(machine, START_MS);
    const rdb = Buffer.concat([...writer.chunks()]);
    const restore = new SnapshotRestore(DEFINITION, this.#report, () => 0, writer.sidecar());
    restore.feed(rdb);
    this.machine = this.#changed(restore.end());
    this.#listen();
    machine.abandon();
  }

  #changed(machine: Machine): Machine {
    const change = this.#change;
    if (change === undefined) return machine;
    let old = change(machine.old);
    return Object.defineProperty(machine, 'old', { get: () => old, set: (next: Old) => (old = change(next)) });
  }

  #listen(): void {
    if (this.#log.showsEffects === true) listenForEffects(this.#build, this.machine, this.#seen);
  }
}
