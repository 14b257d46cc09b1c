// List of nodes for ElastiCache's auto discovery, with the IP addresses of members that are known by name.
//
// What must hold: the version rises whenever the list changes, since clients look at the list only then.
import { addressOf, hostSeenAt } from '../../../base/endpoint.ts';
import { errorText } from '../../../base/errors.ts';
import { clientPortOf } from '../../../server/config/directives.ts';
import type { ServerHost } from '../../../server/host.ts';

type Host = Pick<ServerHost, 'engine' | 'group' | 'log' | 'options'>;

/** Time between look-ups of a name. A container gets another address with each start. */
export const LOOK_UP_MS = 5000;

const isIpv4 = (host: string): boolean => /^[\d.]+$/.test(host);
const isName = (host: string): boolean => !isIpv4(host) && !host.includes(':');

export class Discovery {
  readonly #server: Host;
  /** Last known address of each name. */
  readonly #addresses = new Map<string, string>();
  /** Names whose look-up has not ended. */
  readonly #pending = new Set<string>();
  #dueMs = 0;
  /** Last version that was given out, and the configuration and addresses that it stands for. */
  #shown = { version: 0, of: '' };

  constructor(server: Host) {
    this.#server = server;
  }

  /**
   * Lists the voters with data in the newest configuration, whether they are up or not. A member's memcached port is as
   * far from its client port as this node's.
   */
  text(localAddr: string): string {
    const { group, options } = this.#server;
    const { values } = options.config;
    const distance = values['memcached-port'] - clientPortOf(values);
    const reached = addressOf(localAddr);
    const voters = group.status().members.filter(({ role, hasData }) => hasData && role !== 'learner');
    const nodes = voters.map(({ host, clientPort }) => {
      const shown = hostSeenAt(host, reached.host);
      return `${shown}|${this.#addresses.get(shown) ?? shown}|${clientPort + distance}`;
    });
    return `${this.#version(voters.map(({ host }) => host).filter(isName))}\n${nodes.join(' ')}\n`;
  }

  /** A new address has no log entry. The applied index stands in, since it also rises across nodes and restarts. */
  #version(names: readonly string[]): number {
    const { appliedIndex, configuration } = this.#server.engine.machine;
    const index = Math.max(1, configuration?.index ?? 0);
    const of = `${index} ${names.map((name) => this.#addresses.get(name) ?? name).join()}`;
    if (of !== this.#shown.of)
      this.#shown = { version: Math.max(this.#shown.version + 1, names.length > 0 ? appliedIndex : index), of };
    return this.#shown.version;
  }

  /** Looks the names up in the background, so that no reply waits for a name server. */
  cron(): void {
    const { group, options } = this.#server;
    const nowMs = options.clock.monotonicMs();
    if (nowMs < this.#dueMs) return;
    this.#dueMs = nowMs + LOOK_UP_MS;
    const names = group.status().members.flatMap(({ host, hasData }) => (hasData && isName(host) ? [host] : []));
    for (const name of this.#addresses.keys()) if (!names.includes(name)) this.#addresses.delete(name);
    for (const name of names) if (!this.#pending.has(name)) void this.#lookUp(name);
  }

  async #lookUp(name: string): Promise<void> {
    const { log, options } = this.#server;
    this.#pending.add(name);
    try {
      // Name servers rotate their answers, which is no change.
      const all = ((await options.lookUp?.(name)) ?? []).toSorted();
      const address = all.find(isIpv4) ?? all[0];
      if (address !== undefined) this.#addresses.set(name, address);
    } catch (thrown) {
      log.debug({ name, error: errorText(thrown) }, "a member's name was not resolved for auto discovery; will retry");
    } finally {
      this.#pending.delete(name);
    }
  }
}
