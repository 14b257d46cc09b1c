// Shards that are restored, replaced, removed and lost, on real processes of one node each.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { Cluster, tempDir } from './lib/cluster.ts';
import { doctorSays } from './lib/doctor.ts';
import { runHoldfast, type TestNode } from './lib/node-process.ts';
import { ErrorReply } from './lib/resp.ts';
import { keyOfShard, SHARD_SECRET, Shards, slotOfKey, startShards } from './lib/shards.ts';
import { addressOf } from './lib/standby.ts';
import { until } from './lib/until.ts';

const [KEY, OTHER_KEY] = [keyOfShard(0, 2), keyOfShard(1, 2)];
const STORE = tempDir();
const ARCHIVED = { directives: ['--object-store', STORE, '--archive-interval-seconds', '1'] };

// Clusters on the same ports have the same id, so each test needs an empty store.
beforeEach(({ onTestFinished }) => {
  fs.mkdirSync(STORE, { recursive: true });
  onTestFinished(() => removeWhole(STORE));
});

/** Runs `holdfast shards`, and returns its exit code and output. */
async function shardsAt(node: TestNode, ...args: string[]): Promise<string> {
  const { exit, output } = await runHoldfast(['shards', ...args, '--to', addressOf(node)], 150_000);
  return `${exit.code} ${output.trim()}`;
}

async function replyOf(node: TestNode, ...args: string[]): Promise<string> {
  const reply = await node.withClient((client) => client.send(...args));
  return reply instanceof ErrorReply ? reply.text : typeof reply === 'string' ? reply : JSON.stringify(reply);
}

async function answers(node: TestNode, command: string, pattern: RegExp): Promise<void> {
  let last = '';
  await until(
    () => `${command} at ${node.port} to match ${String(pattern)}, not ${last}`,
    async () => pattern.test((last = await replyOf(node, ...command.split(' ')))),
  );
}

const movedTo = (node: TestNode): RegExp => new RegExp(`^MOVED \\d+ ${addressOf(node)}$`);

async function backUp(shards: Shards): Promise<string> {
  const file = path.join(shards.shard(0).dir, 'backup.json');
  expect(await shardsAt(shards.shard(0).node(0), 'backup', '--out', file)).toMatch(/^0 /);
  return file;
}

/** Starts a copy of the shard at `place` on other ports. */
async function startCopy(shards: Shards, file: string, place: number, ...seeds: TestNode[]): Promise<TestNode> {
  const name = `s${place + 1}`;
  const cluster = await Cluster.make({
    nodes: 1,
    nodeDir: (_, dir) => path.join(dir, 'new', name, 'n1'),
    directives: [
      ...['--shard', name, '--cluster-secret', SHARD_SECRET],
      ...(seeds.length === 0 ? [] : ['--shard-seeds', seeds.map(addressOf).join()]),
    ],
  });
  shards.clusters.push(cluster);
  const args = [file, '--shard', name, '--store', STORE, '--dir', path.join(cluster.dir, 'new')];
  const { exit, output } = await runHoldfast(['shards', 'restore', ...args]);
  expect(exit.code, output).toBe(0);
  await cluster.initAndStart();
  return cluster.node(0);
}

const waitsBecause = (node: TestNode, reason: RegExp): Promise<void> => answers(node, 'INFO shards', reason);

test('a restored copy serves nothing beside its shard, until an operator has it replace that shard', async () => {
  const shards = await startShards({ nodes: [1, 1], ...ARCHIVED });
  const [old, other] = [shards.shard(0).node(0), shards.shard(1).node(0)];
  await old.ask('SET', KEY, 'backed up');
  const file = await backUp(shards);
  await old.ask('SET', KEY, 'later');
  const copy = await startCopy(shards, file, 0, other);
  await waitsBecause(copy, /restored copy of shard s1, and the original shards still run/);
  await until('the note', async () => /^0 [^]*note: a restored copy of shard s1/.test(await shardsAt(other)));
  expect(await replyOf(other, 'GET', KEY)).toMatch(movedTo(old));
  expect(await replyOf(copy, 'SET', OTHER_KEY, 'of a trial')).toMatch(/^CLUSTERDOWN/);
  expect(await replyOf(copy, 'CLUSTER', 'INFO')).toContain('cluster_state:fail');
  expect(await shardsAt(copy)).toMatch(/^1 [^]*problem: shard s1: this is a restored copy/);

  expect(await shardsAt(copy, 'replace')).toMatch(/^0 .* is now shard s1[^]*shard s1 serves its slots$/);
  expect(await copy.ask('GET', KEY)).toBe('backed up');
  expect(await replyOf(old, 'SET', KEY, 'lost')).toMatch(/^(MOVED|CLUSTERDOWN)/);
  for (const node of [other, old]) await answers(node, `GET ${KEY}`, movedTo(copy));
  await other.running.says(/another cluster has taken the place of a shard/);

  // The replaced cluster has kept its data, and can have its place back.
  expect(await shardsAt(old, 'replace')).toMatch(/^0 /);
  expect(await old.ask('GET', KEY)).toBe('later');
});

test('the first shard, restored without seeds, stays closed; by force it takes only the slots that are left', async () => {
  const shards = await startShards({ nodes: [1], ...ARCHIVED });
  const second = await shards.add({ nodes: 1, ...ARCHIVED });
  await second.initAndStart();
  const [old, other] = [shards.shard(0).node(0), second.node(0)];
  await answers(old, 'HOLDFAST SLOTS', /"name":"s2"/);
  await old.ask('SET', OTHER_KEY, 'stays');
  const file = await backUp(shards);
  expect(await shardsAt(old, 'move', '--slots', String(slotOfKey(KEY)), '--into', 's2')).toMatch(/^0 /);
  await other.ask('SET', KEY, 'new');
  await old.kill9();
  const copy = await startCopy(shards, file, 0);
  await waitsBecause(copy, /neither shard s2 nor a copy of it answers/);
  expect(JSON.parse(await replyOf(copy, 'HOLDFAST', 'SLOTS'))).toMatchObject({ open: '' });

  await copy.stop();
  copy.start('--shard-seeds', addressOf(other));
  await waitsBecause(copy, /the original shards still run/);
  expect(await shardsAt(copy, 'replace', '--wait-seconds', '1')).toMatch(/^1 .*withdrawn.*use --force/);
  expect(await shardsAt(copy, 'replace', '--force')).toMatch(/^0 [^]*Keep clients away[^]*serves its slots$/);
  await answers(copy, `GET ${KEY}`, movedTo(other));
  expect([await copy.ask('GET', OTHER_KEY), await other.ask('GET', KEY)]).toEqual(['stays', 'new']);
});

test('a backup after a removal restores without the removed shard; a lost shard is forgotten', async () => {
  const shards = await startShards({ nodes: [1, 1], ...ARCHIVED });
  const third = await shards.add({ nodes: 1 });
  await third.initAndStart();
  const [first, second] = [shards.shard(0).node(0), shards.shard(1).node(0)];
  await first.ask('SET', KEY, 'travels');
  await answers(first, 'HOLDFAST SLOTS', /"name":"s3"/);
  const move = ['move', '--slots', String(slotOfKey(KEY)), '--into'];
  expect(await shardsAt(first, ...move, 's3')).toMatch(/^0 /);
  expect(await shardsAt(first, 'remove', 's3')).toMatch(/^1 .*still has slots/);
  expect(await shardsAt(first, 'forget', 's3')).toMatch(/^1 .*answers/);
  expect(await shardsAt(first, ...move, 's2')).toMatch(/^0 /);
  expect(await shardsAt(first, 'remove', 's3')).toMatch(/^0 shard s3 is removed/);

  // The same configuration gives the same cluster id, whose terms begin anew.
  await third.node(0).stop();
  fs.rmSync(third.node(0).dir, { recursive: true });
  await third.initAndStart();
  await until('s3 to be back', async () => (await shardsAt(first, ...move, 's3')).startsWith('0 '));
  await answers(first, `GET ${KEY}`, movedTo(third.node(0)));
  expect(await shardsAt(first, ...move, 's2')).toMatch(/^0 /);
  expect(await shardsAt(third.node(0), 'remove', 's3')).toMatch(/^0 /);

  const file = await backUp(shards);
  await Promise.all([first, second, third.node(0)].map((node) => node.kill9()));
  const firstCopy = await startCopy(shards, file, 0);
  const secondCopy = await startCopy(shards, file, 1, firstCopy);
  await answers(secondCopy, `GET ${KEY}`, /^travels$/);
  await until('all to be well', async () => (await shardsAt(firstCopy)).startsWith('0 '));

  await secondCopy.kill9();
  await until('the advice', async () =>
    /^1 .*gives up its keys in the slots/.test(await shardsAt(firstCopy, 'forget', 's2')),
  );
  expect(await shardsAt(firstCopy, 'forget', 's2', '--force', '--into', 's1')).toMatch(/^0 .*s1 serves them, empty$/);
  expect(await firstCopy.ask('SET', OTHER_KEY, 'anew')).toBe('OK');
});

test('a backup warns of slots that no shard has', async ({ onTestFinished }) => {
  const shards = new Shards();
  onTestFinished(() => shards.dispose());
  const cluster = await shards.add({ nodes: 1, directives: ['--shard-slots', '0-8191', ...ARCHIVED.directives] });
  await cluster.initAndStart();
  await answers(cluster.node(0), 'CLUSTER INFO', /cluster_slots_assigned:8192/);
  expect(await shardsAt(cluster.node(0), 'backup', '--out', path.join(cluster.dir, 'backup.json'))).toMatch(
    /^0 [^]*warning: no shard has the slots 8192-16383/,
  );
});

test('a shard that joins without the password of the others is reported by its log, by shards and by doctor', async () => {
  const shards = await startShards({ nodes: [1], directives: ['--requirepass', 'pw'] });
  const first = shards.shard(0).node(0);
  const joining = await shards.add({ nodes: 1, directives: ['--user', 'default', 'on', 'nopass', '~*', '+@all'] });
  await joining.initAndStart();
  const { running } = joining.node(0);
  await running.says(/the other shards leave the default user to requirepass/);
  await answers(first, 'INFO shards', /shards_without_login:s2\r/);
  expect(await shardsAt(first, '--password', 'pw')).toMatch(/^1 [^]*problem: shard s2 needs no login/);
  await doctorSays(first.directives, /shard s2 needs no login/);
  expect(running.output).not.toContain('theirs counts');
});
