// Machine version of the log, on the engine's side: finds the version that every member can run, refuses commands that
// need a later one, and proposes the entries by which a leader begins a cluster or raises the version.
//
// What must hold:
// - A leader raises the version only to one that it knows every member to run, learners included. So no build meets an
//   entry that it can't apply before it is upgraded.
// - It does so only once everything in its log is applied here: that may include an entry that raises the version.
// - Settings that come with the new version begin with the values of that leader's configuration, in the entry that
//   raises it.
import { least } from '../base/extremes.ts';
import type { LogClock } from '../base/log-clock.ts';
import type { Clock } from '../base/interfaces/clock.ts';
import type { EngineLink, MemberVersion, RaftRole } from '../base/interfaces/link.ts';
import {
  isReplicatedSetting,
  isScriptCeilingAt,
  settingMachineVersion,
  settingValueAt,
} from '../base/replicated-settings.ts';
import { entryOfNobody } from './batches.ts';
import { makeBootstrapEntry, type Bootstrap } from './machine/bootstrap.ts';
import { MACHINE_VERSION, type Machine } from './machine/machine.ts';
import { putSettings, RecordKind } from './machine/record-codec.ts';

/** Longest wait of a new cluster for missing members; then it starts at the version that the connected ones support. */
const MEETING_MS = 2000;

export interface LogVersionOptions {
  readonly machine: Machine;
  readonly link: EngineLink;
  readonly clock: Clock;
  readonly bootstrap: () => Bootstrap;
}

export class LogVersion {
  readonly #options: LogVersionOptions;
  readonly #logClock: LogClock;
  readonly #propose: (entry: Uint8Array) => number;
  /** Other members; undefined until consensus has told them. */
  #others: readonly MemberVersion[] | undefined;
  /** Term that this node leads; 0: none. */
  #term = 0;
  #leadsSinceMs = 0;
  /** Version entry that this leader has proposed, until it is applied or refused. */
  #pending: { readonly id: number; readonly version: number } | undefined;
  /** Version that consensus was told. */
  #reported = 1;

  /** Creates the handler. `propose` returns the number of the proposal. */
  constructor(options: LogVersionOptions, logClock: LogClock, propose: (entry: Uint8Array) => number) {
    this.#options = options;
    this.#logClock = logClock;
    this.#propose = propose;
  }

  /** Takes the versions of the other members from consensus. */
  met(others: readonly MemberVersion[]): void {
    this.#others = others;
    this.tick();
  }

  roleChanged(role: RaftRole, term: number): void {
    this.#term = role === 'leader' ? term : 0;
    this.#leadsSinceMs = this.#options.clock.monotonicMs();
    this.#pending = undefined;
  }

  refused(id: number): void {
    if (id === this.#pending?.id) this.#pending = undefined;
  }

  /**
   * Notifies consensus of a new version, so that it refuses peers that can't run it. Called after entries were applied.
   */
  applied(): void {
    const { machine, link } = this.#options;
    if (machine.version !== this.#reported) {
      this.#reported = machine.version;
      link.send({ type: 'log-version', version: machine.version });
    }
    if (machine.bootstrapped && machine.version >= (this.#pending?.version ?? 0)) this.#pending = undefined;
    this.tick();
  }

  /** Begins a new cluster or raises the version, if this node leads and can. */
  tick(): void {
    // Once the no-op of our own term is applied, so is everything before it.
    if (this.#term === 0 || this.#pending !== undefined || this.#options.machine.appliedTerm !== this.#term) return;
    const version = this.#common;
    const entry = this.#due(version, this.#logClock.nowMs());
    if (entry !== undefined) this.#pending = { id: this.#propose(entry), version };
  }

  #due(version: number, timeMs: number): Uint8Array | undefined {
    const { machine, bootstrap, clock } = this.#options;
    if (!machine.bootstrapped) {
      const isComplete = this.#others?.every(({ machineVersion }) => machineVersion > 0) === true;
      if (!isComplete && clock.monotonicMs() - this.#leadsSinceMs < MEETING_MS) return undefined;
      return makeBootstrapEntry(bootstrap(), timeMs, version);
    }
    if (version <= machine.version) return undefined;
    const settings = settingsGained(bootstrap().settings, machine.version, version);
    return entryOfNobody(RecordKind.setting, (builder) => putSettings(builder, settings), version, timeMs);
  }

  /** Newest version that every member is known to run. */
  get #common(): number {
    if (this.#others === undefined) return 1;
    return Math.max(
      1,
      least(
        this.#others.map(({ machineVersion }) => machineVersion),
        MACHINE_VERSION,
      ),
    );
  }

  /** Returns the members that keep the log from `version`: those not known to run it. */
  waitsFor(version = MACHINE_VERSION): readonly MemberVersion[] {
    if (this.#options.machine.version >= version) return [];
    return (this.#others ?? []).filter(({ machineVersion }) => machineVersion < version);
  }

  /** Returns the error for a command that the log can't hold yet, or undefined. */
  refusal(needed: number, what: string): string | undefined {
    const { version } = this.#options.machine;
    if (needed <= version) return undefined;
    const reasons = this.waitsFor(needed).map(({ name, machineVersion }) =>
      machineVersion === 0
        ? `node ${name} cannot be reached`
        : `node ${name} runs version ${machineVersion} and has to be upgraded`,
    );
    return `ERR '${what}' needs machine version ${needed} and the cluster is at ${version} until every member runs it: ${reasons.join(', ') || 'it is about to be raised, try again'}`;
  }
}

/** Returns the settings that the older version lacks, and then the values that it could hold only in part. */
function settingsGained(settings: Bootstrap['settings'], from: number, to: number): Bootstrap['settings'] {
  const added = settings.filter(([name]) =>
    isReplicatedSetting(name) ? settingMachineVersion(name) > from : isScriptCeilingAt(to, name),
  );
  return [
    ...added.map(([name, value]) => [name, settingValueAt(from, name, value)] as const),
    ...settings.filter(([name, value]) => settingValueAt(from, name, value) !== settingValueAt(to, name, value)),
  ];
}
