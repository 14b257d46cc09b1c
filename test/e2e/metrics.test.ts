// The HTTP port of a real node, as Prometheus sees it.
// Tier: all
import { spawn, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { has } from '../lib/needs.ts';
import { Cluster } from './lib/cluster.ts';
import { runHoldfast } from './lib/node-process.ts';
import { freePort } from './lib/ports.ts';
import { until } from './lib/until.ts';

const rules = fileURLToPath(new URL('../../config/prometheus-alerts.yml', import.meta.url));

async function nodeWithHttp(): Promise<{ cluster: Cluster; http: number }> {
  const http = await freePort();
  const cluster = await Cluster.make({ nodes: 1, directives: ['--http-port', String(http)] });
  onTestFinished(() => cluster.dispose());
  await cluster.initAndStart();
  return { cluster, http };
}

test('health, readiness and metrics; the port is on this machine only', async () => {
  const { cluster, http } = await nodeWithHttp();
  const ask = (page: string): Promise<Response> => fetch(`http://127.0.0.1:${http}${page}`);
  expect(await (await ask('/health')).text()).toBe('ok\n');
  expect(await (await ask('/ready')).text()).toBe('ready\n');
  await cluster.node(0).ask('SET', 'a', 1);
  const metrics = await until('the write in the metrics', async () => {
    const text = await (await ask('/metrics')).text();
    return text.includes('\nredis_commands_total{cmd="set"} 1\n') && text;
  });
  expect(metrics).toContain('\nholdfast_ready 1\n');
  if (has('ss')) {
    const listening = spawnSync('ss', ['-Hltn', `sport = :${http}`], { encoding: 'utf8' });
    expect(listening.stdout).toMatch(new RegExp(`^LISTEN\\s+\\d+\\s+\\d+\\s+127\\.0\\.0\\.1:${http}\\s[^\\n]*\\n$`));
  }
  // Another node there ends with the reason.
  const other = await cluster.another('n2', ['--http-port', String(http), '--object-store', '']);
  await other.init();
  expect(await runHoldfast(['serve', ...other.directives])).toMatchObject({
    exit: { code: 1 },
    output: expect.stringContaining(`cannot listen on 127.0.0.1 http-port ${http}`) as string,
  });
});

test('a Prometheus scrapes it, with the alert rules', async (context) => {
  if (spawnSync('prometheus', ['--version']).status !== 0) return context.skip('prometheus is not installed');
  const { cluster, http } = await nodeWithHttp();
  const port = await freePort();
  const file = path.join(cluster.dir, 'prometheus.yml');
  fs.writeFileSync(
    file,
    JSON.stringify({
      global: { scrape_interval: '1s', evaluation_interval: '1s' },
      rule_files: [rules],
      scrape_configs: [{ job_name: 'holdfast', static_configs: [{ targets: [`127.0.0.1:${http}`] }] }],
    }),
  );
  const prometheus = spawn(
    'prometheus',
    [
      `--config.file=${file}`,
      `--storage.tsdb.path=${path.join(cluster.dir, 'tsdb')}`,
      `--web.listen-address=127.0.0.1:${port}`,
    ],
    { stdio: 'ignore' },
  );
  onTestFinished(() => new Promise((resolve) => prometheus.once('exit', () => resolve()).kill('SIGKILL')));
  const query = async (expression: string): Promise<string | undefined> => {
    const response = await fetch(`http://127.0.0.1:${port}/api/v1/query?query=${encodeURIComponent(expression)}`);
    const { data } = (await response.json()) as { data: { result: { value: [number, string] }[] } };
    return data.result[0]?.value[1];
  };
  expect(await until('a scrape', () => query('up{job="holdfast"} + on () holdfast_raft_leader'))).toBe('2');
  expect(await query('scrape_samples_scraped')).toMatch(/^[2-9]\d\d$/);
  const loaded = (await (await fetch(`http://127.0.0.1:${port}/api/v1/rules`)).json()) as {
    data: { groups: { rules: { health: string }[] }[] };
  };
  expect(loaded.data.groups[0]?.rules.length).toBeGreaterThan(10);
});
