// Keeps users, libraries of functions, replicated settings and definitions equal on all shards. Each report has a digest of them.
// The leader reads the list of a shard whose digest is new to it, and logs each item that is later there than here. So
// a shard that was down catches up by itself, and no shard must be up for another to accept a change.
//
// An item that no command has changed is a seed: it came from the files. Seeds go only as a whole, with their absences,
// from the shard that served first to all others. Each shard logs that origin once it has them, and hands them on.
//
// What must hold:
// - All shards order two versions of an item alike, by time and then by hash, so they end with the same.
// - A shard becomes an origin only if it serves slots and has found no other. So a newcomer's seeds reach no running
//   shard, whatever its clock says. Times decide only between origins that did not know of each other.
// - Shards of one origin can have different seeds for their backups, since an upgrade lets each decide by its own files.
//   They all take the one that protects most. A shard first decides its own retention, which may be the longest.
// - A list counts as taken only if each item came as listed, or later. The link may move between the two questions, to a
//   member that is behind, or to a cluster that has replaced the shard.
// - A standby takes items only from its primary, with their times. It hands them on, since the shards beside it take
//   writes while a switchover is half done.
// - A shard of the previous release may lack a setting. So a list without one means the default as its seed.
import { protectionRank } from '../../../base/backup-policy.ts';
import { errorText, OperationalError } from '../../../base/errors.ts';
import { begun, type Job } from '../../../base/job.ts';
import {
  BACKUP_SETTING_NAMES,
  IMPLIED_SETTINGS,
  isBackupSetting,
  isSettingAt,
  UNDECIDED,
  YES,
} from '../../../base/replicated-settings.ts';
import { sha1Hex } from '../../../base/sha.ts';
import { DEFAULT_USER, type UserState } from '../../../commands/acl/user.ts';
import { isEarlier, ITEM_KINDS, type ItemKind, type Origin, SEED_MS } from '../../../commands/stamps.ts';
import { RecordKind } from '../../../engine/machine/record-codec.ts';
import { commandFrame } from '../../../resp/frame.ts';
import type { ServerHost } from '../../../server/host.ts';
import type { Arg } from '../../../server/links/connection.ts';
import { Task } from '../../../server/links/jobs.ts';
import { itemNames, itemText } from '../machine/common-items.ts';
import { ownershipOf } from '../machine/part.ts';
import type { OtherShards } from './other-shards.ts';
import { bulkTextOf } from './replies.ts';
import type { ShardReport } from './report.ts';

type Host = Pick<ServerHost, 'accounts' | 'engine' | 'flush' | 'log' | 'monotonicMs' | 'options'>;
type Report = Pick<ShardReport, 'items' | 'name' | 'slots'>;
export type ItemSources = Pick<OtherShards, 'announce' | 'answerWith' | 'ask' | 'isLed' | 'names'> & {
  readonly reports: readonly Report[];
};

/** Version of an item. A deleted one has an empty hash. */
type Version = readonly [kind: ItemKind, name: string, timeMs: number, hash: string];
/** Line of a shard's list. One has the kind "origin", with the time 0 if there is none yet. */
type Line = readonly [kind: string, name: string, timeMs: number, hash: string];

interface List {
  readonly lines: readonly Line[];
  readonly digest: string;
}

/** Seeds that this shard takes from another: all, those that protect its backup more, or none. */
type WantedSeeds = 'all' | 'protecting' | 'none';

/** Release 0.17 puts this before the kind of some seeds. It means nothing here. */
const HIDDEN = 'hidden ';
/** Origin of shards that served before their logs kept one. They have exchanged their seeds one by one. */
const OLDER_SHARDS: Origin = { name: '', timeMs: 1 };
/** Marks the list of such a shard until it has an origin: a newer shard must not get ahead of it. */
const WAS_OLDER = 'older';
const RETRY_MS = 1000;
const RANK_DIGITS = String(Number.MAX_SAFE_INTEGER).length;

const keyOf = ([kind, name]: Line): string => `${kind} ${name}`;
const digestOf = (lines: readonly Line[]): string => sha1Hex(JSON.stringify(lines));
const isSeed = ([, , timeMs]: Line): boolean => timeMs <= SEED_MS;
const isVersion = (line: Line): line is Version => ITEM_KINDS.some((kind) => kind === line[0]);

/** The settings of the backup get a text that sorts by their protection, so the safer value wins between equal times. */
function hashOf(kind: string, name: string, text: string): string {
  if (kind !== 'setting' || !isBackupSetting(name)) return sha1Hex(text);
  return String(protectionRank(name, Number(text))).padStart(RANK_DIGITS, '0');
}

/** Returns the text that the absence of this item from a list stands for, or null if it is then missing. */
function impliedText([kind, name]: Line): string | null {
  return kind === 'setting' ? (IMPLIED_SETTINGS.get(name)?.toString() ?? null) : null;
}

function isImplied(line: Line): boolean {
  const text = impliedText(line);
  return text !== null && isSeed(line) && line[3] === hashOf(line[0], line[1], text);
}

const versionsIn = (lines: readonly Line[]): Version[] =>
  lines.map(([kind, ...rest]): Line => [kind.replace(HIDDEN, ''), ...rest]).filter(isVersion);

/** A deletion of an unknown item does not count: shards would hand each other those that they have forgotten. */
function isLater([, , timeMs, hash]: Version, own: Version | undefined): boolean {
  if (own === undefined) return hash !== '';
  return timeMs > own[2] || (timeMs === own[2] && hash > own[3]);
}

/** Returns whether an item that was sent is the one of its list, or a later change. `listed`: undefined if it was not. */
function isAsListed(sent: Version, listed: Version | undefined): boolean {
  if (!isSeed(sent)) return listed === undefined || !isLater(listed, sent);
  if (listed === undefined) return sent[3] === '' || isImplied(sent);
  return isSeed(listed) && sent[3] === listed[3];
}

export class CommonItems {
  readonly #server: Host;
  readonly #others: ItemSources;
  #list: (List & { readonly of: string }) | undefined;
  /** Each shard's list that was last taken in whole. `isOlder`: it is marked with WAS_OLDER. */
  readonly #taken = new Map<string, { readonly digest: string; readonly isOlder: boolean }>();
  /** Machine version and settings of the backup with which those lists were judged. */
  #takenWith = '';
  /** Hashes of users' rules, so that a change of one user does not write out all. */
  readonly #hashes = new WeakMap<UserState, string>();
  #announced = '';
  #isBusy = false;
  #retryMs = 0;
  #warned = '';

  constructor(server: Host, others: ItemSources) {
    this.#server = server;
    this.#others = others;
    others.answerWith('items', () => {
      this.#demandWhole();
      return JSON.stringify(this.#current.lines);
    });
    others.answerWith('item', ([kind, name]) => {
      this.#demandWhole();
      const known = ITEM_KINDS.find((each) => each === kind?.toString());
      if (known === undefined || name === undefined) throw new OperationalError('PEER', 'no such kind of item');
      const text = itemText(server.engine.machine, known, name.toString());
      return JSON.stringify([this.#versionOf(known, name.toString()), text ?? null]);
    });
  }

  /** A copy begins by deleting all libraries, and gets the times of its items only at its end. */
  #demandWhole(): void {
    if (this.#server.engine.machine.role.isCopying)
      throw new OperationalError('PEER', 'this shard is loading a copy of its primary');
  }

  get digest(): string {
    return this.#current.digest;
  }

  /** True once every other shard has answered, and has the same items as this node. */
  get isLevel(): boolean {
    const others = this.#others;
    const isEqual = ({ name, items }: Report): boolean => others.isLed(name) && items === this.digest;
    return others.names() !== undefined && others.reports.every(isEqual);
  }

  /** Present versions of the definitions, with the deleted ones. */
  get definitions(): readonly Version[] {
    return this.#current.lines.filter(isVersion).filter(([kind]) => kind === 'definition');
  }

  /** Asks another shard whether it has yet to take any of these versions. */
  *lacks(shard: string, versions: readonly Version[]): Job<boolean> {
    const lines = (yield* this.#ask(shard, 'items')) as readonly Line[];
    const theirs = new Map(versionsIn(lines).map((version) => [keyOf(version), version]));
    return versions.some((version) => !isSeed(version) && isLater(version, theirs.get(keyOf(version))));
  }

  #versionOf(kind: ItemKind, name: string): Version {
    const { machine } = this.#server.engine;
    const timeMs = machine.stamps.find(kind, name)?.timeMs ?? SEED_MS;
    if (kind === 'library') return [kind, name, timeMs, machine.scripting.libraries.find(name)?.sha ?? ''];
    const rules = kind === 'user' && name !== DEFAULT_USER ? machine.users.find(name)?.state : undefined;
    let hash = rules && this.#hashes.get(rules);
    if (hash === undefined) {
      const text = itemText(machine, kind, name);
      hash = text === undefined ? '' : hashOf(kind, name, text);
      if (rules !== undefined) this.#hashes.set(rules, hash);
    }
    return [kind, name, timeMs, hash];
  }

  get #current(): List {
    const { machine } = this.#server.engine;
    const { stamps } = machine;
    const of = [
      stamps.changes,
      machine.users.isSet,
      machine.version,
      machine.bootstrapped,
      ownershipOf(machine).isSharded,
    ].join();
    if (this.#list?.of === of) return this.#list;
    const { origin } = stamps;
    const all = ITEM_KINDS.flatMap((kind) => itemNames(machine, kind).map((name) => this.#versionOf(kind, name)));
    const lines: Line[] = all.filter((line) => !isImplied(line));
    for (const { kind, name, timeMs, isDeleted } of stamps)
      if (isDeleted && kind !== 'origin' && timeMs > SEED_MS) lines.push(this.#versionOf(kind, name));
    const isOlder = origin === undefined && ownershipOf(machine).isSharded && ownershipOf(machine).sinceMs === 0;
    lines.push(['origin', origin?.name ?? '', origin?.timeMs ?? 0, isOlder ? WAS_OLDER : '']);
    lines.sort((a, b) => a[2] - b[2] || (keyOf(a) < keyOf(b) ? -1 : 1));
    this.#list = { of, lines, digest: digestOf(lines) };
    return this.#list;
  }

  cron(nowMs: number): void {
    const { accounts, engine } = this.#server;
    // Users from the files come first: a single user taken before them would leave the default user open.
    if (!engine.isLeader || engine.loading || !accounts.knowsUsers) return;
    const { digest } = this;
    if (digest !== this.#announced) this.#others.announce();
    this.#announced = digest;
    if (engine.machine.role.settingsRefusal !== undefined) return this.#taken.clear();
    if (this.#isBusy || nowMs < this.#retryMs) return;
    const { settings, version } = engine.machine;
    const takenWith = [version, BACKUP_SETTING_NAMES.map((name) => settings[name])].join();
    if (takenWith !== this.#takenWith) this.#taken.clear();
    this.#takenWith = takenWith;
    const origin = this.#ownOrigin();
    if (origin !== undefined) return this.#start(this.#become(origin));
    const news = this.#others.reports.filter((report) => this.#isNews(report) && this.#others.isLed(report.name));
    if (news.length > 0) this.#start(this.#takeFromAll(news));
  }

  #start(job: Job): void {
    this.#isBusy = true;
    new Task(this.#server, job, undefined, () => (this.#isBusy = false));
  }

  #isNews({ name, items }: Report): boolean {
    return items !== this.digest && items !== this.#taken.get(name)?.digest;
  }

  /** Returns the origin that this shard is, if it has none yet and its seeds count. */
  #ownOrigin(): Origin | undefined {
    const { logClock, machine } = this.#server.engine;
    const { name, open, owned, sinceMs } = ownershipOf(machine);
    if (machine.stamps.origin !== undefined || owned.isEmpty) return undefined;
    const isRead = (report: Report): boolean => this.#others.isLed(report.name) && !this.#isNews(report);
    if (this.#others.names() === undefined || !this.#others.reports.every(isRead)) return undefined;
    if (sinceMs === 0) return OLDER_SHARDS;
    const isOlder = ({ name: other, slots }: Report): boolean =>
      slots.length > 0 && this.#taken.get(other)?.isOlder === true;
    const isFirst = !open.isEmpty && !this.#others.reports.some(isOlder);
    return isFirst ? { name, timeMs: logClock.nowMs() } : undefined;
  }

  *#become({ name, timeMs }: Origin): Job {
    if ((yield* this.#log('origin', name, 0, timeMs)) !== undefined) this.#rest();
  }

  #rest(): void {
    this.#retryMs = this.#server.monotonicMs() + RETRY_MS;
  }

  *#takeFromAll(reports: readonly Report[]): Job {
    for (const report of reports) {
      try {
        if (!(yield* this.#takeFrom(report))) this.#rest();
      } catch (thrown) {
        this.#rest();
        this.#server.log.debug(
          { shard: report.name, error: errorText(thrown) },
          "another shard's items were not read; will retry",
        );
      }
    }
  }

  *#ask(shard: string, ...args: readonly string[]): Job<unknown> {
    const reply = yield* this.#others.ask(shard, ['HOLDFAST', 'SHARDASK', ...args]);
    return JSON.parse(bulkTextOf(reply, `shard ${shard}`)) as unknown;
  }

  /** Returns whether all was taken that this shard should have of the other's list. */
  *#takeFrom({ name: shard }: Report): Job<boolean> {
    const lines = (yield* this.#ask(shard, 'items')) as readonly Line[];
    const line = lines.find(([kind]) => kind === 'origin');
    const origin = line !== undefined && line[2] > 0 ? { name: line[1], timeMs: line[2] } : undefined;
    const own = this.#server.engine.machine.stamps.origin;
    const adopts = origin !== undefined && isEarlier(origin, own);
    const isSameOrigin = origin !== undefined && origin.name === own?.name && origin.timeMs === own.timeMs;
    const seeds = adopts ? 'all' : isSameOrigin ? 'protecting' : 'none';
    let isWhole = true;
    const listed = new Map(versionsIn(lines).map((version) => [keyOf(version), version]));
    for (const wanted of this.#wantedOf(lines, seeds)) {
      const [kind, name] = wanted;
      const error = yield* this.#takeItem(shard, wanted, listed.get(keyOf(wanted)), seeds);
      if (error === undefined) continue;
      isWhole = false;
      const problem = `${kind} ${name} ${error}`;
      if (problem !== this.#warned && error.startsWith('ERR '))
        this.#server.log.warn(
          { shard, kind, name, error },
          "another shard's change cannot be applied here; will retry",
        );
      this.#warned = problem;
    }
    if (isWhole && adopts) isWhole = (yield* this.#log('origin', origin.name, 0, origin.timeMs, 'TAKEN')) === undefined;
    if (isWhole) this.#taken.set(shard, { digest: digestOf(lines), isOlder: line?.[3] === WAS_OLDER });
    return isWhole;
  }

  /**
   * Returns the items to take. Own seeds that the other lacks go first, and then the oldest, so that a function which has
   * changed its library leaves the old one first.
   */
  #wantedOf(lines: readonly Line[], seeds: WantedSeeds): Version[] {
    const own = new Map(versionsIn(this.#current.lines).map((version) => [keyOf(version), version]));
    const theirs = versionsIn(lines);
    const listed = new Set(theirs.map(keyOf));
    // The other shard may lack a setting, which then stays unless its default is implied.
    const unset = [...own.values()].filter(
      (one) =>
        seeds === 'all' &&
        isSeed(one) &&
        (one[0] !== 'setting' || impliedText(one) !== null) &&
        !listed.has(keyOf(one)),
    );
    return [...unset, ...theirs.filter((one) => this.#replaces(one, own.get(keyOf(one)), seeds))];
  }

  #replaces(theirs: Version, own: Version | undefined, seeds: WantedSeeds): boolean {
    if (!isSeed(theirs)) return isLater(theirs, own);
    if (seeds === 'none' || (own !== undefined && !isSeed(own))) return false;
    if (seeds === 'protecting') return this.#protectsMore(theirs);
    // An equal seed is taken too, so that its stamp says that it came from another shard.
    return theirs[3] !== own?.[3] || this.#server.engine.machine.stamps.find(theirs[0], theirs[1]) === undefined;
  }

  #protectsMore([kind, name, , hash]: Version): boolean {
    const { settings, version } = this.#server.engine.machine;
    if (kind !== 'setting' || !isBackupSetting(name) || !isSettingAt(version, name)) return false;
    const mayTake = name === 'backup-encryption' ? hash === hashOf(kind, name, `${YES}`) : settings[name] !== UNDECIDED;
    return mayTake && hash > this.#versionOf(kind, name)[3];
  }

  /** Returns an error text if the item was not taken although it should be. */
  *#takeItem(
    shard: string,
    [kind, name]: Version,
    listed: Version | undefined,
    seeds: WantedSeeds,
  ): Job<string | undefined> {
    const [version, sent] = (yield* this.#ask(shard, 'item', kind, name)) as readonly [Version, string | null];
    if (!isAsListed(version, listed)) return 'TRYAGAIN the item differs from its list';
    const text = sent ?? impliedText(version);
    const { accounts, engine, log } = this.#server;
    const stamp = engine.machine.stamps.find(kind, name);
    const own = this.#versionOf(kind, name);
    if (!this.#replaces(version, stamp === undefined && own[3] === '' ? undefined : own, seeds)) return undefined;
    const isAdopted = isSeed(version);
    const lacksPassword = isAdopted && text === null && this.#needsRequirepass(kind, name);
    if (lacksPassword)
      log.warn({ shard }, 'the other shards leave the default user to requirepass, which is not set here');
    // Without its own default user, this shard would lose its password.
    if (lacksPassword && !accounts.isOpen) return undefined;
    const timeMs = isAdopted ? SEED_MS : version[2];
    const error = yield* this.#log(kind, name, stamp?.timeMs ?? 0, timeMs, ...(text === null ? [] : [text]));
    if (error === undefined && isAdopted && !lacksPassword && this.#isFromFiles(own) && own[3] !== version[3])
      log.warn({ shard, kind, name }, "the running shards differ from this shard's files; theirs counts");
    return error;
  }

  /** Returns whether a seed that was just replaced came from the files. A setting may have had its default instead. */
  #isFromFiles(seed: Version): boolean {
    if (impliedText(seed) === null) return seed[3] !== '';
    return this.#server.options.config.overruled().some(({ directive }) => directive === seed[1]);
  }

  /** Returns whether the item is the default user, and this node would need no password without it. */
  #needsRequirepass(kind: ItemKind, name: string): boolean {
    return kind === 'user' && name === DEFAULT_USER && this.#server.options.config.values.requirepass === '';
  }

  /** Logs HOLDFAST SHARDTAKE. Returns its error text, if any. */
  #log(...args: readonly Arg[]): Job<string | undefined> {
    const bytes = commandFrame(['HOLDFAST', 'SHARDTAKE', ...args]);
    return begun((done) =>
      this.#server.engine.submitInternal(RecordKind.command, 0, (builder) => builder.put(bytes, 0, bytes.length), done),
    );
  }
}
