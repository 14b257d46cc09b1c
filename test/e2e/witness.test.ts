// Two members with data and a witness, as real processes.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { HTTP_PORT_OFFSET } from '../../src/cli/embedded/free-ports.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { tempDir } from '../lib/temp-dir.ts';
import { startCluster, type Cluster, type ClusterOptions } from './lib/cluster.ts';
import { doctorSays } from './lib/doctor.ts';
import { HoldfastProcess, runHoldfast, type TestNode } from './lib/node-process.ts';
import { until } from './lib/until.ts';

const KEEP_NOTHING = ['--log-keep-bytes', '0', '--log-keep-bytes-max', '0'];

interface Cast {
  readonly cluster: Cluster;
  readonly leader: TestNode;
  readonly follower: TestNode;
  readonly log: TestNode;
}

const field = async (node: TestNode, name: string): Promise<string | undefined> => (await node.info('all')).get(name);
const addressOf = ({ port }: TestNode): string => `127.0.0.1:${port}`;

/** Waits until the leader counts three connected voters. */
async function allVote(cluster: Cluster): Promise<void> {
  await until('all members to vote', async () => {
    const info = await (await cluster.leader()).info();
    return info.get('raft_members_connected') === '3' && info.get('raft_members_rejoining') === '';
  });
}

async function start(options: ClusterOptions = {}, ofWitness: readonly string[] = []): Promise<Cast> {
  const cluster = await startCluster({
    ...options,
    cold: true,
    nodeDirectives: (place, port) =>
      place === 2 ? ['--member-data', 'no', '--http-port', String(port + HTTP_PORT_OFFSET), ...ofWitness] : [],
  });
  for (const node of cluster.nodes) await node.init();
  for (const node of cluster.nodes) node.start();
  await Promise.all(cluster.nodes.slice(0, 2).map((node) => node.waitReady()));
  await allVote(cluster);
  const leader = await cluster.leader();
  return { cluster, leader, follower: cluster.node(leader === cluster.node(0) ? 1 : 0), log: cluster.node(2) };
}

/** Writes 3 MB: a log is cut by whole megabytes. */
async function write(node: TestNode, prefix: string): Promise<void> {
  const commands = Array.from({ length: 200 }, (_, i) => ['SET', `${prefix}:${i}`, 'x'.repeat(15_000)]);
  expect(new Set(await node.withClient((client) => client.pipeline(commands)))).toEqual(new Set(['OK']));
}

test('clients and operators are told what it is, and no client is sent there', async () => {
  const { cluster, leader, follower, log } = await start({ directives: ['--cluster-enabled', 'yes'] });
  await expect(log.ask('GET', 'k')).rejects.toThrow(/LOGONLY .* use n[12] at 127\.0\.0\.1:\d+/);
  expect(await field(log, 'member_data')).toBe('no');
  const page = (name: string): Promise<Response> => fetch(`http://127.0.0.1:${log.port + HTTP_PORT_OFFSET}/${name}`);
  expect([(await page('health')).status, (await page('ready')).status]).toEqual([200, 503]);
  expect(await (await page('metrics')).text()).toContain('\nholdfast_member_data 0\n');

  expect(await field(leader, 'raft_members_log_only')).toBe('n3');
  expect(await field(leader, 'connected_slaves')).toBe('1');
  for (const command of [['ROLE'], ['CLUSTER', 'SLOTS'], ['CLUSTER', 'NODES'], ['SENTINEL', 'REPLICAS', 'mymaster']]) {
    const reported = JSON.stringify(await leader.ask(...command));
    const names = (node: TestNode): boolean => new RegExp(`[":,]${node.port}[",@]`).test(reported);
    expect([names(follower), names(log)], reported).toEqual([true, false]);
  }
  await leader.withClient(async (client) => {
    await client.ask('SET', 'k', 'v');
    expect(await client.ask('WAIT', 2, 0)).toBe(2);
  });
  await expect(leader.ask('HOLDFAST', 'TRANSFER', 'n3')).rejects.toThrow(/has the log only/);

  const to = ['--to', addressOf(leader)];
  expect((await runHoldfast(['members', ...to])).output).toMatch(/n3 +voter, witness /);
  await doctorSays(log.directives, /ok +copies +members with data: 2; witnesses: n3/, /ok +members +n1, n2 answered/);
  expect((await runHoldfast(['removenode', follower.name, ...to])).output).toContain(
    `only ${leader.name} would have the data`,
  );
  expect((await runHoldfast(['removenode', follower.name, ...to, '--force'])).exit.code).toBe(0);
  await follower.running.exited;
  expect(await (await cluster.leader()).ask('SET', 'k', 'w')).toBe('OK');
});

test('a witness keeps the entries that only it has beside a lost leader, passes them on, and hands over', async () => {
  const { leader, follower, log } = await start({ ownStores: true, directives: KEEP_NOTHING });
  await write(leader, 'before');
  await leader.save();
  await log.running.says(/the log was compacted up to a published snapshot/);
  await follower.kill9();
  const firstIndex = Number(await field(leader, 'raft_last_index'));
  await write(leader, 'after');
  await leader.save();
  await until(
    'the log to wait for the follower',
    async () => (await field(log, 'log_waits_for')) === `follower ${follower.name}`,
  );
  expect(Number(await field(log, 'raft_log_first_index'))).toBeLessThanOrEqual(firstIndex + 1);

  // The only snapshot with the later writes is lost with the leader's disk.
  await leader.kill9();
  removeWhole(leader.dir);
  const from = log.output.length;
  follower.start();
  await until('the follower to lead', async () => (await field(follower, 'raft_state')) === 'leader');
  expect(log.output.slice(from)).toMatch(/raft state changed role=leader/);
  await follower.waitReady();
  await write(follower, 'later');
  expect(await follower.ask('DBSIZE')).toBe(600);
  expect(fs.readdirSync(log.dir).filter((name) => ['objects', 'fetched'].includes(name))).toEqual([]);
});

test('behind the compaction of the others it begins anew, and acknowledges again', async () => {
  const { cluster, leader, follower, log } = await start({ ownStores: true, directives: KEEP_NOTHING });
  await log.kill9();
  await write(leader, 'key');
  await leader.save();
  for (const node of [leader, follower]) await node.running.says(/the log was compacted up to a published snapshot/);
  await log.start().says(/this log begins anew after its snapshot/);
  await follower.kill9();
  const set = (): Promise<unknown> => until('a write', async () => (await cluster.leader()).ask('SET', 'k', 'v'));
  await set();
  await log.kill9();
  log.start();
  await set();
});

test('a member changes its kind only by rejoining, and never so that one copy is left', async () => {
  const { cluster, leader, follower, log } = await start();
  await write(leader, 'key');
  const rejoin = async (node: TestNode, kind: string): Promise<void> => {
    await node.stop();
    removeWhole(node.dir);
    await node.init('--member-data', kind, '--join', addressOf(await cluster.leader()), '--rejoin', 'yes');
    node.start('--member-data', kind);
  };
  await log.stop();
  const flipped = await runHoldfast(['serve', ...log.directives, '--member-data', 'yes']);
  expect([flipped.exit.code, flipped.output]).toEqual([1, expect.stringContaining('was made with member-data no')]);
  log.start();
  await log.running.says(/this member is a witness/);

  await rejoin(follower, 'no');
  await follower.running.says(/would leave fewer than 2 members with data/);
  await rejoin(follower, 'yes');
  await follower.running.says(/this node is a full member again/);
  await rejoin(log, 'yes');
  await log.running.says(/this node is a full member again/);
  await log.waitReady();
  expect(await log.ask('DBSIZE')).toBe(200);
  await rejoin(follower, 'no');
  await follower.running.says(/this node is a full member again/);
  await until(
    'the leader to know',
    async () => (await field(await cluster.leader(), 'raft_members_log_only')) === follower.name,
  );
});

test('holdfast upgrade restarts it first', async () => {
  const { cluster, leader } = await start();
  const asked = path.join(cluster.dir, 'asked');
  const run = new HoldfastProcess(['upgrade', '--to', addressOf(leader), '--restart', `echo $NAME >> ${asked}`]);
  onTestFinished(() => run.kill('SIGKILL'));
  for (let done = 0; done < 3; done++) {
    const name = await until(
      'a restart to be asked for',
      () => fs.readFileSync(asked, 'utf8').split('\n').slice(0, -1)[done],
    );
    expect(name === 'n3').toBe(done === 0);
    const node = cluster.nodes.find((one) => one.name === name)!;
    expect(await node.stop()).toEqual({ code: 0, signal: null });
    node.start();
  }
  expect(await run.exited, run.output).toEqual({ code: 0, signal: null });
});

test('a witness that differs in disk-encryption is an alert', async () => {
  const keyFile = path.join(tempDir(), 'keys');
  fs.writeFileSync(keyFile, `k1 ${'ab'.repeat(32)}\n`, { mode: 0o600 });
  const { leader } = await start({}, ['--object-store-key-file', keyFile, '--disk-encryption', 'yes']);
  await until('the alert', async () =>
    String(await leader.ask('HOLDFAST', 'ALERTS')).includes('do not agree on disk-encryption: n1, n2 against n3'),
  );
});

test('a witness cannot be a cluster by itself', async () => {
  const cluster = await startCluster({ nodes: 1, cold: true, directives: ['--member-data', 'no'] });
  await expect(cluster.node(0).init()).rejects.toThrow(/member-data: .* cannot be a cluster by itself/);
});
