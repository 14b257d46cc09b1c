// Picks from a page the changes that a consumer asked for and may see, and writes the reply.
import { MiB } from '../../base/limits.ts';
import type { LogPlace } from '../../base/log-place.ts';
import type { Selector } from '../../commands/acl/selector.ts';
import type { ChangesQuery } from '../../commands/changes.ts';
import { globMatch, isMatchAll } from '../../commands/glob.ts';
import { Args } from '../../resp/args.ts';
import { parseMultibulk } from '../../resp/multibulk.ts';
import type { Reply } from '../../resp/reply.ts';
import { ABSENT, AS_SET, At, type Page, placeAt, viewOf } from './change-buffer.ts';

/** Bytes of changes after which a reply ends with the record, whether they were picked or not. */
const EXAMINED_BYTES_MAX = MiB;

/** Keys that one selector lets its user read. */
interface Sight {
  readonly databases: ReadonlySet<number> | undefined;
  /** Undefined: all keys. */
  readonly patterns: readonly Uint8Array[] | undefined;
}

const sightOf = ({ databases, hasAllKeys, keys }: Selector): Sight => ({
  databases,
  patterns: hasAllKeys
    ? undefined
    : keys.filter(({ reads }) => reads).map(({ pattern }) => Buffer.from(pattern, 'latin1')),
});

const matches = (pattern: Uint8Array, bytes: Uint8Array, start: number, end: number): boolean =>
  isMatchAll(pattern, 0, pattern.length) || globMatch(pattern, 0, pattern.length, bytes, start, end);

const behindWord = (view: DataView, at: number): number => at + 4 + Math.max(0, view.getInt32(at, true));

/** Returns the offset behind the word. */
function replyWord(reply: Reply, bytes: Uint8Array, view: DataView, at: number): number {
  const end = behindWord(view, at);
  if (view.getInt32(at, true) === ABSENT) reply.null();
  else reply.bulk(bytes, at + 4, end);
  return end;
}

/** Changes for one reply. They point into the pages, so the reply must be written before the next write. */
export class PickedChanges {
  readonly #query: ChangesQuery;
  readonly #sights: readonly Sight[] | undefined;
  readonly #picked: { readonly bytes: Uint8Array; readonly offsets: readonly number[] }[] = [];
  readonly #command = new Args();
  #examinedBytes = 0;
  count = 0;

  /** `selectors`: those that allow the command; undefined if the user may do everything. */
  constructor(query: ChangesQuery, selectors: readonly Selector[] | undefined) {
    this.#query = query;
    this.#sights = selectors?.map(sightOf);
  }

  get isFull(): boolean {
    return this.count >= this.#query.count || this.#examinedBytes >= EXAMINED_BYTES_MAX;
  }

  /** Examines whole records until the reply is full. Returns the place that it has reached. */
  take({ bytes, to }: Page): LogPlace {
    const view = viewOf(bytes);
    const offsets: number[] = [];
    this.#picked.push({ bytes, offsets });
    for (let at = 0, last = 0; at < bytes.length;) {
      if (at > 0 && this.isFull && !isSameRecord(view, last, at)) return placeAt(view, last);
      if (this.#isWanted(bytes, view, at)) {
        offsets.push(at);
        this.count++;
      }
      last = at;
      at += view.getUint32(at, true);
      this.#examinedBytes += at - last;
    }
    return to;
  }

  /** A change without a key concerns every key of its database, so no pattern hides it. */
  #isWanted(bytes: Uint8Array, view: DataView, at: number): boolean {
    const { db: wantedDb, pattern } = this.#query;
    const db = view.getInt32(at + At.db, true);
    if (db === -1) return true;
    if (wantedDb !== undefined && db !== wantedDb) return false;
    if (pattern === undefined && this.#sights === undefined) return true;
    const keyAt = behindWord(view, behindWord(view, at + At.words));
    const isKeyless = view.getInt32(keyAt, true) === ABSENT;
    const fits = (glob: Uint8Array): boolean => matches(glob, bytes, keyAt + 4, behindWord(view, keyAt));
    if (pattern !== undefined && !isKeyless && !fits(pattern)) return false;
    return (
      this.#sights?.some(
        ({ databases, patterns }) => databases?.has(db) !== false && (isKeyless || patterns?.some(fits) !== false),
      ) ?? true
    );
  }

  /** `cluster`: tag for the positions. */
  write(reply: Reply, next: string, hasMore: boolean, cluster: string): void {
    reply.array(3);
    reply.bulkText(next);
    reply.array(this.count);
    const position = new PositionBytes(cluster);
    for (const { bytes, offsets } of this.#picked) {
      const view = viewOf(bytes);
      for (const at of offsets) {
        reply.array(this.#query.hasValues ? 10 : 7);
        position.write(reply, view.getFloat64(at + At.index, true), view.getUint32(at + At.record, true));
        this.#writeChange(reply, bytes, view, at);
      }
    }
    reply.integer(Number(hasMore));
  }

  #writeChange(reply: Reply, bytes: Uint8Array, view: DataView, at: number): void {
    const end = at + view.getUint32(at, true);
    const db = view.getInt32(at + At.db, true);
    reply.integer(view.getFloat64(at + At.timeMs, true));
    if (db === -1) reply.null();
    else reply.integer(db);
    let typeAt = at + At.words;
    for (let i = 0; i < 3; i++) typeAt = replyWord(reply, bytes, view, typeAt);
    const valueAt = behindWord(view, typeAt);
    const commandAt = behindWord(view, valueAt);
    const command = this.#command;
    if (commandAt === end) reply.null();
    else {
      parseMultibulk(command, bytes, commandAt, end, Infinity, Infinity);
      reply.array(command.count);
      for (let i = 0; i < command.count; i++) reply.bulk(bytes, command.start(i), command.end(i));
    }
    if (!this.#query.hasValues) return;
    replyWord(reply, bytes, view, typeAt);
    reply.integer(view.getFloat64(at + At.size, true));
    if (view.getInt32(valueAt, true) === AS_SET) reply.bulk(bytes, command.start(2), command.end(2));
    else replyWord(reply, bytes, view, valueAt);
  }
}

const isSameRecord = (view: DataView, a: number, b: number): boolean =>
  view.getUint32(a + At.record, true) === view.getUint32(b + At.record, true) &&
  view.getFloat64(a + At.index, true) === view.getFloat64(b + At.index, true);

/** Writes what `positionText` returns, without a string for each change. */
class PositionBytes {
  readonly #bytes = new Uint8Array(48);
  readonly #end: number;
  #index = 0;
  #prefix = '';

  constructor(cluster: string) {
    this.#end = this.#put(`@${cluster}`, this.#bytes.length);
  }

  write(reply: Reply, index: number, record: number): void {
    if (index !== this.#index) this.#prefix = `${index}-`;
    this.#index = index;
    let at = this.#end;
    for (let rest = record; rest > 0; rest = (rest / 10) >>> 0) this.#bytes[--at] = 0x30 + (rest % 10);
    reply.bulk(this.#bytes, this.#put(this.#prefix, at), this.#bytes.length);
  }

  /** Writes the text so that it ends at `end`, and returns its start. */
  #put(text: string, end: number): number {
    const start = end - text.length;
    for (let i = 0; i < text.length; i++) this.#bytes[start + i] = text.charCodeAt(i);
    return start;
  }
}
