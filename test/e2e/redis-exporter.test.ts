// redis_exporter, unchanged, against real nodes: as a monitor of Sentinels, and of a replica.
import { spawn } from 'node:child_process';
import { expect, onTestFinished, test } from 'vitest';
import { needs } from '../lib/needs.ts';
import { startCluster } from './lib/cluster.ts';
import { freePort, freePorts } from './lib/ports.ts';
import { until } from './lib/until.ts';

/** Starts the exporter. Returns a function that waits until its metrics of a port have all these lines. */
async function startExporter(): Promise<(port: number, lines: () => Promise<readonly string[]>) => Promise<string>> {
  const address = `127.0.0.1:${await freePort()}`;
  const args = ['--web.listen-address', address, '--redis.addr', ''];
  const exporter = spawn('prometheus-redis-exporter', args, { stdio: 'ignore' });
  onTestFinished(() => void exporter.kill('SIGKILL'));
  return (port, lines) => {
    let missing: readonly string[] = [];
    return until(
      () => `the metrics ${missing.join(', ')}`,
      async () => {
        const text = await (await fetch(`http://${address}/scrape?target=127.0.0.1:${port}`)).text();
        missing = (await lines()).filter((line) => !text.includes(`\n${line}`));
        return missing.length === 0 && text;
      },
    );
  };
}

test('redis_exporter gives its Sentinel metrics from sentinel-port, also after a failover', async (context) => {
  needs(context, 'redis_exporter');
  const firstSentinel = await freePorts(3);
  const cluster = await startCluster({ nodeDirectives: (place) => ['--sentinel-port', String(firstSentinel + place)] });
  const scrape = await startExporter();
  const sentinelLines = (alive: number) => async (): Promise<string[]> => {
    const master = `master_address="127.0.0.1:${(await cluster.leader()).port}",master_name="mymaster"`;
    return [
      'redis_up 1\n',
      'redis_sentinel_masters 1\n',
      'redis_sentinel_tilt 0\n',
      `redis_sentinel_master_status{${master},master_status="ok"} 1\n`,
      `redis_sentinel_master_slaves{${master}} 2\n`,
      `redis_sentinel_master_sentinels{${master}} 3\n`,
      `redis_sentinel_master_ok_slaves{${master}} ${alive - 1}\n`,
      `redis_sentinel_master_ok_sentinels{${master}} ${alive}\n`,
      `redis_sentinel_master_ckquorum_status{master_name="mymaster",message="OK ${alive} usable`,
    ];
  };
  for (const place of cluster.nodes.keys()) {
    const metrics = await scrape(firstSentinel + place, sentinelLines(3));
    expect(metrics, 'alerts count the masters by this label').not.toMatch(/role="(master|slave)"/);
  }

  const [follower] = await cluster.followers();
  const metrics = await scrape(follower!.port, async () => [
    `redis_master_last_io_seconds_ago{master_host="127.0.0.1",master_port="${(await cluster.leader()).port}"} 0\n`,
    'redis_slave_priority 100\n',
  ]);
  expect(metrics).not.toContain('redis_sentinel_');

  await (await cluster.leader()).kill9();
  await scrape(firstSentinel + cluster.nodes.indexOf(cluster.alive[0]!), sentinelLines(2));
});
