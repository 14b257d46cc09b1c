// Carries out SHUTDOWN at the end of the turn, so that a SHUTDOWN ABORT that was sent along with it still cancels it.
import type { ShutdownApi } from '../commands/api.ts';
import type { ServerOptions } from './host.ts';

export class Shutdown implements ShutdownApi {
  readonly #options: Pick<ServerOptions, 'clock' | 'onShutdown'>;
  /** Callbacks of the clients that asked; empty if no shutdown is pending. */
  #onAbort: (() => void)[] = [];

  constructor(options: Pick<ServerOptions, 'clock' | 'onShutdown'>) {
    this.#options = options;
  }

  request(aborted: () => void): void {
    if (this.#onAbort.push(aborted) > 1) return;
    this.#options.clock.after(0, () => {
      if (this.#onAbort.length > 0) this.#options.onShutdown();
    });
  }

  abort(): boolean {
    const callbacks = this.#onAbort.splice(0);
    for (const aborted of callbacks) aborted();
    return callbacks.length > 0;
  }
}
