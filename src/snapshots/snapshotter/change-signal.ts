// Lets the tasks of a run wait for one another, and for a failing store. Every change fires the signal, and each
// waiting task checks its condition again.
//
// What must hold: once stopped, every wait rejects with Stopped, pending ones too. So no task outlives its run by more
// than its current call.
import { OperationalError, errorText } from '../../base/errors.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import { backoffMs } from '../archive/backoff.ts';

/** Signals that a run was stopped, which is no fault. */
export class Stopped extends Error {
  override readonly name = 'Stopped';
}

const WAIT_MS_MAX = 60_000;

export class ChangeSignal {
  readonly clock: Clock;
  #stopped = false;
  #waiters = new Set<() => void>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  get stopped(): boolean {
    return this.#stopped;
  }

  fire(): void {
    const waiters = this.#waiters;
    this.#waiters = new Set();
    for (const wake of waiters) wake();
  }

  stop(): void {
    this.#stopped = true;
    this.fire();
  }

  async wait(timeoutMs: number = WAIT_MS_MAX): Promise<void> {
    this.check();
    await new Promise<void>((resolve) => {
      const wake = (): void => {
        timer.cancel();
        this.#waiters.delete(wake);
        resolve();
      };
      const timer = this.clock.after(Math.max(0, Math.min(timeoutMs, WAIT_MS_MAX)), wake);
      this.#waiters.add(wake);
    });
    this.check();
  }

  /** Waits for the whole time; only a stop ends it early. */
  async sleep(ms: number): Promise<void> {
    const untilMs = this.clock.monotonicMs() + ms;
    for (let leftMs = ms; leftMs > 0; leftMs = untilMs - this.clock.monotonicMs()) await this.wait(leftMs);
  }

  /** Lets other ready callbacks run. */
  async turn(): Promise<void> {
    await new Promise<void>((resolve) => this.clock.endOfTurn(resolve));
    this.check();
  }

  check(): void {
    if (this.#stopped) throw new Stopped('stopped');
  }
}

const RETRYABLE: ReadonlySet<string> = new Set([
  'OBJECT_STORE_UNREACHABLE',
  'OBJECT_STORE_REFUSED',
  'OBJECT_STORE_FULL',
]);

/** Returns true if the store may work later: its network, access rights or room may come back. */
export function isStoreTrouble(thrown: unknown): boolean {
  return thrown instanceof OperationalError && RETRYABLE.has(thrown.code);
}

/** Repeats operations while the store fails. Logs the first failure and the recovery. */
export class Retries {
  readonly #signal: ChangeSignal;
  readonly #logger: Logger;
  readonly #pauseMsMax: number;
  readonly #faults = new Map<symbol, string>();

  constructor(signal: ChangeSignal, logger: Logger, pauseMsMax = Infinity) {
    this.#pauseMsMax = pauseMsMax;
    this.#signal = signal;
    this.#logger = logger;
  }

  /** Reason why an operation is being repeated; empty: none is. */
  get fault(): string {
    return this.#faults.values().next().value ?? '';
  }

  /**
   * Runs `f` until the store works. Throws other errors. `what`: for log lines, such as "archiving log entries 1 to 7".
   */
  async run<T>(what: string, f: () => Promise<T>): Promise<T> {
    const own = Symbol(what);
    const sinceMs = this.#signal.clock.monotonicMs();
    try {
      for (let failures = 1; ; failures++) {
        try {
          const result = await f();
          if (failures > 1)
            this.#logger.info(
              { what, seconds: this.#secondsSince(sinceMs), failures: failures - 1 },
              'the object store works again',
            );
          return result;
        } catch (thrown) {
          if (!isStoreTrouble(thrown)) throw thrown;
          const reason = errorText(thrown);
          if (this.#faults.get(own) !== reason)
            this.#logger.warn(
              { what, reason },
              'an object store request failed; the node keeps serving, and the request is retried',
            );
          this.#faults.set(own, reason);
          this.#signal.fire();
          await this.#signal.sleep(Math.min(this.#pauseMsMax, backoffMs(failures)));
        }
      }
    } finally {
      this.#faults.delete(own);
    }
  }

  #secondsSince(ms: number): number {
    return Math.round((this.#signal.clock.monotonicMs() - ms) / 1000);
  }
}
