// One node's part in shards: its configuration, its metrics, and the times by which changes are ordered.
import { expect, test } from 'vitest';
import { ENTRY_HEADER_BYTES, EntryKind, writeEntryHeader } from '../../../src/base/entry.ts';
import { SlotSet } from '../../../src/base/slot-set.ts';
import { DELETED_BYTES_MAX } from '../../../src/commands/stamps.ts';
import { NO_CLIENTS } from '../../../src/engine/machine/apply-sink.ts';
import type { Machine } from '../../../src/engine/machine/machine.ts';
import { putSettings, RecordBuilder, RecordKind } from '../../../src/engine/machine/record-codec.ts';
import { ownershipOf } from '../../../src/features/shards/machine/part.ts';
import { loadConfig } from '../../../src/node/load-config.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { metricsSource } from '../../../src/server/info/metrics-source.ts';
import { metricsText } from '../../../src/server/info/metrics.ts';
import { ManualNode } from '../../server/manual-node.ts';
import { MemoryFiles } from '../../server/memory-files.ts';

const SHARD = '--shard a --cluster-secret s';

test.each([
  ['--shard a', 'shard: shards log in to each other by the cluster-secret'],
  ['--shard a/b', 'a name of up to 32 letters'],
  ['--shard-slots 0-5', "shard-slots: it needs the shard's name"],
  [`${SHARD} --cluster-enabled no`, 'cluster-enabled: a shard needs cluster mode'],
  [`${SHARD} --shard-slots 0-16384`, 'slots from 0 to 16383'],
  [`${SHARD} --shard-slots 9-3`, 'slots from 0 to 16383'],
  [`${SHARD} --shard-seeds host`, "'host' is not of the form host:port"],
  [`${SHARD} --port 0 --unixsocket /s`, 'other shards need a client port'],
])('the configuration %s is refused', (line, text) => {
  expect(() => loadConfig(new MemoryFiles(), undefined, line.split(' '))).toThrow(text);
});

test('every series of a shard names it, and none does without shards', () => {
  const samples = (node: ManualNode): string[] => metricsText(metricsSource(node.server)).match(/^[^#\n].*/gm) ?? [];
  const ofShard = samples(ManualNode.leader('--shard', 'a', '--cluster-secret', 's'));
  expect(ofShard).toContain('holdfast_shard_slots{shard="a"} 0');
  expect(ofShard.filter((line) => !line.includes('{shard="a"'))).toEqual([]);
  expect(samples(ManualNode.leader()).filter((line) => line.includes('shard='))).toEqual([]);
});

test('the slots that a move has closed count as closed', () => {
  const { machine, server } = ManualNode.leader('--shard', 'a', '--cluster-secret', 's');
  const ownership = ownershipOf(machine);
  const closed = (): string | undefined =>
    /^holdfast_shard_closed_slots\S* (.*)/m.exec(metricsText(metricsSource(server)))?.[1];
  const moving = SlotSet.of([[0, 4]]);
  ownership.becomeShard('a', SlotSet.of([[0, 9]]));
  ownership.order('b', moving, false);
  ownership.begin(1, moving, 'n1');
  expect(closed()).toBe('0');
  ownership.close(1);
  expect(closed()).toBe('5');
});

/** Applies one record without a client. Node 0 stands for the leader that raises the machine version. */
function apply(machine: Machine, node: number, kind: RecordKind, fill: (builder: RecordBuilder) => void): void {
  const builder = new RecordBuilder(ENTRY_HEADER_BYTES, 0);
  builder.begin(kind, 2, 0, { node, boot: 0 }, 0, 0);
  fill(builder);
  builder.end();
  const entry = builder.take();
  writeEntryHeader(entry, EntryKind.commands, machine.version, 1, machine.timeMs);
  machine.apply(entry, machine.appliedIndex + 1, machine.appliedTerm, machine.timeMs, NO_CLIENTS);
}

function run(machine: Machine, ...args: readonly (string | number)[]): void {
  const bytes = commandFrame(args);
  apply(machine, 1, RecordKind.command, (builder) => builder.put(bytes, 0, bytes.length));
}

test("a change here wins over what it replaced, although the other shard's clock is ahead", () => {
  const { machine } = ManualNode.leader();
  const aheadMs = machine.timeMs + 60_000;
  run(machine, 'HOLDFAST', 'SHARDTAKE', 'user', 'ann', 0, aheadMs, 'on nopass');
  expect(machine.users.find('ann')?.state.isOn).toBe(true);
  run(machine, 'ACL', 'DELUSER', 'ann');
  expect(machine.stamps.find('user', 'ann')).toMatchObject({ timeMs: aheadMs + 1, isDeleted: true });
  // This leader compared the versions before the deletion was applied.
  run(machine, 'HOLDFAST', 'SHARDTAKE', 'user', 'ann', aheadMs, aheadMs + 1, 'on nopass');
  expect(machine.users.find('ann')).toBeUndefined();
});

test('users and settings that a new shard takes from its files get no time, so they replace nothing elsewhere', () => {
  const { machine } = ManualNode.leader();
  const set = (builder: RecordBuilder): void => putSettings(builder, [['maxmemory', 1]]);
  run(machine, 'ACL', 'LOAD', 'if-none', 'user ann on');
  apply(machine, 0, RecordKind.setting, set);
  expect([machine.users.setNames, machine.settings.maxmemory, [...machine.stamps]]).toEqual([['ann'], 1, []]);
  apply(machine, 1, RecordKind.setting, set);
  expect(machine.stamps.find('setting', 'maxmemory')?.timeMs).toBe(machine.timeMs);
});

test('deleted libraries take bounded memory, and never push out a deleted user', () => {
  const { machine } = ManualNode.leader();
  run(machine, 'ACL', 'SETUSER', 'ann');
  run(machine, 'ACL', 'DELUSER', 'ann');
  const names = Array.from({ length: 30 }, (_, i) => `l${i}`.padEnd(DELETED_BYTES_MAX / 10, 'x'));
  for (const name of names) {
    run(machine, 'FUNCTION', 'LOAD', `#!lua name=${name}\nredis.register_function('f', function() end)`);
    run(machine, 'FUNCTION', 'DELETE', name);
  }
  run(machine, 'FUNCTION', 'DELETE', 'missing');
  run(machine, 'ACL', 'DELUSER', 'missing');
  const kept = ['ann', ...names.slice(-9)].map((name) => name.slice(0, 4));
  expect([...machine.stamps].map(({ name }) => name.slice(0, 4))).toEqual(kept);
});

test('no client may log SHARDTAKE', () => {
  const client = ManualNode.leader().connect();
  client.send('HOLDFAST SHARDTAKE user ann 0 1 on');
  expect(client.take()).toMatch(/^-ERR only a leader logs this command/);
});
