// A value that is larger than a command may be moves in and out of a cluster. Lowered limits keep it small.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { KiB } from '../../src/base/limits.ts';
import { Oracle, oracleMissing } from '../commands/oracle.ts';
import { startCluster } from './lib/cluster.ts';
import { runHoldfast } from './lib/node-process.ts';

const ENTRIES = 192;
const FILL = `for i = 1, ${ENTRIES} do redis.call('XADD', 'events', i, 'f', ARGV[1]) end
redis.call('XGROUP', 'CREATE', 'events', 'g', 0)
redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', 5, 'STREAMS', 'events', '>')`;
const SUMMARY = `return redis.call('XLEN', 'events') .. ' entries, ' .. redis.call('XPENDING', 'events', 'g')[1] .. ' pending'`;
const WHOLE = `${ENTRIES} entries, 5 pending`;

test.skipIf(oracleMissing)(
  'a stream goes to a redis-server, and comes back by a live import and by a file',
  async () => {
    const cluster = await startCluster({
      nodes: 1,
      directives: ['--proto-max-bulk-len', '1mb', '--client-output-buffer-limit', 'replica', '6mb', '0', '0'],
    });
    const node = cluster.node(0);
    const here = `127.0.0.1:${node.port}`;
    const run = async (code: number, ...args: string[]): Promise<string> => {
      const { exit, output } = await runHoldfast(args);
      expect(exit.code, output).toBe(code);
      return output;
    };
    const redis = await Oracle.start('--repl-diskless-sync-delay', '0', '--dir', cluster.dir);
    onTestFinished(() => redis.stop());
    const url = `redis://127.0.0.1:${redis.port}`;
    await node.ask('EVAL', FILL, 0, 'x'.repeat(64 * KiB));

    await run(0, 'export', url, '--from', here, '--cut-over');
    expect(await redis.one('EVAL', SUMMARY, 0)).toContain(WHOLE);
    await node.ask('HOLDFAST', 'WRITABLE');

    await node.ask('FLUSHALL');
    await run(0, 'import', url, '--to', here, '--cut-over');
    expect(await node.ask('EVAL', SUMMARY, 0)).toBe(WHOLE);

    await node.ask('FLUSHALL');
    await redis.one('CLIENT', 'UNPAUSE');
    await redis.one('CONFIG', 'SET', 'rdbcompression', 'no');
    await redis.one('SAVE');
    const file = path.join(cluster.dir, 'dump.rdb');
    expect(fs.statSync(file).size).toBeGreaterThan(ENTRIES * 64 * KiB);
    await node.ask('CONFIG', 'SET', 'maxmemory', '4mb');
    expect(await run(1, 'import', file, '--to', here)).toContain('HOLDFAST PART "events" with: OOM');
    expect(await node.ask('DBSIZE')).toBe(0);
    // There is room for the stream only if the refused parts are gone.
    await node.ask('CONFIG', 'SET', 'maxmemory', '15mb');
    await run(0, 'import', file, '--to', here);
    expect(await node.ask('EVAL', SUMMARY, 0)).toBe(WHOLE);
  },
);
