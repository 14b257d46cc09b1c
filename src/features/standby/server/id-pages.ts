// Sends the ids of HOLDFAST ONCE to a standby: each with its write, and all of them in a full copy.
// src/features/standby/machine/ids.ts receives them.
import type { Machine } from '../../../engine/machine/machine.ts';
import { commandFrame } from '../../../resp/frame.ts';
import { PAGE_BYTES } from '../../../server/links/steps.ts';
import { type SpanPart } from '../../once/machine/ids.ts';
import { onceOf } from '../../once/machine/records.ts';
import type { IdsHead } from '../machine/state.ts';

const idsFrame = (args: ReadonlyArray<string | number | Uint8Array>): Uint8Array =>
  commandFrame(['HOLDFAST', 'STEP', 'IDS', ...args]);

const addFrame = ({ number, entries }: SpanPart): Uint8Array => idsFrame(['ADD', number, entries]);

const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

/** Returns the command for the id that the record which has just been applied has added, if any. */
export function addedIdFrame(machine: Machine): Uint8Array | undefined {
  const { added } = onceOf(machine);
  return added && addFrame(added);
}

/** Returns the ids' part of the head of a page with changes. Its bounds are today's, so they cover any earlier page. */
export function idsHead(machine: Machine): IdsHead | undefined {
  const { ids } = onceOf(machine);
  if (ids.lacksSome) return undefined;
  return { hashKey: hexOf(ids.hashKey), forgottenBeforeMs: ids.forgottenBeforeMs, allBeforeMs: ids.allBeforeMs };
}

/** Copies the ids beside the keys. Ids are only ever appended, so each page goes on where the last one ended. */
export class IdCopy {
  readonly #machine: Machine;
  readonly #examined = new Map<number, number>();
  #hasBegun = false;
  /** True if the last `take` has left no id out. */
  isWhole = true;

  constructor(machine: Machine) {
    this.#machine = machine;
  }

  /** Returns the commands for the next page. */
  take(): Uint8Array[] {
    const once = onceOf(this.#machine);
    const { spans, isAll } = once.ids.entriesIn(undefined, this.#examined, PAGE_BYTES);
    const first = this.#hasBegun ? [] : [idsFrame(['KEY', hexOf(once.ids.hashKey)])];
    this.#hasBegun = true;
    this.isWhole = isAll;
    return [...first, ...spans.map(addFrame)];
  }

  /** Returns the commands that end the copy's last page. */
  end(): Uint8Array[] {
    return this.#hasBegun ? [idsFrame(['WHOLE', onceOf(this.#machine).ids.forgottenBeforeMs])] : [];
  }
}
