// Adds job queues to a run, some of which `reliable-pops` covers by default: workers (workers.ts) on sockets that
// behave as TCP does (tcp.ts), and the ledger that judges what becomes of each job (ledger.ts).
import { Prng } from '../../../src/base/prng.ts';
import type { Plain } from '../checkers/model.ts';
import type { Life, SimNode } from '../node.ts';
import type { RunOptions, Settings, Simulator } from '../simulator.ts';
import { IDLE_LIST, IDLE_SORTED_SET, Ledger, LISTS, type Route, SORTED_SETS } from './ledger.ts';
import { Connection, produce, push, type Site, waitIdly, Worker } from './workers.ts';

/** Troubles of a run. Only 'faults' excuses a job that is doubled without a reset. */
export type PopsMode = 'calm' | 'elections' | 'restarts' | 'faults';
type Await = (what: string, condition: () => boolean) => void;

const MODES: readonly PopsMode[] = ['calm', 'elections', 'restarts', 'faults', 'faults', 'faults'];
const SILENCES = [
  'lost machine',
  'frozen and lost machine',
  'frozen and lost machine',
  'long cut',
  'long stall',
  'long freeze',
  'short freeze',
] as const;
/** Chance that a reply with a job is a point at which its node may crash. */
const POINT_CHANCE = 0.03;
/** Longest wait for a node that has kept pops and idle workers, and the time for which the workers go on after it has fallen silent. */
const TRIAL_MS = 500;
const STALL_MS = 13_000;
/** Longest freeze after which the node's claims race with the leader's returns. */
const SHORT_FREEZE_MS = 4000;
const IDLE_WORKERS = 6;

/** Returns the options of a run with job queues, in which `pops` is a mode. */
export function withPops(options: RunOptions): RunOptions {
  if (options.pops === undefined) return options;
  const prng = new Prng(options.seed, 1111);
  const drawn = prng.pick(MODES);
  const pops = options.pops !== true ? options.pops : options.tier === true ? 'faults' : drawn;
  const faultless: Partial<RunOptions> = {
    faults: pops === 'elections' ? ['transfer', 'isolate-leader'] : [],
    membership: false,
    filling: false,
  };
  return {
    chaosMs: 2500 + prng.unit() * 4000,
    ...(pops === 'faults' ? { alsoFaults: ['crash', 'replace', 'partition'] } : faultless),
    // The reference machine applies whole entries, so it cannot follow the refusal of a worker's record.
    fatalRecords: false,
    order: false,
    consumer: false,
    subscribers: false,
    ...options,
    pops,
    workload: { clients: 1, thinkMs: 60, ...options.workload },
  };
}

/** Lifts the memory limit, since an eviction would lose jobs by right. */
export function withoutEviction({ replicas, replicated }: Settings): Settings {
  return { replicas, replicated: replicated.filter(([name]) => !name.startsWith('maxmemory')) };
}

function lose(node: SimNode): void {
  node.keepDown();
  node.replace();
}

export class Pops implements Site {
  readonly sim: Simulator;
  readonly prng: Prng;
  readonly ledger: Ledger;
  readonly routes = new Set<Route>();
  readonly #mode: RunOptions['pops'];
  readonly #workers: Worker[] = [];
  #isWorkOver = false;

  constructor(sim: Simulator, mode: RunOptions['pops']) {
    this.sim = sim;
    this.prng = new Prng(sim.seed, 1112);
    this.#mode = mode;
    this.ledger = new Ledger(sim.scheduler, mode === 'faults');
    this.ledger.onWritten = ({ node }) => {
      if (this.prng.chance(POINT_CHANCE)) sim.faults.point(node, 'a job is written');
    };
    if (mode !== undefined) sim.history.guests = this.ledger;
  }

  readonly isStopped = (): boolean => this.#isWorkOver || this.sim.workload.stopped;

  get #lives(): Life[] {
    const { members, nodes } = this.sim;
    return nodes.flatMap(({ id, life }) => (life?.serves === true && members.isMember(id) ? [life] : []));
  }

  /** Starts the clients once the log has reached the machine version that has `auto`. */
  start(): void {
    if (this.#mode === undefined || this.isStopped()) return;
    const { prng, sim } = this;
    if (!this.#lives.some(({ machine }) => !machine.old.popsLackAuto))
      return void sim.scheduler.after(20, () => this.start());
    this.ledger.count(`runs with ${this.#mode === 'calm' ? 'no fault' : this.#mode}`);
    produce(this, prng.pick([30, 60, 120]));
    for (let left = 3 + prng.below(4); left > 0; left--) this.#workers.push(new Worker(this));
    for (const worker of this.#workers) worker.connect();
    if (this.#mode === 'restarts') this.#restartNext(prng.below(sim.nodes.length));
  }

  nodeGone(life: Life): void {
    const { silences } = this.ledger;
    const { nowMs } = this.sim.scheduler;
    const before = silences.get(life);
    silences.set(life, {
      fromMs: before !== undefined && before.untilMs > nowMs ? before.fromMs : nowMs,
      untilMs: Infinity,
    });
    const routes = [...this.routes].filter((route) => route.life === life);
    const withMachine = routes.length > 0 && this.#mode === 'faults' && this.prng.chance(0.5);
    for (const route of routes) {
      route.closed(false);
      route.tcp!.processEnded(withMachine);
      this.routes.delete(route);
    }
  }

  /** Stops the nodes cleanly in turn, each when all others have caught up. */
  #restartNext(turn: number): void {
    const { checker, nodes, scheduler } = this.sim;
    const node = nodes[turn % nodes.length]!;
    const { lastIndex } = checker;
    const when = (condition: () => boolean, then: () => void): void =>
      void scheduler.after(this.prng.unit() * 200, () => (condition() ? then() : when(condition, then)));
    const isReady = ({ hasData, life }: SimNode): boolean =>
      life?.stopping === false &&
      life.cell.current.leaderId !== 0 &&
      (hasData ? life.machine.appliedIndex : life.consensus.raft.commit) >= lastIndex;
    when(
      () => nodes.every(isReady),
      () => {
        if (this.isStopped()) return;
        const life = node.life!;
        this.sim.note(`rolling restart: node ${node.id} stops`);
        this.ledger.count('clean restarts');
        life.shutdown();
        when(
          () => node.life !== life,
          () => {
            node.start();
            this.#restartNext(turn + 1);
          },
        );
      },
    );
  }

  /**
   * Silences a node that has kept pops and idle workers, in a cluster that is otherwise whole, and pushes jobs for
   * those workers. The leader must return all these pops.
   */
  trial(until: Await): void {
    const { faults, fatal, filling, members, network, nodes, scheduler, snapshots } = this.sim;
    // Changes of members, decisions on poison records and a full disk may all need the silent member.
    if (this.#mode !== 'faults' || members.enabled || fatal.enabled || filling.enabled) return;
    faults.heal();
    snapshots.outageUntilMs = 0;
    const isWhole = ({ life, rejoining }: SimNode): boolean => life?.stopping === false && !rejoining;
    const { lastIndex } = this.sim.checker;
    if (nodes.some(({ hasOldDirectory }) => hasOldDirectory)) return;
    until(
      'every node is a full member',
      () => nodes.every(isWhole) && this.#lives.every(({ machine }) => machine.appliedIndex >= lastIndex),
    );
    const silent = this.prng.pick(this.#lives);
    const { node } = silent;
    for (let left = IDLE_WORKERS; left > 0; left--) waitIdly(this, silent);
    const others = nodes.filter((other) => other !== node);
    const hasPops = (life: Life | undefined): boolean =>
      life !== undefined && [...life.machine.keptPops].some((pop) => pop.node === node.id);
    let untilMs = scheduler.nowMs + TRIAL_MS;
    const isReady = (): boolean => hasPops(silent) && silent.server.blocked.size >= IDLE_WORKERS;
    until('a node has kept pops', () => isReady() || scheduler.nowMs >= untilMs);
    if (node.life !== silent) return;

    const silence = this.prng.pick(SILENCES);
    this.sim.note(`trial: ${silence} of node ${node.id}`);
    this.ledger.count(`trials with a ${silence}`);
    this.#silence(silent, silence);
    untilMs = scheduler.nowMs + TRIAL_MS;
    until("the silent node's pops have returned", () => {
      // The end of an earlier partition would mend a link that is cut only once.
      for (const { id } of silence === 'long cut' ? others : []) {
        network.block(id, node.id);
        network.block(node.id, id);
      }
      this.#isWorkOver = scheduler.nowMs >= untilMs;
      if (silence === 'frozen and lost machine' && this.#isWorkOver && node.life === silent) lose(node);
      return this.#isWorkOver && !others.some(({ life }) => hasPops(life));
    });
    if (silence === 'long cut' && node.life === silent) this.ledger.silences.get(silent)!.untilMs = scheduler.nowMs;
  }

  /** Begins a silence, except for the cut of links, and has the idle keys filled through the other nodes. */
  #silence(life: Life, silence: (typeof SILENCES)[number]): void {
    const { scheduler } = this.sim;
    const stallMs = silence === 'short freeze' ? this.prng.unit() * SHORT_FREEZE_MS : STALL_MS;
    const fromMs = scheduler.nowMs;
    this.ledger.silences.set(life, { fromMs, untilMs: silence === 'long cut' ? Infinity : fromMs + stallMs });
    if (silence === 'lost machine') lose(life.node);
    else if (silence !== 'long cut') {
      life.engineThread.stall(stallMs);
      if (silence !== 'long stall') life.consensusThread.stall(stallMs);
    }
    for (const key of [IDLE_LIST, IDLE_SORTED_SET, IDLE_LIST, IDLE_SORTED_SET])
      scheduler.after(0.01 + this.prng.unit() * this.prng.pick([1, 100]), () => {
        const others = this.#lives.filter((other) => other !== life);
        if (others.length === 0) return;
        const connection = new Connection(this, this.prng.pick(others));
        push(this, connection, key, () => connection.leave());
      });
  }

  /** Waits until no pop is kept, and judges the ledger against the queues. The faults must have ended. */
  check(until: Await): void {
    if (this.#mode === undefined) return;
    until('the workers have left', () => this.#workers.every(({ isDone }) => isDone));
    const { checker } = this.sim;
    const isSettled = ({ machine, server }: Life): boolean =>
      machine.appliedIndex === checker.lastIndex &&
      machine.keptPops.size === 0 &&
      !server.pops.isBusy &&
      ![...server.sessions.values()].some(({ socket }) => [...this.routes].some(({ tcp }) => tcp === socket));
    until('no pop is kept', () => this.#lives.length > 0 && this.#lives.every(isSettled));
    const lists = [...LISTS, IDLE_LIST];
    const keys = [...lists, ...SORTED_SETS, IDLE_SORTED_SET];
    const reads = keys.map((key) => [lists.includes(key) ? 'LRANGE' : 'ZRANGE', key, '0', '-1']);
    let connection: Connection | undefined;
    let queues: Plain[] | undefined;
    until('the queues can be read', () => {
      if (connection?.tcp.hasLeft !== false) {
        const reader = (connection = Connection.open(this));
        reader?.send([['MULTI'], ...reads, ['EXEC']], (reply) => {
          if (Array.isArray(reply)) queues = reply;
          if (reply !== 'OK' && reply !== 'QUEUED') reader.leave();
        });
      }
      return queues !== undefined;
    });
    this.ledger.check(new Map(keys.map((key, i) => [key, queues![i]!])));
  }
}
