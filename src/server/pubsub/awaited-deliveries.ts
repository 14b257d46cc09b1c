// Publications whose publishers wait for the count of subscribers on all nodes, and how far each node has got. This
// node is one of them.
//
// What must hold:
// - A wait ends once, in the order of the numbers: when all awaited nodes have delivered, or after WAIT_MS_MAX.
// - A node that has let a wait run out is skipped until it has caught up. If it only lags behind the log, as in a
//   failover, its receipt is still awaited: that is enough for the order of messages (inbound-publications.ts).
// - Each node's count of a publication is added at most once.
import type { Report } from './messages.ts';

export const WAIT_MS_MAX = 1000;
/** Lag below which a skipped node has caught up, although more has been published meanwhile. */
const CAUGHT_UP_MS = WAIT_MS_MAX / 2;

/** Progress of a node: delivered ≤ received. */
interface Progress {
  awaited: 'delivery' | 'receipt' | 'nothing';
  received: number;
  delivered: number;
  /** For a skipped node: the number that was the newest at `trialMs`, by which its lag is measured. */
  trial: number;
  trialMs: number;
}

interface Wait {
  count: number;
  readonly dueMs: number;
  readonly done: (count: number) => void;
}

export interface AwaitedOptions {
  monotonicMs(): number;
  after(delayMs: number, callback: () => void): void;
  /** Returns the number of the newest publication. */
  last(): number;
  onSkipped(node: number): void;
}

const reachOf = ({ awaited, received, delivered }: Progress): number =>
  awaited === 'delivery' ? delivered : awaited === 'receipt' ? received : Infinity;

export class AwaitedDeliveries {
  readonly #options: AwaitedOptions;
  readonly #nodes = new Map<number, Progress>();
  /** Waits by the number of their publication, oldest first. */
  readonly #waits = new Map<number, Wait>();
  #timerRuns = false;

  constructor(options: AwaitedOptions) {
    this.#options = options;
  }

  get isEmpty(): boolean {
    return this.#waits.size === 0;
  }

  /** Number up to which no publisher waits. */
  get answered(): number {
    for (const number of this.#waits.keys()) return number - 1;
    return this.#options.last();
  }

  deliveredBy(node: number): number {
    return this.#nodes.get(node)?.delivered ?? Infinity;
  }

  /** Takes the nodes to wait for. A new one is awaited from the next publication on. */
  setNodes(ids: readonly number[]): void {
    const last = this.#options.last();
    for (const id of this.#nodes.keys()) if (!ids.includes(id)) this.#nodes.delete(id);
    for (const id of ids)
      if (!this.#nodes.has(id))
        this.#nodes.set(id, { awaited: 'delivery', received: last, delivered: last, trial: 0, trialMs: 0 });
    this.#settle();
  }

  /** Number up to which no node is waited for. */
  get reach(): number {
    let reach = Infinity;
    for (const node of this.#nodes.values()) reach = Math.min(reach, reachOf(node));
    return reach;
  }

  /** Calls `done` later, with `count` and all that is reported. `number` is the newest, and above `reach`. */
  wait(number: number, count: number, done: (count: number) => void): void {
    this.#waits.set(number, { count, dueMs: this.#options.monotonicMs() + WAIT_MS_MAX, done });
    if (!this.#timerRuns) this.#wakeAfter(WAIT_MS_MAX);
  }

  /** Returns false if an earlier report was lost, so that counts are missing. */
  reported(id: number, { received, after, delivered, counts }: Report): boolean {
    const node = this.#nodes.get(id);
    if (node === undefined || received > this.#options.last()) return true;
    const isWhole = after <= node.delivered || after <= this.answered;
    for (let i = 0; isWhole && i < counts.length; i += 2) {
      const wait = counts[i]! > node.delivered ? this.#waits.get(counts[i]!) : undefined;
      if (wait !== undefined) wait.count += counts[i + 1]!;
    }
    this.advanced(id, received, isWhole ? delivered : 0);
    this.#settle();
    return isWhole;
  }

  /** Notes a node's progress, and ends no wait. */
  advanced(id: number, received: number, delivered: number): void {
    const node = this.#nodes.get(id);
    if (node === undefined) return;
    node.received = Math.max(node.received, received);
    node.delivered = Math.max(node.delivered, delivered);
    if (node.awaited === 'delivery' || node.delivered < node.trial) return;
    const lagMs = this.#options.monotonicMs() - node.trialMs;
    if (node.delivered >= this.#options.last() || lagMs < CAUGHT_UP_MS) node.awaited = 'delivery';
    else this.#beginTrial(node);
  }

  #beginTrial(node: Progress): void {
    node.trial = this.#options.last();
    node.trialMs = this.#options.monotonicMs();
  }

  #settle(): void {
    const { reach } = this;
    for (const [number, { count, done }] of this.#waits) {
      if (number > reach) return;
      this.#waits.delete(number);
      done(count);
    }
  }

  #wakeAfter(delayMs: number): void {
    this.#timerRuns = true;
    this.#options.after(delayMs, () => {
      this.#timerRuns = false;
      const nowMs = this.#options.monotonicMs();
      for (const [number, { dueMs }] of this.#waits) {
        if (dueMs > nowMs) return this.#wakeAfter(dueMs - nowMs);
        this.#skipNodesBefore(number);
        this.#settle();
      }
    });
  }

  #skipNodesBefore(number: number): void {
    for (const [id, node] of this.#nodes) {
      if (reachOf(node) >= number) continue;
      if (node.awaited === 'delivery') this.#options.onSkipped(id);
      node.awaited = node.received >= number ? 'receipt' : 'nothing';
      this.#beginTrial(node);
    }
  }
}
