// Commands that ask other members, with real nodes: a lock that counts subscribers, BullMQ's workers, and a hung node.
// Tier: all
import { Queue, Worker } from 'bullmq';
import { expect, onTestFinished, test } from 'vitest';
import { type Cluster, startCluster } from '../lib/cluster.ts';
import { runHoldfast } from '../lib/node-process.ts';
import { ConnectionLost, ErrorReply } from '../lib/resp.ts';
import { until } from '../lib/until.ts';

/** Starts three nodes whose engine thread stands still for this long on SIGWINCH. They stay connected meanwhile. */
async function startStallable(stallMs: number): Promise<Cluster> {
  const hook = `process.on('SIGWINCH', () => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ${stallMs});
    console.log('stall is over');
  })`;
  const cluster = await startCluster({ cold: true });
  for (const node of cluster.nodes) node.runtime = ['--import', `data:text/javascript,${encodeURIComponent(hook)}`];
  await cluster.initAndStart();
  return cluster;
}

// portalocker's RedisLock is held by a subscription, and is free if PUBSUB NUMSUB finds none.
test("a rival never finds a lock by subscription free while the holder's node is busy", async () => {
  const cluster = await startStallable(2500);
  const [busy, other] = await cluster.followers();
  await busy!.withClient(async (holder) => {
    await holder.ask('SUBSCRIBE', 'lock');
    await other!.withClient(async (rival) => {
      const count = async (): Promise<string> => {
        const reply = await rival.send('PUBSUB', 'NUMSUB', 'lock');
        return reply instanceof ErrorReply ? reply.text : JSON.stringify(reply);
      };
      await until('the followers to be connected', async () => (await count()) === '["lock",1]');
      busy!.running.kill('SIGWINCH');
      while (!busy!.output.includes('stall is over')) expect(await count()).toMatch(/^\["lock",1\]$|^TRYAGAIN member/);
    });
  });
});

test('a frozen node counts as having no subscribers only after TRYAGAIN, and closes them when it is back', async () => {
  const cluster = await startCluster({});
  const [frozen, other] = await cluster.followers();
  const holder = await frozen!.connect();
  await holder.ask('SUBSCRIBE', 'lock');
  await other!.withClient(async (rival) => {
    const replies = new Set<string>();
    const counts = async (wanted: number): Promise<boolean> => {
      const reply = await rival.send('PUBSUB', 'NUMSUB', 'lock');
      if (reply instanceof ErrorReply) replies.add(reply.text);
      return Array.isArray(reply) && reply[1] === wanted;
    };
    await until('the followers to be connected', () => counts(1));
    replies.clear();
    frozen!.running.kill('SIGSTOP');
    await until('the frozen node to count as empty', () => counts(0));
    expect(replies).toContain(`TRYAGAIN member ${frozen!.name} is not connected, and may still have subscribers`);
  });
  frozen!.running.kill('SIGCONT');
  await until("the holder's connection to end", async () => {
    const reply = await holder.send('PING').catch((thrown: unknown) => thrown);
    return reply instanceof ConnectionLost;
  });
});

test('BullMQ finds its four workers through every node, and KILL closes a client on another', async () => {
  const cluster = await startCluster({});
  const connection = (place: number): { host: string; port: number } => ({
    host: '127.0.0.1',
    port: cluster.node(place).port,
  });
  const workers = [0, 0, 1, 1].map(
    (place) => new Worker('mail', () => Promise.resolve(), { connection: connection(place) }),
  );
  const queues = [0, 1, 2].map((place) => new Queue('mail', { connection: connection(place) }));
  const close = async (): Promise<void> =>
    void (await Promise.all([...workers.map((one) => one.close(true)), ...queues.map((one) => one.close())]));
  onTestFinished(close);
  let counts: number[] = [];
  await until(
    () => `four workers on each node, not ${counts.join(', ')}`,
    async () => {
      counts = await Promise.all(queues.map(async (queue) => (await queue.getWorkers()).length));
      return counts.every((count) => count === 4);
    },
  );
  await close();

  await cluster.node(0).withClient(async (victim) => {
    const id = Number(await victim.ask('CLIENT', 'ID'));
    await until('the client to be closed', async () => {
      await cluster.node(2).ask('CLIENT', 'KILL', 'ID', id);
      return victim.send('PING').then(
        () => false,
        () => true,
      );
    });
  });
});

test('beside a hung member PUBSUB names it, and CLIENT LIST and status show the others', async () => {
  const cluster = await startStallable(Infinity);
  const [hung, other] = await cluster.followers();
  const stuck = await hung!.connect();
  const id = Number(await stuck.ask('CLIENT', 'ID'));
  onTestFinished(() => hung!.kill9());
  hung!.running.kill('SIGWINCH');
  await other!.withClient(async (client) => {
    await until('PUBSUB to name the member', async () => {
      const reply = await client.send('PUBSUB', 'NUMPAT');
      return reply instanceof ErrorReply && reply.text === `TRYAGAIN member ${hung!.name} does not answer`;
    });
    const own = Number(await client.ask('CLIENT', 'ID'));
    expect(await client.ask('CLIENT', 'LIST', 'ID', id, own)).toMatch(new RegExp(`^id=${own} .*\n$`));
  });
  await until('status to name the member', async () => {
    const { output } = await runHoldfast(['status', '--to', `127.0.0.1:${other!.port}`]);
    return new RegExp(`runs commands on ${hung!.name} has been stuck|${hung!.name} is connected, but`).test(output);
  });
});
