// Many clients that pipeline writes as fast as TCP lets them: the nodes slow them down, and stay within their limit.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import net from 'node:net';
import { text } from 'node:stream/consumers';
import tls from 'node:tls';
import { afterAll, expect, onTestFinished, test, type TestContext } from 'vitest';
import { MiB } from '../../src/base/limits.ts';
import { needs } from '../lib/needs.ts';
import { ThrowawayCa } from '../lib/throwaway-ca.ts';
import { startCluster } from './lib/cluster.ts';
import { freePorts } from './lib/ports.ts';
import { statusBytes } from './lib/process-status.ts';
import { encodeCommand } from './lib/resp.ts';
import { pause } from './lib/until.ts';

const WAYS = ['plain TCP', 'TLS', 'io-threads'] as const;
type Way = (typeof WAYS)[number];

interface Load {
  readonly nodes: number;
  readonly limitBytes: number;
  readonly connections: number;
  /** Least duration. The load goes on until every connection has had a reply. */
  readonly ms: number;
}

const ca = new ThrowawayCa();
afterAll(() => ca.dispose());
const pair = ca.sign('server', { use: 'serverAuth' });
const PIPELINE = Buffer.from(
  Array.from({ length: 64 }, (_, i) => encodeCommand(['SET', `key:${i % 8}`, 'x'.repeat(1000)])).join(''),
);
const CONNECTED_AT_ONCE = 100;
/** Least writes of a small client during the load. The benchmark `overload` measures how long they take. */
const SMALL_WRITES = 5;

function directivesOf(way: Way, tlsPort: number): string[] {
  if (way !== 'TLS') return way === 'io-threads' ? ['--io-threads', '2'] : [];
  const files = ['--tls-cert-file', pair.cert, '--tls-key-file', pair.key, '--tls-ca-cert-file', ca.cert];
  return ['--tls-port', String(tlsPort), '--tls-auth-clients', 'no', ...files];
}

async function connect(way: Way, port: number, count: number): Promise<net.Socket[]> {
  const sockets: net.Socket[] = [];
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
  });
  const secureContext = tls.createSecureContext({ ca: readFileSync(ca.cert) });
  const to = { host: '127.0.0.1', port };
  while (sockets.length < count) {
    const more = Array.from({ length: Math.min(CONNECTED_AT_ONCE, count - sockets.length) }, () =>
      way === 'TLS' ? tls.connect({ ...to, secureContext, servername: 'localhost' }) : net.connect(to),
    );
    sockets.push(...more);
    await Promise.all(more.map((socket) => once(socket, way === 'TLS' ? 'secureConnect' : 'connect')));
  }
  return sockets;
}

/** Starts the writers. The result says at any time how they fare. */
function flood(sockets: readonly net.Socket[]): { readonly unanswered: Set<net.Socket>; readonly faults: string[] } {
  const [unanswered, faults] = [new Set(sockets), [] as string[]];
  for (const socket of sockets) {
    // One write for each turn of the event loop, so that the first connections do not keep the others from starting.
    const send = (): void => void socket.write(PIPELINE, (error) => void (error ?? setImmediate(send)));
    socket.on('error', (error: Error) => faults.push(error.message)).on('end', () => faults.push('closed'));
    socket.on('data', (replies: Buffer) => {
      unanswered.delete(socket);
      if (replies.includes('-')) faults.push(replies.toString('latin1', replies.indexOf('-')).slice(0, 200));
    });
    send();
  }
  return { unanswered, faults };
}

async function overload(way: Way, load: Load, context: TestContext): Promise<void> {
  needs(context, 'procfs');
  const firstTlsPort = await freePorts(load.nodes);
  const cluster = await startCluster({
    nodes: load.nodes,
    directives: ['--memory-limit', String(load.limitBytes), '--snapshotter', 'no', '--election-timeout-ms', '3000'],
    nodeDirectives: (place) => directivesOf(way, firstTlsPort + place),
  });
  const leader = await cluster.leader();
  const term = (await leader.info()).get('raft_term');
  const port = way === 'TLS' ? firstTlsPort + cluster.nodes.indexOf(leader) : leader.port;
  const sockets = await connect(way, port, load.connections);
  const expectWithinLimit = (): void => {
    for (const { name, running } of cluster.nodes)
      expect(statusBytes(running.pid, 'VmHWM') / MiB, `MiB of ${name}`).toBeLessThan(load.limitBytes / MiB);
  };
  await leader.withClient(async (small) => {
    const { unanswered, faults } = flood(sockets);
    const endMs = performance.now() + load.ms;
    for (let count = 1; count <= SMALL_WRITES || performance.now() < endMs || unanswered.size > 0; count++) {
      expect(await small.send('INCR', 'small')).toBe(count);
      await pause(50);
      expect(faults.slice(0, 3)).toEqual([]);
      expectWithinLimit();
    }
  });
  const clients = await leader.info('clients');
  expect(Number(clients.get('connected_clients'))).toBeGreaterThan(load.connections);
  expect(Number(clients.get('clients_budget_used'))).toBeLessThan(Number(clients.get('clients_budget')));
  for (const node of cluster.nodes) expect((await node.info()).get('raft_term'), node.name).toBe(term);
  expectWithinLimit();
}

test.for(WAYS)('400 writers over %s are slowed, and none is closed', (way, context) =>
  overload(way, { nodes: 1, limitBytes: 400 * MiB, connections: 400, ms: 3000 }, context),
);

test.for(WAYS)('5,000 writers over %s cause no election within 1 GiB', { tags: 'long' }, (way, context) =>
  overload(way, { nodes: 3, limitBytes: 1024 * MiB, connections: 5000, ms: 20_000 }, context),
);

test('large values from many clients pass in turn, and one that can never fit is refused', async (context) => {
  needs(context, 'procfs');
  const limitBytes = 512 * MiB;
  const directives = ['--memory-limit', String(limitBytes), '--snapshotter', 'no'];
  const node = (await startCluster({ nodes: 1, directives })).node(0);
  const part = Buffer.alloc(MiB, 'v');
  /** Sends a SET and a PING, and returns both replies. */
  const set = async (socket: net.Socket, parts: number): Promise<string> => {
    socket.write(`*5\r\n$3\r\nSET\r\n$1\r\nk\r\n$${parts * MiB}\r\n`);
    for (let i = 0; i < parts; i++) socket.write(part);
    socket.end('\r\n$2\r\nEX\r\n$4\r\n1000\r\nPING\r\n');
    return text(socket);
  };
  const [huge, ...others] = (await connect('plain TCP', node.port, 17)) as [net.Socket, ...net.Socket[]];
  const replies = await Promise.all([set(huge, 160), ...others.map((socket) => set(socket, 24))]);
  expect(replies[0]).toMatch(/^-OOM too much input at once: the command has .*\r\n\+PONG\r\n$/);
  expect(new Set(replies.slice(1))).toEqual(new Set(['+OK\r\n+PONG\r\n']));
  expect(statusBytes(node.running.pid, 'VmHWM')).toBeLessThan(limitBytes);
});
