// Records that the members agreed to refuse, because no node could apply them. Owns the entries that say so, and
// removes refused records from what the log returns.
//
// Such an entry is of kind `membership`, which the machine skips: JSON {op: 'refuse', index, record, atMs}.
// What must hold:
// - [refusal-settled] A refusal counts once its entry is committed and on this disk, so that no later start of this
//   node misses it. Until then a node that has the entry gives its engine nothing from the record's entry on
//   (poison-records.ts), so there is nothing to undo if the entry is lost.
// - [refused-for-all-readers] From then on every reader of the log (this node's engine, members, observers) gets the
//   entry without the record.
import { isCount } from '../../base/checks.ts';
import { ENTRY_HEADER_BYTES, EntryKind, entryIndex, makeEntry } from '../../base/entry.ts';
import type { LogStore } from '../../base/interfaces/log-store.ts';
import { firstOf, type LogPlace } from '../../base/log-place.ts';
import { effectiveEntry, REFUSALS, refusalsFrom, type PoisonRefusal } from '../../base/poison-refusals.ts';
import { isPlaceOfRecord } from '../../base/record-envelope.ts';
import type { Entry } from '../raft/types.ts';
import { type NamedValue, namedValue } from './named-values.ts';

export function encodeRefusal({ index, record }: LogPlace, atMs: number): Uint8Array {
  return makeEntry(
    EntryKind.membership,
    0,
    1,
    0,
    new TextEncoder().encode(JSON.stringify({ op: 'refuse', index, record, atMs })),
  );
}

function decodeRefusal(entry: Uint8Array): PoisonRefusal | undefined {
  const { op, index, record, atMs } = JSON.parse(
    new TextDecoder().decode(entry.subarray(ENTRY_HEADER_BYTES)),
  ) as Record<string, unknown>;
  return op === 'refuse' && isCount(index) && isPlaceOfRecord(record) && isCount(atMs)
    ? { index, record, atMs, by: entryIndex(entry) }
    : undefined;
}

export class PoisonRefusals {
  /** Refusals whose entry is in the log, committed or not. */
  #list: readonly PoisonRefusal[];
  /**
   * Returns the index up to which entries are committed and on this disk. Replaced once there is a Raft core; earlier,
   * no refused record is read.
   */
  settledIndex: () => number;

  constructor(store: Pick<LogStore, 'meta' | 'hardState'>) {
    this.#list = refusalsFrom(store.meta(REFUSALS));
    this.settledIndex = () => store.hardState.commit;
  }

  get all(): readonly PoisonRefusal[] {
    return this.#list;
  }

  get isEmpty(): boolean {
    return this.#list.length === 0;
  }

  of({ index, record }: LogPlace): PoisonRefusal | undefined {
    return this.#list.find((refusal) => refusal.index === index && refusal.record === record);
  }

  isSettled(place: LogPlace): boolean {
    const refusal = this.of(place);
    return refusal !== undefined && refusal.by <= this.settledIndex();
  }

  /** First refused record whose refusal may still be lost. */
  get unsettled(): PoisonRefusal | undefined {
    if (this.isEmpty) return undefined;
    const settledIndex = this.settledIndex();
    return firstOf(this.#list.filter(({ by }) => by > settledIndex));
  }

  get #settled(): readonly PoisonRefusal[] {
    if (this.isEmpty) return this.#list;
    const settledIndex = this.settledIndex();
    return this.#list.filter(({ by }) => by <= settledIndex);
  }

  /** Returns true when the log returns this entry without some record. */
  has(index: number): boolean {
    return this.#settled.some((refusal) => refusal.index === index);
  }

  /** Returns the entry without its refused records. */
  effective(entry: Entry): Entry {
    const bytes = effectiveEntry(entry.bytes, this.#settled);
    return bytes === entry.bytes ? entry : { ...entry, bytes };
  }

  /**
   * Records refusals among appended entries, which replace all from the first of them on. Forgets those up to `base`,
   * which are no longer read. Returns the values to store.
   */
  appended(entries: readonly Entry[], base: number): readonly NamedValue[] {
    if (this.isEmpty && !entries.some(({ kind }) => kind === EntryKind.membership)) return [];
    const first = entries[0]?.index ?? Infinity;
    const added = entries.flatMap(({ kind, bytes }) =>
      kind === EntryKind.membership ? (decodeRefusal(bytes) ?? []) : [],
    );
    if (added.length === 0 && !this.#list.some(({ by }) => by >= first)) return [];
    return this.#set([...this.#list.filter(({ index, by }) => index > base && by < first), ...added]);
  }

  /** Forgets all refusals when a snapshot replaces the log; returns the values to store with it. */
  reset(): Iterable<NamedValue> {
    return this.isEmpty ? [] : this.#set([]);
  }

  #set(list: readonly PoisonRefusal[]): readonly NamedValue[] {
    this.#list = list;
    return [namedValue(REFUSALS, JSON.stringify(list))];
  }
}
