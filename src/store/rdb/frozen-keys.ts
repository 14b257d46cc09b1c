// Keys of a keyspace as they were at one moment, for an RDB file that is written while commands go on. The file has
// them in their dense order, so a key may change before its turn. A small one then waits in a spill file, and a large
// one is pinned (src/store/keyspace/pins.ts), as it also is while the file is in the middle of it. A cold one is
// not read before its turn: a copy of its record keeps its place on the tier, or a pin if only some blocks are cold.
//
// A spilled key is its bytes as in the RDB file, and then a trailer of doubles: the length of those bytes, and the key's
// facts.
//
// What must hold:
// - Keeping a key never throws, and touches nothing that the running command uses: values are read through a second
//   keyspace over the same memory, with cursors of its own.
// - After a failure no more bytes are written.
import { assert } from '../../base/assert.ts';
import type { OperationalError } from '../../base/errors.ts';
import type { SpillFile } from '../../base/interfaces/spill-file.ts';
import { MiB } from '../../base/limits.ts';
import type { Database, Handle } from '../keyspace/database.ts';
import type { FrozenTable } from '../keyspace/frozen-table.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { Pin, Pins } from '../keyspace/pins.ts';
import { type BlockStore, PLACE_BYTES } from '../memory/kept-blocks.ts';
import type { ColdValues } from '../tier/cold-values.ts';
import type { Stub } from '../tier/stubs.ts';
import { COPY_BYTES } from './format.ts';
import type { RdbOutput } from './output.ts';
import { aligned, Spill } from './spill.ts';
import { type KeySource, putKeyHead } from './writer.ts';

const PAGE_SHIFT = 12;
const PAGE_MASK = (1 << PAGE_SHIFT) - 1;
/** Most cold bytes, and most keys, that are fetched ahead at once. */
const AHEAD_BYTES_MAX = 2 * MiB;
const AHEAD_KEYS_MAX = 4096;

/** Numbers by position, in pages that exist only while they have any; 0: none. */
class SparseNumbers {
  readonly #pages: (Uint32Array | undefined)[];

  constructor(size: number) {
    this.#pages = new Array<Uint32Array | undefined>((size >>> PAGE_SHIFT) + 1).fill(undefined);
  }

  at(position: number): number {
    return this.#pages[position >>> PAGE_SHIFT]?.[position & PAGE_MASK] ?? 0;
  }

  set(position: number, number: number): void {
    (this.#pages[position >>> PAGE_SHIFT] ??= new Uint32Array(PAGE_MASK + 1))[position & PAGE_MASK] = number;
  }

  /** Forgets the page that ends before this position, if one does. */
  dropBefore(position: number): void {
    if ((position & PAGE_MASK) === 0) this.#pages[(position >>> PAGE_SHIFT) - 1] = undefined;
  }

  /** Calls `visit` with each number from this position on. */
  forEachFrom(from: number, visit: (number: number) => void): void {
    for (const [page, numbers] of this.#pages.entries())
      numbers?.forEach((number, i) => number !== 0 && (page << PAGE_SHIFT) + i >= from && visit(number));
  }
}

/** Cold values that are fetched together. Hot blocks among them count too, which bounds the time of the search. */
class Batch {
  readonly stubs: Stub[] = [];
  #roomBytes: number;

  constructor(bytesMax: number) {
    this.#roomBytes = bytesMax;
  }

  get hasRoom(): boolean {
    return this.#roomBytes > 0;
  }

  /** Returns `hasRoom`. */
  readonly add = (stub: Stub, bytes: number): boolean => {
    if (stub !== 0) this.stubs.push(stub);
    this.#roomBytes -= bytes;
    return this.hasRoom;
  };
}

const lastQuarter = (from: number, to: number): number => to - ((to - from) >>> 2);

/** Numbers about each key that the RDB file has no place for. */
export interface KeyFacts {
  readonly count: number;
  describe(keyspace: Keyspace, h: Handle, facts: Float64Array): void;
  /** Called for every key, in the order of the file. */
  note(database: number, position: number, facts: Float64Array): void;
}

interface PinnedEntry {
  readonly pin: Pin;
  readonly facts: Float64Array;
}

class Table {
  readonly frozen: FrozenTable;
  /** First position that the file has not begun. */
  next = 0;
  readonly pinned = new Map<number, PinnedEntry>();
  /** Places of the spilled keys' trailers, in units of PLACE_BYTES. */
  readonly trailers: SparseNumbers;
  /** Records of the cold keys that have changed (`Pins.holdCold`). */
  readonly held: SparseNumbers;
  /** Position from which cold values must be fetched again. */
  fetchAt = 0;

  constructor(database: Database, keep: (table: Table, position: number, h: Handle) => void) {
    this.frozen = database.freeze((position, h) => keep(this, position, h));
    this.trailers = new SparseNumbers(database.size);
    this.held = new SparseNumbers(database.size);
  }

  /** True if the file needs the key that is at this position now. */
  needs(position: number): boolean {
    const isKept = this.trailers.at(position) !== 0 || this.held.at(position) !== 0 || this.pinned.has(position);
    return position >= this.next && !isKept;
  }

  /** Moves on to the next position. */
  pass(): void {
    this.pinned.delete(this.next);
    this.trailers.dropBefore(++this.next);
    this.held.dropBefore(this.next);
  }
}

export class FrozenKeys {
  readonly visible: KeySource;
  readonly hidden: KeySource;
  readonly #keyspace: Keyspace;
  readonly #reader: Keyspace;
  readonly #pins: Pins;
  readonly #spill: Spill;
  readonly #kept: BlockStore;
  readonly #keyFacts: KeyFacts;
  readonly #tables: Table[] = [];
  readonly #trailer: Float64Array;
  readonly #trailerBytes: Uint8Array;
  readonly #facts: Float64Array;
  readonly #copy = new Uint8Array(COPY_BYTES);
  /** Table that the file has reached. */
  #table: Table | undefined;
  /** Pin of the key that is half in the file, and where its value goes on. */
  #pin: Pin | undefined;
  #at = 0;
  /** `#at` from which that value's blocks must be fetched again. */
  #fetchBlocksAt = 0;
  /** Spilled bytes that come next in the file. */
  #from = 0;
  #to = 0;
  #isClosed = false;

  /** Owns `file` from now on. */
  constructor(keyspace: Keyspace, file: SpillFile, keyFacts: KeyFacts) {
    this.#keyspace = keyspace;
    this.#reader = keyspace.secondReader();
    this.#pins = keyspace.pins;
    this.#spill = new Spill(file);
    this.#kept = keyspace.pins.keptIn(this.#spill);
    this.#keyFacts = keyFacts;
    this.#trailer = new Float64Array(1 + keyFacts.count);
    this.#trailerBytes = new Uint8Array(this.#trailer.buffer);
    this.#facts = this.#trailer.subarray(1);
    this.visible = this.#freeze(keyspace.visibleDatabases);
    this.hidden = this.#freeze(keyspace.hidden.databases);
  }

  #freeze(databases: readonly Database[]): KeySource {
    const tables = databases.filter(({ size }) => size > 0).map((database) => new Table(database, this.#keep));
    for (const table of tables) this.#tables.push(table);
    return {
      databases: tables.map(({ frozen }) => frozen),
      begin: (database, position, output) => this.#begin(tables[database]!, position, output),
      more: (output) => this.#more(output),
    };
  }

  get failure(): OperationalError | undefined {
    return this.#spill.failure;
  }

  get spilledBytes(): number {
    return this.#spill.bytes;
  }

  /** Must not run during a change. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#pin?.release();
    for (const { pinned } of this.#tables) for (const { pin } of pinned.values()) pin.release();
    for (const { held, next } of this.#tables) held.forEachFrom(next, (h) => this.#pins.releaseCold(h));
    for (const { frozen } of this.#tables) frozen.release();
    this.#spill.close();
  }

  // Fetching ahead. The writer asks only between two chunks, so it must not come near the end of what is fetched: the
  // next batch follows when a quarter of the last is left.

  /** Fetches the cold values that the file needs next. Returns true if the writer should wait for `done`. */
  fetchAhead(done: () => void): boolean {
    const { cold } = this.#keyspace;
    if (cold === undefined || this.failure !== undefined) return false;
    const batch = new Batch(Math.min(AHEAD_BYTES_MAX, cold.passingBytesMax / 2));
    if (!this.#addPinnedBlocks(batch)) this.#addNextKeys(batch, cold);
    return cold.fetch(batch.stubs, done);
  }

  /** Returns false unless the file is in a value that has further blocks to fetch, now or later. */
  #addPinnedBlocks(batch: Batch): boolean {
    const [pin, at] = [this.#pin, this.#at];
    if (pin === undefined || at === 0 || this.#fetchBlocksAt === Infinity) return false;
    if (at < this.#fetchBlocksAt) return true;
    // No key begins for a long time, so nothing else drops the copies of the blocks that are written.
    this.#keyspace.relieve();
    const end = pin.read((h) => this.#addBlocks(h, at, batch)) ?? Infinity;
    this.#fetchBlocksAt = end === Infinity ? end : lastQuarter(at, end);
    // These blocks may displace what was fetched for the next keys.
    if (batch.stubs.length > 0) this.#table!.fetchAt = 0;
    return end !== Infinity;
  }

  #addNextKeys(batch: Batch, cold: ColdValues): void {
    const table = this.#tables.find(({ frozen, next }) => next < frozen.size);
    if (table === undefined || table.next < table.fetchAt) return;
    const end = Math.min(table.frozen.size, table.next + AHEAD_KEYS_MAX);
    let position = table.next;
    for (; position < end && batch.hasRoom; position++) {
      const h = table.needs(position) ? table.frozen.at(position) : table.held.at(position);
      const stub = h === 0 ? 0 : this.#keyspace.missingStub(h);
      if (stub !== 0) batch.add(stub, cold.lengthOf(stub));
      else if (h !== 0) this.#addBlocks(h, 0, batch);
      else table.pinned.get(position)?.pin.read((old) => this.#addBlocks(old, 0, batch));
    }
    // The last key may have blocks that found no room.
    table.fetchAt = Math.max(table.next + 1, Math.min(position - 1, lastQuarter(table.next, position)));
  }

  #addBlocks(h: Handle, at: number, batch: Batch): number | undefined {
    return this.#reader.values(this.#reader.type(h)).visitBlocks?.(h, at, batch.add);
  }

  // Keeping keys.

  readonly #keep = (table: Table, position: number, h: Handle): void => {
    if (this.failure !== undefined || !table.needs(position)) return;
    if (this.#reader.isCold(h)) return table.held.set(position, this.#pins.holdCold(h));
    this.#keyFacts.describe(this.#reader, h, this.#facts);
    if (this.#pins.isLarge(h) || this.#hasColdBlocks(h)) {
      table.pinned.set(position, { pin: this.#pins.pin(h, this.#kept), facts: this.#facts.slice() });
      return;
    }
    let at = 0;
    this.#trailer[0] = this.#spill.append((output) => (at = this.#write(h, at, output)) !== 0);
    table.trailers.set(position, this.#spill.put(this.#trailerBytes, 0, this.#trailerBytes.length));
  };

  #hasColdBlocks(h: Handle): boolean {
    if (this.#keyspace.cold === undefined) return false;
    const end = this.#reader.values(this.#reader.type(h)).visitBlocks?.(h, 0, (stub) => stub === 0);
    return end !== undefined && end !== Infinity;
  }

  // Writing the file.

  #begin(table: Table, position: number, output: RdbOutput): boolean {
    this.#check();
    assert(position === table.next, 'keys are written in their order');
    if (table !== this.#table) this.#table?.frozen.release();
    this.#table = table;
    this.#keyspace.relieve();
    const pinned = table.pinned.size === 0 ? undefined : table.pinned.get(position);
    const trailerAt = table.trailers.at(position) * PLACE_BYTES;
    const held = table.held.at(position);
    table.pass();
    if (held !== 0) this.#pin = this.#pins.pinHeld(held);
    const h = held !== 0 ? held : pinned === undefined && trailerAt === 0 ? table.frozen.at(position) : 0;
    if (h !== 0) this.#keyFacts.describe(this.#reader, h, this.#facts);
    else if (pinned === undefined) this.#findSpilled(trailerAt);
    this.#keyFacts.note(table.frozen.number, position, pinned?.facts ?? this.#facts);
    if (held !== 0) return this.#more(output);
    if (h !== 0 && !this.#pins.isLarge(h)) {
      for (let at = this.#write(h, 0, output); at !== 0;) at = this.#write(h, at, output);
      return false;
    }
    this.#pin = h === 0 ? pinned?.pin : this.#pins.pin(h, this.#kept);
    return this.#more(output);
  }

  #findSpilled(trailerAt: number): void {
    this.#spill.read(this.#trailerBytes, trailerAt);
    this.#from = trailerAt - aligned(this.#trailer[0]!);
    this.#to = this.#from + this.#trailer[0]!;
  }

  #more(output: RdbOutput): boolean {
    this.#check();
    return this.#pin === undefined ? this.#copySpilled(output) : this.#writePinned(this.#pin, output);
  }

  #copySpilled(output: RdbOutput): boolean {
    const length = Math.min(COPY_BYTES, this.#to - this.#from);
    this.#spill.read(this.#copy.subarray(0, length), this.#from);
    output.bytes(this.#copy, 0, length);
    this.#from += length;
    return this.#from < this.#to;
  }

  #writePinned(pin: Pin, output: RdbOutput): boolean {
    this.#at = pin.read((h) => this.#write(h, this.#at, output));
    if (this.#at !== 0) return true;
    pin.release();
    this.#pin = undefined;
    this.#fetchBlocksAt = 0;
    return false;
  }

  #check(): void {
    assert(!this.#isClosed, 'keys are written before they are released');
    this.#spill.check();
  }

  /** Writes the key from `at` on, as TypeValues.write does its value. */
  #write(h: Handle, at: number, output: RdbOutput): number {
    const reader = this.#reader;
    const values = reader.values(reader.type(h));
    if (at === 0) putKeyHead(reader, output, values.rdbType(h), h);
    return values.write(h, at, output);
  }
}
