// Users and rules: the same arguments go to this node and to a live redis-server.
import { expect, onTestFinished, test } from 'vitest';
import { Users } from '../../src/commands/acl/users.ts';
import { loadParts } from '../../src/engine/machine/parts.ts';
import { besideBoth } from './beside-redis.ts';
import { AS_REDIS_8 } from './dialects.ts';
import { OneNode } from './one-node.ts';
import { parseReply } from './recorded-reply.ts';

const COMMANDS = [
  'acl',
  'acl nosuch',
  'acl whoami',
  'acl whoami x',
  'acl users',
  'acl list',
  'acl getuser',
  'acl getuser nobody',
  'acl getuser default',
  'acl cat nosuch',
  'acl cat a b',
  'acl setuser',
  'acl deluser',
  'acl deluser default',
  'acl deluser nobody',
  'acl genpass 0',
  'acl genpass x',
  'acl genpass 5000',
  'acl load',
  'acl save',
  'acl load x',
  'acl log',
  'acl log x',
  'acl log reset',
  'acl setuser a',
  'acl getuser a',
  'acl setuser a on >one #2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881 +get ~a* %R~b* &c*',
  'acl getuser a',
  'acl list',
  'acl setuser a %W~b* -@all +@read (+set ~d) ( %RW~e +get )',
  'acl list',
  'hello 3',
  'acl getuser a',
  'hello 2',
  'acl setuser a clearselectors resetpass nopass',
  'acl list',
  'acl setuser a +nosuch',
  'acl setuser a +@nosuch',
  'acl setuser a -nosuch',
  'acl setuser a +config|nosuch',
  'acl setuser a +config|get|x',
  'acl setuser a +get|',
  'acl setuser a nonsense',
  'acl setuser a #12',
  'acl setuser a !2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881',
  'acl setuser a (',
  'acl setuser a )',
  'acl setuser a (nonsense)',
  'acl setuser a ~* ~b',
  'acl setuser a &* &b',
  'acl setuser a reset on >x +@all -config|get ~a* &a',
  'acl list',
  'auth a wrong',
  'auth a x',
  'acl whoami',
  'get a1',
  'get b1',
  'set b1 1',
  'config get maxmemory',
  'config set nosuch 1',
  'publish a 1',
  'publish b 1',
  'subscribe b',
  'psubscribe a*',
  'eval return(redis.call("get","b")) 0',
  'eval return(redis.pcall("config","get","x")) 0',
  'eval return(redis.acl_check_cmd("get","b")) 0',
  'sort a1 by b*',
  'sort a1 get b*',
  'copy a1 b1',
  'mget a1 b1',
  'multi',
  'get b1',
  'exec',
  'acl dryrun a get b',
  'acl dryrun a set a1 1',
  'acl dryrun a config get x',
  'acl dryrun nobody get a',
  'acl dryrun a nosuch',
  'acl dryrun a set',
  'acl dryrun a publish b 1',
  'eval return(redis.pcall("publish","b","1")) 0',
  'acl setuser a -get',
  'get a1',
  'eval return(redis.pcall("get","a1")) 0',
  'hello 2 setname first auth a wrong',
  'client getname',
  'hello 2 auth default x nonsense',
  'acl whoami',
  'auth default x',
  'acl deluser a',
  'auth x',
  'auth a b c',
  'nonsense',
  'acl setuser default >x',
  'reset',
  'hello 2',
  'hello 2 auth default x',
];

const NEWER_COMMANDS = [
  'acl setuser b +get +@string -set -lpush -failover +arcount -@array +cluster|migration +failover|abort +vadd',
  'acl getuser b',
  'acl setuser c skip-sanitize-payload +@all +get (+@read +get -arget)',
  'acl list',
  'acl setuser b +arcoun',
  'acl setuser b -@arrays',
  'acl setuser b -failover|abort',
  'acl setuser b +cluster|migration|x',
  'acl setuser b reset +@blocking',
  'acl dryrun b wait 0 0',
];
const MODULE_CATEGORIES = ['bloom', 'cuckoo', 'cms', 'topk', 'tdigest', 'search', 'timeseries', 'json'];

const split = (line: string): string[] => line.split(' ');

/** A HELLO that fails changes nothing, whereas in Redis 7.0 each option takes effect as it is read. */
const isAsInRedis7 = (line: string): boolean => !/^hello 2 (?:setname first|auth default x nonsense)/.test(line);

besideBoth('ACL', [], (oracle, dialect) => {
  const isRedis8 = dialect === AS_REDIS_8;
  const connect = async (): Promise<(...args: string[]) => Promise<string>> => {
    const node = await OneNode.startAs(dialect);
    onTestFinished(() => node.stop());
    const client = node.connect();
    return async (...args) => (await client.wire([args]))[0]!;
  };

  test('replies and errors', async () => {
    const ask = await connect();
    const ours: string[] = [];
    const theirs: string[] = [];
    for (const line of isRedis8 ? [...COMMANDS, ...NEWER_COMMANDS] : COMMANDS.filter(isAsInRedis7)) {
      // A connection's number is each server's own.
      const shown = (reply: string): string =>
        `${line}: ${line.startsWith('hello') && !reply.startsWith('-') ? reply.slice(0, 2) : reply}`;
      ours.push(shown(await ask(...split(line))));
      theirs.push(shown(await oracle().one(...split(line))));
    }
    expect(ours).toEqual(theirs);
    if (!isRedis8) return;
    const withoutFigures = (log: string): unknown =>
      (parseReply(log) as string[][]).map((entry) => [
        entry.slice(0, 10),
        entry.filter((_, i) => i % 2 === 0),
        entry[13]!.replace(/=\S*/g, ''),
      ]);
    expect(withoutFigures(await ask('acl', 'log', '99'))).toEqual(
      withoutFigures(await oracle().one('acl', 'log', '99')),
    );
  });

  test('rules may name every command and category', async () => {
    const ask = await connect();
    const categories = parseReply(await oracle().one('acl', 'cat')) as string[];
    expect(parseReply(await ask('acl', 'cat'))).toEqual([
      ...categories,
      ...(isRedis8 ? MODULE_CATEGORIES : ['bloom', 'search', 'json']),
    ]);
    const commands = parseReply(await oracle().one('command', 'list')) as string[];
    const rules = [...commands, ...categories.map((name) => `@${name}`)].map((name) => `-${name}`);
    expect(await ask('acl', 'setuser', 'all', ...rules)).toBe('+OK\r\n');
  });
});

test.each([['%R~*', '%W~*'], ['(%RW~* ~b)'], ['(~a) +get)'], ['(~a))'], ['~a)', '(~b', '+get', ')']])(
  'a snapshot keeps %j %j as it is',
  (...rules) => {
    const users = new Users();
    users.set('alice', rules);
    const again = new Users();
    loadParts([again], users.save());
    expect(again.digestText).toBe(users.digestText);
    // Where one node has started from a snapshot, the next rule has to do the same on it.
    expect(again.set('alice', ['~c'])).toBe(users.set('alice', ['~c']));
    expect(again.digestText).toBe(users.digestText);
  },
);

test('neither rules nor users without end', () => {
  const users = new Users();
  const many = Array.from({ length: 10_000 }, (_, i) => `~key:${i}`);
  expect(users.set('alice', many)).toBe('ERR The rules of a user may have 64 KiB');
  expect(users.set('alice', many.slice(0, 5000))).toBeUndefined();
  expect(users.set('alice', many.slice(5000))).toBe('ERR The rules of a user may have 64 KiB');
  const lines = Array.from({ length: 16_384 }, (_, i) => ({ name: `user${i}`, rules: [] }));
  expect(users.replace(lines)).toBe('ERR there may be 16383 users');
  expect(users.all.map(({ name }) => name)).toEqual(['alice', 'default']);
  expect(users.replace(lines.slice(3))).toBeUndefined();
  expect([users.set('bob', []), users.set('carol', [])]).toEqual([undefined, 'ERR there may be 16383 users']);
});

test('a snapshot restores the same users, and nothing is kept where none was set', () => {
  const users = new Users();
  users.ownPassword = 'f'.repeat(64);
  expect([users.record, users.digestText]).toEqual([undefined, '']);
  users.set('alice', ['on', '>secret', '+@all', '-@dangerous', '+select|0', '%R~a*', '~b', '(+get', '&x', '~c)']);
  users.set('bob', []);
  users.delete('bob');
  const again = new Users();
  again.set('carol', ['on', 'nopass']);
  loadParts([again], users.save());
  expect(again.digestText).toBe(users.digestText);
  expect(again.all.map(({ name }) => name)).toEqual(['alice', 'default']);
  expect(again.find('alice')?.accepts('secret')).toBe(true);
  expect(users.digestText).not.toContain('f'.repeat(64));
});
