// Strings as memcached's clients see them: with flags, cas and state (src/store/keyspace/item.ts).
//
// What must hold:
// - A change of the value changes the cas. An item's cas is the place in the log of the record that stored it, below
//   HASHED_CAS_FROM (see CAS_ENTRIES). An ordinary string has flags 0, and a hash of its bytes as cas.
// - The cas 0 never matches. A string that is too long for an item has it, since every node would have to hash it.
import type { Old } from '../../old/old.ts';
import type { Database, Handle } from '../../store/keyspace/database.ts';
import { Lanes } from '../../store/keyspace/digest.ts';
import { ITEM_BYTES_MAX, ItemState, type ItemTrailer, readTrailer } from '../../store/keyspace/item.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { NO_EXPIRY } from '../../store/keyspace/record.ts';
import { Encoding } from '../../store/keyspace/types.ts';
import { stringsOf } from './values.ts';

const HASHED_CAS_FROM = 2 ** 52;
const RECORDS = 0x1_0000;
/**
 * Number of entries after which the cas begins again: 159 days at 5,000 a second. A stale cas matches only if its key
 * was last stored by the same record of the entry exactly that many later.
 */
const CAS_ENTRIES = HASHED_CAS_FROM / RECORDS - 1;

/** Key of a delayed flush. It is kept as a key, so that it is replicated and any flush of the database ends it. */
const FLUSH_KEY = Buffer.from('holdfast flush_all', 'latin1');

/** Facts about the running record, from its CommandContext. */
interface StoringRecord {
  readonly entryIndex: number;
  readonly keyspace: Keyspace;
  readonly old: Old;
}

export const isItem = (keyspace: Keyspace, h: Handle): boolean => keyspace.encoding(h) === Encoding.item;

/** Returns the cas for an item that the running record stores. */
export function newCas({ entryIndex, keyspace, old }: StoringRecord): number {
  // The count begins again at 1, so that the cas is never 0.
  const entry = old.casNeverWraps ? entryIndex : ((entryIndex - 1) % CAS_ENTRIES) + 1;
  return entry * RECORDS + keyspace.versions.record;
}

/** Returns the trailer of any string. Without `needsCas`, an ordinary string is not hashed and has the cas 0. */
export function trailerOf(keyspace: Keyspace, h: Handle, needsCas: boolean): ItemTrailer {
  const { bytes, start, end } = stringsOf(keyspace).span(h);
  if (isItem(keyspace, h)) return readTrailer(bytes, end);
  if (!needsCas || end - start > ITEM_BYTES_MAX) return { flags: 0, cas: 0, state: 0 };
  const lanes = new Lanes();
  lanes.text(bytes, start, end);
  return { flags: 0, cas: HASHED_CAS_FROM + (lanes.high >>> 12) * 2 ** 32 + (lanes.low >>> 0), state: 0 };
}

export const fitsItem = (keyspace: Keyspace, h: Handle): boolean => stringsOf(keyspace).length(h) <= ITEM_BYTES_MAX;

/** Gives a string this trailer. An ordinary one, which must fit, becomes an item. Returns the key's handle. */
export function setTrailer(keyspace: Keyspace, db: Database, h: Handle, trailer: ItemTrailer): Handle {
  if (isItem(keyspace, h)) {
    db.replaceTrailer(h, trailer);
    return h;
  }
  const span = keyspace.keySpan(h);
  const key = span.bytes.slice(span.start, span.end);
  const { bytes, start, end } = stringsOf(keyspace).span(h);
  return db.setItem(key, 0, key.length, bytes, start, end, trailer, keyspace.expiryMs(h));
}

/** Replaces the database's delayed flush. Its flags name the database, so that it has no effect in another one. */
export function delayFlush(db: Database, atMs: number): void {
  const text = Buffer.from(String(atMs), 'latin1');
  const trailer = { flags: db.number, cas: atMs, state: ItemState.flush };
  db.setItem(FLUSH_KEY, 0, FLUSH_KEY.length, text, 0, text.length, trailer, NO_EXPIRY);
}

/** Returns whether the key is the database's delayed flush. A client's own key of that name is not, nor is a copy. */
export function isFlushKey(keyspace: Keyspace, db: Database, h: Handle): boolean {
  if (!isItem(keyspace, h) || db.find(FLUSH_KEY, 0, FLUSH_KEY.length) !== h) return false;
  const { flags, state } = trailerOf(keyspace, h, false);
  return (state & ItemState.flush) !== 0 && flags === db.number;
}

/** Returns the time of the database's delayed flush, or Infinity. */
export function flushTimeMs(keyspace: Keyspace, db: Database): number {
  const h = db.size === 0 ? 0 : db.find(FLUSH_KEY, 0, FLUSH_KEY.length);
  return h !== 0 && isFlushKey(keyspace, db, h) ? trailerOf(keyspace, h, false).cas : Infinity;
}
