// Machine version of the log, on the engine's side: finds the version that every member can run, refuses commands that
// need a later one, and proposes the entries by which a leader begins a cluster or raises the version.
//
// What must hold:
// - A leader raises the version above the floor only to one that it knows every member to run, learners included. So no
//   build meets an entry that it can't apply before it is upgraded.
// - A log below the floor is raised to it at once, whatever the holds say and whoever is missing: every peer runs the
//   floor. Until then this node serves nothing and logs nothing else, whoever leads.
// - It does so only once everything in its log is applied here: that may include an entry that raises the version.
// - Settings that come with the new version begin with the values of that leader's configuration, in the entry that
//   raises it. Those that would change what existing clients see keep the old behaviour, and joint ones stay undecided.
// - While any member has machine-version-hold, only `finish` raises the version further. The entry that does so is the
//   only record of that order, so the next release's version is held again.
import { least } from '../base/extremes.ts';
import type { LogClock } from '../base/log-clock.ts';
import type { Clock } from '../base/interfaces/clock.ts';
import type { EngineLink, MemberVersion, RaftRole } from '../base/interfaces/link.ts';
import { isBelowFloor, MACHINE_VERSION_FLOOR } from '../base/machine-version.ts';
import {
  isJointSetting,
  isReplicatedSetting,
  isScriptCeilingAt,
  isSettingAt,
  settingValueAt,
} from '../base/replicated-settings.ts';
import { entryOfNobody } from './batches.ts';
import { makeBootstrapEntry, type Bootstrap } from './machine/bootstrap.ts';
import { MACHINE_VERSION, type Machine } from './machine/machine.ts';
import { putSettings, type RecordBuilder, RecordKind } from './machine/record-codec.ts';

/** Longest wait of a new cluster for missing members; then those that are there found it. */
const MEETING_MS = 2000;
/** Settings that a raise leaves out, so that they keep the values by which older logs behave. */
const KEPT_OLD: readonly string[] = ['reply-forms', 'admin-scope'];

type Done = (error: string | undefined) => void;

export interface LogVersionOptions {
  readonly machine: Machine;
  readonly link: EngineLink;
  readonly clock: Clock;
  readonly bootstrap: () => Bootstrap;
  readonly isBootstrapReady?: (() => boolean) | undefined;
  readonly holdsVersionAs?: string | undefined;
}

export class LogVersion {
  readonly #options: LogVersionOptions;
  readonly #logClock: LogClock;
  readonly #propose: (entry: Uint8Array) => number;
  readonly #reachedFloor: () => void;
  /** True from seeing data below the floor until `#reachedFloor` is called. */
  #awaitsFloor = false;
  /** Other members; undefined until consensus has told them. */
  #others: readonly MemberVersion[] | undefined;
  /** Term that this node leads; 0: none. */
  #term = 0;
  #leadsSinceMs = 0;
  /** Version entry that this leader has proposed, until it is applied or refused. */
  #pending: { readonly id: number; readonly version: number } | undefined;
  /** Version that consensus was told. */
  #reported = 0;
  /** Callbacks of `finish`. While there are any, this leader disregards the holds. */
  readonly #finishing: Done[] = [];

  /** `propose` returns the number of the proposal. `reachedFloor` is called when `isBelowFloor` has turned false. */
  constructor(
    options: LogVersionOptions,
    logClock: LogClock,
    propose: (entry: Uint8Array) => number,
    reachedFloor: () => void,
  ) {
    this.#options = options;
    this.#logClock = logClock;
    this.#propose = propose;
    this.#reachedFloor = reachedFloor;
  }

  /** True while this node's data are too old to be served or written to. */
  get isBelowFloor(): boolean {
    return this.#awaitsFloor || this.#hasOldData;
  }

  get #hasOldData(): boolean {
    const { machine } = this.#options;
    return isBelowFloor(machine.version) && (machine.bootstrapped || machine.isDropped);
  }

  /** Returns why the data stay below the floor under this leader, or undefined if it will raise them. */
  whyUnraised(leader: number): string | undefined {
    const member = this.#others?.find(({ id }) => id === leader);
    if (!this.isBelowFloor || member?.machineVersion !== MACHINE_VERSION_FLOOR) return undefined;
    return (
      `the data of this node have machine version ${this.#options.machine.version}, and this release serves none below ` +
      `${MACHINE_VERSION_FLOOR}. The leader ${member.name} runs release 0.${MACHINE_VERSION_FLOOR}: finish the upgrade to ` +
      `that release first, by holdfast upgrade --finish of release 0.${MACHINE_VERSION}`
    );
  }

  /** Takes the versions of the other members from consensus. */
  met(others: readonly MemberVersion[]): void {
    this.#others = others;
    if (this.#pending === undefined && this.waitsFor().length > 0) this.#endFinish(this.#whyNot(MACHINE_VERSION));
    this.tick();
  }

  roleChanged(role: RaftRole, term: number): void {
    this.#term = role === 'leader' ? term : 0;
    this.#leadsSinceMs = this.#options.clock.monotonicMs();
    this.#pending = undefined;
    this.#awaitsFloor = this.isBelowFloor;
    this.#endFinish('the leader has changed, and the machine version may or may not have risen; try again');
  }

  /** Raises the version to this build's in spite of the holds. Calls back once that is applied here. */
  finish(done: Done): void {
    if (this.#options.machine.version >= MACHINE_VERSION) return done(undefined);
    if (this.#term === 0) return done('this node is not the leader');
    if (this.waitsFor().length > 0) return done(this.#whyNot(MACHINE_VERSION));
    this.#finishing.push(done);
    this.tick();
  }

  #endFinish(error: string | undefined): void {
    for (const done of this.#finishing.splice(0)) done(error);
  }

  /** Names of the members whose hold keeps the log below this build's version. */
  get heldBy(): readonly string[] {
    const { machine, holdsVersionAs } = this.#options;
    if (!machine.bootstrapped || machine.version >= MACHINE_VERSION) return [];
    const others = (this.#others ?? []).flatMap(({ name, holdsVersion }) => (holdsVersion === true ? name : []));
    return [...(holdsVersionAs === undefined ? [] : [holdsVersionAs]), ...others].sort();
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
    if (this.#finishing.length > 0 && machine.version >= MACHINE_VERSION) this.#endFinish(undefined);
    const hasReached = this.#awaitsFloor && !this.#hasOldData;
    this.#awaitsFloor = this.#hasOldData;
    if (hasReached) this.#reachedFloor();
    this.tick();
  }

  /** Begins a new cluster or raises the version, if this node leads and can. */
  tick(): void {
    const { machine } = this.#options;
    // Once the no-op of our own term is applied, so is everything before it.
    if (this.#term === 0 || this.#pending !== undefined || machine.appliedTerm !== this.#term) return;
    if (machine.isDropped) return;
    const version = machine.bootstrapped ? this.#raisedVersion : this.#foundingVersion;
    if (version === undefined) return;
    const timeMs = this.#logClock.nowMs();
    const bootstrap = this.#options.bootstrap();
    const fill = (builder: RecordBuilder): void =>
      putSettings(builder, settingsGained(bootstrap.settings, machine.version, version));
    const entry = machine.bootstrapped
      ? entryOfNobody(RecordKind.setting, fill, version, timeMs)
      : makeBootstrapEntry(bootstrap, timeMs, version);
    this.#pending = { id: this.#propose(entry), version };
  }

  /** Newest version that the members present run; undefined while a new cluster waits for the others. */
  get #foundingVersion(): number | undefined {
    const present = this.#others?.filter(({ machineVersion }) => machineVersion > 0);
    const areAllPresent = present !== undefined && present.length === this.#others?.length;
    const isComplete = areAllPresent && this.#options.isBootstrapReady?.() !== false;
    if (!isComplete && this.#options.clock.monotonicMs() - this.#leadsSinceMs < MEETING_MS) return undefined;
    return commonVersion(present);
  }

  /** Version to which the log should rise now, if any. */
  get #raisedVersion(): number | undefined {
    const { machine } = this.#options;
    if (machine.version >= MACHINE_VERSION) return undefined;
    // The operator of a cluster whose data are in doubt may want to go back to the earlier release.
    const isHeld = machine.divergence !== undefined || (this.#finishing.length === 0 && this.heldBy.length > 0);
    const version = isHeld ? MACHINE_VERSION_FLOOR : commonVersion(this.#others);
    return version > machine.version ? version : undefined;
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
    const until =
      this.waitsFor(needed).length === 0 && this.heldBy.length > 0
        ? 'its upgrade is finished: run holdfast upgrade --finish'
        : `every member runs it: ${this.#whyNot(needed) || 'it is about to be raised, try again'}`;
    return `ERR '${what}' needs machine version ${needed} and the cluster is at ${version} until ${until}`;
  }

  /** Says which members do not run this version. */
  #whyNot(needed: number): string {
    const reasons = this.waitsFor(needed).map(({ name, machineVersion }) =>
      machineVersion === 0
        ? `node ${name} cannot be reached`
        : `node ${name} runs version ${machineVersion} and has to be upgraded`,
    );
    return reasons.join(', ');
  }
}

/** Returns the newest version that this node and these members are known to run. */
function commonVersion(members: readonly MemberVersion[] | undefined): number {
  const versions = members?.map(({ machineVersion }) => machineVersion) ?? [0];
  return Math.max(MACHINE_VERSION_FLOOR, least(versions, MACHINE_VERSION));
}

/** Returns the settings that `to` has and `from` lacks, and then the values that `from` could hold only in part. */
function settingsGained(settings: Bootstrap['settings'], from: number, to: number): Bootstrap['settings'] {
  const added = settings.filter(([name]) =>
    isReplicatedSetting(name)
      ? isSettingAt(to, name) && !isSettingAt(from, name) && !KEPT_OLD.includes(name) && !isJointSetting(name)
      : isScriptCeilingAt(to, name),
  );
  return [
    ...added.map(([name, value]) => [name, settingValueAt(from, name, value)] as const),
    ...settings.filter(([name, value]) => settingValueAt(from, name, value) !== settingValueAt(to, name, value)),
  ];
}
