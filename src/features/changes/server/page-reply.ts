// Picks from a page the changes that a consumer asked for and may see, and writes the reply.
import { MiB } from '../../../base/limits.ts';
import type { LogPlace } from '../../../base/log-place.ts';
import type { Selector } from '../../../commands/acl/selector.ts';
import { globMatch, isMatchAll } from '../../../commands/common/glob.ts';
import type { Reply } from '../../../resp/reply.ts';
import type { ChangesQuery } from '../machine/command.ts';
import { At, commandAt, Has, type Page, placeAt, viewOf } from './change-buffer.ts';
import type { ChangeWriter } from './change-writer.ts';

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

/** Changes for one reply. They point into the pages, so the reply must be written before the next write. */
export class PickedChanges {
  readonly #query: ChangesQuery;
  readonly #sights: readonly Sight[] | undefined;
  readonly #picked: { readonly bytes: Uint8Array; readonly offsets: readonly number[] }[] = [];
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
    const isKeyless = (view.getUint32(at + At.has, true) & Has.key) === 0;
    const keyEnd = commandAt(view, at) - '\r\n'.length;
    const keyAt = keyEnd - view.getUint32(at + At.keyLength, true);
    const fits = (glob: Uint8Array): boolean => matches(glob, bytes, keyAt, keyEnd);
    if (pattern !== undefined && !isKeyless && !fits(pattern)) return false;
    return (
      this.#sights?.some(
        ({ databases, patterns }) => databases?.has(db) !== false && (isKeyless || patterns?.some(fits) !== false),
      ) ?? true
    );
  }

  write(reply: Reply, next: string, hasMore: boolean, writer: ChangeWriter): void {
    reply.array(3);
    reply.bulkText(next);
    reply.array(this.count);
    for (const { bytes, offsets } of this.#picked)
      if (offsets.length > 0) writer.write(reply, this.#query.hasValues, { bytes, view: viewOf(bytes) }, offsets);
    reply.integer(Number(hasMore));
  }
}

const isSameRecord = (view: DataView, a: number, b: number): boolean =>
  view.getUint32(a + At.record, true) === view.getUint32(b + At.record, true) &&
  view.getFloat64(a + At.index, true) === view.getFloat64(b + At.index, true);
