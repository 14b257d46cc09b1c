// Keys of a keyspace as they were at one moment, for an RDB file that is written while commands go on. The file has
// them in their dense order, so a key may change before its turn. A small one then waits in a spill file, and a large
// one is pinned (src/store/keyspace/pins.ts), as it also is while the file is in the middle of it.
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
import type { Database, Handle } from '../keyspace/database.ts';
import type { FrozenTable } from '../keyspace/frozen-table.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { Pin, Pins } from '../keyspace/pins.ts';
import { type KeptBlocks, PLACE_BYTES } from '../memory/kept-blocks.ts';
import { COPY_BYTES } from './format.ts';
import type { RdbOutput } from './output.ts';
import { aligned, Spill } from './spill.ts';
import { type KeySource, putKeyHead } from './writer.ts';

const PAGE_SHIFT = 12;
const PAGE_MASK = (1 << PAGE_SHIFT) - 1;

/** Numbers about each key that the RDB file has no place for. */
export interface KeyFacts {
  readonly count: number;
  describe(keyspace: Keyspace, h: Handle, facts: Float64Array): void;
  /** Called for every key, in the order of the file. */
  note(database: number, position: number, facts: Float64Array): void;
}

interface PinnedKey {
  readonly pin: Pin;
  readonly facts: Float64Array;
}

class Table {
  readonly frozen: FrozenTable;
  /** First position that the file has not begun. */
  next = 0;
  readonly pinned = new Map<number, PinnedKey>();
  /** Places of the spilled keys' trailers by position, in units of PLACE_BYTES; 0: not spilled. */
  readonly #pages: (Uint32Array | undefined)[];

  constructor(database: Database, keep: (table: Table, position: number, h: Handle) => void) {
    this.frozen = database.freeze((position, h) => keep(this, position, h));
    this.#pages = new Array<Uint32Array | undefined>((database.size >>> PAGE_SHIFT) + 1).fill(undefined);
  }

  /** True if the file needs the key that is at this position now. */
  needs(position: number): boolean {
    return position >= this.next && this.trailerAt(position) === 0 && !this.pinned.has(position);
  }

  trailerAt(position: number): number {
    return (this.#pages[position >>> PAGE_SHIFT]?.[position & PAGE_MASK] ?? 0) * PLACE_BYTES;
  }

  setTrailerAt(position: number, place: number): void {
    (this.#pages[position >>> PAGE_SHIFT] ??= new Uint32Array(PAGE_MASK + 1))[position & PAGE_MASK] = place;
  }

  /** Moves on to the next position. */
  pass(): void {
    this.pinned.delete(this.next);
    if ((++this.next & PAGE_MASK) === 0) this.#pages[(this.next >>> PAGE_SHIFT) - 1] = undefined;
  }
}

export class FrozenKeys {
  readonly visible: KeySource;
  readonly hidden: KeySource;
  readonly #reader: Keyspace;
  readonly #pins: Pins;
  readonly #spill: Spill;
  readonly #kept: KeptBlocks;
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
  /** Spilled bytes that come next in the file. */
  #from = 0;
  #to = 0;
  #isClosed = false;

  /** Owns `file` from now on. */
  constructor(keyspace: Keyspace, file: SpillFile, keyFacts: KeyFacts) {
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
    for (const { frozen } of this.#tables) frozen.release();
    this.#spill.close();
  }

  // Keeping keys.

  readonly #keep = (table: Table, position: number, h: Handle): void => {
    if (this.failure !== undefined || !table.needs(position)) return;
    this.#keyFacts.describe(this.#reader, h, this.#facts);
    if (this.#pins.isLarge(h)) {
      table.pinned.set(position, { pin: this.#pins.pin(h, this.#kept), facts: this.#facts.slice() });
      return;
    }
    let at = 0;
    this.#trailer[0] = this.#spill.append((output) => (at = this.#write(h, at, output)) !== 0);
    table.setTrailerAt(position, this.#spill.put(this.#trailerBytes, 0, this.#trailerBytes.length));
  };

  // Writing the file.

  #begin(table: Table, position: number, output: RdbOutput): boolean {
    this.#check();
    assert(position === table.next, 'keys are written in their order');
    if (table !== this.#table) this.#table?.frozen.release();
    this.#table = table;
    const pinned = table.pinned.size === 0 ? undefined : table.pinned.get(position);
    const trailerAt = table.trailerAt(position);
    table.pass();
    const h = pinned === undefined && trailerAt === 0 ? table.frozen.at(position) : 0;
    if (h !== 0) this.#keyFacts.describe(this.#reader, h, this.#facts);
    else if (pinned === undefined) this.#findSpilled(trailerAt);
    this.#keyFacts.note(table.frozen.number, position, pinned?.facts ?? this.#facts);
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
