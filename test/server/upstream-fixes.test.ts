// Faults in a node's own work that Redis and Valkey have mended since 8.8.0 and 9.1.0. Those of the machine are in
// test/commands/upstream-fixes.test.ts.
import { describe, expect, test } from 'vitest';
import { Client } from '../commands/newer/both-roles.ts';
import { ManualNode } from './manual-node.ts';

/** Returns a free connection, and one in RESP3 of the user `u`, who has these rules. */
function withUser(...rules: string[]): { admin: Client; user: Client } {
  const node = ManualNode.leader();
  const [admin, user] = [new Client(node), new Client(node)];
  expect(admin.one('ACL', 'SETUSER', 'u', 'on', 'nopass', '+@all', ...rules)).toBe('+OK\r\n');
  user.one('HELLO', 3, 'AUTH', 'u', 'x');
  return { admin, user };
}

test('CONFIG GET shows the classes of events that A does not stand for (redis#16142)', () => {
  const client = new Client(ManualNode.leader());
  client.one('CONFIG', 'SET', 'notify-keyspace-events', 'KEAnoc');
  expect(client.one('CONFIG', 'GET', 'notify-keyspace-events')).toContain('\r\nAnocKE\r\n');
});

test('BCAST names only the keys that the user may read (redis#15371)', () => {
  const { admin, user } = withUser('~own*', '%W~written*', '(+get %R~read*)');
  admin.one('HELLO', 3);
  for (const client of [admin, user]) client.one('CLIENT', 'TRACKING', 'ON', 'BCAST');
  const keysIn = (pushes: string): string[] => pushes.match(/[a-z]+:\d/g) ?? [];
  const all = ['own:1', 'secret:1', 'written:1', 'read:1'];
  expect(keysIn(admin.one('MSET', ...all.flatMap((key) => [key, 'v'])))).toEqual(all);
  expect(keysIn(user.socket.take())).toEqual(['own:1', 'read:1']);
  admin.one('SET', 'secret:2', 'v');
  expect(user.socket.take()).toBe('');
});

describe.each([
  ['SUBSCRIBE', 'news'],
  ['SSUBSCRIBE', 'news'],
  ['PSUBSCRIBE', 'n*'],
])('after %s, a login as another user (redis#15468)', (command, name) => {
  function subscribed(rule: string): { admin: Client; user: Client } {
    const { admin, user } = withUser('&n*');
    admin.one('ACL', 'SETUSER', 'other', 'on', 'nopass', '+@all', rule);
    expect(user.one(command, name)).toContain(command.toLowerCase());
    return { admin, user };
  }

  test('is refused if that user may not have the subscription, which its owner can still lose', () => {
    const { admin, user } = subscribed('&sports');
    expect(user.one('AUTH', 'other', 'x')).toMatch(/^-NOPERM .* unsubscribe first/);
    expect(user.one('HELLO', 3, 'AUTH', 'other', 'x')).toMatch(/^-NOPERM /);
    admin.one('ACL', 'SETUSER', 'u', 'resetchannels');
    expect(user.socket.closing).toBe(true);
  });

  test('takes the subscription over otherwise', () => {
    const { admin, user } = subscribed('&n*');
    expect(user.one('AUTH', 'other', 'x')).toBe('+OK\r\n');
    admin.one('ACL', 'SETUSER', 'other', 'resetchannels');
    expect(user.socket.closing).toBe(true);
  });
});

test('ACL LOG names the database that COPY was refused (valkey#3888)', () => {
  const { admin, user } = withUser('~*', 'db=0');
  expect(user.one('COPY', 'a', 'b', 'REPLACE', 'DB', 3)).toMatch(/^-NOPERM/);
  expect(admin.one('ACL', 'LOG', 1)).toContain('object\r\n$1\r\n3\r\n');
});

test('COMMAND INFO has an array of subcommands even if there are none (valkey#3939)', () => {
  expect(withUser().user.one('COMMAND', 'INFO', 'ping').slice(-4)).toBe('*0\r\n');
});
