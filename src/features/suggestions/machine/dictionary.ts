// A dictionary of suggestions, opened to be read or changed. It is stored as the tree of a sorted set
// (commands/zset/tree.ts), which digests, copies, pins and frees it. The digest covers this layout: never change it.
//
//   score   the tier of the weight; heavier tiers come first, so that a search can stop early
//   member  the folded text; 0; the text, if it differs from the folded one; 0; the payload; the weight as a float of
//           32 bits, little-endian; one byte with the number of characters
//
// What must hold: no text is in two tiers, has a byte 0, or has a weight that is NaN. Texts are UTF-8, held as latin1.
import { ByteWriter } from '../../../base/byte-writer.ts';
import { latin1Of } from '../../../base/latin1.ts';
import { MiB } from '../../../base/limits.ts';
import { readUint32 } from '../../../base/uint.ts';
import { Steps } from '../../../commands/common/visits.ts';
import type { ZsetTree } from '../../../commands/zset/tree.ts';
import type { ByteSpan, Handle } from '../../../store/keyspace/types.ts';
import { BTreeCursor } from '../../../store/memory/btree-cursor.ts';
import { charactersOf, folded } from './characters.ts';

/** Redis's limits of a text. */
const [TEXT_BYTES_MAX, CHARACTERS_MAX] = [512, 255];
export const PAYLOAD_BYTES_MAX = 16 * MiB;
const TAIL_BYTES = 5;
/** A tier has the weights whose bits agree above this many, which spans a factor of 16. */
const TIER_SHIFT = 25;
const SEEK_STEPS = 3 * Steps.lookup;

const float = new Float32Array(1);
const floatBits = new Uint32Array(float.buffer);

function bitsOf(weight: number): number {
  float[0] = weight;
  return floatBits[0]!;
}

function floatOf(bits: number): number {
  floatBits[0] = bits;
  return float[0]!;
}

const tierOf = (weight: number): number => (weight > 0 ? -1 - (bitsOf(weight) >>> TIER_SHIFT) : 0);

/** Returns a weight that none in the tier exceeds. */
export const weightMaxOf = (tier: number): number => floatOf(Math.min(-tier * (1 << TIER_SHIFT), bitsOf(Infinity)));

/** Returns the text that Redis would keep of these bytes; undefined if it would ignore them. */
export function textIn({ bytes, start, end }: ByteSpan): string | undefined {
  if (end - start > TEXT_BYTES_MAX) return undefined;
  const text = latin1Of(bytes, start, end).split('\0', 1)[0]!;
  return text === '' || (text.length > CHARACTERS_MAX && charactersOf(text).length > CHARACTERS_MAX) ? undefined : text;
}

function headOf(text: string): string {
  const key = folded(text);
  return `${key}\0${key === text ? '' : text}\0`;
}

export interface Suggestion {
  readonly text: string;
  readonly weight: number;
  /** Empty if there is none. */
  readonly payload: ByteSpan;
}

/** An entry is the handle of a member, and valid until the next change. */
export class Dictionary {
  /** Price of the work since `open`, in steps of a script. */
  steps = 0;
  readonly #form: ZsetTree;
  readonly #cursor = new BTreeCursor();
  readonly #member = new ByteWriter();
  #words: Uint32Array = new Uint32Array(0);
  #root = 0;

  constructor(form: ZsetTree) {
    this.#form = form;
  }

  open(words: Uint32Array, root: number): this {
    this.#form.open((this.#words = words), (this.#root = root));
    this.steps = 0;
    return this;
  }

  /** Returns the tiers that have entries, the heaviest first. */
  tiers(): number[] {
    const tiers: number[] = [];
    for (let at = this.seek(-Infinity, ''); at.valid; at = this.seek(at.score + 1, '')) tiers.push(at.score);
    return tiers;
  }

  /** Returns a cursor on the first entry from this place on. The next call reuses it. */
  seek(tier: number, from: string): BTreeCursor {
    const member = this.#member.clear();
    member.latin1(from);
    this.steps += SEEK_STEPS + from.length * Steps.hashedByte;
    this.#form.tree.seekKey(this.#cursor, tier, member.bytes, 0, member.length, false);
    return this.#cursor;
  }

  /** Returns whether the cursor is on an entry of this tier whose member begins so. */
  isAt(cursor: BTreeCursor, tier: number, prefix: string): boolean {
    return cursor.valid && cursor.score === tier && this.startsWith(cursor.handle, prefix);
  }

  startsWith(entry: Handle, prefix: string): boolean {
    const { members } = this.#form;
    const bytes = members.bytes(entry);
    const start = members.start(entry);
    this.steps += Steps.element + prefix.length * Steps.scannedByte;
    for (let i = 0; i < prefix.length; i++) if (bytes[start + i] !== prefix.charCodeAt(i)) return false;
    return true;
  }

  /** Returns the entry with exactly this text, or 0. */
  find(text: string): Handle {
    const head = headOf(text);
    for (const tier of this.tiers()) if (this.isAt(this.seek(tier, head), tier, head)) return this.#cursor.handle;
    return 0;
  }

  weightOf(entry: Handle): number {
    const { members } = this.#form;
    return floatOf(readUint32(members.bytes(entry), members.end(entry) - TAIL_BYTES));
  }

  charactersIn(entry: Handle): number {
    const { members } = this.#form;
    return members.bytes(entry)[members.end(entry) - 1]!;
  }

  foldedTextOf(entry: Handle): string {
    const { members } = this.#form;
    const [bytes, start] = [members.bytes(entry), members.start(entry)];
    return latin1Of(bytes, start, bytes.indexOf(0, start));
  }

  suggestionOf(entry: Handle): Suggestion {
    const { members } = this.#form;
    const bytes = members.bytes(entry);
    const textStart = bytes.indexOf(0, members.start(entry)) + 1;
    const textEnd = bytes.indexOf(0, textStart);
    return {
      text: textEnd === textStart ? this.foldedTextOf(entry) : latin1Of(bytes, textStart, textEnd),
      weight: this.weightOf(entry),
      payload: { bytes, start: textEnd + 1, end: members.end(entry) - TAIL_BYTES },
    };
  }

  /** Yields the suggestions from this position on. */
  *from(position: number): Generator<Suggestion> {
    const cursor = new BTreeCursor();
    for (this.#form.tree.seek(cursor, position); cursor.valid; cursor.next()) yield this.suggestionOf(cursor.handle);
  }

  /** Adds a suggestion, in place of the entry with its text. The payload may be that entry's. */
  put({ text, weight, payload }: Suggestion, old = this.find(text)): void {
    const member = this.#member.clear();
    member.latin1(headOf(text));
    member.put(payload.bytes, payload.start, payload.end);
    member.uint32(bitsOf(weight));
    member.byte(charactersOf(text).length);
    if (old !== 0) this.remove(old);
    this.steps += Steps.change + text.length + member.length * Steps.hashedByte;
    this.#form.add(this.#words, this.#root, tierOf(Math.fround(weight)), member.bytes, 0, member.length);
    this.#form.save(this.#words, this.#root);
  }

  remove(entry: Handle): void {
    const { members } = this.#form;
    this.steps += Steps.change + (members.end(entry) - members.start(entry)) * Steps.hashedByte;
    this.#form.remove(this.#words, this.#root, entry);
    this.#form.save(this.#words, this.#root);
  }
}
