// A dictionary in RDB is a value of RediSearch's module type trietype0. Behind the module's id come these items:
//   the number of suggestions; for each its text, its weight as a double, and its payload; the end
// Text and payload end in a byte 0. Version 2 has one more number for each suggestion, which means nothing in a
// dictionary. It is only read, since every RediSearch reads version 1.
import { ByteWriter } from '../../../base/byte-writer.ts';
import { copyBytes } from '../../../base/bytes.ts';
import { MiB } from '../../../base/limits.ts';
import { StringSpan } from '../../../base/string-span.ts';
import type { Database } from '../../../store/keyspace/database.ts';
import type { ByteSpan, Handle } from '../../../store/keyspace/types.ts';
import { ValueError, type ValueInput, type ValueOutput, type ValueReader } from '../../../store/keyspace/value-type.ts';
import { ModuleItem } from '../../../store/rdb/format.ts';
import { type Dictionary, PAYLOAD_BYTES_MAX, type Suggestion, textIn } from './dictionary.ts';

/** A 64-bit length: the type's name in nine letters of 6 bits, and its version in 10 bits. */
export const MODULE_ID = Uint8Array.of(0x81, 0xb6, 0xb8, 0x9e, 0xb7, 0x2a, 0x5e, 0xd0, 0x01);
export const VERSION_2_MODULE_ID = MODULE_ID.with(-1, 2);

const DAMAGED = 'a dictionary of suggestions that is damaged';

const scratch = new ByteWriter();

function writeTerminated(output: ValueOutput, { bytes, start, end }: ByteSpan): void {
  output.length(ModuleItem.string);
  output.length(end - start + 1);
  output.bytes(bytes, start, end);
  output.byte(0);
}

/** Does what `TypeValues.write` does; `at` counts suggestions. */
export function writeDictionary(dictionary: Dictionary, count: number, at: number, output: ValueOutput): number {
  if (at === 0) {
    output.bytes(MODULE_ID, 0, MODULE_ID.length);
    output.length(ModuleItem.unsigned);
    output.length(count);
  }
  let next = at;
  for (const { text, weight, payload } of dictionary.from(at)) {
    scratch.clear().latin1(text);
    writeTerminated(output, { bytes: scratch.bytes, start: 0, end: text.length });
    output.length(ModuleItem.double);
    output.double(weight);
    writeTerminated(output, payload);
    if (++next < count && output.isFull) return next;
  }
  output.length(ModuleItem.end);
  return 0;
}

/** Returns the input, which is at the value of an item of this kind. */
function item(input: ValueInput, kind: number): ValueInput {
  if (input.length() !== kind) throw new ValueError(DAMAGED);
  return input;
}

interface Receiver {
  putAll(db: Database, key: ByteSpan, h: Handle, suggestions: readonly Suggestion[]): Handle;
}

/** Reads a dictionary from behind its module's id, one suggestion at a time. */
export class DictionaryReader implements ValueReader {
  readonly #receiver: Receiver;
  readonly #string = new StringSpan();
  #place: { readonly db: Database; readonly key: ByteSpan } | undefined;
  #isVersion2 = false;
  /** Suggestions still to come; −1 before their number. */
  #left = -1;
  #handle: Handle = 0;

  constructor(receiver: Receiver) {
    this.#receiver = receiver;
  }

  begin(db: Database, { bytes, start, end }: ByteSpan, _rdbType: number, moduleId?: Uint8Array): void {
    this.#place = { db, key: { bytes: copyBytes(bytes, start, end), start: 0, end: end - start } };
    this.#isVersion2 = moduleId === VERSION_2_MODULE_ID;
    this.#left = -1;
    this.#handle = 0;
  }

  read(input: ValueInput): boolean {
    const isOver = this.#left === 0;
    if (isOver) item(input, ModuleItem.end);
    else if (this.#left < 0) this.#left = item(input, ModuleItem.unsigned).length();
    else this.#readSuggestion(input);
    return isOver;
  }

  #readSuggestion(input: ValueInput): void {
    const text = textIn(this.#terminated(input));
    const weight = item(input, ModuleItem.double).double();
    const payload = this.#terminated(input);
    if (this.#isVersion2) item(input, ModuleItem.unsigned).length();
    if (text === undefined || Number.isNaN(weight)) throw new ValueError(DAMAGED);
    if (payload.end - payload.start > PAYLOAD_BYTES_MAX)
      throw new ValueError(`a suggestion with a payload of more than ${PAYLOAD_BYTES_MAX / MiB} MiB`);
    const { db, key } = this.#place!;
    this.#handle = this.#receiver.putAll(db, key, this.#handle, [{ text, weight, payload }]);
    this.#left--;
  }

  #terminated(input: ValueInput): ByteSpan {
    item(input, ModuleItem.string).string(this.#string);
    const { bytes, start, end } = this.#string;
    if (end === start) throw new ValueError(DAMAGED);
    return { bytes, start, end: end - 1 };
  }

  end(): Handle {
    return this.#handle;
  }
}
