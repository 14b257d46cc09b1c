// Runs one seed: a cluster with clients and faults, checked at every step. Then the faults are healed, and the cluster
// must converge and serve again. All randomness comes from the seed, and all time from the scheduler.
import type { MemberAddress } from '../../src/base/configuration.ts';
import { NOTIFICATION_CLASSES_MAX } from '../../src/base/notification-classes.ts';
import { Prng } from '../../src/base/prng.ts';
import {
  MAXMEMORY_POLICIES,
  type ReplicatedSettingName,
  type SettingValue,
} from '../../src/base/replicated-settings.ts';
import { judge } from '../../src/cli/chaos/linearizability.ts';
import { prefixOf, stringModel } from '../../src/cli/chaos/models.ts';
import { digestText, type Machine } from '../../src/engine/machine/machine.ts';
import { quorumOf } from '../../src/log/raft/membership.ts';
import { quorumHas } from '../../src/log/raft/quorum.ts';
import type { ServerOptions } from '../../src/server/host.ts';
import { ConsensusChecker } from './checkers/consensus-checker.ts';
import { History } from './checkers/history.ts';
import type { Operation } from './checkers/history.ts';
import { callsByKey } from './checkers/linearizability.ts';
import { NodeTime } from './clock.ts';
import { Consumer } from './consumer.ts';
import { SimDisk, type DiskBugs } from './disk.ts';
import { FatalRecords } from './fatal-records.ts';
import type { Crash } from './computer.ts';
import { FAULT_KINDS, Faults, type FaultKind } from './faults.ts';
import { FillingDisks, type Sizes } from './filling-disks.ts';
import { haveAllWoken } from './held-sessions.ts';
import { type ClocksMode, MemberClocks, withClocks } from './member-clocks.ts';
import { MemberWork } from './members.ts';
import { SimNetwork, type NetworkProfile } from './network.ts';
import { type Life, SimNode, type NodeBugs } from './node.ts';
import { Order } from './order/order.ts';
import { Origin } from './origin.ts';
import { OddMember, withOddMember } from './odd-member.ts';
import { Pauses, withClusterScope, withPauses } from './pauses/pauses.ts';
import { Pops, type PopsMode, withoutEviction, withPops } from './pops/pops.ts';
import { Priorities, type PriorityProfile } from './priorities.ts';
import { Scheduler } from './scheduler.ts';
import { scheduleSickNode, type SickChoice, withSickNode } from './sick-node.ts';
import { SnapshotDamage } from './snapshot-damage.ts';
import { Snapshots, type SnapshotProfile } from './snapshots.ts';
import { Subscribers } from './subscribers.ts';
import { Tiers } from './tiers.ts';
import { Trace, Violation } from './trace.ts';
import { Witnesses, type WitnessProfile } from './witnesses.ts';
import { Workload, type WorkloadProfile } from './workload.ts';

/** Bugs that a test of the simulation injects. */
export interface SeededBugs {
  readonly disk?: DiskBugs;
  /** Bugs of one node; the other nodes are sound. */
  readonly node?: (id: number) => NodeBugs;
  /** Speed of a node's monotonic clock. */
  readonly clockRate?: (id: number) => number;
  /** The data that a node loses when it loads a snapshot. */
  readonly snapshotsLose?: 'key' | 'published';
  /** A published snapshot is assumed to exist without a check. */
  readonly blindTrust?: boolean;
  /** Breaks membership changes for the run, and returns a function that repairs them. */
  readonly membership?: () => () => void;
  /** Checks to disable, so that other checks must find the bug. */
  readonly withoutPersistChecks?: boolean;
  readonly withoutLeaseChecks?: boolean;
  readonly withoutHistoryChecks?: boolean;
  readonly withoutCutChecks?: boolean;
}

/** Surroundings of a cluster that is one of several (clusters/clusters.ts). */
export interface ClusterPart {
  readonly scheduler: Scheduler;
  /** Error of the wall clocks of all its nodes. */
  readonly wallSkewMs: number;
  /** End of its members' host names, which tells them from those of other clusters. */
  readonly domain?: string;
  trace(text: string): void;
  committed(entry: Uint8Array): void;
  serverOptions(life: Life): Pick<Partial<ServerOptions>, 'clusterId' | 'config' | 'dial' | 'services'>;
  /** Gives a machine the state that the log begins with, as a restore would. */
  prepare?(machine: Machine): void;
  started(life: Life): void;
}

export interface RunOptions extends Sizes {
  readonly seed: number;
  /** If true, two or three shards move slots between them. */
  readonly shards?: boolean;
  /** Whether shards also join, leave and are restored; chosen by the seed if absent. */
  readonly secondDay?: boolean;
  /** If true, no command between shards is lost, doubled or late. */
  readonly soundLinks?: boolean;
  /** If true, runs switchovers between a primary and its standby. */
  readonly standby?: boolean;
  /** If true, nodes start by `holdfast start`, lose their volumes, and the cluster is resized. */
  readonly founding?: boolean;
  /** With `founding`: whether an operator gives recovery orders; by default in half of the runs. */
  readonly orders?: boolean;
  /** With `founding`: whether `holdfast init` makes the directories instead; by default in one run of ten. */
  readonly init?: boolean;
  /** With `founding`: whether new volumes may have Redis's files; by default in one run of five. */
  readonly redisFiles?: boolean;
  /** If true, clients write documents and search them: on one cluster, or beside the clients of shards or a standby. */
  readonly documents?: boolean;
  /** If true, most lives have a tier with a faulty disk. */
  readonly tier?: boolean;
  /** If true, one member applies a write differently. Only for a single cluster. */
  readonly oddMember?: boolean;
  /** If set, one node of three is sick, and the others must serve meanwhile. With true the seed chooses how. */
  readonly sick?: true | SickChoice;
  /**
   * Whether nodes that cannot serve send their clients away; `closes`: under close-when-unavailable. If absent, the seed
   * chooses; off in runs with seeded bugs, a script or several clusters.
   */
  readonly verdict?: boolean | 'closes';
  /** Whether connections exhaust their budget. If absent, the seed chooses; off in the same runs as `verdict`. */
  readonly smallBudget?: boolean;
  /** Whether the operator of a standby also promotes by force; chosen by the seed if absent. */
  readonly forces?: boolean;
  /**
   * With `shards` or `standby`: whether workers pop jobs under `reliable-pops`. If absent, the seed chooses; off in runs
   * with seeded bugs or documents.
   */
  readonly jobs?: boolean;
  readonly part?: ClusterPart;
  /** 3 or 5; chosen by the seed if absent. */
  readonly nodes?: number;
  /** Simulated time with faults; chosen by the seed if absent. */
  readonly chaosMs?: number;
  /**
   * Alternative to `chaosMs`: faults continue until this many operations were sent and this many faults were injected.
   */
  readonly until?: { readonly operations: number; readonly faults: number };
  readonly faults?: readonly FaultKind[];
  /** Kinds of faults that are on beside those that the seed chooses. */
  readonly alsoFaults?: readonly FaultKind[];
  /** Ways in which nodes crash; all if absent. */
  readonly crashes?: readonly Crash[];
  /** Target of the fault 'transfer'; any node if absent. */
  readonly transferTo?: number;
  readonly bugs?: SeededBugs;
  /** Overrides for what the seed would choose. */
  readonly workload?: Partial<WorkloadProfile>;
  readonly timing?: Partial<Timing>;
  /** Settings of the product. If absent, the seed chooses them, except that runs with seeded bugs use the defaults. */
  readonly settings?: Settings;
  readonly network?: Partial<NetworkProfile>;
  /** Whether logs are compacted up to snapshots. If absent, the seed chooses; off in runs with seeded bugs. */
  readonly snapshots?: boolean;
  readonly snapshotProfile?: Partial<SnapshotProfile>;
  /**
   * Last entry before the log of this run, as after a restore; turns snapshots on. If absent, the seed chooses; 0 in runs
   * that name their faults or have seeded bugs.
   */
  readonly startIndex?: number;
  /** Machine version of the state at `startIndex`. */
  readonly startVersion?: number;
  /** Bits of the log index in a key's version. If absent, the seed chooses; 32 in the same runs as above. */
  readonly versionBits?: number;
  /** Whether the disks are nearly full; needs snapshots. If absent, the seed chooses; off in runs with seeded bugs. */
  readonly filling?: boolean;
  /** Whether snapshots are damaged and lost. If absent, the seed chooses; off in runs that name their faults. */
  readonly snapshotDamage?: boolean;
  /** Whether members are added and removed. If absent, the seed chooses; off in runs with seeded bugs. */
  readonly membership?: boolean;
  /**
   * Requests membership changes every `gapMs` on average, even while one is in progress, down to `votersMin` voters.
   */
  readonly hastyMembers?: { readonly gapMs: number; readonly votersMin: number };
  /** Whether clients send commands that crash nodes. If absent, the seed chooses; off in runs with seeded bugs. */
  readonly fatalRecords?: boolean;
  /** Whether a client reads the change stream. If absent, the seed chooses; off in runs with seeded bugs. */
  readonly consumer?: boolean;
  /** Whether subscribers check for gaps and order. If absent, the seed chooses; off with seeded bugs or a script. */
  readonly subscribers?: boolean;
  /**
   * Whether clients of followers send long pipelines, and check the rules of order. If absent, the seed chooses; off
   * with seeded bugs, a script, named faults, an odd member or several clusters.
   */
  readonly order?: boolean;
  /** If set, workers pop jobs, from some queues that `reliable-pops` covers. With true the seed chooses the troubles. */
  readonly pops?: true | PopsMode;
  /** If set, an operator pauses the writes of all members; `calm`: in a run without faults. */
  readonly pauses?: true | 'calm';
  /** If true, exports cut a single cluster over, beside the pauses. */
  readonly cutOvers?: boolean;
  /** Witnesses; false: none. If absent, the seed chooses; none in runs with seeded bugs. */
  readonly logOnly?: WitnessProfile | false;
  /** If set, the members have priorities. With true the seed chooses them. */
  readonly priorities?: true | PriorityProfile;
  /** If set, members have different timeouts, and are suspended. If absent, the seed of an ordinary run chooses. */
  readonly clocks?: ClocksMode | false;
  /** Bytes of writes under way above which a node's writers take turns; by default more than they ever send. */
  readonly writeWindowBytes?: number;
  /** Called before the run, to schedule faults and checks of a test's own. */
  readonly script?: (sim: Simulator) => void;
  /** Numbers of the faults to skip. The other faults are unchanged. */
  readonly without?: readonly number[];
  /** Mean time from fault to fault. */
  readonly faultGapMs?: number;
  /** The step of a compaction or snapshot install at which nodes always crash, instead of occasionally. */
  readonly crashAt?: string;
  /** Every trace line, as it happens. */
  readonly onTrace?: (line: string) => void;
}

export interface RunResult {
  readonly seed: number;
  readonly nodes: number;
  readonly steps: number;
  readonly simulatedMs: number;
  readonly entries: number;
  readonly traceHash: string;
  readonly counts: Readonly<Record<string, number>>;
  /** Number of faults scheduled. */
  readonly faults: number;
  /** The failure, or undefined if all checks passed. */
  readonly failure: Error | undefined;
  readonly tail: readonly string[];
}

const HEAL_LIMIT_MS = 30_000;
/** Time after the faults at which an operator looks at a node that is still refused. */
const OPERATOR_MS = 15_000;
/** Time limit for a run that is bounded by `until`. */
const CHAOS_LIMIT_MS = 120_000;
const JUDGED_CALLS_MAX = 1500;
const JUDGE_STEPS_MAX = 100_000;

export interface Timing {
  readonly tickMs: number;
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  readonly leaseDriftMs: number;
  readonly readConsistency: 'lease' | 'quorum';
}

/** User settings, apart from the cluster's size and timing. */
export interface Settings {
  /** min-replicas-to-write */
  readonly replicas: number;
  /** Values of replicated settings. */
  readonly replicated: readonly (readonly [ReplicatedSettingName, SettingValue])[];
}
const DEFAULT_SETTINGS: Settings = { replicas: 0, replicated: [] };

export class Simulator {
  readonly seed: number;
  readonly options: Timing;
  readonly clocks: MemberClocks;
  readonly scheduler: Scheduler;
  readonly part: ClusterPart | undefined;
  readonly network: SimNetwork;
  readonly nodes: SimNode[] = [];
  readonly checker: ConsensusChecker;
  readonly origin: Origin;
  readonly history: History;
  readonly faults: Faults;
  readonly crashes: RunOptions['crashes'];
  readonly workload: Workload;
  readonly snapshots: Snapshots;
  readonly filling: FillingDisks;
  readonly damage: SnapshotDamage;
  readonly members: MemberWork;
  readonly witnesses: Witnesses;
  readonly priorities: Priorities;
  readonly fatal: FatalRecords;
  readonly consumer: Consumer;
  readonly subscribers: Subscribers;
  readonly order: Order;
  readonly pops: Pops;
  readonly pauses: Pauses;
  readonly tiers: Tiers;
  readonly odd: OddMember;
  readonly events = new Trace();
  readonly settings: Settings;
  readonly writeWindowBytes: number | undefined;
  readonly verdict: boolean | 'closes';
  readonly hasSmallBudget: boolean;
  /** Times that an engine stopped between two records of an entry. */
  pausedEntries = 0;
  /** Number of keys by the verdict of the linearizability check. */
  readonly judged = { linearizable: 0, 'not linearizable': 0, undecided: 0 };
  readonly #breakMembership: () => () => void;
  readonly #chaosMs: number;
  readonly #until: RunOptions['until'];
  readonly #bugs: SeededBugs | undefined;
  readonly #onTrace: ((line: string) => void) | undefined;

  constructor(given: RunOptions) {
    const options = withPops(withSickNode(withOddMember(withPauses(withClocks(given)))));
    const { seed, bugs } = options;
    this.seed = seed;
    this.part = options.part;
    this.scheduler = this.part?.scheduler ?? new Scheduler();
    this.#onTrace = options.onTrace;
    this.#bugs = bugs;
    this.writeWindowBytes = options.writeWindowBytes;
    this.#breakMembership = bugs?.membership ?? (() => () => undefined);
    const prng = new Prng(seed, 1);
    // Always draw both values, so that overriding one changes nothing else in the run.
    const drawn = { nodes: prng.chance(0.7) ? 3 : 5, chaosMs: 3000 + prng.unit() * 12_000 };
    const nodeCount = options.nodes ?? drawn.nodes;
    this.#chaosMs = options.chaosMs ?? drawn.chaosMs;
    this.#until = options.until;
    this.options = {
      tickMs: 20,
      electionTicks: 6 + prng.below(8),
      heartbeatTicks: 1 + prng.below(2),
      leaseDriftMs: 10,
      readConsistency: prng.chance(0.5) ? 'lease' : 'quorum',
      ...options.timing,
    };
    this.clocks = new MemberClocks(options, this.options);
    this.settings = options.pauses === undefined ? settingsOf(options) : withClusterScope(settingsOf(options));
    const isPlain = [bugs, options.script, options.part].every((one) => one === undefined);
    this.verdict = options.verdict ?? (isPlain && new Prng(seed, 1082).pick([false, true, true, 'closes'] as const));
    this.hasSmallBudget = options.smallBudget ?? (isPlain && new Prng(seed, 1303).chance(0.2));
    const snapshotPrng = new Prng(seed, 5);
    const hasSnapshots =
      (options.startIndex ?? 0) > 0 || (options.snapshots ?? (bugs === undefined && snapshotPrng.chance(0.6)));
    this.origin = new Origin(options, this.settings, hasSnapshots);
    this.odd = new OddMember(this, options.oddMember === true);
    this.history = new History(this.origin, (origin) => this.odd.mayBeWrong(origin));
    this.history.followsLog = this.part === undefined;
    const ids = Array.from({ length: nodeCount }, (_, i) => i + 1);
    const memberPrng = new Prng(seed, 6);
    this.members = new MemberWork(
      this,
      memberPrng,
      ids,
      options.membership ?? (bugs === undefined && memberPrng.chance(0.4)),
      options.hastyMembers,
    );
    this.checker = new ConsensusChecker(
      this.origin.base,
      () => this.nodes,
      (entry) => {
        this.members.committed(entry);
        this.part?.committed(entry);
        this.pauses.committed();
      },
    );
    this.checker.persistChecks = bugs?.withoutPersistChecks !== true;
    this.checker.leaseChecks = bugs?.withoutLeaseChecks !== true && !this.clocks.breaksLease;
    this.history.judges = bugs?.withoutHistoryChecks !== true;
    this.network = new SimNetwork(
      this.scheduler,
      new Prng(seed, 2),
      { ...networkProfile(prng), ...options.network },
      (by, node, reason) => this.trace(`n${by} refuses n${node}: ${reason}`),
    );
    this.crashes = options.crashes;
    this.priorities = new Priorities(this, options.priorities);
    this.witnesses = new Witnesses(this, ids, options.logOnly ?? (bugs === undefined ? undefined : false));
    for (const id of ids) this.#makeNode(id, prng, undefined).disk.beginAt(this.origin.base);
    const kinds = FAULT_KINDS.filter((kind) => prng.chance(0.5) || options.alsoFaults?.includes(kind));
    // A run bounded by counts injects faults more densely, so that little time is spent between them.
    const density = options.until === undefined ? 1 : 4;
    const gapMs = (100 + prng.unit() * 1200) / density;
    this.faults = new Faults(
      this,
      options.faults ?? [...kinds, ...this.clocks.faults],
      options.faultGapMs ?? gapMs,
      options,
    );
    this.snapshots = new Snapshots(
      this,
      snapshotPrng,
      new Prng(seed, 48),
      hasSnapshots,
      bugs ?? {},
      options.snapshotProfile ?? {},
    );
    const fillingPrng = new Prng(seed, 83);
    const fills = options.filling ?? (bugs === undefined && fillingPrng.chance(0.3));
    this.filling = new FillingDisks(this, fillingPrng, fills && this.snapshots.enabled, options);
    const fatalPrng = new Prng(seed, 7);
    this.fatal = new FatalRecords(
      this,
      fatalPrng,
      options.fatalRecords ?? (bugs === undefined && fatalPrng.chance(0.4)),
    );
    this.damage = new SnapshotDamage(this, options);
    const consumerPrng = new Prng(seed, 35);
    this.consumer = new Consumer(
      this,
      consumerPrng,
      options.consumer ?? (bugs === undefined && consumerPrng.chance(0.3)),
    );
    this.subscribers = new Subscribers(this, options);
    this.tiers = new Tiers(this, options.tier === true, options.sick !== undefined);
    this.workload = new Workload(
      this,
      {
        ...workloadProfile(prng, density),
        valueBytes: this.settings.replicated.some(([name]) => name === 'maxmemory') ? 100 : 0,
        ...watchProfile(bugs === undefined ? new Prng(seed, 84) : undefined),
        ...options.workload,
      },
      new Prng(seed, 4),
    );
    this.order = new Order(this, options);
    this.pops = new Pops(this, options.pops);
    this.pauses = new Pauses(this, options);
    if (options.sick !== undefined) scheduleSickNode(this, options.sick);
    options.script?.(this);
  }

  #makeNode(id: number, draws: Prng, joined: readonly MemberAddress[] | undefined): SimNode {
    const bugs = this.#bugs;
    // Two clocks may drift apart by leaseDriftMs in the longest promise, 13 ticks of 20 ms: 10 of 260.
    const drawnRate = 1 + (draws.unit() - 0.5) * 0.03;
    const rate = bugs?.clockRate?.(id) ?? drawnRate;
    const time = new NodeTime(
      this.scheduler,
      rate,
      draws.unit() * 1e6,
      this.part?.wallSkewMs ?? (draws.unit() - 0.5) * (draws.chance(0.5) ? 200 : 60_000),
    );
    const profile = { meanMs: 0.1 + draws.unit() * 2, slowChance: draws.chance(0.5) ? 0.02 : 0, slowMs: 200 };
    const node = new SimNode(this, id, time, new SimDisk(profile, bugs?.disk ?? {}), bugs?.node?.(id) ?? {}, joined);
    this.nodes.push(node);
    return node;
  }

  /** Creates a node that is to join, after a delay for the operator. */
  addNode(id: number, joined: readonly MemberAddress[]): void {
    this.network.add(
      id,
      this.nodes.map((node) => node.id),
    );
    const node = this.#makeNode(id, new Prng(this.seed, 3000 + id), joined);
    this.scheduler.after(this.members.delayMs(), () => node.start());
  }

  /** The nodes that are current members. */
  get #present(): SimNode[] {
    return this.nodes.filter((node) => this.members.isMember(node.id));
  }

  /** The current members that have data. */
  get #serving(): SimNode[] {
    return this.#present.filter((node) => node.hasData);
  }

  get hasCeiling(): boolean {
    return this.workload.profile.growthShare !== undefined;
  }

  trace(text: string): void {
    if (this.part !== undefined) return this.part.trace(text);
    this.events.add(this.scheduler.nowMs, text);
    this.#onTrace?.(`${this.scheduler.nowMs.toFixed(3).padStart(11)} ${text}`);
  }

  /** Traces a major event. */
  note(text: string): void {
    this.trace(`--- ${text}`);
  }

  run(): RunResult {
    let failure: Error | undefined;
    const recover = this.#breakMembership();
    try {
      this.#chaos();
      this.damage.trial((what, condition) => this.#await(what, HEAL_LIMIT_MS, condition));
      this.pops.trial((what, condition) => this.#await(what, HEAL_LIMIT_MS, condition));
      this.#liveness();
      this.#judge();
      this.consumer.check();
      this.pauses.check();
    } catch (thrown) {
      failure = thrown instanceof Error ? thrown : new Error(String(thrown));
      this.note(`FAILED: ${failure.message}`);
    } finally {
      recover();
    }
    return {
      seed: this.seed,
      nodes: this.nodes.length,
      steps: this.scheduler.steps,
      simulatedMs: this.scheduler.nowMs,
      entries: this.checker.committed.length,
      traceHash: this.events.hash,
      counts: {
        ...this.history.counts,
        ...this.history.once.counts,
        ...this.history.putBacks.counts,
        ...this.faults.counts,
        leaders: this.checker.leadersElected,
        'paused entries': this.pausedEntries,
        forgotten: this.faults.forgotten,
        damaged: this.faults.damaged,
        'directories returned': this.faults.returned,
        'torn appends': this.nodes.reduce((sum, { disk }) => sum + disk.torn, 0),
        messages: this.network.stats.sent,
        ...this.judged,
        ...this.origin.counts,
        ...this.snapshots.counts,
        ...this.snapshots.live.counts,
        ...(this.filling.enabled ? this.filling.counts : {}),
        ...(this.damage.enabled ? this.damage.counts : {}),
        ...(this.members.enabled ? this.members.counts : {}),
        ...(this.witnesses.enabled ? this.witnesses.counts : {}),
        ...(this.priorities.enabled ? this.priorities.counts : {}),
        ...(this.consumer.enabled ? this.consumer.counts : {}),
        ...(this.subscribers.enabled ? this.subscribers.counts : {}),
        ...(this.order.enabled ? this.order.counts : {}),
        ...this.pops.ledger.counts,
        ...(this.pauses.enabled ? this.pauses.counts : {}),
        ...this.pauses.cutOvers?.counts,
        ...(this.fatal.enabled ? this.fatal.counts : {}),
        ...(this.tiers.enabled ? this.tiers.counts : {}),
        ...(this.odd.enabled ? this.odd.counts : {}),
      },
      faults: this.faults.struck,
      failure,
      tail: this.events.tail(),
    };
  }

  #runUntil(untilMs: number): void {
    while (this.scheduler.step(untilMs));
  }

  /** Starts nodes, clients and faults. */
  begin(): void {
    const { faults } = this;
    this.note(
      `seed ${this.seed}: ${this.nodes.length} nodes, ${JSON.stringify(this.options)}, faults ${faults.enabled.join(' ')}, settings ${JSON.stringify(this.settings)}, ` +
        `after entry ${this.origin.base.index}, versions of ${this.origin.definition.versionBits} bits, ` +
        `log only ${JSON.stringify(this.witnesses.profile)}, members ${this.members.enabled ? 'come and go' : 'stay'}, snapshots ${this.snapshots.enabled ? JSON.stringify(this.snapshots.profile) : 'off'}, network ${JSON.stringify(this.network.profile)}, workload ${JSON.stringify(this.workload.profile)}`,
    );
    this.network.start(this.nodes.map((node) => node.id));
    for (const node of this.nodes) node.start();
    this.#startStoppedNodes();
    this.workload.start();
    this.consumer.start();
    this.subscribers.start();
    this.order.start();
    this.pops.start();
    this.pauses.start();
    this.snapshots.start();
    this.damage.start();
    this.members.start();
    this.filling.start();
    this.odd.start(this.#chaosMs);
    this.scheduler.after(500, () => {
      // A shard may be added just before the faults end.
      if (!this.workload.stopped) faults.start();
    });
  }

  #chaos(): void {
    this.begin();
    if (this.#until === undefined) return this.#runUntil(this.#chaosMs);
    while (!this.#isDone(this.#until) && this.scheduler.nowMs < CHAOS_LIMIT_MS)
      this.#runUntil(this.scheduler.nowMs + 50);
  }

  #isDone({ operations, faults }: Required<RunOptions>['until']): boolean {
    const { writes, reads, execs } = this.history.counts;
    return writes + reads + execs >= operations && this.faults.struck >= faults;
  }

  /** Periodically restarts the nodes that were stopped cleanly. */
  #startStoppedNodes(): void {
    this.scheduler.after(2500, () => {
      for (const node of this.nodes) node.start();
      this.#startStoppedNodes();
    });
  }

  /** Runs until `condition` holds, and fails if that takes longer than `limitMs`. */
  #await(what: string, limitMs: number, condition: () => boolean): void {
    const startMs = this.scheduler.nowMs;
    while (!condition()) {
      if (this.scheduler.nowMs >= Math.max(startMs, this.fatal.struckMs) + limitMs)
        throw new Violation('liveness', `after ${limitMs} ms without faults: ${what}; ${this.#state()}`);
      this.fatal.operate();
      this.#runUntil(this.scheduler.nowMs + 20);
    }
  }

  #state(): string {
    return this.nodes
      .map((node) => {
        const { life } = node;
        if (life === undefined) return `n${node.id} down`;
        const s = life.consensus.raft.status();
        return `n${node.id}${node.rejoining ? ' rejoining' : ''} ${s.role} term ${s.term} leader ${s.leader} commit ${s.commit} applied ${life.machine.appliedIndex} last ${s.lastIndex} persisted ${s.persistedIndex}`;
      })
      .join('; ');
  }

  /** Ends the faults, and stops the clients. */
  heal(): void {
    this.note('healing');
    this.faults.heal();
    this.snapshots.outageUntilMs = 0;
    this.members.active = false;
    this.workload.stop();
    this.scheduler.after(OPERATOR_MS, () => this.#emptyOutdatedDirectories());
  }

  /**
   * Does what the manual asks for a directory that has returned after its replacement, if too few of the voters that its
   * log names are left to convince it of that.
   */
  #emptyOutdatedDirectories(): void {
    const isServed = this.#present.some(({ life }) => life?.consensus.raft.role === 'leader');
    for (const node of this.#present) {
      const raft = node.life?.consensus.raft;
      if (!isServed || !node.hasOldDirectory || raft?.leader !== 0) continue;
      const { configuration } = raft;
      const hasLostVoters = configuration.voters.some((id) => !this.members.isMember(id));
      const mayRefuse = (id: number): boolean => id !== node.id && this.members.isMember(id);
      if (hasLostVoters && !quorumHas(quorumOf(configuration), mayRefuse)) node.replace();
    }
  }

  #liveness(): void {
    const { subscribers } = this;
    this.heal();
    this.#await('every node is up and knows one leader', HEAL_LIMIT_MS, () => {
      const leaders = new Set(this.#present.map((node) => node.life?.cell.current.leaderId ?? 0));
      return this.#present.every((node) => node.life?.stopping === false) && leaders.size === 1 && !leaders.has(0);
    });
    this.#await('no node is left waiting to be taken in again', HEAL_LIMIT_MS, () =>
      this.#present.every((node) => !node.rejoining),
    );
    this.#await('changes of members are over, and everybody votes', HEAL_LIMIT_MS, () => this.members.settled);
    // A member that is behind may replay the write that it applies differently only now.
    const isHealed = (): boolean => this.#present.every((node) => this.#isCurrent(node)) && this.odd.isHealed;
    if (this.odd.enabled) this.#await('the odd member is healed', HEAL_LIMIT_MS, isHealed);
    this.priorities.check((what, limitMs, condition) => this.#await(what, limitMs, condition));
    this.#await('every held session has woken', HEAL_LIMIT_MS, haveAllWoken(this.#serving));
    this.#everyNodeServes();
    this.#await('elements that no client got are back', HEAL_LIMIT_MS, () => this.history.putBacks.isSettled);
    this.pops.check((what, condition) => this.#await(what, HEAL_LIMIT_MS, condition));
    this.#await('the consumer has read all changes', HEAL_LIMIT_MS, () => this.consumer.hasCaughtUp());
    this.#await('each subscriber has all messages, or is closed', HEAL_LIMIT_MS, () => subscribers.areServed);
    this.#await('no snapshot is wanted to free a disk', HEAL_LIMIT_MS, () => this.filling.isCalm);
    this.#await('all nodes have applied everything', HEAL_LIMIT_MS, () =>
      this.#present.every((node) => this.#isCurrent(node)),
    );
    for (const node of this.#serving) {
      const digest = digestText(node.life!.machine.digest());
      if (digest !== this.history.digest)
        throw new Violation('convergence', `node ${node.id} ends with ${digest}, the log gives ${this.history.digest}`);
    }
  }

  /** Checks linearizability from the clients' view. Skipped after evictions, which that view does not include. */
  #judge(): void {
    if (this.history.counts.evicted > 0) return;
    for (const [key, calls] of callsByKey(this.history.trustedOperations)) {
      const verdict = judge(stringModel, prefixOf(calls, JUDGED_CALLS_MAX), JUDGE_STEPS_MAX);
      this.judged[verdict]++;
      if (verdict === 'not linearizable')
        throw new Violation('history', `the answers about ${key} fit no order of its operations`);
    }
  }

  #isCurrent({ life, hasData }: SimNode): boolean {
    return (hasData ? life?.machine.appliedIndex : life?.consensus.raft.commit) === this.checker.lastIndex;
  }

  /** Requires every node to accept a write, and then to read all data. */
  #everyNodeServes(): void {
    for (const client of this.workload.clients) client.calm = true;
    const client = this.workload.clients[0]!;
    for (const node of this.#serving) {
      const isRefused = ({ reply }: Operation): boolean => typeof reply === 'string' && reply.startsWith('-');
      const answered = (what: string, ask: () => Operation | undefined): void => {
        let operation: Operation | undefined;
        this.#await(`${what} through node ${node.id} succeeds`, HEAL_LIMIT_MS, () => {
          // It was removed meanwhile.
          if (!this.members.isMember(node.id)) return true;
          // A record from the time of the faults may crash the node only now.
          if (!client.isConnected && node.life !== undefined) {
            client.connect(node.life);
            operation = undefined;
          }
          // A refusal for lack of a leader is not a failure yet: ask again.
          if (operation === undefined || isRefused(operation)) operation = ask();
          return operation?.reply !== undefined && !isRefused(operation);
        });
      };
      client.close();
      client.connect(node.life);
      answered('a write', () => client.ask('write', ['SET', `final${node.id}`, this.workload.uniqueValue()]));
      answered('a read', () => client.ask('read', ['MGET', ...this.history.model.strings]));
      client.close();
    }
  }
}

function settingsOf({ bugs, pops, seed, settings }: RunOptions): Settings {
  const chosen = settings ?? (bugs === undefined ? anySettings(new Prng(seed, 7)) : DEFAULT_SETTINGS);
  return pops === undefined ? chosen : withoutEviction(chosen);
}

/**
 * Draws settings, each with probability one half, so that pairs are common. Uses only eviction policies that always
 * find a key, because the cluster must accept writes in the end.
 */
function anySettings(prng: Prng): Settings {
  const replicas = prng.chance(0.5) ? 1 : 0;
  const replicated: [ReplicatedSettingName, number][] = [];
  if (prng.chance(0.5))
    replicated.push(
      ['maxmemory', 1024 + prng.below(1000)],
      ['maxmemory-policy', MAXMEMORY_POLICIES.indexOf(prng.pick(['allkeys-lru', 'allkeys-lfu', 'allkeys-random']))],
    );
  if (prng.chance(0.5)) replicated.push(['notify-keyspace-events', NOTIFICATION_CLASSES_MAX]);
  if (prng.chance(0.5)) replicated.push(['once-retention', 2]);
  return { replicas, replicated };
}

/** Draws how clients use WATCH. Runs with seeded bugs draw nothing, and use it little. */
function watchProfile(prng: Prng | undefined): Pick<WorkloadProfile, 'watchShare' | 'watchPauseMs'> {
  return { watchShare: prng?.chance(0.3) === true ? 0.5 : 0.08, watchPauseMs: prng?.chance(0.4) === true ? 1500 : 0 };
}

function networkProfile(prng: Prng): NetworkProfile {
  const lossy = prng.chance(0.5);
  return {
    meanMs: 0.2 + prng.unit() * (prng.chance(0.3) ? 15 : 2),
    lossChance: lossy ? prng.unit() * 0.05 : 0,
    duplicateChance: prng.chance(0.5) ? prng.unit() * 0.05 : 0,
    slowChance: prng.chance(0.5) ? prng.unit() * 0.02 : 0,
    slowMs: prng.chance(0.5) ? 100 : 1500,
    reorder: prng.chance(0.5),
  };
}

function workloadProfile(
  prng: Prng,
  density: number,
): Omit<WorkloadProfile, 'valueBytes' | 'watchShare' | 'watchPauseMs'> {
  return {
    clients: 3 + prng.below(6),
    registers: 2 + prng.below(5),
    counters: 1 + prng.below(2),
    thinkMs: prng.chance(0.3) ? 1 : (5 + prng.unit() * 30) / density,
    pipelineMax: prng.chance(0.5) ? 1 : 4,
    readShare: 0.2 + prng.unit() * 0.6,
    expiryShare: prng.chance(0.7) ? 0.2 : 0,
    eventualShare: prng.chance(0.5) ? 0.2 : 0,
    bulkShare: 0,
    variety: prng.chance(0.8) ? 0.25 : 0,
    sessionOperationsMax: 20 + prng.below(150),
    interleave: prng.chance(0.5),
  };
}
