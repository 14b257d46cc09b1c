// Writes packed values as JSON text, without recursion. Hot: indexes typed arrays directly.
import type { ByteWriter } from '../../../base/byte-writer.ts';
import { MiB } from '../../../base/limits.ts';
import type { WorkingMemory } from '../../../commands/common/working-memory.ts';
import { JsonError } from './errors.ts';
import type { Matches } from './matches.ts';
import { type Meter, Ticks } from './meter.ts';
import { CONTAINER_HEAD_BYTES, DEPTH_MAX, endOf, Kind, kindAt, textAt } from './packed.ts';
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

/** Longest text. The largest document fits, even if all its bytes need the longest escape. */
export const TEXT_BYTES_MAX = 128 * MiB;

/** White space, as latin1: for each level, before each item, and behind each colon. */
export interface Layout {
  readonly indent: string;
  readonly newline: string;
  readonly space: string;
}

export const COMPACT: Layout = { indent: '', newline: '', space: '' };

/** Escapes by byte; '' for a byte that needs none. */
const ESCAPES = Array.from({ length: 256 }, (_, c) =>
  c < 0x20 || c === QUOTE || c === BACKSLASH ? JSON.stringify(String.fromCharCode(c)).slice(1, -1) : '',
);
const NEEDS_ESCAPE = Uint8Array.from(ESCAPES, (escape) => escape.length);
/** Positions of the containers that `value` is inside of. */
const open = new Uint32Array(DEPTH_MAX);

export function putEscaped(out: ByteWriter, bytes: Uint8Array, start: number, end: number): void {
  let from = start;
  for (let at = start; at < end; at++) {
    if (NEEDS_ESCAPE[bytes[at]!] === 0) continue;
    out.put(bytes, from, at);
    out.latin1(ESCAPES[bytes[at]!]!);
    from = at + 1;
  }
  out.put(bytes, from, end);
}

/** Returns the number of bytes that `putEscaped` writes. */
export function escapedBytes(bytes: Uint8Array, start: number, end: number): number {
  let length = 0;
  for (let at = start; at < end; at++) length += NEEDS_ESCAPE[bytes[at]!]! || 1;
  return length;
}

export class Printer {
  readonly #out: ByteWriter;
  readonly #meter: Meter;
  readonly #layout: Layout;
  #level = 0;
  /** The innermost open container has no item yet. */
  #isEmpty = false;
  #paidBytes: number;
  readonly #lengthMax: number;
  readonly #working: WorkingMemory | undefined;

  constructor(out: ByteWriter, meter: Meter, layout = COMPACT, working?: WorkingMemory) {
    this.#working = working;
    this.#out = out;
    this.#meter = meter;
    this.#layout = layout;
    this.#paidBytes = out.length;
    this.#lengthMax = out.length + TEXT_BYTES_MAX;
  }

  begin(kind: Kind): void {
    this.#out.byte(kind === Kind.array ? OPEN_ARRAY : OPEN_OBJECT);
    this.#level++;
    this.#isEmpty = true;
  }

  end(kind: Kind): void {
    this.#level--;
    if (!this.#isEmpty) this.#newLine();
    this.#out.byte(kind === Kind.array ? CLOSE_ARRAY : CLOSE_OBJECT);
    this.#isEmpty = false;
    this.#pay();
  }

  /** Begins an element of an array. */
  element(): void {
    if (!this.#isEmpty) this.#out.byte(COMMA);
    this.#isEmpty = false;
    this.#newLine();
  }

  /** Begins a member of an object. */
  member(name: Uint8Array, start: number, end: number): void {
    this.element();
    this.#string(name, start, end);
    this.#out.byte(COLON);
    if (this.#layout !== COMPACT) this.#out.latin1(this.#layout.space);
  }

  /** Writes the matches in a document as one array. */
  matches(bytes: Uint8Array, matches: Matches): void {
    this.begin(Kind.array);
    for (let entry = matches.first; entry < matches.end; entry++) {
      this.element();
      this.value(bytes, matches.at(entry));
    }
    this.end(Kind.array);
  }

  value(bytes: Uint8Array, from: number): void {
    let depth = 0;
    for (let at = from; ;) {
      const kind = kindAt(bytes, at);
      if (kind >= Kind.array) {
        this.begin(kind);
        open[depth++] = at;
        at += CONTAINER_HEAD_BYTES;
      } else {
        const end = endOf(bytes, at);
        if (kind === Kind.string) this.#string(bytes, textAt(bytes, at), end);
        else if (kind === Kind.number) this.#out.put(bytes, textAt(bytes, at), end);
        else this.#out.latin1(LITERALS[kind]!);
        at = end;
      }
      this.#pay();
      while (depth > 0 && at === endOf(bytes, open[depth - 1]!)) this.end(kindAt(bytes, open[--depth]!));
      if (depth === 0) return;
      if (kindAt(bytes, open[depth - 1]!) === Kind.array) this.element();
      else this.member(bytes, textAt(bytes, at), (at = endOf(bytes, at)));
    }
  }

  #string(bytes: Uint8Array, start: number, end: number): void {
    this.#out.byte(QUOTE);
    putEscaped(this.#out, bytes, start, end);
    this.#out.byte(QUOTE);
  }

  #newLine(): void {
    if (this.#layout === COMPACT) return;
    const { indent, newline } = this.#layout;
    this.#out.latin1(newline + indent.repeat(this.#level));
  }

  #pay(): void {
    const { length } = this.#out;
    if (length > this.#lengthMax) throw new JsonError(`LIMIT a JSON reply may have ${TEXT_BYTES_MAX / MiB} MiB`);
    this.#meter.spend(Ticks.value + (length - this.#paidBytes) * Ticks.text);
    this.#paidBytes = length;
    // The buffer grows by doubling, and the text is copied once more: into a larger buffer, or into the reply.
    this.#working?.need(1 << (32 - Math.clz32(length)), length);
  }
}
