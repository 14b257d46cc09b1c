// Patterns of SORT's BY and GET: each names a key, or a field of a hash, with the element in place of the first `*`.
import type { Args } from '../../resp/args.ts';
import { type ByteSpan, ValueType } from '../../store/keyspace/types.ts';
import { keySlot } from '../cluster/slots.ts';
import { lookupSteps, searchSteps } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import { hashesOf } from '../hash/values.ts';
import { stringsOf } from '../string/values.ts';

const STAR = '*';
const FIELD = '->';
const OPEN = 0x7b;
const CLOSE = 0x7d;

/** Part of CommandContext by which a pattern finds its values. */
export type KeyReader = Pick<
  CommandContext,
  'keyspace' | 'isInScript' | 'workingLimit' | 'lookupReadOf' | 'hasRunOut' | 'visit'
>;

export class Pattern {
  /** True for `GET #`. */
  readonly isElement: boolean;
  /** False without a `*`: the pattern has no values. */
  readonly hasPlace: boolean;
  readonly #before: Uint8Array;
  readonly #behind: Uint8Array;
  /** Field of a hash; empty: the key is a string. */
  readonly #field: Uint8Array;
  #key = new Uint8Array(64);

  constructor(args: Args, i: number) {
    const text = args.latin1(i);
    const star = text.indexOf(STAR);
    const arrow = star < 0 ? -1 : text.indexOf(FIELD, star + 1);
    const end = arrow < 0 || arrow + FIELD.length === text.length ? text.length : arrow;
    this.isElement = text === '#';
    this.hasPlace = star >= 0;
    this.#before = Buffer.from(text.slice(0, Math.max(star, 0)), 'latin1');
    this.#behind = Buffer.from(text.slice(star + 1, end), 'latin1');
    this.#field = Buffer.from(text.slice(end + FIELD.length), 'latin1');
  }

  /** Returns whether all keys that the pattern names lie in this slot: it has a hash tag before its `*`. */
  staysIn(slot: number): boolean {
    if (!this.hasPlace) return true;
    const before = this.#before;
    const open = before.indexOf(OPEN);
    return open >= 0 && before.indexOf(CLOSE, open) > open + 1 && keySlot(before, 0, before.length) === slot;
  }

  /** Returns undefined if the key is missing or has another type. Valid until the next call. */
  valueFor(context: KeyReader, element: ByteSpan): ByteSpan | undefined {
    if (this.isElement) return element;
    if (!this.hasPlace) return undefined;
    const { keyspace } = context;
    // The values of all elements together may not fit in memory.
    keyspace.cold?.shed(false);
    const length = this.#nameFor(element);
    const key = context.lookupReadOf(this.#key, 0, length);
    const field = this.#field;
    if (context.isInScript) context.visit(2 * lookupSteps(length + field.length) + searchSteps(context, key));
    if (key === 0 || keyspace.type(key) !== (field.length > 0 ? ValueType.hash : ValueType.string)) return undefined;
    if (field.length === 0) return stringsOf(keyspace).span(key);
    const hashes = hashesOf(keyspace);
    const value = hashes.find(key, field, 0, field.length);
    return value === undefined || context.hasRunOut(key, hashes.foundDeadline()) ? undefined : value;
  }

  /** Writes the key's name. Returns its length. */
  #nameFor({ bytes, start, end }: ByteSpan): number {
    const before = this.#before;
    const behind = this.#behind;
    const length = before.length + end - start + behind.length;
    if (length > this.#key.length) this.#key = new Uint8Array(2 * length);
    this.#key.set(before);
    this.#key.set(bytes.subarray(start, end), before.length);
    this.#key.set(behind, length - behind.length);
    return length;
  }
}

/** Patterns kept parsed; later ones are parsed for each element. */
const READY_MAX = 256;

/** Patterns of all GETs, of which a client may send millions. */
export class Patterns {
  count = 0;
  readonly #args: Args;
  readonly #ready: Pattern[] = [];
  #places = new Uint32Array(READY_MAX);

  constructor(args: Args) {
    this.#args = args;
  }

  add(place: number): void {
    if (this.count === this.#places.length) {
      const places = new Uint32Array(2 * this.count);
      places.set(this.#places);
      this.#places = places;
    }
    this.#places[this.count++] = place;
  }

  at(i: number): Pattern {
    if (i >= READY_MAX) return new Pattern(this.#args, this.#places[i]!);
    return (this.#ready[i] ??= new Pattern(this.#args, this.#places[i]!));
  }
}
