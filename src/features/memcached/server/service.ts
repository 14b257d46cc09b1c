// Runs memcached's port on a node, with the memory limit of its database.
import type { Config } from '../../../server/config/config.ts';
import type { MemoryLimit } from '../../../server/eviction.ts';
import type { ServerHost } from '../../../server/host.ts';
import type { Service } from '../../../server/service.ts';
import { MemcachedPort } from './port.ts';

/** Returns the limit of memcached-database. Keys record either the time or the frequency of their use. */
const cacheLimit = (config: Config): MemoryLimit => ({
  get maxmemory() {
    return config.values['memcached-maxmemory'];
  },
  get maxmemoryPolicy() {
    return config.maxmemoryPolicy.endsWith('lfu') ? 'allkeys-lfu' : 'allkeys-lru';
  },
  get maxmemorySamples() {
    return config.maxmemorySamples;
  },
  database: config.values['memcached-database'],
});

export function start(server: ServerHost): Service {
  const port = new MemcachedPort(server);
  return { protocol: port, memoryLimit: cacheLimit(server.options.config), tick: () => port.cron() };
}
