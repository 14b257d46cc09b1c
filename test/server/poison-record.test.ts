// What clients get from a node that has stopped before a poison record.
import { expect, test } from 'vitest';
import { ManualNode } from './manual-node.ts';

test('a node that has stopped before a poison record answers INFO, and refuses the rest with an error that names the record', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  node.clock.pass(2000);
  node.answerStatus(true, { index: 12, record: 3 });
  client.send('GET a', 'SET a 1', 'INFO raft');
  const error =
    '-LOADING this node is held before record 3 of entry 12, which crashed a process; INFO raft says what it waits for\r\n';
  expect(client.take()).toMatch(new RegExp(`^${error}${error}\\$\\d+\r\n.*raft_held_at:12 3\r\n`, 's'));
  expect(node.server.info(undefined, ['persistence'])).toContain('\nloading:1');
  // Another member has stopped before a poison record: that is for operators to know, and no matter for clients.
  node.clock.pass(2000);
  node.answerStatus(true, { index: 12, record: 3 }, false);
  client.send('GET a');
  expect(client.take()).toBe('$-1\r\n');
  expect(node.server.info(undefined, ['persistence'])).toContain('\nloading:0');
});
