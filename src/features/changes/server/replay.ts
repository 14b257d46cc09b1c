// Finds older changes by applying the log again to a machine of its own. The caller supplies machine and entries.
//
// What must hold: the changes are those that a node recorded, since machine, entries and recorder are the same.
import { MiB } from '../../../base/limits.ts';
import { isBefore } from '../../../base/log-place.ts';
import type { Machine } from '../../../engine/machine/machine.ts';
import { EffectStream } from '../../../server/effects/effect-stream.ts';
import type { ChangesStart } from '../machine/command.ts';
import { ChangeBuffer, type Page } from './change-buffer.ts';
import type { OlderRequest } from './older-changes.ts';
import { ChangeRecorder } from './recorder.ts';

const PAGE_BYTES = MiB;
/** Room for consumers that are close together, and for several records of the largest size. */
const BUFFER_BYTES = 64 * MiB;

/** Returns whether the state after this entry lies before all changes from `start` on. */
export const precedes = (index: number, timeMs: number, start: ChangesStart): boolean =>
  index === 0 || ('timeMs' in start ? timeMs < start.timeMs : index < start.index);

export class ChangeReplay {
  readonly machine: Machine;
  #recorder: ChangeRecorder | undefined;

  constructor(machine: Machine) {
    this.machine = machine;
  }

  /** Returns whether the changes from `start` on are recorded or still to come. */
  reaches(start: ChangesStart): boolean {
    const { appliedIndex, bootstrapped, timeMs } = this.machine;
    return this.#recorder?.buffer.has(start) ?? (!bootstrapped || precedes(appliedIndex, timeMs, start));
  }

  /** Returns whether the changes at `start` are recorded, or come with the next entry. */
  isNear(start: ChangesStart): boolean {
    return this.#recorder?.buffer.has(start) === true && !this.#isAhead(start);
  }

  /** Returns undefined if more entries must be applied first. The replay must reach the start. */
  page({ start, untilIndex }: Pick<OlderRequest, 'start' | 'untilIndex'>): Page | undefined {
    const { appliedIndex, place } = this.machine;
    const isAtEnd = appliedIndex >= untilIndex;
    if (this.#recorder === undefined) return isAtEnd ? { from: place, to: place, bytes: new Uint8Array(0) } : undefined;
    if (!isAtEnd && (this.#isAhead(start) || !this.#recorder.buffer.isSealed(start))) return undefined;
    const page = this.#recorder.buffer.page(start, place);
    return { ...page, bytes: page.bytes.slice() };
  }

  /** Must be called before each entry is applied. Recording begins only at `start`, since it costs time. */
  before(index: number, timeMs: number, start: ChangesStart): void {
    const { machine } = this;
    if (this.#recorder !== undefined || !machine.bootstrapped) return;
    if (precedes(index, timeMs, start)) return;
    // The machine has passed `start` only if it had no keyspace until now, and so no changes.
    const isFirst = !precedes(machine.appliedIndex, machine.timeMs, start);
    const [from, afterMs] = isFirst ? [{ index: 1, record: 0 }, -1] : [machine.place, machine.timeMs];
    const buffer = new ChangeBuffer(from, afterMs, () => BUFFER_BYTES, PAGE_BYTES);
    this.#recorder = new ChangeRecorder(machine, buffer, (thrown) => {
      throw thrown;
    });
    const stream = (machine.listener = new EffectStream(() => machine));
    stream.add(this.#recorder, machine.keyspace);
  }

  #isAhead(start: ChangesStart): boolean {
    return 'timeMs' in start ? this.machine.timeMs < start.timeMs : isBefore(this.machine.place, start);
  }
}
