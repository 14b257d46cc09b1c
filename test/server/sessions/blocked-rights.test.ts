// Blocked commands whose user changes while they wait.
import { afterEach, describe, expect, test } from 'vitest';
import { Errors } from '../../../src/commands/errors.ts';
import { ManualNode, type ManualSocket } from '../manual-node.ts';
import { MemoryFiles } from '../memory-files.ts';

const OK = '+OK\r\n';
const FORBIDDEN = `-${Errors.waitForbidden}\r\n`;
const ALL = 'on nopass ~* &* +@all';

afterEach(() => void (ManualNode.files = undefined));

function run(node: ManualNode, command: string, client: ManualSocket = node.connect()): string {
  client.send(command);
  while (node.commitAll().length > 0);
  return client.take();
}

/** Returns a leader with the users ann and bob, who may do everything, and its aclfile's store. */
function cluster(): [ManualNode, MemoryFiles] {
  const files = new MemoryFiles({ '/users': `user ann ${ALL}\nuser bob ${ALL}\n` });
  ManualNode.files = files;
  const node = ManualNode.leader('--aclfile', '/users', '--reply-forms', 'redis-8');
  node.clock.pass(200);
  node.commitAll();
  expect(run(node, 'CONFIG SET reply-forms redis-8')).toBe(OK);
  expect(run(node, 'XGROUP CREATE s g $ MKSTREAM')).toBe(OK);
  return [node, files];
}

function blocked(node: ManualNode, user: string, command: string): ManualSocket {
  const client = node.connect();
  expect([run(node, `AUTH ${user} x`, client), run(node, command, client)]).toEqual([OK, '']);
  return client;
}

describe.each([
  ['BLPOP k 0', 'RPUSH k secret'],
  ['BLMOVE k to LEFT LEFT 0', 'RPUSH k secret'],
  ['BZPOPMIN k 0', 'ZADD k 1 secret'],
  ['XREADGROUP GROUP g c BLOCK 0 STREAMS s >', 'XADD s * f secret'],
  ['XREAD BLOCK 0 STREAMS s $', 'XADD s * f secret'],
])('%s', (command, write) => {
  test.each(['resetkeys ~other', '-@blocking'])("ends after %s, and leaves the data to another user's", (rules) => {
    const [node] = cluster();
    const [ann, bob] = [blocked(node, 'ann', command), blocked(node, 'bob', command)];
    expect(run(node, `ACL SETUSER ann ${rules}`)).toBe(OK);
    run(node, write);
    expect(ann.take()).toBe(FORBIDDEN);
    expect(bob.take()).toContain('secret');
    expect(run(node, 'PING', ann)).toBe('+PONG\r\n');
    expect(run(node, 'ACL LOG')).toContain('ann');
  });

  test('ends after an ACL LOAD that takes the right away', () => {
    const [node, files] = cluster();
    const ann = blocked(node, 'ann', command);
    files.contents.set('/users', 'user ann on nopass ~other +@all\n');
    expect(run(node, 'ACL LOAD')).toBe(OK);
    run(node, write);
    expect(ann.take()).toBe(FORBIDDEN);
  });

  test('waits on if a transaction takes the right away and gives it back', () => {
    const [node] = cluster();
    const [ann, admin] = [blocked(node, 'ann', command), node.connect()];
    for (const each of ['MULTI', 'ACL SETUSER ann resetkeys', 'ACL SETUSER ann ~*']) run(node, each, admin);
    expect(run(node, 'EXEC', admin)).toBe(`*2\r\n${OK}${OK}`);
    run(node, write);
    expect(ann.take()).toContain('secret');
  });

  test('waits on if the new rules allow it', () => {
    const [node] = cluster();
    const ann = blocked(node, 'ann', command);
    expect(run(node, 'ACL SETUSER ann resetkeys ~k ~to ~s -flushall')).toBe(OK);
    run(node, write);
    expect(ann.take()).toContain('secret');
  });
});

test('a blocked move ends when only its destination is forbidden', () => {
  const [node] = cluster();
  const ann = blocked(node, 'ann', 'BLMOVE k to LEFT LEFT 0');
  expect(run(node, 'ACL SETUSER ann resetkeys ~k')).toBe(OK);
  run(node, 'RPUSH k 1');
  expect([ann.take(), run(node, 'LLEN k'), run(node, 'EXISTS to')]).toEqual([FORBIDDEN, ':1\r\n', ':0\r\n']);
});

test.each(['BLPOP k 0', 'XREAD BLOCK 0 STREAMS k $'])('%s is judged in the database in which it waits', (command) => {
  const [node] = cluster();
  const [first, second] = [blocked(node, 'ann', command), node.connect()];
  for (const each of ['AUTH ann x', 'SELECT 1']) expect(run(node, each, second)).toBe(OK);
  expect(run(node, command, second)).toBe('');
  expect(run(node, 'ACL SETUSER ann db=0')).toBe(OK);
  expect([first.take(), second.take()]).toEqual(['', FORBIDDEN]);
});

test('a blocked read gets no entry that is written together with the loss of its right', () => {
  const [node] = cluster();
  const [ann, admin] = [blocked(node, 'ann', 'XREAD BLOCK 0 STREAMS s $'), node.connect()];
  for (const each of ['MULTI', 'ACL SETUSER ann resetkeys', 'XADD s 1-1 f secret']) run(node, each, admin);
  expect(run(node, 'EXEC', admin)).toContain('1-1');
  expect(ann.take()).toBe(FORBIDDEN);
});
