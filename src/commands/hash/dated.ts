// Reads hashes whose fields have deadlines, from Redis 7.4 or Valkey 9 on. Holdfast itself writes Redis's type 24
// (hashes.ts).
import { copyBytes } from '../../base/bytes.ts';
import { StringSpan } from '../../base/string-span.ts';
import type { Database } from '../../store/keyspace/database.ts';
import type { ByteSpan, Handle } from '../../store/keyspace/types.ts';
import {
  type ReadOptions,
  ValueError,
  type ValueInput,
  type ValueOutput,
  type ValueReader,
  VALKEY_TYPE,
} from '../../store/keyspace/value-type.ts';
import { isListpack, Listpack } from '../../store/memory/listpack.ts';
import type { HashBuilder } from './builder.ts';
import type { Hashes } from './hashes.ts';

interface Layout {
  /** The value starts with the earliest deadline, 8 bytes. */
  readonly hasEarliest: boolean;
  /** The value is a listpack of field, value and deadline in turn; 0: no deadline. */
  readonly isPacked: boolean;
  /**
   * Deadline of a field that is not packed. before: length in front of the field, counted from the earliest deadline,
   * plus 1; 0: none. absolute: the time itself, in front of the field. after: 8 bytes behind the value; -1: none.
   */
  readonly deadline: 'before' | 'absolute' | 'after';
}

/** RDB type in Valkey's files. */
export const VALKEY_DATED = 22;

/** Layouts by RDB type. 22 and 23 come from release candidates of Redis 7.4. */
const LAYOUTS: ReadonlyMap<number, Layout> = new Map([
  [22, { hasEarliest: false, isPacked: false, deadline: 'absolute' }],
  [23, { hasEarliest: false, isPacked: true, deadline: 'absolute' }],
  [24, { hasEarliest: true, isPacked: false, deadline: 'before' }],
  [25, { hasEarliest: true, isPacked: true, deadline: 'absolute' }],
  [VALKEY_TYPE | VALKEY_DATED, { hasEarliest: false, isPacked: false, deadline: 'after' }],
]);

/** RDB types that are one listpack, each with the number of bytes before it. */
export const PACKED_DATED_LEADS: ReadonlyArray<readonly [type: number, bytes: number]> = [...LAYOUTS]
  .filter(([, { isPacked }]) => isPacked)
  .map(([type, { hasEarliest }]) => [type, hasEarliest ? 8 : 0]);

const VALKEY_NO_DEADLINE = new Uint8Array(8).fill(0xff);

/** Does what `TypeValues.write` does, for Valkey 9, in a file whose header says VALKEY. */
export function writeForValkey(hashes: Hashes, h: Handle, at: number, output: ValueOutput): number {
  if (at === 0) output.length(hashes.count(h));
  let position = at;
  for (hashes.walk(h, at); hashes.next();) {
    const deadlineMs = hashes.deadline();
    const field = hashes.field();
    output.string(field.bytes, field.start, field.end);
    const value = hashes.value();
    output.string(value.bytes, value.start, value.end);
    if (deadlineMs === 0) output.bytes(VALKEY_NO_DEADLINE, 0, VALKEY_NO_DEADLINE.length);
    else output.uint64(deadlineMs);
    position++;
    if (output.isFull) return position;
  }
  return 0;
}

export const DATED_TYPES: readonly number[] = [...LAYOUTS.keys()];

export const isDated = (rdbType: number): boolean => LAYOUTS.has(rdbType);

const NOT_BEGUN = -1;

export class DatedHashReader implements ValueReader {
  readonly #builder: HashBuilder;
  readonly #nowMs: number;
  readonly #field = new StringSpan();
  readonly #value = new StringSpan();
  readonly #list = new Listpack();
  #db: Database | undefined;
  #key: ByteSpan = this.#field;
  #layout: Layout = LAYOUTS.get(24)!;
  #earliestMs = 0;
  #left = NOT_BEGUN;
  #hasFields = false;

  constructor(builder: HashBuilder, { nowMs }: ReadOptions) {
    this.#builder = builder;
    this.#nowMs = nowMs ?? -Infinity;
  }

  begin(db: Database, key: ByteSpan, rdbType: number): void {
    this.#db = db;
    this.#key = key;
    this.#layout = LAYOUTS.get(rdbType)!;
    this.#left = NOT_BEGUN;
    this.#hasFields = false;
  }

  read(input: ValueInput): boolean {
    if (this.#left === NOT_BEGUN) this.#readHead(input);
    else {
      this.#readField(input);
      this.#left--;
    }
    return this.#left === 0;
  }

  /** Returns 0 if no field was loaded. */
  end(): Handle {
    return this.#hasFields ? this.#builder.end() : 0;
  }

  /** Reads the head, or all of a packed value. */
  #readHead(input: ValueInput): void {
    const { hasEarliest, isPacked } = this.#layout;
    const earliestMs = hasEarliest ? input.int64() : 0;
    if (isPacked) input.listpack(this.#value);
    const count = isPacked ? 0 : input.length();
    const { bytes, start, end } = this.#key;
    this.#key = { bytes: copyBytes(bytes, start, end), start: 0, end: end - start };
    this.#earliestMs = earliestMs;
    this.#left = count;
    if (isPacked) this.#takePacked();
  }

  #readField(input: ValueInput): void {
    const { deadline } = this.#layout;
    const before = deadline === 'after' ? 0 : input.length();
    input.string(this.#field);
    input.string(this.#value);
    const after = deadline === 'after' ? input.int64() : 0;
    const isDatedField = deadline === 'after' ? after !== -1 : before !== 0;
    this.#take(
      this.#field,
      this.#value,
      isDatedField ? { atMs: deadline === 'before' ? before + this.#earliestMs - 1 : before + after } : undefined,
    );
  }

  #takePacked(): void {
    const { bytes, start, end } = this.#value;
    const list = this.#list;
    if (!isListpack(bytes, start, end)) throw new ValueError('a hash in a damaged listpack');
    list.open(bytes, start, end - start);
    if (list.count % 3 !== 0)
      throw new ValueError('a hash in a listpack whose entries are no fields, values and deadlines');
    const entry = (p: number): ByteSpan => {
      list.read(p);
      // Copy: the next number overwrites this one's text.
      return {
        bytes: copyBytes(list.valueBytes, list.valueStart, list.valueEnd),
        start: 0,
        end: list.valueEnd - list.valueStart,
      };
    };
    for (let p = list.first(); p !== 0;) {
      const valueAt = list.next(p);
      const deadlineAt = list.next(valueAt);
      const text = Buffer.from(entry(deadlineAt).bytes).toString('latin1');
      if (!/^\d{1,15}$/.test(text))
        throw new ValueError(`a field with a deadline that is none (${JSON.stringify(text.slice(0, 40))})`);
      this.#take(entry(p), entry(valueAt), text === '0' ? undefined : { atMs: Number(text) });
      p = list.next(deadlineAt);
    }
  }

  #take(field: ByteSpan, value: ByteSpan, deadline: { readonly atMs: number } | undefined): void {
    if (deadline !== undefined && deadline.atMs < this.#nowMs) return;
    if (!this.#hasFields) this.#builder.begin(this.#db!, this.#key, 0);
    this.#hasFields = true;
    if (deadline === undefined) this.#builder.add(field, value);
    else this.#builder.addDated(field, value, deadline.atMs);
  }
}
