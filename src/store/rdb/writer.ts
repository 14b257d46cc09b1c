// Writes a keyspace as an RDB file of version 10. The caller pulls chunks by `next`. Keys and hash fields are in their
// dense order, so that loading gives the same orders. Packed values are copied, large ones written element by element;
// nothing is compressed. Memory holds one or two chunks, or one key, field or member if that is longer.
//
// What must hold: the keyspace is neither changed nor defragmented from the first chunk to the last.
import type { Database, Handle } from '../keyspace/database.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { Opcode, RDB_HEADER_BYTES, RDB_WRITTEN } from './format.ts';
import { RdbOutput } from './output.ts';
import { ValueWriter } from './value-writer.ts';

export interface RdbWriteOptions {
  /** Names and values at the head of the file. */
  readonly aux: ReadonlyArray<readonly [string, string]>;
  /** Sources of function libraries, as latin1. */
  readonly functions?: readonly string[];
  /** Called for every key with its position in the dense order. */
  readonly onKey?: (database: Database, position: number, h: Handle) => void;
  /** Default: the visible ones. */
  readonly databases?: readonly Database[];
  /** Names and values of AUX fields behind the last key. They are taken one at a time. */
  readonly lastFields?: Iterator<readonly [string, Uint8Array], void, void>;
}

/** Writes everything before the first database. `header` has RDB_HEADER_BYTES. */
export function putHead(
  output: RdbOutput,
  { aux, functions = [] }: Pick<RdbWriteOptions, 'aux' | 'functions'>,
  header = RDB_WRITTEN,
): void {
  output.bytes(Buffer.from(header, 'latin1'), 0, RDB_HEADER_BYTES);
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

/** Writes the value as far as one step goes. */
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
  readonly #keyspace: Keyspace;
  readonly #databases: readonly Database[];
  readonly #options: RdbWriteOptions;
  readonly #output = new RdbOutput();
  readonly #values: ValueWriter;
  /** Current database and position of its next key; -1 before the database's head. */
  #database = 0;
  #position = -1;
  #begun = false;
  #ended = false;

  constructor(keyspace: Keyspace, options: RdbWriteOptions) {
    this.#keyspace = keyspace;
    this.#databases = options.databases ?? keyspace.visibleDatabases;
    this.#options = options;
    this.#values = new ValueWriter(keyspace, this.#output);
  }

  /** Returns the next chunk, which the caller may keep; undefined after the last. */
  next(): Uint8Array | undefined {
    const { ready } = this.#output;
    if (!this.#begun) this.#writeHead();
    while (ready.length === 0 && !this.#ended) {
      if (!this.#values.isDone) this.#values.more();
      else if (this.#database === this.#databases.length) this.#writeEnd();
      else this.#writeSome(this.#databases[this.#database]!);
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

  /** Goes on until a chunk is full, a value takes several steps, or the database ends. */
  #writeSome(database: Database): void {
    const output = this.#output;
    if (this.#position < 0) {
      if (database.size > 0) putDatabase(output, database.number, database);
      this.#position = 0;
    }
    while (this.#position < database.size) {
      this.#writeKey(database, this.#position++);
      if (output.isFull || !this.#values.isDone) return;
    }
    this.#database++;
    this.#position = -1;
  }

  #writeKey(database: Database, position: number): void {
    const h = database.at(position);
    this.keys++;
    this.#options.onKey?.(database, position, h);
    putKey(this.#keyspace, this.#output, this.#values, h);
  }
}
