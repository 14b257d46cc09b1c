// Clusters with a password, started in each documented way, with shards, a standby over TLS, a tier and snapshotters.
// Neither a value nor a secret may show in their traffic, command lines or log lines, and no file is open to others.
// Tier: all
import { createHash, randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { Redis } from 'ioredis';
import { expect, onTestFailed, onTestFinished, test, type TestContext } from 'vitest';
import { PEER_PORT_OFFSET } from '../../src/cli/embedded/free-ports.ts';
import { filesBelow } from '../../src/platform/changing-files.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { needs } from '../lib/needs.ts';
import { ThrowawayCa } from '../lib/throwaway-ca.ts';
import { startCluster, tempDir } from './lib/cluster.ts';
import { HoldfastProcess, MAIN, type ProcessOptions } from './lib/node-process.ts';
import { freePorts } from './lib/ports.ts';
import { RespClient } from './lib/resp.ts';
import { keyOfShard, slotOfKey } from './lib/shards.ts';
import { addressOf, holdfast } from './lib/standby.ts';
import { PATIENCE_MS, until } from './lib/until.ts';

type Directives = Readonly<Record<string, string | number>>;
type Shown = [place: string, bytes: Buffer];

/** Longest wait for a dozen processes that start at once on a busy machine. */
const START_MS_MAX = 3 * PATIENCE_MS;

const random = (): string => randomBytes(16).toString('hex');
const flagsOf = (directives: Directives): string[] =>
  Object.entries(directives).flatMap(([name, value]) => [`--${name}`, String(value)]);
const linesOf = (directives: Directives): string =>
  Object.entries(directives).reduce((text, [name, value]) => `${text}${name} ${value}\n`, '');
const variableOf = (name: string): string => `HOLDFAST_${name.toUpperCase().replaceAll('-', '_')}`;

/** Returns false for a segment of the Raft log, which has the same ending. */
const isLogFile = (file: string): boolean => file.endsWith('.log') && path.basename(path.dirname(file)) !== 'log';

/** Returns no bytes for a file that a running node has removed meanwhile. */
function bytesOf(file: string): Buffer {
  try {
    return fs.readFileSync(file);
  } catch (thrown) {
    if (/^(ENOENT|ESRCH)$/.test(String((thrown as NodeJS.ErrnoException).code))) return Buffer.alloc(0);
    throw thrown;
  }
}

/** Starts Holdfast's processes, and collects all that they show to others. */
class Watched {
  /** Folder for all that the processes create. */
  readonly dir: string;
  /** Environment in which a process is recorded, and its children too. */
  readonly env: NodeJS.ProcessEnv;
  readonly #root = tempDir();
  readonly #recordings = path.join(this.#root, 'recordings');
  readonly #started: HoldfastProcess[] = [];

  constructor(context: TestContext) {
    needs(context, 'procfs');
    this.dir = path.join(this.#root, 'made');
    for (const dir of [this.dir, this.#recordings]) fs.mkdirSync(dir);
    const preload = path.join(import.meta.dirname, 'lib/record-writes.cjs');
    this.env = {
      ...process.env,
      NODE_OPTIONS: `--require ${JSON.stringify(preload)}`,
      RECORDING_DIR: this.#recordings,
    };
    const umask = process.umask(0o022);
    let logs = '';
    onTestFailed(() => console.error(logs));
    onTestFinished(async () => {
      process.umask(umask);
      logs = this.#logs.map(([place, bytes]) => `--- ${place}:\n${bytes.toString().slice(-1500)}`).join('\n');
      for (const each of this.#started) each.kill('SIGKILL');
      await Promise.all(this.#started.map(({ exited }) => exited));
      await until('all children to end', () => this.#pids.every((pid) => !this.#titleOf(pid).includes(this.#root)));
      removeWhole(this.#root);
    });
  }

  run(args: readonly string[], { env, ...options }: ProcessOptions = {}): HoldfastProcess {
    const started = new HoldfastProcess(args, { ...options, cwd: this.dir, env: { ...this.env, ...env } });
    this.#started.push(started);
    return started;
  }

  /** Writes a file of the operator's, and returns its path. */
  file(text: string, ending = ''): string {
    const file = path.join(this.#root, random() + ending);
    fs.writeFileSync(file, text, { mode: 0o600 });
    return file;
  }

  get #pids(): number[] {
    return fs.readdirSync(this.#recordings).flatMap((name) => (name.endsWith('.args') ? Number.parseInt(name) : []));
  }

  #titleOf(pid: number): Buffer {
    return bytesOf(`/proc/${pid}/cmdline`);
  }

  get #logs(): Shown[] {
    return [
      ...this.#started.map(({ pid, output }): Shown => [`output of ${pid}`, Buffer.from(output)]),
      ...filesBelow(this.dir).flatMap((file): Shown[] => (isLogFile(file) ? [[`log ${file}`, bytesOf(file)]] : [])),
    ];
  }

  /** Returns all that others can see, by the name of the place. */
  #shown(): Shown[] {
    const shown = this.#logs;
    for (const pid of this.#pids) {
      const args = bytesOf(path.join(this.#recordings, `${pid}.args`));
      const who = `${/\0(serve|start|snapshotter|local|init)\0/.exec(args.toString())?.[1] ?? 'process'} ${pid}`;
      shown.push([`title of ${who}`, this.#titleOf(pid)]);
      // The first command line of a process that the test has started is the operator's own.
      if (!this.#started.some((each) => each.pid === pid)) shown.push([`command line of ${who}`, args]);
      shown.push([`traffic of ${who}`, bytesOf(path.join(this.#recordings, `${pid}.traffic`))]);
    }
    return shown;
  }

  placesWith(text: string): string[] {
    return this.#shown().flatMap(([place, bytes]) => (bytes.includes(text) ? place : []));
  }
}

interface Order {
  readonly watched: Watched;
  /** Folder of this cluster, which does not exist yet. */
  readonly dir: string;
  /** Number of shards; 0: none. */
  readonly shards: number;
  /** Number of members of each shard. */
  readonly nodes: number;
  /** Port of the first node. The other nodes take the ports after it, shard by shard, and so for `tlsPort`. */
  readonly port: number;
  readonly tlsPort: number;
  readonly password: string;
  /** Cluster-secret for the ways that do not make one. */
  readonly secret: string;
  readonly directives: Directives;
}

/** Gives a node its secrets, and returns its first arguments and its variables. */
type Delivery = (secrets: Directives, watched: Watched) => { args?: string[]; env?: Record<string, string> };

const variablesOf = (secrets: Directives, entryOf: (name: string, value: string) => [string, string]) => ({
  env: Object.fromEntries(Object.entries(secrets).map(([name, value]) => entryOf(variableOf(name), String(value)))),
});
const inFile: Delivery = (secrets, watched) => ({ args: [watched.file(linesOf(secrets))] });
const inFlags: Delivery = (secrets) => ({ args: flagsOf(secrets) });
const inVariables: Delivery = (secrets) => variablesOf(secrets, (name, value) => [name, value]);
const inSecretFiles: Delivery = (secrets, watched) =>
  variablesOf(secrets, (name, value) => [`${name}_FILE`, watched.file(value)]);
const inAclFile: Delivery = ({ requirepass, ...others }, watched) => {
  const aclfile = watched.file(`user default on >${requirepass} ~* &* +@all\n`);
  return inFile({ ...others, aclfile, masterauth: requirepass! }, watched);
};

/** Returns the way in which an operator starts each node by itself. */
const oneByOne = (command: 'start' | 'serve', deliver: Delivery) => async (order: Order) => {
  const { watched, dir, shards, nodes, port, tlsPort, password, secret } = order;
  const isAlone = shards === 0 && nodes === 1;
  const secrets = {
    requirepass: password,
    'standby-password': password,
    ...(!isAlone && { 'cluster-secret': secret }),
  };
  const store = path.join(dir, 'store');
  fs.mkdirSync(store, { recursive: true, mode: 0o700 });
  for (let place = 0; place < Math.max(shards, 1) * nodes; place++) {
    const shard = Math.floor(place / nodes);
    const peers = Array.from({ length: nodes }, (_, i) => port + shard * nodes + i).map(
      (each, i) => `n${i + 1}=127.0.0.1:${each + PEER_PORT_OFFSET}/${each}`,
    );
    const { args = [], env } = deliver(secrets, watched);
    const flags = flagsOf({
      ...order.directives,
      'node-id': `n${(place % nodes) + 1}`,
      port: port + place,
      'tls-port': tlsPort + place,
      dir: path.join(dir, String(place)),
      logfile: path.join(dir, `${place}.log`),
      'object-store': store,
      ...(nodes > 1 && { peers: peers.join() }),
      ...(shards > 0 && {
        shard: `s${shard + 1}`,
        'shard-slots': ['0-8191', '8192-16383'][shard]!,
        'shard-seeds': addressOf({ port: port + (1 - shard) * nodes }),
      }),
    });
    if (command === 'serve') {
      const init = watched.run(['init', ...args, ...flags], { env });
      expect((await init.exited).code, init.output).toBe(0);
    }
    watched.run([command, ...args, ...flags], { env });
  }
};

const directivesOf = ({ directives, password, tlsPort }: Order): Directives => ({
  ...directives,
  requirepass: password,
  'standby-password': password,
  'tls-port': tlsPort,
});

async function local(order: Order): Promise<void> {
  const { watched, dir, shards, nodes, port } = order;
  const launcher = watched.run(['local', ...flagsOf({ dir, shards, nodes, port, ...directivesOf(order) })]);
  await launcher.says(/ready\./, { timeoutMs: START_MS_MAX });
}

async function embedded(order: Order): Promise<void> {
  const { watched, dir, nodes } = order;
  const entry = pathToFileURL(path.join(path.dirname(MAIN), '../embedded/index.js')).href;
  const program = `import { startCluster } from ${JSON.stringify(entry)};
    await startCluster(${JSON.stringify({ nodes, directory: dir, directives: directivesOf(order) })});
    console.log('ready.');
    setInterval(() => {}, 60_000);`;
  const launcher = watched.run([], { main: watched.file(program, '.mjs') });
  await launcher.says(/ready\./, { timeoutMs: START_MS_MAX });
}

const WAYS = [
  { way: 'holdfast start, with a file', start: oneByOne('start', inFile), shards: 2, nodes: 2 },
  { way: 'holdfast start, with variables', start: oneByOne('start', inVariables), shards: 2, nodes: 2 },
  { way: 'holdfast start, with _FILE variables', start: oneByOne('start', inSecretFiles), shards: 2, nodes: 2 },
  { way: 'holdfast start, with an aclfile', start: oneByOne('start', inAclFile), shards: 2, nodes: 2 },
  { way: 'holdfast start, a single node', start: oneByOne('start', inFlags), shards: 0, nodes: 1 },
  { way: 'holdfast init and serve, with flags', start: oneByOne('serve', inFlags), shards: 2, nodes: 2 },
  { way: 'holdfast local', start: local, shards: 2, nodes: 2 },
  { way: 'startCluster, which has no shards', start: embedded, shards: 0, nodes: 3 },
];

/** Writes 24 MB of other values, more than tier-memory, so that the older values go cold. */
const FILL = `for i = 1, 1500 do redis.call('SET', '{' .. KEYS[1] .. '}' .. i, string.rep('.', 16000)) end return 1`;

test.for(WAYS)('nothing leaks: $way', { timeout: 3 * START_MS_MAX }, async ({ start, shards, nodes }, context) => {
  const watched = new Watched(context);
  const ca = new ThrowawayCa();
  onTestFinished(() => ca.dispose());
  const { cert, key } = ca.sign('node');
  const [marker, password, userPassword] = [random(), random(), random()];
  const groups = Math.max(shards, 1);

  const startRegion = async (name: string, size: number): Promise<Order> => {
    const order = {
      ...{ watched, dir: path.join(watched.dir, name), shards, nodes: size, password, secret: random() },
      ...{ port: await freePorts(groups * size), tlsPort: await freePorts(groups * size) },
      directives: {
        ...{ 'tls-cert-file': cert, 'tls-key-file': key, 'tls-ca-cert-file': ca.cert, 'tls-auth-clients': 'no' },
        ...{ 'tier-dir': path.join(watched.dir, `${name}-tier`), 'tier-memory': '16mb' },
        ...{ loglevel: 'debug', 'audit-log': path.join(watched.dir, `${name}-audit.log`) },
        'archive-interval-seconds': 1,
      },
    };
    await start(order);
    return order;
  };
  /** Asks over TLS, so that the replies to the test are not among the recorded traffic. */
  const ask = async (port: number, command: string, ...args: (string | number)[]): Promise<unknown> => {
    const tls = { ca: fs.readFileSync(ca.cert) };
    const client = new Redis({
      host: '127.0.0.1',
      port,
      password,
      tls,
      retryStrategy: null,
      enableReadyCheck: false,
    });
    let failure: unknown;
    client.on('error', (error) => (failure = error));
    try {
      return await client.call(command, ...args);
    } catch (thrown) {
      throw failure ?? thrown;
    } finally {
      client.disconnect();
    }
  };
  /** Returns the reply of whichever node of the region serves the command. */
  const askAny = ({ tlsPort, nodes: size }: Order, command: string, ...args: (string | number)[]): Promise<unknown> =>
    until(
      `a node to serve ${command}`,
      async () => {
        const errors: unknown[] = [];
        for (let port = tlsPort; port < tlsPort + groups * size; port++) {
          const reply = await ask(port, command, ...args).catch((thrown: unknown) => void errors.push(thrown));
          if (reply !== undefined && reply !== null) return reply;
        }
        throw new Error(errors.join('; '));
      },
      { timeoutMs: START_MS_MAX, everyMs: 100 },
    );
  const operate = (...args: string[]): Promise<string> => holdfast(...args, '--password-file', watched.file(password));

  const east = await startRegion('east', nodes);
  const west = await startRegion('west', 1);
  const at = async (region: Order): Promise<string[]> => {
    const [, port] = (await askAny(region, 'CONFIG', 'GET', 'port')) as string[];
    return ['--to', addressOf({ port: Number(port) })];
  };
  const keys = Array.from({ length: groups }, (_, shard) => keyOfShard(shard, groups));
  const value = marker + randomBytes(2000).toString('hex');
  for (const each of keys) await askAny(east, 'SET', each, value);
  await askAny(east, 'ACL', 'SETUSER', 'app', 'on', `>${userPassword}`);
  await askAny(east, 'PUBLISH', 'news', marker);
  if (shards > 0)
    await operate('shards', 'move', '--slots', `${slotOfKey(keys[1]!)}`, '--into', 's1', ...(await at(east)));

  // The standby gets the marker in its first copy, and then as a change.
  // A shard takes no standby until it has deleted the keys of the moved slot.
  await until(
    'the standby',
    async () => operate('standby', addressOf({ port: east.tlsPort }), '--primary-tls', ...(await at(west))),
    { timeoutMs: START_MS_MAX },
  );
  await askAny(east, 'SET', 'later', value);
  for (const each of [...keys, 'later']) expect(await askAny(west, 'GET', each)).toBe(value);

  await askAny(east, 'EVAL', FILL, 1, keys[0]!);
  await until('cold values', async () =>
    /tier_cold_values:[1-9]/.test(String(await ask(east.tlsPort, 'INFO', 'tier'))),
  );
  await askAny(east, 'SAVE');
  const files = filesBelow(watched.dir);
  expect(files.some((file) => file.endsWith('manifest.json'))).toBe(true);

  const hash = (text: string): string => createHash('sha256').update(text).digest('hex');
  const secretOf = async (region: Order): Promise<string> =>
    ((await askAny(region, 'CONFIG', 'GET', 'cluster-secret')) as string[])[1]!;
  const hidden = {
    ...{ marker, password, userPassword, passwordHash: hash(password), userPasswordHash: hash(userPassword) },
    ...{ eastSecret: await secretOf(east), westSecret: await secretOf(west) },
  };
  expect(Object.values(hidden).filter((text) => text.length < 32)).toEqual([]);
  const leaks = Object.entries(hidden).flatMap(([name, text]) =>
    watched.placesWith(text).map((place) => `${name} in the ${place}`),
  );
  const places = new Set([...files, ...files.map((file) => path.dirname(file))]);
  // The test has made this folder itself.
  places.delete(watched.dir);
  const open = [...places].filter((file) => ((fs.statSync(file, { throwIfNoEntry: false })?.mode ?? 0) & 0o007) !== 0);
  expect([...leaks, ...open.map((file) => `${file} is open to others`)]).toEqual([]);

  // The recording has the members' and the snapshotters' connections, and shows a value that is sent in clear.
  expect(watched.placesWith('HOLDPEER').join()).toMatch(/traffic of (serve|start)/);
  expect(watched.placesWith('HOLDPEER').join()).toMatch(/traffic of snapshotter/);
  const plain = await RespClient.connect(Number((await at(east))[1]!.split(':')[1]));
  await plain.pipeline([
    ['AUTH', password],
    ['ECHO', marker],
  ]);
  plain.close();
  await until('the reply in the recording', () => watched.placesWith(marker).length === 1);
});

test('the recording shows the values that members without a cluster-secret send each other', async (context) => {
  const watched = new Watched(context);
  const cluster = await startCluster({ nodes: 2, cold: true });
  for (const node of cluster.nodes) node.env = watched.env;
  await cluster.initAndStart();
  const leader = await cluster.leader();
  const [small, large] = [random(), random()];
  await leader.ask('SET', 'small', small);
  await leader.ask('SET', 'large', large.padEnd(100_000));
  for (const marker of [small, large])
    await until('the value in the recording', () =>
      watched.placesWith(marker).includes(`traffic of serve ${leader.running.pid}`),
    );
});
