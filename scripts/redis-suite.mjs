// `npm run redis-suite [-- options] [units…]`: runs Redis's own test suite against redis-server and against Holdfast.
// A miss is a test that only redis-server passes. The run fails if a miss has no reason in
// test/redis-suite/expected.json, or if the counted units have too many. Needs tcl, Debian's apt and micromamba.
//
//   --nodes N            number of nodes (1)
//   --through follower   run the suite through a follower (with --nodes 3)
//   --tls                use TLS, through a proxy that adds it, since stock Tcl has none
//   --io-threads N       number of I/O threads
//   --tier               move every value to a tier before each command
//   --write              write the result to expected.json, keeping the reasons of known failures
//   --dist DIR           use the build in DIR
//   --logs DIR           keep the runner's output in DIR
//
// Each unit gets fresh servers. If a miss is said to follow from another, the unit runs again without the tests that
// fail for a reason of their own. That shows that the rest pass when no earlier failure leaves its state behind.
// A miss with the field `skipped` would keep its unit from ending, so only redis-server runs it. It still counts.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import tls from 'node:tls';
import { showCertificate } from './certificate.mjs';
import { ensureNewerServers, REDIS_8, whyMissing } from './newer-servers.mjs';
import { build, install, root } from './prepare.mjs';
import { SUITE_VERSION, unpackSuite } from './redis-source.mjs';
import { differences, parseResult, PERCENT_MIN, score } from './redis-suite-results.mjs';

/** Units in which Holdfast must pass PERCENT_MIN of the tests that redis-server passes. */
const COUNTED_UNITS = [
  'unit/type/string',
  'unit/type/incr',
  'unit/type/hash',
  'unit/type/hash-field-expire',
  'unit/type/list',
  'unit/type/set',
  'unit/type/zset',
  'unit/type/stream',
  'unit/type/stream-cgroups',
  'unit/expire',
  'unit/keyspace',
  'unit/multi',
  'unit/scripting',
  'unit/bitops',
  'unit/geo',
  'unit/scan',
];
const UNITS = [
  ...COUNTED_UNITS,
  'unit/protocol',
  'unit/quit',
  'unit/info-command',
  'unit/info-keysizes',
  'unit/auth',
  'unit/type/list-2',
  'unit/type/list-3',
  'unit/sort',
  'unit/bitfield',
  'unit/hyperloglog',
  'unit/dump',
  'unit/introspection',
  'unit/introspection-2',
  'unit/other',
  'unit/lazyfree',
  'unit/querybuf',
  'unit/replybufsize',
  'unit/pubsub',
  'unit/pubsubshard',
  'unit/tracking',
  'unit/functions',
  'unit/slowlog',
  'unit/latency-monitor',
  'unit/pause',
];
/** Tests tagged needs:repl would also make redis-server connect to addresses that are not ours. */
const RUNNER_OPTIONS = ['--durable', '--ignore-encoding', '--tags', '-slow -needs:repl'];
/**
 * Names of the fuzz, crash and security tests; a line that begins with a slash is a pattern. The last test fails on
 * redis-server 8.8, and leaves it in a state in which the unit never ends.
 */
const LEFT_OUT = path.join(root, 'test/redis-suite/left-out.txt');
const EXPECTED = path.join(root, 'test/redis-suite/expected.json');
const PEER_PORT_OFFSET = 10_000;
const PORT_FIRST = 7910;
const PORT_LAST = 7949;
/** Ports on which the suite itself listens. Concurrent runs use separate ranges. */
const SUITE_PORT_FIRST = 21_111;
const SUITE_PORTS = 100;
const READY_MS_MAX = 60_000;
const UNIT_SECONDS_MAX = 900;

function options(words) {
  const found = {
    nodes: 1,
    follower: false,
    tls: false,
    tier: false,
    ioThreads: '0',
    write: false,
    dist: undefined,
    units: [],
  };
  while (words.length > 0) {
    const word = words.shift();
    if (word === '--nodes') found.nodes = Number(words.shift());
    else if (word === '--through') found.follower = words.shift() === 'follower';
    else if (word === '--tls') found.tls = true;
    else if (word === '--tier') found.tier = true;
    else if (word === '--io-threads') found.ioThreads = words.shift() ?? '';
    else if (word === '--write') found.write = true;
    else if (word === '--dist') found.dist = path.resolve(words.shift() ?? '');
    else if (word === '--logs') found.logs = path.resolve(words.shift() ?? '');
    else if (word.startsWith('unit/')) found.units.push(word);
    else fail(`unknown option '${word}'`);
  }
  if (!(found.nodes >= 1 && found.nodes <= 7)) fail('--nodes is 1 to 7');
  if (found.follower && found.nodes < 2) fail('--through follower needs --nodes 2 or more');
  if (found.nodes > 1 && found.write) fail('--write is for one node; edit severalNodes and throughFollower yourself');
  if (found.units.length === 0) found.units = UNITS;
  return found;
}

function fail(text) {
  console.error(`redis-suite: ${text}`);
  process.exit(2);
}

/** Returns a message if a required tool is missing, otherwise undefined. */
function missing() {
  if (spawnSync('sh', ['-c', 'command -v tclsh']).status !== 0) return 'tclsh is not installed (Debian: tcl)';
  ensureNewerServers([REDIS_8]);
  return whyMissing(REDIS_8);
}

/** Child processes that still run. Each leads a process group, which includes its own children. */
const running = new Set();
const killGroup = (child) => running.has(child) && process.kill(-child.pid, 'SIGKILL');

/** Starts a program in the folder `cwd`, with its output in the file `log`. */
function launch(program, words, cwd, log) {
  const output = fs.openSync(log, 'w');
  const env = { ...process.env, TERM: 'dumb' };
  const child = spawn(program, words, { cwd, env, stdio: ['ignore', output, output], detached: true });
  fs.closeSync(output);
  child.once('spawn', () => running.add(child)).once('exit', () => running.delete(child));
  return { child, ended: once(child, 'exit') };
}

/** Starts a server in `dir`, and waits until `servingPort` resolves to a port. */
async function startServer(name, program, words, dir, servingPort) {
  const log = path.join(dir, 'server.log');
  const { child, ended } = launch(program, words, dir, log);
  const port = await until(`the start of ${name}`, () => {
    if (child.exitCode !== null) fail(`${name} ended (code ${child.exitCode}): ${fs.readFileSync(log, 'utf8')}`);
    return servingPort();
  });
  const stop = async () => {
    child.kill('SIGTERM');
    await ended;
    fs.rmSync(dir, { recursive: true });
  };
  return { name, port, suitePort: SUITE_PORT_FIRST + SUITE_PORTS * (port - PORT_FIRST), stop };
}

const isFree = (port) =>
  new Promise((resolve) => {
    const server = net.createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });

async function freePorts(count) {
  next: for (let first = PORT_FIRST; first + count - 1 <= PORT_LAST; first += count) {
    for (let port = first; port < first + count; port++) {
      if (!(await isFree(port)) || !(await isFree(port + PEER_PORT_OFFSET))) continue next;
    }
    return first;
  }
  return fail(`no ${count} free ports from ${PORT_FIRST} to ${PORT_LAST}`);
}

/** Sends one inline command and resolves the raw reply, or '' when nobody answers. */
const ask = (port, line) =>
  new Promise((resolve) => {
    const socket = net.connect(port, '127.0.0.1');
    let text = '';
    const done = () => {
      socket.destroy();
      resolve(text);
    };
    socket.setTimeout(2000, done);
    socket.on('error', done);
    socket.on('end', done);
    socket.on('connect', () => socket.write(`${line}\r\nQUIT\r\n`));
    socket.on('data', (data) => (text += data.toString('latin1')));
  });

async function until(what, condition) {
  const deadline = Date.now() + READY_MS_MAX;
  for (;;) {
    const value = await condition();
    if (value !== undefined) return value;
    if (Date.now() > deadline) fail(`${what} did not happen within ${READY_MS_MAX / 1000} s`);
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

/** Starts a proxy that forwards plain connections to a TLS port. Resolves to the proxy's port. */
function addTls(port) {
  const server = net.createServer({ allowHalfOpen: true, noDelay: true }, (plain) => {
    const secure = tls.connect({ port, host: '127.0.0.1', rejectUnauthorized: false, allowHalfOpen: true });
    secure.setNoDelay(true);
    for (const [from, to] of [
      [plain, secure],
      [secure, plain],
    ]) {
      from.pipe(to);
      from.on('error', () => to.destroy());
      from.on('close', () => to.destroy());
    }
  });
  server.unref();
  return new Promise((resolve) => server.listen(0, '127.0.0.1', () => resolve(server.address().port)));
}

async function startRedis({ workDir }) {
  const port = await freePorts(1);
  const words = [
    ...['--port', String(port), '--bind', '127.0.0.1', '--save', '', '--enable-debug-command', 'yes'],
    ...['--shutdown-on-sigterm', 'nosave now force'],
  ];
  return startServer('redis-server', REDIS_8.program, words, fs.mkdtempSync(path.join(workDir, 'redis-')), async () =>
    (await ask(port, 'DBSIZE')).startsWith(':') ? port : undefined,
  );
}

async function startHoldfast({ nodes, follower, tls: overTls, tier, ioThreads, dist, workDir }) {
  const first = await freePorts(overTls ? 2 * nodes : nodes);
  const dir = fs.mkdtempSync(path.join(workDir, 'holdfast-'));
  const words = [
    ...[path.join(dist, 'cli/main.js'), 'local', '--nodes', String(nodes), '--port', String(first)],
    ...['--dir', path.join(dir, 'data'), '--enable-debug-command', 'yes'],
    ...['--io-threads', ioThreads, '--loglevel', 'notice'],
    ...(tier ? ['--tier-dir', path.join(workDir, 'tier'), '--tier-memory', '64mb', '--tier-cools-all', 'yes'] : []),
    ...(overTls ? showCertificate(dir, first + nodes) : []),
  ];
  const ports = Array.from({ length: nodes }, (_, i) => first + i);
  const server = await startServer('Holdfast', process.execPath, words, dir, async () => {
    const roles = await Promise.all(ports.map(async (p) => /raft_state:(\w+)/.exec(await ask(p, 'INFO raft'))?.[1]));
    const answers = await Promise.all(ports.map((p) => ask(p, 'DBSIZE')));
    if (!answers.every((text) => text.startsWith(':')) || !roles.includes('leader')) return undefined;
    return ports[roles.indexOf(follower ? 'follower' : 'leader')];
  });
  return overTls ? { ...server, port: await addTls(server.port + nodes) } : server;
}

/** Runs one unit without the tests in `skip`, stops the server, and returns the result of each test. */
async function runUnit(unit, { name, port, suitePort, stop }, { workDir, logs = workDir }, skip = []) {
  const log = path.join(logs, `${unit.replaceAll('/', '_')}.${name}.log`);
  const words = [
    ...['tests/test_helper.tcl', '--host', '127.0.0.1', '--port', String(port), '--baseport', String(suitePort)],
    ...['--single', unit, '--skipfile', LEFT_OUT, ...RUNNER_OPTIONS],
    ...skip.flatMap((test) => ['--skiptest', test]),
  ];
  fs.mkdirSync(logs, { recursive: true });
  const { child, ended } = launch('tclsh', words, workDir, log);
  const timer = setTimeout(() => killGroup(child), UNIT_SECONDS_MAX * 1000);
  await ended;
  clearTimeout(timer);
  await stop();
  return parseResult(fs.readFileSync(log, 'utf8'));
}

/** Returns a unit's expected misses. There are more with several nodes, and through a follower. */
const expectedMisses = (expectation, unit, { nodes, follower }) => ({
  ...expectation.units[unit]?.misses,
  ...(nodes > 1 ? expectation.severalNodes[unit] : {}),
  ...(follower ? expectation.throughFollower[unit] : {}),
});

/** Returns a message for each miss that is said to follow from another, and fails without that one too. */
async function checkFollowers(unit, expected, chosen) {
  const names = Object.keys(expected);
  const followers = names.filter((name) => expected[name].reason === 'follows');
  if (followers.length === 0) return [];
  const own = names.filter((name) => !followers.includes(name));
  const server = { ...(await startHoldfast(chosen)), name: 'Holdfast-again' };
  const { passed, failed } = await runUnit(unit, server, chosen, own);
  return followers
    .filter((name) => failed.has(name) || !passed.includes(name))
    .map((name) => `fails even without the tests that cannot pass: ${name}\n      ${failed.get(name) ?? ''}`);
}

/** Runs one unit on both servers, prints how they compare, and returns its entry for expected.json. */
async function compareUnit(unit, expected, chosen) {
  const started = Date.now();
  const [redis, holdfast] = [await startRedis(chosen), await startHoldfast(chosen)];
  const skipped = Object.keys(expected).filter((name) => expected[name].skipped !== undefined);
  const [theirs, ours] = await Promise.all([runUnit(unit, redis, chosen), runUnit(unit, holdfast, chosen, skipped)]);
  const { passed, misses: details } = score(theirs, ours);
  const varying = Object.keys(expected).filter((name) => expected[name].varies);
  const misses = Object.fromEntries(
    [...details.keys(), ...varying].map((name) => [name, expected[name] ?? { reason: '' }]),
  );
  const found = [
    ...differences(chosen.write ? misses : expected, theirs, ours),
    ...(await checkFollowers(unit, misses, chosen)),
  ];
  console.log(
    `${unit.padEnd(28)} ${String(passed).padStart(4)} of ${String(theirs.passed.length).padEnd(4)} ` +
      `${String(Math.round((Date.now() - started) / 1000)).padStart(3)} s  ${found.length === 0 ? 'as expected' : 'DIFFERS'}`,
  );
  for (const line of found) console.log(`    ${line}`);
  for (const name of theirs.failed.keys()) console.log(`    not counted, since redis-server fails it: ${name}`);
  if (found.length > 0) process.exitCode = 1;
  return { redis: theirs.passed.length, holdfast: passed, misses };
}

function reportShare(results) {
  const sum = (server) => COUNTED_UNITS.reduce((total, unit) => total + results[unit][server], 0);
  const percent = (100 * sum('holdfast')) / sum('redis');
  console.log(
    `In the ${COUNTED_UNITS.length} counted units, Holdfast passes ${sum('holdfast')} of the ${sum('redis')} tests ` +
      `that redis-server passes: ${percent.toFixed(2)} %. It must pass ${PERCENT_MIN} %.`,
  );
  if (!(percent >= PERCENT_MIN)) process.exitCode = 1;
}

async function main() {
  const chosen = options(process.argv.slice(2));
  const lacking = missing();
  if (lacking !== undefined) fail(`cannot run: ${lacking}`);
  chosen.workDir = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-redis-suite-'));
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    process.once(signal, () => process.exit(128 + os.constants.signals[signal]));
  process.once('exit', () => {
    running.forEach(killGroup);
    fs.rmSync(chosen.workDir, { recursive: true, maxRetries: 5 });
  });
  unpackSuite(chosen.workDir);
  if (chosen.dist === undefined) {
    install();
    build();
    chosen.dist = path.join(root, 'dist');
  }
  console.log(
    `redis-suite: the tests of Redis ${SUITE_VERSION} that redis-server ${REDIS_8.version} passes, on ${chosen.nodes} ` +
      `node${chosen.nodes === 1 ? '' : 's'}, through the ${chosen.follower ? 'follower' : 'leader'}${chosen.tls ? ', over TLS' : ''}`,
  );
  const expectation = JSON.parse(fs.readFileSync(EXPECTED, 'utf8'));
  const results = {};
  for (const unit of chosen.units)
    results[unit] = await compareUnit(unit, expectedMisses(expectation, unit, chosen), chosen);
  if (COUNTED_UNITS.every((unit) => unit in results)) reportShare(results);
  Object.assign(expectation.units, results);
  if (chosen.write) fs.writeFileSync(EXPECTED, `${JSON.stringify(expectation, undefined, 2)}\n`);
}

await main().catch((error) => fail(error.message));
