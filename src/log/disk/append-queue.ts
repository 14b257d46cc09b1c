// Writes that the log store has taken, and has not put on disk yet. Appends that wait together become one frame, and
// so share one sync (group commit).
//
// What must hold:
// - Only appends share a frame, and only if their entries follow each other. A frame that is being written takes no more.
// - The entries of every waiting write can be read from here.
import { entryIndex } from '../../base/entry.ts';
import { MiB } from '../../base/limits.ts';
import type { FrameState } from './wal-frame.ts';

/** Size up to which appends share a frame. A frame that does not fit into the rest of a segment leaves that unused. */
const SHARED_BYTES_MAX = 1 * MiB;

export type Done = (error?: Error) => void;

/** Contents of one frame, and those who wait for it. */
export interface Batch {
  readonly kind: 'append' | 'cut' | 'reset';
  readonly entries: Uint8Array[];
  values: ReadonlyMap<string, Uint8Array>;
  /** State of the log once this is written. */
  state: FrameState;
  readonly waiters: Done[];
  bytes: number;
  isBegun: boolean;
}

export function bytesOf(entries: readonly Uint8Array[]): number {
  let bytes = 0;
  for (const entry of entries) bytes += entry.length;
  return bytes;
}

/** Names the write in an error. */
export function describeBatch({ kind, entries: [first], state }: Batch): string {
  if (kind === 'cut') return `compaction up to ${state.base.index}`;
  if (kind === 'reset') return `the reset to a snapshot at ${state.base.index}`;
  return first === undefined ? 'an append' : `the append of entries ${entryIndex(first)} to ${state.lastIndex}`;
}

export class AppendQueue {
  readonly #batches: Batch[] = [];
  #bytes = 0;

  /** Bytes of the entries that wait. */
  get bytes(): number {
    return this.#bytes;
  }

  get all(): readonly Batch[] {
    return this.#batches;
  }

  add(
    kind: Batch['kind'],
    entries: readonly Uint8Array[],
    values: ReadonlyMap<string, Uint8Array>,
    state: FrameState,
    done: Done,
  ): void {
    const bytes = bytesOf(entries);
    this.#bytes += bytes;
    const last = this.#batches.at(-1);
    if (kind !== 'append' || last === undefined || !takes(last, entries, bytes)) {
      this.#batches.push({ kind, entries: entries.slice(), values, state, waiters: [done], bytes, isBegun: false });
      return;
    }
    for (const entry of entries) last.entries.push(entry);
    if (values.size > 0) last.values = new Map([...last.values, ...values]);
    last.state = state;
    last.waiters.push(done);
    last.bytes += bytes;
  }

  /** Returns the oldest batch, to which nothing is added from now on. */
  begin(): Batch | undefined {
    const [first] = this.#batches;
    if (first !== undefined) first.isBegun = true;
    return first;
  }

  /** Removes the oldest batch, which is on disk. */
  end(): void {
    this.#bytes -= this.#batches.shift()!.bytes;
  }

  /** Returns the newest entry with this index, if one waits. */
  entry(index: number): Uint8Array | undefined {
    for (let i = this.#batches.length - 1; i >= 0; i--) {
      const { entries } = this.#batches[i]!;
      const entry = entries.length === 0 ? undefined : entries[index - entryIndex(entries[0]!)];
      if (entry !== undefined) return entry;
    }
    return undefined;
  }
}

function takes(batch: Batch, [first]: readonly Uint8Array[], bytes: number): boolean {
  if (batch.kind !== 'append' || batch.isBegun || batch.bytes + bytes > SHARED_BYTES_MAX) return false;
  return first === undefined || entryIndex(first) === batch.state.lastIndex + 1;
}
