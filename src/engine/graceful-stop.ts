// Clean stop of the engine: takes what clients have sent, then nothing more; hands leadership over; and stops consensus
// once every write has its outcome, and the caller needs the log no more.
//
// What must hold: a write that this node took is answered with its outcome before the node is gone. shutdown-timeout
// limits the whole stop, outside this file.
import type { Clock } from '../base/interfaces/clock.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { ConsensusRequests } from './consensus-requests.ts';
import type { EngineOptions } from './engine-options.ts';
import type { Outbox } from './outbox.ts';

/** Time after the request to stop in which writes that clients had sent still arrive. */
const LAST_ORDERS_MS = 50;
/** Interval between checks whether all writes are settled. */
const POLL_MS = 5;

export interface Leader {
  readonly isLeader: boolean;
  readonly requests: Pick<ConsensusRequests, 'transfer'>;
}

export class GracefulStop {
  readonly #clock: Clock;
  readonly #host: Pick<EngineOptions['host'], 'flush'>;
  readonly #outbox: Outbox;
  readonly #logger: Logger;
  readonly #engine: Leader;
  readonly #isSettled: () => boolean;
  hasBegun = false;
  /** True once no more writes are taken. A client that sends one is disconnected. */
  refusesWrites = false;
  /** Called just before consensus stops. It can still send to the other members. */
  beforeEnd = (): void => undefined;

  /** Creates the stop. `isSettled` returns true when no client waits for a write. */
  constructor(
    { clock, host, logger }: Pick<EngineOptions, 'clock' | 'host' | 'logger'>,
    outbox: Outbox,
    engine: Leader,
    isSettled: () => boolean,
  ) {
    this.#clock = clock;
    this.#host = host;
    this.#outbox = outbox;
    this.#logger = logger;
    this.#engine = engine;
    this.#isSettled = isSettled;
  }

  /** `settled` is called once every write has its outcome. Consensus runs on until it calls back. */
  begin(settled = (done: () => void): void => done()): void {
    if (this.hasBegun) return;
    this.hasBegun = true;
    this.#host.flush();
    this.#clock.after(LAST_ORDERS_MS, () => {
      this.refusesWrites = true;
      if (!this.#engine.isLeader) return this.#settle(settled);
      this.#logger.info({}, 'transferring leadership before stopping');
      // The stop continues even if the transfer fails.
      this.#engine.requests.transfer(0, () => this.#settle(settled));
    });
  }

  #settle(settled: (done: () => void) => void): void {
    if (!this.#isSettled()) return void this.#clock.after(POLL_MS, () => this.#settle(settled));
    settled(() => {
      this.beforeEnd();
      this.#outbox.send({ type: 'shutdown' });
    });
  }
}
