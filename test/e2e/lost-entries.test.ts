// A follower that has lost entries which it acknowledged: it says so, is taken in again by itself, and the cluster
// stands on it as before.
import fs from 'node:fs';
import { expect, test } from 'vitest';
import { startCluster } from './lib/cluster.ts';
import { flipBit, framesOf } from './lib/log-files.ts';
import type { TestNode } from './lib/node-process.ts';
import { PATIENCE_MS, until, within } from './lib/until.ts';

const WRITES = 40;

/** The last frame looks like a write that a crash tore. */
function flipInLastFrame(node: TestNode): void {
  const { segment, frames } = framesOf(node).at(-1) ?? { segment: '', frames: [] };
  flipBit(segment, (frames.at(-1) ?? 0) + 50);
}

const KINDS = [
  { kind: 'a flipped bit in the last frame of its log', copies: false },
  { kind: 'an old copy of its directory', copies: true },
] as const;

test.each(KINDS)(
  '$kind: the follower notices, rejoins by itself, and carries the cluster with the leader',
  async ({ copies }) => {
    const cluster = await startCluster();
    const leader = await cluster.leader();
    const [forgetful, third] = await cluster.followers();
    if (forgetful === undefined || third === undefined) throw new Error('three nodes');
    const write = async (from: number): Promise<void> => {
      await leader.withClient(async (client) => {
        for (let i = from; i < from + WRITES; i++) await client.ask('SET', `key:${i}`, `value-${i}-${'x'.repeat(500)}`);
      });
      await until(
        'the follower to have them',
        async () => (await forgetful.appliedIndex()) === (await leader.appliedIndex()),
      );
    };
    await write(0);
    const copy = `${forgetful.dir}.copy`;
    if (copies) {
      await forgetful.stop();
      fs.cpSync(forgetful.dir, copy, { recursive: true });
      forgetful.start();
      await forgetful.waitReady();
    }
    await write(WRITES);
    // A follower may apply an entry before it has synced and acknowledged it.
    await until('the leader to have all acknowledgements', async () => {
      const members = (await leader.ask('HOLDFAST', 'MEMBERS')) as readonly unknown[][];
      return new Set(members.map((fields) => fields[fields.indexOf('match-index') + 1])).size === 1;
    });
    await forgetful.kill9();
    if (copies) {
      fs.rmSync(forgetful.dir, { recursive: true });
      fs.renameSync(copy, forgetful.dir);
    } else flipInLastFrame(forgetful);

    const from = forgetful.output.length;
    forgetful.start();
    await forgetful.running.says(/this node has lost entries that it had acknowledged/);
    await forgetful.running.says(/this node is a full member again/);
    expect(forgetful.output.slice(from)).not.toMatch(/is set aside/);
    await until('the leader to see all its followers online', async () => {
      const replicas = [...(await leader.info('replication'))].filter(([name]) => /^slave\d/.test(name));
      return replicas.length === 2 && replicas.every(([, fields]) => fields.includes('state=online'));
    });

    // With the third gone, every write needs the one that had forgotten.
    await third.kill9();
    for (const node of [leader, forgetful]) {
      await within(`a write through ${node.name}`, PATIENCE_MS, node.ask('SET', `alone:${node.name}`, 'yes'));
    }
    const { dump } = await cluster.agree();
    expect([...dump.keys()].filter((key) => key.startsWith('0/key:')).length).toBe(2 * WRITES);

    // It knows that it was taken in, and its log is its own, after another start.
    await forgetful.stop();
    forgetful.start();
    await forgetful.waitReady();
    expect((await forgetful.info()).get('raft_members_rejoining')).toBe('');
    await forgetful.ask('SET', 'after', 'restart');
  },
);
