// The console's connection inside the node's process.
import { expect, test, vi } from 'vitest';
import { LocalClient } from '../../../src/server/console/local-client.ts';
import { ManualNode } from '../manual-node.ts';

test('a fault in the entries applied before its command is thrown outside any promise, where it stops the node', () => {
  const { server, clock } = ManualNode.leader();
  const client = new LocalClient({
    events: server,
    clock,
    remoteAddr: '127.0.0.1:50000',
    localAddr: '127.0.0.1:8379',
    isLoopback: true,
  });
  const fault = new Error('memory is damaged');
  vi.spyOn(server.engine, 'pollCommitted').mockImplementation(() => {
    throw fault;
  });
  void client.ask([['PING']]);
  expect(() => clock.endTurn()).toThrow(fault);
});
