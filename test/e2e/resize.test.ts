// `holdfast resize` on real processes that all run `holdfast start`.
// Tier: all
import fs from 'node:fs';
import { expect, test } from 'vitest';
import { RespClient } from './lib/resp.ts';
import { StatefulSet } from './lib/stateful-set.ts';
import { until } from './lib/until.ts';

test('3 → 5 → 3 → 4 replicas keep one cluster, which survives the restart of a pod', async () => {
  const set = await StatefulSet.make(3, 5);
  set.start(0, 1, 2);
  await set.voting(0, 1, 2);
  await set.answers(0, 'SET k 1', 'OK');
  const cluster = set.clusterId(0);

  set.replicas = 5;
  set.start(3, 4);
  await set.shows('ready', /^503 .*it has no room, since its size is 3; holdfast resize 4/, 3, 4);
  expect(await set.holdfast(0, 'resize', '10')).toMatch(/^1 .*the size must be from 1 to 9/);
  expect(await set.holdfast(1, 'resize', '5')).toMatch(/^0 the size is 5/);
  await set.voting(3, 4);
  await set.answers(4, 'GET k', '1');
  expect(set.clusterId(3)).toBe(cluster);

  // One of those that go is the leader, and the other is down meanwhile.
  await until('hf-4 to lead', async () => {
    await set.send(0, 'HOLDFAST', 'TRANSFER', 'hf-4');
    return (await set.info(4, 'raft_state')) === 'leader';
  });
  await set.kill(3);
  expect(await set.holdfast(0, 'resize', '3')).toBe('0 the size is 3, and the members are hf-0, hf-1, hf-2.');
  await set.shows('ready', /^503 .*it has no room/, 4);
  expect(set.log(4)).not.toContain('not a clean stop');
  await set.kill(4, 1);
  await set.answers(0, 'SET k 2', 'OK');

  set.replicas = 4;
  expect(await set.holdfast(0, 'resize', '4')).toMatch(/^0 .*1 more may join/);
  set.start(1, 3);
  await set.voting(1, 3);
  await set.answers(3, 'GET k', '2');
  expect(fs.readdirSync(set.volume(3)).filter((name) => name.startsWith('removed-'))).toHaveLength(1);
  expect(await set.info(3, 'raft_voters')).toBe('4');
});

test('a member beyond the size sends its clients away while it still votes, and takes them again if it may stay', async () => {
  const set = await StatefulSet.make(3);
  set.directives = () => ['--object-store', '', '--shutdown-delay', '1', '--shutdown-timeout', '3600'];
  set.start(0, 1, 2);
  await set.voting(0, 1, 2);
  const resize = (size: string): Promise<unknown> =>
    until(`the size ${size}`, async () =>
      (await Promise.all(set.all.map((pod) => set.send(pod, 'HOLDFAST', 'RESIZE', size)))).includes('OK'),
    );
  const client = await until('a client', () => RespClient.connect(set.port(2)));
  await resize('2');
  await set.shows('ready', /^503 this node is beyond the cluster's size/, 2);
  await until('its connection to be closed', () => client.isClosed);
  await set.voting(2);
  expect(await set.info(0, 'raft_voters')).toBe('3');

  await resize('3');
  await set.shows('ready', /^200/, 2);
  await until('a wait to run its course', async () => (await set.send(2, 'BLPOP', 'q', '0.05')) === null);
});
