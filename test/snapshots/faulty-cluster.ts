// Seeded run of real snapshotters on one store, while they are killed, and the store and the members fail. The log is a
// model that is cut behind each published snapshot. The safety rules are checked at each change of the store and at each
// publication. Once the faults stop, everything must be archived, and a new snapshot published.
//
// The snapshotter is written with promises, so the cluster's simulation cannot run it. Here every promise waits for the
// simulation's scheduler in the end, and all that are ready run before its next event. So the seed decides everything.
import { setImmediate as promisesHaveRun } from 'node:timers/promises';
import { entryIndex } from '../../src/base/entry.ts';
import type { Clock } from '../../src/base/interfaces/clock.ts';
import type { ObjectStore } from '../../src/base/interfaces/object-store.ts';
import type { PublishedSnapshot, Publisher, SnapshotterOrders } from '../../src/base/interfaces/publisher.ts';
import { Prng } from '../../src/base/prng.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { Snapshots } from '../../src/server/snapshots.ts';
import { readCatalog, segmentChain } from '../../src/snapshots/archive/catalog.ts';
import { loadSnapshot } from '../../src/snapshots/archive/stored-snapshot.ts';
import { readSegment } from '../../src/snapshots/format/archive-segments.ts';
import { decodeManifest } from '../../src/snapshots/format/manifest.ts';
import type { SnapshotterRules } from '../../src/snapshots/snapshotter/snapshotter-options.ts';
import { Snapshotter } from '../../src/snapshots/snapshotter/snapshotter.ts';
import { Scheduler } from '../simulation/scheduler.ts';
import { FaultyProcess, PARTS, type Weather } from './faulty-process.ts';
import { ModelNode, nodesOf } from './live/model-nodes.ts';
import { LogModel, silentLogger, silentReport } from './log-model.ts';
import { MemoryStore } from './memory-store.ts';
import { HOUR, sha256, withPut } from './snapshotter-world.ts';

const FAULTS_MS = 90_000;
/** Time to recover after the faults: several of the longest pauses between retries. */
const RECOVERY_MS = 300_000;

export class FaultyCluster implements Weather {
  readonly random: Prng;
  readonly clock: Clock;
  failureChance: number;
  damageChance: number;
  readonly slowMs: number;
  /** Every fault, every change of the store and every publication, with its time. */
  readonly trace: string[] = [];
  readonly #scheduler = new Scheduler();
  readonly #log: LogModel;
  readonly #store: MemoryStore;
  readonly #members: Record<string, ModelNode> = {};
  /** The leader's view of the snapshotters, from which each learns of the others. */
  readonly #leader: Snapshots;
  readonly #rules: SnapshotterRules;
  /** False: the snapshotters do not know of each other, and all work. */
  readonly #takesTurns: boolean;
  readonly #processes = new Map<string, { readonly process: FaultyProcess; readonly snapshotter: Snapshotter }>();
  /** Index of the entry that confirms each checkpoint. */
  readonly #confirmedAt = new Map<number, number>();
  /** Last entry that has ever been in the store. */
  #archivedIndex = 0;
  #hasFaults = true;
  #failure: Error | undefined;

  constructor(seed: number) {
    const random = (this.random = new Prng(seed));
    const scheduler = this.#scheduler;
    const after: Clock['after'] = (ms, callback) => {
      const event = scheduler.after(ms, callback);
      return { cancel: () => void (event.cancelled = true) };
    };
    const clock = (this.clock = {
      wallMs: () => 1_700_000_000_000 + Math.floor(scheduler.nowMs),
      monotonicMs: () => scheduler.nowMs,
      after,
      endOfTurn: (callback: () => void) => void after(0, callback),
    });
    this.failureChance = random.pick([0, 0.01, 0.03]);
    this.damageChance = random.pick([0, 0.1]);
    this.slowMs = random.pick([5, 30, 100]);
    this.#takesTurns = random.chance(0.5);
    this.#rules = {
      logBytes: random.pick([500, 3000]),
      intervalMs: HOUR,
      archiveIntervalMs: random.pick([500, 5000]),
      bytesPerSecond: 1e6,
      retention: { windowMs: 0, snapshotsMin: random.between(1, 2), unpublishedMs: random.pick([0, HOUR]) },
    };
    const log = (this.#log = new LogModel(random));
    log.listeners.push((entry) => {
      const { confirmedIndex } = log.machine;
      if (!this.#confirmedAt.has(confirmedIndex)) this.#confirmedAt.set(confirmedIndex, entryIndex(entry));
    });
    this.#store = new MemoryStore(() => clock.wallMs());
    for (const name of ['n1', 'n2', 'n3']) this.#members[name] = new ModelNode(log, clock);
    this.#leader = new Snapshots({
      machine: () => log.machine,
      hasObjectStore: true,
      startedAtMs: 0,
      hasLeader: () => true,
      electionTimeoutMs: () => 500,
      logBytesMax: () => 0,
      monotonicMs: () => clock.monotonicMs(),
    });
  }

  /** Rejects with the first rule that is broken. */
  async run(): Promise<void> {
    const log = this.#log;
    for (const name of this.random.pick([['a'], ['a', 'b']])) this.#start(name);
    this.#repeat(400, () => this.#write());
    this.#repeat(5000, () => this.#fault());
    await this.#runUntil(FAULTS_MS, () => false);
    this.#heal();
    const wanted = log.lastIndex;
    log.orders = { snapshotIndexMin: wanted };
    const isDone = (): boolean => log.machine.publishing.index >= wanted && this.#archivedIndex === log.lastIndex;
    await this.#runUntil(FAULTS_MS + RECOVERY_MS, isDone);
    const progress = [...this.#processes.values()].map(({ snapshotter }) => snapshotter.progress());
    if (!isDone()) throw new Error(`the snapshotters do not recover: ${JSON.stringify(progress)}`);
    for (const name of this.#processes.keys()) this.#kill(name);
  }

  async #runUntil(untilMs: number, isDone: () => boolean): Promise<void> {
    do {
      await promisesHaveRun();
      if (this.#failure !== undefined) throw this.#failure;
    } while (!isDone() && this.#scheduler.step(untilMs));
  }

  #note(event: string): void {
    this.trace.push(`${this.#scheduler.nowMs.toFixed(3)} ${event}`);
  }

  /** Keeps the failure for `run`, since the snapshotter might catch a thrown one. */
  #require(holds: boolean, rule: string, cause?: unknown): void {
    if (!holds) this.#failure ??= new Error(`${rule}; last: ${this.trace.at(-1)}`, { cause });
  }

  // --- load and faults

  #repeat(meanMs: number, act: () => void): void {
    this.clock.after(2 * meanMs * this.random.unit(), () => {
      if (!this.#hasFaults) return;
      act();
      this.#repeat(meanMs, act);
    });
  }

  #write(): void {
    // The first checkpoint of a new leader may confirm none.
    if (this.random.chance(0.08)) this.#log.checkpoint({ previous: 0 });
    else this.#log.write(1);
  }

  #fault(): void {
    const { random, clock } = this;
    const name = random.pick([...this.#processes.keys()]);
    const { process } = this.#processes.get(name)!;
    const [memberName, member] = random.pick(Object.entries(this.#members));
    const lastsMs = random.unit() * random.pick([1000, 12_000]);
    const kind = random.pick(['kill', 'kill', 'cut', 'cut', 'member', 'odd data', 'SAVE'] as const);
    this.#note(`fault: ${kind}, ${name}, ${memberName}`);
    if (kind === 'kill' && !process.isKilled) {
      this.#kill(name);
      clock.after(lastsMs, () => this.#start(name));
    } else if (kind === 'cut') process.cutUntilMs[random.pick(PARTS)] = clock.monotonicMs() + lastsMs;
    else if (kind === 'member') {
      const trouble = random.pick(['isDown', 'isBehind', 'isElected'] as const);
      member[trouble] = true;
      if (trouble === 'isDown') member.writer.abandon('it has crashed');
      clock.after(lastsMs, () => (member[trouble] = false));
    } else if (kind === 'odd data') {
      // The first member is asked first. It drops out once the faults stop.
      const database = this.#members['n1']!.machine.keyspace.database(0);
      if (database.size > 0) database.remove(database.at(0));
    } else if (kind === 'SAVE') this.#log.orders = { snapshotIndexMin: this.#log.lastIndex };
  }

  #heal(): void {
    this.#note('the faults stop');
    this.#hasFaults = false;
    this.failureChance = this.damageChance = 0;
    this.#members['n1']!.isOut = true;
  }

  #kill(name: string): void {
    const { process, snapshotter } = this.#processes.get(name)!;
    process.isKilled = true;
    // This only frees its memory: nothing that it does now leaves the process.
    snapshotter.stop();
  }

  #start(name: string): void {
    const { random } = this;
    const process = new FaultyProcess(this);
    const snapshotter = new Snapshotter({
      clusterId: 'c',
      store: process.store(this.#checkedStore(name)),
      publisher: process.publisher(this.#checkedPublisher(name)),
      openFeed: () => process.feed(this.#log.feed()),
      nodes: random.chance(0.6) ? process.nodes(nodesOf(this.#members, name)) : undefined,
      identity: this.#takesTurns ? { name, rank: 2 } : undefined,
      clock: process.clock,
      entropy: random,
      logger: silentLogger,
      definition: DEFINITION,
      release: 'test',
      encryptionKeyId: null,
      sha256,
      rules: this.#rules,
    });
    this.#processes.set(name, { process, snapshotter });
    snapshotter.run().catch((thrown: unknown) => this.#require(false, `snapshotter ${name} must go on`, thrown));
  }

  // --- rules

  #checkedStore(name: string): ObjectStore {
    const store = this.#store;
    const checked = withPut(store, async (key, source, options) => {
      const result = await store.put(key, source, options);
      this.#note(`${name} puts ${key}`);
      if (key.endsWith('.segment')) await this.#checkSegment(key);
      if (key.endsWith('/manifest.json')) await this.#checkManifest(key);
      return result;
    });
    checked.delete = async (key) => {
      await store.delete(key);
      this.#note(`${name} deletes ${key}`);
      await this.#checkRestorable();
    };
    return checked;
  }

  #checkedPublisher(name: string): Publisher {
    const log = this.#log;
    return {
      publish: async (snapshot) => {
        this.#note(`${name} publishes ${snapshot.manifestKey}`);
        const outcome = await log.publisher.publish(snapshot);
        if (outcome === 'published') await this.#published(snapshot);
        return outcome;
      },
      report: async (progress) => {
        const orders = await log.publisher.report(progress);
        this.#leader.cron(this.clock.monotonicMs(), () => true);
        const answer = this.#leader.report(JSON.stringify({ name, ...progress }))!;
        return { ...orders, others: (JSON.parse(answer) as SnapshotterOrders).others ?? [] };
      },
    };
  }

  async #checkSegment(key: string): Promise<void> {
    const { header, entries } = await readSegment(await this.#store.get(key), key);
    this.#require(header.firstIndex <= this.#archivedIndex + 1, 'segments must follow one another without a gap');
    let index = header.firstIndex;
    for await (const entry of entries)
      this.#require(
        Buffer.from(entry).equals(this.#log.entries[index++ - 1]!),
        "a segment must have the log's entries",
      );
    this.#archivedIndex = Math.max(this.#archivedIndex, header.lastIndex);
  }

  async #checkManifest(key: string): Promise<void> {
    const manifest = decodeManifest(this.#store.objects.get(key)!.content, key);
    const { index, digest } = manifest;
    const confirmedAt = this.#confirmedAt.get(index);
    this.#require(confirmedAt !== undefined, 'a manifest needs a checkpoint that the log has confirmed');
    this.#require((confirmedAt ?? 0) <= this.#archivedIndex, 'a manifest needs its confirmation in the archive');
    this.#require(digest === this.#log.digests[index], "a manifest must have the log's digest");
    // Retention may have taken the parts of a snapshot that is too late to be published.
    if (index < this.#log.machine.publishing.index) return;
    await loadSnapshot(this.#store, manifest, { definition: DEFINITION, report: silentReport }).then(
      (machine) => machine.abandon(),
      (thrown: unknown) => this.#require(false, 'the objects of a manifest must load with its digest', thrown),
    );
  }

  async #published({ index }: PublishedSnapshot): Promise<void> {
    this.#require(index <= this.#archivedIndex, 'nothing may be published beyond the archive');
    this.clock.after(this.random.unit() * 2000, () => (this.#log.cut = Math.max(this.#log.cut, index)));
    await this.#checkRestorable();
  }

  /** Checks that the store alone restores all that was ever archived, since the nodes may have cut their logs. */
  async #checkRestorable(): Promise<void> {
    const { snapshots, segments } = await readCatalog(this.#store, 'c');
    const newest = this.#log.published.at(-1);
    if (newest !== undefined) {
      const { manifestKey, manifestSha256 } = newest;
      const isWhole = snapshots.some(({ folder, manifest }) => manifest && manifestKey === `${folder}manifest.json`);
      this.#require(
        isWhole && sha256(this.#store.objects.get(manifestKey)!.content) === manifestSha256,
        'the newest published snapshot must be in the store',
      );
    }
    const { lastIndex } = segmentChain(segments, newest?.index ?? 0);
    this.#require(lastIndex >= this.#archivedIndex, 'the log behind the published snapshot must be in the store');
  }
}
