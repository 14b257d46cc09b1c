// The servers under test: starts them with empty directories of their own, and ends exactly the processes that it
// started.
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { showCertificate } from '../../scripts/certificate.mjs';
import { REDIS_8, VALKEY_9, whyMissing } from '../../scripts/newer-servers.mjs';
import { root } from '../../scripts/prepare.mjs';
import { Client } from './resp.mjs';
import { StallProbe } from './stalls.mjs';

const READY_MS_MAX = 120_000;
const GOODBYE_MS_MAX = 10_000;

/** Where peers with TLS answer over it; without it they do too, for what the benches ask. */
export const TLS_PORT_OFFSET = 1;
/** Distance from a peer's port to its memcached-port. */
export const MEMCACHED_PORT_OFFSET = 3;

const SYNC_ALWAYS = ['--appendonly', 'yes', '--appendfsync', 'always'];
/** Settings of a primary and its replicas. They are frozen while other peers are measured, and must not time out. */
const REPLICATED = [...SYNC_ALWAYS, '--repl-diskless-sync-delay', '0', '--repl-timeout', '3600'];

const redis = (port, dir, extra, program = 'redis-server') => [
  program,
  ['--port', String(port), '--bind', '127.0.0.1', '--save', '', '--dir', dir, ...extra],
];
const holdfast =
  (nodes, ...more) =>
  (port, dir, dist, extra) => [
    process.execPath,
    [
      path.join(dist, 'cli/main.js'),
      'local',
      '--nodes',
      String(nodes),
      '--port',
      String(port),
      '--dir',
      dir,
      '--loglevel',
      'warning',
      ...more,
      ...extra,
    ],
  ];

/** One node whose disk is encrypted, with a key of its own. */
function encrypted(port, dir, dist, extra) {
  const keys = path.join(dir, 'keys');
  fs.writeFileSync(keys, `bench ${randomBytes(32).toString('hex')}\n`);
  return holdfast(
    1,
    '--disk-encryption',
    'yes',
    '--object-store-key-file',
    keys,
  )(port, path.join(dir, 'data'), dist, extra);
}

const withMemcachedPort = (nodes) => (port, dir, dist, extra) =>
  holdfast(nodes, '--memcached-port', String(port + MEMCACHED_PORT_OFFSET))(port, dir, dist, extra);

const KINDS = {
  redis: { title: 'redis-server, nothing on disk', offset: 0, nodes: 0, command: (port, dir) => redis(port, dir, []) },
  'redis-aof-always': {
    title: 'redis-server, `appendfsync always`',
    offset: 1,
    nodes: 0,
    command: (port, dir) => redis(port, dir, SYNC_ALWAYS),
  },
  'redis-tls': {
    title: 'redis-server with TLS, nothing on disk',
    offset: 2,
    nodes: 0,
    command: (port, dir) => redis(port, dir, showCertificate(dir, port + TLS_PORT_OFFSET)),
  },
  'redis-8': {
    title: `redis-server ${REDIS_8.version}, nothing on disk`,
    offset: 4,
    nodes: 0,
    server: REDIS_8,
    command: (port, dir) => redis(port, dir, [], REDIS_8.program),
  },
  'redis-8-io-2': {
    title: `redis-server ${REDIS_8.version}, two I/O threads`,
    offset: 5,
    nodes: 0,
    server: REDIS_8,
    // Redis counts its main thread among the I/O threads.
    command: (port, dir) => redis(port, dir, ['--io-threads', '3'], REDIS_8.program),
  },
  'valkey-9': {
    title: `valkey-server ${VALKEY_9.version}, nothing on disk`,
    offset: 6,
    nodes: 0,
    server: VALKEY_9,
    command: (port, dir) => redis(port, dir, [], VALKEY_9.program),
  },
  'redis-8-replicated': {
    title: `redis-server ${REDIS_8.version}, two replicas, \`appendfsync always\``,
    offset: 7,
    nodes: 0,
    replicas: 2,
    server: REDIS_8,
    command: (port, dir) => redis(port, dir, REPLICATED, REDIS_8.program),
  },
  'redis-8-waited': {
    title: `redis-server ${REDIS_8.version}, two replicas, clients wait for two disks`,
    offset: 26,
    nodes: 0,
    replicas: 2,
    server: REDIS_8,
    command: (port, dir) => redis(port, dir, REPLICATED, REDIS_8.program),
  },
  floor: {
    title: 'The floor, three processes',
    offset: 23,
    nodes: 0,
    replicas: 2,
    command: (port) => [process.execPath, [path.join(root, 'bench/floor/main.mjs'), '--port', String(port)]],
  },
  'holdfast-1': { title: 'Holdfast, one node', offset: 10, nodes: 1, command: holdfast(1) },
  'holdfast-1-twin': { title: 'Holdfast, one node, beside another', offset: 40, nodes: 1, command: holdfast(1) },
  'holdfast-1-standby': { title: 'Holdfast, one node, as a standby', offset: 39, nodes: 1, command: holdfast(1) },
  'holdfast-1-io-2': {
    title: 'Holdfast, one node, `io-threads 2`',
    offset: 11,
    nodes: 1,
    command: holdfast(1, '--io-threads', '2'),
  },
  'holdfast-1-io-4': {
    title: 'Holdfast, one node, `io-threads 4`',
    offset: 12,
    nodes: 1,
    command: holdfast(1, '--io-threads', '4'),
  },
  'holdfast-1-encrypted': {
    title: 'Holdfast, one node, `disk-encryption yes`',
    offset: 13,
    nodes: 1,
    command: encrypted,
  },
  'holdfast-1-unwatched': {
    title: 'Holdfast, one node, no `http-port`',
    offset: 14,
    nodes: 1,
    command: holdfast(1, '--http-port', '0'),
  },
  'holdfast-1-tls': {
    title: 'Holdfast with TLS, one node',
    offset: 15,
    nodes: 1,
    command: (port, dir, dist, extra) =>
      holdfast(1, ...showCertificate(dir, port + TLS_PORT_OFFSET))(port, path.join(dir, 'data'), dist, extra),
  },
  'holdfast-3': { title: 'Holdfast, three nodes (leader)', offset: 20, nodes: 3, command: holdfast(3) },
  'holdfast-3-plain-pops': {
    title: 'Holdfast, three nodes (leader), `reliable-pops none`',
    offset: 36,
    nodes: 3,
    command: holdfast(3, '--reliable-pops', 'none'),
  },
  'holdfast-3-lease': {
    title: 'Holdfast, three nodes (leader), `read-consistency lease`',
    offset: 36,
    nodes: 3,
    command: holdfast(3, '--read-consistency', 'lease'),
  },
  'holdfast-1-memcached': { title: 'Holdfast, one node', offset: 16, nodes: 1, command: withMemcachedPort(1) },
  'holdfast-3-memcached': {
    title: 'Holdfast, three nodes (leader)',
    offset: 33,
    nodes: 3,
    command: withMemcachedPort(3),
  },
  'holdfast-2-log': {
    title: 'Holdfast, two nodes and a witness',
    offset: 17,
    nodes: 3,
    command: holdfast(3, '--witnesses', '1'),
  },
  'holdfast-3x2': {
    title: 'Holdfast, two shards of three nodes',
    offset: 34,
    nodes: 6,
    command: holdfast(3, '--shards', '2'),
  },
  'holdfast-1-base': { title: 'The base build, one node', offset: 25, nodes: 1, isBase: true, command: holdfast(1) },
  'holdfast-3-base': { title: 'The base build, three nodes', offset: 30, nodes: 3, isBase: true, command: holdfast(3) },
};

/** For the bench of processor time: throughput gains by them where there are more than two cores. */
export const IO_THREAD_PEERS = ['holdfast-1-io-2', 'holdfast-1-io-4'];
/** For the bench of what encryption costs. */
export const ENCRYPTED_PEER = 'holdfast-1-encrypted';
/** For the bench of what the HTTP port costs. */
export const UNWATCHED_PEER = 'holdfast-1-unwatched';
/** For the bench of workloads: keeps no pops. */
export const PLAIN_POPS_PEER = 'holdfast-3-plain-pops';
/** For the bench of latency: its leader reads without a round trip. */
export const LEASE_PEER = 'holdfast-3-lease';
/** For the bench of a witness. */
export const WITNESS_PEER = 'holdfast-2-log';
/** For the bench that moves slots. */
export const SHARDS_PEER = 'holdfast-3x2';
/** For the bench of writes: the clients of this redis-server follow their writes with WAITAOF. */
export const WAITED_PEER = 'redis-8-waited';
export const FLOOR_PEER = 'floor';
/** For the bench of TLS. */
export const TLS_PEERS = ['redis-tls', 'holdfast-1-tls'];
/** For the bench beside memcached. */
export const MEMCACHED_PEERS = ['holdfast-1-memcached', 'holdfast-3-memcached'];
/** For all others. */
export const PEER_NAMES = ['redis', 'redis-aof-always', 'holdfast-1', 'holdfast-3'];
/** Today's releases, for the benches throughput and cost. */
export const NEWER_PEERS = ['redis-8', 'valkey-9', 'redis-8-replicated', 'redis-8-io-2'];
/** Peers that `--peers` may name, in the order of the tables. */
export const CHOOSABLE_PEERS = [
  'redis',
  'redis-aof-always',
  ...NEWER_PEERS,
  'holdfast-1',
  ...IO_THREAD_PEERS,
  'holdfast-3',
  LEASE_PEER,
];
/**
 * Returns the peers, each of Holdfast followed by its twin of the base build.
 * @param {string[]} names
 */
export const withBase = (names) => names.flatMap((name) => (`${name}-base` in KINDS ? [name, `${name}-base`] : [name]));
/**
 * Returns the peers that a bench measures unless `--peers` is given, and says which of them are not installed.
 * @param {string[]} names
 */
export function installedOf(names) {
  return names.filter((name) => {
    const missing = KINDS[name].server && whyMissing(KINDS[name].server);
    if (missing !== undefined) console.error(`bench: ${name} is left out: ${missing}`);
    return missing === undefined;
  });
}
export const titleOf = (name) => KINDS[name].title;
export const isHoldfast = (name) => KINDS[name].nodes > 0;

const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** One running server or cluster. `port` is where the load goes: the leader's. */
class Peer {
  constructor(name, child, dir) {
    this.name = name;
    this.child = child;
    this.dir = dir;
    this.exited = new Promise((resolve) => child.once('exit', resolve));
    this.port = 0;
    /** Client ports of all nodes. */
    this.ports = [];
    this.pid = 0;
    /** Of nodes that the child has started in groups of their own. */
    this.nodePids = [];
    this.replicas = [];
    this.control = undefined;
    /** Tells whose a stall was, where that was asked for. */
    this.probe = undefined;
  }

  get isHoldfast() {
    return isHoldfast(this.name);
  }

  get logTail() {
    return fs.readFileSync(`${this.dir}.log`, 'utf8').slice(-4000);
  }

  get serverPids() {
    return this.isHoldfast ? this.nodePids : [this.pid, ...this.replicas.map(({ pid }) => pid)];
  }

  /** Stops its processes, all at once: to a cluster no time passes. */
  freeze() {
    for (const pid of this.serverPids) kill(pid, 'SIGSTOP');
  }

  /** Lets them go on, and waits until a write is acknowledged. */
  async thaw() {
    for (const pid of this.serverPids) kill(pid, 'SIGCONT');
    const deadline = Date.now() + READY_MS_MAX;
    for (;;) {
      try {
        await this.control.call('SET', 'bench:thawed', '1');
        return;
      } catch (error) {
        if (Date.now() > deadline) throw error;
        await pause(10);
      }
    }
  }

  /**
   * Longest stalls since `resetStalls`, ms, `own` as lib/stalls.mjs tells them apart; undefined for a server that does
   * not tell.
   */
  async stalls() {
    if (!this.isHoldfast) return undefined;
    const info = await this.control.info('stats');
    const { ownMsMax, machineMsMax } = this.probe?.longest(this.pid) ?? {};
    return {
      engineMs: Number(info.get('engine_stall_max_ms')),
      ownMs: ownMsMax,
      machineMs: machineMsMax,
      consensusMs: Number(info.get('consensus_stall_max_ms')),
    };
  }

  /**
   * Where the time of this leader's writes went since `resetStalls`: `batch_p50` and `batch_p99` in µs, `batch_share`
   * of the mean, and so on for each step.
   */
  async writeSteps() {
    const fields = {};
    for (const [name, text] of await this.control.info('writelatency')) {
      const step = /^write_(\w+)$/.exec(name)?.[1];
      if (step === undefined) continue;
      const values = new Map(text.split(',').map((part) => part.split('=')));
      for (const of of ['p50', 'p99', 'share']) fields[`${step}_${of}`] = Number(values.get(of));
    }
    return fields;
  }

  async resetStalls() {
    await this.control.call('CONFIG', 'RESETSTAT');
    // The watch sees stalls from its second firing on.
    await pause(25);
    this.probe?.reset();
  }

  /** Runs something, and insists that no command of it was refused and that the load still goes to the leader. */
  async checked(run) {
    const errors = async () => Number((await this.control.info('stats')).get('total_error_replies'));
    const before = await errors();
    const result = await run().catch((thrown) => {
      // The log is removed with the servers.
      throw new Error(`${this.name} has failed under load; its log ends with:\n${this.logTail}`, { cause: thrown });
    });
    const after = await errors();
    // `run` may have reset the counters.
    const refused = after < before ? after : after - before;
    if (refused !== 0)
      throw new Error(`${this.name}: ${refused} error replies under load, so its figures mean nothing`);
    if (this.isHoldfast && (await this.control.info('raft')).get('raft_state') !== 'leader') {
      throw new Error(`${this.name}: the leader changed under load, so its figures mean nothing; run again`);
    }
    return result;
  }
}

export class Peers {
  /** A folder that `stopAll` removes. */
  scratch = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-bench-'));
  #firstPort;
  #dist;
  #baseDist;
  #running = new Set();
  #started = 0;

  constructor({ port, dist, base }) {
    this.#firstPort = port;
    this.#baseDist = base;
    this.#dist = dist ?? path.join(root, 'dist');
  }

  /**
   * With `watchStalls` stalls are measured finely; with `attributeStalls` also whose they are, which takes some of the
   * CPU; with `snapshotter` nodes have one beside them. `environment` has further variables for all its processes,
   * and `flags` has further directives for Holdfast.
   */
  async start(
    name,
    {
      watchStalls = false,
      attributeStalls = false,
      snapshotter = false,
      environment = {},
      flags = /** @type {string[]} */ ([]),
    } = {},
  ) {
    const kind = KINDS[name];
    const port = this.#firstPort + kind.offset;
    if (await answers(port)) throw new Error(`something answers on port ${port} already; choose another with --port`);
    const dir = path.join(this.scratch, `${name}-${++this.#started}`);
    fs.mkdirSync(dir);
    const log = fs.openSync(`${dir}.log`, 'w');
    const [command, args] = kind.command(port, dir, kind.isBase ? this.#baseDist : this.#dist, [
      '--snapshotter',
      snapshotter ? 'yes' : 'no',
      ...(watchStalls ? ['--stall-resolution-ms', '5'] : []),
      ...flags,
    ]);
    const probe = attributeStalls && isHoldfast(name) ? new StallProbe(dir) : undefined;
    const child = spawn(command, args, {
      cwd: dir,
      stdio: ['ignore', log, log],
      detached: true,
      env: { ...process.env, ...environment, ...probe?.environment },
    });
    fs.closeSync(log);
    const peer = new Peer(name, child, dir);
    peer.probe = probe;
    this.#running.add(peer);
    const ports = Array.from({ length: Math.max(1, kind.nodes) }, (_, i) => port + i);
    for (const each of ports) await this.#waitFor(each, peer);
    peer.ports = ports;
    peer.port = ports[0];
    for (const each of ports) await adopt(peer, each);
    peer.control = await Client.open(peer.port);
    for (let i = 1; i <= (kind.replicas ?? 0); i++) await this.#addReplica(peer, port + i, environment);
    return peer;
  }

  /** Starts a replica of a redis-server or of the floor, and waits until it has the data. */
  async #addReplica(peer, port, environment) {
    const dir = path.join(peer.dir, `replica-${port}`);
    fs.mkdirSync(dir);
    const [command, args] = KINDS[peer.name].command(port, dir);
    const leader = ['--replicaof', '127.0.0.1', String(peer.port)];
    peer.replicas.push(
      spawn(command, [...args, ...leader], { cwd: dir, stdio: 'ignore', env: { ...process.env, ...environment } }),
    );
    const deadline = Date.now() + READY_MS_MAX;
    while ((await peer.control.call('WAIT', String(peer.replicas.length), '100')) < peer.replicas.length) {
      if (Date.now() > deadline) throw new Error(`the replica of ${peer.name} on port ${port} does not follow`);
      await pause(50);
    }
  }

  async #waitFor(port, peer) {
    const deadline = Date.now() + READY_MS_MAX;
    while (!(await answers(port))) {
      if (peer.child.exitCode !== null || Date.now() > deadline) {
        throw new Error(`${peer.name} does not answer on port ${port}:\n${peer.logTail}`);
      }
      await pause(50);
    }
  }

  /** Ends a peer at once and removes its data. */
  async stop(peer) {
    if (!this.#running.delete(peer)) return;
    peer.control?.close();
    peer.probe?.stop();
    if (peer.isHoldfast && peer.nodePids.length < KINDS[peer.name].nodes) {
      // Not all of its nodes are known: it passes a signal on to them.
      kill(peer.child.pid, 'SIGTERM');
      await Promise.race([peer.exited, pause(GOODBYE_MS_MAX)]);
    }
    for (const pid of [...peer.nodePids, ...peer.replicas.map(({ pid }) => pid), peer.child.pid]) kill(pid, 'SIGKILL');
    await peer.exited;
    fs.rmSync(peer.dir, { recursive: true, force: true, maxRetries: 5, retryDelay: 100 });
  }

  async stopAll() {
    for (const peer of [...this.#running]) await this.stop(peer);
    fs.rmSync(this.scratch, { recursive: true, force: true, maxRetries: 5, retryDelay: 100 });
  }
}

/**
 * Turns off the rewrites of a redis-server's AOF, and of its replicas': a fork would run on in other peers' windows.
 * @param {{ port: number, serverPids: number[] }} peer
 */
export async function stopRewrites({ port, serverPids }) {
  for (let i = 0; i < serverPids.length; i++) {
    const client = await Client.open(port + i);
    await client.call('CONFIG', 'SET', 'auto-aof-rewrite-percentage', '0');
    client.close();
  }
}

/** Notes a node's process, and its port as the peer's if it leads. */
async function adopt(peer, port) {
  const client = await Client.open(port);
  const info = await client.info('server');
  const pid = Number(info.get('process_id'));
  if (!peer.isHoldfast) peer.pid = pid;
  else {
    peer.nodePids.push(pid);
    if ((await client.info('raft')).get('raft_state') === 'leader') {
      peer.port = port;
      peer.pid = pid;
    }
  }
  client.close();
}

function kill(pid, signal) {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if (error.code !== 'ESRCH') throw error;
  }
}

/** True once the server on this port answers a read (of a Holdfast node: has a leader and has caught up, or has no data). */
async function answers(port) {
  let client;
  try {
    client = await Client.open(port);
    return typeof (await Promise.race([client.call('DBSIZE'), pause(2000)])) === 'number';
  } catch (error) {
    return error.message.includes('LOGONLY');
  } finally {
    client?.close();
  }
}
