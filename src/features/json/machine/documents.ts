// The type of JSON documents. A document is one packed value (packed.ts).
//
// In RDB it is a value of the module type ReJSON-RL in version 3, as RedisJSON 2 and Valkey's module write it: after the
// module's id, one string with the JSON text, and the item that ends a module's value. Version 4, of Redis 8.8, has
// CBOR in that string (cbor.ts). It is only read, since all servers read version 3.
import { ByteWriter } from '../../../base/byte-writer.ts';
import { copyBytes } from '../../../base/bytes.ts';
import { MiB } from '../../../base/limits.ts';
import { StringSpan } from '../../../base/string-span.ts';
import type { Database } from '../../../store/keyspace/database.ts';
import type { KeyspaceContext } from '../../../store/keyspace/keyspace-context.ts';
import type { Keyspace } from '../../../store/keyspace/keyspace.ts';
import type { Records } from '../../../store/keyspace/record.ts';
import { type ByteSpan, Encoding, encodingName, extendedType, type Handle } from '../../../store/keyspace/types.ts';
import {
  type TypeValues,
  type ValueDigest,
  ValueError,
  type ValueInput,
  type ValueOutput,
  type ValueReader,
  type ValueTypeDefinition,
} from '../../../store/keyspace/value-type.ts';
import type { KeyedHash } from '../../../store/memory/hash.ts';
import { ModuleItem, RdbType } from '../../../store/rdb/format.ts';
import { printCbor } from './cbor.ts';
import { JsonError, JsonErrors } from './errors.ts';
import { UNMETERED } from './meter.ts';
import { DOCUMENT_BYTES_MAX, type Value } from './packed.ts';
import { Parser } from './parse.ts';
import { printPart, TEXT_BYTES_PER_BYTE, textBytesOf } from './print-parts.ts';
import { Printer, TEXT_BYTES_MAX } from './print.ts';

export const JSON_TYPE = extendedType(0);

/** A 64-bit length: the type's name in nine letters of 6 bits, and its version in 10 bits. */
const MODULE_ID = Uint8Array.of(0x81, 0x45, 0xe2, 0x52, 0x38, 0xdf, 0x91, 0x2c, 0x03);
const CBOR_MODULE_ID = MODULE_ID.with(-1, 4);
/** Packed bytes that one slice writes. Not fewer, since each slice skips the elements before its part again. */
const PART_BYTES = MiB;

export class Documents implements TypeValues {
  readonly partsOfElement = 1;
  /** DUMP prints the document, which takes far longer than a copy. */
  readonly bytesPerStep = 1;
  readonly addedBy = undefined;
  readonly hasher: KeyedHash;
  readonly parser: Parser;
  readonly #records: Records;
  readonly #text = new ByteWriter();

  constructor({ hasher, records }: KeyspaceContext) {
    this.#records = records;
    this.hasher = hasher;
    this.parser = new Parser(hasher, false);
  }

  /** Returns the document of `h`, which is valid until a key changes. */
  open(h: Handle): Value {
    const records = this.#records;
    records.locate(h);
    return { bytes: records.valueBytes, at: records.valueAt };
  }

  /** Creates a key, which must be absent. */
  create(db: Database, { bytes, start, end }: ByteSpan, packed: Uint8Array): Handle {
    return db.createPacked(bytes, start, end, JSON_TYPE, Encoding.raw, packed, 0, packed.length);
  }

  /** Replaces a document. The key keeps its deadline. */
  replace(db: Database, h: Handle, packed: Uint8Array): void {
    db.beginRewrite(h);
    const next = db.reservePacked(h, packed.length);
    this.#records.write(next, packed, 0, packed.length);
    db.endChange(db.trimPacked(next, packed.length));
  }

  encodingName(): string {
    return encodingName(Encoding.raw);
  }

  count(): number {
    return 1;
  }

  /** Yields the packed bytes. */
  *elements(h: Handle): Iterable<ByteSpan> {
    const { bytes, at } = this.open(h);
    yield { bytes, start: at, end: at + this.#records.length(h) };
  }

  text(h: Handle): Uint8Array {
    const { bytes, at } = this.open(h);
    const text = new ByteWriter();
    new Printer(text, UNMETERED).value(bytes, at);
    return text.view();
  }

  digest(h: Handle, digest: ValueDigest): void {
    for (const { bytes, start, end } of this.elements(h)) digest.mix(bytes, start, end);
  }

  rdbType(): number {
    return RdbType.module;
  }

  /** `at` counts packed bytes. */
  write(h: Handle, at: number, output: ValueOutput): number {
    const document = this.open(h);
    const next = at + PART_BYTES;
    const isLast = next >= this.#records.length(h);
    const text = this.#text;
    printPart(text, document, document.at + at, document.at + next);
    if (at === 0) {
      output.bytes(MODULE_ID, 0, MODULE_ID.length);
      output.length(ModuleItem.string);
      output.length(isLast ? text.length : textBytesOf(document));
    }
    output.bytes(text.bytes, 0, text.length);
    text.clear();
    if (!isLast) return next;
    output.length(ModuleItem.end);
    return 0;
  }

  isEnlarged(): boolean {
    return false;
  }

  enlarge(): void {
    // A document has one form only.
  }

  adopt(db: Database, key: ByteSpan, from: TypeValues, h: Handle): void {
    for (const { bytes, start, end } of from.elements(h)) this.create(db, key, bytes.subarray(start, end));
  }
}

export const documentsOf = (keyspace: Keyspace): Documents => keyspace.values(JSON_TYPE) as Documents;

/** Reads a document from behind its module's id: the text, and then the end. */
class DocumentReader implements ValueReader {
  readonly #documents: Documents;
  readonly #parser: Parser;
  readonly #text = new StringSpan();
  readonly #packed = new ByteWriter();
  readonly #printed = new ByteWriter();
  #isCbor = false;
  #db: Database | undefined;
  #key: Uint8Array = new Uint8Array(0);
  /** 0 until the text is read. */
  #handle: Handle = 0;

  constructor(documents: Documents) {
    this.#documents = documents;
    this.#parser = new Parser(documents.hasher, true);
  }

  begin(db: Database, key: ByteSpan, _rdbType: number, moduleId?: Uint8Array): void {
    this.#isCbor = moduleId === CBOR_MODULE_ID;
    this.#db = db;
    this.#key = copyBytes(key.bytes, key.start, key.end);
    this.#handle = 0;
  }

  read(input: ValueInput): boolean {
    if (input.length() !== (this.#handle === 0 ? ModuleItem.string : ModuleItem.end))
      throw new ValueError('a JSON document that is damaged');
    if (this.#handle !== 0) return true;
    input.string(this.#text);
    try {
      const { bytes, start, end } = this.#isCbor ? this.#print() : this.#text;
      if (end - start > TEXT_BYTES_MAX) throw new JsonError(JsonErrors.tooLarge);
      this.#parser.parse(bytes, start, end, this.#packed.clear(), UNMETERED);
    } catch (thrown) {
      throw thrown instanceof JsonError
        ? new ValueError(`a JSON document that is refused (${thrown.message})`)
        : thrown;
    }
    const key = { bytes: this.#key, start: 0, end: this.#key.length };
    this.#handle = this.#documents.create(this.#db!, key, this.#packed.view());
    return false;
  }

  #print(): ByteSpan {
    const printed = this.#printed.clear();
    printCbor(this.#text, printed);
    return { bytes: printed.bytes, start: 0, end: printed.length };
  }

  end(): Handle {
    return this.#handle;
  }
}

export const jsonType: ValueTypeDefinition<Documents> = {
  type: JSON_TYPE,
  name: 'ReJSON-RL',
  rdbTypes: [],
  rdbBytesPerByte: TEXT_BYTES_PER_BYTE,
  module: {
    id: MODULE_ID,
    otherIds: [CBOR_MODULE_ID],
    hasCopy: true,
    hasDigest: true,
    plural: 'JSON documents',
    neededServer: 'Redis 8 with RedisJSON, or Valkey with its JSON module',
    countField: 'documents',
  },
  // Two bytes of CBOR may be a float with a long text.
  footprint: { stringBytes: 0, numberBytes: 0, bytesPerByte: 12, bytesMax: DOCUMENT_BYTES_MAX },
  open: (internals) => new Documents(internals),
  reader: (documents) => new DocumentReader(documents),
};
