// Reads sorted sets from RDB. A listpack exactly as Holdfast would write it is taken over; others (numbers as text,
// members out of order, older forms) are rebuilt.
import { compareBytes, copyBytes } from '../../base/bytes.ts';
import { StringSpan } from '../../base/string-span.ts';
import { isHexadecimal, strtod } from '../../base/strtod.ts';
import type { Database } from '../../store/keyspace/database.ts';
import { type ByteSpan, Encoding, type Handle, ValueType } from '../../store/keyspace/types.ts';
import { PACKED_BYTES_MAX } from '../../store/keyspace/value-kinds.ts';
import { type ReadOptions, ValueError, type ValueInput, type ValueReader } from '../../store/keyspace/value-type.ts';
import { type PackedForm, PackedPairs } from '../../store/memory/packed-pairs.ts';
import { limitsOf, type ZsetLimits } from './editor.ts';
import { readScore, ScoreText } from './score.ts';
import { MEMBER_BYTES_MAX } from './values.ts';
import { type Zsets, RdbZset } from './zsets.ts';

const PACKED_FORMS: Readonly<Record<number, PackedForm>> = {
  [RdbZset.ziplist]: 'ziplist',
  [RdbZset.listpack]: 'listpack',
};
const NOT_BEGUN = -1;
const TWICE = 'a sorted set that has a member twice';
/** Part of a wrong score shown in the error. */
const SHOWN_BYTES_MAX = 40;

/** Throws for a text that Redis never writes. */
function scoreFrom(bytes: Uint8Array, start: number, end: number): number {
  const score = isHexadecimal(bytes, start, end) ? NaN : strtod(bytes, start, end);
  if (!Number.isNaN(score)) return score;
  const shown = Buffer.from(bytes.subarray(start, Math.min(end, start + SHOWN_BYTES_MAX))).toString('latin1');
  throw new ValueError(`a score that is no number (${JSON.stringify(shown)})`);
}

export class ZsetReader implements ValueReader {
  readonly #zsets: Zsets;
  readonly #limits: ZsetLimits;
  readonly #isExact: boolean;
  readonly #keepsMinusZeros: boolean;
  readonly #pairs = new PackedPairs();
  readonly #scoreText = new ScoreText();
  readonly #span = new StringSpan();
  readonly #text = new StringSpan();
  #db: Database | undefined;
  #key: ByteSpan = this.#span;
  #type = 0;
  #left = NOT_BEGUN;
  /** Key that was taken over whole; 0 if it has no members. */
  #whole: Handle = 0;
  #isEdited = false;
  /** Number of members, if the value is a tree from the start; otherwise 0. */
  #treeMembers = 0;

  constructor(zsets: Zsets, { settings, isExact, old }: ReadOptions) {
    this.#zsets = zsets;
    this.#limits = limitsOf(settings);
    this.#isExact = isExact;
    this.#keepsMinusZeros = !old.restoreLosesMinusZeros;
  }

  begin(db: Database, key: ByteSpan, rdbType: number): void {
    this.#db = db;
    this.#key = key;
    this.#type = rdbType;
    this.#left = NOT_BEGUN;
    this.#whole = 0;
    this.#isEdited = false;
  }

  read(input: ValueInput): boolean {
    if (this.#left === NOT_BEGUN) return this.#readHead(input);
    const span = this.#span;
    // One call for many members spares the way through the file's reader.
    for (; this.#left > 0; this.#left--) {
      input.begin();
      input.string(span);
      const score = this.#type === RdbZset.elements ? input.double() : readAsciiScore(input, this.#text);
      this.#add(span.bytes, span.start, span.end, score);
    }
    return true;
  }

  /** Reads a packed value, or the number of members. Returns true if the value is whole. */
  #readHead(input: ValueInput): boolean {
    const form = PACKED_FORMS[this.#type];
    if (form !== undefined) {
      if (form === 'listpack') input.listpack(this.#span);
      else input.string(this.#span);
      this.#readPacked(form, this.#span);
      return true;
    }
    this.#left = input.length();
    if (this.#left > 0) this.#beginMembers(this.#left);
    return this.#left === 0;
  }

  end(): Handle {
    return this.#isEdited ? this.#zsets.editor.close() : this.#whole;
  }

  #beginMembers(count: number): void {
    const { editor } = this.#zsets;
    // The editor needs the key's bytes until it closes.
    const key = copyBytes(this.#key.bytes, this.#key.start, this.#key.end);
    editor.open(this.#db!, 0, key, 0, key.length, this.#limits);
    this.#treeMembers = this.#isExact || count > this.#limits.entriesMax ? count : 0;
    if (this.#treeMembers > 0) editor.beginAsTree();
    if (this.#keepsMinusZeros) editor.keepMinusZeros();
    this.#isEdited = true;
  }

  #add(bytes: Uint8Array, start: number, end: number, score: number): void {
    const { editor } = this.#zsets;
    if (end - start > MEMBER_BYTES_MAX)
      throw new ValueError(`a member of ${end - start} bytes; ${MEMBER_BYTES_MAX} are the most`);
    if (Number.isNaN(score)) throw new ValueError('a score that is no number');
    if (this.#treeMembers > 0) {
      if (!editor.load(score, bytes, start, end, this.#treeMembers)) throw new ValueError(TWICE);
    } else if (Number.isNaN(editor.find(bytes, start, end))) editor.set(score, bytes, start, end);
    else throw new ValueError(TWICE);
  }

  #readPacked(form: PackedForm, { bytes, start, end }: ByteSpan): void {
    const pairs = this.#pairs;
    const error = pairs.open(form, bytes, start, end);
    if (error !== undefined) throw new ValueError(`a sorted set in ${error}`);
    if (pairs.count === 0) return;
    const isShort = this.#isExact || pairs.count <= this.#limits.entriesMax;
    if (isShort && end - start <= PACKED_BYTES_MAX && pairs.isCanonical && this.#isOrdered()) {
      if (pairs.hasDuplicates) throw new ValueError(TWICE);
      const key = this.#key;
      this.#whole = this.#db!.createPacked(
        key.bytes,
        key.start,
        key.end,
        ValueType.zset,
        Encoding.listpack,
        bytes,
        start,
        end,
      );
      return;
    }
    this.#beginMembers(pairs.count);
    let member: Uint8Array | undefined;
    pairs.forEach((entry, from, to) => {
      if (member === undefined) member = copyBytes(entry, from, to);
      else {
        this.#add(member, 0, member.length, scoreFrom(entry, from, to));
        member = undefined;
      }
    });
  }

  /** Checks the order of members and the text of scores. */
  #isOrdered(): boolean {
    const { list, other: before } = this.#pairs;
    let beforeScore = 0;
    let at = 0;
    for (let p = list.first(); p !== 0;) {
      const scoreAt = list.next(p);
      const score = this.#score(scoreAt);
      if (Number.isNaN(score)) return false;
      list.read(p);
      if (at !== 0) {
        if (score < beforeScore) return false;
        before.read(at);
        const order =
          score > beforeScore ||
          compareBytes(
            before.valueBytes,
            before.valueStart,
            before.valueEnd,
            list.valueBytes,
            list.valueStart,
            list.valueEnd,
          ) < 0;
        if (!order) return false;
      }
      at = p;
      beforeScore = score;
      p = list.next(scoreAt);
    }
    return true;
  }

  /** Returns NaN if Holdfast would write the score differently. */
  #score(p: number): number {
    const { list } = this.#pairs;
    list.read(p);
    const { valueBytes, valueStart, valueEnd } = list;
    const score = list.isInteger(p) ? readScore(list, p) : scoreFrom(valueBytes, valueStart, valueEnd);
    const text = this.#scoreText;
    text.write(score);
    return compareBytes(text.bytes, 0, text.end, valueBytes, valueStart, valueEnd) === 0 ? score : NaN;
  }
}

/** Reads a length of one byte and the text. Lengths 253, 254 and 255 stand for NaN, +inf and -inf. */
function readAsciiScore(input: ValueInput, text: StringSpan): number {
  const length = input.byte();
  if (length === 255) return -Infinity;
  if (length === 254) return Infinity;
  if (length === 253) return NaN;
  input.bytes(length, text);
  return scoreFrom(text.bytes, text.start, text.end);
}
