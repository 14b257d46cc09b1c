// Keys of a keyspace as they were at one moment, for an RDB file that is written while commands go on. The file has
// them in their dense order, so a key that changes before its turn waits in a spill file.
//
// A spilled key is its bytes as in the RDB file, zeros up to a multiple of ALIGN_BYTES, and a trailer of doubles: the
// length of those bytes, then the key's facts.
//
// What must hold:
// - Keeping a key never throws, and touches nothing that the running command uses: values are read through a second
//   keyspace over the same memory, with cursors of its own.
// - After a failure no more bytes are written.
import { assert, must } from '../../base/assert.ts';
import { errorText, OperationalError } from '../../base/errors.ts';
import type { SpillFile } from '../../base/interfaces/spill-file.ts';
import type { Database, Handle } from '../keyspace/database.ts';
import type { FrozenTable } from '../keyspace/frozen-table.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { COPY_BYTES } from './format.ts';
import { RdbOutput } from './output.ts';
import { type KeySource, putKeyHead } from './writer.ts';

/** Trailers begin at multiples of this, so that 32 bits for each key reach 64 GiB. */
const ALIGN_BYTES = 16;
const PADDING = new Uint8Array(ALIGN_BYTES);
const PAGE_SHIFT = 12;
const PAGE_MASK = (1 << PAGE_SHIFT) - 1;

const aligned = (bytes: number): number => Math.ceil(bytes / ALIGN_BYTES) * ALIGN_BYTES;

/** Numbers about each key that the RDB file has no place for. */
export interface KeyFacts {
  readonly count: number;
  describe(keyspace: Keyspace, h: Handle, facts: Float64Array): void;
  /** Called for every key, in the order of the file. */
  note(database: number, position: number, facts: Float64Array): void;
}

class Table {
  readonly frozen: FrozenTable;
  /** First position that the file has not begun. */
  next = 0;
  /** Places of the spilled keys' trailers by position, in units of ALIGN_BYTES; 0: not spilled. */
  readonly #pages: (Uint32Array | undefined)[];

  constructor(database: Database, keep: (table: Table, position: number, h: Handle) => void) {
    this.frozen = database.freeze((position, h) => keep(this, position, h));
    this.#pages = new Array<Uint32Array | undefined>((database.size >>> PAGE_SHIFT) + 1).fill(undefined);
  }

  trailerAt(position: number): number {
    return (this.#pages[position >>> PAGE_SHIFT]?.[position & PAGE_MASK] ?? 0) * ALIGN_BYTES;
  }

  setTrailerAt(position: number, offset: number): void {
    if (offset / ALIGN_BYTES > 0xffff_ffff) throw new RangeError('more than 64 GiB of data have changed');
    (this.#pages[position >>> PAGE_SHIFT] ??= new Uint32Array(PAGE_MASK + 1))[position & PAGE_MASK] =
      offset / ALIGN_BYTES;
  }

  /** Moves on to the next position. */
  pass(): void {
    if ((++this.next & PAGE_MASK) === 0) this.#pages[(this.next >>> PAGE_SHIFT) - 1] = undefined;
  }
}

export class FrozenKeys {
  readonly visible: KeySource;
  readonly hidden: KeySource;
  readonly #reader: Keyspace;
  readonly #file: SpillFile;
  readonly #keyFacts: KeyFacts;
  readonly #tables = new Map<Database, Table>();
  readonly #spill = new RdbOutput(COPY_BYTES, false);
  readonly #trailer: Float64Array;
  readonly #trailerBytes: Uint8Array;
  readonly #facts: Float64Array;
  readonly #copy = new Uint8Array(COPY_BYTES);
  /** Table that the file has reached. */
  #table: Table | undefined;
  /** Value that is half in the file, or 0, and where it goes on in memory. */
  #half: Handle = 0;
  #halfAt = 0;
  /** Spilled bytes that come next in the file. */
  #from = 0;
  #to = 0;
  /** Value that is half in the spill file, or 0; where it goes on, where it began there, and whose it is. */
  #spilling: Handle = 0;
  #spillingAt = 0;
  #spillingFrom = 0;
  #spillingTable: Table | undefined;
  #spillingPosition = 0;
  #failure: OperationalError | undefined;
  #isClosed = false;

  /** Owns `file` from now on. */
  constructor(keyspace: Keyspace, file: SpillFile, keyFacts: KeyFacts) {
    this.#reader = keyspace.secondReader();
    this.#file = file;
    this.#keyFacts = keyFacts;
    this.#trailer = new Float64Array(aligned(8 * (1 + keyFacts.count)) / 8);
    this.#trailerBytes = new Uint8Array(this.#trailer.buffer);
    this.#facts = this.#trailer.subarray(1);
    this.visible = this.#freeze(keyspace.visibleDatabases);
    this.hidden = this.#freeze(keyspace.hidden.databases);
  }

  #freeze(databases: readonly Database[]): KeySource {
    const filled = databases.filter(({ size }) => size > 0);
    for (const database of filled) this.#tables.set(database, new Table(database, this.#keep));
    const tables = filled.map((database) => this.#tables.get(database)!);
    return {
      databases: tables.map(({ frozen }) => frozen),
      begin: (database, position, output) => this.#begin(tables[database]!, position, output),
      more: (output) => this.#more(output),
    };
  }

  get failure(): OperationalError | undefined {
    return this.#failure;
  }

  get spilledBytes(): number {
    return this.#spill.position;
  }

  /** Must not run during a change. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#spilling = 0;
    for (const { frozen } of this.#tables.values()) frozen.release();
    this.#file.close();
  }

  // Keeping keys.

  readonly #keep = (table: Table, position: number, h: Handle): void => {
    this.#finishSpilling();
    this.#beginSpilling(table, position, h);
    this.#finishSpilling();
  };

  /**
   * Begins to spill a key ahead of its change, if the file still needs it. Nothing should change until `spillSome`
   * returns false: a change finishes the spilling at once.
   */
  spillAhead(database: Database, h: Handle): void {
    const table = this.#tables.get(database);
    if (table === undefined || this.#isClosed || !database.isFrozen) return;
    const position = this.#reader.position(h);
    this.#finishSpilling();
    if (position < table.frozen.size) this.#beginSpilling(table, position, h);
  }

  get isSpilling(): boolean {
    return this.#spilling !== 0;
  }

  #beginSpilling(table: Table, position: number, h: Handle): void {
    const isHalf = h === this.#half;
    if (this.#failure !== undefined || (!isHalf && (position < table.next || table.trailerAt(position) !== 0))) return;
    this.#spilling = h;
    this.#spillingAt = isHalf ? this.#halfAt : 0;
    this.#spillingFrom = this.#spill.position;
    this.#spillingTable = table;
    this.#spillingPosition = position;
  }

  #finishSpilling(): void {
    while (this.spillSome());
  }

  /** Spills about one chunk. Returns true while there is more. */
  spillSome(): boolean {
    const h = this.#spilling;
    if (h === 0) return false;
    try {
      this.#spillingAt = this.#write(h, this.#spillingAt, this.#spill);
      if (this.#spillingAt === 0) this.#endSpilling(h);
      if (this.#spill.isFull) this.#drain();
    } catch (thrown) {
      this.#fail(thrown);
    }
    return this.#spilling !== 0;
  }

  #endSpilling(h: Handle): void {
    const spill = this.#spill;
    const length = spill.position - this.#spillingFrom;
    spill.bytes(PADDING, 0, aligned(length) - length);
    this.#spilling = 0;
    if (h === this.#half) {
      this.#half = 0;
      this.#from = this.#spillingFrom;
      this.#to = this.#from + length;
      return;
    }
    must(this.#spillingTable).setTrailerAt(this.#spillingPosition, spill.position);
    this.#trailer[0] = length;
    this.#keyFacts.describe(this.#reader, h, this.#facts);
    spill.bytes(this.#trailerBytes, 0, this.#trailerBytes.length);
  }

  #drain(): void {
    for (const chunk of this.#spill.ready.splice(0)) this.#file.append(chunk);
  }

  #fail(thrown: unknown): void {
    this.#spilling = 0;
    this.#failure ??= new OperationalError('SNAPSHOT', `its spill file has failed: ${errorText(thrown)}`, {
      cause: thrown,
    });
  }

  // Writing the file.

  #begin(table: Table, position: number, output: RdbOutput): boolean {
    this.#check();
    assert(position === table.next, 'keys are written in their order');
    if (table !== this.#table) this.#table?.frozen.release();
    this.#table = table;
    const trailerAt = table.trailerAt(position);
    table.pass();
    if (trailerAt === 0) {
      this.#half = table.frozen.at(position);
      this.#halfAt = 0;
      this.#keyFacts.describe(this.#reader, this.#half, this.#facts);
    } else {
      this.#read(this.#trailerBytes, trailerAt);
      this.#from = trailerAt - aligned(this.#trailer[0]!);
      this.#to = this.#from + this.#trailer[0]!;
    }
    this.#keyFacts.note(table.frozen.number, position, this.#facts);
    return this.#more(output);
  }

  #more(output: RdbOutput): boolean {
    this.#check();
    if (this.#half !== 0) {
      this.#halfAt = this.#write(this.#half, this.#halfAt, output);
      if (this.#halfAt === 0) this.#half = 0;
      return this.#half !== 0;
    }
    const length = Math.min(COPY_BYTES, this.#to - this.#from);
    this.#read(this.#copy.subarray(0, length), this.#from);
    output.bytes(this.#copy, 0, length);
    this.#from += length;
    return this.#from < this.#to;
  }

  #check(): void {
    assert(!this.#isClosed, 'keys are written before they are released');
    this.#finishSpilling();
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Writes the key from `at` on, as TypeValues.write does its value. */
  #write(h: Handle, at: number, output: RdbOutput): number {
    const reader = this.#reader;
    const values = reader.values(reader.type(h));
    if (at === 0) putKeyHead(reader, output, values.rdbType(h), h);
    return values.write(h, at, output);
  }

  #read(target: Uint8Array, from: number): void {
    try {
      if (from + target.length > this.#spill.written) {
        this.#spill.endChunk();
        this.#drain();
      }
      this.#file.read(target, from);
    } catch (thrown) {
      this.#fail(thrown);
      this.#check();
    }
  }
}
