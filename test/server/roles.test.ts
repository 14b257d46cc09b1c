// What a node calls itself, and the connections that it closes when that is no longer true.
import { expect, test } from 'vitest';
import { ManualNode, type ManualSocket } from './manual-node.ts';

const ROLES = ['INFO replication', 'ROLE', 'HELLO'];

function rolesReported(node: ManualNode): string[] {
  const client = node.connect();
  return ROLES.map((command) => {
    client.send(command);
    return /role:(\w+)|\b(master|slave|replica)\b/.exec(client.take())?.slice(1).join('') ?? '';
  });
}

/** As libraries do that write to masters only: StackExchange.Redis, valkey-glide. */
function asker(node: ManualNode, question = 'INFO replication'): ManualSocket {
  const client = node.connect();
  client.send(question);
  client.take();
  return client;
}

const lead = (node: ManualNode): void => {
  node.state('leader', 1, 3);
  node.noop();
  node.commitAll();
};

test('a follower calls itself a replica, or a master where follower-role says so', () => {
  expect(rolesReported(ManualNode.leader())).toEqual(['master', 'master', 'master']);
  expect(rolesReported(ManualNode.follower())).toEqual(['slave', 'slave', 'replica']);
  expect(rolesReported(ManualNode.follower('--follower-role', 'master'))).toEqual(['master', 'master', 'master']);
});

test('a port for Sentinel clients calls itself one', () => {
  const modes = (node: ManualNode): string[] => {
    const client = node.connect();
    client.send('INFO server', 'HELLO');
    return Array.from(
      client.take().matchAll(/redis_mode:(\w+)|mode\r\n\$\d+\r\n(\w+)/g),
      ([, info = '', hello = '']) => info + hello,
    );
  };
  expect(modes(ManualNode.leader('--port', '7000', '--sentinel-port', '6379'))).toEqual(['sentinel', 'sentinel']);
  expect(modes(ManualNode.leader('--port', '6379', '--sentinel-port', '7000'))).toEqual(['standalone', 'standalone']);
  expect(modes(ManualNode.leader('--cluster-enabled', 'yes'))).toEqual(['cluster', 'cluster']);
});

test('a new leader closes the connections that took it for a replica, and no others', () => {
  const node = ManualNode.follower();
  const misled = [asker(node), asker(node, 'ROLE')];
  const others = [
    asker(node, 'INFO'),
    asker(node, 'INFO server replication'),
    asker(node, 'HELLO'),
    asker(node, 'PING'),
  ];
  lead(node);
  expect(misled.map(({ closing }) => closing)).toEqual([true, true]);
  expect(others.some(({ closing }) => closing)).toBe(false);
  const informed = asker(node);
  node.state('follower', 2, 4);
  node.state('leader', 1, 5);
  expect(informed.closing).toBe(false);
});

test('none is closed that follower-role lets write to each node', () => {
  const node = ManualNode.follower('--follower-role', 'master');
  const client = asker(node);
  lead(node);
  expect(client.closing).toBe(false);
});

test('a connection that waits for a reply, or is within a transaction, is closed behind it', () => {
  const node = ManualNode.leader();
  const watching = asker(node, 'WATCH key');
  node.state('follower', 2, 2);
  node.noop();
  watching.send('ROLE');
  const [writing, queueing] = [asker(node), asker(node)];
  queueing.send('MULTI');
  writing.send('SET key 1');
  node.state('leader', 1, 3);
  node.noop();
  node.clock.pass(1000);
  expect([writing, queueing, watching].map(({ closing }) => closing)).toEqual([false, false, false]);
  node.commitAll();
  queueing.send('DISCARD');
  watching.send('UNWATCH');
  node.clock.pass(1000);
  expect(writing.take()).toBe('+OK\r\n');
  expect([writing, queueing, watching].map(({ closing }) => closing)).toEqual([true, true, true]);
});
