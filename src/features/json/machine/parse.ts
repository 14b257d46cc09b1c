// Turns JSON text (RFC 8259) into the packed form, without recursion. Of members with one name, the last value takes
// the first one's place, as in JavaScript. Hot: indexes typed arrays directly.
import { ByteWriter } from '../../../base/byte-writer.ts';
import { latin1Of } from '../../../base/latin1.ts';
import type { KeyedHash } from '../../../store/memory/hash.ts';
import { JsonError, JsonErrors } from './errors.ts';
import { Members } from './members.ts';
import { type Meter, Ticks } from './meter.ts';
import {
  compareTexts,
  CONTAINER_HEAD_BYTES,
  DEPTH_MAX,
  DOCUMENT_BYTES_MAX,
  endOf,
  Kind,
  kindAt,
  putContainer,
  putText,
  setContainerHead,
} from './packed.ts';
import {
  BACKSLASH,
  CLOSE_ARRAY,
  CLOSE_OBJECT,
  COLON,
  COMMA,
  OPEN_ARRAY,
  OPEN_OBJECT,
  QUOTE,
  LITERALS,
} from './tokens.ts';

const [MINUS, PLUS, POINT, ZERO] = [0x2d, 0x2b, 0x2e, 0x30];
const END = -1;
const LITERAL_BYTES = LITERALS.map((literal) => Buffer.from(literal));
const ESCAPED = new Map([...Buffer.from('"\\/bfnrt')].map((letter, i) => [letter, '"\\/\b\f\n\r\t'.charCodeAt(i)]));
/** Most digits of a number without an exponent that is sure to be finite. */
const FINITE_DIGITS_MAX = 308;

const isDigit = (c: number): boolean => c >= 0x30 && c <= 0x39;

function hasRepeatedName(bytes: Uint8Array, object: number, meter: Meter): boolean {
  const [first, end] = [object + CONTAINER_HEAD_BYTES, endOf(bytes, object)];
  for (let name = first; name < end; name = endOf(bytes, endOf(bytes, name))) {
    for (let earlier = first; earlier < name; earlier = endOf(bytes, endOf(bytes, earlier))) {
      meter.spend(Ticks.text + (endOf(bytes, name) - name) * Ticks.compared);
      if (compareTexts(bytes, earlier, bytes, name) === 0) return true;
    }
  }
  return false;
}

export class Parser {
  /** Levels of containers in the last value. */
  depth = 0;
  readonly #hasher: KeyedHash;
  /** Valkey stores strings that are no UTF-8, and its files must load. Redis could not load them from ours. */
  readonly #takesAnyBytes: boolean;
  readonly #scratch = new ByteWriter();
  /** Positions of the open containers in the output, and their items so far. */
  readonly #open = new Uint32Array(DEPTH_MAX);
  readonly #counts = new Uint32Array(DEPTH_MAX);
  #text: Uint8Array = new Uint8Array(0);
  #start = 0;
  #at = 0;
  #end = 0;

  constructor(hasher: KeyedHash, takesAnyBytes: boolean) {
    this.#hasher = hasher;
    this.#takesAnyBytes = takesAnyBytes;
  }

  /** Appends the value of text[start, end) to `out`. Throws a JsonError. */
  parse(text: Uint8Array, start: number, end: number, out: ByteWriter, meter: Meter): void {
    meter.spend((end - start) * meter.prices.parsed);
    this.#text = text;
    this.#start = this.#at = start;
    this.#end = end;
    try {
      // Editors on Windows begin a file with a byte order mark, which RFC 8259 allows to be ignored.
      if (this.#peek(0) === 0xef && this.#peek(1) === 0xbb && this.#peek(2) === 0xbf) this.#at += 3;
      this.#values(out, meter);
      if (this.#next() !== END) throw this.#error('the end');
    } finally {
      // The text may lie in a large buffer of the log.
      this.#text = LITERAL_BYTES[0]!;
      this.#scratch.clear();
    }
  }

  #values(out: ByteWriter, meter: Meter): void {
    const open = this.#open;
    const counts = this.#counts;
    let level = (this.depth = 0);
    for (;;) {
      meter.spend(Ticks.value);
      const c = this.#next();
      let isAtItem = false;
      if (c === OPEN_ARRAY || c === OPEN_OBJECT) {
        if (level === DEPTH_MAX) throw new JsonError(JsonErrors.tooDeep);
        this.#at++;
        counts[level] = 0;
        open[level++] = putContainer(out, c === OPEN_ARRAY ? Kind.array : Kind.object);
        this.depth = Math.max(this.depth, level);
        isAtItem = this.#next() !== (c === OPEN_ARRAY ? CLOSE_ARRAY : CLOSE_OBJECT);
      } else if (c === QUOTE) this.#string(out);
      else if (c === MINUS || isDigit(c)) this.#number(out, meter);
      else this.#literal(out);
      if (out.length > DOCUMENT_BYTES_MAX) throw new JsonError(JsonErrors.tooLarge);
      while (!isAtItem) {
        if (level === 0) return;
        isAtItem = this.#takes(COMMA);
        if (!isAtItem) this.#close(out, open[--level]!, counts[level]!, meter);
      }
      counts[level - 1]!++;
      if (kindAt(out.bytes, open[level - 1]!) === Kind.object) this.#name(out);
    }
  }

  #name(out: ByteWriter): void {
    if (this.#next() !== QUOTE) throw this.#error('a name in double quotes');
    this.#string(out);
    if (!this.#takes(COLON)) throw this.#error("':'");
  }

  #close(out: ByteWriter, at: number, count: number, meter: Meter): void {
    const isArray = kindAt(out.bytes, at) === Kind.array;
    if (!this.#takes(isArray ? CLOSE_ARRAY : CLOSE_OBJECT)) throw this.#error(isArray ? "',' or ']'" : "',' or '}'");
    setContainerHead(out.bytes, at, out.length, count);
    if (isArray || count < 2) return;
    if (count <= meter.prices.pairedNamesMax && !hasRepeatedName(out.bytes, at, meter)) return;
    const members = new Members(out.bytes, at, this.#hasher, meter);
    if (members.size < count) this.#dropRepeated(out, at, members, meter);
  }

  #dropRepeated(out: ByteWriter, object: number, members: Members, meter: Meter): void {
    const { bytes, length } = out;
    meter.spend((length - object) * Ticks.text);
    const kept = this.#scratch.clear();
    const isKept = new Uint8Array(length - object);
    for (let at = object + CONTAINER_HEAD_BYTES; at < length; at = endOf(bytes, endOf(bytes, at))) {
      const last = members.find(bytes, at);
      if (isKept[last - object] === 0) kept.put(bytes, last, endOf(bytes, endOf(bytes, last)));
      isKept[last - object] = 1;
    }
    out.length = object + CONTAINER_HEAD_BYTES;
    out.put(kept.bytes, 0, kept.length);
    setContainerHead(out.bytes, object, out.length, members.size);
  }

  #literal(out: ByteWriter): void {
    const first = this.#peek(0);
    const kind = first === 0x66 ? Kind.false : first === 0x74 ? Kind.true : Kind.null;
    const literal = LITERAL_BYTES[kind]!;
    for (let i = 0; i < literal.length; i++) if (this.#peek(i) !== literal[i]) throw this.#error('a value');
    this.#at += literal.length;
    out.byte(kind);
  }

  #number(out: ByteWriter, meter: Meter): void {
    let start = this.#at;
    if (this.#peek(0) === MINUS) this.#at++;
    if (this.#peek(0) === ZERO) this.#at++;
    else this.#digits();
    if (this.#peek(0) === POINT) {
      this.#at++;
      this.#digits();
    }
    const hasExponent = (this.#peek(0) | 0x20) === 0x65;
    if (hasExponent) {
      this.#at += this.#peek(1) === PLUS || this.#peek(1) === MINUS ? 2 : 1;
      this.#digits();
    }
    const end = this.#at;
    if (end - start > DOCUMENT_BYTES_MAX) throw new JsonError(JsonErrors.tooLarge);
    if (hasExponent || end - start > FINITE_DIGITS_MAX) {
      meter.spend(4 * Ticks.value);
      this.#at = start;
      if (!Number.isFinite(Number(latin1Of(this.#text, start, end)))) throw this.#error('a number below 1.8e308');
      this.#at = end;
    }
    // Integers have no negative zero.
    if (end - start === 2 && this.#text[start] === MINUS && this.#text[start + 1] === ZERO) start++;
    putText(out, Kind.number, this.#text, start, end);
  }

  #digits(): void {
    if (!isDigit(this.#peek(0))) throw this.#error('a digit');
    while (isDigit(this.#peek(0))) this.#at++;
  }

  #string(out: ByteWriter): void {
    const text = this.#text;
    let start = ++this.#at;
    this.#skipPlain();
    if (this.#peek(0) === QUOTE) return putText(out, Kind.string, text, start, this.#at++);
    const unescaped = this.#scratch.clear();
    for (;;) {
      unescaped.put(text, start, this.#at);
      if (unescaped.length > DOCUMENT_BYTES_MAX) throw new JsonError(JsonErrors.tooLarge);
      if (this.#peek(0) === QUOTE) break;
      if (this.#peek(0) !== BACKSLASH) throw this.#error("'\"', or an escape for this control character");
      this.#escape(unescaped);
      start = this.#at;
      this.#skipPlain();
    }
    this.#at++;
    putText(out, Kind.string, unescaped.bytes, 0, unescaped.length);
  }

  /** Skips the bytes of a string that stand for themselves. */
  #skipPlain(): void {
    const text = this.#text;
    const end = this.#end;
    let at = this.#at;
    while (at < end) {
      const c = text[at]!;
      if (c === QUOTE || c === BACKSLASH || c < 0x20) break;
      at += c < 0x80 || this.#takesAnyBytes ? 1 : this.#sequenceBytes(at);
    }
    if (at - this.#at > DOCUMENT_BYTES_MAX) throw new JsonError(JsonErrors.tooLarge);
    this.#at = at;
  }

  /** Returns the length of the UTF-8 sequence at `at` (Unicode, table 3-7). */
  #sequenceBytes(at: number): number {
    const text = this.#text;
    const first = text[at]!;
    const length = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    const second = text[at + 1] ?? 0;
    let isValid = first >= 0xc2 && first <= 0xf4 && at + length <= this.#end;
    isValid &&= second >= (first === 0xe0 ? 0xa0 : first === 0xf0 ? 0x90 : 0x80);
    isValid &&= second <= (first === 0xed ? 0x9f : first === 0xf4 ? 0x8f : 0xbf);
    for (let i = 2; i < length; i++) isValid &&= (text[at + i]! & 0xc0) === 0x80;
    if (isValid) return length;
    this.#at = at;
    throw this.#error('UTF-8');
  }

  #escape(out: ByteWriter): void {
    const letter = ESCAPED.get(this.#peek(1));
    if (letter !== undefined) {
      this.#at += 2;
      return out.byte(letter);
    }
    let code = this.#codeUnit('an escape');
    if (code >= 0xd800 && code <= 0xdfff) {
      const low = code < 0xdc00 ? this.#codeUnit('the second half of a surrogate pair') : 0;
      if (low < 0xdc00 || low > 0xdfff) throw this.#error('a whole surrogate pair');
      code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
    }
    const more = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
    out.byte(more === 0 ? code : ((0xff80 >> more) & 0xff) | (code >> (6 * more)));
    for (let i = more - 1; i >= 0; i--) out.byte(0x80 | ((code >> (6 * i)) & 0x3f));
  }

  /** Reads \uXXXX. */
  #codeUnit(expected: string): number {
    let code = this.#peek(0) === BACKSLASH && this.#peek(1) === 0x75 ? 0 : NaN;
    for (let i = 2; i < 6; i++) {
      const c = this.#peek(i);
      const letter = (c | 0x20) - 0x61;
      code = code * 16 + (isDigit(c) ? c - 0x30 : letter >= 0 && letter < 6 ? 10 + letter : NaN);
    }
    if (Number.isNaN(code)) throw this.#error(expected);
    this.#at += 6;
    return code;
  }

  #peek(ahead: number): number {
    return this.#at + ahead < this.#end ? this.#text[this.#at + ahead]! : END;
  }

  /** Skips white space, and returns the byte behind it. */
  #next(): number {
    for (; ; this.#at++) {
      const c = this.#peek(0);
      if (c !== 0x20 && c !== 0x0a && c !== 0x0d && c !== 0x09) return c;
    }
  }

  #takes(c: number): boolean {
    if (this.#next() !== c) return false;
    this.#at++;
    return true;
  }

  #error(expected: string): JsonError {
    return new JsonError(`SYNTAXERR Failed to parse JSON: expected ${expected} at offset ${this.#at - this.#start}`);
  }
}
