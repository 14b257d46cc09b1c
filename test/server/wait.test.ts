// WAIT and WAITAOF: they wait for members that are being sent the writes, and for nobody else.
import { expect, test } from 'vitest';
import { Client } from '../commands/newer/both-roles.ts';
import { ManualNode } from './manual-node.ts';

test('WAIT for more members than can have the writes answers what there is, without a timeout too', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  client.send('SET key 1');
  node.commitAll();
  client.take();
  client.send('WAIT 100 0');
  expect(client.take()).toBe('');
  node.answerStatus(true);
  expect(client.take()).toBe(':2\r\n');
});

test('WAIT does not wait for members that are away: a majority has the write', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  client.send('SET key 1');
  node.commitAll();
  client.take();
  node.answerStatus(false);
  for (const command of ['WAIT 1 0', 'WAIT 0 0']) {
    client.send(command);
    expect(client.take()).toBe(':1\r\n');
  }
  client.send('MULTI', 'SET key 2', 'WAIT 1 0', 'EXEC');
  node.commitAll();
  expect(client.take()).toMatch(/:1\r\n$/);
});

test.each(['leader', 'follower'] as const)(
  "WAITAOF on a %s counts this node's disk only once that has the write",
  (role) => {
    const node = ManualNode[role]();
    const client = new Client(node);
    node.isDiskBehind = true;
    client.one('SET', 'key', 1);
    expect(client.one('WAITAOF', 0, 9, 0)).toBe('*2\r\n:0\r\n:2\r\n');
    const poll = (ms: number): string => {
      node.clock.pass(ms);
      node.answerStatus(true);
      return client.socket.take();
    };
    client.socket.send('WAITAOF 1 1 50');
    expect([poll(10), poll(50)]).toEqual(['', '*2\r\n:0\r\n:2\r\n']);
    client.socket.send('WAITAOF 1 1 0');
    expect(poll(500)).toBe('');
    node.isDiskBehind = false;
    expect(poll(10)).toBe('*2\r\n:1\r\n:2\r\n');
  },
);

test('WAITAOF never waits in MULTI, and claims no disk in a script', () => {
  const client = new Client(ManualNode.follower());
  for (const command of [['MULTI'], ['SET', 'key', 1], ['WAITAOF', 1, 2, 0]]) client.one(...command);
  expect(client.one('EXEC')).toBe('*2\r\n+OK\r\n*2\r\n:0\r\n:1\r\n');
  expect(client.one('EVAL', "return redis.call('WAITAOF', 1, 1, 0)", 0)).toBe('*2\r\n:0\r\n:0\r\n');
});

test("WAITAOF behind a pipelined script, as Redisson locks, waits for that script's write", () => {
  const node = ManualNode.leader();
  const client = node.connect();
  client.send("EVAL return(redis.call('HINCRBY','lock','me',1)) 0", 'WAITAOF 1 2 1000');
  node.answerStatus(true);
  expect(client.take()).toBe('');
  node.commitAll();
  node.answerStatus(true);
  expect(client.take()).toBe(':1\r\n*2\r\n:1\r\n:2\r\n');
});
