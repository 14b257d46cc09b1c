// Bounds on what the indexes add for a write, as if every token of it were a new term. They follow from the definitions
// alone, since the contents of an index differ between nodes.
//
// Two things are left to each node, which judges its indexes by the limits while they grow (server/indexes.ts): the fill
// of a new index, whose size only the fill can tell; and the pages that an index takes ahead for many documents.
import { ByteWriter, compareWithText } from '../../../base/byte-writer.ts';
import type { Definitions, IndexBounds } from '../../../commands/definitions.ts';
import type { Gauge } from '../../../commands/growth/gauge.ts';
import { allocated } from '../../../commands/growth/sizes.ts';
import { spanAt } from '../../../commands/arguments.ts';
import { hashesOf } from '../../../commands/hash/values.ts';
import { type ByteSpan, type Handle, ValueType } from '../../../store/keyspace/types.ts';
import { documentsOf, JSON_TYPE } from '../../json/machine/documents.ts';
import { JsonError } from '../../json/machine/errors.ts';
import { pathAt, recordMeter } from '../../json/machine/growth.ts';
import { Matches } from '../../json/machine/matches.ts';
import type { Meter } from '../../json/machine/meter.ts';
import {
  compareTexts,
  CONTAINER_HEAD_BYTES,
  endOf,
  isContainer,
  textAt,
  type Value,
} from '../../json/machine/packed.ts';
import type { Path } from '../../json/machine/path.ts';
import { SearchError } from './arg-reader.ts';
import { indexesIn, schemaIn, typeOf } from './catalog.ts';
import { Prefixes } from './prefixes.ts';
import type { FieldSchema, Schema } from './schema.ts';

/** Heap that an index takes for each field. */
export const FIELD_HEAP_BYTES = 4096;
/** Memory of a document besides its key, and of its row in each field. */
const DOCUMENT_BYTES = 160;
const ROW_BYTES = 32;
/** Memory of a new term besides its text, with its stem and its posting; and of a number in its tree. */
const TERM_BYTES = 160;
const NUMBER_BYTES = 56;
/** Memory of a vector's number: rounded to a byte, as a code of its cell, and for JSON in full. */
const DIMENSION_BYTES = 2;
const JSON_DIMENSION_BYTES = 11;
const VECTOR_BYTES = 128;
/** Bytes of a text that are scanned for one unit of `Gauge.visit`. */
const SCANNED_BYTES_PER_UNIT = 12;

const isLetterOrDigit = (byte: number): boolean => ((byte | 0x20) - 0x61) >>> 0 < 26 || (byte - 0x30) >>> 0 < 10;

/** Returns the most tokens or tags in a text. Any character but a letter or digit of ASCII may end one. */
function tokensIn({ bytes, start, end }: ByteSpan, separator: string): number {
  const own = separator.charCodeAt(0);
  let tokens = 1;
  for (let at = start; at < end; at++) {
    const byte = bytes[at]!;
    if (byte === own || !(isLetterOrDigit(byte) || (byte & 0xc0) === 0x80)) tokens++;
  }
  return tokens;
}

/** Bounds so many tokens or numbers, of `textBytes` together, in a field. Folding the case may lengthen a text. */
function fieldBytes({ path, type, vector }: FieldSchema, tokens: number, textBytes: number): number {
  if (vector !== undefined) return VECTOR_BYTES + vector.dimensions * (path ? JSON_DIMENSION_BYTES : DIMENSION_BYTES);
  if (type === 'NUMERIC' || type === 'GEO') return (path ? tokens : 1) * NUMBER_BYTES;
  return tokens * TERM_BYTES + 2 * textBytes;
}

const textBytes = (field: FieldSchema, text: ByteSpan): number =>
  fieldBytes(field, field.vector ? 1 : tokensIn(text, field.separator), text.end - text.start);

const unknownBytes = (field: FieldSchema, bytes: number): number => fieldBytes(field, Math.ceil(bytes / 2), bytes);

const matches = new Matches();
const parsed = new ByteWriter();

/** Bounds the scalars that the field's path finds in a document. */
function matchedBytes(field: FieldSchema, document: Value, meter: Meter): number {
  if (field.vector !== undefined) return fieldBytes(field, 1, 0);
  const { bytes } = document;
  let total = 0;
  matches.find(document, field.path!, meter);
  for (let entry = matches.first; entry < matches.end; entry++) {
    const end = endOf(bytes, matches.at(entry));
    meter.spend(end - matches.at(entry));
    for (
      let at = matches.at(entry);
      at < end;
      at = isContainer(bytes, at) ? at + CONTAINER_HEAD_BYTES : endOf(bytes, at)
    )
      if (!isContainer(bytes, at))
        total += textBytes(field, { bytes, start: textAt(bytes, at), end: endOf(bytes, at) });
  }
  return total;
}

/** Returns true if the paths begin with different names, so that a change at one is not seen at the other. */
function areApart(a: Path, b: Path | undefined): boolean {
  const [first, second] = [a.segments[0], b?.segments[0]];
  if (first?.kind !== 'members' || second?.kind !== 'members' || first.names.length + second.names.length !== 2)
    return false;
  return compareTexts(a.constants, first.names[0]!, b!.constants, second.names[0]!) !== 0;
}

function readable(text: string): Schema[] {
  try {
    return [schemaIn(text)];
  } catch (thrown) {
    if (!(thrown instanceof SearchError)) throw thrown;
    return [];
  }
}

export class IndexGrowth implements IndexBounds {
  readonly #definitions: Definitions;
  /** Parsed definitions by their texts, as of `Definitions.changes`. */
  #schemas = new Map<string, Schema[]>();
  #prefixes = new Prefixes<Schema>([], () => []);
  #changes = -1;

  constructor(definitions: Definitions) {
    this.#definitions = definitions;
  }

  ofArguments(gauge: Gauge, type: ValueType, i: number, from: number, to: number, places: number): number {
    const schemas = this.#schemasOf(gauge, type, i);
    if (schemas.length === 0) return 0;
    const { args } = gauge;
    if (type === ValueType.hash) return this.#ofFields(gauge, schemas, i, from, to);
    const path = from === i + 1 ? undefined : pathAt(args, i + 1);
    // JSON.SET, JSON.MSET and JSON.MERGE may bring a whole document, of which the fields see only parts.
    const isWhole = path?.segments.length === 0 && ['SET', 'MSET', 'MERGE'].some((verb) => args.is(0, `JSON.${verb}`));
    if (isWhole)
      return this.#ofDocument(gauge, schemas, i, (meter) => {
        documentsOf(gauge.keyspace).parser.parse(args.bytes, args.start(from), args.end(from), parsed.clear(), meter);
        return { bytes: parsed.bytes, at: 0 };
      });
    const text = { bytes: args.bytes, start: args.start(from), end: args.end(to - 1) };
    const tokens = tokensIn(text, '');
    // A field with a letter for its separator may have a tag in every second byte.
    const bytesIn = (field: FieldSchema): number =>
      isLetterOrDigit(field.separator.charCodeAt(0))
        ? unknownBytes(field, text.end - text.start)
        : fieldBytes(field, tokens, text.end - text.start);
    return sumOver(gauge, schemas, i, (field) => (areApart(field.path!, path) ? 0 : places * bytesIn(field)));
  }

  ofValue(gauge: Gauge, i: number, source: Handle): number {
    const { keyspace } = gauge;
    const schemas = this.#schemasOf(gauge, keyspace.type(source), i);
    if (schemas.length === 0) return 0;
    if (keyspace.type(source) === JSON_TYPE)
      return this.#ofDocument(gauge, schemas, i, () => documentsOf(keyspace).open(source));
    return sumOver(gauge, schemas, i, (field) => {
      const value = hashesOf(keyspace).find(source, field.field, 0, field.field.length);
      if (value === undefined) return 0;
      gauge.visit((value.end - value.start) / SCANNED_BYTES_PER_UNIT);
      return textBytes(field, value);
    });
  }

  ofBytes(gauge: Gauge, type: ValueType, i: number, bytes: number): number {
    return sumOver(gauge, this.#schemasOf(gauge, type, i), i, (field) => unknownBytes(field, bytes));
  }

  /** Takes each argument for a field's name, so that options may stand before the pairs. */
  #ofFields(gauge: Gauge, schemas: readonly Schema[], i: number, from: number, to: number): number {
    const { args } = gauge;
    return sumOver(gauge, schemas, i, (field) => {
      let most = 0;
      gauge.visit(to - from);
      for (let at = from; at + 1 < to; at++)
        if (compareWithText(args.bytes, args.start(at), args.end(at), field.identifier) === 0)
          most = Math.max(most, textBytes(field, spanAt(args, at + 1)));
      return most;
    });
  }

  /** Returns 0 for a text that is no JSON, and for paths that take more work than an index spends on them. */
  #ofDocument(gauge: Gauge, schemas: readonly Schema[], i: number, open: (meter: Meter) => Value): number {
    try {
      const meter = recordMeter(gauge);
      const document = open(meter);
      return sumOver(gauge, schemas, i, (field) => matchedBytes(field, document, meter));
    } catch (thrown) {
      if (!(thrown instanceof JsonError)) throw thrown;
      return 0;
    } finally {
      matches.clear();
      parsed.clear();
    }
  }

  /** Returns the indexes for a value of this type under the key at argument `i`. */
  #schemasOf({ args }: Gauge, type: ValueType, i: number): Schema[] {
    if (this.#changes !== this.#definitions.changes) {
      const before = this.#schemas;
      const texts = indexesIn(this.#definitions).map(({ text }) => text);
      this.#schemas = new Map(texts.map((text) => [text, before.get(text) ?? readable(text)]));
      this.#prefixes = new Prefixes(
        texts.flatMap((text) => this.#schemas.get(text)!),
        ({ prefixes }) => prefixes,
      );
      this.#changes = this.#definitions.changes;
    }
    const schemas: Schema[] = [];
    this.#prefixes.each(spanAt(args, i), (schema) => typeOf(schema) === type && schemas.push(schema), undefined);
    return schemas;
  }
}

function sumOver(
  { args }: Gauge,
  schemas: readonly Schema[],
  i: number,
  ofField: (field: FieldSchema) => number,
): number {
  let bytes = 0;
  for (const { fields } of schemas) {
    bytes += DOCUMENT_BYTES + allocated(args.length(i));
    for (const field of fields) bytes += ROW_BYTES + ofField(field);
  }
  return bytes;
}

/** Bounds the empty fields that FT.CREATE or FT.ALTER adds. Each has at least two arguments. */
export const addingFields = ({ args }: Gauge): number => (args.count >>> 1) * FIELD_HEAP_BYTES;
