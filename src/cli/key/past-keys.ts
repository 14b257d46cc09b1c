// Finds and describes keys in a copy of past data, and decides with which deadline they come back.
import { globMatch } from '../../commands/common/glob.ts';
import { IdText } from '../../commands/stream/ids.ts';
import { stringsOf } from '../../commands/string/values.ts';
import { timeText } from '../../platform/terminal.ts';
import type { Database, Handle } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { NO_EXPIRY } from '../../store/keyspace/record.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import { argText } from '../change-rows.ts';

/** Latest time that a Date can hold. Deadlines may be later. */
const DATE_MS_MAX = 8.64e15;

export interface Revival {
  readonly h: Handle;
  /** 0: none. */
  readonly deadlineMs: number;
  /** Fields of a hash that were dropped, since their deadlines have passed. */
  readonly expiredFields: number;
}

/** Database of a copy, from which this class drops the fields that have expired. */
export class PastKeys {
  readonly keyspace: Keyspace;
  readonly #database: Database;
  readonly #atMs: number;

  /** Keys that expired before `atMs` count as absent, even if the log had not deleted them yet. 0: all count. */
  constructor(keyspace: Keyspace, db: number, atMs: number) {
    this.keyspace = keyspace;
    this.#database = keyspace.database(db);
    this.#atMs = atMs;
  }

  /** Returns 0 if the key did not exist. */
  find(name: Uint8Array): Handle {
    const h = this.#database.find(name, 0, name.length);
    if (h === 0 || this.#hasExpired(h, this.#atMs)) return 0;
    return this.#dropFields(name, h, this.#atMs).h;
  }

  /** Yields the names that match. The caller may drop each key that it gets. */
  *matching(pattern: Uint8Array, progress: (done: number, total: number) => void): Generator<Uint8Array> {
    const total = this.#database.size;
    // Go backwards: a removal moves the last key into the gap.
    for (let i = total - 1; i >= 0; i--) {
      if (i % 1024 === 0) progress(total - i, total);
      const { bytes, start, end } = this.keyspace.keySpan(this.#database.at(i));
      if (!globMatch(pattern, 0, pattern.length, bytes, start, end)) continue;
      const name = Uint8Array.from(bytes.subarray(start, end));
      if (this.find(name) !== 0) yield name;
    }
  }

  /**
   * Prepares a key that `find` has found. `ttlSeconds` replaces its deadline; 0: by none. Returns what has expired if
   * nothing is left to restore.
   */
  revive(name: Uint8Array, ttlSeconds: number | undefined, nowMs: number): Revival | 'key' | 'fields' {
    const found = this.find(name);
    if (ttlSeconds === undefined && this.#hasExpired(found, nowMs)) return 'key';
    const { h, dropped } = this.#dropFields(name, found, nowMs);
    if (h === 0) return 'fields';
    const own = this.keyspace.expiryMs(h);
    const deadlineMs =
      ttlSeconds === undefined ? (own === NO_EXPIRY ? 0 : own) : ttlSeconds === 0 ? 0 : nowMs + ttlSeconds * 1000;
    return { h, deadlineMs, expiredFields: dropped };
  }

  /** Returns "hash of 3, no TTL". */
  describe(h: Handle, nowMs: number): string {
    const { keyspace } = this;
    const bytes = this.string(h);
    const size = bytes === undefined ? keyspace.values(keyspace.type(h)).count(h) : `${bytes.length} bytes`;
    const deadlineMs = keyspace.expiryMs(h);
    const deadline =
      deadlineMs === NO_EXPIRY
        ? 'no TTL'
        : `${this.#hasExpired(h, nowMs) ? 'expired' : 'expires'} at ${timeText(Math.min(deadlineMs, DATE_MS_MAX))}`;
    return `${keyspace.typeName(h)} of ${size}, ${deadline}`;
  }

  /** Returns a string, or a document's text; undefined for other types. */
  string(h: Handle): Uint8Array | undefined {
    const type = this.keyspace.type(h);
    if (type !== ValueType.string) return this.keyspace.values(type).text?.(h);
    const { bytes, start, end } = stringsOf(this.keyspace).span(h);
    return bytes.subarray(start, end);
  }

  /** Yields a line for each element: a field and its value, a score and its member, an entry of a stream. */
  *lines(h: Handle): Generator<string> {
    for (const parts of this.elements(h, argText)) yield parts.join(' ');
  }

  /** Yields the parts of each element, or a text as one part. The bytes are valid only while `convert` runs. */
  *elements<Part>(h: Handle, convert: (bytes: Uint8Array) => Part): Generator<Part[]> {
    const text = this.string(h);
    if (text !== undefined) {
      yield [convert(text)];
      return;
    }
    const values = this.keyspace.values(this.keyspace.type(h));
    let args: Part[] = [];
    for (const part of values.elements(h)) {
      // The entries of a stream vary in length, and begin with their id.
      const isFirst = values.partsOfElement === 0 ? part instanceof IdText : args.length === values.partsOfElement;
      if (isFirst && args.length > 0) {
        yield args;
        args = [];
      }
      args.push(convert(part.bytes.subarray(part.start, part.end)));
    }
    if (args.length > 0) yield args;
  }

  #hasExpired(h: Handle, nowMs: number): boolean {
    const deadlineMs = this.keyspace.expiryMs(h);
    return deadlineMs !== NO_EXPIRY && deadlineMs < nowMs;
  }

  #dropFields(name: Uint8Array, h: Handle, nowMs: number): { readonly h: Handle; readonly dropped: number } {
    if (!this.keyspace.hasRunOut(h, nowMs)) return { h, dropped: 0 };
    const dropped = this.keyspace.dropRunOut(this.#database, h, nowMs, Number.MAX_SAFE_INTEGER);
    return { h: this.#database.find(name, 0, name.length), dropped };
  }
}
