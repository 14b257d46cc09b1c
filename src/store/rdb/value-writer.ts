// Writes a value in RDB form, without type and key. Large values are written in slices, so that only a few chunks
// are in memory.
import type { Handle } from '../keyspace/database.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { RdbForm } from '../keyspace/value-type.ts';
import type { RdbOutput } from './output.ts';

export class ValueWriter {
  readonly #keyspace: Keyspace;
  readonly #output: RdbOutput;
  readonly #form: RdbForm;
  /** Value that is being written in slices, or 0, and its bytes or elements written so far. */
  #value: Handle = 0;
  #at = 0;

  constructor(keyspace: Keyspace, output: RdbOutput, form: RdbForm = 'stored') {
    this.#form = form;
    this.#keyspace = keyspace;
    this.#output = output;
  }

  rdbType(h: Handle): number {
    return this.#keyspace.values(this.#keyspace.type(h)).rdbType(h, this.#form);
  }

  /** Writes the value, or the beginning of a large one. Call `more` until it `isDone`. */
  begin(h: Handle): void {
    this.#write(h, 0);
  }

  get isDone(): boolean {
    return this.#value === 0;
  }

  /** Goes on until a chunk is full or the value ends. */
  more(): void {
    this.#write(this.#value, this.#at);
  }

  #write(h: Handle, at: number): void {
    this.#at = this.#keyspace.values(this.#keyspace.type(h)).write(h, at, this.#output, this.#form);
    this.#value = this.#at === 0 ? 0 : h;
  }
}
