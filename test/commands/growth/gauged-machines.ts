// Three machines with different histories that apply the same writes. Each write is measured before it runs, and its
// bound is compared with the memory that it then takes.
import { EntryKind, makeEntry } from '../../../src/base/entry.ts';
import { Prng } from '../../../src/base/prng.ts';
import { Gauge } from '../../../src/commands/growth/gauge.ts';
import { makeBootstrapEntry } from '../../../src/engine/machine/bootstrap.ts';
import type { MachineDefinition } from '../../../src/engine/machine/definition.ts';
import { digestText, Machine, MACHINE_VERSION } from '../../../src/engine/machine/machine.ts';
import { RecordBuilder, RecordKind } from '../../../src/engine/machine/record-codec.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { Args } from '../../../src/resp/args.ts';
import { SPARE_BYTES_OF_ENTRY } from '../../../src/store/keyspace/spare-room.ts';
import { Memory } from '../../../src/store/memory/allocator.ts';
import type { Arg } from '../../snapshots/any-command.ts';
import { silentReport } from '../../snapshots/log-model.ts';
import { put, restored, sinkInto, snapshotOf } from '../../snapshots/twins.ts';
import { eagerTier } from '../../store/tier/memory-disk.ts';

const HISTORIES = ['grew', 'was reloaded', 'has a tier'];
/** Memory that the tables of a database's keys take at once, while it has a few hundred. */
const KEY_TABLES_BYTES = 512;

class PeakMemory extends Memory {
  peakBytes = 0;

  override allocate(bytes: number): number {
    const block = super.allocate(bytes);
    this.peakBytes = Math.max(this.peakBytes, this.usedBytes);
    return block;
  }
}

export function argsOf(call: readonly Arg[]): Args {
  const parts = call.map((arg) => (arg instanceof Uint8Array ? arg : Buffer.from(String(arg), 'latin1')));
  const args = new Args();
  args.reset(Buffer.concat(parts));
  let end = 0;
  for (const part of parts) args.push(end, (end += part.length));
  return args;
}

export const described = (call: readonly Arg[]): string =>
  `${call
    .slice(0, 10)
    .map((arg) => String(typeof arg === 'number' ? arg : arg.slice(0, 40)))
    .join(' ')} (${call.length} arguments)`;

/** Memory that maxmemory and the ceiling count, without indexes. */
const heldBytes = ({ keyspace }: Machine): number => keyspace.usedBytes - keyspace.pendingFreeBytes;

/** Returns all that measuring must leave as it is. */
const traceOf = (machine: Machine): string =>
  `${digestText(machine.digest())} ${machine.keyspace.usedBytes} ${machine.keyspace.expiredKeys}`;

export interface Outcome {
  readonly reply: string;
  readonly boundBytes: number;
  /** Growth of the machine that grew. */
  readonly grownBytes: number;
}

export class GaugedMachines {
  timeMs = 1_000_000;
  /** Descriptions of the bounds that were wrong. */
  readonly faults: string[] = [];
  readonly gauge = new Gauge();
  readonly #machines: Machine[];
  readonly #memory = new PeakMemory();

  constructor(
    settings: Parameters<typeof makeBootstrapEntry>[0]['settings'] = [],
    definition: MachineDefinition = DEFINITION,
  ) {
    this.#machines = [
      new Machine(definition, silentReport, () => 0, { memory: this.#memory }),
      new Machine(definition, silentReport, () => 0),
      new Machine({ ...definition, tier: eagerTier() }, silentReport, () => 0),
    ];
    const entry = makeBootstrapEntry(
      { databases: 3, hashKey: new Uint8Array(16).fill(3), settings },
      this.timeMs,
      MACHINE_VERSION,
    );
    for (const machine of this.#machines) machine.apply(entry, 1, 1, this.timeMs, sinkInto([]));
  }

  /** Machine that grew. */
  get first(): Machine {
    return this.#machines[0]!;
  }

  /** Replaces the second machine by one from a snapshot of the first. */
  reload(): void {
    this.#machines[1]!.abandon();
    this.#machines[1] = restored(snapshotOf(this.first), new Prng(1), this.first.definition);
  }

  abandon(): void {
    for (const machine of this.#machines) machine.abandon();
  }

  /** Returns the bound and the working memory of a call on the first machine, without running it. */
  measure(call: readonly Arg[], machine = this.first): readonly [bytes: number, workingBytes: number] {
    const { keyspace, old, parts, scripting, settings, table } = machine;
    const args = argsOf(call);
    const scene = { keyspace, old, parts, scripting, settings, db: keyspace.database(0), overMs: this.timeMs };
    const before = traceOf(machine);
    const bytes = this.gauge.measure(table.lookup(args)!, scene, args);
    if (traceOf(machine) !== before) this.faults.push(`${described(call)}: its bound has changed the machine`);
    return [bytes, this.gauge.workingBytes];
  }

  /** Applies a write in database 0, and notes the faults of its bound. Undefined: the gate would refuse the call. */
  run(call: readonly Arg[]): Outcome | undefined {
    const args = argsOf(call);
    const { table } = this.first;
    const spec = table.lookup(args);
    if (spec?.class !== 'write' || (spec.forLog === undefined && table.argumentsError(spec, args) !== undefined))
      return undefined;
    const builder = new RecordBuilder(0, 1024);
    builder.begin(RecordKind.command, 2, 0, { node: 1, boot: 1 }, 1, 1);
    put(builder, call);
    builder.end();
    const entry = makeEntry(EntryKind.commands, MACHINE_VERSION, 1, this.timeMs, builder.take());
    const bounds = this.#machines.map((machine) => this.measure(call, machine));
    const [boundBytes, workingBytes] = bounds[0]!;
    const fault = (text: string): void => void this.faults.push(`${described(call)}: ${text}`);
    if (!Number.isSafeInteger(boundBytes + workingBytes) || boundBytes < 0) fault(`the bound is ${boundBytes}`);
    if (new Set(bounds.map(String)).size > 1) fault(`the machines have the bounds ${bounds.join(' and ')}`);
    const replies: string[] = [];
    const grown = this.#machines.map((machine, i) => {
      const [before, usedBefore] = [heldBytes(machine), machine.keyspace.usedBytes];
      this.#memory.peakBytes = 0;
      machine.apply(entry, machine.appliedIndex + 1, 1, this.timeMs, sinkInto(replies));
      const bytes = heldBytes(machine) - before;
      if (spec.grows === 'called') return bytes;
      const spareBytes = SPARE_BYTES_OF_ENTRY - machine.keyspace.spareBytesLeft;
      const allowedBytes = boundBytes + spareBytes + KEY_TABLES_BYTES;
      if (bytes > allowedBytes)
        fault(`the machine that ${HISTORIES[i]} grows by ${bytes}, and the bound is ${boundBytes}`);
      const peakBytes = i === 0 && typeof spec.grows === 'function' ? this.#memory.peakBytes - usedBefore : 0;
      if (peakBytes > allowedBytes + workingBytes)
        fault(`it takes ${peakBytes} while it runs, and the bounds are ${boundBytes} and ${workingBytes}`);
      return bytes;
    });
    return { reply: replies[0] ?? '', boundBytes, grownBytes: grown[0]! };
  }
}
