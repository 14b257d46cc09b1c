// Writes a keyspace as an RDB file of version 10. The caller pulls chunks by `next`. Keys and hash fields are in their
// dense order, so that loading gives the same orders. Packed values are copied, large ones written element by element;
// nothing is compressed. Memory holds a few chunks, or one key, field or member if that is longer.
//
// What must hold: the keyspace is neither changed nor defragmented from the first chunk to the last, unless its keys
// are frozen (frozen-keys.ts).
import type { Database, Handle } from '../keyspace/database.ts';
import type { TableSizes } from '../keyspace/frozen-table.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { Opcode, RDB_HEADER_BYTES, RDB_WRITTEN } from './format.ts';
import { RdbOutput } from './output.ts';
import type { ValueWriter } from './value-writer.ts';

export interface RdbWriteOptions {
  /** Names and values at the head of the file. */
  readonly aux: ReadonlyArray<readonly [string, string]>;
  /** Sources of function libraries, as latin1. */
  readonly functions?: readonly string[];
  /** Names and values of AUX fields behind the last key. They are taken one at a time. */
  readonly lastFields?: Iterator<readonly [string, Uint8Array], void, void>;
  readonly chunkBytes?: number | undefined;
}

/** Keys for a file. */
export interface KeySource {
  /** Databases that have keys. */
  readonly databases: readonly TableSizes[];
  /** Writes a key of `databases[database]`, or the beginning of a large one. Returns true if `more` must follow. */
  begin(database: number, position: number, output: RdbOutput): boolean;
  /** Goes on with that key for about one chunk. Returns true while there is more. */
  more(output: RdbOutput): boolean;
}

/** Returns the keys of databases that do not change while they are written. `onKey` is called before each. */
export function presentKeys(
  keyspace: Keyspace,
  all: readonly Database[] = keyspace.visibleDatabases,
  onKey?: (database: Database, position: number, h: Handle) => void,
): KeySource {
  const databases = all.filter(({ size }) => size > 0);
  let h: Handle = 0;
  let at = 0;
  const more = (output: RdbOutput): boolean => (at = keyspace.values(keyspace.type(h)).write(h, at, output)) !== 0;
  const begin = (database: number, position: number, output: RdbOutput): boolean => {
    keyspace.relieve();
    h = databases[database]!.at(position);
    onKey?.(databases[database]!, position, h);
    putKeyHead(keyspace, output, keyspace.values(keyspace.type(h)).rdbType(h), h);
    return more(output);
  };
  return { databases, begin, more };
}

/** Writes everything before the first database. `header` has RDB_HEADER_BYTES. */
export function putHead(
  output: RdbOutput,
  fields: Pick<RdbWriteOptions, 'aux' | 'functions'>,
  header = RDB_WRITTEN,
): void {
  output.bytes(Buffer.from(header, 'latin1'), 0, RDB_HEADER_BYTES);
  putFields(output, fields);
}

/** Writes AUX fields and function libraries, which may stand anywhere between two keys. */
export function putFields(
  output: RdbOutput,
  { aux, functions = [] }: Pick<RdbWriteOptions, 'aux' | 'functions'>,
): void {
  for (const [name, value] of aux) {
    output.byte(Opcode.aux);
    output.text(name);
    output.text(value);
  }
  for (const source of functions) {
    output.byte(Opcode.functionLibrary);
    output.text(source);
  }
}

export function putDatabase(
  output: RdbOutput,
  number: number,
  { size, volatileSize }: Pick<Database, 'size' | 'volatileSize'>,
): void {
  output.byte(Opcode.selectDb);
  output.length(number);
  output.byte(Opcode.resizeDb);
  output.length(size);
  output.length(volatileSize);
}

/** Writes the value as far as one slice goes. */
export function putKey(keyspace: Keyspace, output: RdbOutput, values: ValueWriter, h: Handle): void {
  putKeyHead(keyspace, output, values.rdbType(h), h);
  values.begin(h);
}

export function putKeyHead(keyspace: Keyspace, output: RdbOutput, rdbType: number, h: Handle): void {
  const expiryMs = keyspace.expiryMs(h);
  if (expiryMs !== -1) {
    output.byte(Opcode.expiryMs);
    output.uint64(expiryMs);
  }
  output.byte(rdbType);
  const key = keyspace.keySpan(h);
  output.string(key.bytes, key.start, key.end);
}

export class RdbWriter {
  keys = 0;
  readonly #source: KeySource;
  readonly #options: RdbWriteOptions;
  readonly #output: RdbOutput;
  /** Current database and position of its next key; -1 before the database's head. */
  #database = 0;
  #position = -1;
  #isInKey = false;
  #begun = false;
  #ended = false;

  constructor(source: KeySource, options: RdbWriteOptions) {
    this.#source = source;
    this.#options = options;
    this.#output = options.chunkBytes === undefined ? new RdbOutput() : RdbOutput.forSlices(options.chunkBytes);
  }

  /** Returns the next chunk, which the caller may keep; undefined after the last. */
  next(): Uint8Array | undefined {
    const { ready } = this.#output;
    if (!this.#begun) this.#writeHead();
    while (ready.length === 0 && !this.#ended) {
      const database = this.#source.databases[this.#database];
      if (this.#isInKey) this.#isInKey = this.#source.more(this.#output);
      else if (database === undefined) this.#writeEnd();
      else this.#writeSome(database);
    }
    return ready.shift();
  }

  *chunks(): Generator<Uint8Array, void, void> {
    for (let chunk = this.next(); chunk !== undefined; chunk = this.next()) yield chunk;
  }

  get bytes(): number {
    return this.#output.written;
  }

  /** Hexadecimal; valid after the last chunk. */
  get checksum(): string {
    return this.#output.checksum;
  }

  #writeHead(): void {
    this.#begun = true;
    putHead(this.#output, this.#options);
  }

  /** Writes the next of the last fields, or ends the file. */
  #writeEnd(): void {
    const field = this.#options.lastFields?.next().value;
    if (field) {
      const [name, value] = field;
      this.#output.byte(Opcode.aux);
      this.#output.text(name);
      return this.#output.string(value, 0, value.length);
    }
    this.#output.byte(Opcode.end);
    this.#output.end();
    this.#ended = true;
  }

  /** Goes on until a chunk is full, a value takes several slices, or the database ends. */
  #writeSome(database: TableSizes): void {
    const output = this.#output;
    if (this.#position < 0) {
      putDatabase(output, database.number, database);
      this.#position = 0;
    }
    while (this.#position < database.size) {
      this.keys++;
      this.#isInKey = this.#source.begin(this.#database, this.#position++, output);
      if (output.isFull || this.#isInKey) return;
    }
    this.#database++;
    this.#position = -1;
  }
}
