// The memory that a script may take: the leader takes it from the smallest member.
import { afterEach, expect, test } from 'vitest';
import { GiB, KiB, MiB } from '../../src/base/limits.ts';
import { ceilingBytesOf, scriptBytesOf } from '../../src/base/memory-needs.ts';
import { SCRIPT_CEILING } from '../../src/base/replicated-settings.ts';
import { MACHINE_VERSION } from '../../src/engine/machine/machine.ts';
import { itemNames } from '../../src/features/shards/machine/common-items.ts';
import { commandFrame } from '../../src/resp/frame.ts';
import { pair } from '../features/standby/regions.ts';
import type { Arg } from '../snapshots/any-command.ts';
import { restored, snapshotOf } from '../snapshots/twins.ts';
import { ManualNode } from './manual-node.ts';

afterEach(() => {
  ManualNode.serverOptions = {};
  ManualNode.othersVersion = MACHINE_VERSION;
});

function ask(node: ManualNode, ...args: Arg[]): string {
  const client = node.connect();
  client.sendBytes(commandFrame(args));
  while (node.commitAll().length > 0);
  return client.take();
}

function leaderWith(heapBytes: number, ...directives: string[]): ManualNode {
  ManualNode.serverOptions = { heapBytes };
  return ManualNode.leader(...directives);
}

/** Lets the leader act, and returns the setting in MiB. */
function ceilingOf(node: ManualNode): number {
  node.clock.pass(200);
  node.commitAll();
  return Number(/script_bytes_ceiling:(\d+)/.exec(node.server.info(undefined, ['memory']))![1]) / MiB;
}

function tell(node: ManualNode, id: number, scriptBytes: number | undefined): void {
  const question = JSON.stringify({ cluster: 'c', from: id, profiles: [{ id, sinceMs: 1, scriptBytes }] });
  node.server.fromEngine(id, Buffer.from(JSON.stringify(['ask', 1, 'profiles', question])));
}

test('a script gets half of the heap, and no more than the data leave', () => {
  const full = ceilingBytesOf(2 * GiB, 'node');
  expect([0, GiB, full].map((data) => scriptBytesOf(GiB, 2 * GiB, data, 'node') / MiB)).toEqual([512, 512, 96]);
  expect(scriptBytesOf(GiB, 0, 9 * GiB, 'node')).toBe(512 * MiB);
  expect(scriptBytesOf(GiB, 64 * MiB, 0, 'node')).toBe(16 * MiB);
});

test('the leader follows the smallest member, also while that is down', () => {
  const node = leaderWith(4 * GiB);
  expect(ceilingOf(node)).toBe(0);
  tell(node, 2, 256 * MiB);
  tell(node, 3, 64 * MiB);
  node.othersRun(0);
  expect(ceilingOf(node)).toBe(64);
  tell(node, 3, undefined);
  expect(ceilingOf(node)).toBe(256);
  tell(node, 2, undefined);
  expect(ceilingOf(node)).toBe(0);
  ask(node, 'CONFIG', 'SET', 'script-bytes-max', '3gb');
  expect([ceilingOf(node), ceilingOf(node)].at(-1)).toBe(2048);
});

test('the ceiling falls as soon as the data have grown', () => {
  const node = leaderWith(4 * GiB, '--memory-limit', '300mb');
  expect(ceilingOf(node)).toBe(64);
  ask(node, 'SETRANGE', 'k', 20 * MiB, 'x');
  expect([ceilingOf(node), ceilingOf(node)].at(-1)).toBe(48);
});

test('a follower logs nothing', () => {
  const node = ManualNode.follower();
  tell(node, 2, 64 * MiB);
  expect([ceilingOf(node), node.forwards]).toEqual([0, []]);
});

const collects = (count: number): string =>
  `local t = {} for i = 1, ${count} do t[i] = redis.call('GET', 'k') end return #t`;

function withValue(): ManualNode {
  const node = leaderWith(32 * MiB, '--script-bytes-max', '24mb');
  expect(ceilingOf(node)).toBe(16);
  ask(node, 'SET', 'k', 'v'.repeat(100 * KiB));
  return node;
}

test('a script that collects replies is stopped at the ceiling, also if it has written', () => {
  const node = withValue();
  const stopped = /^-ERR Script used up its budget of memory \(16 MiB: the smallest member/;
  expect(ask(node, 'EVAL', collects(200), 0)).toMatch(stopped);
  expect(ask(node, 'EVAL_RO', collects(200), 0)).toMatch(stopped);
  expect(ask(node, 'EVAL', `redis.call('INCR', 'n') ${collects(150)}`, 0)).toBe(':150\r\n');
  expect(ask(node, 'EVAL', `redis.call('INCR', 'n') ${collects(200)}`, 0)).toMatch(/\(16 MiB: .* writes were undone/);
});

test('the price of changed values uses up what the ceiling withholds first', () => {
  const node = withValue();
  const changes = (count: number): string =>
    `for i = 1, ${count} do redis.call('SETRANGE', i, 0, ARGV[1]) end return 1`;
  const value = 'v'.repeat(100 * KiB);
  for (let i = 1; i <= 260; i++) ask(node, 'SET', i, value);
  expect(ask(node, 'EVAL', changes(200), 0, value)).toBe(':1\r\n');
  expect(ask(node, 'EVAL', changes(260), 0, value)).toContain('writes were undone');
});

test('a write lifts the ceiling while scripts cannot be undone', () => {
  ManualNode.othersVersion = MACHINE_VERSION - 1;
  const node = withValue();
  expect(ask(node, 'EVAL', collects(200), 0)).toContain('(16 MiB until its first write: the smallest member');
  expect(ask(node, 'EVAL', `redis.call('INCR', 'n') ${collects(200)}`, 0)).toBe(':200\r\n');
  expect(ask(node, 'EVAL', `redis.call('INCR', 'n') ${collects(250)}`, 0)).toContain('cut after a write');
});

test('the setting is in snapshots and the digest, and no item that shards have in common', () => {
  const node = leaderWith(GiB);
  const before = node.machine.digest();
  expect(ceilingOf(node)).toBe(512);
  expect(node.machine.digest()).not.toEqual(before);
  node.clock.pass(61_000);
  node.commitAll();
  expect(restored(snapshotOf(node.machine)).settings[SCRIPT_CEILING]).toBe(512 * MiB);
  expect(itemNames(node.machine, 'setting')).not.toContain(SCRIPT_CEILING);
  expect(ask(node, 'CONFIG', 'SET', SCRIPT_CEILING, 1)).toMatch(/^-ERR Unknown option/);
});

test('a standby has the ceiling of its own members', async () => {
  const { regions, a, b } = await pair();
  tell(a.node, 2, 64 * MiB);
  tell(b.node, 2, 128 * MiB);
  expect([a, b].map(({ node }) => ceilingOf(node))).toEqual([64, 128]);
  a.ask('CONFIG SET script-steps-max 100000');
  a.ask('SET k v');
  await regions.caughtUp(b, a);
  expect(b.node.machine.settings['script-steps-max']).toBe(100_000);
  expect([a, b].map(({ node }) => node.machine.settings[SCRIPT_CEILING] / MiB)).toEqual([64, 128]);
});

test('the arguments of one call count against the ceiling, although they are refunded', () => {
  const node = leaderWith(4 * GiB);
  tell(node, 2, 16 * MiB);
  expect(ceilingOf(node)).toBe(16);
  const script = `local s, t = string.rep('k', 2^20), {}
    for i = 1, ARGV[1] do t[i] = s end
    return redis.call('EXISTS', unpack(t))`;
  expect(ask(node, 'EVAL', script, 0, 8)).toBe(':0\r\n');
  expect(ask(node, 'EVAL', script, 0, 40)).toMatch(/^-ERR Script used up its budget of memory/);
});
