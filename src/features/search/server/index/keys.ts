// Keys of an index: gives each an ordinal, and queues those that have changed. Hot: indexes typed arrays directly.
//
// A key's record, in words: hash and position as a Dictionary needs them, the descriptor, the ordinal, the key's length,
// and its bytes. An ordinal's row: the record, the state, the deadline (two words), and the next ordinal in the queue or
// among the free ones.
import { compareWithText } from '../../../../base/byte-writer.ts';
import { latin1Of } from '../../../../base/latin1.ts';
import type { ByteSpan } from '../../../../store/keyspace/types.ts';
import { copyInto } from '../../../../store/memory/bytes.ts';
import { Dictionary, DICTIONARY_WORDS, RECORD_KEY } from '../../../../store/memory/dictionary.ts';
import type { KeyedHash } from '../../../../store/memory/hash.ts';
import { KEY_LENGTH_LONG, KEY_LENGTH_SHIFT, RECORD_HASH } from '../../../../store/memory/linear-hash-table.ts';
import { SEGMENT_SHIFT, UNIT_MASK } from '../../../../store/memory/segments.ts';
import type { Work } from '../pace.ts';
import { FREED_NODES, NO_BYTES, type Ordinal, Rows, type Store } from './store.ts';

const [ORDINAL, LENGTH, KEY] = [3, 4, 5];
const [RECORD, STATE, NEXT] = [0, 1, 4];
const DEADLINE_UNIT = 1;

/**
 * idle: the ordinal is free, or its key is being indexed. found: searches find it. queued: it has changed since it was
 * indexed. refused: a value does not fit its field.
 */
export const State = { idle: 0, found: 1, queued: 2, refused: 3 } as const;
export type State = (typeof State)[keyof typeof State];

export class Keys {
  /** All ordinals are below this. */
  limit = 1;
  readonly #store: Store;
  readonly #hasher: KeyedHash;
  readonly #dictionary: Dictionary;
  readonly #table = new Uint32Array(DICTIONARY_WORDS);
  readonly #rows: Rows;
  readonly #span: ByteSpan = { bytes: NO_BYTES, start: 0, end: 0 };
  #firstFree = 0;
  #firstQueued = 0;
  #lastQueued = 0;

  constructor(store: Store, hasher: KeyedHash) {
    this.#store = store;
    this.#hasher = hasher;
    this.#dictionary = new Dictionary(store.memory);
    this.#rows = new Rows(store);
  }

  /** Memory that stays when keys go. */
  get tableBytes(): number {
    return this.#rows.bytes;
  }

  /** Share of the ordinals that are free again. */
  get vacantShare(): number {
    return (this.limit - 1 - this.#dictionary.size(this.#table, 0)) / this.limit;
  }

  /** Returns 0 for a key that is absent, unless `adds`. */
  ordinalOf({ bytes, start, end }: ByteSpan, adds: boolean): Ordinal {
    const { memory } = this.#store;
    const hash = this.#hasher.hash(bytes, start, end);
    let record = this.#dictionary.find(this.#table, 0, hash, bytes, start, end);
    if (record !== 0) return memory.words[record >>> SEGMENT_SHIFT]![((record & UNIT_MASK) << 1) + ORDINAL]!;
    if (!adds) return 0;
    const ordinal = this.#firstFree || this.limit++;
    this.#rows.make(ordinal);
    this.#firstFree = this.#get(ordinal, NEXT);
    record = memory.allocate(4 * KEY + end - start);
    const words = memory.words[record >>> SEGMENT_SHIFT]!;
    const word = (record & UNIT_MASK) << 1;
    words[word + RECORD_HASH] = hash;
    words[word + RECORD_KEY] = KEY | (Math.min(end - start, KEY_LENGTH_LONG) << KEY_LENGTH_SHIFT);
    words[word + ORDINAL] = ordinal;
    words[word + LENGTH] = end - start;
    copyInto(bytes, start, end, memory.bytes[record >>> SEGMENT_SHIFT]!, 4 * (word + KEY));
    this.#dictionary.insert(this.#table, 0, record);
    this.#set(ordinal, RECORD, record);
    return ordinal;
  }

  /** Frees an idle ordinal. */
  release(ordinal: Ordinal): void {
    const record = this.#get(ordinal, RECORD);
    this.#dictionary.remove(this.#table, 0, record);
    this.#store.memory.free(record);
    this.#set(ordinal, RECORD, 0);
    this.#set(ordinal, NEXT, this.#firstFree);
    this.#firstFree = ordinal;
  }

  /** Returns the key, in an object that the next call reuses. */
  spanOf(ordinal: Ordinal): ByteSpan {
    const { memory } = this.#store;
    const record = this.#get(ordinal, RECORD);
    const word = (record & UNIT_MASK) << 1;
    const span = this.#span;
    span.bytes = memory.bytes[record >>> SEGMENT_SHIFT]!;
    span.start = 4 * (word + KEY);
    span.end = span.start + memory.words[record >>> SEGMENT_SHIFT]![word + LENGTH]!;
    return span;
  }

  /** Returns the key as latin1. */
  nameOf(ordinal: Ordinal): string {
    const { bytes, start, end } = this.spanOf(ordinal);
    return latin1Of(bytes, start, end);
  }

  /** Compares the key with a name in latin1. */
  compare(ordinal: Ordinal, name: string): number {
    const { bytes, start, end } = this.spanOf(ordinal);
    return compareWithText(bytes, start, end, name);
  }

  stateOf(ordinal: Ordinal): State {
    return this.#get(ordinal, STATE) as State;
  }

  setState(ordinal: Ordinal, state: State): void {
    this.#set(ordinal, STATE, state);
  }

  /** Returns the time after which the key must be indexed again, since it or a field expires; 0: never. */
  deadlineOf(ordinal: Ordinal): number {
    const rows = this.#rows;
    rows.open(ordinal);
    return rows.doubles[rows.unit + DEADLINE_UNIT]!;
  }

  setDeadline(ordinal: Ordinal, deadlineMs: number): void {
    const rows = this.#rows;
    rows.open(ordinal);
    rows.doubles[rows.unit + DEADLINE_UNIT] = deadlineMs;
  }

  get hasQueued(): boolean {
    return this.#firstQueued !== 0;
  }

  enqueue(ordinal: Ordinal): void {
    this.setState(ordinal, State.queued);
    this.#set(ordinal, NEXT, 0);
    if (this.#firstQueued === 0) this.#firstQueued = ordinal;
    else this.#set(this.#lastQueued, NEXT, ordinal);
    this.#lastQueued = ordinal;
  }

  /** Returns the oldest queued ordinal, which becomes idle. */
  dequeue(): Ordinal {
    const ordinal = this.#firstQueued;
    this.#firstQueued = this.#get(ordinal, NEXT);
    this.setState(ordinal, State.idle);
    return ordinal;
  }

  *free(): Work {
    const { pace } = this.#store;
    const dictionary = this.#dictionary;
    while (dictionary.size(this.#table, 0) > 0) {
      dictionary.takeLast(this.#table, 0);
      if (pace.spend(2)) yield;
    }
    while (dictionary.freePages(this.#table, 0, FREED_NODES) === 0) if (pace.spend(4 * FREED_NODES)) yield;
    yield* this.#rows.free(RECORD);
  }

  #get(ordinal: Ordinal, word: number): number {
    const first = this.#rows.open(ordinal);
    return this.#rows.words[first + word]!;
  }

  #set(ordinal: Ordinal, word: number, value: number): void {
    const first = this.#rows.open(ordinal);
    this.#rows.words[first + word] = value;
  }
}
