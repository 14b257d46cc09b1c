// Bounds the memory of values in RDB format from their layout, without unpacking a string or building anything.
import { StringSpan } from '../../base/string-span.ts';
import { moduleIdsOf, typeIn, VALKEY_TYPE, type ValueTypeDefinition } from '../../store/keyspace/value-type.ts';
import { RdbError } from '../../store/rdb/error.ts';
import { isValkeyVersion, LZF_RATIO_MAX, Opcode, RDB_HEADER_BYTES, RdbType } from '../../store/rdb/format.ts';
import { EndOfInput, RdbInput } from '../../store/rdb/input.ts';
import { FOOTER_BYTES, payloadVersion } from '../../store/rdb/payload-footer.ts';
import { OLDER_PARTS, type RdbPart, SNAPSHOT_PARTS, ValueWalk } from '../../store/rdb/walk.ts';
import { Steps } from '../common/visits.ts';
import { indexesOf } from '../definitions.ts';
import type { Gauge } from '../growth/gauge.ts';
import { allocated, ELEMENT_BYTES, KEY_BYTES } from '../growth/sizes.ts';
import { Tally } from '../growth/values.ts';
import { VALKEY_DATED } from '../hash/dated.ts';
import { RdbHash } from '../hash/hashes.ts';
import { blocksBytes } from '../list/growth.ts';
import { RdbList } from '../list/lists.ts';
import { RdbZset } from '../zset/zsets.ts';
import { Compact, FIELDS_PACKED } from './compact-hash.ts';

/** RDB types that pack the elements of a hash, set or sorted set into strings, with the fewest bytes of an element. */
const PACKED_ELEMENT_BYTES: Readonly<Record<number, number>> = {
  9: 3,
  11: 2,
  12: 4,
  13: 4,
  16: 4,
  17: 4,
  20: 2,
  23: 6,
  25: 6,
};
const LIST_TYPES: readonly number[] = Object.values(RdbList);
/** Most memory for a byte whose meaning is unknown: it may unpack to many tiny elements. */
const UNKNOWN_BYTE_BYTES = (LZF_RATIO_MAX * ELEMENT_BYTES) / 2;
/** First byte of a score's text that stands for NaN or an infinity, and has no text behind it. */
const SCORE_WITHOUT_TEXT = 253;

const partsOf = (type: number): readonly RdbPart[] | undefined =>
  type === (VALKEY_TYPE | VALKEY_DATED) ? [['string', 'string', 8]] : (SNAPSHOT_PARTS[type] ?? OLDER_PARTS[type]);

/** Goes through values, and adds up their memory. A damaged value counts as far as a reader would get. */
class Survey {
  readonly input = new RdbInput(false);
  /** Type and parts of the last value; no definition for an unknown type. */
  definition: ValueTypeDefinition | undefined;
  tally = new Tally();
  readonly #gauge: Gauge;
  readonly #walk = new ValueWalk(() => this.#string());
  #type = 0;
  #earlierBytes = 0;

  constructor(gauge: Gauge, bytes: Uint8Array) {
    this.#gauge = gauge;
    this.input.add(bytes);
    this.input.begin();
  }

  /** Runs `read` until it ends or meets damage. Returns the memory of all values. */
  bytesOf(read: () => void): number {
    try {
      read();
    } catch (thrown) {
      if (!(thrown instanceof EndOfInput || thrown instanceof RdbError)) throw thrown;
    }
    return this.#earlierBytes + this.#lastBytes;
  }

  get #lastBytes(): number {
    if (this.definition === undefined) return 0;
    const { textBytes } = this.tally;
    const bytes = this.tally.bytesFor(this.definition.footprint);
    const fill = this.#gauge.settings['list-max-listpack-size'];
    // A list is divided anew, and an element has at least two bytes.
    if (LIST_TYPES.includes(this.#type)) return bytes + blocksBytes(textBytes / 2, textBytes, fill);
    return bytes + (textBytes / (PACKED_ELEMENT_BYTES[this.#type] ?? Infinity)) * ELEMENT_BYTES;
  }

  /** Counts a key's name, or a string beside the values. */
  name(): void {
    this.#earlierBytes += KEY_BYTES + allocated(this.input.passString());
  }

  /** Goes through a value behind its type. Returns false for an unknown one, and for a hash that needs a file's template. */
  value(type: number): boolean {
    this.#earlierBytes += this.#lastBytes;
    this.tally = new Tally();
    this.#type = type;
    const { keyspace } = this.#gauge;
    const isCompact = type === Compact.packed || type === Compact.oneByOne;
    const read = isCompact ? RdbHash.elements : type;
    this.definition = undefined;
    this.definition =
      type === RdbType.module ? this.#module() : keyspace.types.find(({ rdbTypes }) => rdbTypes.includes(read));
    const parts = type === RdbType.module ? (['module'] as const) : partsOf(type);
    if (this.definition === undefined) return false;
    if (isCompact) this.#compactHash();
    else if (type === RdbZset.ascii) this.#scoresAsText();
    else if (parts !== undefined) this.#parts(parts);
    else return false;
    return true;
  }

  #string(): void {
    this.tally.addString(this.input.passString());
  }

  #parts(parts: readonly RdbPart[]): void {
    for (this.#walk.begin(parts); !this.#walk.isOver;) {
      const { strings } = this.tally;
      this.#walk.advance(this.input);
      if (this.tally.strings === strings) this.tally.numbers++;
    }
  }

  #module(): ValueTypeDefinition | undefined {
    const { keyspace, old } = this.#gauge;
    return keyspace.types.find((each) => moduleIdsOf(each, old).some((id) => this.input.skipIf(id)));
  }

  #scoresAsText(): void {
    for (let left = this.input.length(); left > 0; left--) {
      this.#string();
      const length = this.input.byte();
      if (length < SCORE_WITHOUT_TEXT) this.input.skip(length);
    }
  }

  /** Counts the fields, which may be packed, and all strings behind them (compact-hash.ts). */
  #compactHash(): void {
    const { input, tally } = this;
    const isPacked = input.byte() === FIELDS_PACKED;
    if (isPacked) this.#string();
    // Names and values may be packed integers, whose texts are longer.
    const fields = isPacked ? tally.textBytes / 2 : Math.min(input.length(), input.left);
    this.#earlierBytes += fields * ELEMENT_BYTES;
    while (input.left > 0) this.#string();
  }
}

/** Bounds RESTORE. The value is first read into a keyspace of its own, from strings that are unpacked whole. */
export function restoring(gauge: Gauge): number {
  const payload = gauge.args.view(3);
  if (payload.length <= FOOTER_BYTES) return 0;
  const survey = new Survey(gauge, payload.subarray(1, -FOOTER_BYTES));
  const type = typeIn(isValkeyVersion(payloadVersion(payload, payload.length)), payload[0]!);
  let unknownBytes = 0;
  const known = survey.bytesOf(() => {
    // A crafted payload may have an opcode for its type, or further keys behind its value.
    if (payload[0]! >= Opcode.noEvict || survey.value(type)) unknownBytes = survey.input.left;
  });
  const bytes = known + unknownBytes * UNKNOWN_BYTE_BYTES;
  const { definition, tally } = survey;
  gauge.visit((tally.strings + tally.numbers) * Steps.lookup);
  gauge.borrow(bytes + tally.textBytes);
  gauge.surely(tally.textBytes);
  return bytes + ((definition && indexesOf(gauge)?.ofBytes(gauge, definition.type, 1, tally.textBytes)) ?? 0);
}

/** Bounds the keys of an RDB file that Holdfast has written, in the arguments from `first` on. */
export function loadingFile(gauge: Gauge, first: number): number {
  const { args } = gauge;
  const survey = new Survey(
    gauge,
    Buffer.concat(Array.from({ length: args.count - first }, (_, i) => args.view(first + i))),
  );
  const { input } = survey;
  const bytes = survey.bytesOf(() => {
    input.bytes(RDB_HEADER_BYTES, new StringSpan());
    for (let opcode = input.byte(); opcode !== Opcode.end; opcode = input.byte()) {
      if (opcode === Opcode.expiryMs) input.skip(8);
      else if (opcode === Opcode.selectDb || opcode === Opcode.idle) input.length();
      else if (opcode === Opcode.freq) input.byte();
      else {
        survey.name();
        if (opcode === Opcode.aux) survey.name();
        else if (!survey.value(opcode)) return;
      }
    }
  });
  gauge.borrow(bytes);
  return bytes;
}
