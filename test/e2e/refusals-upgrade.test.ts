// Refusals between this build and a release that knows no codes: a removed member stops, and a replaced directory is set
// aside, whichever of the two builds refuses.
// Tier: all
import fs from 'node:fs';
import { describe, expect, test } from 'vitest';
import { startCluster } from './lib/cluster.ts';
import { olderBuild, VERSION_12_COMMIT } from './lib/older-build.ts';
import { StatefulSet } from './lib/stateful-set.ts';
import { until } from './lib/until.ts';

/** Log lines of a node that cannot read what a peer sends. */
const UNREADABLE = /invalid bytes|does not speak|it sent message|malformed/;

describe.each(['refusing', 'refused'] as const)('beside an older release that is the %s side', (olderSide) => {
  /** Returns the main modules of the builds; undefined stands for this one. The older release founds the cluster. */
  function builds(context: {
    skip(note: string): never;
  }): Record<'older' | 'refusing' | 'refused', string | undefined> {
    const older = olderBuild(VERSION_12_COMMIT) ?? context.skip(`the git history has no ${VERSION_12_COMMIT}`);
    return { older, refusing: undefined, refused: undefined, [olderSide]: older };
  }

  test('a member that was removed while it was down stops at the refusal', async (context) => {
    const { older, refusing, refused } = builds(context);
    const cluster = await startCluster({ cold: true });
    for (const node of cluster.nodes) node.main = older;
    await cluster.initAndStart();
    const gone = cluster.node(2);
    await Promise.all(cluster.nodes.map((node) => node.kill9()));
    for (const node of cluster.nodes.slice(0, 2)) Object.assign(node, { main: refusing }).start();
    await cluster.waitReady();
    await until('the removal', async () => {
      const leader = await cluster.leader();
      await leader.withClient((client) => client.send('HOLDFAST', 'REMOVENODE', gone.name));
      return !JSON.stringify(await leader.ask('HOLDFAST', 'MEMBERS')).includes(`"${gone.name}"`);
    });

    gone.main = refused;
    gone.start();
    await until('the removed member to stop', () => !gone.alive);
    expect(gone.running.exit?.code).toBe(0);
    expect(gone.running.output).toMatch(
      /this node was removed from the cluster and is stopping.*removed from the cluster: node n3 is no member any more, by entry \d+ of the log/,
    );
    for (const node of cluster.nodes) expect(node.output).not.toMatch(UNREADABLE);
  });

  test('a replaced directory that comes back is set aside, and its node rejoins', async (context) => {
    const { older, refusing, refused } = builds(context);
    const set = await StatefulSet.make(3);
    set.main = older;
    set.start(0, 1, 2);
    await set.voting(0, 1, 2);
    await set.answers(2, 'SET k 1', 'OK');
    await set.kill(0, 1, 2);
    const aside = `${set.volume(2)}-aside`;
    fs.renameSync(set.volume(2), aside);
    set.main = refusing;
    set.start(0, 1);
    set.main = refused;
    set.start(2);
    await set.voting(0, 1, 2);

    await set.lose(2);
    fs.renameSync(aside, set.volume(2));
    set.start(2);
    await until('the directory to be set aside', () => set.log(2).includes('its files are set aside'));
    await set.voting(2);
    await set.answers(2, 'GET k', '1');
    expect(set.log(2)).toMatch(/a peer refuses this node.*is known with data directory \w{32} \(entry \d+\)/);
    for (const pod of set.all) expect(set.log(pod)).not.toMatch(UNREADABLE);
  });
});
