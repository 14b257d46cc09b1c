// Machines that apply one log, and differ in all that must not show: how their structures came about, where their
// blocks lie, what else they do meanwhile, and who listens to them.
import type { Prng } from '../../../src/base/prng.ts';
import type { CommandContext } from '../../../src/commands/context.ts';
import { EVERYONE } from '../../../src/commands/effects/effects.ts';
import type { MachineDefinition } from '../../../src/engine/machine/definition.ts';
import { Machine } from '../../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { EffectStream } from '../../../src/server/effects/effect-stream.ts';
import { SnapshotWriter } from '../../../src/snapshots/format/machine-snapshot.ts';
import { Memory } from '../../../src/store/memory/allocator.ts';
import { PAGE_BYTES } from '../../../src/store/memory/segments.ts';
import { eagerTier, MemoryDisk } from '../../store/tier/memory-disk.ts';
import { MemorySpill } from '../live/memory-spill.ts';
import { silentReport } from '../log-model.ts';
import { restored, snapshotOf } from '../twins.ts';

export interface Replica {
  /** Words that follow "the machine that". */
  readonly history: string;
  machine: Machine;
  /** False for a follower without clients, which drops all replies and runs no read of a transaction. */
  readonly hasClients: boolean;
  /** Does what this node alone does between two entries. */
  betweenEntries?(random: Prng): void;
  /** Called after a checkpoint, where a snapshot may begin. */
  atCheckpoint?(random: Prng, others: readonly Replica[]): void;
}

/** Numbers of things that have happened, by which a test sees that the histories did differ. */
export class HistoryCounts {
  reloads = 0;
  movedBlocks = 0;
  cooledValues = 0;
  snapshotChunks = 0;
  effects = 0;
}

/** Memory whose defragmentation moves every block. The real one begins only with two segments of 64 MiB. */
class RestlessMemory extends Memory {
  readonly #counts: HistoryCounts;

  constructor(counts: HistoryCounts) {
    super();
    this.#counts = counts;
  }

  override beginEvacuation(): boolean {
    return true;
  }

  /** Every view of the memory becomes empty, as when a segment is trimmed. */
  renewBuffer(): void {
    if (!this.segments.exists(1)) return;
    const usedBytes = (this.segments.pages[1]!.isTouched.lastIndexOf(1) + 1) * PAGE_BYTES;
    this.segments.renew(1, (from, to) => to.set(from.subarray(0, usedBytes)));
  }

  override isEvacuating(): boolean {
    this.#counts.movedBlocks++;
    return true;
  }
}

/** Returns a machine whose keys grow idle, unlike those of a restored one. */
export function machineOf(definition: MachineDefinition, memory?: Memory): Machine {
  const machine: Machine = new Machine(definition, silentReport, () => machine.timeMs, memory && { memory });
  return machine;
}

function reload(replica: Replica, from: Replica, random: Prng, counts: HistoryCounts): void {
  const snapshot = snapshotOf(from.machine);
  const { definition } = replica.machine;
  replica.machine.abandon();
  replica.machine = restored(snapshot, random, definition);
  counts.reloads++;
}

export const reloaded = (counts: HistoryCounts): Replica => ({
  history: 'is reloaded',
  machine: machineOf(DEFINITION),
  hasClients: true,
  atCheckpoint(random, others) {
    reload(this, random.pick(others), random, counts);
  },
});

export const defragmented = (counts: HistoryCounts, memory = new RestlessMemory(counts)): Replica => ({
  history: 'is defragmented',
  machine: machineOf(DEFINITION, memory),
  hasClients: true,
  betweenEntries(random) {
    const { keyspace } = this.machine;
    // The others free removed values only as far as their writes do.
    keyspace.rehashStep(random.pick([1, 1000]));
    keyspace.defragStep(random.pick([1000, 1000, 64 * 1024]));
    if (random.chance(0.02)) memory.renewBuffer();
  },
});

export function tiered(counts: HistoryCounts): Replica {
  const disk = new MemoryDisk();
  const tier = eagerTier(disk);
  return {
    history: 'has a tier',
    machine: machineOf({ ...DEFINITION, tier }),
    hasClients: true,
    betweenEntries(random) {
      if (random.chance(0.3)) disk.settle();
      if (random.chance(0.1)) this.machine.keyspace.cold!.extents.tend();
      counts.cooledValues += tier.counts.cooled;
      tier.counts.cooled = 0;
    },
    atCheckpoint(random, others) {
      if (random.chance(0.2)) reload(this, random.pick(others), random, counts);
    },
  };
}

/** Stream of effects that also reports each command that has run. */
class ReportingStream extends EffectStream {
  onRan: (context: CommandContext) => void = () => undefined;

  override ran(context: CommandContext, cause?: 'expired' | 'evicted'): void {
    if (cause === undefined) this.onRan(context);
    super.ran(context, cause);
  }
}

export function listened(counts: HistoryCounts, onRan: (context: CommandContext) => void): Replica {
  const machine = machineOf(DEFINITION);
  const stream = (machine.listener = Object.assign(new ReportingStream(() => machine), { onRan }));
  const listener = {
    audience: EVERYONE,
    commandBytesMax: Infinity,
    save: () => undefined,
    onEffects: () => void counts.effects++,
    failed: (thrown: unknown) => {
      throw thrown;
    },
  };
  return {
    history: 'propagates its effects, and has no clients',
    machine,
    hasClients: false,
    betweenEntries: () => stream.add(listener, machine.keyspace),
  };
}

/** Returns a machine that writes a snapshot while it applies, as a follower does, and pins all but small values. */
function snapshotting(counts: HistoryCounts): Replica {
  let writer: SnapshotWriter | undefined;
  const stop = (): void => {
    writer?.frozen!.close();
    writer = undefined;
  };
  return {
    history: 'writes a snapshot',
    machine: machineOf(DEFINITION),
    hasClients: true,
    betweenEntries(random) {
      if (writer === undefined || random.chance(0.5)) return;
      counts.snapshotChunks++;
      if (writer.next() === undefined) stop();
    },
    atCheckpoint() {
      stop();
      this.machine.keyspace.pins.bytesMin = 1000;
      writer = new SnapshotWriter(this.machine, 0, { spill: new MemorySpill(), chunkBytes: 500 });
    },
  };
}

/** Returns machines that have applied nothing. `onRan` is called for each command that runs on all of them. */
export function newReplicas(counts: HistoryCounts, onRan: (context: CommandContext) => void): Replica[] {
  const grown = { history: 'grew', machine: machineOf(DEFINITION), hasClients: true };
  return [grown, reloaded(counts), defragmented(counts), tiered(counts), snapshotting(counts), listened(counts, onRan)];
}
