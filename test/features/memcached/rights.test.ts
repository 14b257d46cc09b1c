// Rights and logins of memcached's clients, and rights to commands that do the work of others.
import { describe, expect, test } from 'vitest';
import { aclCategoriesOf } from '../../../src/commands/acl/categories.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { ManualNode } from '../../server/manual-node.ts';
import { CacheNode, Client } from './cache-node.ts';
import { packet, responses } from './packets.ts';

const table = DEFINITION.table;
const set = (key: string, value: string, tail = ''): string[] => [`set ${key} 0 0 ${value.length}${tail}`, value];

/** Returns clients of both ports, logged in as a user with these rules. */
function withUser(rules: string): { one: CacheNode; cache: Client; redis: Client } {
  const one = new CacheNode();
  one.cache.ask(...set('k', '5'));
  expect(one.redis.ask(`ACL SETUSER app on >pw ~* ${rules}`, 'ACL SETUSER default resetpass >root')).toBe('+OK | +OK');
  const [cache, redis] = [one.connect(), new Client(one.node)];
  expect([cache.ask(...set('auth', 'app pw')), redis.ask('AUTH app pw')]).toEqual(['STORED', '+OK']);
  return { one, cache, redis };
}

describe('a command needs the right to what it does', () => {
  test.each([
    ['+@write -flushdb -flushall', ['flush_all 1'], 'flushdb'],
    ['+memcached', ['flush_all 1'], 'flushdb'],
    ['+@all -del', ['delete k'], 'del'],
    ['+memcached -del', ['md k I'], 'del'],
    ['+@all -get', ['get k'], 'get'],
    ['+@all -get', ['gat 10 k'], 'get'],
    ['+@all -expire', ['touch k 10'], 'expire'],
    ['+@all -set', set('k', '6'), 'set'],
    ['+@all -set', ['mg new N30'], 'set'],
    ['+@all -append', ['prepend k 0 0 1', 'x'], 'append'],
    ['+@all -incrby', ['incr k 1'], 'incrby'],
    ['+@all -decr', ['ma k MD'], 'decr'],
    ['+@all -info', ['stats'], 'info'],
    ['+@all -config', ['stats reset'], 'config|resetstat'],
    ['+@read +@write -@dangerous', ['stats reset'], 'memcached|resetstat'],
    ['-@all', ['stats reset'], 'memcached|resetstat'],
    ['-@all', ['stats'], 'memcached|stats'],
  ])('%s refuses %s', (rules, lines, command) => {
    const { one, cache } = withUser(rules);
    expect(cache.ask(...lines)).toBe(`CLIENT_ERROR NOPERM User app has no permissions to run the '${command}' command`);
    if (command === 'flushdb') one.pass(2000);
    expect(one.redis.ask('GET k', 'TTL k', 'DBSIZE')).toBe('$1 | 5 | :-1 | :1');
    expect(one.cache.ask('stats')).toContain('STAT total_connections 2 |');
  });

  test.each(['+memcached', '+@read +@write -@dangerous', '+@all -del +@keyspace', '+@all -append -decr'])(
    '%s serves a cache',
    (rules) => {
      const { cache } = withUser(rules);
      expect(cache.ask(...set('k', '1'), 'incr k 1', 'touch k 9', 'mg k v', 'delete k', 'stats')).toMatch(
        /^STORED \| 2 \| TOUCHED \| VA 1 \| 2 \| DELETED \| STAT .* END$/,
      );
    },
  );

  test('the binary protocol guards stats reset too', () => {
    const cache = withUser('+@read').one.connect();
    const login = packet(0x21, { key: 'PLAIN', value: '\0app\0pw' });
    expect(responses(cache.send(login + packet(0x10, { key: 'reset' })))).toMatchObject([
      { status: 0 },
      { status: 0x20 },
    ]);
  });

  test.each([
    ['+@all -flushall', 'HOLDFAST FOLLOW 127.0.0.1:1 FLUSH', "run the 'flushall' command"],
    ['+@all db=0', 'HOLDFAST FOLLOW 127.0.0.1:1 TLS FLUSH', 'access database'],
    ['+@all -acl', 'HOLDFAST FOLLOW 127.0.0.1:1', "run the 'acl|setuser' command"],
    ['+@all -psync', 'HOLDFAST PULL COPY', "run the 'psync' command"],
    ['+@all -restore', 'HOLDFAST RECEIVE a b 1 1 KEYS', "run the 'restore' command"],
    ['+@all -hset', 'HOLDFAST PART k id 0 HSET f v', "run the 'hset' command"],
    ['+@all -del', 'HOLDFAST INSTALL k id 1 -1', "run the 'del' command"],
    ['+@all -@write', 'HOLDFAST INSTALL k id 1 -1', "run the 'holdfast|install' command"],
    ['+@all -del', 'HOLDFAST ONCE 1-a DEL k', "run the 'del' command"],
  ])('%s forbids %s', (rules, command, why) => {
    expect(withUser(rules).one.redis.ask(`ACL DRYRUN app ${command}`)).toContain(why);
  });

  test('ACL LIST in the forms of Redis 7 keeps a rule that only forbids a request of memcached', () => {
    const { redis } = withUser('-del +memcached -hset').one;
    redis.ask('CONFIG SET reply-forms redis-7');
    expect(redis.ask('ACL LIST')).toContain(' -@all -del +memcached |');
  });

  test('apply judges again', () => {
    const { one, redis } = withUser('+@all');
    redis.ask('SELECT 15');
    one.redis.socket.send('ACL SETUSER app -flushdb');
    expect(redis.ask('MEMCACHED FLUSH 1')).toMatch(/^-NOPERM .*'flushdb'/);
  });

  test('MEMCACHED FLUSH stays in memcached-database, also without the port', () => {
    const node = ManualNode.leader();
    const client = new Client(node);
    expect(client.ask('SET k v', 'MEMCACHED FLUSH 1')).toBe(
      '+OK | -ERR MEMCACHED FLUSH is only for memcached-database, which is 15',
    );
    node.clock.pass(2000);
    expect(client.ask('DBSIZE', 'GET k')).toBe(':1 | $1 | v');
  });

  test('a delayed flush_all is no change of users in the audit log', () => {
    const one = new CacheNode('--audit-log', 'audit');
    expect([one.cache.ask('flush_all 60'), one.redis.ask('ACL SETUSER app')]).toEqual(['OK', '+OK']);
    expect(one.node.audited.filter((line) => 'command' in line)).toMatchObject([{ command: 'ACL SETUSER' }]);
  });

  test('each command that ordinary users may run on data under a name of ours says whose work it does', () => {
    const specs = table.specs.flatMap((spec) => spec.subcommands ?? [spec]);
    const silent = specs.filter(
      ({ actsAs, class: kind, flags, group }) =>
        ['memcached', 'holdfast'].includes(group) && kind !== 'session' && !flags.includes('admin') && !actsAs,
    );
    // The change stream is limited by the user's key patterns instead.
    expect(silent.map((spec) => table.fullName(spec))).toEqual(['holdfast|changes']);
    const writes = specs.filter(({ flags }) => flags.includes('write') && !flags.includes('admin'));
    expect(writes.filter((spec) => !aclCategoriesOf(spec).includes('write')).map(({ name }) => name)).toEqual([]);
    const named = specs.flatMap(({ actsAs }) => Object.keys(actsAs ?? {}));
    expect(named.filter((name) => table.lookupName(name) === undefined)).toEqual([]);
  });
});

describe('neither passwords nor values go astray', () => {
  test('the value of a set before the login is in no log', () => {
    const one = new CacheNode('--requirepass', 'root', '--audit-log', 'audit');
    expect(one.cache.ask(...set('card', '4111-1111 12/29'), ...set('auth', 'default wrong'))).toBe(
      'CLIENT_ERROR authentication failure | CLIENT_ERROR authentication failure',
    );
    expect(one.node.audited).toMatchObject([{ user: '(unknown)' }, { user: 'default' }]);
    const log = one.redis.ask('AUTH root', 'ACL LOG');
    expect(log).toContain('(unknown)');
    expect(log + JSON.stringify(one.node.audited)).not.toContain('4111');
  });

  test('with an open default user, a login logs in, and is neither stored nor shown', () => {
    const one = new CacheNode();
    one.redis.ask('ACL SETUSER app on >s3cret ~app:* +@all');
    const monitor = new Client(one.node);
    monitor.ask('MONITOR');
    expect(one.cache.ask('version', ...set('x', 'app s3cret-old'), ...set('x', 'app s3cret'), 'get other')).toMatch(
      /^VERSION \S+ \| CLIENT_ERROR authentication failure \| STORED \| CLIENT_ERROR NOPERM /,
    );
    expect(one.connect().ask(...set('x', 'app s3cret', ' noreply'), 'get other')).toMatch(/^CLIENT_ERROR NOPERM /);
    expect(one.connect().ask(...set('auth', 'default s3cret'))).toBe('STORED');
    expect(one.redis.ask('DBSIZE')).toBe(':0');
    const shown = monitor.send('');
    expect(shown).toContain('"AUTH"');
    expect(shown).not.toContain('s3cret');
  });

  test('the login of a user that does not exist is refused, and its password is not stored', () => {
    const one = new CacheNode();
    expect(one.cache.ask(...set('auth', 'typo s3cret'), 'get auth')).toBe('CLIENT_ERROR authentication failure | END');
    expect(one.cache.ask('set auth 0 60 8', 'Bearer x', 'get auth')).toBe('STORED | VALUE auth 0 8 | Bearer x | END');
  });

  test.each([
    [set('k', 'hello world')],
    [set('k', 'default value')],
    [set('k', 'app started', ' noreply')],
    [['set k 0 60 11', 'app started']],
    [[...set('first', '1'), ...set('k', 'app started')]],
    [[...set('auth', 'app s3cret'), ...set('k', 'app started')]],
  ])('a value is stored: %j', (lines) => {
    const one = new CacheNode();
    one.redis.ask('ACL SETUSER app on >s3cret ~* +@all');
    one.cache.ask(...lines);
    expect(one.redis.ask('GET k')).toContain(lines.at(-1));
  });
});

describe('memcached-user', () => {
  test('gives clients without a login its rights, on this port only, and leaves them the login', () => {
    const one = new CacheNode('--memcached-user', 'cache', '--requirepass', 'root');
    one.redis.ask('AUTH root', 'ACL SETUSER cache on ~c:* db=15 +@read +@write -@dangerous');
    expect(one.cache.ask('ms c:1 1', 'x', 'mg c:1 v', 'mg other v')).toMatch(
      /^HD \| VA 1 \| x \| CLIENT_ERROR NOPERM /,
    );
    expect(responses(one.connect().send(packet(0, { key: 'c:1' })))).toMatchObject([{ status: 0, value: 'x' }]);
    expect(one.connect().ask(...set('auth', 'default root'), 'mg other v')).toBe('STORED | EN');
    expect(new Client(one.node).ask('GET c:1', 'AUTH cache x')).toMatch(/^-NOAUTH .* \| -WRONGPASS /);
  });

  test('never falls back to an open default user', () => {
    const one = new CacheNode('--memcached-user', 'cache');
    const refused = 'CLIENT_ERROR NOPERM the user named by memcached-user is disabled or does not exist';
    expect(one.cache.ask(...set('k', '1'), 'get k')).toBe(`${refused} | ${refused}`);
    expect(one.cache.ask('stats reset')).toMatch(/^CLIENT_ERROR NOPERM /);
    one.redis.ask('ACL SETUSER cache on ~* +@all');
    expect(one.cache.ask(...set('k', '1'))).toBe('STORED');
    one.redis.ask('ACL SETUSER cache off');
    expect(one.cache.ask('get k')).toBe(refused);
  });
});
