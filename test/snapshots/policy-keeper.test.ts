// A snapshotter follows the cluster's retention and encryption, whatever its own configuration says.
import { describe, expect, test, vi } from 'vitest';
import { type BackupPolicy, strictestPolicy } from '../../src/base/backup-policy.ts';
import { OperationalError } from '../../src/base/errors.ts';
import { UNDECIDED } from '../../src/base/replicated-settings.ts';
import { storedEncryption } from '../../src/node/snapshotter/stored-encryption.ts';
import { EncryptionKeys } from '../../src/platform/encryption-keys.ts';
import { readCatalog } from '../../src/snapshots/archive/catalog.ts';
import { PolicyKeeper, type PolicyKeeperOptions } from '../../src/snapshots/snapshotter/policy-keeper.ts';
import { EncryptedStore, isEncryptedObject } from '../../src/snapshots/stores/encrypted-store.ts';
import { silentLogger } from './log-model.ts';
import { HOUR, type Started, World } from './snapshotter-world.ts';

const SURE = { encryption: 'auto', isSure: true } as const;
const KEY_LINE = `k1 ${'ab'.repeat(32)}\n`;

/** World whose snapshotters would keep no history by their own rules. */
class Backup {
  readonly world: World;
  /** Policy that the nodes name; undefined: they are of release 0.17.1; silent: none answers. */
  policy: BackupPolicy | undefined | 'silent';
  /** Keeper of the snapshotter that was started last. */
  keeper: PolicyKeeper | undefined;

  /** `nodes`: names of those that write the snapshots. */
  constructor(policy: Backup['policy'], nodes: readonly string[] = []) {
    this.world = new World(1, { retention: { windowMs: 0, snapshotsMin: 2, unpublishedMs: HOUR } }, nodes);
    this.policy = policy;
    this.world.log.write(20);
  }

  start(options: Partial<PolicyKeeperOptions> = {}, keyFile?: string): Started {
    const { log, store } = this.world;
    const keys = keyFile === undefined ? undefined : new EncryptionKeys(keyFile, 'keys');
    const policy = new PolicyKeeper({
      logger: silentLogger,
      isOwnStore: false,
      hasKeys: keys !== undefined,
      plain: keys?.plain === 'readable' ? store : undefined,
      storedEncryption: () => storedEncryption(store, 'c'),
      ...options,
    });
    this.keeper = policy;
    const report: typeof log.publisher.report = async (progress) => {
      const orders = await log.publisher.report(progress);
      if (this.policy === 'silent') throw new OperationalError('PEER', 'no node answers');
      return { ...orders, policy: this.policy };
    };
    const more = { policy, identity: { name: 's', rank: 1 }, encryptionKeyId: keys?.newest.id ?? null };
    return this.world.start(keys ? new EncryptedStore(store, keys) : store, { ...log.publisher, report }, more);
  }

  /** Logs some writes, and lets the simulated time pass in which they would be archived. */
  async pass(): Promise<void> {
    this.world.log.write(5);
    await new Promise<void>((resolve) => this.world.clock.after(15_000, resolve));
  }

  async save(started: Started, times = 1): Promise<void> {
    const { world } = this;
    for (let left = times; left > 0; left--) {
      world.order();
      const wanted = world.log.lastIndex;
      await world.until('published', started, () => world.publishedIndex >= wanted);
      await this.pass();
    }
  }

  async snapshots(): Promise<number> {
    return (await readCatalog(this.world.store, 'c')).snapshots.length;
  }

  get names(): string[] {
    return [...this.world.store.objects.keys()];
  }
}

test.each<[string, BackupPolicy | undefined, Partial<PolicyKeeperOptions>, number]>([
  ['keeps what the cluster keeps', { ...SURE, retentionSeconds: 86_400 }, { lineSeconds: 1 }, 4],
  ['goes by the longest of the members', { ...SURE, retentionSeconds: UNDECIDED, longestSeconds: 0 }, {}, 4],
  ['deletes nothing until all members have answered', { ...SURE, retentionSeconds: UNDECIDED }, {}, 4],
  ['deletes nothing beside nodes of the previous release', undefined, {}, 4],
  ['deletes nothing with a longer line', { ...SURE, retentionSeconds: 1 }, { lineSeconds: 0 }, 4],
  ["keeps the cluster's retention in a node's folder", { ...SURE, retentionSeconds: 0 }, { isOwnStore: true }, 4],
  ["trims a node's folder without a retention", { ...SURE, retentionSeconds: UNDECIDED }, { isOwnStore: true }, 2],
])('a snapshotter %s', async (_, policy, options, kept) => {
  const backup = new Backup(policy);
  const started = backup.start(options);
  await backup.save(started, 4);
  expect(await backup.snapshots()).toBe(kept);
  expect(backup.world.log.progress?.objection).toBe(options.lineSeconds === 0 ? 'retention' : undefined);
  await backup.world.stop(started);
});

test('a snapshotter deletes as soon as the retention is known', async () => {
  const backup = new Backup(SURE);
  const started = backup.start();
  await backup.save(started, 6);
  expect(await backup.snapshots()).toBe(6);
  backup.policy = { ...SURE, retentionSeconds: 1 };
  await backup.pass();
  expect(await backup.snapshots()).toBeLessThan(6);
  await backup.world.check();
  await backup.world.stop(started);
});

test('without keys it stores nothing while the cluster encrypts or may do so, and says why', async () => {
  const backup = new Backup('silent');
  const started = backup.start();
  for (const policy of ['silent', { ...SURE, isSure: false }, { ...SURE, encryption: 'yes' }] as const) {
    backup.policy = policy;
    await backup.pass();
    expect(backup.names).toEqual([]);
  }
  expect(backup.world.log.progress).toMatchObject({ state: 'idle', objection: 'keys', mayStorePlain: false });
  expect(backup.world.log.progress?.fault).toMatch(/object-store-key-file/);

  backup.policy = { ...SURE, encryption: 'no' };
  await backup.save(started);
  expect(backup.world.log.progress?.mayStorePlain).toBe(true);
  backup.policy = { ...SURE, encryption: 'yes' };
  await backup.world.until('the objection', started, () => backup.world.log.progress?.objection === 'keys');
  const before = backup.names;
  await backup.pass();
  expect([backup.names, backup.world.log.progress?.state]).toEqual([before, 'idle']);
  await backup.world.stop(started);
});

test.each([undefined, `${KEY_LINE}plain\n`])(
  'entries behind a change of the encryption wait for a node that has applied it; key file: %j',
  async (keyFile) => {
    const backup = new Backup({ ...SURE, encryption: 'no', appliedIndex: 0 });
    const { log, store } = backup.world;
    await backup.pass();
    backup.policy = { ...SURE, encryption: 'no', appliedIndex: log.lastIndex };
    const started = backup.start({}, keyFile);
    await backup.save(started);
    const before = backup.names;
    log.run(0, ['SET', 'backup-encryption', 'yes']);
    await backup.pass();
    expect(backup.names).toEqual(before);

    backup.policy = { ...SURE, encryption: 'yes', appliedIndex: log.lastIndex };
    await backup.pass();
    const added = backup.names.filter((name) => !before.includes(name));
    expect(added.length > 0).toBe(keyFile !== undefined);
    for (const name of added) expect(await isEncryptedObject(store, name)).toBe(true);
    await backup.world.stop(started);
  },
);

describe('nothing from behind a change of the encryption is stored in clear', () => {
  const change = ({ world: { log } }: Backup): void => log.run(0, ['SET', 'backup-encryption', 'yes']);
  const policyNow = ({ world }: Backup, encryption: BackupPolicy['encryption']): BackupPolicy => ({
    ...SURE,
    encryption,
    appliedIndex: world.log.lastIndex,
  });

  test.each([undefined, `${KEY_LINE}plain\n`])("by a node's snapshot; key file: %j", async (keyFile) => {
    const backup = new Backup('silent', ['n1']);
    const { world } = backup;
    backup.policy = policyNow(backup, 'no');
    const started = backup.start({}, keyFile);
    await backup.save(started);
    await backup.pass();
    world.log.givesCheckpoints = false;
    world.order();
    await world.until('the node to wait', started, () => world.log.progress?.state === 'writing');
    const put = vi.spyOn(world.store, 'put');
    change(backup);
    world.log.givesCheckpoints = true;
    world.log.checkpoint();
    await backup.pass();
    expect(put.mock.calls.map(([key]) => key).filter((key) => key.includes('/snapshots/'))).toEqual([]);

    const before = backup.names;
    backup.policy = policyNow(backup, 'yes');
    await backup.pass();
    const added = backup.names.filter((name) => !before.includes(name));
    expect(added.some((name) => name.endsWith('data.rdb'))).toBe(keyFile !== undefined);
    for (const name of added) expect(await isEncryptedObject(world.store, name)).toBe(true);
    await world.stop(started);
  });

  test('by a snapshotter that no node has answered', async () => {
    const backup = new Backup('silent');
    await backup.world.fill(10);
    const before = backup.names;
    change(backup);
    const started = backup.start();
    await backup.pass();
    expect(backup.names).toEqual(before);
    await backup.world.stop(started);
  });

  test('by one that takes over behind the change, and hears only a node that is behind', async () => {
    const backup = new Backup('silent');
    const outdated = policyNow(backup, 'no');
    change(backup);
    backup.policy = policyNow(backup, 'yes');
    const first = backup.start({}, KEY_LINE);
    await backup.save(first);
    await backup.world.stop(first);
    const before = backup.names;
    backup.policy = outdated;
    const second = backup.start({}, `${KEY_LINE}plain\n`);
    await backup.pass();
    expect(backup.names).toEqual(before);
    await backup.world.stop(second);
  });

  test('by the archiver of a node that stops', async () => {
    const backup = new Backup('silent');
    backup.policy = policyNow(backup, 'auto');
    const started = backup.start();
    await backup.pass();
    const before = backup.names;
    backup.keeper?.follow(policyNow(backup, 'auto'));
    backup.policy = 'silent';
    const tail = started.snapshotter.stopForTail();
    const running = tail.run(() => {});
    change(backup);
    await backup.pass();
    expect(backup.names).toEqual(before);
    tail.stop();
    await running;
  });
});

test.each([undefined, 'silent', SURE] as const)(
  'without keys it adds nothing to encrypted objects: %j',
  async (policy) => {
    const backup = new Backup(SURE);
    const first = backup.start({}, KEY_LINE);
    await backup.save(first);
    await backup.world.stop(first);
    const before = backup.names;
    backup.policy = policy;
    const second = backup.start();
    await backup.pass();
    expect(backup.world.log.progress).toMatchObject({ isEncrypted: true, objection: 'keys' });

    const tail = second.snapshotter.stopForTail();
    const running = tail.run(() => {});
    tail.want(backup.world.log.lastIndex);
    await backup.pass();
    expect([backup.names, tail.state.hasFailed]).toEqual([before, true]);
    tail.stop();
    await running;
  },
);

test.each([false, true])(
  'without keys it continues an unencrypted archive while no node is sure: %s',
  async (isTold) => {
    const backup = new Backup('silent');
    await backup.world.fill(10);
    const started = backup.start();
    if (isTold) backup.keeper?.follow({ encryption: 'auto', isSure: false, appliedIndex: 0 });
    await backup.pass();
    expect(backup.world.log.progress?.archivedIndex).toBe(backup.world.log.lastIndex);
    await backup.world.stop(started);
  },
);

test.each([
  ['no', `${KEY_LINE}plain`, false],
  ['no', KEY_LINE, true],
  ['yes', `${KEY_LINE}plain`, true],
] as const)(
  'with keys, only the cluster and the key file together end encryption: %s, %#',
  async (encryption, keyFile, is) => {
    const backup = new Backup({ ...SURE, encryption });
    const started = backup.start({}, keyFile);
    await backup.save(started);
    await backup.world.stop(started);
    const encrypted = await Promise.all(backup.names.map((name) => isEncryptedObject(backup.world.store, name)));
    expect(new Set(encrypted)).toEqual(new Set([is]));
  },
);

test("the strictest of the members' policies counts, and only the encryptions that are sure", () => {
  const policies: BackupPolicy[] = [
    { encryption: 'no', isSure: true, retentionSeconds: 10 },
    { encryption: 'auto', isSure: true, retentionSeconds: UNDECIDED },
    { encryption: 'yes', isSure: false },
  ];
  expect(strictestPolicy(policies)).toMatchObject({ encryption: 'auto', isSure: true, retentionSeconds: 10 });
  expect(strictestPolicy([...policies, { ...SURE, retentionSeconds: 0 }])?.retentionSeconds).toBe(0);
  expect(strictestPolicy([])).toBeUndefined();
});
