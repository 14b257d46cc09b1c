// Copies keys to another cluster while commands go on: gives pages of commands that load the scripts, create keys, and
// propagate the changes of those created before. The receiver pulls the pages, so nothing piles up here but changes.
//
// What must hold: a receiver that applies all pages in order has the keys as they are here whenever `isWhole`.
// Before that a page may end inside a value or a transaction, so the receiver must not serve its keys.
import type { OpenSpill } from '../../base/interfaces/spill-file.ts';
import { MiB } from '../../base/limits.ts';
import type { ChangedKey } from '../../commands/effects/changed-keys.ts';
import { PAUSE } from '../../commands/parts/part.ts';
import type { Machine } from '../../engine/machine/machine.ts';
import { commandFrame } from '../../resp/frame.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { KeyInParts } from '../replicas/key-in-parts.ts';
import { KeyWalk } from '../replicas/key-walk.ts';
import type { StreamReader, ReplicaStream, Propagated } from '../replicas/stream.ts';
import { goesInParts, keyAt, wholeKeyCommands } from '../replicas/whole-keys.ts';
import { PAGE_BYTES, PAGE_WORK_MS } from './steps.ts';
import { unitBytes } from './units.ts';

/** Most keys that are visited for one page: a few milliseconds. Clients wait for all pages that are asked for at once. */
const PAGE_KEYS_MAX = 1024;
/** Most bytes of changes that wait for the receiver. */
const WAITING_BYTES_MAX = 256 * MiB;

interface Host {
  readonly engine: { readonly machine: Pick<Machine, 'scripting'> };
  readonly keyspace: Keyspace;
  readonly options: { readonly openSpill?: OpenSpill };
  readonly replicas: { readonly stream: ReplicaStream; watch(keyspace: Keyspace): void };
}

interface Page {
  readonly bytes: Uint8Array;
  /** Share of changes in the page. */
  readonly changeBytes: number;
}

/** Pages of a large key that are yet to be cut. */
interface LargeKey {
  readonly db: number;
  readonly parts: KeyInParts;
  /** True if a command has put the value there, and not the walk. */
  readonly isChange: boolean;
  /** Memory of the value, if it counts among the changes that wait. */
  readonly changeBytes: number;
}

export class KeyCopy implements StreamReader {
  readonly #keyspace: Keyspace;
  readonly #host: Host;
  readonly #walk: KeyWalk;
  dump: KeyWalk | undefined;
  /** Full pages, oldest first, and the commands of the next one. */
  readonly #pages: (Page | LargeKey)[] = [];
  #open: Propagated[] = [];
  #openBytes = 0;
  #openChangeBytes = 0;
  #openWorkMs = 0;
  #changeBytes = 0;

  /** Must be called between two records. */
  constructor(host: Host) {
    this.#host = host;
    this.#keyspace = host.keyspace;
    this.dump = this.#walk = new KeyWalk(host.keyspace);
    host.replicas.watch(host.keyspace);
    host.replicas.stream.add(this, host.keyspace);
    for (const { isLoaded, source } of host.engine.machine.scripting.scripts.records)
      if (isLoaded) this.#put({ db: 0, frame: commandFrame(['SCRIPT', 'LOAD', source]) });
  }

  /** True once changes may have been missed: the receiver must begin anew. */
  get isLost(): boolean {
    return !this.#host.replicas.stream.has(this) || this.#host.keyspace !== this.#keyspace;
  }

  /** True while the pages taken so far have all keys and all their changes. */
  get isWhole(): boolean {
    return this.#pages.length === 0 && this.#open.length === 0 && this.#walk.nextDatabase() < 0;
  }

  /** Returns the next page, which may be empty. The copy must not be lost. */
  take(): Uint8Array {
    if (this.#pages.length === 0) this.#visit();
    if (this.#pages.length === 0) this.#endPage();
    const page = this.#pages[0]!;
    if ('parts' in page) return this.#cut(page);
    this.#pass();
    return page.bytes;
  }

  #pass(): void {
    this.#changeBytes -= this.#pages.shift()!.changeBytes;
  }

  #cut({ db, parts }: LargeKey): Uint8Array {
    try {
      const args = parts.next();
      if (args === undefined) this.#pass();
      return unitBytes(args === undefined || args === PAUSE ? [] : [{ db, frame: commandFrame(args) }]);
    } catch (thrown) {
      this.close();
      throw thrown;
    }
  }

  close(): void {
    this.#host.replicas.stream.remove(this);
    for (const page of this.#pages.splice(0)) if ('parts' in page) page.parts.close();
    this.#open = [];
  }

  onUnit(unit: readonly Propagated[], workMs: number): void {
    for (const propagated of unit) this.#put(propagated, true);
    this.#openWorkMs += workMs;
    if (this.#openWorkMs >= PAGE_WORK_MS) this.#endPage();
    if (!this.takes(0)) this.close();
  }

  onLargeKey({ db, handle }: ChangedKey): void {
    this.#putKey(db, handle, true);
    if (!this.takes(0)) this.close();
  }

  save(): () => void {
    const [pages, open, length] = [this.#pages.length, this.#open, this.#open.length];
    const counts = [this.#openBytes, this.#openChangeBytes, this.#openWorkMs, this.#changeBytes] as const;
    return () => {
      for (const page of this.#pages.splice(pages)) if ('parts' in page) page.parts.close();
      open.length = length;
      this.#open = open;
      [this.#openBytes, this.#openChangeBytes, this.#openWorkMs, this.#changeBytes] = counts;
    };
  }

  takes(bytes: number): boolean {
    return this.#changeBytes + bytes <= WAITING_BYTES_MAX;
  }

  /** Fills a page with keys. A large key ends it, and the changes that follow wait behind its parts. */
  #visit(): void {
    let db = this.#walk.nextDatabase();
    for (let keys = 0; db >= 0 && keys < PAGE_KEYS_MAX && this.#pages.length === 0; keys++) {
      const h = this.#walk.nextKey(db);
      if (h === 0) db = this.#walk.nextDatabase();
      else this.#putKey(db, h, false);
    }
    if (db < 0) this.#host.replicas.stream.dumped(this);
  }

  #putKey(db: number, h: Handle, isChange: boolean): void {
    const keyspace = this.#keyspace;
    const to = { kind: 'holdfast', id: 'copy' } as const;
    const key = keyAt(keyspace, h);
    if (!goesInParts(keyspace, h, to)) {
      for (const args of wholeKeyCommands(keyspace, key, to)) this.#put({ db, frame: commandFrame(args) }, isChange);
      return;
    }
    if (this.#open.length > 0) this.#endPage();
    // One value of any size may wait. Further ones count, or a key that is replaced all the time would fill the memory.
    const isCounted = isChange && this.#pages.some((page) => 'parts' in page && page.isChange);
    const changeBytes = isCounted ? keyspace.memoryUsage(h) : 0;
    const parts = new KeyInParts(keyspace, key, to, this.#host.options.openSpill);
    this.#pages.push({ db, parts, isChange, changeBytes });
    this.#changeBytes += changeBytes;
  }

  #put(propagated: Propagated, isChange = false): void {
    if (isChange) {
      this.#changeBytes += propagated.frame.length;
      this.#openChangeBytes += propagated.frame.length;
    }
    this.#open.push(propagated);
    this.#openBytes += propagated.frame.length;
    if (this.#openBytes >= PAGE_BYTES) this.#endPage();
  }

  #endPage(): void {
    this.#pages.push({ bytes: unitBytes(this.#open), changeBytes: this.#openChangeBytes });
    this.#open = [];
    this.#openBytes = this.#openChangeBytes = this.#openWorkMs = 0;
  }
}
