// A standby and its primary in different releases: the standby is upgraded first.
// Tier: all
import { expect, test, type TestContext } from 'vitest';
import { MACHINE_VERSION } from '../../src/base/machine-version.ts';
import { Prng } from '../../src/base/prng.ts';
import { anyWrites } from './lib/any-writes.ts';
import { type Cluster, startCluster } from './lib/cluster.ts';
import { olderBuild, PREVIOUS_VERSION_COMMIT } from './lib/older-build.ts';
import { ErrorReply } from './lib/resp.ts';
import { addressOf, caughtUp, DEBUG, fieldOf, holdfast, sameDigests } from './lib/standby.ts';
import { until } from './lib/until.ts';

const TIMEOUT_MS = 300_000;
/** Writes whose form on the link has changed between the releases. */
const CHANGED_FORMS = [
  'HSETEX sessions EX 5000 FIELDS 2 a 1 b 2',
  'HINCRBY sessions a 1',
  'HPERSIST sessions FIELDS 1 b',
  'HPEXPIRE sessions 1 FIELDS 1 b',
  'XADD events * n 1',
  'XGROUP CREATE events workers 0',
  'XREADGROUP GROUP workers w STREAMS events >',
];
/** Writes that would remove the keys which the tests read at their end. */
const OF_ALL_KEYS = /^(?:FLUSHALL|FLUSHDB|SWAPDB)$/i;

async function startOlder(context: TestContext, nodes: number): Promise<Cluster> {
  const older = olderBuild(PREVIOUS_VERSION_COMMIT);
  if (older === undefined) context.skip(`the git history has no ${PREVIOUS_VERSION_COMMIT}`);
  const cluster = await startCluster({ nodes, cold: true, directives: DEBUG });
  for (const node of cluster.nodes) node.main = older;
  await cluster.initAndStart();
  return cluster;
}

/** Restarts the nodes one by one with this build, and runs `between` after each. */
async function upgrade(cluster: Cluster, between?: () => Promise<void>): Promise<void> {
  for (const node of cluster.nodes) {
    await node.stop();
    node.main = undefined;
    node.start();
    await node.waitReady();
    await between?.();
  }
  await until(
    'the new machine version',
    async () => (await cluster.node(0).info()).get('machine_version') === String(MACHINE_VERSION),
  );
}

/** Sends writes of all kinds to the primary, and expects the standby to end with the same data. */
async function expectChangesArrive(standby: Cluster, primary: Cluster, random: Prng): Promise<void> {
  await write(primary, random);
  await caughtUp(standby, primary);
  await sameDigests(primary, standby);
}

async function write(cluster: Cluster, random: Prng): Promise<void> {
  const at = { random, timeMs: Date.now(), appliedIndex: 1 };
  const commands = Array.from({ length: 60 }, () => anyWrites(at))
    .flat()
    .filter(([name]) => !OF_ALL_KEYS.test(String(name)));
  const leader = await cluster.leader();
  await leader.withClient((client) => client.pipeline([...commands, ...CHANGED_FORMS.map((line) => line.split(' '))]));
}

/** Runs a write with an id, and returns a check that sends it to the next primary. */
async function writeOnce(primary: Cluster, key: string): Promise<(next: Cluster) => Promise<unknown>> {
  const id = `${Date.now()}-${key}`;
  expect(await until('a reply', () => primary.node(0).ask('HOLDFAST', 'ONCE', id, 'INCR', key))).toBe(1);
  return async (next) => {
    const before = await next.node(0).ask('GET', key);
    const reply = await next.node(0).withClient((client) => client.send('HOLDFAST', 'ONCE', id, 'INCR', key));
    expect(await next.node(0).ask('GET', key), key).toBe(before);
    return reply instanceof ErrorReply ? reply.code : reply;
  };
}

const makeStandby = (standby: Cluster, primary: Cluster): Promise<string> =>
  holdfast('follow', addressOf(primary.node(0)), '--to', addressOf(standby.node(0)));
const promote = (standby: Cluster): Promise<string> => holdfast('promote', '--to', addressOf(standby.node(0)));

test(
  'the standby and then its primary are upgraded, and one new copy brings what was not sent',
  { timeout: TIMEOUT_MS },
  async (context) => {
    const random = new Prng(1);
    const [east, west] = await Promise.all([startOlder(context, 3), startOlder(context, 1)]);
    await write(east, random);
    await makeStandby(west, east);
    await upgrade(west);
    await expectChangesArrive(west, east, random);
    const retryOlder = await writeOnce(east, 'before the upgrade');
    const add = ['XADD', 'idempotent', 'IDMP', 'producer', 'job', '*', 'f', 'v'];
    await east.node(0).ask('XGROUP', 'CREATE', 'idempotent', 'g', '$', 'MKSTREAM');
    await east.node(0).ask('XCFGSET', 'idempotent', 'IDMP-DURATION', 3600);
    const added = String(await east.node(0).ask(...add));
    await upgrade(east, () => expectChangesArrive(west, east, random));
    await until('the new copy', async () => (await fieldOf(west.node(0), 'follow_copies')) !== '1');
    await expectChangesArrive(west, east, random);

    const output = await promote(west);
    expect(output).toContain('Nothing was lost');
    expect(output).not.toContain('machine version');
    expect(await retryOlder(west)).toBe(1);
    expect(String(await west.node(0).ask(...add))).toBe(added);
    await expectChangesArrive(east, west, random);
    expect(await fieldOf(east.node(0), 'follow_copies')).toBe('0');
  },
);

test(
  'a standby copies an older primary and takes over from it, which becomes its standby once it is upgraded',
  { timeout: TIMEOUT_MS },
  async (context) => {
    const random = new Prng(2);
    const [east, west] = await Promise.all([startOlder(context, 1), startCluster({ nodes: 1, directives: DEBUG })]);
    await write(east, random);
    const retries = [await writeOnce(east, 'in the copy')];
    await makeStandby(west, east);
    await expectChangesArrive(west, east, random);
    retries.push(await writeOnce(east, 'in the changes'));

    const older = `${addressOf(east.node(0))} has machine version 6, and cannot replicate from this cluster`;
    const output = await promote(west);
    expect(output).toContain(`warning: ${older}`);
    expect(output).toContain('will answer IDEXPIRED to all ids for once-retention');
    expect(output).toContain('Nothing was lost');
    expect(output).toContain(`refuses writes, and keeps its data. ${older}`);
    // The older release sends no ids, so they can only be refused.
    for (const retry of retries) expect(await retry(west)).toBe('IDEXPIRED');
    await expect(east.node(0).ask('SET', 'k', 1)).rejects.toThrow('READONLY');
    await until('the problem', async () => (await fieldOf(east.node(0), 'follow_problem'))?.includes('upgrade this'));

    await write(west, random);
    await upgrade(east);
    await expectChangesArrive(east, west, random);
    expect([await fieldOf(west.node(0), 'follow_role'), await fieldOf(east.node(0), 'follow_copies')]).toEqual([
      'primary',
      '0',
    ]);
  },
);
