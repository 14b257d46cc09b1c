// Simulates snapshots: an object store in memory, a snapshotter that stores a node's state and publishes it through the
// log, and the loading of snapshots. Logs are compacted soon after a publication, so that nodes that were down or
// replaced need a snapshot. The real snapshotter and installer wait for promises, and do not run here.
//
// Invariant, so that a fault found is the product's: a stored snapshot is of a state that the log has had.
import { must } from '../../src/base/assert.ts';
import { greatest } from '../../src/base/extremes.ts';
import type { SnapshotReference } from '../../src/base/interfaces/link.ts';
import type { LogBase } from '../../src/base/log-base.ts';
import type { Prng } from '../../src/base/prng.ts';
import type { PublishedRecord } from '../../src/commands/holdfast/publishing.ts';
import { digestText, type Machine, type MachineReport } from '../../src/engine/machine/machine.ts';
import { RecordKind } from '../../src/engine/machine/record-codec.ts';
import { ORPHAN_AGE_MS_MAX } from '../../src/engine/previous-process.ts';
import type { AppliedLoad } from '../../src/engine/replay-shortcut.ts';
import { inStartOrder, type SnapshotInstaller } from '../../src/engine/snapshot-install.ts';
import { decodeReference, encodeReference } from '../../src/engine/snapshot-reference.ts';
import type { SnapshotHead } from '../../src/snapshots/archive/stored-snapshot.ts';
import { SnapshotRestore, SnapshotWriter } from '../../src/snapshots/format/machine-snapshot.ts';
import { LiveSnapshots } from './live-snapshots.ts';
import type { Life } from './node.ts';
import type { SeededBugs, Simulator } from './simulator.ts';
import { unlessTierFails } from '../store/tier/memory-disk.ts';
import { Violation } from './trace.ts';

export interface Stored {
  readonly index: number;
  readonly digest: string;
  readonly published: string;
  readonly rdb: readonly Uint8Array[];
  readonly sidecar: Uint8Array;
}

export interface SnapshotProfile {
  /** Mean time between snapshots. */
  readonly gapMs: number;
  /** Longest time to load a snapshot. */
  readonly slowMs: number;
  /** Bytes of log that nodes keep before a snapshot. */
  readonly keepBytes: number;
  readonly keepBytesMax: number;
  /** If true, snapshots older than the newest published one are deleted. */
  readonly tidy: boolean;
}

/** Last applied entry that the engine has named for a start, and the first unanswered one by the simulation's count. */
interface Known {
  readonly appliedIndex: number | undefined;
  readonly unanswered: number;
}

/** Runs a task after the time that a request to the object store takes. */
type Later = (task: () => void) => void;

/** Delay before snapshots older than a published one are deleted. */
const RETAINED_MS = 2000;
/** Time between snapshots after the faults are over: enough to load one before the next. */
const CALM_GAP_MS = 4000;
/** Retry interval of a node that finds no snapshot to start from. */
const RETRY_MS = 50;

/** Returns the first entry whose pops this process may have to put back; Infinity: none. */
function unansweredIndex({ previous, node }: Life): number {
  const isRecent = previous !== undefined && node.time.wallMs() - previous.lastEntryMs <= ORPHAN_AGE_MS_MAX;
  return isRecent ? previous.unanswered.index : Infinity;
}

export class Snapshots {
  readonly #sim: Simulator;
  readonly #prng: Prng;
  readonly #livePrng: Prng;
  readonly live: LiveSnapshots;
  readonly enabled: boolean;
  readonly #bugs: SeededBugs;
  /** Index of the newest published snapshot. */
  coveredIndex = 0;
  readonly profile: SnapshotProfile;
  readonly #loaded = new WeakMap<Life, SnapshotReference>();
  /** Newest snapshot whose publication a node has applied, by the marks that lie in the same directory. */
  readonly #applied = new WeakMap<object, SnapshotReference>();
  readonly stored = new Map<string, Stored>();
  /** The object store is unavailable until this time. */
  outageUntilMs = 0;
  /** Time that each of a node's requests takes in addition, by the node's id. */
  readonly extraMs = new Map<number, () => number>();
  readonly counts = {
    snapshots: 0,
    published: 0,
    'made up': 0,
    cuts: 0,
    starts: 0,
    shortcuts: 0,
    installs: 0,
    'failed installs': 0,
    drops: 0,
    rebuilds: 0,
  };

  constructor(
    sim: Simulator,
    prng: Prng,
    livePrng: Prng,
    enabled: boolean,
    bugs: SeededBugs,
    profile: Partial<SnapshotProfile>,
  ) {
    this.#sim = sim;
    this.#bugs = bugs;
    this.#prng = prng;
    this.#livePrng = livePrng;
    this.live = new LiveSnapshots(livePrng, sim.origin.base.index);
    this.enabled = enabled;
    const keepBytes = prng.pick([0, 0, 500, 5000, 50_000]);
    this.profile = {
      gapMs: prng.chance(0.4) ? 30 + prng.unit() * 200 : 100 + prng.unit() * 1500,
      slowMs: prng.chance(0.5) ? 30 : 1500,
      keepBytes,
      keepBytesMax: keepBytes + prng.pick([0, 0, 3000, 100_000]),
      tidy: prng.chance(0.5),
      ...profile,
    };
    if (sim.origin.base.index > 0) this.#storeOrigin();
  }

  /** Stores the snapshot that a restored cluster begins with. */
  #storeOrigin(): void {
    const machine = this.#sim.origin.machine();
    const writer = new SnapshotWriter(machine, 0);
    const rdb = [...writer.chunks()];
    const { appliedIndex: index, publishing } = machine;
    const digest = digestText(machine.digest());
    this.stored.set(`s0-${index}`, { index, digest, rdb, sidecar: writer.sidecar(), published: publishing.digestText });
    this.coveredIndex = index;
  }

  start(): void {
    if (!this.enabled) return;
    const meanMs = this.#sim.workload.stopped ? CALM_GAP_MS : this.profile.gapMs;
    this.#sim.scheduler.after(meanMs * 2 * this.#prng.unit(), () => {
      if (this.#livePrng.chance(0.3)) this.#pull();
      this.#take();
      this.start();
    });
  }

  get #isOut(): boolean {
    return this.#sim.scheduler.nowMs < this.outageUntilMs;
  }

  /** Takes a snapshot of any node but an odd one: its state is the log's state at its index. */
  #take(): void {
    if (this.#isOut || this.#sim.damage.stopsSnapshotter) return;
    const prng = this.#prng;
    const lives = this.#lives().filter(
      (life) => life.machine.bootstrapped && !life.machine.isOpen && !this.#sim.odd.isWrong(life),
    );
    if (lives.length === 0) return;
    // Nodes that are held before a poison record need a snapshot from behind it, as a real snapshotter would make.
    const newest = greatest(lives.map(({ machine }) => machine.appliedIndex));
    const isCalm = this.#sim.workload.stopped;
    const { machine } = prng.pick(isCalm ? lives.filter((life) => life.machine.appliedIndex === newest) : lives);
    const { appliedIndex: index, appliedTerm: term } = machine;
    const writer = new SnapshotWriter(machine, 0);
    const rdb = unlessTierFails(() => [...writer.chunks()]);
    if (rdb === undefined) return;
    const digest = digestText(machine.digest());
    const key = `s${++this.counts.snapshots}-${index}`;
    const publish = (name: string): void =>
      this.#publish(['HOLDFAST', 'PUBLISH', String(index), String(term), name, digest.repeat(4), digest]);
    if (prng.chance(0.1)) {
      this.counts['made up']++;
      this.#sim.scheduler.after(prng.unit() * 200, () => publish(`made-up-${index}`));
      return;
    }
    this.stored.set(key, {
      index,
      digest,
      rdb,
      sidecar: writer.sidecar(),
      published: machine.publishing.digestText,
    });
    this.#sim.trace(`snapshot ${key} is stored, digest ${digest}`);
    this.#sim.scheduler.after(prng.unit() * 200, () => publish(key));
  }

  #pull(): void {
    const lives = this.#lives();
    if (lives.length === 0) return;
    this.live.pull(
      this.#livePrng.pick(lives),
      () => this.#lives(),
      ({ head, rdb, sidecar, published, odd }) => {
        if (odd !== undefined) return void (odd.hasWrongDigest && this.#expectRefused(head));
        const { index, term, digest } = head;
        const key = `s${++this.counts.snapshots}-${index}`;
        this.stored.set(key, { index, digest, rdb: [rdb], sidecar, published });
        this.#sim.trace(`snapshot ${key} is pulled from a node and stored, digest ${digest}`);
        this.#publish(['HOLDFAST', 'PUBLISH', String(index), String(term), key, digest.repeat(4), digest]);
      },
    );
  }

  #expectRefused(head: SnapshotHead): void {
    const { odd } = this.#sim;
    odd.confirms(head, (isConfirmed) => {
      if (isConfirmed) throw new Violation('odd member', `the log confirms a wrong snapshot at ${head.index}`);
      odd.counts['wrong snapshots refused']++;
    });
  }

  #publish(args: readonly string[]): void {
    const lives = this.#lives();
    if (lives.length === 0) return;
    const life = this.#prng.pick(lives);
    const text = `*${args.length}\r\n${args.map((arg) => `$${arg.length}\r\n${arg}\r\n`).join('')}`;
    const command = Buffer.from(text, 'latin1');
    life.engineThread.post(0, () => {
      life.engine.submitInternal(
        RecordKind.command,
        0,
        (builder) => builder.put(command, 0, command.length),
        (error) => {
          if (error === undefined) this.counts.published++;
        },
      );
    });
  }

  /** Called when a node has applied a publication record. */
  published(newest: PublishedRecord | undefined): void {
    const stored = newest === undefined ? undefined : this.stored.get(newest.manifestKey);
    if (stored === undefined || stored.index <= this.coveredIndex) return;
    this.coveredIndex = stored.index;
    if (!this.profile.tidy) return;
    // The nodes of a restored cluster have its first snapshot on their own disks, which retention does not touch.
    const isOld = (index: number): boolean => index < stored.index && index !== this.#sim.origin.base.index;
    const old = [...this.stored].filter(([, { index }]) => isOld(index)).map(([key]) => key);
    this.#sim.scheduler.after(RETAINED_MS, () => {
      for (const key of old) this.stored.delete(key);
    });
  }

  /** Checks that the entries compacted from a log are covered by a stored and published snapshot. */
  cut(node: number, baseIndex: number): void {
    this.counts.cuts++;
    this.#sim.witnesses.cut(node, baseIndex);
    if (baseIndex <= this.coveredIndex || this.#bugs.withoutCutChecks === true) return;
    throw new Violation(
      'cut',
      `the log of node ${node} is cut up to ${baseIndex}, and the newest published snapshot is of ${this.coveredIndex}`,
    );
  }

  #lives(): Life[] {
    return this.#sim.nodes.flatMap(({ life }) => (life?.engineThread.alive !== true || !life.serves ? [] : [life]));
  }

  installer(life: Life): SnapshotInstaller | undefined {
    if (!this.enabled) return undefined;
    const extraMs = (): number => this.extraMs.get(life.node.id)?.() ?? 0;
    const later = (task: () => void): void =>
      void life.engineThread.post(1 + this.#prng.unit() * this.profile.slowMs + extraMs(), task);
    return {
      waitsForStore: false,
      hasFoundNone: false,
      start: (base, done, appliedIndex) => {
        const unanswered = life.machine.isDropped ? Infinity : unansweredIndex(life);
        this.#start(life, base, done, later, { appliedIndex, unanswered });
      },
      loadApplied: (done) => this.#loadApplied(life, done, later),
      restore: (snapshot, done, makeRoom) =>
        later(() => {
          const { damage } = this.#sim;
          if (!this.#isOut && damage.affects(snapshot)) return damage.forOffer(life, snapshot, makeRoom, done);
          if (!life.machine.bootstrapped || !this.#livePrng.chance(0.7)) return done(this.#restore(life, snapshot));
          makeRoom((isDropped) =>
            later(() => {
              if (!isDropped) return done('simulated: there is no memory');
              this.counts.drops++;
              const result = this.#livePrng.chance(0.3) ? 'simulated: it is damaged' : this.#restore(life, snapshot);
              if (typeof result === 'string') this.counts.rebuilds++;
              done(result);
            }),
          );
        }),
      skipTo: (base, mayCopy, done) => {
        this.#sim.odd.replaces(life);
        this.#skipTo(life, base, mayCopy, done, later);
      },
      empty: () => life.emptyMachine(life.machine.definition),
      loaded: () => this.#loaded.get(life),
      chunk: (_request, done) => later(() => done({ absent: 'there is one object store for all' })),
      confirm: (wanted, done) => {
        const check = (): void => {
          const snapshot = wanted();
          const { marks } = life.node;
          if (snapshot.index > (this.#applied.get(marks)?.index ?? 0)) this.#applied.set(marks, snapshot);
          later(() => {
            if (
              this.#bugs.blindTrust === true ||
              (!this.#prng.chance(0.2) && !this.#isOut && this.#named(snapshot) !== undefined)
            )
              done(snapshot, this.#sim.witnesses.sharesStore);
            else check();
          });
        };
        check();
      },
    };
  }

  #named({ index, reference }: SnapshotReference): Stored | undefined {
    const key = decodeReference(reference)?.key ?? '';
    const stored = this.stored.get(key);
    return stored?.index === index && this.#sim.damage.unsound.get(key) !== 'lost' ? stored : undefined;
  }

  /** Returns the best snapshot that has this entry, and can be loaded now. */
  #newest(base: LogBase, appliedIndex?: number): Stored | undefined {
    return this.#isOut ? undefined : inStartOrder(this.#usable(base), appliedIndex)[0];
  }

  #usable({ index }: LogBase): Stored[] {
    const { unsound } = this.#sim.damage;
    return [...this.stored].flatMap(([key, one]) => (one.index < index || unsound.has(key) ? [] : one));
  }

  #skipTo(life: Life, base: LogBase, mayCopy: () => boolean, done: (machine: Machine) => void, later: Later): void {
    later(() => {
      const { damage, odd } = this.#sim;
      const retry = (): void => this.#skipTo(life, base, mayCopy, done, later);
      const stored = this.#newest(base);
      if (stored !== undefined) {
        odd.counts['healed by a snapshot']++;
        done(this.#load(life, stored));
      } else if (mayCopy()) {
        damage.copy(life, base, (result) => {
          if (typeof result === 'string') return retry();
          odd.counts['healed by a copy']++;
          done(result);
        });
      } else retry();
    });
  }

  /** Loads a snapshot beside the replay of a whole log. During an outage, the store fails or hangs. */
  #loadApplied(life: Life, done: (result: Machine | string) => void, later: Later): AppliedLoad | undefined {
    const snapshot = this.#applied.get(life.node.marks);
    if (snapshot === undefined) return undefined;
    const { index: unanswered } = life.marks.forEngine(0).unanswered;
    if (snapshot.index >= unanswered)
      throw new Violation(
        'restart',
        `node ${life.node.id} has noted ${snapshot.index}, and answered up to ${unanswered}`,
      );
    let isCancelled = false;
    const load = {
      index: snapshot.index,
      bytes: 0,
      isShortOfMemory: () => this.#prng.chance(0.1),
      cancel: () => void (isCancelled = true),
    };
    const step = (): void => {
      if (isCancelled || (this.#isOut && this.#prng.chance(0.5))) return;
      load.bytes += this.#prng.pick([0, 2 ** 30]);
      if (this.#prng.chance(0.3)) return later(step);
      const stored = this.#named(snapshot);
      if (stored === undefined || this.#isOut || this.#sim.damage.affects(snapshot))
        return done('simulated: it cannot be loaded');
      this.counts.shortcuts++;
      done(this.#load(life, stored));
    };
    later(step);
    return load;
  }

  #start(life: Life, base: LogBase, done: (machine: Machine) => void, later: Later, known: Known): void {
    later(() => {
      const { damage } = this.#sim;
      const stored = this.#newest(base, known.appliedIndex);
      if (stored === undefined) {
        const again = (): void => this.#start(life, base, done, later, known);
        const retry = (): void => void life.engineThread.post(RETRY_MS, again);
        const recovered = (result: Machine | string): void => (typeof result === 'string' ? retry() : done(result));
        if (this.#isOut) damage.copy(life, base, recovered);
        else if (damage.enabled) damage.forStart(life, base, recovered);
        else retry();
        return;
      }
      const { unanswered } = known;
      if (stored.index >= unanswered && this.#usable(base).some(({ index }) => index < unanswered))
        throw new Violation(
          'restart',
          `node ${life.node.id} needlessly skips entry ${unanswered}, which is unanswered`,
        );
      this.counts.starts++;
      done(this.#load(life, stored));
    });
  }

  #restore(life: Life, snapshot: SnapshotReference): Machine | string {
    if (this.#prng.chance(0.2) || this.#isOut) {
      this.counts['failed installs']++;
      return 'simulated: the object store does not answer';
    }
    if (this.#sim.damage.affects(snapshot)) return 'simulated: it was damaged meanwhile';
    const stored = this.#named(snapshot);
    if (stored === undefined) {
      if (!this.profile.tidy)
        throw new Violation(
          'offer',
          `node ${life.node.id} is told of a snapshot that never was there: ${JSON.stringify(snapshot)}`,
        );
      this.counts['failed installs']++;
      return 'simulated: it is deleted';
    }
    this.counts.installs++;
    return this.#load(life, stored);
  }

  decode(life: Life, stored: Stored, report: MachineReport): Machine {
    const restore = new SnapshotRestore(
      life.machine.definition,
      report,
      () => life.node.time.monotonicMs(),
      stored.sidecar,
    );
    for (const chunk of stored.rdb) restore.feed(chunk);
    return restore.end();
  }

  referenceOf(manifestKey: string, { digest }: Stored): Uint8Array {
    return encodeReference({ manifestKey, manifestSha256: digest.repeat(4), digest });
  }

  #load(life: Life, stored: Stored): Machine {
    const machine = this.decode(life, stored, life.report);
    const database = machine.keyspace.database(0);
    if (this.#bugs.snapshotsLose === 'key' && database.size > 0) database.remove(database.at(0));
    if (this.#bugs.snapshotsLose === 'published') machine.publishing.beginCluster();
    const [manifestKey] = must([...this.stored].find(([, one]) => one === stored));
    const reference = this.referenceOf(manifestKey, stored);
    this.restored(life, { index: stored.index, term: machine.appliedTerm, reference }, stored.digest);
    return machine;
  }

  /** Checks the state that a node has restored, and notes what it offers for it. */
  restored(life: Life, offer: SnapshotReference, digest: string): void {
    this.#loaded.set(life, offer);
    this.#sim.checker.restored(life, offer.index, digest);
    this.#sim.faults.point(life.node, 'a snapshot is loaded');
    this.#sim.note(`node ${life.node.id} has loaded the snapshot at ${offer.index}`);
  }
}
