// Scripts and transactions that fail half way, through a follower of three real nodes.
import { expect, test } from 'vitest';
import { sharedCluster } from './lib/cluster.ts';
import type { ErrorReply } from './lib/resp.ts';

const cluster = sharedCluster({ directives: ['--enable-debug-command', 'yes', '--script-bytes-max', '16mb'] });

const CHECKOUT = `
  if redis.call('DECR', KEYS[1]) < 0 then error('sold out') end
  redis.call('DECRBY', KEYS[2], ARGV[1])
  return redis.call('RPUSH', KEYS[3], 'order')`;

/** Moves a balance, and in between reads a price list once for each item. With `KEEP` it keeps all that it has read. */
const TRANSFER = `
  redis.call('DECRBY', KEYS[1], 100)
  local total, kept = 0, {}
  for i = 1, tonumber(ARGV[1]) do
    local prices = redis.call('GET', KEYS[3])
    total = total + #prices
    if ARGV[2] == 'KEEP' then kept[i] = prices end
  end
  redis.call('INCRBY', KEYS[2], 100)
  return 'done'`;

async function pipeline(...commands: (string | number)[][]): Promise<unknown[]> {
  const [follower] = await cluster().followers();
  const replies = await follower!.withClient((client) => client.pipeline(commands));
  await cluster().sameDigest();
  return replies;
}

test('a checkout that fails on its price takes no stock', async () => {
  const [, error, state] = await pipeline(
    ['MSET', 'stock', 10, 'balance', 100],
    ['EVAL', CHECKOUT, 3, 'stock', 'balance', 'orders', '4.99'],
    ['MGET', 'stock', 'balance'],
  );
  expect(state).toEqual(['10', '100']);
  expect((error as ErrorReply).text).toMatch(/^ERR value is not an integer .* \(its writes were undone\)$/);
  for (const node of cluster().nodes)
    expect(Number((await node.info('stats')).get('undone_scripts'))).toBeGreaterThan(0);
});

test.each(['DROP', 'KEEP'])('a transfer that reads a megabyte 1,200 times loses no money: %s', async (mode) => {
  const [, reply, state] = await pipeline(
    ['MSET', 'a', 100, 'b', 0, 'prices', 'x'.repeat(1_000_000)],
    ['EVAL', TRANSFER, 3, 'a', 'b', 'prices', 1200, mode],
    ['MGET', 'a', 'b'],
  );
  expect(state).toEqual(reply === 'done' ? ['0', '100'] : ['100', '0']);
  if (mode === 'KEEP') expect((reply as ErrorReply).text).toMatch(/budget of memory .* \(its writes were undone\)$/);
});

test('HOLDFAST ATOMIC EXEC is undone on every node by a read that fails', async () => {
  const replies = await pipeline(['MULTI'], ['INCR', 'n'], ['LLEN', 'n'], ['HOLDFAST', 'ATOMIC', 'EXEC'], ['GET', 'n']);
  expect([(replies[3] as ErrorReply).text, replies[4]]).toEqual([expect.stringMatching(/^WRONGTYPE /), null]);
});
