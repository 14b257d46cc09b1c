// Directives for clients that speak memcached.
import { DATABASES_MAX } from '../../base/limits.ts';
import { type DirectiveRules, int, memory, text, type ValuesOf } from '../../server/config/config-kinds.ts';
import { type CoreValues, peerPortOf } from '../../server/config/core-directives.ts';

const DEFAULT_DATABASE = 15;

export const memcachedDirectives = {
  'memcached-port': int(0, 0, 65535, {
    group: 'clients',
    scope: 'compared',
    docs: 'A port for clients that speak memcached, usually 11211; 0: none. Equally far from port on every node.',
  }),
  'memcached-database': int(DEFAULT_DATABASE, 0, DATABASES_MAX - 1, {
    group: 'clients',
    scope: 'replicated',
    runtime: true,
    docs: 'The database of those clients. Their flush_all empties it.',
  }),
  'memcached-user': text('', {
    group: 'clients',
    scope: 'compared',
    docs:
      'The user of those clients until they log in. Whoever reaches memcached-port gets its rights, without a ' +
      'password. Empty: the user default, and a login if that has a password.',
  }),
  'memcached-maxmemory': memory(0, 0, Number.MAX_SAFE_INTEGER, {
    group: 'clients',
    scope: 'replicated',
    runtime: true,
    docs:
      'Memory for the keys of memcached-database, above which its least recently used keys are evicted, and no ' +
      'others; 0: no limit.',
  }),
};

export const memcachedRules: DirectiveRules<CoreValues & ValuesOf<typeof memcachedDirectives> & { shard: string }> = {
  *mistakes(values) {
    const { 'memcached-port': port, 'memcached-database': database, databases } = values;
    // Without a port, the value still reaches the members that have one. Only the default may be too high then.
    if (database >= databases && (port !== 0 || database !== DEFAULT_DATABASE))
      yield {
        directive: 'memcached-database',
        problem: `${database} does not exist: expected less than databases (${databases})`,
      };
    if (port === 0) return;
    const others = [values.port, values['tls-port'], values['sentinel-port'], values['http-port'], peerPortOf(values)];
    if (others.includes(port))
      yield {
        directive: 'memcached-port',
        problem: `${port} is also port, tls-port, sentinel-port, http-port or peer-port`,
      };
    if (values.shard !== '')
      yield {
        directive: 'memcached-port',
        problem: "a shard has none: memcached's clients cannot follow a slot to another shard",
      };
  },
};
