// `reliable-pops` with real sockets and processes: no job is lost with a node, and none is doubled without a fault.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { afterAll, describe, expect, test } from 'vitest';
import { HTTP_PORT_OFFSET } from '../../src/cli/embedded/free-ports.ts';
import { ThrowawayCa } from '../lib/throwaway-ca.ts';
import { type Cluster, sharedCluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { ConnectionLost, encodeCommand, RespClient } from './lib/resp.ts';
import { pause, until } from './lib/until.ts';

const ca = new ThrowawayCa();
afterAll(() => ca.dispose());
const { cert, key: certKey } = ca.sign('server', { use: 'serverAuth' });
const unixPathOf = (port: number): string => join(ca.dir, `${port}.sock`);

// The first node has I/O threads.
const shared = sharedCluster({
  directives: [
    ...['--enable-debug-command', 'yes'],
    ...['--tls-cert-file', cert, '--tls-key-file', certKey, '--tls-auth-clients', 'no'],
  ],
  nodeDirectives: (place, port) => [
    ...['--tls-port', String(port + HTTP_PORT_OFFSET), '--unixsocket', unixPathOf(port)],
    ...(place === 0 ? ['--io-threads', '2'] : []),
  ],
});

async function fill(node: TestNode, key: string, count: number): Promise<string[]> {
  const jobs = Array.from({ length: count }, (_, i) => `job${i}`);
  await node.ask('CONFIG', 'SET', 'reliable-pops', 'auto queue:*');
  for (let at = 0; at < count; at += 5000) await node.ask('RPUSH', key, ...jobs.slice(at, at + 5000));
  return jobs;
}

const noneKept = (node: TestNode): Promise<boolean> =>
  until('no pop is kept', async () => {
    // Confirmations ride with a write.
    await node.ask('INCR', 'writes');
    return ((await node.info('stats')).get('kept_pops') ?? '0') === '0';
  });

/** Opens a connection, which reads nothing until the test does. `reset` needs an unread reply on a Unix socket. */
function open(way: 'TCP' | 'TLS' | 'Unix', { port }: TestNode): { socket: Socket; reset: () => void } {
  if (way === 'Unix') {
    const socket = connect(unixPathOf(port)).pause();
    return { socket, reset: () => socket.destroy() };
  }
  const raw = connect(way === 'TLS' ? port + HTTP_PORT_OFFSET : port, '127.0.0.1');
  const socket = way === 'TLS' ? connectTls({ socket: raw, servername: 'localhost', ca: readFileSync(ca.cert) }) : raw;
  return { socket, reset: () => raw.resetAndDestroy() };
}

async function ask(socket: Socket, ...command: string[]): Promise<string> {
  socket.resume().write(encodeCommand(command));
  return String(await once(socket, 'data'));
}

describe.each([
  ['TCP', 0],
  ['TCP', 1],
  ['TLS', 1],
  ['Unix', 0],
  ['Unix', 1],
] as const)('over %s to node %i', (way, place) => {
  const FIRST_JOB = '$4\r\njob0\r\n';
  let queues = 0;

  /** Has a client act on a queue of two jobs. Returns the queue once its pop is confirmed or undone. */
  async function leftAfter(
    act: (client: ReturnType<typeof open> & { key: string; node: TestNode }) => Promise<void>,
  ): Promise<unknown> {
    const node = shared().node(place);
    const key = `queue:${way}${place}:${queues++}`;
    await fill(node, key, 2);
    const before = (await node.info('commandstats')).get('cmdstat_lpop');
    const returned = (await node.info('stats')).get('kept_elements_returned');
    await act({ ...open(way, node), key, node });
    await until('the pop', async () => {
      if ((await node.info('commandstats')).get('cmdstat_lpop') !== before) return true;
      // A pop whose connection has already closed is not counted as a command.
      return (await node.info('stats')).get('kept_elements_returned') !== returned;
    });
    await noneKept(node);
    return node.ask('LRANGE', key, 0, -1);
  }

  test('a client that stops sending gets its job once', async () => {
    const left = await leftAfter(async ({ key, socket }) => {
      socket.end(encodeCommand(['LPOP', key]));
      expect(Buffer.concat(await socket.toArray()).toString()).toBe(FIRST_JOB);
    });
    expect(left).toEqual(['job1']);
  });

  test.each(['end', 'destroy'] as const)('a client that reads its job and closes by %s gets it once', async (close) => {
    const left = await leftAfter(async ({ key, socket }) => {
      expect(await ask(socket, 'LPOP', key)).toBe(FIRST_JOB);
      if (close === 'end') socket.destroySoon();
      else socket.destroy();
    });
    expect(left).toEqual(['job1']);
  });

  test('a client that has sent more after its job gets it once, in spite of a reset', async () => {
    const left = await leftAfter(async ({ key, reset, socket }) => {
      expect(await ask(socket, 'LPOP', key)).toBe(FIRST_JOB);
      await ask(socket, 'PING');
      reset();
    });
    expect(left).toEqual(['job1']);
  });

  test('a client whose connection is reset after the reply loses no job', async () => {
    const left = await leftAfter(async ({ key, node, reset, socket }) => {
      socket.write(encodeCommand(['LPOP', key]));
      await until('the pop', async () => (await node.ask('LLEN', key)) === 1);
      reset();
    });
    expect(left).toEqual(['job0', 'job1']);
  });

  test.each(['end', 'destroy'] as const)(
    'a client that has closed by %s before its reply loses no job',
    async (close) => {
      const left = await leftAfter(async ({ key, node, socket }) => {
        await ask(socket, 'PING');
        node.running.kill('SIGSTOP');
        await new Promise((resolve) => socket.write(encodeCommand(['LPOP', key]), resolve));
        if (close === 'end') socket.destroySoon();
        else socket.destroy();
        await once(socket, 'close');
        node.running.kill('SIGCONT');
      });
      expect(left).toEqual(['job0', 'job1']);
    },
  );
});

/** Workers of three kinds: blocking, pipelining, and with a connection for each pop. */
class Crew {
  readonly received: string[] = [];
  readonly #running: Promise<void>[];
  #isStopped = false;

  constructor(key: string, count: number, nodeOf: (worker: number) => TestNode) {
    this.#running = Array.from({ length: count }, async (_, worker) => {
      while (!this.#isStopped) {
        // A node that is down refuses connections.
        const client = await RespClient.connect(nodeOf(worker).port).catch(() => pause(20));
        if (client !== undefined) await this.#work(client, key, worker % 3).finally(() => client.close());
      }
    });
  }

  async #work(client: RespClient, key: string, kind: number): Promise<void> {
    const take = async (...command: (string | number)[]): Promise<void> => {
      const reply = await client.send(...command).catch((thrown: unknown) => {
        if (!(thrown instanceof ConnectionLost)) throw thrown;
      });
      const job: unknown = Array.isArray(reply) ? reply[1] : reply;
      if (typeof job === 'string') this.received.push(job);
    };
    do {
      if (kind === 0) await take('BRPOP', key, 0.2);
      else await Promise.all(Array.from({ length: kind === 1 ? 5 : 1 }, () => take('RPOP', key)));
      // The work on the job.
      await pause(this.received.length % 10);
    } while (kind !== 2 && !this.#isStopped && !client.isClosed);
  }

  async more(jobs: number): Promise<void> {
    const wanted = this.received.length + jobs;
    await until(`${jobs} more jobs`, () => this.received.length >= wanted);
  }

  /** Stops the workers. Returns how often each job was received or is still in the queue. */
  async stop(cluster: Cluster, key: string): Promise<Map<string, number>> {
    this.#isStopped = true;
    await Promise.all(this.#running);
    const leader = await cluster.leader();
    await noneKept(leader);
    const counts = new Map<string, number>();
    for (const job of [...this.received, ...((await leader.ask('LRANGE', key, 0, -1)) as string[])])
      counts.set(job, (counts.get(job) ?? 0) + 1);
    return counts;
  }
}

const JOBS = 50_000;

test('a rolling restart neither loses nor doubles a job', async () => {
  const cluster = shared();
  await fill(cluster.node(0), 'queue:rolling', JOBS);
  const crew = new Crew('queue:rolling', 9, (worker) => cluster.node(Math.floor(worker / 3)));
  for (const node of cluster.nodes) {
    await crew.more(200);
    expect(await node.stop()).toEqual({ code: 0, signal: null });
    node.start();
    await node.waitReady();
  }
  const counts = await crew.stop(cluster, 'queue:rolling');
  expect([counts.size, [...counts].filter(([, count]) => count > 1)]).toEqual([JOBS, []]);
  await cluster.sameDigest();
});

test('a node that is lost for good takes no job with it', async () => {
  const cluster = shared();
  const [doomed, other] = (await cluster.followers()) as [TestNode, TestNode];
  await fill(other, 'queue:lost', JOBS);
  const workers = await Promise.all(Array.from({ length: 10 }, () => doomed.connect()));
  const replies = workers.map((worker) => worker.send('BRPOP', 'queue:empty', 0).catch(() => 'closed'));
  await until('the waits', async () => (await doomed.info('clients')).get('blocked_clients') === '10');
  const crew = new Crew('queue:lost', 12, () => (doomed.alive ? doomed : other));
  await crew.more(300);
  // The leader serves the frozen node's clients, which never get these jobs.
  doomed.running.kill('SIGSTOP');
  const jobs = await fill(other, 'queue:empty', 10).finally(() => doomed.kill9());
  expect(new Set(await Promise.all(replies))).toEqual(new Set(['closed']));
  expect((await crew.stop(cluster, 'queue:lost')).size).toBe(JOBS);
  expect(((await other.ask('LRANGE', 'queue:empty', 0, -1)) as string[]).sort()).toEqual(jobs);
});
