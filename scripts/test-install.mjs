// `npm run test:install`: checks that the package works once installed. It installs the last commit into empty folders,
// packed from a fresh clone and as a git URL, with npm 10 and 11. There each supported Node.js runs `holdfast local`
// for a SET and a GET, and a test with an embedded cluster; vitest runs the example of docs/getting-started.md.
// Node.js 20 then writes SQLite files with better-sqlite3. Needs the registry, for the packages `node` and `npm`, and a
// C++ compiler. Takes some minutes.
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { root } from './prepare.mjs';

const NODES = ['20', '22', '24'];
const READY_MS_MAX = 60_000;
/** Longest wait for a row in an SQLite file. The console writes one a minute. */
const FILE_MS_MAX = 180_000;
const CHAOS_HISTORY = [
  { begun: '2026-01-31T12:00:00.000Z', release: '1', seed: 7, nodes: 3, faults: [], workloads: ['register'] },
  { workload: 'register', client: 1, node: 'n1', from: 0, to: 2, command: ['SET', 'k', '1'], reply: 'OK' },
  { ended: 100, undecided: 0 },
];
const TEST = `import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import net from 'node:net';
import { startCluster } from 'holdfast';

let cluster;
before(async () => { cluster = await startCluster(); });
after(() => cluster.close());

test('SET and GET', async () => {
  const socket = net.connect(cluster.port, cluster.host);
  socket.write('SET greeting hello\\r\\nGET greeting\\r\\nQUIT\\r\\n');
  let text = '';
  for await (const data of socket) text += data;
  assert.equal(text, '+OK\\r\\n$5\\r\\nhello\\r\\n+OK\\r\\n');
});
`;
const TYPED = `import { startCluster, type Cluster } from 'holdfast';
const cluster: Cluster = await startCluster({ nodes: 3, directives: { maxmemory: '100mb' } });
const port: number = cluster.nodes[0]!.port;
// @ts-expect-error there is no such option
await startCluster({ node: port });
await cluster.close();
`;
const TYPED_REQUIRE = `import holdfast = require('holdfast');
const nodes: Promise<number> = holdfast.startCluster().then((cluster) => cluster.close().then(() => cluster.nodes.length));
void nodes;
`;

/** Returns the example of docs/getting-started.md, as a reader would copy it. */
function pageExample() {
  const blocks = fs.readFileSync(path.join(root, 'docs/getting-started.md'), 'utf8').matchAll(/```js\n([^]*?)```/g);
  const code = Array.from(blocks, ([, text]) => text).find((text) => text.includes("from 'holdfast'"));
  if (code === undefined) throw new Error('docs/getting-started.md has no example');
  return code;
}

const scratch = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-install-'));
let failed = 0;

function run(command, args, cwd, env = process.env) {
  const result = spawnSync(command, args, { cwd, env, encoding: 'utf8' });
  return { ok: result.status === 0, text: `${result.stdout ?? ''}${result.stderr ?? ''}${result.error ?? ''}` };
}

function must(what, { ok, text }) {
  if (ok) return text;
  throw new Error(`${what} failed:\n${text.slice(-4000)}`);
}

function folder(name) {
  const dir = path.join(scratch, name);
  fs.mkdirSync(dir);
  return dir;
}

/** Installs a package, and returns the path of one of its files. */
function tool(name, version, file) {
  const dir = folder(`${name}-${version}`);
  // The package `node` fetches its program in an install script.
  fs.writeFileSync(path.join(dir, 'package.json'), JSON.stringify({ private: true, allowScripts: { node: true } }));
  must(`npm install ${name}@${version}`, run('npm', ['install', `${name}@${version}`], dir));
  return path.join(dir, 'node_modules', name, file);
}

/** Sends inline commands and QUIT, and returns the replies. */
function send(port, commands) {
  const code = `const s = require('node:net').connect(${port}, '127.0.0.1'); s.write(process.argv[1]); s.pipe(process.stdout)`;
  return must(commands, run(process.execPath, ['-e', code, `${commands}\r\nQUIT\r\n`], scratch));
}

async function until(what, holds) {
  for (const deadline = Date.now() + FILE_MS_MAX; !holds();) {
    if (Date.now() > deadline) throw new Error(`${what} did not come within ${FILE_MS_MAX / 1000} s`);
    await new Promise((resolve) => setTimeout(resolve, 5000));
  }
}

/** Runs a SET and a GET against `holdfast local`, started through the folder's own bin, and then `more`. */
async function tryLocal(dir, env, more = () => {}) {
  const child = spawn('npx', ['--no', 'holdfast', 'local', '--port', '0'], {
    cwd: dir,
    env,
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
  });
  const ended = new Promise((resolve) => child.once('close', resolve));
  let text = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (text += data));
  try {
    const deadline = Date.now() + READY_MS_MAX;
    while (!/redis-cli -p \d+/.test(text)) {
      if (Date.now() > deadline || child.exitCode !== null)
        throw new Error(`holdfast local is not ready:\n${text.slice(-4000)}`);
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    const port = /redis-cli -p (\d+)/.exec(text)[1];
    const reply = send(port, 'SET a b\r\nGET a');
    if (reply !== '+OK\r\n$1\r\nb\r\n+OK\r\n') throw new Error(`SET and GET were answered ${JSON.stringify(reply)}`);
    await more(port);
  } finally {
    process.kill(-child.pid, 'SIGTERM');
    await ended;
    fs.rmSync(path.join(dir, 'data'), { recursive: true, force: true });
  }
}

async function check(name, work) {
  const startedMs = Date.now();
  try {
    await work();
    console.log(`ok      ${name} (${((Date.now() - startedMs) / 1000).toFixed(1)} s)`);
  } catch (thrown) {
    failed++;
    console.log(`FAILED  ${name}: ${thrown.message}`);
  }
}

/** Writes each kind of SQLite file on Node.js 20, and reads it with the module of Node.js 24. */
async function trySqlite(dir, nodes) {
  const env = { ...process.env, PATH: `${path.dirname(nodes.get('20'))}:${process.env.PATH}` };
  const holdfast = (...words) => must(words[0], run('node_modules/.bin/holdfast', words, dir, env));
  const select = (file, sql) => {
    const code = `Object.values(new (require('node:sqlite').DatabaseSync)(process.argv[1], { readOnly: true, timeout: 5000 }).prepare(process.argv[2]).get()).join()`;
    return must(sql, run(nodes.get('24'), ['--no-warnings', '-p', code, file, sql], dir)).trim();
  };
  fs.writeFileSync(path.join(dir, 'history.jsonl'), CHAOS_HISTORY.map((line) => `${JSON.stringify(line)}\n`).join(''));
  const report = () => holdfast('chaos', '--report', 'history.jsonl');
  await check('Node 20: better-sqlite3 is not installed unasked', () =>
    assert.match(report(), /is not installed: run npm install better-sqlite3@12/),
  );
  await check('Node 20: better-sqlite3 13 is not loaded', () => {
    must('npm install', run('npm', ['install', '--ignore-scripts', 'better-sqlite3@13'], dir, env));
    assert.match(report(), /is not the installed version, 13\./);
  });
  await check('Node 20: better-sqlite3 12 installs', () =>
    must('npm install', run('npm', ['install', 'better-sqlite3@12'], dir, env)),
  );
  await check('Node 20: chaos writes run.sqlite', () => {
    report();
    assert.equal(select('run.sqlite', 'SELECT seed, typeof(seed), key FROM run, commands'), '7,integer,k');
  });
  await check('Node 20: the console and log query write their files', () =>
    tryLocal(dir, env, async (port) => {
      // The first snapshot may come after the first SET, and only changes behind a snapshot can be listed.
      holdfast('snapshot', 'create', '--to', `127.0.0.1:${port}`);
      assert.equal(send(port, 'SET bytes "\\xff\\x00"'), '+OK\r\n+OK\r\n');
      await until('a sample', () => select('data/n1/history.sqlite', 'SELECT count(*) FROM samples') !== '0');
      await until('the archived change', () => {
        fs.rmSync(path.join(dir, 'changes.sqlite'), { force: true });
        holdfast('log', 'query', '--store', 'data/objects', '--out', 'changes.sqlite');
        return select('changes.sqlite', "SELECT max(hex(value)) FROM changes WHERE key = 'bytes'") === 'FF00';
      });
      assert.match(holdfast('log', 'query', '--in', 'changes.sqlite', '--key', 'bytes'), /SET bytes/);
    }),
  );
}

async function main() {
  const nodes = new Map(NODES.map((version) => [version, tool('node', version, 'bin/node')]));
  const clone = path.join(scratch, 'clone');
  must('git clone', run('git', ['clone', '--quiet', root, clone], scratch));
  must('npm pack', run('npm', ['pack', '--silent', '--pack-destination', scratch], clone));
  const packed = fs.readdirSync(scratch).find((name) => name.endsWith('.tgz'));
  const ways = [
    ['npm pack', 'npm', [], path.join(scratch, packed)],
    ...['10', '11'].map((version) => [
      `git URL with npm ${version}`,
      process.execPath,
      [tool('npm', version, 'bin/npm-cli.js')],
      `git+file://${root.replace(/\/$/, '')}`,
    ]),
  ];
  for (const [way, npm, first, spec] of ways) {
    const dir = folder(way.replaceAll(' ', '-'));
    await check(`${way}: installs`, () => must('npm install', run(npm, [...first, 'install', spec], dir)));
    fs.writeFileSync(path.join(dir, 'cluster.test.mjs'), TEST);
    fs.writeFileSync(path.join(dir, 'typed.mts'), TYPED);
    fs.writeFileSync(path.join(dir, 'typed.cts'), TYPED_REQUIRE);
    fs.writeFileSync(path.join(dir, 'page.spec.mjs'), pageExample());
    fs.writeFileSync(
      path.join(dir, 'tsconfig.json'),
      JSON.stringify({
        compilerOptions: { noEmit: true, strict: true, module: 'nodenext', target: 'es2022', types: [] },
        files: ['typed.mts', 'typed.cts'],
      }),
    );
    await check(`${way}: types`, () =>
      must('tsc', run(process.execPath, [path.join(root, 'node_modules/typescript/bin/tsc')], dir)),
    );
    for (const [version, node] of nodes) {
      const env = { ...process.env, PATH: `${path.dirname(node)}:${process.env.PATH}` };
      await check(`${way}, Node ${version}: holdfast local`, () => tryLocal(dir, env));
      await check(`${way}, Node ${version}: an embedded cluster`, () =>
        must('node --test', run(node, ['--test', 'cluster.test.mjs'], dir, env)),
      );
    }
    if (way !== 'npm pack') continue;
    must('npm install', run('npm', ['install', 'vitest', 'redis'], dir));
    for (const [version, node] of nodes) {
      await check(`${way}, Node ${version}: the example of docs/getting-started.md`, () =>
        must('vitest', run(node, ['node_modules/vitest/vitest.mjs', 'run', 'page.spec.mjs'], dir)),
      );
    }
    await trySqlite(dir, nodes);
  }
}

try {
  await main();
} finally {
  fs.rmSync(scratch, { recursive: true, force: true });
}
process.exit(failed === 0 ? 0 : 1);
