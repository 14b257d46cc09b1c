// Reads the compact hashes of Redis 8.10 from RDB files: hashes with the same fields share a template, which has the
// fields' names and stands once, at the head of the file. The hash has the template's number and its values, in the
// order of the fields: in a listpack, or one by one.
import { copyBytes } from '../../base/bytes.ts';
import { StringSpan } from '../../base/string-span.ts';
import type { Database } from '../../store/keyspace/database.ts';
import type { ByteSpan, Handle } from '../../store/keyspace/types.ts';
import { type ReadOptions, ValueError, type ValueInput, type ValueReader } from '../../store/keyspace/value-type.ts';
import { isListpack, Listpack } from '../../store/memory/listpack.ts';
import { HashBuilder } from './builder.ts';
import type { Hashes } from './hashes.ts';

const PACKED = 30;
const ONE_BY_ONE = 32;
export const TEMPLATE_TYPES: readonly number[] = [PACKED, ONE_BY_ONE];

export class TemplateHashReader implements ValueReader {
  readonly #builder: HashBuilder;
  readonly #templates: NonNullable<ReadOptions['templates']>;
  readonly #value = new StringSpan();
  readonly #list = new Listpack();
  #db: Database | undefined;
  #key: ByteSpan = this.#value;
  #isPacked = false;
  #fields: readonly ByteSpan[] = [];
  /** Number of values read; -1 before the head. */
  #done = -1;

  constructor(hashes: Hashes, options: ReadOptions) {
    // There is no such form here that could be kept.
    this.#builder = new HashBuilder(hashes, { ...options, isExact: false });
    this.#templates = options.templates ?? new Map();
  }

  begin(db: Database, key: ByteSpan, rdbType: number): void {
    this.#db = db;
    this.#key = key;
    this.#isPacked = rdbType === PACKED;
    this.#done = -1;
  }

  read(input: ValueInput): boolean {
    if (this.#isPacked) {
      input.listpack(this.#value);
      this.#takePacked(this.#value);
      return true;
    }
    if (this.#done === -1) {
      this.#beginFields(input.length());
      this.#done = 0;
    } else {
      input.string(this.#value);
      this.#builder.add(this.#fields[this.#done]!, this.#value);
      this.#done++;
    }
    return this.#done === this.#fields.length;
  }

  end(): Handle {
    return this.#builder.end();
  }

  #beginFields(template: number): void {
    const fields = this.#templates.get(template);
    if (fields === undefined)
      throw new ValueError(`a hash whose fields are those of template ${template}, which is not in the file`);
    this.#fields = fields;
    this.#builder.begin(this.#db!, this.#key, fields.length);
  }

  #takePacked({ bytes, start, end }: ByteSpan): void {
    const list = this.#list;
    if (!isListpack(bytes, start, end)) throw new ValueError('a hash in a damaged listpack');
    list.open(bytes, start, end - start);
    let p = list.first();
    if (p === 0 || !list.isInteger(p)) throw new ValueError('a hash in a listpack that names no template');
    list.read(p);
    this.#beginFields(
      Number(Buffer.from(copyBytes(list.valueBytes, list.valueStart, list.valueEnd)).toString('latin1')),
    );
    if (list.count !== this.#fields.length + 1)
      throw new ValueError(`a hash with ${list.count - 1} values for ${this.#fields.length} fields`);
    for (const field of this.#fields) {
      p = list.next(p);
      list.read(p);
      this.#builder.add(field, { bytes: list.valueBytes, start: list.valueStart, end: list.valueEnd });
    }
  }
}
