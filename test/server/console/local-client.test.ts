// The console's connection inside the node's process.
import { expect, test, vi } from 'vitest';
import { LocalClient } from '../../../src/server/console/local-client.ts';
import { ManualNode } from '../manual-node.ts';

function clientOf({ server, clock }: ManualNode): LocalClient {
  return new LocalClient({
    events: server,
    clock,
    remoteAddr: '127.0.0.1:50000',
    localAddr: '127.0.0.1:8379',
    isLoopback: true,
  });
}

const fault = new Error('memory is damaged');
function fail(): never {
  throw fault;
}

test('a fault in the entries applied before its command is thrown outside any promise, where it stops the node', () => {
  const node = ManualNode.leader();
  const client = clientOf(node);
  vi.spyOn(node.server.engine, 'pollCommitted').mockImplementation(fail);
  void client.ask([['PING']]);
  expect(() => node.clock.endTurn()).toThrow(fault);
});

test('a fault while an idle follower catches up for its command stops the node too', () => {
  const node = ManualNode.follower();
  const client = clientOf(node);
  node.clock.pass(400);
  expect(node.wakesForEntries).toBe(false);
  vi.spyOn(node.server.engine, 'wakesForEntries').mockImplementation(fail);
  void client.ask([['PING']]);
  expect(() => node.clock.endTurn()).toThrow(fault);
});

test('a command is rejected, and does not reach the server, if the connection ends in the same turn', async () => {
  const node = ManualNode.leader();
  const client = clientOf(node);
  const data = vi.spyOn(node.server, 'data');
  const asked = client.ask([['SET', 'k', 'v']]);
  client.destroy();
  node.clock.endTurn();
  await expect(asked).rejects.toThrow();
  expect(data).not.toHaveBeenCalled();
});
