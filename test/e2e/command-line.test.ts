// The command line: mistakes are named where they are, nothing starts by accident, and nothing shares a directory.
// Tier: all
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { text as textOf } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { startCluster, tempDir } from './lib/cluster.ts';
import { doctorSays } from './lib/doctor.ts';
import { HoldfastProcess, MAIN, runHoldfast } from './lib/node-process.ts';
import { freePort } from './lib/ports.ts';
import { RespClient } from './lib/resp.ts';

function scratch(): string {
  const dir = tempDir();
  onTestFinished(() => removeWhole(dir));
  return dir;
}

async function fails(...args: string[]): Promise<string> {
  const { exit, output } = await runHoldfast(args);
  expect(exit, output).toEqual({ code: 1, signal: null });
  expect(output).toMatch(/^holdfast: /m);
  expect(output, 'an operator gets no stack trace').not.toMatch(/\n\s+at .*:\d+:\d+/);
  return output;
}

test('a mistake in the file names the file, the line and what was expected; all of them at once', async () => {
  const dir = scratch();
  const file = path.join(dir, 'holdfast.conf');
  fs.writeFileSync(
    file,
    ['# comment', 'port 7000', 'prot 7001', '', 'maxmemory lots', 'appendfsync no', 'node-id "unclosed'].join('\n'),
  );
  const output = await fails('serve', file);
  expect(output).toContain(`${file}:3: `);
  expect(output).toMatch(/:3: .*prot.*\bport\b/);
  expect(output).toMatch(/:5: .*maxmemory.*lots/);
  expect(output).toMatch(/:6: .*appendfsync.*every write is synced to disk on a majority/);
  expect(output).toMatch(/:7: the " at column 9 is not closed/);
});

test('redis.conf as Debian ships it starts a node once its dir is another', async (context) => {
  if (!fs.existsSync('/etc/redis/redis.conf')) return context.skip('there is no redis.conf here');
  const dir = scratch();
  const file = path.join(dir, 'redis.conf');
  const text = fs.readFileSync('/etc/redis/redis.conf', 'utf8');
  expect(text).toContain('\ndir /var/lib/redis\n');
  fs.writeFileSync(file, text.replace('\ndir /var/lib/redis\n', `\ndir ${path.join(dir, 'data')}\n`));
  const port = await freePort();
  // Those of this test; the file's are taken by another server, or not writable, where the tests run.
  const own = ['--port', String(port), '--logfile', ''];
  expect((await runHoldfast(['init', file, ...own])).exit.code).toBe(0);
  const node = new HoldfastProcess(['serve', file, ...own]);
  onTestFinished(() => node.kill('SIGKILL'));
  await node.says(/ready to serve/);
  expect(node.output).toMatch(/ignored Redis directives.*rdbcompression.*appendfsync \(always always\)/);
  const client = await RespClient.connect(port);
  expect(await client.ask('SET', 'k', 'v')).toBe('OK');
  client.close();
});

test('a mistake on the command line names the directive', async () => {
  expect(await fails('serve', '--port', 'seven')).toMatch(/port.*seven.*0.*65535/);
  expect(await fails('serve', '--election-timeout-ms', '100', '--heartbeat-interval-ms', '50')).toMatch(
    /election-timeout-ms.*250/,
  );
  expect(await fails('init', '--peers', 'n2=127.0.0.1:1,n3=127.0.0.1:2', '--dir', scratch())).toMatch(/n1.*n2, n3/);
  expect(await fails('serve', '--peer-bind', '0.0.0.0')).toMatch(/cluster-secret/);
  expect(await fails('local', '--nodes=12')).toMatch(/--nodes must be a whole number from 1 to 7, not '12'/);
  expect(await fails('srve')).toMatch(/unknown command 'srve'; did you mean serve\?/);
  expect(await fails('local', '--node=3')).toMatch(/unknown option --node; did you mean --nodes\?/);
  expect(await fails('serve', path.join(scratch(), 'missing.conf'))).toMatch(/missing\.conf/);
});

test.each([
  ['follow 127.0.0.1:1', "unknown command 'follow'"],
  ['local --dir DIR/local --log-only 1', 'log-only'],
  ['chaos --log-only 1', 'log-only'],
  ['snapshot list --from DIR', 'from: unknown directive'],
  ['restore --store DIR --to-time 2026-01-31T12:00:00Z --dry-run', /to-time|needs --at/],
  ['key show k --at 5 --from DIR', "does not accept '--from'"],
  ['log query --key k --store DIR --to 5', "'--to 5' cannot be used"],
])('holdfast %s is refused for its former name', async (line, reason) => {
  const dir = scratch();
  expect(await fails(...line.split(' ').map((word) => word.replace('DIR', dir)))).toMatch(reason);
});

test('version and help', async () => {
  expect((await runHoldfast(['version'])).output).toMatch(/^\d+\.\d+\.\d+\n$/);
  expect((await runHoldfast([])).output).toMatch(/holdfast init .*\n[^]*holdfast serve /);
});

test('serve without init says what to do', async () => {
  const dir = scratch();
  const port = String(await freePort());
  expect(await fails('serve', '--port', port, '--dir', path.join(dir, 'nothing'))).toMatch(
    /does not exist.*holdfast init/,
  );
  expect(await fails('serve', '--port', port, '--dir', dir)).toMatch(/holds no node.*holdfast init/);
});

test('init happens once; a directory belongs to one node, and to one process', async () => {
  const cluster = await startCluster({ nodes: 1 });
  const node = cluster.node(0);
  expect(await fails('init', ...node.directives)).toMatch(/is in use by process|holds a node already/);
  const other = [...node.directives];
  other[other.indexOf('--port') + 1] = String(await freePort());
  expect(await fails('serve', ...other)).toMatch(new RegExp(`is in use by process ${node.running.pid}; stop it first`));
  expect(await node.ask('SET', 'undisturbed', 'yes')).toBe('OK');
  expect(await node.stop()).toEqual({ code: 0, signal: null });
  expect(await fails('init', ...node.directives)).toMatch(/holds a node already; a directory is initialised only once/);
  other[other.indexOf('--node-id') + 1] = 'n9';
  expect(await fails('serve', ...other)).toMatch(/belongs to node n1, not n9/);
});

test('doctor knows the node that runs, and its members', async () => {
  const directives = ['--cluster-secret', 'of-these-two-nodes-alone'];
  const cluster = await startCluster({ nodes: 2, directives });
  const node = cluster.node(0);
  const { exit, output } = await doctorSays(
    node.directives,
    new RegExp(`^ok +ports +this node is running as process ${node.running.pid} `, 'm'),
    /^ok +members +n2 answered/m,
  );
  expect(exit.code).toBe(/^problem /m.test(output) ? 1 : 0);
  const other = await doctorSays(
    [...node.directives, '--cluster-secret', 'of-others'],
    /^problem +members +n2 .*cluster-secret differs/m,
  );
  expect(other.exit.code).toBe(1);
});

test('ports that are taken are named', async () => {
  const cluster = await startCluster({ cold: true });
  const node = cluster.node(0);
  await node.init();
  for (const [port, pattern] of [
    [node.port, /cannot listen on 127\.0\.0\.1 port \d+: .*EADDRINUSE/],
    [node.peerPort, /the peer port .* cannot be bound: .*EADDRINUSE/],
  ] as const) {
    const server = net.createServer();
    await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
    try {
      expect(await fails('serve', ...node.directives)).toMatch(pattern);
    } finally {
      await new Promise((resolve) => server.close(resolve));
    }
  }
});

test('a file as redis.conf has it: quotes, units, include; the command line wins; CONFIG REWRITE keeps it', async () => {
  const dir = scratch();
  const port = await freePort();
  const included = path.join(dir, 'more.conf');
  const file = path.join(dir, 'holdfast.conf');
  fs.writeFileSync(included, 'maxmemory 100mb\nmaxclients 77\n');
  fs.writeFileSync(
    file,
    `# ours\nport ${port}\nbind 127.0.0.1\ndir "${dir}/d\\x61ta"\npeer-port ${port + 10_000}\nMAXMEMORY 1gb\ninclude more.conf\n`,
  );
  const init = await runHoldfast(['init', file]);
  expect(init.output).toMatch(/^created the data directory of node n1 in cluster [0-9a-f]{16}\n$/);
  const process = new HoldfastProcess(['serve', file, '--maxclients', '55']);
  onTestFinished(async () => {
    process.kill('SIGKILL');
    await process.exited;
  });
  await process.says(/ready to serve/);
  expect(fs.existsSync(path.join(dir, 'data', 'identity.json'))).toBe(true);
  const client = await RespClient.connect(port);
  expect(await client.ask('CONFIG', 'GET', 'maxclients')).toEqual(['maxclients', '55']);
  expect(await client.ask('CONFIG', 'GET', 'maxmemory')).toEqual(['maxmemory', String(100 * 1024 * 1024)]);
  expect(await client.ask('CONFIG', 'SET', 'maxmemory', '200mb')).toBe('OK');
  expect(await client.ask('CONFIG', 'REWRITE')).toBe('OK');
  expect(fs.readFileSync(file, 'utf8')).toMatch(/^# ours\n/);
  process.kill('SIGTERM');
  expect(await process.exited).toEqual({ code: 0, signal: null });
  const again = new HoldfastProcess(['serve', file]);
  onTestFinished(async () => {
    again.kill('SIGKILL');
    await again.exited;
  });
  await again.says(/ready to serve/);
  const second = await RespClient.connect(port);
  expect(await second.ask('CONFIG', 'GET', 'maxmemory')).toEqual(['maxmemory', String(200 * 1024 * 1024)]);
  const shutdown = second.send('SHUTDOWN').catch(() => 'closed');
  expect(await again.exited).toEqual({ code: 0, signal: null });
  expect(await shutdown).toBe('closed');
});

test('a command whose reader has gone, as `head` does, ends without a stack trace', async () => {
  const child = spawn(process.execPath, [MAIN, 'help'], { stdio: ['ignore', 'pipe', 'pipe'] });
  child.stdout.destroy();
  expect(await Promise.all([textOf(child.stderr), once(child, 'exit')])).toEqual(['', [0, null]]);
});
