// Logs when the machine version of the log rises, and when a leader keeps it too low for this node to serve.
import type { ServerHost } from './host.ts';

export class VersionNews {
  readonly #server: Pick<ServerHost, 'engine' | 'log'>;
  /** Version when this node had last caught up. A replay passes through old raises, which are no news. */
  #version: number | undefined;
  #reason: string | undefined;

  constructor(server: Pick<ServerHost, 'engine' | 'log'>) {
    this.#server = server;
  }

  cron(): void {
    const { engine, log } = this.#server;
    if (engine.lacksState) return;
    const [from, to, reason] = [this.#version, engine.machine.version, engine.whyUnraised];
    if (from !== undefined && from !== to)
      log.info({ from, to }, 'the machine version has risen: a release that cannot run it can no longer open the data');
    if (reason !== undefined && reason !== this.#reason)
      log.error({ reason }, 'this node serves no data, since they are too old');
    [this.#version, this.#reason] = [to, reason];
  }
}
