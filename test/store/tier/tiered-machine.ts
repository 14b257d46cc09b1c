// A machine with a tier on a disk in memory, which applies one command for each entry.
import { EntryKind, makeEntry } from '../../../src/base/entry.ts';
import { KiB } from '../../../src/base/limits.ts';
import { type Machine, MACHINE_VERSION } from '../../../src/engine/machine/machine.ts';
import { RecordBuilder, RecordKind } from '../../../src/engine/machine/record-codec.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import type { Keyspace } from '../../../src/store/keyspace/keyspace.ts';
import { Tier } from '../../../src/store/tier/tier.ts';
import { newMachine, put, sinkInto } from '../../snapshots/twins.ts';
import { MemoryDisk } from './memory-disk.ts';

export const valueOf = (number: number, length = 2000): string => `value ${number} `.padEnd(length, '.');

export class TieredMachine {
  readonly disk = new MemoryDisk(64 * KiB);
  readonly tier: Tier;
  readonly machine: Machine;
  readonly keyspace: Keyspace;

  constructor(memoryBytes: number) {
    this.tier = new Tier(this.disk, memoryBytes);
    this.machine = newMachine({ ...DEFINITION, tier: this.tier });
    this.keyspace = this.machine.keyspace;
  }

  /** Returns the reply, as wire text. The disk's calls stay pending. */
  apply(args: readonly (string | number)[]): string {
    const builder = new RecordBuilder(0, KiB);
    builder.begin(RecordKind.command, 2, 0, { node: 1, boot: 1 }, 1, 1);
    put(builder, args);
    builder.end();
    const entry = makeEntry(EntryKind.commands, MACHINE_VERSION, 1, 1000, builder.take());
    const replies: string[] = [];
    this.machine.apply(entry, this.machine.appliedIndex + 1, 1, 1000, sinkInto(replies));
    if (replies[0]!.startsWith('-')) throw new Error(replies[0]);
    return replies[0]!;
  }

  run(...args: (string | number)[]): string {
    const reply = this.apply(args);
    this.disk.settle();
    return reply;
  }

  find(key: string): number {
    return this.keyspace.database(0).find(Buffer.from(key), 0, key.length);
  }

  isCold(key: string): boolean {
    return this.keyspace.isCold(this.find(key));
  }

  /** Moves all that can go to the tier. */
  coolAll(): void {
    const { memoryBytes } = this.tier;
    this.tier.memoryBytes = 0;
    for (let lap = 0; lap < 2; lap++) this.keyspace.coolStep(Number.MAX_SAFE_INTEGER);
    this.tier.memoryBytes = memoryBytes;
    this.disk.settle();
  }
}
