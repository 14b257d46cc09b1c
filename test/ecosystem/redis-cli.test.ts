// What redis-cli does beyond single commands: its own ways to look at a server, each to its end.
import { spawn, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { REDIS_8, whyMissing } from '../../scripts/newer-servers.mjs';
import { DEFINITION } from '../../src/features/all.ts';
import { sharedCluster } from '../e2e/lib/cluster.ts';
import { until } from '../e2e/lib/until.ts';

const missing = spawnSync('redis-cli', ['--version']).status === 0 ? undefined : 'redis-cli is not installed';

describe.skipIf(missing !== undefined)('redis-cli', () => {
  const cluster = sharedCluster({ nodes: 1 });

  const cli = (args: readonly string[], input = ''): { status: number | null; said: string } => {
    const { status, stdout, stderr } = spawnSync('redis-cli', ['-p', String(cluster().node(0).port), ...args], {
      encoding: 'utf8',
      input,
      timeout: 60_000,
    });
    return { status, said: stdout + stderr };
  };

  beforeEach(async () => {
    await cluster()
      .node(0)
      .withClient(async (client) => {
        await client.ask('SET', 'long', 'x'.repeat(5000));
        await client.ask('SET', 'short', 'x');
        await client.ask('RPUSH', 'list', ...Array.from({ length: 300 }, (_, i) => i));
        await client.ask('SADD', 'set', 'a', 'b');
        await client.ask('HSET', 'hash', 'f', 'v');
        await client.ask('ZADD', 'zset', 1, 'a');
        await client.ask('XADD', 'stream', '*', 'f', 'v');
      });
  });

  test('HELP of redis-cli 8.8 prints the arguments of every command', (context) => {
    if (whyMissing(REDIS_8) !== undefined) return context.skip(whyMissing(REDIS_8));
    const usages = DEFINITION.table.specs.flatMap(
      ({ name, usage, subcommands }) =>
        subcommands?.map((sub) => ({ name: `${name} ${sub.name}`, usage: sub.usage })) ?? { name, usage },
    );
    const { stdout } = spawnSync(REDIS_8.cli, ['-p', String(cluster().node(0).port)], {
      encoding: 'utf8',
      input: usages.map(({ name }) => `help ${name}\n`).join(''),
      timeout: 60_000,
    });
    const lines = stripVTControlCharacters(stdout)
      .split('\n')
      .map((line) => line.trim());
    expect(lines).toContain('ZRANGE key start stop [BYSCORE|BYLEX] [REV] [LIMIT offset count] [WITHSCORES]');
    expect(lines).toContain('HOLDFAST REMOVENODE node [FORCE]');
    const tokensOf = (text: string): string[] => text.replace(/:[a-z]+/g, '').match(/[\w-]+/g) ?? [];
    const incomplete = usages.filter(({ name, usage }) => {
      const line = lines.find((one) => `${one} `.startsWith(`${name.toUpperCase()} `));
      return line === undefined || !tokensOf(usage).every((token) => tokensOf(line).includes(token));
    });
    expect(incomplete).toEqual([]);
  });

  test('--bigkeys and --memkeys name the biggest of each type', () => {
    const big = cli(['--bigkeys']);
    expect(big.status, big.said).toBe(0);
    expect(big.said).toContain('Sampled 7 keys in the keyspace!');
    expect(big.said).toMatch(/Biggest string found '"long"' has 5000 bytes/);
    expect(big.said).toMatch(/Biggest +list found '"list"' has 300 items/);
    expect(big.said).toMatch(/Biggest stream found '"stream"' has 1 entries/);
    const memory = cli(['--memkeys']);
    expect(memory.status, memory.said).toBe(0);
    expect(memory.said).toMatch(/Biggest string found '"long"' has \d{4} bytes/);
  });

  test('--hotkeys wants a policy by frequency, and then names the hottest', async () => {
    expect(cli(['--hotkeys']).said).toContain('An LFU maxmemory policy is not selected');
    await cluster()
      .node(0)
      .withClient(async (client) => {
        await client.ask('CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lfu');
        for (let i = 0; i < 300; i++) await client.ask('GET', 'short');
      });
    const hot = cli(['--hotkeys']);
    await cluster().node(0).ask('CONFIG', 'SET', 'maxmemory-policy', 'noeviction');
    expect(hot.status, hot.said).toBe(0);
    expect(hot.said).toMatch(/hot key found with counter: \d+\s+keyname: "short"/);
  });

  test('--scan, --pipe and --rdb', () => {
    expect(cli(['--scan', '--pattern', 's*']).said.trim().split('\n').sort()).toEqual(['set', 'short', 'stream']);
    const piped = cli(['--pipe'], Array.from({ length: 1000 }, (_, i) => `SET piped:${i} ${i}\r\n`).join(''));
    expect(piped.status, piped.said).toBe(0);
    expect(piped.said).toContain('errors: 0, replies: 1000');
    const file = path.join(cluster().dir, 'dump.rdb');
    const dumped = cli(['--rdb', file]);
    expect(dumped.status, dumped.said).toBe(0);
    expect(fs.readFileSync(file).subarray(0, 5).toString()).toBe('REDIS');
  });

  test('--latency and --intrinsic-latency', () => {
    // Elsewhere than on a terminal it measures for a second, and says least, most, mean and number.
    expect(cli(['--latency']).said).toMatch(/^\d+ \d+ [\d.]+ \d+\n/);
    expect(cli(['--intrinsic-latency', '1']).said).toMatch(/total runs/);
  });

  test('--stat says how many keys, clients and requests there are', async () => {
    const stat = spawn('redis-cli', ['-p', String(cluster().node(0).port), '-i', '0.1', '--stat']);
    onTestFinished(() => void stat.kill('SIGKILL'));
    let said = '';
    stat.stdout.on('data', (text: Buffer) => (said += text.toString()));
    await until(
      'three lines of numbers',
      () =>
        /(^7 +[\d.]+[KMGB]+ +\d+ +\d+ +\d+ \(\+\d+\) +\d+ *\n){3}/m.test(said) ||
        (said.length > 2000 && Promise.reject(new Error(said))),
    );
  });
});
