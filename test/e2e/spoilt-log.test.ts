// The operator's ways out of docs/recovery.md, for a log whose replay does not match its checkpoints.
//
// Three nodes of 963d9a4f have spoilt the log in the fixture: their ZREMRANGEBYLEX on unequal scores depends on the shape
// of the tree, and a tree that is loaded from a snapshot has another shape than the one that grew. They compacted their
// logs behind a snapshot, ran that command, and set `LATER_KEYS` with a checkpoint between each two.
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { MACHINE_VERSION_FLOOR } from '../../src/base/machine-version.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { runHoldfast } from './lib/node-process.ts';
import { expectedIn, unpack } from './lib/older-data.ts';
import { StatefulSet } from './lib/stateful-set.ts';
import { until } from './lib/until.ts';

const LATER_KEYS = ['before-checkpoints', 'between-checkpoints', 'after-checkpoints'];
const IGNORED = /ignored a checkpoint that the replay does not match.*entry\W+\d+.*[0-9a-f]{16}.*[0-9a-f]{16}/;

interface Spoilt {
  readonly set: StatefulSet;
  readonly store: string;
  readonly clusterId: string;
  /** Entry of the last write, which the archive has. */
  readonly lastIndex: string;
  /** Starts all nodes, with these directives added. */
  readonly restart: (...more: readonly string[]) => Promise<void>;
}

async function snapshot(set: StatefulSet): Promise<void> {
  await until('a snapshot', async () => (await set.holdfast(0, 'snapshot', 'create')).startsWith('0 '), {
    timeoutMs: 180_000,
  });
}

/** Returns a stopped cluster that has written `LATER_KEYS` after the entry that replays differently. */
async function spoiltCluster(): Promise<Spoilt> {
  const set = await StatefulSet.make(3);
  const store = path.join(set.dir, 'bucket');
  unpack('version-12/spoilt-log', set.dir);
  const { lastIndex } = expectedIn(set.dir) as Pick<Spoilt, 'lastIndex'>;
  const restart = async (...more: readonly string[]): Promise<void> => {
    await set.kill(...set.all);
    set.directives = (pod) => [
      ...['--object-store', store, '--archive-interval-seconds', '1', '--log-keep-bytes', '0'],
      ...['--snapshotter', pod === 0 ? 'yes' : 'no', ...more],
    ];
    set.start(...set.all);
  };
  return { set, store, clusterId: set.clusterId(0), lastIndex, restart };
}

async function holdfast(...args: readonly string[]): Promise<string> {
  const { exit, output } = await runHoldfast(args);
  return `${exit.code} ${output.trim()}`;
}

/** Checks that plain nodes keep running on that log, serve nothing, and name the way out. */
async function expectWaiting({ set, restart }: Spoilt): Promise<void> {
  await restart();
  for (const pod of set.all)
    await set.shows(
      'ready',
      /^503 .*differ from the log's checkpoint.*restore-from-survivor with ignore-checkpoints/,
      pod,
    );
  await until('a leader', async () => (await set.info(0, 'raft_leader_id')) !== '');
  for (const pod of set.all) {
    expect(await set.send(pod, 'GET', 'after-checkpoints')).toMatchObject({ code: 'LOADING' });
    // The log rises to the floor whatever its members' state, but no further.
    expect(Number(await set.info(pod, 'machine_version'))).toBeLessThanOrEqual(MACHINE_VERSION_FLOOR);
  }
}

/** Checks that the new cluster has all later writes, and that it snapshots, restarts and restores without the flag. */
async function expectSound({ set, store, clusterId, restart }: Spoilt): Promise<void> {
  const expectKept = async (keys: readonly string[]): Promise<void> => {
    await set.voting(...set.all);
    for (const pod of set.all) for (const key of keys) await set.answers(pod, `GET ${key}`, 'kept');
  };
  await expectKept(LATER_KEYS);
  const newId = set.clusterId(0);
  expect(newId).not.toBe(clusterId);
  // The first checkpoint of the new log carries the digest in the restored sidecar.
  await snapshot(set);
  await set.answers(0, 'SET new kept', 'OK');
  await snapshot(set);
  await restart();
  await expectKept([...LATER_KEYS, 'new']);
  await set.kill(...set.all);
  const backup = ['--store', store, '--cluster', newId];
  expect(await holdfast('snapshot', 'verify', '--all', ...backup)).toMatch(/^0 /);
  const again = await holdfast('restore', '--from-node', set.volume(0), '--dir', `${set.dir}/again`, ...backup);
  expect(again).toMatch(/^0 /);
  expect(again).not.toMatch(/checkpoint/);
}

test.for(['restore-from-survivor', 'restore-to-moment'])(
  '%s goes past a checkpoint only with ignore-checkpoints',
  async (directive) => {
    const spoilt = await spoiltCluster();
    const { set, clusterId, lastIndex, restart } = spoilt;
    const order = [`--${directive}`, clusterId, directive === 'restore-to-moment' ? lastIndex : 'hf-0'];
    if (directive === 'restore-from-survivor') await expectWaiting(spoilt);
    await restart(...order);
    await set.shows('ready', /^503 .*but replaying the log gives.*word ignore-checkpoints/, 0);
    await restart(...order, 'ignore-checkpoints');
    await expectSound(spoilt);
    expect(set.log(0)).toMatch(IGNORED);
  },
);

test('the commands go past a checkpoint only with --ignore-checkpoints yes', async () => {
  const spoilt = await spoiltCluster();
  const { set, store, lastIndex, restart } = spoilt;
  const restored = path.join(set.dir, 'restored');
  const commands = [
    [['restore', '--at', lastIndex, '--dir', `${set.dir}/from-store`], `restored to entry ${lastIndex} `],
    [['restore', '--from-node', set.volume(1), '--dir', restored], 'created '],
    [['key', 'show', 'after-checkpoints', '--at', lastIndex], 'kept'],
    [['log', 'query', '--key', 'after-checkpoints', '--from', lastIndex], 'SET after-checkpoints kept'],
  ] as const;
  for (const [args, result] of commands) {
    const run = (...more: readonly string[]): Promise<string> => holdfast(...args, '--store', store, ...more);
    expect(await run()).toMatch(/^1 .*but replaying the log gives.*--ignore-checkpoints yes/s);
    const output = await run('--ignore-checkpoints', 'yes');
    expect(output).toMatch(/^0 /);
    expect(output).toMatch(IGNORED);
    expect(output).toContain(result);
  }

  for (const pod of set.all) {
    removeWhole(set.volume(pod));
    fs.renameSync(path.join(restored, `hf-${pod}`), set.volume(pod));
  }
  await restart();
  await expectSound(spoilt);
});
