// Runs `holdfast shards restore --at`, which needs no file of marks. It restores one shard, finds the others on that
// shard's roster, and checks that together they have every slot (safe-cut.ts).
//
// What must hold: no directory is usable before all are written and found to fit together.
import fs from 'node:fs';
import path from 'node:path';
import { hasGrownSince, parentOf, type StoredCluster } from '../../../base/cluster-record.ts';
import { entryIndex } from '../../../base/entry.ts';
import { OperationalError } from '../../../base/errors.ts';
import type { ObjectStore } from '../../../base/interfaces/object-store.ts';
import type { Moment } from '../../../base/moment.ts';
import { parseMoment } from '../../../cli/moment.ts';
import { directoriesFor, ofBackup, type Order, takeOrder } from '../../../cli/restore.ts';
import { assertEmpty, type RestoredDirectories, replacingText } from '../../../cli/restored-directories.ts';
import { surveyOf } from '../../../cli/second-copy.ts';
import { descentOf } from '../../../log/founding/descent.ts';
import { type NamedStore, openNamedStore } from '../../../node/store-options.ts';
import { takeOption } from '../../../platform/options.ts';
import { restoreLines, warningsTo } from '../../../platform/terminal.ts';
import { readCatalog } from '../../../snapshots/archive/catalog.ts';
import { storedClusters } from '../../../snapshots/archive/cluster-records.ts';
import { awaited, finished } from '../../../snapshots/restore/promised-jobs.ts';
import { beginNewCluster, END, OutOfReach } from '../../../snapshots/restore/restore.ts';
import { segmentReader } from '../../../snapshots/restore/sources.ts';
import { holdersOf, type Line, merged, type ShardId, storedIdsOf } from '../machine/lines.ts';
import { ownershipOf } from '../machine/part.ts';
import { standingIn } from '../machine/roster.ts';
import { Departures, type ReadUpTo } from './departures.ts';
import { wrongUse } from './reach.ts';
import { type Cut, earlierSafeTime, madeSafe, orphansOf } from './safe-cut.ts';

/** Restored shard. It has no directories in a dry run. */
interface Copy extends Cut {
  readonly cluster: StoredCluster;
  readonly index: number;
  /** Shards that it will wait for at its start. */
  readonly names: readonly string[];
  readonly directories: RestoredDirectories | undefined;
}

const refusal = (text: string): OperationalError => new OperationalError('SNAPSHOT', `nothing was restored: ${text}`);

function takeMoment(args: string[]): Moment {
  const text = takeOption(args, 'at');
  if (text === undefined) throw wrongUse('shards restore needs the FILE of a backup, or --at with a time or latest');
  if (text === 'latest') return END;
  const moment = parseMoment('at', text, Date.now(), 'shards restore takes no index, but latest');
  if (moment.kind === 'time') return moment;
  throw wrongUse('shards restore takes no log index, since each shard has a log of its own; give a time, or latest');
}

export async function restoreShardsAt(args: readonly string[]): Promise<void> {
  const rest = [...args];
  const moment = takeMoment(rest);
  const first = takeOption(rest, 'cluster');
  if (takeOption(rest, 'shard') !== undefined)
    throw wrongUse('shards restore --at restores all shards; for one, use holdfast restore --at with --shard');
  const order = await takeOrder(rest, true);
  if (!order.dryRun) assertEmpty(order.dir);
  const named = await openNamedStore(rest);
  try {
    await new JointRestore(named, await clustersIn(named), order).run(moment, first);
  } finally {
    named.store.close();
  }
}

async function clustersIn({ openPlain, label: { name } }: NamedStore): Promise<StoredCluster[]> {
  const plain = await openPlain();
  try {
    return (await storedClusters(plain, { name, shard: '' })).filter(({ hasData }) => hasData);
  } finally {
    plain.close();
  }
}

/** The time comes before the shard, so that the lines of one set sort together. */
function clusterLine({ id, modifiedMs, record }: StoredCluster): string {
  const facts = [
    `cluster-name ${JSON.stringify(record?.name)}`,
    `last written at ${new Date(modifiedMs).toISOString()}`,
    `shard ${JSON.stringify(record?.shard)}`,
    ...(parentOf(record) === undefined ? [] : [`restored from ${parentOf(record)}`]),
  ];
  return `  ${facts.join(', ')}: --cluster ${id}`;
}

const nameOf = ({ id, record }: StoredCluster): string =>
  `${record === undefined || record.shard === '' ? '' : `shard ${record.shard}, `}cluster ${id}`;

/** Returns the clusters to begin with: the present one of each shard, the most recently active first, then earlier ones. */
export function firstClusters(stored: readonly StoredCluster[], location: string): StoredCluster[] {
  const shards = stored.filter(({ record }) => (record?.shard ?? '') !== '');
  if (shards.length === 0) throw refusal(`${location} has no backup of a shard; check --store and --cluster-name`);
  const present = [...new Set(shards.map(({ record }) => record?.shard))].flatMap((shard) => {
    const descent = descentOf(
      shards.filter(({ record }) => record?.shard === shard),
      [],
    );
    return descent.kind === 'one' ? descent.last : [];
  });
  const copies = shards.filter(
    ({ record, isDisowned }) => isDisowned !== true && shards.some(({ id }) => id === record?.copyOf),
  );
  // A shard that has archived nothing since a copy began may be left over from a set that this copy's set has replaced.
  const isAnyCurrent = present.some((one) => copies.every((copy) => hasGrownSince(one, copy)));
  if (!isAnyCurrent || new Set(shards.map(({ record }) => record?.name)).size > 1)
    throw refusal(
      [
        `${location} has several sets of shards; name any one shard of the wanted set:`,
        ...shards.map(clusterLine).sort(),
      ].join('\n'),
    );
  const all = new Set(present.sort((a, b) => b.modifiedMs - a.modifiedMs));
  // The loop also visits what it adds.
  for (const { record } of all) for (const one of stored) if (one.id === record?.predecessor) all.add(one);
  return [...all];
}

function archiveOf(store: ObjectStore, clusterId: string): ReadUpTo {
  let catalog: ReturnType<typeof readCatalog> | undefined;
  return function* (index, take) {
    const { segments } = yield* awaited((catalog ??= readCatalog(store, clusterId)));
    const segment = segments.find(({ firstIndex, lastIndex }) => firstIndex <= index && index <= lastIndex);
    if (segment === undefined) return;
    yield* segmentReader(store, clusterId)(segment, (entry) => {
      take(entry);
      return entryIndex(entry) < index;
    });
  };
}

class JointRestore {
  readonly #named: NamedStore;
  readonly #store: ObjectStore;
  readonly #stored: readonly StoredCluster[];
  readonly #order: Order;
  readonly #terminal = restoreLines();
  /** Copies by the name of their shard. */
  readonly #copies = new Map<string, Copy>();
  /** All that the copies' rosters say. Each may lack the latest change. */
  #lines: readonly Line[] = [];
  /** Reasons why clusters cannot be restored, by their ids. */
  readonly #unusable = new Map<string, string>();

  constructor(named: NamedStore, stored: readonly StoredCluster[], order: Order) {
    this.#named = named;
    this.#store = named.store;
    this.#stored = stored;
    this.#order = order;
  }

  async run(moment: Moment, first: string | undefined): Promise<void> {
    const { out } = this.#terminal;
    try {
      await this.#restoreFirst(moment, first);
      await this.#restoreOthers(moment);
      if (moment === END) await this.#stopSourcesEarly();
      await this.#demandAllSlots(moment);
      for (const { cluster, index, names } of [...this.#copies.values()])
        if (names.join() !== this.#names.join()) await this.#restore(cluster, { kind: 'index', index });
      for (const { directories } of this.#copies.values()) directories?.finish();
    } catch (thrown) {
      for (const name of [...this.#copies.keys()]) this.#discard(name);
      throw thrown;
    }
    if (this.#order.dryRun) return out('dry run: these shards have every slot, and nothing was written');
    for (const name of this.#names) out(`shard ${name}: ${this.#copies.get(name)?.directories?.summary}`);
    out('copy each directory to its machine, and run holdfast start there. The shards open once they have all met.');
    out(replacingText([...this.#copies.values()].map(({ cluster }) => cluster.id)));
  }

  #clusterOf(shard: ShardId): StoredCluster | undefined {
    const [cluster] = storedIdsOf(shard).flatMap((id) => this.#stored.filter((one) => one.id === id));
    return cluster === undefined || this.#unusable.has(cluster.id) ? undefined : cluster;
  }

  /** Shards that are restored, as far as is known yet. */
  get #names(): string[] {
    return holdersOf(this.#lines).flatMap((holder) => (this.#clusterOf(holder) === undefined ? [] : holder.name));
  }

  async #restoreFirst(moment: Moment, id: string | undefined): Promise<void> {
    const { location } = this.#store;
    const clusters =
      id === undefined ? firstClusters(this.#stored, location) : this.#stored.filter((one) => one.id === id);
    if (clusters.length === 0) throw refusal(`${location} has no backup of the cluster ${id}`);
    for (const cluster of clusters) {
      // A later candidate may have been replaced long ago, and a time behind its archive would mean its end.
      const survey = surveyOf({ store: this.#store, clusterId: cluster.id }, warningsTo(this.#terminal.out));
      if (cluster === clusters[0] || (await survey.hasArchived(moment, Infinity)))
        await this.#restoreIfInReach(cluster, moment);
      if (this.#copies.size > 0) return;
    }
    throw refusal(`${[...this.#unusable.values()].join('; ')}. Choose another time, or name a shard with --cluster`);
  }

  /** Goes on until the copies are those of the clusters that the rosters name. */
  async #restoreOthers(moment: Moment): Promise<void> {
    const holders = holdersOf(this.#lines);
    for (const [name, { record }] of this.#copies)
      if (!holders.some((holder) => holder.name === name && holder.id === record.id)) this.#discard(name);
    const missing = holders.flatMap((holder) => (this.#copies.has(holder.name) ? [] : (this.#clusterOf(holder) ?? [])));
    if (missing[0] === undefined) return;
    await this.#restoreIfInReach(missing[0], moment);
    await this.#restoreOthers(moment);
  }

  async #restoreIfInReach(cluster: StoredCluster, moment: Moment): Promise<void> {
    try {
      await this.#restore(cluster, moment);
    } catch (thrown) {
      if (!(thrown instanceof OutOfReach)) throw thrown;
      const reason = `${nameOf(cluster)}: ${thrown.fact}`;
      this.#unusable.set(cluster.id, reason);
      this.#terminal.out(`passed over ${reason}`);
    }
  }

  /** Replaces the shard's copy. Throws OutOfReach also if the cluster was none of the shards at that moment. */
  async #restore(cluster: StoredCluster, moment: Moment): Promise<Copy> {
    const { line, out, events } = this.#terminal;
    const { dir, dryRun, nodes } = this.#order;
    out(`${nameOf(cluster)} in ${this.#store.location}`);
    const members = cluster.record?.founders?.map(() => ({}));
    const backup = { ...this.#named, clusterId: cluster.id, members };
    const beginning = await ofBackup({ ...backup, roster: this.#lines }, moment, this.#order, events.progress, out);
    const { machine } = beginning;
    try {
      const { record } = ownershipOf(machine);
      const isNamed = holdersOf(this.#lines).some(({ name, id }) => name === record?.name && id === record.id);
      const mayBegin = this.#lines.length === 0 && record?.lines !== undefined && standingIn(record) === undefined;
      if (record === undefined || !(isNamed || mayBegin))
        throw new OutOfReach('it was on no roster of shards then', 'choose a later time');
      this.#lines = merged(this.#lines, record.lines ?? []);
      this.#discard(record.name);
      const [names, index] = [this.#names, machine.appliedIndex];
      const place = { dir: path.join(dir, record.name), nodes };
      // That refuses a standby's partial copy, as the real run would.
      if (dryRun) beginNewCluster(machine);
      const directories = dryRun ? undefined : directoriesFor(beginning, place, names, line);
      const departures = new Departures(archiveOf(this.#store, cluster.id), index);
      const restored = { cluster, record, index, timeMs: machine.timeMs, names, directories, departures };
      this.#copies.set(record.name, restored);
      return restored;
    } finally {
      machine.abandon();
    }
  }

  #discard(name: string): void {
    const directories = this.#copies.get(name)?.directories;
    this.#copies.delete(name);
    if (directories === undefined) return;
    directories.remove();
    fs.rmdirSync(path.join(this.#order.dir, name));
  }

  async #stopSourcesEarly(): Promise<void> {
    await finished(
      madeSafe([...this.#copies.values()], ({ record: { name } }, { index, slots }) => {
        this.#terminal.out(
          `shard ${name} stops before entry ${index}: it gave up the slots ${slots.text} there, and the archive of ` +
            'their receiver does not have them yet',
        );
        return awaited(this.#restore(this.#copies.get(name)!.cluster, { kind: 'index', index: index - 1 }));
      }),
    );
  }

  async #demandAllSlots(moment: Moment): Promise<void> {
    const cuts = [...this.#copies.values()];
    const orphans = orphansOf(cuts);
    const missing = holdersOf(this.#lines).filter(({ name }) => !this.#copies.has(name));
    // A source whose slots are closed would wait for its receiver for ever.
    const isAwaited = ({ name }: ShardId): boolean =>
      cuts.some(({ record: { giving } }) => giving?.isClosed === true && giving.to === name);
    const names = missing.map(({ name }) => name).join(', ');
    if (missing.length > 0 && (!orphans.isEmpty || missing.some(isAwaited))) {
      const reasons = [...this.#unusable.values()].join('; ') || `${this.#store.location} has no backup of it`;
      throw refusal(`shard ${names} is missing: ${reasons}. To do without it, use holdfast restore for each shard`);
    }
    if (missing.length > 0) this.#terminal.out(`shard ${names} has no slots and no backup, and is left out`);
    if (orphans.isEmpty) return;
    const earlierMs = moment === END ? undefined : await finished(earlierSafeTime(cuts));
    throw refusal(
      earlierMs === undefined
        ? `no shard had the slots ${orphans.text} then. To do without them, use holdfast restore for each shard`
        : `the slots ${orphans.text} would have no shard: their source has given them up by then, and what is ` +
            `restored of their receiver does not have them yet. This earlier time works: --at ${new Date(earlierMs).toISOString()}`,
    );
  }
}
