// Runs memcached's port on a node, with the memory limit of its database.
import type { Config } from '../../../server/config/config.ts';
import type { MemoryLimit } from '../../../server/eviction.ts';
import type { ServerHost } from '../../../server/host.ts';
import type { Service } from '../../../server/service.ts';
import { MemcachedPort } from './port.ts';

/** Limit of memcached-database. Keys record either the time or the frequency of their use. */
class CacheLimit implements MemoryLimit {
  readonly #config: Config;

  constructor(config: Config) {
    this.#config = config;
  }

  get database(): number {
    return this.#config.joint('memcached-database');
  }

  get maxmemory(): number {
    return this.#config.joint('memcached-maxmemory');
  }

  get maxmemoryPolicy(): string {
    return this.#config.maxmemoryPolicy.endsWith('lfu') ? 'allkeys-lfu' : 'allkeys-lru';
  }

  get maxmemorySamples(): number {
    return this.#config.maxmemorySamples;
  }
}

export function start(server: ServerHost): Service {
  const port = new MemcachedPort(server);
  return { protocol: port, memoryLimit: new CacheLimit(server.options.config), tick: () => port.cron() };
}
