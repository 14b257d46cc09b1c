// A standby, with real processes: under load with kills and cuts, through switchovers, and through a forced failover
// with TLS and a user. STANDBY_SECONDS and STANDBY_SWITCHOVERS make the first two longer.
import { once } from 'node:events';
import net from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { ThrowawayCa } from '../lib/throwaway-ca.ts';
import { type Cluster, dumpOf, startCluster } from './lib/cluster.ts';
import { Load } from './lib/load.ts';
import { HoldfastProcess, runHoldfast, type TestNode } from './lib/node-process.ts';
import { freePort } from './lib/ports.ts';
import { ConnectionLost, ErrorReply, type Reply, type RespClient } from './lib/resp.ts';
import { addressOf, caughtUp, DEBUG, fieldOf, holdfast, sameDigests } from './lib/standby.ts';
import { pause, spreadText, until } from './lib/until.ts';

const SECONDS = Number(process.env['STANDBY_SECONDS'] ?? 0);
const SWITCHOVERS = Number(process.env['STANDBY_SWITCHOVERS'] ?? 2);
const TIMEOUT_MS = 300_000 + SECONDS * 2000 + SWITCHOVERS * 10_000;

/** Proxies in front of a cluster's client ports. */
class Way {
  readonly #sockets = new Set<net.Socket>();
  #isCut = false;

  async to({ port }: TestNode): Promise<string> {
    const server = net.createServer((front) => {
      if (this.#isCut) return void front.destroy();
      const back = net.connect(port, '127.0.0.1');
      for (const [from, to] of [
        [front, back],
        [back, front],
      ] as const) {
        this.#sockets.add(from.setNoDelay());
        from
          .on('error', () => to.destroy())
          .on('close', () => {
            this.#sockets.delete(from);
            to.destroy();
          });
        from.pipe(to);
      }
    });
    onTestFinished(() => {
      server.close();
      this.cut(true);
    });
    const own = await freePort();
    await new Promise<void>((resolve) => server.listen(own, '127.0.0.1', resolve));
    return addressOf({ port: own });
  }

  cut(isCut: boolean): void {
    this.#isCut = isCut;
    if (isCut) for (const socket of this.#sockets) socket.destroy();
  }
}

test(
  'a standby ends with the same data, while leaders of both sides are killed and the link is cut',
  { timeout: TIMEOUT_MS },
  async () => {
    // In a long run the backlog lasts for the kills, and not for a cut.
    const options = { directives: [...DEBUG, '--standby-backlog-bytes', '2mb'], ownStores: SECONDS > 0 };
    const [east, west] = await Promise.all([startCluster(options), startCluster(options)]);
    const way = new Way();
    const addresses = await Promise.all(east.nodes.map((node) => way.to(node)));
    const load = new Load(east.nodes, { writersPerNode: 1, lanesPerWriter: 3, valueBytes: SECONDS > 0 ? 200 : 0 });
    load.start();
    await load.more(300);
    expect(await holdfast('standby', addresses.join(), '--to', addressOf(west.node(0)))).toContain('it serves reads');
    const catchUpMs: number[] = [];
    const recover = async (): Promise<void> => {
      const startMs = performance.now();
      await caughtUp(west, east);
      catchUpMs.push(performance.now() - startMs);
    };
    const startMs = performance.now();
    let [rounds, cuts] = [0, 0];
    do {
      for (const cluster of [east, west]) {
        const leader = await cluster.leader();
        await leader.kill9();
        await recover();
        await load.more(100);
        leader.start();
        await leader.waitReady();
      }
      rounds++;
      // Two cuts, each for a fifth of the run.
      if (cuts === 2 || performance.now() - startMs < (0.1 + 0.45 * cuts) * SECONDS * 1000) continue;
      cuts++;
      way.cut(true);
      await until('the link to be down', async () => (await fieldOf(west.node(1), 'follow_link')) === 'down');
      await Promise.all([load.more(300), pause(SECONDS * 200)]);
      expect(Number(await fieldOf(west.node(1), 'follow_lag_seconds'))).toBeGreaterThanOrEqual(Math.floor(SECONDS / 5));
      way.cut(false);
      await recover();
    } while (performance.now() - startMs < SECONDS * 1000);
    await load.stop();
    await caughtUp(west, east);
    const digest = await sameDigests(east, west);
    expect(load.faults(await dumpOf(west.node(0)))).toEqual([]);
    console.log(
      `${Math.round((performance.now() - startMs) / 1000)} s, ${2 * rounds} leaders killed, ${cuts} cuts of ${SECONDS / 5} s, ` +
        `${await fieldOf(west.node(0), 'follow_copies')} full copies; writes: ${load.summary}; caught up after ` +
        `${spreadText(catchUpMs)}; digest ${digest} on all six nodes`,
    );
  },
);

/** A node that cannot serve disconnects blocked clients without an error. */
function lostAsUncertain(thrown: unknown): ErrorReply {
  if (thrown instanceof ConnectionLost) return new ErrorReply('UNCERTAIN the connection has closed');
  throw thrown;
}

/** Clients of a counter and a queue, which turn to the other cluster when one refuses writes. */
class Application {
  readonly #clusters: readonly Cluster[];
  #isStopping = false;
  #runs: Promise<unknown> | undefined;
  #ackedMs = performance.now();
  readonly counts: number[] = [];
  readonly pushed: number[] = [];
  /** Writes with an unknown outcome: a busy machine may cause an election. */
  unknown = 0;
  gapMsMax = 0;

  constructor(clusters: readonly Cluster[]) {
    this.#clusters = clusters;
  }

  start(): void {
    let job = 0;
    this.#ackedMs = performance.now();
    this.#runs = Promise.all([
      ...[0, 1, 2].map((place) =>
        this.#run(
          place,
          () => ['INCR', 'counter'],
          (reply) => this.counts.push(Number(reply)),
        ),
      ),
      this.#run(
        1,
        () => ['RPUSH', 'queue', ++job],
        () => this.pushed.push(job),
      ),
      this.#run(
        2,
        () => ['BLMOVE', 'queue', 'done', 'LEFT', 'RIGHT', 0.2],
        () => undefined,
      ),
    ]);
    // `stop` reports a failure.
    this.#runs.catch(() => undefined);
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#runs;
  }

  async #run(place: number, next: () => (string | number)[], acked: (reply: Reply) => unknown): Promise<void> {
    const clients: RespClient[] = await Promise.all(this.#clusters.map((cluster) => cluster.node(place).connect()));
    for (let side = 0; !this.#isStopping;) {
      const reply = await clients[side]!.send(...next()).catch(lostAsUncertain); // at most 6: one command
      if (!(reply instanceof ErrorReply)) {
        acked(reply);
        this.gapMsMax = Math.max(this.gapMsMax, performance.now() - this.#ackedMs);
        this.#ackedMs = performance.now();
        continue;
      }
      // A node that cannot serve closes the connections that have had these errors.
      if (['UNCERTAIN', 'CLUSTERDOWN'].includes(reply.code)) {
        clients[side]!.close();
        clients[side] = await this.#clusters[side]!.node(place).connect();
      }
      if (reply.code === 'UNCERTAIN') this.unknown++;
      else if (['READONLY', 'UNBLOCKED', 'CLUSTERDOWN'].includes(reply.code)) {
        side = 1 - side;
        await pause(1);
      } else throw new Error(reply.text);
    }
    for (const client of clients) client.close();
  }
}

test('switchovers lose and repeat nothing', { timeout: TIMEOUT_MS }, async () => {
  let [primary, standby] = await Promise.all([
    startCluster({ directives: DEBUG }),
    startCluster({ directives: DEBUG }),
  ]);
  await holdfast('standby', addressOf(primary.node(0)), '--to', addressOf(standby.node(0)));
  const application = new Application([primary, standby]);
  application.start();
  onTestFinished(() => application.stop().catch(() => undefined));
  const flows = async (): Promise<void> => {
    const wanted = application.counts.length + 30 * SWITCHOVERS;
    await until('more writes', () => application.counts.length >= wanted);
  };
  const [saidMs, seenMs]: [number[], number[]] = [[], []];
  for (let switchover = 0; switchover < SWITCHOVERS; switchover++) {
    await flows();
    const args = ['promote', '--to', addressOf(standby.node(switchover % 3))];
    application.gapMsMax = 0;
    if (switchover % 2 === 1) {
      const interrupted = new HoldfastProcess(args);
      await until(
        'the old primary to yield',
        async () => (await fieldOf(primary.node(0), 'follow_role')) !== 'primary',
      ).finally(() => interrupted.kill('SIGKILL'));
    }
    const output = await holdfast(...args); // at most 3
    saidMs.push(Number(/Nothing was lost\. Nobody could write for at most (\d+) ms/.exec(output)?.[1]));
    expect(saidMs.at(-1), output).toBeGreaterThanOrEqual(0);
    [primary, standby] = [standby, primary];
    await caughtUp(standby, primary);
    await flows();
    seenMs.push(application.gapMsMax);
  }
  await application.stop();
  await caughtUp(standby, primary);
  await sameDigests(primary, standby);
  const { counts, pushed, unknown } = application;
  const node = primary.node(0);
  expect(new Set(counts).size, 'no count was given twice').toBe(counts.length);
  const unacknowledged = Number(await node.ask('GET', 'counter')) - counts.length;
  const listOf = async (key: string): Promise<number[]> =>
    ((await node.ask('LRANGE', key, 0, -1)) as string[]).map(Number);
  const jobs = [...(await listOf('done')), ...(await listOf('queue'))];
  const known = new Set(pushed);
  expect(jobs.filter((job) => known.has(job))).toEqual(pushed);
  expect(unacknowledged).toBeGreaterThanOrEqual(0);
  expect(unacknowledged + jobs.length - pushed.length).toBeLessThanOrEqual(unknown);
  expect(await fieldOf(standby.node(0), 'follow_copies')).toBe('0');
  console.log(
    `${SWITCHOVERS} changes of places: ${counts.length} increments and ${pushed.length} jobs, ${unknown} uncertain. Without ` +
      `writes, by holdfast promote: ${spreadText(saidMs)}; longest gap that clients saw: ${spreadText(seenMs)}`,
  );
});

test('a forced failover fences the old primary when it returns; the link has TLS and a user of its own', async () => {
  const ca = new ThrowawayCa();
  onTestFinished(() => ca.dispose());
  const secret = 'the-secret-of-the-link';
  const start = async (name: string): Promise<{ cluster: Cluster; node: TestNode; tls: string }> => {
    const { cert, key } = ca.sign(name);
    const port = await freePort();
    const directives = Object.entries({
      'tls-port': String(port),
      'tls-cert-file': cert,
      'tls-key-file': key,
      'tls-ca-cert-file': ca.cert,
      requirepass: name,
      'standby-user': 'region',
      'standby-password': secret,
      'slowlog-log-slower-than': '0',
    }).flatMap(([directive, value]) => [`--${directive}`, value]);
    const cluster = await startCluster({ nodes: 1, directives });
    return { cluster, node: cluster.node(0), tls: addressOf({ port }) };
  };
  const [east, west] = await Promise.all([start('east'), start('west')]);
  const at = ({ node }: typeof east): string[] => ['--to', addressOf(node), '--password', node.password!];
  const standbyArgs = ['standby', east.tls, '--primary-tls', ...at(west)];
  const refused = await runHoldfast(standbyArgs);
  expect([refused.exit.code, refused.output]).toEqual([1, expect.stringMatching(/WRONGPASS.*standby-password/)]);
  await east.node.ask(
    'ACL',
    'SETUSER',
    'region',
    'on',
    `>${secret}`,
    '+holdfast|following',
    '+holdfast|pull',
    '+holdfast|link',
  );
  const outputs = [refused.output, await holdfast(...standbyArgs)]; // at most 7
  await caughtUp(west.cluster, east.cluster);
  await expect(west.node.ask('SET', 'k', 1)).rejects.toThrow(`follows the primary at ${east.tls}`);

  await east.node.kill9();
  const planned = await runHoldfast(['promote', '--timeout', '0.1', ...at(west)]);
  expect([planned.exit.code, planned.output]).toEqual([
    1,
    expect.stringMatching(/has not taken over in time.*--force/),
  ]);
  outputs.push(await holdfast('promote', '--force', ...at(west))); // at most 4
  expect(outputs.at(-1)).toMatch(
    /It has everything that .* acknowledged before 2\d{3}-[^]*is not fenced yet.* HOST:TLS-PORT .* --flush --primary-tls\n/,
  );
  await west.node.ask('SET', 'k', 1);
  east.node.start();
  await until('the fence', async () => (await fieldOf(east.node, 'follow_role')) === 'fenced');
  await expect(east.node.ask('SET', 'k', 2)).rejects.toThrow(`was replaced by the primary at ${west.tls}`);
  outputs.push(await holdfast('standby', west.tls, '--primary-tls', '--flush', ...at(east))); // at most 4
  expect(await east.node.ask('GET', 'k')).toBe('1');

  for (const { node } of [east, west])
    outputs.push(
      node.output,
      JSON.stringify([
        await node.ask('INFO', 'everything'),
        await node.ask('HOLDFAST', 'FOLLOWING'),
        await node.ask('SLOWLOG', 'GET', -1),
      ]),
    );
  expect(outputs.filter((output) => output.includes(secret))).toEqual([]);
});

test('an order to become a standby that waits for an address deletes nothing if the cluster is promoted meanwhile', async () => {
  const clusters = await Promise.all([startCluster({ nodes: 1 }), startCluster({ nodes: 1 })]);
  const [east, west] = [clusters[0].node(0), clusters[1].node(0)];
  await holdfast('standby', addressOf(east), '--to', addressOf(west));
  const [silent, port] = [net.createServer(), await freePort()];
  onTestFinished(() => void silent.close());
  await once(silent.listen(port, '127.0.0.1'), 'listening');
  const dialled = once(silent, 'connection');

  const order = west.ask('HOLDFAST', 'FOLLOW', `${addressOf({ port })},${addressOf(east)}`, 'FLUSH');
  const refused = expect(order).rejects.toThrow(/has changed meanwhile/);
  const [socket] = (await dialled) as [net.Socket];
  await west.ask('HOLDFAST', 'PROMOTE', 'DETACH');
  await west.ask('SET', 'key', 'acknowledged');
  socket.destroy();
  await refused;
  expect([await fieldOf(west, 'follow_role'), await west.ask('GET', 'key')]).toEqual(['primary', 'acknowledged']);
});

test('a hung member of the old primary delays its fence by only a few seconds', async () => {
  const [east, west] = await Promise.all([startCluster({ nodes: 3 }), startCluster({ nodes: 1 })]);
  const [first, second, standby] = [east.node(0), east.node(1), west.node(0)];
  await east.lead(second);
  await holdfast('standby', `${addressOf(first)},${addressOf(second)}`, '--to', addressOf(standby));
  first.running.kill('SIGSTOP');
  onTestFinished(() => first.running.kill('SIGCONT'));
  await standby.ask('HOLDFAST', 'PROMOTE', 'FORCE');
  // A link bears 15 s of silence, which would be too long with two primaries.
  await until('the fence', async () => (await fieldOf(second, 'follow_role')) === 'fenced', { timeoutMs: 12_000 });
});
