// Simulates commands that crash the processes that apply them (DEBUG RECORD). Each has a plan: all nodes or some, on
// every attempt or only the first, before or after it changes anything, and with or without an error. Also simulates
// the operator, who decides after the faults are over if the members cannot.
import { LocalFault } from '../../src/base/assert.ts';
import type { LogPlace } from '../../src/base/log-place.ts';
import type { Prng } from '../../src/base/prng.ts';
import type { Life } from './node.ts';
import type { Simulator } from './simulator.ts';
import { Violation } from './trace.ts';

/** A simulated crash. It passes through the machine as a fault of that node alone. */
export class ProcessEnded extends LocalFault {}

interface Plan {
  readonly how: 'throw' | 'loop' | 'heap';
  /** The nodes that it crashes; undefined: all. */
  readonly nodes: readonly number[] | undefined;
  /** If true, each node crashes once, and applies the record on its next attempt. */
  readonly isOnce: boolean;
  /** If true, the record is applied, and the process crashes before anybody hears of it. */
  readonly isLate: boolean;
  readonly ended: Set<number>;
}

const GAP_MS = 1500;
/** Longest time until a hung thread is noticed. */
const HANG_MS = 600;
const RESTART_MS = 700;
/** Matches the reasons for which the members cannot decide by themselves. */
const NEEDS_OPERATOR = /a client may have been told|has left the cluster|within an hour/;
/** Time without a decision after which the operator steps in. */
const OPERATOR_MS = 3000;

export class FatalRecords {
  readonly #sim: Simulator;
  readonly #prng: Prng;
  readonly enabled: boolean;
  readonly counts = { 'fatal records': 0, 'ended processes': 0, 'refused by an operator': 0 };
  readonly #plans = new Map<string, Plan>();
  #nextMs = 1000;
  #undecided = '';
  #undecidedMs = 0;

  constructor(sim: Simulator, prng: Prng, enabled: boolean) {
    this.#sim = sim;
    this.#prng = prng;
    this.enabled = enabled;
  }

  /** Returns the next such command, if one is due. */
  next(): string[] | undefined {
    const prng = this.#prng;
    const { nowMs } = this.#sim.scheduler;
    if (!this.enabled || nowMs < this.#nextMs) return undefined;
    this.#nextMs = nowMs + GAP_MS * 2 * prng.unit();
    const nodes = prng.chance(0.5)
      ? undefined
      : prng.shuffle(this.#sim.nodes.map(({ id }) => id)).slice(0, 1 + prng.below(2));
    const plan: Plan = {
      how: prng.pick(['throw', 'throw', 'loop', 'heap'] as const),
      nodes,
      // A node that never gets past a record that others have applied needs a snapshot.
      isOnce: nodes === undefined ? prng.chance(0.4) : !this.#sim.snapshots.enabled || prng.chance(0.7),
      isLate: prng.chance(0.3),
      ended: new Set(),
    };
    const name = `${nodes === undefined ? 'all' : `n${nodes.join('n')}`}${plan.isOnce ? '-once' : ''}${plan.isLate ? '-late' : ''}-${++this.counts['fatal records']}`;
    this.#plans.set(name, plan);
    return ['DEBUG', 'RECORD', plan.how, name, ''];
  }

  /** Called while a node applies the named record; crashes the node if the plan says so. */
  applied(life: Life, name: string): void {
    const { id } = life.node;
    const plan = this.#plans.get(name);
    if (plan === undefined || plan.nodes?.includes(id) === false || (plan.isOnce && plan.ended.has(id))) return;
    plan.ended.add(id);
    this.counts['ended processes']++;
    this.#sim.note(`${name} ends the process of node ${id} by a ${plan.how}`);
    const end = (): never => {
      if (plan.how === 'throw') life.nameRecord();
      throw new ProcessEnded(plan.how);
    };
    if (plan.isLate) life.endsAfterRecord = end;
    else end();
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
    const leader = nodes.find(({ life }) => life?.cell.current.selfIsLeader === true)?.life;
    const state = leader?.consensus.held?.state;
    const at: LogPlace | undefined = state?.at;
    const undecided = leader === undefined || at === undefined ? '' : `${at.index} ${at.record} ${state?.reason}`;
    if (undecided !== this.#undecided) this.#undecidedMs = scheduler.nowMs;
    this.#undecided = undecided;
    if (
      leader === undefined ||
      at === undefined ||
      state === undefined ||
      !NEEDS_OPERATOR.test(state.reason) ||
      scheduler.nowMs - this.#undecidedMs < OPERATOR_MS
    )
      return;
    this.#undecidedMs = scheduler.nowMs;
    this.#sim.note(`the operator has entry ${at.index}, record ${at.record} refused, for ${state.reason}`);
    if (history.mayBeKnown(at))
      throw new Violation('refusal', `an operator has to refuse entry ${at.index}, which a client may know`);
    this.counts['refused by an operator']++;
    leader.consensusThread.post(0, () => void leader.consensus.held?.refuseByOperator(at));
  }
}
