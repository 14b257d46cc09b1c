// A port for memcached's clients. Each of their requests becomes one MEMCACHED command.
import type { Config } from '../../server/config/config.ts';
import type { MemoryLimit } from '../../server/eviction.ts';
import type { Feature } from '../../server/host.ts';
import { memcachedCommand } from './machine/commands.ts';
import { MemcachedPort } from './server/port.ts';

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

export const memcached: Feature = {
  commands: [memcachedCommand],
  start: (server) => {
    const port = new MemcachedPort(server);
    return { protocol: port, memoryLimit: cacheLimit(server.options.config), tick: () => port.cron() };
  },
};
