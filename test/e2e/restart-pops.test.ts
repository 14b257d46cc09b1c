// Which popped elements a restarted node puts back: those that it had not answered, and no others.
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { needs } from '../lib/needs.ts';
import { startCluster } from './lib/cluster.ts';
import { until } from './lib/until.ts';

const BACK = /elements that were popped before this restart are back/;

test('no delivered job comes back after a node has lost its page cache without a reboot', async () => {
  const node = (await startCluster({ nodes: 1 })).node(0);
  const jobs = Array.from({ length: 50 }, (_, i) => `job${i}`);
  const worker = await node.connect();
  await worker.send('RPUSH', 'queue', ...jobs); // at most 50
  const marks = path.join(node.dir, 'applying');
  const writtenBack = fs.readFileSync(marks);
  for (const job of jobs) expect(await worker.send('BLPOP', 'queue', 0)).toEqual(['queue', job]);
  await node.kill9();
  fs.writeFileSync(marks, writtenBack);
  node.start();
  await node.waitReady();
  // Elements would go back in a record that precedes this one.
  await node.ask('SET', 'after', 'the replay');
  expect(await node.ask('LRANGE', 'queue', 0, -1)).toEqual([]);
});

test('a job that was popped for the client of a killed node goes back, which the log says', async (context) => {
  needs(context, 'Linux');
  const cluster = await startCluster({ nodes: 3 });
  const [leader, successor, follower] = [cluster.node(0), cluster.node(1), cluster.node(2)];
  // On a busy machine the leader may end the frozen node's wait before the push, or return the job itself.
  await until('a pop that the follower has not applied', async () => {
    await cluster.lead(leader);
    await leader.ask('DEL', 'queue');
    const worker = await follower.connect();
    const popped = worker.send('BLPOP', 'queue', 0).catch(() => 'closed');
    await until('the worker to wait', async () => (await follower.info('clients')).get('blocked_clients') === '1');
    // The follower answers this write after it has applied the wait.
    await follower.ask('SET', 'after', 'the wait');
    follower.running.kill('SIGSTOP');
    await leader.ask('RPUSH', 'queue', 'job');
    // A new leader does not return the job, so that is left to the follower.
    await leader.ask('HOLDFAST', 'TRANSFER', successor.name);
    await until('the job is not kept', async () => (await leader.info('stats')).get('kept_pops') === '0');
    const isTaken = (await leader.ask('LLEN', 'queue')) === 0;
    await follower.kill9();
    const isUnanswered = (await popped) === 'closed';
    follower.start();
    await follower.waitReady();
    return isTaken && isUnanswered;
  });
  await follower.running.says(BACK);
  expect(await leader.ask('LRANGE', 'queue', 0, -1)).toEqual(['job']);
});
