// Users and rules: the same words go to this node and to a live redis-server.
import { expect, test } from 'vitest';
import { Users } from '../../src/commands/acl/users.ts';
import { loadParts } from '../../src/engine/machine/parts.ts';
import { ManualNode } from '../server/manual-node.ts';
import { besideRedis } from './beside-redis.ts';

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
  'acl cat',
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
  'acl setuser a -get',
  'get a1',
  'auth default x',
  'acl deluser a',
  'auth x',
  'auth a b c',
];

const split = (line: string): string[] => line.split(' ');

besideRedis('ACL', [], (oracle) => {
  test('replies and errors', async () => {
    const node = ManualNode.leader('--port', '6379');
    const client = node.connect();
    const ours: string[] = [];
    const theirs: string[] = [];
    for (const line of COMMANDS) {
      client.send(line);
      node.commitAll();
      // A connection's number is each server's own.
      const shown = (reply: string): string => `${line}: ${line.startsWith('hello') ? reply.slice(0, 2) : reply}`;
      ours.push(shown(client.take()));
      const reply = await oracle().one(...split(line));
      // Redis 8 has one more category, at the end.
      theirs.push(shown(line === 'acl cat' ? `${reply.replace('*21', '*22')}$5\r\nbloom\r\n` : reply));
    }
    expect(ours).toEqual(theirs);
    expect(node.threw).toEqual([]);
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
