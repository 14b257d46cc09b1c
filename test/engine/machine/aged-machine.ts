// Machines whose log has reached a chosen index, and the entries that tests of old age apply to them.
import { EntryKind, makeEntry } from '../../../src/base/entry.ts';
import { makeBootstrapEntry } from '../../../src/engine/machine/bootstrap.ts';
import { Machine, MACHINE_VERSION } from '../../../src/engine/machine/machine.ts';
import { RecordBuilder, RecordKind } from '../../../src/engine/machine/record-codec.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { put, sinkInto } from '../../snapshots/twins.ts';

const HEADROOM = 64;
const TIME_MS = 1000;
const ORIGIN = { node: 1, boot: 1 };
const REPORT = {
  handlerThrew: (_command: string, _index: number, error: unknown): never => {
    throw error;
  },
  diverged: (index: number): never => {
    throw new Error(`the digests differ at ${index}`);
  },
};

/** Adds one record to an entry. */
export type Fill = (builder: RecordBuilder) => void;

/** Returns a machine with two empty databases, as restored from a checkpoint at `index`. */
export function machineAt(index: number, version = MACHINE_VERSION, definition = DEFINITION): Machine {
  const young = new Machine(definition, REPORT, () => 0);
  const bootstrap = { databases: 2, hashKey: new Uint8Array(16), settings: [] };
  young.apply(makeBootstrapEntry(bootstrap, TIME_MS, version), 1, 1, TIME_MS, sinkInto([]));
  const machine = new Machine(definition, REPORT, () => 0);
  machine.restore({ ...young.snapshotState(), index, checkpoint: { index, digest: young.digest() } });
  return machine;
}

/** Applies the next entry, and returns the replies to its records. */
export function apply(machine: Machine, ...records: readonly Fill[]): string[] {
  const builder = new RecordBuilder(HEADROOM, 1024);
  for (const fill of records) {
    fill(builder);
    builder.end();
  }
  const kind = records.length === 0 ? EntryKind.noop : EntryKind.commands;
  const entry = makeEntry(kind, machine.version, builder.count, TIME_MS, builder.bytes.slice(HEADROOM, builder.length));
  const replies: string[] = [];
  machine.apply(entry, machine.appliedIndex + 1, 1, TIME_MS, sinkInto(replies));
  return replies;
}

/** Applies entries without records. */
export function pass(machine: Machine, entries: number): void {
  for (let i = 0; i < entries; i++) apply(machine);
}

export const command =
  (...args: readonly (string | number)[]): Fill =>
  (builder) => {
    builder.begin(RecordKind.command, 2, 0, ORIGIN, 1, 1);
    put(builder, args);
  };

/** Returns an EXEC of one INCR that watches the key from now on, as this machine's node would log it. */
export function watchedExec(machine: Machine, name: string): Fill {
  const key = Buffer.from(name);
  const [watchedAt, version] = [machine.appliedIndex, machine.keyspace.version(0, key, 0, key.length, TIME_MS)];
  return (builder) => {
    builder.begin(RecordKind.exec, 2, 0, ORIGIN, 1, 1);
    builder.uint53(watchedAt);
    builder.uint32(1);
    builder.uint32(1);
    builder.uint16(0);
    builder.uint53(version);
    builder.uint32(key.length);
    builder.put(key, 0, key.length);
    put(builder, ['INCR', 'sold']);
  };
}
