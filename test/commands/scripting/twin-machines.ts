// A machine, and one that began from its snapshot: the tables and trees of the two have different layouts.
import { expect } from 'vitest';
import { EntryKind, makeEntry } from '../../../src/base/entry.ts';
import { MACHINE_VERSION } from '../../../src/base/machine-version.ts';
import type { Machine } from '../../../src/engine/machine/machine.ts';
import { RecordBuilder, RecordKind } from '../../../src/engine/machine/record-codec.ts';
import type { ManualNode } from '../../server/manual-node.ts';
import type { Arg } from '../../snapshots/any-command.ts';
import { put, restored, snapshotOf } from '../../snapshots/twins.ts';
import { applyTo } from './applied.ts';

const HEADROOM = 40;

/** Applies the commands to all machines, which must agree. Returns the replies. */
export function applyAll(machines: readonly Machine[], commands: readonly Arg[][]): readonly string[] {
  const builder = new RecordBuilder(HEADROOM, 1024);
  for (const args of commands) {
    builder.begin(RecordKind.command, 2, 0, { node: 2, boot: 1 }, 1, 1);
    put(builder, args);
    builder.end();
  }
  const records = builder.bytes.slice(HEADROOM, builder.length);
  const entry = makeEntry(EntryKind.commands, MACHINE_VERSION, builder.count, machines[0]!.timeMs, records);
  const [first, ...others] = machines.map((machine) => applyTo(machine, entry));
  for (const other of others) expect(other, String(commands.at(-1)).slice(0, 200)).toEqual(first);
  return first!.replies;
}

/** Returns a machine that has applied the commands, and one that begins from its snapshot. */
export function twinsOf({ machine }: ManualNode, commands: readonly Arg[][]): Machine[] {
  applyAll([machine], commands);
  const builder = new RecordBuilder(HEADROOM, 64);
  builder.begin(RecordKind.checkpoint, 2, 0, { node: 2, boot: 1 }, 0, 1);
  builder.uint53(0);
  builder.uint32(0);
  builder.uint32(0);
  builder.end();
  const record = builder.bytes.slice(HEADROOM, builder.length);
  applyTo(machine, makeEntry(EntryKind.commands, MACHINE_VERSION, 1, machine.timeMs, record));
  return [machine, restored(snapshotOf(machine))];
}
