// Orders to become a standby that a slow or hung node carries out late. They must not delete a new primary's writes.
import { expect, test } from 'vitest';
import { pair, type Region } from './regions.ts';

/** Has the standby take writes, and one write acknowledged. */
function detach(region: Region): void {
  expect([region.ask('HOLDFAST PROMOTE DETACH'), region.ask('SET mine 1')]).toEqual(['OK', 'OK']);
}

/** Orders b to follow a with FLUSH, and returns the client. The order waits until `b.node.answerRead()`. */
async function heldOrder({ regions, a, b }: Pick<Awaited<ReturnType<typeof pair>>, 'regions' | 'a' | 'b'>) {
  b.node.cell.leaseUntilMs = 0;
  const client = b.node.connect();
  client.send(`HOLDFAST FOLLOW ${a.address} FLUSH`);
  await regions.pass(200);
  b.node.cell.leaseUntilMs = Infinity;
  return client;
}

const roleAndKey = (region: Region): unknown[] => [region.role, region.ask('GET mine')];

test.each(['closed', 'reset'])('an order whose client has %s its connection deletes nothing', async (how) => {
  const { regions, a, b } = await pair();
  detach(b);
  const client = b.node.connect();
  client.send(`HOLDFAST FOLLOW ${a.address} FLUSH`);
  if (how === 'closed') b.node.server.ended(client);
  else client.destroy();
  await regions.pass(1000);
  expect(roleAndKey(b)).toEqual(['primary', '1']);
  if (how === 'closed') expect(client.take()).toMatch(/^-ERR .* the client has closed its connection/);
});

test('an order waits until its node has caught up, and sees a promotion from before that', async () => {
  const { regions, a, b } = await pair();
  const client = await heldOrder({ regions, a, b });
  detach(b);
  b.node.answerRead();
  await regions.pass(1000);
  expect(client.take()).toMatch(/^-ERR .* has changed meanwhile/);
  expect(roleAndKey(b)).toEqual(['primary', '1']);
});

test('an order sees a promotion that has brought the same epoch again', async () => {
  const { regions, a, b } = await pair();
  detach(b);
  const { epoch } = b.state;
  const client = await heldOrder({ regions, a, b });
  await regions.becomeStandby(b, a, ' FLUSH');
  detach(b);
  expect(b.state.epoch).toBe(epoch);
  b.node.answerRead();
  await regions.pass(1000);
  expect(client.take()).toMatch(/^-ERR .* has changed meanwhile/);
  expect(roleAndKey(b)).toEqual(['primary', '1']);
});

test('an order deletes nothing that the cluster has taken between its promotion and a fence', async () => {
  const { regions, a, b } = await pair();
  const client = await heldOrder({ regions, a, b });
  detach(b);
  expect(b.ask(`HOLDFAST LINK FENCE a PLAIN ${a.address} 2`)).toBe('OK');
  b.node.answerRead();
  await regions.pass(1000);
  expect(client.take()).toMatch(/^-ERR .* has changed meanwhile/);
  expect(roleAndKey(b)).toEqual(['fenced', '1']);
});
