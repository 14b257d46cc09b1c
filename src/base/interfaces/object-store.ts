// Object store for snapshots and archived log segments. Real: src/snapshots/stores/directory-store.ts and
// src/snapshots/stores/s3-store.ts, and src/snapshots/stores/encrypted-store.ts over either.
//
// What must hold:
// - A put is all or nothing: until it resolves, the key has its old object or none, and no reader sees a part. Once it
//   has resolved, the object survives a crash of the store, and every later get, head and list sees it. A rejected put
//   may have happened all the same, if only the answer was lost: repeat it, or ask with head.
// - If two puts to one key overlap, one of them wins as a whole. A key is never a folder of another key.
// - Content is checked against `bytes` and `sha256` of the options, if given. A put that fails the check stores
//   nothing. A get that fails it throws OBJECT_DAMAGED after the last chunk: use nothing before the end.
// - Only names of Holdfast's own layout are ever removed (src/base/store-layout.ts), also after a failed put.
// - Memory is bounded, whatever the object's size: a few parts of a put, a chunk of a get.
// - Every function rejects with an OperationalError that says what, where and what to do: OBJECT_STORE_UNREACHABLE,
//   OBJECT_STORE_REFUSED, OBJECT_STORE_FULL, OBJECT_NOT_FOUND, OBJECT_DAMAGED. An error thrown by the source of a put
//   is passed on unchanged.

/** Longest key. Stores have limits of their own (S3: 1024), which must also hold the prefix. */
export const OBJECT_KEY_BYTES_MAX = 512;
const SEGMENT_BYTES_MAX = 200;
const SEGMENT = /^[A-Za-z0-9][A-Za-z0-9._+=@,-]*$/;

/**
 * Returns why `key` is invalid, or undefined. The parts between slashes must suit every file system and URL; none
 * begins with a dot.
 */
export function objectKeyError(key: string): string | undefined {
  if (key === '') return 'a key must not be empty';
  if (key.length > OBJECT_KEY_BYTES_MAX)
    return `a key must have at most ${OBJECT_KEY_BYTES_MAX} characters, not ${key.length}`;
  for (const segment of key.split('/')) {
    if (segment.length > SEGMENT_BYTES_MAX)
      return `a part of a key between slashes must have at most ${SEGMENT_BYTES_MAX} characters, not ${segment.length}`;
    if (!SEGMENT.test(segment)) {
      return (
        `${JSON.stringify(segment)} is not a valid part of a key: letters, digits and . _ + = @ , - only, the ` +
        'first a letter or a digit'
      );
    }
  }
  return undefined;
}

export interface ListedObject {
  readonly key: string;
  /** Bytes that the object takes in the store; more than its content if encrypted. */
  readonly storedBytes: number;
  readonly modifiedMs: number;
}

export interface ObjectInfo extends ListedObject {
  /** Bytes of the content. */
  readonly bytes: number;
  /** Opaque tag; changes with every put. */
  readonly etag: string;
}

export interface PutOptions {
  /** Number of bytes that the source must have, if given. Helps a store to choose its part size. */
  readonly bytes?: number;
  /** SHA-256 in hex that the source must have. */
  readonly sha256?: string;
  /** False if the caller has no use for the result's `sha256`, which may then be empty. */
  readonly wantsHash?: boolean;
}

export interface PutResult {
  readonly bytes: number;
  /** SHA-256 of the content in hex, to be given to `get` later. */
  readonly sha256: string;
  readonly etag: string;
}

/** Bytes [from, to) of the content; a range may go beyond the end. */
export interface ByteRange {
  readonly from: number;
  readonly to: number;
}

export interface GetOptions {
  readonly range?: ByteRange;
  /** Length and SHA-256 that the whole content must have; not together with a range. */
  readonly bytes?: number;
  readonly sha256?: string;
}

/**
 * Content of an object; can be read once. A chunk stays valid when the next one comes. Leaving the loop early releases
 * connection and file; never beginning it does not.
 */
export interface ObjectBody extends AsyncIterable<Uint8Array> {
  readonly info: ObjectInfo;
}

export interface ListOptions {
  /** Key after which the list begins; it need not exist. */
  readonly after?: string;
  /** Most objects on one page; by default as many as suit the store. */
  readonly limit?: number;
}

export interface ListPage {
  /** Objects in ascending order of their keys' bytes. */
  readonly objects: readonly ListedObject[];
  /**
   * Value of `after` for the next page; undefined on the last one. Only this field tells where a listing ends: any page
   * may be short or empty, also the last.
   */
  readonly next: string | undefined;
}

export type ByteSource = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

export interface ObjectStore {
  /** Location for messages: "s3://bucket/prefix at http://…", "/var/lib/holdfast/objects". */
  readonly location: string;
  /** Stores an object. Chunks may have any size; the store is done with one when it asks for the next. */
  put(key: string, source: ByteSource, options?: PutOptions): Promise<PutResult>;
  get(key: string, options?: GetOptions): Promise<ObjectBody>;
  head(key: string): Promise<ObjectInfo | undefined>;
  /**
   * Lists objects whose keys begin with `prefix`, including every put that had resolved before the call. Skips names
   * that are no valid keys.
   */
  list(prefix: string, options?: ListOptions): Promise<ListPage>;
  /** Deletes an object; resolves also if there is none. The key must be one of our own layout. */
  delete(key: string): Promise<void>;
  /** Removes what our unfinished puts and deletions have left, and not changed for `olderThanMs`. Returns how many. */
  removeLeftovers(olderThanMs: number): Promise<number>;
  /** Closes idle connections. No call may be under way. */
  close(): void;
}

/** Yields the objects of all pages. A caller that needs only the first few limits the size of a page. */
export async function* listAll(
  store: ObjectStore,
  prefix: string,
  options: ListOptions = {},
): AsyncGenerator<ListedObject> {
  let after: string | undefined;
  do {
    const page: ListPage = await store.list(prefix, after === undefined ? options : { ...options, after });
    yield* page.objects;
    after = page.next;
  } while (after !== undefined);
}

/** Returns the whole content in one piece; for manifests and other small objects. */
export async function readObject(store: ObjectStore, key: string, options?: GetOptions): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of await store.get(key, options)) {
    chunks.push(chunk);
    bytes += chunk.length;
  }
  const whole = new Uint8Array(bytes);
  let at = 0;
  for (const chunk of chunks) {
    whole.set(chunk, at);
    at += chunk.length;
  }
  return whole;
}

/** Most requests that are under way together. The S3 client has 16 connections, and the archive needs some of them. */
const AT_ONCE = 8;

/**
 * Calls `request` for each item, several at a time, and returns the results in the items' order. After a failure it
 * begins no more, and throws once those under way have ended.
 */
export async function severalAtOnce<Item, Result>(
  items: readonly Item[],
  request: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results = new Array<Result>(items.length);
  let next = 0;
  let failure: { readonly thrown: unknown } | undefined;
  const work = async (): Promise<void> => {
    try {
      for (let at = next++; at < items.length && failure === undefined; at = next++)
        results[at] = await request(items[at]!);
    } catch (thrown) {
      failure ??= { thrown };
    }
  };
  await Promise.all(Array.from({ length: AT_ONCE }, work));
  if (failure !== undefined) throw failure.thrown;
  return results;
}
