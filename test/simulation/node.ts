// A simulated node: the state that survives a crash (disk, clocks, identity), and its lives. A life is one run of the
// process, with the real consensus, engine, machine and server on two simulated threads.
import { must } from '../../src/base/assert.ts';
import type { MemberAddress } from '../../src/base/configuration.ts';
import { incarnationFrom } from '../../src/base/incarnation.ts';
import type { ApplyMarker } from '../../src/base/interfaces/apply-marks.ts';
import type { LeaseCellReader } from '../../src/base/interfaces/lease-cell.ts';
import type { ConsensusLink } from '../../src/base/interfaces/link.ts';
import type { Logger } from '../../src/base/interfaces/logger.ts';
import { Prng } from '../../src/base/prng.ts';
import type { ApplyPace } from '../../src/engine/apply-loop.ts';
import type { PreviousProcess } from '../../src/engine/previous-process.ts';
import { Engine } from '../../src/engine/engine.ts';
import { digestText, Machine, MACHINE_VERSION, type MachineReport } from '../../src/engine/machine/machine.ts';
import { Consensus } from '../../src/log/consensus/consensus.ts';
import { engineBase } from '../../src/log/consensus/poison-records.ts';
import { WitnessEngine } from '../../src/log/consensus/witness-engine.ts';
import { type ApplyMarks, blameNone, nameCurrent } from '../../src/log/disk/apply-marks.ts';
import { seedConfiguration } from '../../src/log/raft/membership.ts';
import { loadConfig } from '../../src/node/load-config.ts';
import type { ConfigFiles } from '../../src/server/config/config-file.ts';
import { Config } from '../../src/server/config/config.ts';
import type { OpenReplayer } from '../../src/server/replayer.ts';
import { Server } from '../../src/server/server.ts';
import { SERVICES } from '../lib/features.ts';
import type { MarksFile } from '../lib/marks-file.ts';
import type { NodeTime } from './clock.ts';
import { SimThread } from './clock.ts';
import { SimComputer, UnsyncedFiles } from './computer.ts';
import type { SimDisk } from './disk.ts';
import { checkWakes } from './held-sessions.ts';
import { SimCell, SimLink } from './link.ts';
import { SimTransport } from './network.ts';
import type { Simulator } from './simulator.ts';
import { narrowBudget } from './small-budget.ts';
import { Violation } from './trace.ts';

/** Seeded bugs of a node, for the tests of the simulation. */
export interface NodeBugs {
  /** Wraps the cell that reads look at. */
  readonly cell?: (reader: LeaseCellReader) => LeaseCellReader;
  /** Alters an entry before this node's machine applies it. */
  readonly entry?: (entry: Uint8Array, index: number, life: number) => Uint8Array;
  /** Wraps what consensus says to the engine. */
  readonly link?: (link: ConsensusLink) => ConsensusLink;
  /** Alters the machine before it applies anything. */
  readonly machine?: (machine: Machine) => void;
}

const NO_FILES: ConfigFiles = {
  read: () => new Uint8Array(0),
  replace: () => undefined,
  names: () => [],
  resolve: (_from, path) => path,
};

const HASH_KEY_BYTES = 16;

/** Data directory that a node has lost, and that may come back. */
interface LostDirectory {
  readonly putBack: () => void;
  readonly incarnation: string;
  readonly rejoining: boolean;
  readonly files: UnsyncedFiles;
}

export class SimNode {
  readonly id: number;
  readonly sim: Simulator;
  readonly time: NodeTime;
  readonly disk: SimDisk;
  readonly bugs: NodeBugs;
  readonly prng: Prng;
  /** False for a witness. */
  readonly hasData: boolean;
  incarnation: string;
  /** In the data directory: survives a crash. */
  rejoining = false;
  /** Set once the node has learned that its directory was replaced. Its next start sets that one aside. */
  isReplaced = false;
  /** True while the node has an earlier directory again, which an entry may replace or have replaced. */
  hasOldDirectory = false;
  readonly #lost: LostDirectory[] = [];
  files = new UnsyncedFiles();
  readonly computer: SimComputer;
  #isKeptDown = false;
  /** For a node added later: the members that it was told of when it was created. */
  readonly joined: readonly MemberAddress[] | undefined;
  life: Life | undefined;
  lives = 0;
  /** Why it is down, for the operator: a failing disk must be fixed before it starts again. */
  restartAtMs = 0;

  constructor(
    sim: Simulator,
    id: number,
    time: NodeTime,
    disk: SimDisk,
    bugs: NodeBugs,
    joined?: readonly MemberAddress[],
  ) {
    this.joined = joined;
    this.sim = sim;
    this.id = id;
    this.time = time;
    this.disk = disk;
    this.bugs = bugs;
    this.prng = new Prng(sim.seed, 1000 + id);
    this.computer = new SimComputer(sim.seed, id, sim.crashes);
    this.hasData = sim.witnesses.hasData(id);
    this.incarnation = this.newIncarnation();
    disk.onCut = (baseIndex) => sim.snapshots.cut(id, baseIndex);
    disk.onPoint = (what) => sim.faults.point(this, what);
  }

  newIncarnation(): string {
    let text = '';
    for (let i = 0; i < 4; i++) text += this.prng.uint32().toString(16).padStart(8, '0');
    return incarnationFrom(text, this.hasData);
  }

  start(): void {
    if (this.life !== undefined || this.#isKeptDown) return;
    if (this.isReplaced) this.replace();
    this.lives++;
    // A machine that crashed while it was suspended runs again.
    this.time.stop(0);
    this.sim.note(
      `node ${this.id} starts (life ${this.lives}${this.rejoining ? ', rejoining' : ''}, log from ${this.disk.durable.base.index} to ${this.disk.durable.lastIndex})`,
    );
    this.life = new Life(this, this.lives);
    this.life.start();
  }

  /** Ends the process, in one of the ways that the run has. */
  crash(): void {
    const { life } = this;
    if (life === undefined) return;
    const crash = this.computer.crash(this.files);
    const { counts } = this.sim.faults;
    counts[`ends by ${crash}`] = (counts[`ends by ${crash}`] ?? 0) + 1;
    this.sim.note(`node ${this.id} crashes: ${crash}`);
    this.life = undefined;
    life.kill();
    this.disk.crash(this.prng);
  }

  /** Crashes the node; nothing starts it before `bringBack`. */
  keepDown(): void {
    this.#isKeptDown = true;
    this.crash();
  }

  bringBack(): void {
    this.#isKeptDown = false;
    this.start();
  }

  /** File `applying` in the data directory. */
  get marks(): MarksFile {
    return this.files.marks;
  }

  /** Called when the process has exited by itself, with its writes completed. */
  ended(life: Life): void {
    if (this.life !== life) return;
    this.sim.note(`node ${this.id} has stopped`);
    this.life = undefined;
    life.kill();
    this.disk.crash(this.prng);
  }

  /** Crashes the node, and restores the log state saved in `putBack`. */
  forget(putBack: () => void): void {
    this.crash();
    const { lastIndex } = this.disk.durable;
    putBack();
    this.sim.checker.diskLost = true;
    this.sim.note(`the log of node ${this.id} ends at ${this.disk.durable.lastIndex} again, not at ${lastIndex}`);
  }

  /** Replaces the data directory with an empty one, set up with --rejoin. */
  replace(): void {
    this.#loseDirectory();
    this.hasOldDirectory = false;
    this.disk.wipe();
    this.files = new UnsyncedFiles();
    this.sim.checker.diskLost = true;
    this.incarnation = this.newIncarnation();
    this.rejoining = true;
    this.sim.note(`node ${this.id} is replaced: incarnation ${this.incarnation.slice(0, 8)}`);
  }

  #loseDirectory(): void {
    this.crash();
    const { disk, incarnation, rejoining, files } = this;
    if (!disk.isDamaged) this.#lost.push({ putBack: disk.copy(), incarnation, rejoining, files });
    this.computer.remount();
    this.isReplaced = false;
  }

  /** Exchanges the data directory for one that was lost earlier, if there is any. */
  returnDirectory(prng: Prng): void {
    if (this.#lost.length === 0) return;
    const { putBack, ...files } = this.#lost.splice(prng.below(this.#lost.length), 1)[0]!;
    this.#loseDirectory();
    putBack();
    Object.assign(this, { ...files, hasOldDirectory: true });
    this.sim.faults.returned++;
    this.sim.note(`node ${this.id} has its directory ${files.incarnation.slice(0, 8)} again`);
  }
}

export class Life {
  readonly node: SimNode;
  readonly number: number;
  readonly boot: number;
  readonly engineThread: SimThread;
  readonly consensusThread: SimThread;
  readonly consensus: Consensus;
  readonly engine: Engine;
  readonly machine: Machine;
  readonly server: Server;
  readonly cell: SimCell;
  readonly transport: SimTransport;
  readonly report: MachineReport = {
    handlerThrew: (command, index, error) => {
      throw new Violation(
        'machine',
        `${command} at ${index} threw: ${error instanceof Error ? error.stack : String(error)}`,
      );
    },
    diverged: (index, own, leader) => {
      if (this.node.sim.odd.isWrong(this)) return;
      throw new Violation('checkpoint', `node ${this.node.id} has digest ${own} at ${index}, the leader ${leader}`);
    },
  };
  /** Present on a witness, whose engine and server then never start. */
  readonly #standIn: WitnessEngine | undefined;
  readonly marks: ApplyMarks;
  readonly previous: PreviousProcess | undefined;
  readonly #marksStore: MarksFile;
  /** Called once the current record has been applied. */
  endsAfterRecord: (() => void) | undefined;
  /** Entries that are applied but not yet visible to clients, with what the checkers need of them. */
  #unseen: {
    readonly entry: Uint8Array;
    readonly index: number;
    readonly term: number;
    readonly timeMs: number;
    state: string;
  }[] = [];
  /** Set when a clean stop was asked for. */
  stopping = false;
  /** Set when the node has logged that it does not know whether popped elements are back. */
  doubtsPutBack = false;

  constructor(node: SimNode, number: number) {
    const { sim } = node;
    const { scheduler, checker } = sim;
    this.node = node;
    this.number = number;
    const prng = new Prng(sim.seed, 2000 + node.id * 100_000 + number);
    this.boot = prng.uint32();
    const timing = sim.clocks.timingOf(node.id, number);
    if (sim.clocks.enabled) sim.trace(`n${node.id} has ${JSON.stringify(timing)}`);
    this.engineThread = new SimThread('engine', scheduler, prng, node.time);
    this.consensusThread = new SimThread('consensus', scheduler, prng, node.time);
    const link = new SimLink(scheduler, prng, this.engineThread, this.consensusThread);
    this.cell = new SimCell(() => undefined);
    let before = this.cell.current;
    this.cell = new SimCell((now) => {
      const was = before;
      before = now;
      checker.published(this, now, was);
      sim.witnesses.published(node, now, was);
      sim.priorities.published(now);
      if (now.selfIsLeader !== was.selfIsLeader || now.term !== was.term) {
        sim.trace(
          `n${node.id} ${now.selfIsLeader ? 'LEADS' : 'follows'} term ${now.term} (leader ${now.leaderId}, commit ${now.commit})`,
        );
      }
    });
    const logger = this.#logger();
    const configuration = node.joined === undefined ? sim.members.first : seedConfiguration(node.joined);
    const { incarnation, rejoining } = node;
    this.transport = new SimTransport(
      sim.network,
      { nodeId: node.id, incarnation, rejoining, machineVersion: MACHINE_VERSION },
      this.consensusThread,
      (to, head) => checker.sending(this, to, head),
    );
    checker.started(node);
    const store = node.disk.open(scheduler, prng, this.consensusThread);
    const { keepBytes, keepBytesMax } = sim.snapshots.profile;
    this.#marksStore = node.marks;
    this.marks = node.computer.start(node.files, incarnation, store.lastIndex);
    this.engineThread.endsBy = (thrown) => sim.tiers.hasEnded(this) || sim.fatal.caught(this, thrown);
    this.#standIn = node.hasData
      ? undefined
      : new WitnessEngine({ clock: this.consensusThread.clock, logger, onStopped: (reason) => this.#stopped(reason) });
    this.consensus = new Consensus({
      id: node.id,
      incarnation,
      rejoining,
      configuration,
      logger,
      store,
      marks: node.hasData ? this.marks : undefined,
      engineActivity: () => this.engineThread.activity,
      retryPauseMs: sim.fatal.retryPauseMs,
      placement: sim.priorities.placementOf(node.id),
      returnWaitMs: sim.priorities.profile?.waitMs,
      logKeepBytes: keepBytes,
      logKeepBytesMax: keepBytesMax,
      transport: this.transport,
      link: checker.watched(this, this.#standIn ?? node.bugs.link?.(link.consensus) ?? link.consensus),
      // Overwrite a discarded buffer, so that any later use of it shows.
      discard: (bytes) => bytes.fill(0xdd),
      clock: this.consensusThread.clock,
      cell: this.cell,
      random: (bound) => prng.below(bound),
      tickMs: timing.tickMs,
      electionTicks: timing.electionTicks,
      heartbeatTicks: timing.heartbeatTicks,
      leaseDriftMs: timing.leaseDriftMs,
      readConsistency: sim.options.readConsistency,
      rejoin: (reason) => {
        if (!checker.diskLost)
          throw new Violation('recognition', `node ${node.id} has lost nothing, and rejoins: ${reason}`);
        node.incarnation = node.newIncarnation();
        node.rejoining = true;
        sim.faults.forgotten++;
        sim.note(`node ${node.id} notices what it has lost`);
        this.transport.rejoinAs(node.incarnation);
        return node.incarnation;
      },
      onRejoined: () => {
        node.rejoining = false;
        sim.note(`node ${node.id} is a member again`);
        this.transport.setRejoining(false);
      },
      onReplaced: () => {
        if (!node.hasOldDirectory) throw new Violation('recognition', `node ${node.id} gives up its newest directory`);
        node.isReplaced = true;
      },
    });
    this.machine = this.#machine();
    const clock = this.engineThread.clock;
    const config = new Config(
      loadConfig(NO_FILES, undefined, [
        '--hz',
        '20',
        '--enable-debug-command',
        'yes',
        '--snapshotter',
        sim.filling.keepsSnapshots ? 'yes' : 'no',
        '--min-replicas-to-write',
        String(sim.settings.replicas),
        '--memory-limit',
        sim.hasCeiling ? '128mb' : '0',
        '--close-when-unavailable',
        sim.verdict === 'closes' ? 'yes' : 'no',
      ]),
      NO_FILES,
      this.machine,
    );
    const electionMs = timing.electionTicks * timing.tickMs;
    this.server = new Server({
      services: SERVICES,
      config,
      clock,
      logger: {
        ...logger,
        warn: (fields, text) => {
          this.doubtsPutBack ||= text.includes('popped') && JSON.stringify(fields).includes('"UNCERTAIN ');
          logger.warn(fields, text);
        },
      },
      table: this.machine.table,
      entropy: { uint32: () => prng.uint32() },
      nodeId: node.id,
      clusterId: 'c',
      members: configuration.members,
      runId: '0'.repeat(40),
      version: 'simulation',
      process: () => ({
        rssBytes: 0,
        systemBytes: 0,
        userCpuSeconds: 0,
        systemCpuSeconds: 0,
        busySeconds: 0,
        droppedLogLines: 0,
        pid: 1,
        os: 'simulation',
        executable: 'none',
        nodeVersion: 'none',
      }),
      openReplayer: (() => sim.consumer.olderChangesOf(this)) as OpenReplayer,
      divergence: sim.odd.storeOf(this),
      startsEmpty: store.lastIndex === 0,
      writeWindowBytes: sim.writeWindowBytes,
      ...sim.part?.serverOptions(this),
      onShutdown: () => undefined,
      onStopped: (reason) => this.#stopped(reason),
    });
    const cellReader = this.cell.reader();
    this.engine = new Engine({
      machine: this.machine,
      link: link.engine,
      cell: node.bugs.cell?.(cellReader) ?? cellReader,
      marker: this.#marker(),
      clock,
      logger,
      host: this.server,
      origin: { node: node.id, boot: this.boot },
      previous: (this.previous = this.#previousProcess()),
      bootstrap: () => ({
        databases: 1,
        hashKey: Uint8Array.from({ length: HASH_KEY_BYTES }, () => prng.below(256)),
        settings: sim.settings.replicated,
      }),
      uncertainAfterMs: () => 3 * electionMs,
      leaderWaitMs: 4 * electionMs,
      startsBehind: engineBase(this.marks, store),
      pace: this.#pace(),
      installer: sim.snapshots.installer(this),
      makeSnapshotWriter: (host) => sim.snapshots.live.writer(this, host),
    });
    if (sim.hasSmallBudget) narrowBudget(this.server);
    if (node.hasData) this.server.attach(this.engine);
    if (node.hasData) sim.part?.prepare?.(this.machine);
    sim.subscribers.watch(this);
    sim.odd.started(this);
    sim.part?.started(this);
  }

  #stopped(reason: string): void {
    const { node } = this;
    if (reason !== '' && !node.isReplaced && !node.sim.members.stopped(node))
      throw new Violation('stopped', `node ${node.id} stopped itself: ${reason}`);
    this.stopping = true;
    if (node.hasData) {
      this.engine.stop();
      this.server.stop();
      this.server.flush();
    }
    this.engineThread.post(5, () => node.ended(this));
  }

  /** True if clients may connect. */
  get serves(): boolean {
    return this.node.hasData && !this.stopping;
  }

  start(): void {
    if (this.number > 1) this.engineThread.stall(this.node.sim.faults.loadingMs(this.node));
    if (this.node.hasData) this.engineThread.post(0, () => this.#startEngine());
    this.node.sim.fatal.started(this);
    this.consensusThread.post(this.node.prng.unit() * 5, () => this.consensus.start());
  }

  #startEngine(): void {
    this.engine.start();
    if (this.node.sim.verdict !== false) this.server.availability.start();
  }

  kill(): void {
    this.engineThread.kill();
    this.consensusThread.kill();
    this.transport.close();
    this.node.sim.workload?.nodeGone(this);
    this.node.sim.pops.nodeGone(this);
  }

  shutdown(): void {
    if (this.stopping) return;
    this.stopping = true;
    if (this.#standIn !== undefined) return void this.consensusThread.post(0, () => this.#standIn?.stop());
    this.engineThread.post(0, () => {
      // Other runs are spared the message, which would change what their recorded seeds do.
      if (this.node.sim.priorities.enabled) this.engine.requests.announceStop();
      this.server.blocked.leave();
      this.engine.gracefulStop.begin();
    });
  }

  /** Returns a second machine, which can apply the log from its beginning. */
  emptyMachine(definition = this.node.sim.origin.definition): Machine {
    const { sim, time } = this.node;
    const machine = sim.origin.machine(this.report, () => time.monotonicMs(), definition);
    sim.part?.prepare?.(machine);
    return machine;
  }

  #machine(): Machine {
    const { node } = this;
    const { sim } = node;
    const machine = new Machine(sim.tiers.definitionOf(this), this.report, () => node.time.monotonicMs());
    node.bugs.machine?.(machine);
    machine.debugFault = (_kind, name) => {
      sim.fatal.applied(this, name);
      return false;
    };
    const adopt = machine.adopt.bind(machine);
    machine.adopt = (other) => {
      const cell = this.cell.reader();
      cell.load();
      if (other.appliedIndex > cell.commit)
        throw new Violation(
          'restart',
          `a snapshot at ${other.appliedIndex} takes over, and the cell shows ${cell.commit}`,
        );
      if (other.keptPops.size > 0) sim.pops.ledger.count('snapshots loaded with kept pops');
      adopt(other);
      sim.faults.point(node, 'the snapshot has taken over');
    };
    this.#watch(machine);
    return machine;
  }

  #previousProcess(): PreviousProcess | undefined {
    const boot = this.node.files.lastBoot;
    this.node.files.lastBoot = this.boot;
    const { unanswered } = this.marks.forEngine(0);
    return boot === undefined ? undefined : { boot, unanswered, lastEntryMs: this.consensus.lastEntryMs };
  }

  /** Marks the current record as the one that crashes this process. */
  nameRecord(): void {
    nameCurrent(this.marks.forEngine(0), this.#marksStore);
  }

  blameNone(): void {
    blameNone(this.marks.forEngine(0), this.#marksStore);
  }

  /** Returns a marker that reports applied entries to the checkers before anybody else sees them. */
  #marker(): ApplyMarker {
    const { sim, computer, files } = this.node;
    const marks = computer.engineMarks(this.marks, this.#marksStore);
    return {
      begins: (index, record) => marks.begins(index, record),
      beat: () => marks.beat(),
      serves: () => marks.serves(),
      shown: (index, record) => {
        marks.shown(index, record);
        computer.mayWriteBack(files);
        sim.history.shown({ index, record });
        for (const { entry, index: at, term, timeMs, state } of this.#unseen) {
          if (at < index && !sim.odd.isWrong(this)) sim.checker.shown(this, at, state);
          if (at < index || record > 0) sim.history.applied(at, term, entry, timeMs);
          if (at < index) sim.snapshots.live.applied(at, term, entry, timeMs);
          if (at < index || record > 0) sim.consumer.applied(at, term, entry, timeMs);
        }
        this.#unseen = this.#unseen.filter((one) => one.index >= index);
      },
    };
  }

  /** Makes the checkers inspect every applied entry, even one that takes several turns. */
  #watch(machine: Machine): void {
    const { node } = this;
    const { sim } = node;
    const begin = machine.begin.bind(machine);
    const proceed = machine.proceed.bind(machine);
    machine.begin = (entry, index, term, timeMs) => {
      this.#unseen.push({ entry: entry.slice(), index, term, timeMs, state: '' });
      sim.history.begun(timeMs);
      begin(node.bugs.entry?.(entry, index, this.number) ?? sim.odd.entryFor(this, entry, index), index, term, timeMs);
    };
    machine.proceed = (sink, bytes) => {
      const before = machine.publishing.newest;
      const isDone = proceed(sink, bytes);
      this.endsAfterRecord?.();
      const { newest } = machine.publishing;
      const open = must(this.#unseen.at(-1));
      if (isDone)
        open.state = sim.checker.applied(
          this,
          machine.appliedIndex,
          open.entry,
          machine.bootstrapped ? digestText(machine.digest()) : '',
          machine.publishing.digestText,
        );
      else sim.pausedEntries++;
      if (newest !== before) {
        sim.checker.expectPublishedInDigest(this, machine);
        sim.snapshots.published(newest);
      }
      return isDone;
    };
  }

  /** Chooses where this life may pause while applying: after any record, only after whole entries, or never. */
  #pace(): ApplyPace {
    const { node } = this;
    const prng = new Prng(node.sim.seed, 3000 + node.id * 100_000 + this.number);
    // With an infinite stride, the machine would not even stop for a blocked read.
    const stepBytes = prng.chance(0.7) ? 1 : 2 ** 30;
    const share = prng.chance(0.25) ? 0 : prng.unit() ** 2;
    return { strideBytes: stepBytes, isOver: () => prng.chance(share) };
  }

  #logger(): Logger {
    const write = (level: string) => (fields: object, message: string) => {
      this.node.sim.trace(`n${this.node.id} ${level} ${message} ${JSON.stringify(fields)}`);
      this.node.sim.priorities.logged(this, fields, message);
      checkWakes(this, fields);
    };
    return { debug: () => undefined, info: write('info'), warn: write('warn'), error: write('error') };
  }
}
