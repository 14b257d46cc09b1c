// `holdfast upgrade`: every member restarted by one command, under load.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from './lib/cluster.ts';
import { Load } from './lib/load.ts';
import { HoldfastProcess, runHoldfast } from './lib/node-process.ts';
import { until } from './lib/until.ts';

test('restarts the followers, then the leader, each once the one before votes again', async () => {
  // On a busy machine a short timeout brings an election, which changes the order.
  const cluster = await startCluster({ directives: ['--election-timeout-ms', '2000'] });
  const leader = await cluster.leader();
  const asked = path.join(cluster.dir, 'asked');
  fs.writeFileSync(asked, '');
  const load = new Load(cluster.nodes);
  load.start();
  await load.more(100);
  const run = new HoldfastProcess([
    'upgrade',
    '--to',
    `127.0.0.1:${cluster.node(0).port}`,
    '--restart',
    `echo $NAME $PORT >> ${asked}`,
  ]);
  onTestFinished(() => run.kill('SIGKILL'));
  const names: string[] = [];
  for (let done = 0; done < 3; done++) {
    const line = await until(
      `a restart to be asked for; so far:\n${run.output}`,
      () => fs.readFileSync(asked, 'utf8').split('\n').slice(0, -1)[done],
    );
    const node = cluster.nodes.find(({ name, port }) => line === `${name} ${port}`)!;
    names.push(node.name);
    // The others are there, and somebody else leads.
    expect(cluster.alive).toHaveLength(3);
    expect((await node.info()).get('raft_state')).toBe('follower');
    expect(await node.stop()).toEqual({ code: 0, signal: null });
    node.start();
  }
  expect(await run.exited, run.output).toEqual({ code: 0, signal: null });
  expect(run.output).toMatch(/all members were restarted and are voting\n/);
  expect(names.at(-1)).toBe(leader.name);
  expect(new Set(names).size).toBe(3);
  await load.more(100);
  await load.stop();
  console.log(`3 nodes restarted, ${load.summary}`);
  expect(load.faults((await cluster.agree()).dump)).toEqual([]);
});

test('stops where a member does not come back, and names it', async () => {
  const cluster = await startCluster();
  const to = `127.0.0.1:${(await cluster.leader()).port}`;
  const failed = await runHoldfast(['upgrade', '--to', to, '--restart', 'echo no such host >&2; exit 3']);
  expect(failed.exit.code).toBe(1);
  expect(failed.output).toMatch(
    /^holdfast: the --restart command exited with 3 for n\d: no such host\nNot restarted, or not back: n\d, n\d, n\d\. /m,
  );
  const [follower] = await cluster.followers();
  const late = await runHoldfast(['upgrade', '--to', to, '--wait-seconds', '1', '--restart', 'true']);
  expect(late.exit.code).toBe(1);
  expect(late.output).toMatch(/waited 1 s for n\d to come back as a new process/);
  await follower!.kill9();
  await until('the leader to know', async () =>
    (await runHoldfast(['members', '--to', to])).output.includes('not connected'),
  );
  const refused = await runHoldfast(['upgrade', '--to', to, '--restart', 'true']);
  expect(refused.output).toContain(`nothing was restarted: ${follower!.name} (not connected) does not vote`);
});
