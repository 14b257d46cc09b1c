// `npm run memcached-suite [-- options] [files…]`: runs memcached's own tests against memcached and against Holdfast,
// and fails if more fail on Holdfast. The tests come from Debian's source package, which needs `deb-src` in apt's sources.
//
//   --nodes N      number of nodes (1); with more, the tests go through a follower
//   --source DIR   an unpacked memcached 1.6.18, in place of Debian's
//   --dist DIR     use the build in DIR
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { build, install, root } from './prepare.mjs';
import { ensureMemcached } from './tools.mjs';

/** The files that need nothing but a running server. They connect only to the address that they are given. */
const FILES = [
  ...['cas', 'flags', 'getandtouch', 'getset', 'incrdecr', 'issue_41', 'issue_68', 'metaget', 'multiversioning'],
  ...['noreply', 'touch', 'malicious-commands', 'binary', 'binary-get', 'bogus-commands'],
];
const CACHE = path.join(os.homedir(), '.cache', 'holdfast', 'memcached-source');
const VERSION = '1.6.18';
/** memcached's default, which one of the tests expects to find. */
const CLIENTS_MAX = 1024;
const FILE_MS_MAX = 600_000;
const READY_MS_MAX = 60_000;

function fail(text) {
  console.error(`memcached-suite: ${text}`);
  process.exit(2);
}

function debianSource() {
  const source = path.join(CACHE, `memcached-${VERSION}`);
  if (fs.existsSync(source)) return source;
  fs.mkdirSync(CACHE, { recursive: true });
  const { stderr, error } = spawnSync('apt-get', ['source', '-qq', 'memcached'], { cwd: CACHE, encoding: 'utf8' });
  if (!fs.existsSync(source))
    fail(`apt-get source gave no memcached ${VERSION}; name one with --source. ${error?.message ?? stderr}`);
  return source;
}

/** Sends a request, and resolves to all that comes back; '' if nobody listens. */
function ask(port, request) {
  return new Promise((resolve) => {
    let text = '';
    const socket = net.connect(port, '127.0.0.1').setEncoding('latin1');
    socket.on('data', (data) => (text += data));
    socket.on('error', () => resolve('')).on('close', () => resolve(text));
    socket.end(request);
  });
}

/** Returns the first of `count` free ports in a row. */
async function freePorts(count) {
  const listen = (port) =>
    new Promise((resolve) => {
      const server = net.createServer().once('error', () => resolve(undefined));
      server.listen(port, '127.0.0.1', () => resolve(server));
    });
  for (;;) {
    const servers = [await listen(0)];
    const { port } = servers[0].address();
    for (let i = 1; i < count; i++) servers.push(await listen(port + i));
    for (const server of servers) if (server !== undefined) await once(server.close(), 'close');
    if (!servers.includes(undefined)) return port;
  }
}

async function startMemcached() {
  const port = await freePorts(1);
  const child = spawn('memcached', ['-l', '127.0.0.1', '-p', String(port), '-m', '1024', '-u', os.userInfo().username]);
  process.once('exit', () => child.kill('SIGKILL'));
  for (const deadline = Date.now() + READY_MS_MAX; (await ask(port, 'mn\r\n')) === '';) {
    if (Date.now() > deadline) fail('memcached does not start');
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  return port;
}

async function startHoldfast(dist, nodes) {
  const { startCluster } = await import(pathToFileURL(path.join(dist, 'embedded/index.js')).href);
  const first = await freePorts(nodes);
  const directives = { 'memcached-port': first, 'memcached-maxmemory': '1gb', maxclients: CLIENTS_MAX };
  const cluster = await startCluster({ nodes, directives });
  const states = await Promise.all(cluster.nodes.map(({ port }) => ask(port, 'INFO raft\r\n')));
  const follower = states.findIndex((text) => text.includes('raft_state:follower'));
  return { cluster, port: first + Math.max(0, follower) };
}

/** Runs one file on an empty server. Returns the number of tests that pass, the others, and whether it ran through. */
async function runFile(source, workDir, file, port) {
  await ask(port, 'flush_all\r\n');
  // The tests signal a server that they have started, so they get a process group of their own.
  const child = spawn('perl', [path.join(source, 't', `${file}.t`)], {
    cwd: workDir,
    env: { ...process.env, T_MEMD_USE_DAEMON: `127.0.0.1:${port}` },
    stdio: ['ignore', 'pipe', 'ignore'],
    detached: true,
    timeout: FILE_MS_MAX,
  });
  let text = '';
  child.stdout.setEncoding('latin1').on('data', (data) => (text += data));
  await once(child, 'close');
  const passed = text.match(/^ok \d+/gm)?.length ?? 0;
  const failed = text.match(/^not ok \d+.{0,100}/gm) ?? [];
  return { passed, failed, isWhole: new RegExp(`^1\\.\\.${passed + failed.length}$`, 'm').test(text) };
}

const { values, positionals } = parseArgs({
  options: { nodes: { type: 'string', default: '1' }, source: { type: 'string' }, dist: { type: 'string' } },
  allowPositionals: true,
});
const unknown = positionals.find((file) => !FILES.includes(file));
if (unknown !== undefined) fail(`'${unknown}' is none of ${FILES.join(', ')}`);
if (!ensureMemcached()) fail('memcached is needed and could not be installed (Debian: memcached)');
const source = path.resolve(values.source ?? debianSource());
if (values.dist === undefined) {
  install();
  build();
}

// The tests ask this program which features the server has. It names none.
const workDir = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-memcached-suite-'));
process.once('exit', () => fs.rmSync(workDir, { recursive: true, force: true }));
process.once('SIGINT', () => process.exit(130));
fs.writeFileSync(path.join(workDir, 'memcached-debug'), `#!/bin/sh\necho memcached ${VERSION}\n`, { mode: 0o755 });

const memcachedPort = await startMemcached();
const { cluster, port } = await startHoldfast(
  path.resolve(values.dist ?? path.join(root, 'dist')),
  Number(values.nodes),
);
let isWorse = false;
for (const file of positionals.length > 0 ? positionals : FILES) {
  const theirs = await runFile(source, workDir, file, memcachedPort);
  const ours = await runFile(source, workDir, file, port);
  const counts = ({ passed, failed, isWhole }) =>
    `${passed} of ${passed + failed.length}${isWhole ? '' : ', broke off'}`;
  console.log(`${file.padEnd(20)} memcached ${counts(theirs).padEnd(28)} Holdfast ${counts(ours)}`);
  for (const [name, { failed }] of Object.entries({ memcached: theirs, Holdfast: ours }))
    for (const line of failed.slice(0, 10)) console.log(`    ${name}: ${line}`);
  isWorse ||= !ours.isWhole || ours.failed.length > theirs.failed.length;
}
await cluster.close();
process.exit(isWorse ? 1 : 0);
