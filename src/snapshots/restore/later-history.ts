// Reads what a cluster has decided after the moment that is restored, and what its successors have. The data go back in
// time, but a longer retention, the encryption and the revocation of a login must not.
//
// What must hold:
// - The result never protects the backup less than the cluster did at its end, or a successor did at its own. A value of
//   a setting counts even if it was refused, or was replaced since the newest snapshot.
// - Neither damage nor a missing right ends a restore, since either may be the very reason for going back.
// - The work does not grow with the age of the moment: only the newest snapshot's state and the log behind it are read.
import { FULL_PROTECTION, protectionBeyond } from '../../base/backup-policy.ts';
import { entryIndex, entryTerm, entryTimeMs } from '../../base/entry.ts';
import { errorText, OperationalError } from '../../base/errors.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import { isBackupSetting, type SettingList, type SettingValue } from '../../base/replicated-settings.ts';
import type { Machine } from '../../engine/machine/machine.ts';
import { saveParts } from '../../engine/machine/parts.ts';
import { type Catalog, hasManifest, readCatalog } from '../archive/catalog.ts';
import { descendantsOf } from '../archive/cluster-records.ts';
import { isSnapshotError, type Seed, soundSnapshots, sourceOf } from '../archive/stored-snapshot.ts';
import { decodeSidecar } from '../format/sidecar.ts';
import { type Decision, decisionsIn, KeylessMachine, settingsOf } from './keyless-machine.ts';
import { finished } from './promised-jobs.ts';
import type { LaterDecisions } from './restore.ts';
import { restoredUsers, type UsersWish } from './restored-users.ts';
import { segmentReader } from './sources.ts';
import type { SurvivingLog } from './survivor.ts';

/** Unreadable segments after which a backup is given up. With other keys or rights, each of a week's segments fails. */
const UNREADABLE_SEGMENTS_MAX = 16;

export interface History {
  readonly clusterId: string;
  readonly store: ObjectStore | undefined;
  /** Catalog that the restore has read; undefined: it is read here. */
  readonly catalog?: Catalog | undefined;
  /** Opens the store without its keys, to find the cluster's successors. A node's own folder has none. */
  readonly openPlain: (() => Promise<ObjectStore>) | undefined;
  /** Log of a surviving node. A store that fails is then passed over, as in the restore itself. */
  readonly log?: SurvivingLog;
  /** Snapshots on that node's disk. */
  readonly seeds?: readonly Seed[];
  /** Ids of the other shards' clusters, whose backups may have changes of users that this one has missed. */
  readonly shards?: readonly string[];
}

/** Reads the later history once, and tells the operator what it has found. */
export async function laterDecisions(
  machine: Machine,
  history: History,
  wish: UsersWish,
  logger: Logger,
): Promise<LaterDecisions> {
  const later = new LaterHistory(machine, history);
  await later.read();
  const shards: LaterHistory[] = [];
  for (const clusterId of history.shards ?? []) {
    const shard = new LaterHistory(machine, history);
    await shard.readShard(clusterId);
    shards.push(shard);
  }
  const all = [later, ...shards];
  for (const reason of new Set(all.flatMap(({ unreadable }) => unreadable ?? [])))
    logger.warn(
      { reason },
      'a later part of the backup cannot be read: check the users, snapshot-retention and backup-encryption of the new cluster',
    );
  for (const {
    reach: { timeMs, ...reach },
  } of all.flatMap(({ ends }) => ends))
    logger.warn({ ...reach, time: wish.timeText(timeMs) }, 'changes of users were read up to this entry');
  const protection = protectionBeyond(machine.settings, later.settings);
  if (Object.keys(protection).length > 0)
    logger.warn(protection, 'the restored cluster keeps these settings from after the restored moment');
  const statesOf = ({ ends }: LaterHistory): Machine[] => ends.map(({ state }) => state.machine);
  const states = { ends: statesOf(later), shards: shards.flatMap(statesOf) };
  return { protection, users: restoredUsers(machine, states, wish, logger) };
}

async function successorsOf(clusterId: string, { openPlain }: History): Promise<readonly string[]> {
  if (openPlain === undefined) return [];
  const plain = await openPlain();
  try {
    return await descendantsOf(plain, clusterId);
  } finally {
    plain.close();
  }
}

interface Reach {
  readonly cluster: string;
  readonly entry: number;
  readonly timeMs: number;
  /** Ranges of entries that exist and were not read. */
  readonly unread?: string;
}

type Range = readonly [first: number, last: number];

/** Entries behind a state, which arrive in any order, and perhaps twice. */
class Tail {
  /** Place of the newest entry that was read, or of the state. */
  last: { readonly index: number; readonly term: number; readonly timeMs: number };
  readonly decisions = new Map<number, readonly Decision[]>();
  readonly #read: Array<[first: number, last: number]>;

  constructor(base: Tail['last']) {
    this.last = base;
    this.#read = [[0, base.index]];
  }

  add(entry: Uint8Array, decisions: readonly Decision[]): void {
    const index = entryIndex(entry);
    if (decisions.length > 0) this.decisions.set(index, decisions);
    const run = this.#read.at(-1)!;
    if (run[1] === index - 1) run[1] = index;
    else this.#read.push([index, index]);
    if (index > this.last.index) this.last = { index, term: entryTerm(entry), timeMs: entryTimeMs(entry) };
  }

  /** Returns the entries up to `lastIndex` that were not read. */
  unread(lastIndex: number): Range[] {
    const ranges: Range[] = [];
    let next = 0;
    for (const [first, last] of [...this.#read.toSorted((a, b) => a[0] - b[0]), [lastIndex + 1, 0] as const]) {
      const end = Math.min(first - 1, lastIndex);
      if (next <= end) ranges.push([next, end]);
      next = Math.max(next, last + 1);
    }
    return ranges;
  }
}

class LaterHistory {
  readonly settings: Array<readonly [string, SettingValue]> = [];
  /** States at the end of the restored cluster, and then of each successor. */
  readonly ends: Array<{ readonly state: KeylessMachine; readonly reach: Reach }> = [];
  /** Error of the last object that was passed over. */
  unreadable: string | undefined;
  readonly #machine: Machine;
  readonly #history: History;

  constructor(machine: Machine, history: History) {
    this.#machine = machine;
    this.#history = history;
  }

  async read(): Promise<void> {
    const history = this.#history;
    const { appliedIndex: index, appliedTerm: term, timeMs } = this.#machine;
    await this.#readCluster(history, { index, term, timeMs });
    await this.#readSuccessors(history.clusterId);
  }

  /** Reads the end of another shard, instead of the restored cluster's. */
  async readShard(clusterId: string): Promise<void> {
    await this.#readCluster({ clusterId, store: this.#history.store });
    await this.#readSuccessors(clusterId);
  }

  async #readSuccessors(predecessor: string): Promise<void> {
    const { store } = this.#history;
    if (store === undefined) return;
    for (const clusterId of (await this.#unlessUnreadable(() => successorsOf(predecessor, this.#history))) ?? [])
      await this.#readCluster({ clusterId, store });
  }

  /** Returns the state from which a log is followed without a readable snapshot. Another shard's begins without users. */
  #stateBefore(isOwn: boolean): KeylessMachine {
    const before = this.ends.at(-1)?.state.machine ?? (isOwn ? this.#machine : undefined);
    return before === undefined ? KeylessMachine.like(this.#machine, saveParts([])) : KeylessMachine.after(before);
  }

  /** `moment`: undefined for a successor, and for another shard. */
  async #readCluster(history: Omit<History, 'openPlain'>, moment?: Tail['last']): Promise<void> {
    const { clusterId, store, log } = history;
    const catalog = store && (history.catalog ?? (await this.#unlessUnreadable(() => readCatalog(store, clusterId))));
    const newest = await this.#newestState(history, catalog, moment?.index ?? 0);
    const base = newest?.place ?? moment ?? { index: 0, term: 0, timeMs: 0 };
    const tail = new Tail(base);
    if (store !== undefined && catalog !== undefined) await this.#readSegments(store, clusterId, catalog, tail);
    if (log !== undefined) this.#readLog(log, tail);
    const { index: entry, timeMs } = tail.last;
    if (entry === 0) return;
    const lastIndex = Math.max(
      entry,
      log?.lastIndex ?? 0,
      catalog?.segments.at(-1)?.lastIndex ?? 0,
      catalog?.snapshots.findLast(hasManifest)?.index ?? 0,
    );
    const unread = tail.unread(lastIndex);
    const state = newest?.state ?? this.#stateBefore(moment !== undefined);
    for (const [index, decisions] of [...tail.decisions].sort(([a], [b]) => a - b))
      for (const decision of decisions) state.apply(decision, index > (unread[0]?.[0] ?? Infinity));
    const ranges = unread.map((range) => range.join(' to ')).join(', ');
    const reach = {
      cluster: clusterId,
      entry,
      timeMs,
      ...(ranges !== '' && { unread: ranges }),
    };
    this.ends.push({ state, reach });
  }

  /** Returns the state of the newest readable snapshot behind this entry, in the store or on the node's disk. */
  async #newestState(
    { store, seeds = [] }: Pick<History, 'store' | 'seeds'>,
    catalog: Catalog | undefined,
    afterIndex: number,
  ): Promise<{ readonly state: KeylessMachine; readonly place: Tail['last'] } | undefined> {
    const stored = store === undefined || catalog === undefined ? [] : soundSnapshots(catalog);
    const snapshots = [
      ...stored.map(({ index, manifest }) => ({ index, sidecar: () => sourceOf(store!, manifest).sidecar() })),
      ...seeds.map(({ index, source }) => ({ index, sidecar: () => source.sidecar() })),
    ];
    for (const { sidecar } of snapshots.filter(({ index }) => index > afterIndex).sort((a, b) => b.index - a.index)) {
      const found = await this.#unlessUnreadable(async () => {
        const { state } = decodeSidecar(await sidecar());
        this.#takeSettings(state.settings);
        const { index, term, timeMs } = state;
        return { state: new KeylessMachine(this.#machine.definition, state), place: { index, term, timeMs } };
      });
      if (found !== undefined) return found;
    }
    return undefined;
  }

  /** Reads the newest segments first, and also past a gap. */
  async #readSegments(store: ObjectStore, clusterId: string, { segments }: Catalog, tail: Tail): Promise<void> {
    const afterIndex = tail.last.index;
    const read = segmentReader(store, clusterId);
    const take = (entry: Uint8Array): boolean => {
      if (entryIndex(entry) > afterIndex) this.#takeEntry(entry, tail);
      return true;
    };
    let failures = 0;
    for (const segment of segments.filter(({ lastIndex }) => lastIndex > afterIndex).reverse()) {
      const isRead = await this.#unlessUnreadable(() => finished(read(segment, take)).then(() => true));
      if (isRead === undefined && ++failures === UNREADABLE_SEGMENTS_MAX) return;
    }
  }

  /** Reads what the archive lacks. An entry behind the archive's last, with a lower term, was never committed. */
  #readLog(log: SurvivingLog, tail: Tail): void {
    const { last } = tail;
    for (const [first, end] of tail.unread(log.lastIndex))
      for (let index = Math.max(first, log.base.index + 1); index <= end; index++)
        if (index < last.index || log.term(index)! >= last.term) this.#takeEntry(log.entry(index), tail);
  }

  #takeEntry(entry: Uint8Array, tail: Tail): void {
    try {
      const decisions = decisionsIn(entry, this.#machine.table);
      for (const decision of decisions) this.#takeSettings(settingsOf(decision));
      tail.add(entry, decisions);
    } catch (thrown) {
      // A record that no node can read may be the reason for the restore.
      this.unreadable = `entry ${entryIndex(entry)}: ${errorText(thrown)}`;
    }
  }

  #takeSettings(settings: SettingList): void {
    for (const setting of settings) if (isBackupSetting(setting[0])) this.settings.push(setting);
  }

  /** Returns undefined if the objects were passed over. */
  async #unlessUnreadable<Result>(read: () => Promise<Result>): Promise<Result | undefined> {
    try {
      return await read();
    } catch (thrown) {
      const code = thrown instanceof OperationalError ? thrown.code : undefined;
      if (this.#history.log === undefined && code !== 'OBJECT_STORE_REFUSED' && !isSnapshotError(thrown)) throw thrown;
      this.unreadable = errorText(thrown);
      // An object whose key is missing shows that the encryption is on, and hides all that was decided since.
      if (code === 'ENCRYPTION_KEY') this.#takeSettings(Object.entries(FULL_PROTECTION));
      return undefined;
    }
  }
}
