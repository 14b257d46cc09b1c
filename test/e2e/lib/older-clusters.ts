// Fixtures of clusters that know each other, written by earlier commits: two shards, or a primary with its standby.
// Each cluster is one node. Their logs hold each other's addresses, so they always run on the same ports.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, onTestFailed, onTestFinished } from 'vitest';
import { PEER_PORT_OFFSET } from '../../../src/cli/embedded/free-ports.ts';
import { Cluster, tempDir } from './cluster.ts';
import { runHoldfast, TestNode } from './node-process.ts';
import { olderBuild } from './older-build.ts';
import { pack } from './older-data.ts';
import { fixedPort } from './ports.ts';
import { ErrorReply } from './resp.ts';
import { SHARD_SECRET, slotOfKey } from './shards.ts';
import { addressOf } from './standby.ts';
import { until } from './until.ts';

type Command = readonly (string | number)[];
export type Kind = 'shards' | 'standby';
export type Pair = readonly [TestNode, TestNode];

export interface OlderPair {
  /** Time in the ids of HOLDFAST ONCE. */
  readonly idMs: number;
  /** Replies to `readsOf`, by hash tag. */
  readonly replies: Readonly<Record<string, unknown>>;
}

/** Hash tags: of a slot that stays with the first shard, of one that has moved to the second, and of the second's own. */
export const TAGS = { stays: 'b', moved: 'c', second: 'a' } as const;
export const ONCE_RETENTION_SECONDS = 86_400;
/** The year 2100. */
const FAR_MS = 4_102_444_800_000;
const FIXTURES = fileURLToPath(new URL('../fixtures/clusters/', import.meta.url));
const archiveOf = (commit: string, kind: Kind): string => path.join(FIXTURES, commit, `${kind}.tar.gz`);

export const keptClusterCommits = (): string[] => fs.readdirSync(FIXTURES);
export const storeOf = ({ dir }: TestNode): string => `${dir}-objects`;

/** Returns the write with an id that each tag has had once. Its reply was 1. */
export const onceOf = (tag: string, idMs: number): Command => [
  'HOLDFAST',
  'ONCE',
  `${idMs}-${tag}`,
  'INCR',
  `{${tag}}once`,
];

const beforeSnapshot = (tag: string): Command[] => [
  ['HSET', `{${tag}}hash`, 'lasting', 1, 'early', 2, 'late', 3],
  ['HPEXPIREAT', `{${tag}}hash`, FAR_MS, 'FIELDS', 1, 'early'],
  ...[1, 2, 3].map((i) => ['XADD', `{${tag}}stream`, `${i}-0`, 'n', i]),
  ['XGROUP', 'CREATE', `{${tag}}stream`, 'workers', 0],
  ['XREADGROUP', 'GROUP', 'workers', 'alice', 'COUNT', 2, 'STREAMS', `{${tag}}stream`, '>'],
];

const afterSnapshot = (tag: string): Command[] => [
  ['HPEXPIREAT', `{${tag}}hash`, FAR_MS + 1, 'FIELDS', 1, 'late'],
  ['XACK', `{${tag}}stream`, 'workers', '1-0'],
  ['XREADGROUP', 'GROUP', 'workers', 'bob', 'STREAMS', `{${tag}}stream`, '>'],
];

const readsOf = (tag: string): Command[] => [
  ['GET', `{${tag}}once`],
  ['HMGET', `{${tag}}hash`, 'lasting', 'early', 'late'],
  ['HPEXPIRETIME', `{${tag}}hash`, 'FIELDS', 3, 'lasting', 'early', 'late'],
  ['XRANGE', `{${tag}}stream`, '-', '+'],
  ['XPENDING', `{${tag}}stream`, 'workers'],
];

/** Sends commands, none of which may fail, and returns the replies. */
async function askAll(node: TestNode, commands: readonly Command[]): Promise<unknown[]> {
  const replies = await node.withClient((client) => client.pipeline(commands));
  expect(replies.filter((reply) => reply instanceof ErrorReply)).toEqual([]);
  return replies;
}

export const readAll = (node: TestNode, tag: string): Promise<unknown[]> => askAll(node, readsOf(tag));

/** Flags of memcached's items, whose keys are their values too. The standby got one by its copy, and one afterwards. */
export const ITEMS = { copied: 77, followed: 78 } as const;
const storeItem = (node: TestNode, key: keyof typeof ITEMS): Promise<unknown> =>
  node.ask('MEMCACHED', 'STORE', key, key, `F${ITEMS[key]}`);

/** Returns the flags of the items by their values. */
export async function readItems(node: TestNode): Promise<Record<string, unknown>> {
  const reads = Object.keys(ITEMS).map((key) => ['MEMCACHED', 'READ', key, 'v']);
  const items = (await askAll(node, reads)) as unknown[][];
  return Object.fromEntries(items.map((item) => [String(item.at(-1)), item[1]]));
}

/** Makes the two nodes for the running test, without starting them. */
async function nodesOf(kind: Kind): Promise<{ readonly dir: string; readonly nodes: Pair }> {
  const dir = tempDir();
  const ports = [await fixedPort(0), await fixedPort(1)] as const;
  const make = (place: 0 | 1): TestNode => {
    const [port, peerPort] = [ports[place], ports[place] + PEER_PORT_OFFSET];
    const own = path.join(dir, `c${place + 1}`);
    const shard = [
      ...['--shard', `s${place + 1}`, '--shard-slots', place === 0 ? '0-8191' : '8192-16383'],
      ...(place === 0 ? [] : ['--shard-seeds', addressOf({ port: ports[0] })]),
    ];
    const directives = [
      ...['--node-id', 'n1', '--bind', '127.0.0.1', '--port', String(port), '--peer-port', String(peerPort)],
      ...['--dir', own, '--object-store', `${own}-objects`, '--cluster-secret', SHARD_SECRET],
      ...['--once-retention', String(ONCE_RETENTION_SECONDS), '--snapshot-retention', '0'],
      ...(kind === 'shards' ? shard : []),
    ];
    return new TestNode({ name: `c${place + 1}`, host: '127.0.0.1', port, peerPort, dir: own, directives });
  };
  const nodes = [make(0), make(1)] as const;
  const both = new Cluster(dir, [...nodes]);
  onTestFailed(() => console.error(both.logs()));
  onTestFinished(() => both.dispose());
  return { dir, nodes };
}

/** Starts this build on the data directories of a fixture. */
export async function openOlderPair(commit: string, kind: Kind): Promise<OlderPair & { readonly nodes: Pair }> {
  const { dir, nodes } = await nodesOf(kind);
  execFileSync('tar', ['-xzf', archiveOf(commit, kind), '-C', dir]);
  for (const node of nodes) node.start('--snapshotter', 'no');
  await Promise.all(nodes.map((node) => node.waitReady()));
  return { nodes, ...(JSON.parse(fs.readFileSync(path.join(dir, 'expected.json'), 'utf8')) as OlderPair) };
}

/** Runs an operator's command with the build of the first node. */
async function operate([{ main }]: Pair, ...args: string[]): Promise<void> {
  const { exit, output } = await runHoldfast(args, 120_000, main);
  expect(exit.code, output).toBe(0);
}

export async function moveSlot(nodes: Pair, tag: string, into: string): Promise<void> {
  for (const node of nodes)
    await until('the shards to know each other', async () =>
      String(await node.ask('CLUSTER', 'INFO')).includes('cluster_slots_ok:16384'),
    );
  await operate(
    nodes,
    'shards',
    'move',
    '--to',
    addressOf(nodes[0]),
    '--slots',
    String(slotOfKey(tag)),
    '--into',
    into,
  );
}

/** Recreates a fixture with that commit's build. Both clusters have a snapshot, and writes after it. */
export async function makeOlderPair(commit: string, kind: Kind): Promise<void> {
  const main = olderBuild(commit);
  if (main === undefined) throw new Error(`the git history has no ${commit}`);
  const { dir, nodes } = await nodesOf(kind);
  const [first, second] = nodes;
  for (const node of nodes) {
    node.main = main;
    await node.init();
    node.start();
    await node.waitReady();
  }
  const idMs = Date.now();
  const write = (node: TestNode, tag: string): Promise<unknown> =>
    until('the node to have its slots', () => node.ask('EXISTS', tag).then(() => true)).then(() =>
      askAll(node, [...beforeSnapshot(tag), onceOf(tag, idMs)]),
    );
  const owners = new Map<string, TestNode>([[TAGS.stays, first]]);
  await write(first, TAGS.stays);
  if (kind === 'standby') {
    await storeItem(first, 'copied');
    await operate(nodes, 'standby', addressOf(first), '--to', addressOf(second));
  } else {
    await write(first, TAGS.moved);
    await write(second, TAGS.second);
    await moveSlot(nodes, TAGS.moved, 's2');
    owners.set(TAGS.moved, second).set(TAGS.second, second);
  }
  for (const node of nodes) await node.ask('SAVE');
  if (kind === 'standby') await storeItem(first, 'followed');
  const replies: Record<string, unknown> = {};
  for (const [tag, owner] of owners) {
    await askAll(owner, afterSnapshot(tag));
    replies[tag] = await readAll(owner, tag);
  }
  if (kind === 'standby')
    await until('the standby to catch up', async () => {
      expect(await readAll(second, TAGS.stays)).toEqual(replies[TAGS.stays]);
      return true;
    });
  for (const node of [second, first]) expect(await node.stop()).toEqual({ code: 0, signal: null });
  fs.writeFileSync(path.join(dir, 'expected.json'), JSON.stringify({ idMs, replies } satisfies OlderPair));
  pack(dir, ['c1', 'c1-objects', 'c2', 'c2-objects', 'expected.json'], archiveOf(commit, kind));
}
