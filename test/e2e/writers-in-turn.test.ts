// Connections that load large values as fast as TCP lets them share a node with each other, and with a small client.
// Only counts are judged, and a wait fails only if no write gets on, so a busy machine changes nothing.
import net from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { sharedCluster } from './lib/cluster.ts';
import { encodeCommand } from './lib/resp.ts';
import { until } from './lib/until.ts';

const LOADERS = 16;
const WRITE = Buffer.from(encodeCommand(['SET', 'blob', 'x'.repeat(100_000)]));
const OK_BYTES = '+OK\r\n'.length;
/** Writes before the comparison of shares, writes over which they are compared, and writes by which the small client must have finished. */
const WARM_WRITES = 100;
const WRITES = 500;
const WRITES_MAX = 3000;
const INCRS = 5;

const cluster = sharedCluster({ directives: ['--election-timeout-ms', '3000'] });

/** Starts a loader. Returns the function that counts its answered writes. */
function startLoader(port: number): () => number {
  const socket = net.connect(port, '127.0.0.1');
  onTestFinished(() => void socket.resetAndDestroy());
  const fill = (): void => {
    while (socket.write(WRITE));
  };
  socket.on('connect', fill).on('drain', fill).resume();
  return () => Math.floor(socket.bytesRead / OK_BYTES);
}

test.each(['follower', 'leader'])('loaders of a %s get equal shares, and a late client is served', async (role) => {
  const node = role === 'leader' ? await cluster().leader() : (await cluster().followers())[0]!;
  const loaders = Array.from({ length: LOADERS }, () => startLoader(node.port));
  const total = (): number => loaders.reduce((sum, count) => sum + count(), 0);
  const untilWritten = async (writes: number, isDone = () => false): Promise<void> => {
    for (let seen = total(); seen < writes && !isDone(); seen = total())
      await until('a loader gets on', () => total() > seen || isDone());
  };
  await untilWritten(WARM_WRITES);
  const [before, totalBefore] = [loaders.map((count) => count()), total()];

  const late = await node.connect();
  onTestFinished(() => late.close());
  let incrs = 0;
  const increments = (async () => {
    for (; incrs < INCRS; incrs++) await late.ask('INCR', 'visits');
  })().catch((error: unknown) => error);
  await untilWritten(totalBefore + WRITES);
  const shares = loaders.map((count, i) => count() - before[i]!);
  expect(Math.min(...shares), shares.join(' ')).toBeGreaterThanOrEqual((total() - totalBefore) / LOADERS / 2);

  await untilWritten(totalBefore + WRITES_MAX, () => incrs === INCRS);
  expect(incrs).toBe(INCRS);
  expect(await increments).toBeUndefined();
});
