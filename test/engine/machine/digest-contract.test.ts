// The digest of data is part of the contract between releases: logs and snapshots hold those that earlier ones
// computed. These values never change.
import { expect, test } from 'vitest';
import { ManualNode } from '../../server/manual-node.ts';

const long = 'y'.repeat(100);

test.each([
  ['a string', 'a868722e5fd897f2', ['SET a 1']],
  ['a long string', 'bb197a726732e335', [`SET a ${long.repeat(3)}`]],
  ['a deadline', '8c71f3a92e4cb357', ['SET a 1', 'PEXPIREAT a 4102444800000']],
  ['a packed hash', '1e74985e99edb812', ['HSET h a 1 b 2']],
  ['a hash', '8b78a770235bdc9a', [`HSET h a ${long}`, 'HSET h b 2', 'HSET h a 3', 'HDEL h b']],
  ['a packed sorted set', '49bea88143f4c9b0', ['ZADD z 1 a 2 b']],
  ['a sorted set', 'caf40337a41c0279', [`ZADD z 1 ${long}`]],
  ['a set of numbers', 'cc20c6858ad9c50c', ['SADD s 1 2']],
  ['a packed set', 'f151fd396c729b43', ['SADD s a b']],
  ['a set', 'eb52cfbda3a8b5f2', [`SADD s ${long}`]],
  ['a packed list', '8e43e38ffb9eea01', ['RPUSH l a b']],
  ['a list', '69eeca8eaf09deb9', [`RPUSH l ${`${long} `.repeat(200).trim()}`]],
  ['a stream', '0faa2bd0b8bfd9c6', ['XADD x 1-1 a b', 'XGROUP CREATE x g 0']],
])('%s', (_, expected, commands) => {
  const node = ManualNode.leader();
  const client = node.connect();
  for (const command of commands) {
    client.send(command);
    node.commitAll();
  }
  expect(client.take()).not.toMatch(/^-/m);
  const { low, high } = node.machine.keyspace.digest();
  expect([high, low].map((arg) => arg.toString(16).padStart(8, '0')).join('')).toBe(expected);
});
