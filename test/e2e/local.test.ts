// `holdfast local`: ports that are taken, ports that are free, and an end that takes everything along.
// Tier: all
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { has, needs } from '../lib/needs.ts';
import { tempDir } from './lib/cluster.ts';
import { doctorSaysIn } from './lib/doctor.ts';
import { HoldfastProcess, runHoldfast } from './lib/node-process.ts';
import { freePorts } from './lib/ports.ts';
import { RespClient } from './lib/resp.ts';
import { until } from './lib/until.ts';

function scratch(): string {
  const dir = tempDir();
  onTestFinished(() => removeWhole(dir));
  return dir;
}

/** Every process that has this directory among its arguments. */
function processesOf(dir: string): number[] {
  return fs
    .readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
    .filter((pid) => {
      try {
        return fs.readFileSync(`/proc/${pid}/cmdline`, 'latin1').includes(dir);
      } catch {
        return false;
      }
    });
}

test('a port that another server has is named, and nothing is ready', async () => {
  const port = await freePorts(3);
  // It answers as a Redis would.
  const other = net.createServer((socket) => socket.on('error', () => {}).on('data', () => socket.write(':0\r\n')));
  await new Promise<void>((resolve) => other.listen(port + 1, '127.0.0.1', resolve));
  onTestFinished(() => void other.close());
  const dir = path.join(scratch(), 'data');
  const { exit, output } = await runHoldfast(['local', '--port', String(port), '--dir', dir]);
  expect(exit).toEqual({ code: 1, signal: null });
  expect(output).toMatch(new RegExp(`^holdfast: port ${port + 1} is in use on this machine`));
  expect(output).not.toContain('ready');
  expect(fs.existsSync(dir)).toBe(false);
});

test('a start prints no log where nothing is wrong; a killed node comes back; the nodes have a secret that no list of processes shows', async () => {
  const dir = path.join(scratch(), 'data');
  const local = new HoldfastProcess(['local', '--port', '0', '--dir', dir]);
  onTestFinished(async () => {
    local.kill('SIGTERM');
    await local.exited;
  });
  const port = Number(/-p (\d+)/.exec(await local.says(/redis-cli -p \d+/))?.[1]);
  expect(local.output).not.toMatch(/ INFO |cluster-secret/);
  const secret = /^cluster-secret (\w{64})$/m.exec(fs.readFileSync(path.join(dir, 'secret.conf'), 'utf8'))?.[1];
  const client = await RespClient.connect(port);
  expect(await client.ask('CONFIG', 'GET', 'cluster-secret')).toEqual(['cluster-secret', secret]);
  const pid = Number(/process_id:(\d+)/.exec((await client.ask('INFO', 'server')) as string)?.[1]);
  if (has('procfs')) expect(fs.readFileSync(`/proc/${pid}/cmdline`, 'latin1')).not.toContain(secret);
  process.kill(pid, 'SIGKILL');
  await local.says(/node n1 exited \(SIGKILL\); restarting it in 3 s[^]*node n1 is back/);
  const again = await RespClient.connect(port);
  expect(await again.ask('INCR', 'writes')).toBe(1);
  // The connection ends without a reply.
  again.send('SHUTDOWN').catch(() => {});
  await local.says(/node n1 exited \(code 0\); it stays down/);
});

test('port 0 takes free ones; kill -9 takes nodes and snapshotter along; the data are there on other ports', async (context) => {
  needs(context, 'procfs');
  const dir = path.join(scratch(), 'data');
  const args = ['local', '--port', '0', '--dir', dir];
  const first = new HoldfastProcess(args);
  onTestFinished(() => first.kill('SIGKILL'));
  const portOf = async (local: HoldfastProcess): Promise<number> =>
    Number(/-p (\d+)/.exec(await local.says(/ready\. 3 nodes[^]*redis-cli -p \d+/))?.[1]);
  const client = await RespClient.connect(await portOf(first));
  const metrics = await Promise.all(
    /(http:\S+\/metrics) and ports (\d+), (\d+)/
      .exec(await first.says(/Metrics for Prometheus are at .*/))!
      .slice(1)
      .map((where) => fetch(where.replace(/^\d+$/, 'http://127.0.0.1:$&/metrics'))),
  );
  expect(metrics.map(({ status }) => status)).toEqual([200, 200, 200]);
  expect(await client.ask('SET', 'kept', 'yes')).toBe('OK');
  client.close();
  await until('three nodes, a snapshotter and their parent', () => processesOf(dir).length === 5);
  first.kill('SIGKILL');
  await until('all of them to be gone', () => processesOf(dir).length === 0);
  const second = new HoldfastProcess(args);
  onTestFinished(() => second.kill('SIGKILL'));
  const again = await RespClient.connect(await portOf(second));
  expect(await again.ask('GET', 'kept')).toBe('yes');
  again.close();
  second.kill('SIGTERM');
  expect(await second.exited).toEqual({ code: 0, signal: null });
});

test('doctor and status without arguments check the cluster that runs in its folder', async () => {
  const cwd = scratch();
  const local = new HoldfastProcess(['local', '--nodes=2', '--port=0', '--requirepass=--a=b'], { cwd });
  onTestFinished(() => local.kill('SIGKILL'));
  await local.says(/ready\. 2 nodes/);
  await doctorSaysIn(
    cwd,
    [],
    /^ok +cluster +holdfast local runs n1, n2 in /m,
    /^ok +ports +n1: this node is running as process /m,
    /^ok +ports +n2: this node is running as process /m,
    /^ok +members +n2: n1 answered/m,
  );
  await until('a status without alerts', async () => {
    const { exit, output } = await runHoldfast(['status'], undefined, undefined, cwd);
    return exit.code === 0 && /^n1 .*\n^n2 /m.test(output);
  });
  local.kill('SIGTERM');
  await local.exited;
  expect(fs.existsSync(path.join(cwd, 'data/local.json'))).toBe(false);
});

test('serve on port 0 says which one it took, and tells systemd once it serves', async () => {
  const dir = scratch();
  const reported = path.join(dir, 'told');
  fs.writeFileSync(path.join(dir, 'systemd-notify'), `#!/bin/sh\necho "$NOTIFY_SOCKET $*" > '${reported}'\n`, {
    mode: 0o755,
  });
  const directives = ['--dir', path.join(dir, 'data'), '--port', '0', '--bind', '127.0.0.1'];
  expect((await runHoldfast(['init', ...directives])).exit.code).toBe(0);
  const node = new HoldfastProcess(['serve', ...directives], {
    env: { ...process.env, PATH: `${dir}:${process.env['PATH']}`, NOTIFY_SOCKET: '/run/notify' },
  });
  onTestFinished(() => node.kill('SIGKILL'));
  const port = Number(/port=(\d+)/.exec(await node.says(/accepting clients port=\d+/))?.[1]);
  const client = await RespClient.connect(port);
  expect(await client.ask('CONFIG', 'GET', 'port')).toEqual(['port', String(port)]);
  client.close();
  await until(
    'systemd to be told',
    () => fs.existsSync(reported) && fs.readFileSync(reported, 'utf8') === '/run/notify --ready\n',
  );
});
