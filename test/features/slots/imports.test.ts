// An import's transaction may use all open slots of a shard, and no other.
import { expect, test } from 'vitest';
import { CROSS_SLOT, slotOfName } from '../../../src/commands/cluster/slots.ts';
import { IMPORT_KEY } from '../../../src/commands/keys/import-key.ts';
import type { ManualNode } from '../../server/manual-node.ts';
import { ManualShards, replies } from './manual-shards.ts';

// Slots: b 3300, c 7365, a 15495, d 11298.
const halves = (): ManualShards => new ManualShards({ low: '0-8191', high: '8192-16383' });

/** Returns the reply of EXEC. */
function transact(node: ManualNode, ...commands: string[]): unknown {
  const client = node.connect();
  client.send('MULTI', ...commands, 'EXEC');
  node.commitAll();
  return replies(client).at(-1);
}

test('each shard takes keys of several slots, and its own position', () => {
  const shards = halves();
  const imported = (name: string, command: string): unknown =>
    transact(shards.node(name), 'HOLDFAST IMPORTED', command, `SET ${IMPORT_KEY} ${name}`);
  expect([imported('low', 'MSET b 1 c 1'), imported('high', 'MSET a 1 d 1')].join()).not.toContain('-');
  expect(imported('low', 'MSET b 2 a 2')).toBe(`-MOVED ${slotOfName('a')} ?`);
  expect(['low', 'high'].map((name) => shards.node(name).machine.keyspace.database(0).size)).toEqual([3, 3]);
  expect(String(shards.ask('low', 'GET b'))).toBe('1');
  expect(transact(shards.node('low'), 'SET b 3', 'HOLDFAST IMPORTED', 'SET c 3')).toBe(`-${CROSS_SLOT}`);
});

test('neither side of a move takes an import', () => {
  const shards = halves();
  shards.ask('low', 'HOLDFAST MOVESLOTS high 0');
  shards.runToStep('OPEN');
  const refusal = '-ERR a shard takes no import while its slots move';
  expect(transact(shards.node('low'), 'HOLDFAST IMPORTED', 'MSET b 1 c 1')).toBe(refusal);
  expect(transact(shards.node('high'), 'HOLDFAST IMPORTED', 'MSET a 1 d 1')).toBe(refusal);
});
