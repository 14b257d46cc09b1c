// Sends every write that can make more than it carries, pipelined through three nodes just below their memory ceiling.
import { expect, test } from 'vitest';
import { KiB, MiB } from '../../src/base/limits.ts';
import { Prng } from '../../src/base/prng.ts';
import { ENTRY_SLACK_BYTES } from '../../src/commands/growth/sizes.ts';
import { excessBytesOf } from '../../src/server/memory-ceiling.ts';
import { type Call, growingCases } from '../commands/growth/growing-calls.ts';
import { needs } from '../lib/needs.ts';
import { freshSeed } from '../lib/seeds.ts';
import { ASSERTS_DURATIONS, ONLY_TIER } from '../lib/tiers.ts';
import { startCluster } from './lib/cluster.ts';
import { statusBytes } from './lib/process-status.ts';
import { ErrorReply } from './lib/resp.ts';
import { until } from './lib/until.ts';

const LIMIT_BYTES = 400 * MiB;
const SCALE_BYTES = 3 * MiB;
/** Memory that the data which stay leave for a case's inputs, and the room that is left for its calls. */
const [INPUT_BYTES, ROOM_BYTES] = [48 * MiB, 3 * SCALE_BYTES];
/** Calls through each node, if they are short. Together they would make more than the limit leaves. */
const [SHORT_CALLS, LONG_CALLS] = [50, 3];
/** One case in so many runs, once a write has been refused. */
const STRIDE = ONLY_TIER === undefined || ONLY_TIER === 'all' ? 1 : 40;
/** Errors that no case may cause. A busy machine may run out of patience, or lose its leader. */
const FAULT = ASSERTS_DURATIONS ? /internal error|in time|^UNCERTAIN/ : /internal error/;

const textsOf = (call: Call): string[] => call.map((arg) => (typeof arg === 'string' ? arg : arg.toString('latin1')));

/** Returns the calls for one node. Each gets a destination of its own, if the call has one. */
function repeated(call: Call, node: number): string[][] {
  const texts = textsOf(call);
  const isShort = texts.reduce((sum, { length }) => sum + length, 0) < 64 * KiB;
  return Array.from({ length: isShort ? SHORT_CALLS : LONG_CALLS }, (_, i) =>
    texts.map((text) => (text.endsWith(':to') ? `${text}:${node}:${i}` : text)),
  );
}

test(
  'no write takes a member past its memory limit, or the data far past the ceiling',
  { timeout: 1_800_000 },
  async (context) => {
    needs(context, 'procfs');
    const seed = freshSeed(2 ** 32);
    const cluster = await startCluster({
      directives: [
        '--memory-limit',
        String(LIMIT_BYTES),
        '--enable-debug-command',
        'yes',
        '--election-timeout-ms',
        '3000',
      ],
    });
    const leader = await cluster.leader();
    const clients = await Promise.all(cluster.nodes.map((node) => node.connect()));
    const client = clients[cluster.nodes.indexOf(leader)]!;
    const figure = async (name: string): Promise<number> => Number((await leader.info('memory')).get(name));
    const ceilingBytes = await figure('memory_ceiling');
    let ballast = 0;
    const fillUpTo = async (roomBytes: number): Promise<void> => {
      const count = Math.floor((ceilingBytes - roomBytes - (await figure('used_memory'))) / MiB);
      const calls = Array.from({ length: Math.max(0, count) }, () => [
        'SETRANGE',
        `ballast:${ballast++}`,
        1000 * KiB,
        'x',
      ]);
      if (calls.length > 0) await client.pipeline(calls);
    };
    await client.ask('SELECT', 1);
    await fillUpTo(INPUT_BYTES);
    await client.ask('SELECT', 0);

    let [number, refusals, successes] = [seed, 0, 0];
    for (const { name, setup, call } of growingCases(new Prng(seed), SCALE_BYTES)) {
      if (number++ % STRIDE !== 0 && refusals > 0) continue;
      const where = `${name}, case ${number - seed} of seed ${seed}`;
      await until('a leader to take FLUSHDB', () => client.ask('FLUSHDB', 'SYNC'));
      // Until then `used_memory` includes the deleted data, and the case would get their room too.
      await until('the deleted data to be freed', async () => (await figure('lazyfree_pending_objects')) === 0);
      if (setup.length > 0) await client.pipeline(setup.map(textsOf));
      await fillUpTo(ROOM_BYTES);
      const replies = (await Promise.all(clients.map((each, node) => each.pipeline(repeated(call, node))))).flat();
      const errors = replies.flatMap((reply) => (reply instanceof ErrorReply ? reply.text : []));
      expect(
        errors.filter((text) => FAULT.test(text)),
        where,
      ).toEqual([]);
      refusals += errors.filter((text) => text.startsWith('OOM ')).length;
      successes += replies.length - errors.length;
      // These reads also wait until each node has applied all that the others have answered.
      const mayStillCommit = errors.some((text) => text.startsWith('UNCERTAIN'));
      const sizes = await until(`every node to tell its size after ${where}`, async () => {
        const told = new Set(await Promise.all(clients.map((each) => each.ask('DBSIZE'))));
        return (told.size === 1 || !mayStillCommit) && told;
      });
      expect(sizes.size, where).toBe(1);
      const excessBytes = excessBytesOf(ceilingBytes) + ENTRY_SLACK_BYTES;
      expect(await figure('used_memory'), where).toBeLessThan(ceilingBytes + excessBytes);
      for (const node of cluster.nodes)
        expect(statusBytes(node.running.pid, 'VmHWM'), `${node.name} after ${where}`).toBeLessThan(LIMIT_BYTES);
    }
    expect([refusals > 0, successes > 0], `seed ${seed}`).toEqual([true, true]);
    await cluster.sameDigest(`with seed ${seed}`);
    for (const each of clients) each.close();
  },
);
