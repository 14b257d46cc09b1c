// Shards, and a primary with its standby, go on with what earlier commits wrote. The fixtures of one more commit are
// made by MAKE_OLDER_DATA=COMMIT npx vitest run test/e2e/older-clusters.test.ts
// Tier: all
import { expect, test } from 'vitest';
import type { TestNode } from './lib/node-process.ts';
import {
  ITEMS,
  keptClusterCommits,
  makeOlderPair,
  moveSlot,
  ONCE_RETENTION_SECONDS,
  onceOf,
  openOlderPair,
  readAll,
  readItems,
  storeOf,
  TAGS,
  type Pair,
} from './lib/older-clusters.ts';
import { ErrorReply } from './lib/resp.ts';
import { addressOf, fieldOf, holdfast } from './lib/standby.ts';
import { until } from './lib/until.ts';

const made = process.env['MAKE_OLDER_DATA'];
if (made !== undefined)
  test.each(['shards', 'standby'] as const)(`the data of ${made} are made: %s`, (kind) => makeOlderPair(made, kind));
const commits = [...new Set([...keptClusterCommits(), ...(made === undefined ? [] : [made])])];

/** Returns a command's reply, or the code of its error. */
async function outcomeOf(node: TestNode, command: readonly (string | number)[]): Promise<unknown> {
  const [reply] = await node.withClient((client) => client.pipeline([command]));
  return reply instanceof ErrorReply ? reply.code : reply;
}

/** Returns the right outcomes of a repeated id: its first reply, or a refusal once the fixture is about a day old. */
const repeated = (idMs: number): unknown[] =>
  Date.now() - idMs < 900 * ONCE_RETENTION_SECONDS ? [1] : [1, 'IDEXPIRED'];

/** Loads the snapshots, whose sidecars have the slots, roles and ids. The nodes themselves replay their logs. */
async function verifySnapshots(nodes: Pair): Promise<void> {
  for (const node of nodes)
    expect(await holdfast('snapshot', 'verify', '--all', '--store', storeOf(node))).toMatch(/(is|are) intact/);
}

test.each(commits)('the shards of %s have their slots, and move one', async (commit) => {
  const { nodes, idMs, replies } = await openOlderPair(commit, 'shards');
  const [first, second] = nodes;
  const demandAt = async (owner: TestNode, tag: string): Promise<void> => {
    await until('the slot to be open', () => owner.ask('EXISTS', tag).then(() => true));
    expect(repeated(idMs)).toContain(await outcomeOf(owner, onceOf(tag, idMs)));
    expect(await readAll(owner, tag)).toEqual(replies[tag]);
    const other = owner === first ? second : first;
    await until('the other shard to redirect', async () => (await outcomeOf(other, ['GET', tag])) === 'MOVED');
  };
  await demandAt(first, TAGS.stays);
  await demandAt(second, TAGS.moved);
  await demandAt(second, TAGS.second);
  await moveSlot(nodes, TAGS.moved, 's1');
  await demandAt(first, TAGS.moved);
  await verifySnapshots(nodes);
});

test.each(commits)('the standby of %s goes on replicating, and is promoted', async (commit) => {
  const { nodes, idMs, replies } = await openOlderPair(commit, 'standby');
  const [primary, standby] = nodes;
  const tag = TAGS.stays;
  const arrives = async (from: TestNode, to: TestNode): Promise<void> => {
    await from.ask('SET', 'written by', from.name);
    await until(`${to.name} to follow`, async () => (await to.ask('GET', 'written by')) === from.name);
  };
  expect(await outcomeOf(standby, ['SET', 'k', 'v'])).toBe('READONLY');
  expect(repeated(idMs)).toContain(await outcomeOf(primary, onceOf(tag, idMs)));
  await arrives(primary, standby);
  for (const node of nodes) expect([await readAll(node, tag), await readItems(node)]).toEqual([replies[tag], ITEMS]);

  await holdfast('promote', '--to', addressOf(standby));
  expect(await fieldOf(standby, 'follow_role')).toBe('primary');
  await arrives(standby, primary);
  // A primary of machine version 6 sent no replies of ids, so its successor may only know that the id is too old.
  expect([1, 'IDEXPIRED']).toContain(await outcomeOf(standby, onceOf(tag, idMs)));
  expect([await readAll(standby, tag), await readItems(standby)]).toEqual([replies[tag], ITEMS]);
  await verifySnapshots(nodes);
});
