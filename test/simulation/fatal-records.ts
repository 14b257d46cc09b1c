// Simulates commands that crash the processes that apply them (DEBUG RECORD). Each has a plan: all nodes or some, on
// every attempt or only the first few, before or after it changes anything, and with or without an error. Also
// simulates the operator, who decides after the faults are over if the members cannot, and needs the leader's port
// open for that.
import { LocalFault } from '../../src/base/assert.ts';
import type { LogPlace } from '../../src/base/log-place.ts';
import type { Prng } from '../../src/base/prng.ts';
import { whenServing } from '../../src/node/opening.ts';
import type { Life } from './node.ts';
import type { Simulator } from './simulator.ts';
import { Violation } from './trace.ts';

/** A simulated crash. It passes through the machine as a fault of that node alone. */
export class ProcessEnded extends LocalFault {}

export interface Plan {
  readonly how: 'throw' | 'loop' | 'heap';
  /** The nodes that it crashes; undefined: all. */
  readonly nodes: readonly number[] | undefined;
  /** Attempts of each node that crash it; later ones succeed, as after a kill. */
  readonly deaths: number;
  /** If true, the record is applied, and the process crashes before anybody hears of it. */
  readonly isLate: boolean;
}

const GAP_MS = 1500;
/** Longest time until a hung thread is noticed. */
const HANG_MS = 600;
const RESTART_MS = 700;
/** Matches the reasons for which the members cannot decide by themselves. */
const NEEDS_OPERATOR = /a client may have been told|has left the cluster|within an hour/;
/** Time without a decision after which the operator steps in. */
const OPERATOR_MS = 3000;
/** Time after the faults in which retries may come far sooner than a real node's, and so leave no time for a decision. */
const RACING_MS = 10_000;
const CALM_RETRY_MS = 1000;
/** Election timeouts after which a node opens its ports if no other member serves, as in src/node/node.ts. */
const PATIENCE_ELECTIONS = 4;
const SILENT = { debug: () => undefined, info: () => undefined, warn: () => undefined, error: () => undefined };

export class FatalRecords {
  readonly #sim: Simulator;
  readonly #prng: Prng;
  readonly enabled: boolean;
  readonly counts = { 'fatal records': 0, 'ended processes': 0, 'refused by an operator': 0 };
  /** First pause before a node tries a record again. Often so short that retries race with the members' decision. */
  retryPauseMs: number;
  /** Time at which the latest record first crashed a node. One that waited in the log is a fault that begins only then. */
  struckMs = 0;
  /** Plans by name, with the deaths of each node so far, and the entry at which it has applied the record. */
  readonly #plans = new Map<string, Plan & Readonly<Record<'died' | 'appliedAt', Map<number, number>>>>();
  /** Lives whose client ports are open. */
  readonly #open = new WeakSet<Life>();
  /** Lives whose engines run. A start may be slow, and opens no port. */
  readonly #loaded = new WeakSet<Life>();
  /** Plans of a test's own that no client has sent yet. */
  readonly planted: Plan[] = [];
  #nextMs = 1000;
  #undecided = '';
  #undecidedMs = 0;
  /** Time at which the faults ended. */
  #calmMs: number | undefined;
  /** Times at which records first needed the operator. Retries may change the leader all the time. */
  readonly #askedMs = new Map<string, number>();

  constructor(sim: Simulator, prng: Prng, enabled: boolean) {
    this.#sim = sim;
    this.#prng = prng;
    this.enabled = enabled;
    this.retryPauseMs = prng.pick([1, 200, 1000, 5000]);
  }

  /** Lets a new life decide when it opens its ports. Only the operator heeds that; clients connect at any time. */
  started(life: Life): void {
    if (!life.node.hasData || !(this.enabled || this.#plans.size > 0)) return;
    const { engine, engineThread, node } = life;
    const { electionTicks, tickMs } = this.#sim.options;
    const patienceMs = PATIENCE_ELECTIONS * electionTicks * tickMs;
    const opening = { engine, nodeId: node.id, clock: engineThread.clock, logger: SILENT, patienceMs };
    engineThread.post(0, () => {
      this.#loaded.add(life);
      whenServing(opening, () => this.#open.add(life));
    });
  }

  isOpen(life: Life): boolean {
    return this.#open.has(life);
  }

  /** Returns the next such command, if one is due. */
  next(): string[] | undefined {
    const prng = this.#prng;
    const { nowMs } = this.#sim.scheduler;
    const planted = this.planted.shift();
    if (planted !== undefined) return this.#command(planted);
    if (!this.enabled || nowMs < this.#nextMs) return undefined;
    this.#nextMs = nowMs + GAP_MS * 2 * prng.unit();
    const nodes = prng.chance(0.5)
      ? undefined
      : prng.shuffle(this.#sim.nodes.map(({ id }) => id)).slice(0, 1 + prng.below(2));
    const how = prng.pick(['throw', 'throw', 'loop', 'heap'] as const);
    // A node that never gets past a record that others have applied needs a snapshot, and so does one that crashes
    // again at its retry.
    const hasSnapshots = this.#sim.snapshots.enabled;
    const isPassing = nodes === undefined ? prng.chance(0.4) : !hasSnapshots || prng.chance(0.7);
    const deaths = isPassing ? 1 + prng.below(hasSnapshots ? 3 : 1) : Infinity;
    return this.#command({ how, nodes, deaths, isLate: prng.chance(0.3) });
  }

  /** Returns a command that crashes nodes by this plan. */
  #command(plan: Plan): string[] {
    const { how, nodes, deaths, isLate } = plan;
    const whom = nodes === undefined ? 'all' : `n${nodes.join('n')}`;
    const name = `${whom}${deaths === Infinity ? '' : `-x${deaths}`}${isLate ? '-late' : ''}-${++this.counts['fatal records']}`;
    this.#plans.set(name, { ...plan, died: new Map(), appliedAt: new Map() });
    return ['DEBUG', 'RECORD', how, name, ''];
  }

  /** Called while a node applies the named record; crashes the node if the plan says so. */
  applied(life: Life, name: string): void {
    const { id } = life.node;
    const plan = this.#plans.get(name);
    const died = plan?.died.get(id) ?? 0;
    if (plan === undefined) return;
    if (plan.nodes?.includes(id) === false || died === plan.deaths)
      return void plan.appliedAt.set(id, life.machine.appliedIndex + 1);
    if (plan.died.size === 0) this.struckMs = this.#sim.scheduler.nowMs;
    plan.died.set(id, died + 1);
    this.counts['ended processes']++;
    this.#sim.note(`${name} ends the process of node ${id} by a ${plan.how}`);
    const end = (): never => {
      if (plan.how === 'throw') life.nameRecord();
      throw new ProcessEnded(plan.how);
    };
    if (plan.isLate) life.endsAfterRecord = end;
    else end();
  }

  /**
   * Returns true if this node has applied a record that keeps crashing others, and no published snapshot has it yet.
   * Losing the node could then take a restore.
   */
  isNeeded(id: number): boolean {
    const { coveredIndex } = this.#sim.snapshots;
    return [...this.#plans.values()].some(
      ({ deaths, appliedAt }) => deaths > 1 && (appliedAt.get(id) ?? 0) > coveredIndex,
    );
  }

  /** Returns true if `thrown` is a simulated crash of this life's process. */
  caught(life: Life, thrown: unknown): boolean {
    const ended = thrown instanceof ProcessEnded ? thrown : thrown instanceof LocalFault ? thrown.cause : undefined;
    if (!(ended instanceof ProcessEnded)) return false;
    const { node, engineThread } = life;
    const sim = this.#sim;
    engineThread.kill();
    const die = (): void => {
      if (node.life !== life) return;
      if (ended.message === 'loop') life.nameRecord();
      sim.note(`the process of node ${node.id} ends`);
      node.ended(life);
      sim.scheduler.after(this.#prng.unit() * RESTART_MS, () => node.start());
    };
    if (ended.message === 'loop') sim.scheduler.after(this.#prng.unit() * HANG_MS, die);
    else die();
    return true;
  }

  /**
   * Acts as the operator if the members have not decided for too long. Called periodically once the faults are over.
   */
  operate(): void {
    const { nodes, scheduler, history } = this.#sim;
    this.#calmMs ??= scheduler.nowMs;
    if (scheduler.nowMs - this.#calmMs > RACING_MS) this.retryPauseMs = Math.max(this.retryPauseMs, CALM_RETRY_MS);
    const leader = nodes.find(({ life }) => life?.cell.current.selfIsLeader === true)?.life;
    const state = leader?.consensus.poison?.state;
    const at: LogPlace | undefined = state?.at;
    const undecided = leader === undefined || at === undefined ? '' : `${at.index} ${at.record} ${state?.reason}`;
    if (undecided !== this.#undecided || (leader !== undefined && !this.#loaded.has(leader)))
      this.#undecidedMs = scheduler.nowMs;
    this.#undecided = undecided;
    if (leader === undefined || at === undefined || state === undefined || !NEEDS_OPERATOR.test(state.reason)) return;
    const place = `${at.index} ${at.record}`;
    if (!this.#askedMs.has(place)) this.#askedMs.set(place, scheduler.nowMs);
    const isSteady = scheduler.nowMs - this.#undecidedMs >= OPERATOR_MS;
    const isOverdue = scheduler.nowMs - this.#askedMs.get(place)! >= 3 * OPERATOR_MS;
    if (isSteady && !this.isOpen(leader))
      throw new Violation('closed port', `node ${leader.node.id} waits for an operator, who cannot reach it`);
    // A record that a client may know of must come through by retries, or the run fails for lack of progress.
    if (!(isSteady || isOverdue) || !this.isOpen(leader) || history.mayBeKnown(at)) return;
    this.#undecidedMs = scheduler.nowMs;
    this.#askedMs.delete(place);
    this.#sim.note(`the operator has entry ${at.index}, record ${at.record} refused, for ${state.reason}`);
    this.counts['refused by an operator']++;
    leader.consensusThread.post(0, () => void leader.consensus.poison?.refuseByOperator(at));
  }
}
