// A held upgrade of a standby and its primary under load: forward, back to the previous release, forward again, and
// finished.
// Tier: all
import { expect, test } from 'vitest';
import { MACHINE_VERSION, MACHINE_VERSION_FLOOR } from '../../src/base/machine-version.ts';
import { Prng } from '../../src/base/prng.ts';
import { anyWrites } from './lib/any-writes.ts';
import { type Cluster, startCluster } from './lib/cluster.ts';
import { Load } from './lib/load.ts';
import { previousRelease } from './lib/older-build.ts';
import { addressOf, caughtUp, DEBUG, holdfast, sameDigests } from './lib/standby.ts';
import { until } from './lib/until.ts';
import { complaintsOf, restartWith, startHeld, untilFinished, untilVersion } from './lib/upgrades.ts';

/** Matches the writes that could change the keys of the load. */
const OF_OTHER_DATABASES = /FLUSH|SWAPDB|\b(?:MOVE|DB|SELECT|CONFIG)\b/i;
const ANY_DATABASE = 5;

/** Sends writes of all kinds to the primary, and waits until the standby has them. */
async function expectChangesArrive(standby: Cluster, primary: Cluster, random: Prng): Promise<void> {
  const groups = Array.from({ length: 60 }, () => anyWrites({ random, timeMs: Date.now(), appliedIndex: 1 }));
  const commands = groups.filter((group) => !OF_OTHER_DATABASES.test(group.join(' '))).flat();
  await primary.node(0).withClient((client) => client.pipeline([['SELECT', ANY_DATABASE], ...commands]));
  await caughtUp(standby, primary);
}

/** Makes the standby the primary, which must know the reply to an id that the old primary has run. */
async function switchOver(standby: Cluster, primary: Cluster): Promise<void> {
  const id = `${Date.now()}-${primary.node(0).port}`;
  const once = ['HOLDFAST', 'ONCE', id, 'INCR', id];
  expect(await until('a reply', () => primary.node(0).ask(...once))).toBe(1);
  expect(await holdfast('promote', '--to', addressOf(standby.node(0)))).toContain('Nothing was lost');
  expect([await standby.node(0).ask(...once), await standby.node(0).ask('GET', id)]).toEqual([1, '1']);
}

test('a standby and its primary go forward and back without losing a write, and switch over between', async (context) => {
  const older = previousRelease(context);
  const random = new Prng(1);
  const east = await startCluster({ nodes: 3, cold: true, directives: DEBUG });
  const west = await startCluster({ nodes: 1, cold: true, directives: DEBUG });
  await Promise.all([startHeld(east, older), startHeld(west, older)]);
  await holdfast('standby', addressOf(east.node(0)), '--to', addressOf(west.node(0)));
  const load = new Load(east.nodes, { writersPerNode: 1, lanesPerWriter: 3 });
  load.start();
  const restart = async ({ nodes }: Cluster, main: string | undefined): Promise<void> => {
    for (const node of nodes) {
      await restartWith(node, main);
      await load.more(50);
    }
    await expectChangesArrive(west, east, random);
  };

  await restart(west, undefined);
  await switchOver(west, east);
  await expectChangesArrive(east, west, random);
  await switchOver(east, west);
  await restart(east, undefined);
  for (const cluster of [east, west]) await restart(cluster, older);
  for (const cluster of [west, east]) await restart(cluster, undefined);

  for (const cluster of [west, east]) {
    await untilVersion(cluster.nodes, MACHINE_VERSION_FLOOR);
    await untilFinished(cluster.node(0));
    await untilVersion(cluster.nodes, MACHINE_VERSION);
    await load.more(50);
    await expectChangesArrive(west, east, random);
  }
  await load.stop();
  await sameDigests(east, west);
  // Keys that expire meanwhile would make the dumps differ.
  await east.node(0).withClient((client) => client.pipeline([['SELECT', ANY_DATABASE], ['FLUSHDB']]));
  await switchOver(west, east);
  for (const cluster of [east, west]) expect(load.faults((await cluster.agree()).dump)).toEqual([]);
  expect(complaintsOf([...east.nodes, ...west.nodes])).toEqual([]);
});
