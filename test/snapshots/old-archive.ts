// Builds large archives without a log behind them, in a store that counts its requests.
import type {
  ByteSource,
  GetOptions,
  ListOptions,
  ListPage,
  ObjectBody,
  ObjectInfo,
  PutOptions,
  PutResult,
} from '../../src/base/interfaces/object-store.ts';
import { MANIFEST, SCHEDULED_FLAG, segmentKey, snapshotFolder } from '../../src/snapshots/archive/catalog.ts';
import { encodeManifest } from '../../src/snapshots/format/manifest.ts';
import { MemoryStore } from './memory-store.ts';
import { sha256 } from './snapshotter-world.ts';

const SEGMENT = new Uint8Array(2);

/** Lists by bisection, since MemoryStore sorts all keys for each page. */
export class CountingStore extends MemoryStore {
  /** Each request as its verb and its key. The poll of the last verification goes by the clock, and is left out. */
  readonly requests: string[] = [];
  pageObjects = 1000;
  #sorted: string[] | undefined;

  /** Stores an object without a request. */
  place(key: string, content: Uint8Array): void {
    this.objects.set(key, { content, modifiedMs: 0, version: 0 });
    this.#sorted = undefined;
  }

  #firstAfter(key: string): number {
    const sorted = (this.#sorted ??= [...this.objects.keys()].sort());
    let [low, high] = [0, sorted.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (sorted[middle]! <= key) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  override async put(key: string, source: ByteSource, options?: PutOptions): Promise<PutResult> {
    this.requests.push(`put ${key}`);
    const result = await super.put(key, source, options);
    const at = this.#firstAfter(key);
    if (this.#sorted![at - 1] !== key) this.#sorted!.splice(at, 0, key);
    return result;
  }

  override get(key: string, options?: GetOptions): Promise<ObjectBody> {
    if (!key.endsWith('/verification.json')) this.requests.push(`get ${key}`);
    return super.get(key, options);
  }

  override head(key: string): Promise<ObjectInfo | undefined> {
    if (!key.endsWith('/verification.json')) this.requests.push(`head ${key}`);
    return super.head(key);
  }

  override async list(prefix: string, { after = '', limit = this.pageObjects }: ListOptions = {}): Promise<ListPage> {
    this.requests.push(`list ${prefix} after ${after}`);
    await Promise.resolve();
    const at = this.#firstAfter(after > prefix ? after : prefix);
    const keys = this.#sorted!.slice(at, at + limit + 1).filter((key) => key.startsWith(prefix));
    const objects = keys.slice(0, limit).map((key) => {
      const { content, modifiedMs } = this.objects.get(key)!;
      return { key, storedBytes: content.length, modifiedMs };
    });
    return { objects, next: keys.length > limit ? keys[limit - 1] : undefined };
  }

  override async delete(key: string): Promise<void> {
    this.requests.push(`delete ${key}`);
    await Promise.resolve();
    const at = this.#firstAfter(key) - 1;
    if (this.objects.delete(key)) this.#sorted!.splice(at, 1);
  }

  override removeLeftovers(): Promise<number> {
    this.requests.push('removeLeftovers');
    return super.removeLeftovers();
  }
}

/** Places a segment of two bytes for each of these entries. */
export function placeSegments(store: CountingStore, firstIndex: number, lastIndex: number): void {
  for (let index = firstIndex; index <= lastIndex; index++) store.place(segmentKey('c', index, index), SEGMENT);
}

/** Places a snapshot of `bytes` that has a valid manifest and checksum, but cannot be loaded. Returns its folder. */
export function placeSnapshot(
  store: CountingStore,
  { index, timeMs, isScheduled, bytes = 1 }: { index: number; timeMs: number; isScheduled: boolean; bytes?: number },
): string {
  const folder = snapshotFolder('c', index, 'aaaaaaaa');
  const content = new Uint8Array(bytes);
  const parts = Object.entries({ data: 'data.rdb', state: 'state' }).map(([name, object]) => ({
    name,
    key: folder + object,
    bytes,
    sha256: sha256(content),
  }));
  for (const { key } of parts) store.place(key, content);
  if (isScheduled) store.place(folder + SCHEDULED_FLAG, new Uint8Array(0));
  const head = { clusterId: 'c', index, term: 1, timeMs, machineVersion: 1, digest: '0'.repeat(16) };
  store.place(
    folder + MANIFEST,
    encodeManifest({ ...head, createdMs: timeMs, release: 'test', encryptionKeyId: null, parts }),
  );
  return folder;
}
