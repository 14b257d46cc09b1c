// Simulates a node's two threads and the clocks that they share. A thread runs one event at a time and can be stalled,
// as by a long garbage collection: events that arrive meanwhile run afterwards, in order.
//
// Invariant: a timer never fires before its delay has passed on the node's own monotonic clock.
import type { EngineActivity } from '../../src/base/interfaces/apply-marks.ts';
import type { Clock, Timer } from '../../src/base/interfaces/clock.ts';
import type { Prng } from '../../src/base/prng.ts';
import type { Scheduler } from './scheduler.ts';

/** 2024-01-01T00:00:00Z. */
const EPOCH_MS = 1_704_067_200_000;

/** The clocks of a node's machine. They survive crashes of the process. */
export class NodeTime {
  readonly #scheduler: Scheduler;
  /** Monotonic milliseconds for each simulated one. */
  readonly rate: number;
  readonly #originMs: number;
  #wallSkewMs: number;
  /** Simulated time that the monotonic clock has missed in suspensions before the latest. */
  #missedMs = 0;
  /** Latest suspension, in simulated time. */
  #stopped = { fromMs: 0, untilMs: 0 };

  constructor(scheduler: Scheduler, rate: number, originMs: number, wallSkewMs: number) {
    this.#scheduler = scheduler;
    this.rate = rate;
    this.#originMs = originMs;
    this.#wallSkewMs = wallSkewMs;
  }

  wallMs(): number {
    return Math.floor(EPOCH_MS + this.#scheduler.nowMs + this.#wallSkewMs);
  }

  monotonicMs(): number {
    return this.#originMs + (this.#scheduler.nowMs - this.#allMissedMs) * this.rate;
  }

  get #allMissedMs(): number {
    return this.#missedMs + Math.min(this.#scheduler.nowMs, this.#stopped.untilMs) - this.#stopped.fromMs;
  }

  /** Stops the monotonic clock for `durationMs` from now on. With 0, it ends a suspension. */
  stop(durationMs: number): void {
    const { nowMs } = this.#scheduler;
    this.#missedMs = this.#allMissedMs;
    this.#stopped = { fromMs: nowMs, untilMs: nowMs + durationMs };
  }

  jumpWall(byMs: number): void {
    this.#wallSkewMs += byMs;
  }

  /** Returns a simulated duration that lasts at least `delayMs` on this node's clock. */
  simulatedMs(delayMs: number): number {
    return delayMs / this.rate + 1e-6;
  }
}

export class SimThread {
  readonly name: string;
  readonly #scheduler: Scheduler;
  readonly #prng: Prng;
  readonly #time: NodeTime;
  alive = true;
  /** What the thread does during its latest stall. */
  activity: EngineActivity = 'blocked';
  /** Tells whether a thrown value is a simulated crash of this thread, rather than a failure of the run. */
  endsBy: (thrown: unknown) => boolean = () => false;
  #stalledUntilMs = 0;
  #backlog: (() => void)[] = [];

  constructor(name: string, scheduler: Scheduler, prng: Prng, time: NodeTime) {
    this.name = name;
    this.#scheduler = scheduler;
    this.#prng = prng;
    this.#time = time;
  }

  /** Runs `task` on this thread in `delayMs`, or when it is free after that. */
  post(delayMs: number, task: () => void): Timer {
    return this.postAt(this.#scheduler.nowMs + delayMs, task);
  }

  /**
   * Runs `task` on this thread at `atMs`, or when it is free after that. Channels that keep their order use this: a time
   * that is turned into a delay and back is rounded, which may swap two events that were due at the same time.
   */
  postAt(atMs: number, task: () => void): Timer {
    const event = this.#scheduler.at(atMs, () => this.#arrive(event, task));
    return { cancel: () => (event.cancelled = true) };
  }

  stall(durationMs: number, activity: EngineActivity = 'blocked'): void {
    const untilMs = this.#scheduler.nowMs + durationMs;
    if (untilMs <= this.#stalledUntilMs) return;
    this.#stalledUntilMs = untilMs;
    this.activity = activity;
    this.#scheduler.at(untilMs, () => this.#drain());
  }

  get isStalled(): boolean {
    return this.#backlog.length > 0 || this.#scheduler.nowMs < this.#stalledUntilMs;
  }

  kill(): void {
    this.alive = false;
    this.#backlog = [];
  }

  #arrive(event: { cancelled: boolean }, task: () => void): void {
    if (!this.alive) return;
    if (this.isStalled) {
      this.#backlog.push(() => {
        if (!event.cancelled) this.#run(task);
      });
    } else this.#run(task);
  }

  #run(task: () => void): void {
    try {
      task();
    } catch (thrown) {
      if (!this.endsBy(thrown)) throw thrown;
    }
  }

  #drain(): void {
    while (this.alive && this.#scheduler.nowMs >= this.#stalledUntilMs) {
      const task = this.#backlog.shift();
      if (task === undefined) return;
      task();
    }
  }

  /** The Clock interface as this thread sees it. */
  get clock(): Clock {
    return {
      wallMs: () => this.#time.wallMs(),
      monotonicMs: () => this.#time.monotonicMs(),
      after: (delayMs, callback) => {
        const late = this.#prng.chance(0.2) ? this.#prng.unit() * 2 : 0;
        const dueMs = this.#time.monotonicMs() + delayMs;
        const fire = (): void => {
          // The clock may have stopped meanwhile.
          const leftMs = dueMs - this.#time.monotonicMs();
          if (leftMs > 0) timer = this.post(this.#time.simulatedMs(leftMs), fire);
          else callback();
        };
        let timer = this.post(this.#time.simulatedMs(delayMs) + late, fire);
        return { cancel: () => timer.cancel() };
      },
      endOfTurn: (callback) => {
        this.post(this.#prng.chance(0.5) ? 0 : this.#prng.unit() * 0.3, callback);
      },
    };
  }
}
