// Directives for clients that speak memcached.
import { DATABASES_MAX } from '../../base/limits.ts';
import { int, memory, text } from '../../server/config/config-kinds.ts';

export const memcachedDirectives = {
  'memcached-port': int(0, 0, 65535, {
    group: 'clients',
    docs: 'A port for clients that speak memcached, usually 11211; 0: none. Equally far from port on every node.',
  }),
  'memcached-database': int(15, 0, DATABASES_MAX - 1, {
    group: 'clients',
    docs: 'The database of those clients. Their flush_all empties it. The same on every node.',
  }),
  'memcached-user': text('', {
    group: 'clients',
    docs:
      'The user of those clients until they log in. Whoever reaches memcached-port gets its rights, without a ' +
      'password. Empty: the user default, and a login if that has a password.',
  }),
  'memcached-maxmemory': memory(0, 0, Number.MAX_SAFE_INTEGER, {
    group: 'clients',
    runtime: true,
    docs:
      'Memory for the keys of memcached-database, above which its least recently used keys are evicted, and no ' +
      'others; 0: no limit. The same on every node.',
  }),
};
