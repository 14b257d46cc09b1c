// Decides the joint settings (src/base/replicated-settings.ts) by the configurations of all members, and tells the
// snapshotters what holds until then. They are undecided after an upgrade or an import, and after a founding at which a
// member had not answered. A member answers the question with JSON: its wish for each setting in which it has a say.
//
// What must hold:
// - Only `backup-encryption yes` is decided before every member with data has answered.
// - A setting in which no member has a say stays undecided. So `backup-encryption` becomes `yes` whenever keys appear.
// - A cluster that was restored to a moment before the decision gets no less than the old cluster had later.
// - The decision never replaces a value that a command has set (src/engine/machine/own-records.ts).
import { type BackupPolicy, longestRetention } from '../../base/backup-policy.ts';
import { isCount, isRecord } from '../../base/checks.ts';
import {
  isBackupSetting,
  isReplicatedSettingValue,
  JOINT_DECISION,
  JOINT_SETTING_NAMES,
  type JointSettingName,
  NO,
  NO_OR_YES,
  UNDECIDED,
  YES,
} from '../../base/replicated-settings.ts';
import { putSettings, RecordKind } from '../../engine/machine/record-codec.ts';
import type { ServerHost } from '../host.ts';
import { ANSWER_MS_MAX, type Outcome } from '../peer-questions.ts';
import { jsonCodec, NOTHING, type Topic } from '../peer-topics.ts';

type Host = Pick<ServerHost, 'engine' | 'group' | 'log' | 'monotonicMs' | 'options' | 'questions' | 'snapshots'>;

/** Values as the machine has them. `hasCache` is YES on a member with a `memcached-port`. */
type Wishes = Readonly<Partial<Record<JointSettingName | 'hasCache', number | undefined>>>;

/** Question to the members, with the machine version and the time at which it was asked. */
interface Round {
  readonly version: number;
  readonly atMs: number;
  readonly connected: readonly number[];
  /** Absent while the question is open. */
  outcome?: Outcome<Wishes>;
}

const isWishes = (value: unknown): value is Wishes => isRecord(value) && Object.values(value).every(isCount);
const TOPIC: Topic<null, Wishes> = { name: 'joint-settings', question: NOTHING, answer: jsonCodec(isWishes) };

/** Returns the value that most members have, and the greatest of those that are equally common. */
function commonest(values: readonly number[]): number | undefined {
  const countOf = (value: number): number => values.filter((other) => other === value).length;
  return values.toSorted((a, b) => countOf(b) - countOf(a) || b - a)[0];
}

export class JointSettings {
  readonly #server: Host;
  /** Last question; undefined until consensus has named the members. */
  #round: Round | undefined;
  /** True while a record with a decision is on its way. */
  #isLogging = false;

  constructor(server: Host) {
    this.#server = server;
    server.questions.answerWith(TOPIC, () => this.#ownWishes);
  }

  /** Values with which a new cluster begins. */
  get founding(): Record<JointSettingName, number> {
    const entries = JOINT_SETTING_NAMES.map((name) => [name, this.#agreed(name) ?? UNDECIDED]);
    return Object.fromEntries(entries) as Record<JointSettingName, number>;
  }

  get backupPolicy(): BackupPolicy {
    const { engine, options } = this.#server;
    const { 'snapshot-retention': retentionSeconds, 'backup-encryption': encryption } = engine.machine.settings;
    // A changed line that is on its way into the log may lengthen the retention.
    const isCurrent = !engine.loading && engine.leader !== 0 && options.config.lineKeeper?.isLogging !== true;
    const hasLongest = isCurrent && retentionSeconds === UNDECIDED && this.#haveAllAnswered;
    const longestSeconds = this.#agreed('snapshot-retention') ?? options.config.values['snapshot-retention'];
    return {
      ...(isCurrent && { retentionSeconds }),
      ...(hasLongest && { longestSeconds }),
      encryption: NO_OR_YES[encryption] ?? NO_OR_YES[this.#agreed('backup-encryption') ?? UNDECIDED] ?? 'auto',
      isSure: !(engine.lacksState && this.#isApplying) && (encryption !== UNDECIDED || this.#hasHeardOthers),
      ...(this.#isApplying && { appliedIndex: engine.machine.appliedIndex }),
    };
  }

  /** A node that has dropped out, or is halted at a poison record, learns no more. Its log must still be archived. */
  get #isApplying(): boolean {
    const { engine, group } = this.#server;
    return !engine.isOut && !group.poison.isStopped;
  }

  /** A new shard has the settings of the running ones only once it has their origin. */
  get #hasHeardOthers(): boolean {
    const { engine, options } = this.#server;
    const awaitsShards = options.config.values.shard !== '' && engine.machine.stamps.origin === undefined;
    return this.hasAsked && !awaitsShards;
  }

  get #haveAllAnswered(): boolean {
    return this.#round?.outcome?.answers.size === this.#server.questions.members.length;
  }

  /** True once the connected members have answered, or have let the time for that pass. */
  get hasAsked(): boolean {
    return this.#round?.outcome !== undefined;
  }

  /** Asks the connected members with data. One that has come may have restarted with another configuration. */
  ask(connected: readonly number[]): void {
    const { engine, questions } = this.#server;
    const round: Round = { version: engine.machine.version, atMs: this.#server.monotonicMs(), connected };
    this.#round = round;
    questions.ask(TOPIC, null, (outcome) => void (round.outcome = outcome), { to: connected });
  }

  cron(nowMs: number): void {
    const round = this.#round;
    if (round?.outcome === undefined) return;
    const { engine } = this.#server;
    const { role, settings, version } = engine.machine;
    // A log without the settings has left CONFIG SET to each node, so earlier answers may be outdated.
    if (round.version !== version || (round.outcome.silent.length > 0 && nowMs - round.atMs >= ANSWER_MS_MAX))
      return this.ask(round.connected);
    if (this.#isLogging || !engine.isLeader || engine.loading || engine.isSettling || engine.logQuota.isFull) return;
    const decided = JOINT_SETTING_NAMES.flatMap((name) => {
      if (settings[name] !== UNDECIDED || (role.settingsRefusal !== undefined && !isBackupSetting(name))) return [];
      const value = this.#agreed(name);
      return value !== undefined && isReplicatedSettingValue(version, name, value) ? [[name, value] as const] : [];
    });
    if (decided.length > 0) this.#log(decided);
  }

  #log(decided: ReadonlyArray<readonly [JointSettingName, number]>): void {
    const { engine, log, options } = this.#server;
    this.#isLogging = true;
    engine.submitInternal(
      RecordKind.setting,
      0,
      (builder) => putSettings(builder, [[JOINT_DECISION, YES], ...decided]),
      (error) => {
        // After an error the settings are still undecided, so the leader tries again.
        this.#isLogging = false;
        if (error !== undefined) return;
        const values = Object.fromEntries(options.config.get(decided.map(([name]) => name)));
        log.info(values, "the members' configurations have decided these replicated settings");
      },
    );
  }

  get #ownWishes(): Wishes {
    const { config, protection = {} } = this.#server.options;
    const { values } = config;
    const ofKeys = values['object-store-key-file'] === '' ? undefined : YES;
    const hasRetention = values['object-store'] !== '' || config.isGiven('snapshot-retention');
    const retention = hasRetention ? values['snapshot-retention'] : undefined;
    return {
      'snapshot-retention': longestRetention([retention, protection['snapshot-retention']]),
      'backup-encryption':
        protection['backup-encryption'] ?? { yes: YES, no: NO, auto: ofKeys }[values['backup-encryption']],
      'memcached-database': values['memcached-database'],
      'memcached-maxmemory': values['memcached-maxmemory'],
      'cluster-enabled': Number(values['cluster-enabled']),
      hasCache: values['memcached-port'] === 0 ? NO : YES,
    };
  }

  /** Returns the value that the members' wishes come to; undefined: it cannot be decided, or not yet. */
  #agreed(name: JointSettingName): number | undefined {
    const { snapshots } = this.#server;
    const all = [this.#ownWishes, ...(this.#round?.outcome?.answers.values() ?? [])];
    // Members that serve a cache know where its items are, so the others count only if none does.
    const caches = name.startsWith('memcached-') ? all.filter(({ hasCache }) => hasCache === YES) : [];
    const wishes = (caches.length > 0 ? caches : all).flatMap((one) => one[name] ?? []);
    if (name === 'backup-encryption' && (wishes.includes(YES) || (wishes.length === 0 && snapshots.isEncrypted)))
      return YES;
    if (!this.#haveAllAnswered) return undefined;
    if (name === 'backup-encryption') return wishes[0];
    if (name === 'snapshot-retention') return longestRetention(wishes);
    return commonest(wishes);
  }
}
