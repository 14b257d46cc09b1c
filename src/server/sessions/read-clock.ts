// Gives TIME to commands that bypass the log: TIME itself, read-only scripts, and transactions that only read. The
// milliseconds are log time as this node reckons it, and the microseconds come from the monotonic clock.
//
// What must hold: each time is above the last one on this node, and above that of every record which it has applied.
import type { CommandClock, TimedCommand } from '../../commands/record-clock.ts';
import type { ServerHost } from '../host.ts';

type Host = Pick<ServerHost, 'engine' | 'monotonicMs'>;

export class ReadClock implements CommandClock {
  readonly #server: Host;
  lastUs = 0;
  /** Monotonic time of `lastUs`. */
  #lastAtUs = 0;
  /**
   * True while a command runs whose connection has later writes under way. They may have their log time already, so the
   * command gets the earliest time that it may, and does not seem to come after them.
   */
  isBeforeWrites = false;

  constructor(server: Host) {
    this.#server = server;
  }

  nowUs({ nowMs }: TimedCommand): number {
    const { logClock, machine } = this.#server.engine;
    const monotonicMs = this.#server.monotonicMs();
    const atUs = Math.floor(monotonicMs * 1000);
    const passedUs = atUs - this.#lastAtUs;
    const wholeUs = Math.max(nowMs, logClock.nowMs(monotonicMs)) * 1000;
    const exactUs = Math.min(Math.max(this.lastUs + passedUs, wholeUs), wholeUs + 999);
    // After the wall clock was set back, TIME runs at half speed until that has caught up. It must not stand still,
    // since clients wait for it to pass their deadlines.
    const slowedUs = this.lastUs + Math.max(1, Math.floor(passedUs / 2));
    this.#lastAtUs = atUs;
    const ownUs = this.isBeforeWrites ? Math.max(nowMs * 1000, this.lastUs + 1) : Math.max(exactUs, slowedUs);
    return (this.lastUs = Math.max(ownUs, machine.clock.lastUs + 1));
  }
}
