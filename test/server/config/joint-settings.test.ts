// The members' configurations decide the joint settings together, and the nodes tell snapshotters what holds meanwhile.
import fs from 'node:fs';
import { afterEach, expect, test } from 'vitest';
import type { BackupPolicy } from '../../../src/base/backup-policy.ts';
import type { SnapshotterOrders } from '../../../src/base/interfaces/publisher.ts';
import { MACHINE_VERSION, MACHINE_VERSION_FLOOR } from '../../../src/base/machine-version.ts';
import { JOINT_SETTING_NAMES, NO, UNDECIDED, YES } from '../../../src/base/replicated-settings.ts';
import { reloaded } from '../../features/slots/manual-shards.ts';
import { ManualNode } from '../manual-node.ts';

const DAY = 86_400;
const STORE = ['--object-store', '/backup'];
const KEYS = ['--object-store-key-file', '/keys'];
const CACHE = ['--memcached-port', '11211'];
const { wishesOf } = ManualNode;

afterEach(() => {
  ManualNode.othersVersion = MACHINE_VERSION;
  ManualNode.wishesOf = wishesOf;
  ManualNode.serverOptions = {};
});

/** Returns the leader of a cluster at the previous machine version, whose other members have these wishes. */
function older(others: readonly [object | '', object | ''], ...directives: string[]): ManualNode {
  ManualNode.othersVersion = MACHINE_VERSION_FLOOR;
  ManualNode.wishesOf = (member) => others[member - 2]!;
  return ManualNode.leader(...directives);
}

function settle(node: ManualNode): ManualNode {
  for (let round = 0; round < 3; round++) {
    node.commitAll();
    node.clock.pass(100);
  }
  return node;
}

function upgrade(node: ManualNode): ManualNode {
  node.othersRun(MACHINE_VERSION);
  expect(settle(node).machine.version).toBe(MACHINE_VERSION);
  return node;
}

function ask(node: ManualNode, command: string): string {
  const client = node.connect();
  client.send(command);
  node.commitAll();
  return client.take();
}

const valueOf = (node: ManualNode, name: string): string | undefined => node.server.config.get([name])[0]?.[1];

function policyOf(node: ManualNode, report: object = {}): BackupPolicy | undefined {
  const orders = node.server.snapshots.report(JSON.stringify({ name: 's', state: 'idle', fault: '', ...report }));
  return (JSON.parse(orders!) as SnapshotterOrders).policy;
}

test.each([
  [90 * DAY, DAY, 90 * DAY],
  [90 * DAY, 0, 0],
  [DAY, DAY, 7 * DAY],
])('an upgrade takes the longest retention: of a week, %i and %i', (second, third, longest) => {
  const node = older([{ 'snapshot-retention': second }, { 'snapshot-retention': third }], ...STORE);
  expect(policyOf(node)).toMatchObject({ retentionSeconds: UNDECIDED, longestSeconds: longest });
  expect(valueOf(upgrade(node), 'snapshot-retention')).toBe(String(longest));
  const { appliedIndex } = node.machine;
  expect(policyOf(node)).toEqual({ retentionSeconds: longest, encryption: 'auto', isSure: true, appliedIndex });
  expect(reloaded(node.machine).settings['snapshot-retention']).toBe(longest);
});

test('no retention is named or decided while a member has not answered, nor by a node without a leader', () => {
  const node = older([{ 'snapshot-retention': DAY }, ''], ...STORE);
  expect(policyOf(node)?.longestSeconds).toBeUndefined();
  expect(upgrade(node).machine.settings['snapshot-retention']).toBe(UNDECIDED);
  expect(node.server.joint.founding['snapshot-retention']).toBe(UNDECIDED);
  expect(ask(node, `CONFIG SET snapshot-retention ${DAY}`)).toBe('+OK\r\n');
  expect(policyOf(node)?.retentionSeconds).toBe(DAY);
  node.state('follower', 0, 2);
  expect(policyOf(node)?.retentionSeconds).toBeUndefined();
});

test('a cluster without a backup leaves the retention undecided, unless a member has the line', () => {
  expect(upgrade(older([{}, {}])).machine.settings['snapshot-retention']).toBe(UNDECIDED);
  expect(upgrade(older([{ 'snapshot-retention': DAY }, {}])).machine.settings['snapshot-retention']).toBe(DAY);
});

test('a CONFIG SET that is ahead of the decision in the log stays', () => {
  const node = older([{ 'snapshot-retention': 90 * DAY }, {}], ...STORE);
  node.othersRun(MACHINE_VERSION);
  node.commitAll();
  node.connect().send(`CONFIG SET snapshot-retention ${DAY}`);
  node.clock.pass(300);
  expect(settle(node).machine.settings).toMatchObject({ 'snapshot-retention': DAY, 'memcached-database': 15 });
});

test('the previous version gets no record, and refuses to change the backup', () => {
  const node = older([{ 'backup-encryption': YES }, {}], ...STORE);
  const { appliedIndex } = node.machine;
  expect(settle(node).machine.appliedIndex).toBe(appliedIndex);
  expect(policyOf(node)).toMatchObject({ encryption: 'yes', isSure: true });
  for (const pair of ['snapshot-retention 0', 'backup-encryption no', 'memcached-database 1'])
    expect(ask(node, `CONFIG SET ${pair}`)).toMatch(/needs machine version/);
});

test('the keys of any member turn encryption on, and only an operator turns it off', () => {
  expect(valueOf(upgrade(older([{ 'backup-encryption': NO }, ''], ...KEYS)), 'backup-encryption')).toBe('yes');
  const node = upgrade(older([{}, {}], ...STORE));
  expect(valueOf(node, 'backup-encryption')).toBe('auto');
  ManualNode.wishesOf = (member) => (member === 2 ? { 'backup-encryption': YES } : {});
  expect(valueOf(upgrade(node), 'backup-encryption')).toBe('yes');
  ManualNode.wishesOf = wishesOf;
  expect(policyOf(upgrade(node))?.encryption).toBe('yes');
  expect(ask(node, 'CONFIG SET backup-encryption no')).toBe('+OK\r\n');
  policyOf(node, { isEncrypted: true });
  expect(policyOf(settle(node))?.encryption).toBe('no');
});

test('a cluster that was restored to a moment before its upgrade keeps what it had decided later', () => {
  const protection = { 'snapshot-retention': 90 * DAY, 'backup-encryption': YES };
  ManualNode.serverOptions = { protection };
  const node = older([{}, {}], ...STORE);
  expect(policyOf(node)).toMatchObject({ longestSeconds: 90 * DAY, encryption: 'yes' });
  expect(upgrade(node).machine.settings).toMatchObject(protection);
  expect(ask(node, `CONFIG SET snapshot-retention ${DAY} backup-encryption no`)).toBe('+OK\r\n');
  expect(policyOf(settle(node))).toMatchObject({ retentionSeconds: DAY, encryption: 'no' });
});

test('encrypted objects in the store turn encryption on', () => {
  const node = upgrade(older([{}, {}], ...STORE));
  expect(policyOf(node, { isEncrypted: true })?.encryption).toBe('yes');
  expect(settle(node).machine.settings['backup-encryption']).toBe(YES);
});

test('the odd member follows the others in memcached-database, memcached-maxmemory and cluster-enabled', () => {
  const others = { 'memcached-database': 3, 'memcached-maxmemory': 1e6, 'cluster-enabled': YES, hasCache: YES };
  const node = older([others, others], ...CACHE);
  expect(valueOf(node, 'memcached-database')).toBe('15');
  upgrade(node);
  const cache = node.connect(11211);
  cache.sendBytes(Buffer.from('set a 0 0 1\r\nx\r\n'));
  node.commitAll();
  expect([cache.take(), node.machine.keyspace.database(3).size]).toEqual(['STORED\r\n', 1]);
  expect(node.server.services.flatMap(({ memoryLimit }) => memoryLimit?.maxmemory ?? [])).toEqual([1e6]);
  expect(valueOf(node, 'cluster-enabled')).toBe('yes');
  expect(ask(node, 'SELECT 1')).toMatch(/not allowed in cluster mode/);
  expect(ask(node, 'CONFIG SET cluster-enabled no') + ask(node, 'SELECT 1')).toBe('+OK\r\n+OK\r\n');
});

test('members without a cache have a say in its settings only if no member has one', () => {
  const odd = { 'memcached-database': 3, 'memcached-maxmemory': 1e6 };
  const usual = { 'memcached-database': 15, 'memcached-maxmemory': 0 };
  expect(upgrade(older([odd, usual])).machine.settings).toMatchObject(usual);
  expect(upgrade(older([odd, odd])).machine.settings).toMatchObject(odd);
  expect(upgrade(older([odd, odd], ...CACHE)).machine.settings).toMatchObject(usual);
  expect(upgrade(older([{ ...odd, hasCache: YES }, usual])).machine.settings).toMatchObject(odd);
});

test('CONFIG SET checks a replicated value against the other directives', () => {
  const node = ManualNode.leader(...CACHE);
  expect(ask(node, 'CONFIG SET snapshot-retention 30')).toMatch(/less than snapshot-interval/);
  expect(ask(node, 'CONFIG SET memcached-database 16')).toMatch(/does not exist/);
  expect(ask(ManualNode.leader(), 'CONFIG SET memcached-database 16')).toMatch(/does not exist/);
});

test("no running part of a node reads a joint setting from the node's own values", () => {
  const pattern = new RegExp(`values\\['(${JOINT_SETTING_NAMES.join('|')})'\\]`);
  const files = fs.globSync('src/{commands,engine,features,server}/**/*.ts');
  const readers = files.filter((file) => pattern.test(fs.readFileSync(file, 'utf8')));
  expect(readers.filter((file) => !/^src\/server\/config\/|directives\.ts$/.test(file))).toEqual([]);
});
