// Table of watched keys: ends a watch at the first change of one of its keys, by the rules of Redis's WATCH.
//
// What must hold:
// - A watch is `unchanged` only if none of its keys has changed since it was added, and `changed` only if one has.
//   Where the table cannot tell, the watch is `unknown`. A watch never leaves these two states.
// - A key's expiry, eviction or flush is a change if the key existed, and SWAPDB if it exists before or after. A key
//   exists until log time passes its deadline. The closing of a key's slot is a change too: another shard may write it.
// - A write that is undone is no change.
// - The state of a watch depends only on its keys and on the log, never on other watches.
// - The keyspace reports changes to the table only while some watch is `unchanged`.
import { must } from '../../base/assert.ts';
import { keySlot } from '../../commands/cluster/slots.ts';
import type { SlotRules } from '../../commands/rules.ts';
import type { KeyChanges } from '../../store/keyspace/keyspace-context.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import type { Handle } from '../../store/keyspace/types.ts';

export type WatchState = 'unchanged' | 'changed' | 'unknown';

export interface WatchedName {
  readonly db: number;
  readonly key: Uint8Array;
  /** True if the key existed when it was added. */
  readonly existed: boolean;
}

/** Keys that one transaction depends on. */
export interface Watch {
  readonly names: readonly WatchedName[];
  /** Returns the state at the present log time. */
  state(): WatchState;
  add(db: number, key: Uint8Array, existed?: boolean): void;
  /** Stops watching. An `unchanged` watch becomes `unknown`. */
  release(): void;
}

/** Watched key, in the list of those with the same hash. */
interface Link extends WatchedName {
  readonly watch: OpenWatch;
  readonly hash: number;
  previous: Link | undefined;
  next: Link | undefined;
}

interface OpenWatch {
  readonly names: Link[];
  state: WatchState;
  /** True while a change of one of its keys may still be undone. */
  isTouched: boolean;
  readonly ended: (() => void) | undefined;
}

export interface WatchTableHost {
  readonly timeMs: number;
  readonly slots: SlotRules;
}

/** Bits of a hash that V8 keeps without an allocation. */
const SMALL_INTEGER_MASK = 0x3fff_ffff;

export class WatchTable implements KeyChanges {
  readonly #host: WatchTableHost;
  #followed: Keyspace | undefined;
  /** `HiddenDatabases.installs` when the table began to listen. */
  #installs = 0;
  /** Watches that are `unchanged`, and their keys by hash. */
  readonly #open = new Set<OpenWatch>();
  readonly #byHash = new Map<number, Link>();

  constructor(host: WatchTableHost) {
    this.#host = host;
  }

  /** Number of watches that wait for a change. */
  get size(): number {
    return this.#open.size;
  }

  get #keyspace(): Keyspace {
    return must(this.#followed, 'keys are watched only in a machine that has data');
  }

  /** Switches to another keyspace, whose past the table has not seen. */
  follow(keyspace: Keyspace): void {
    this.loseTrack();
    this.#followed = keyspace;
  }

  /** Begins a watch without keys. `ended` is called once, when it is no longer `unchanged`. */
  open(ended?: () => void): Watch {
    const watch: OpenWatch = { names: [], state: 'unchanged', isTouched: false, ended };
    if (this.#open.add(watch).size === 1) {
      this.#installs = this.#keyspace.hidden.installs;
      this.#keyspace.listen(this, true);
    }
    return {
      names: watch.names,
      state: () => this.#stateOf(watch),
      add: (db, key, existed = this.#exists(db, key)) => this.#add(watch, db, key, existed),
      release: () => this.#end(watch, 'unknown'),
    };
  }

  /** Ends all watches as `unknown`: keys may have changed without a report. */
  loseTrack(): void {
    for (const watch of this.#open) this.#end(watch, 'unknown');
  }

  slotsChanged(): void {
    this.#endWhere(({ key }) => this.#isClosed(key));
  }

  #add(watch: OpenWatch, db: number, key: Uint8Array, existed: boolean): void {
    const hash = this.#keyspace.hashOfName(key) & SMALL_INTEGER_MASK;
    const link: Link = { db, key, existed, watch, hash, previous: undefined, next: undefined };
    watch.names.push(link);
    if (watch.state !== 'unchanged') return;
    link.next = this.#byHash.get(hash);
    if (link.next !== undefined) link.next.previous = link;
    this.#byHash.set(hash, link);
    if (this.#isClosed(key)) this.#end(watch, 'changed');
  }

  /** Looks for expired keys first: the keyspace reports them only when they are deleted. */
  #stateOf(watch: OpenWatch): WatchState {
    if (watch.state === 'unchanged' && watch.names.some(({ db, key, existed }) => existed && !this.#exists(db, key)))
      this.#end(watch, 'changed');
    return watch.state;
  }

  #exists(db: number, key: Uint8Array): boolean {
    const database = this.#keyspace.database(db);
    const h = database.find(key, 0, key.length);
    return h !== 0 && !database.isExpired(h, this.#host.timeMs);
  }

  #isClosed(key: Uint8Array): boolean {
    const { slots } = this.#host;
    return slots.isPartial && !slots.isOpen(keySlot(key, 0, key.length));
  }

  #end(watch: OpenWatch, state: WatchState): void {
    if (!this.#open.delete(watch)) return;
    watch.state = state;
    for (const link of watch.names) {
      const { hash, next, previous } = link;
      if (next !== undefined) next.previous = previous;
      if (previous !== undefined) previous.next = next;
      else if (next !== undefined) this.#byHash.set(hash, next);
      else this.#byHash.delete(hash);
      link.previous = link.next = undefined;
    }
    if (this.#open.size === 0) this.#keyspace.listen(this, false);
    watch.ended?.();
  }

  #endWhere(hasChanged: (name: WatchedName) => boolean): void {
    for (const watch of this.#open) if (watch.names.some(hasChanged)) this.#end(watch, 'changed');
  }

  /** Ends the watches of a key. Its removal is no change for those that found it expired. */
  #touch(db: number, h: Handle, isRemoved: boolean): void {
    const keyspace = this.#keyspace;
    const first = this.#byHash.get(keyspace.hashOfKey(h) & SMALL_INTEGER_MASK);
    if (first === undefined) return;
    const { bytes, start, end } = keyspace.keySpan(h);
    const key = bytes.subarray(start, end);
    const touched: OpenWatch[] = [];
    for (let link: Link | undefined = first; link !== undefined; link = link.next)
      if (link.db === db && (link.existed || !isRemoved) && Buffer.compare(link.key, key) === 0)
        touched.push(link.watch);
    for (const watch of touched) this.#endOnceFinal(watch);
  }

  #endOnceFinal(watch: OpenWatch): void {
    const { journal } = this.#keyspace;
    if (!journal.isOpen) return this.#end(watch, 'changed');
    if (watch.isTouched) return;
    watch.isTouched = true;
    journal.onUndo(() => (watch.isTouched = false));
    journal.onCommit(() => this.#end(watch, 'changed'));
  }

  // --- KeyChanges

  added(): void {
    // `changed` follows.
  }

  changed(db: number, h: Handle): void {
    if (!this.#keyspace.isUnwatchedChange) this.#touch(db, h, false);
  }

  removed(db: number, h: Handle): void {
    this.#touch(db, h, true);
  }

  cleared(number: number): void {
    // A standby has installed a new copy, in which any key may be as it was.
    if (this.#keyspace.hidden.installs !== this.#installs) this.loseTrack();
    else this.#endWhere(({ db, existed }) => db === number && existed);
  }

  swapped(a: number, b: number): void {
    this.#endWhere(({ db, key, existed }) => (db === a || db === b) && (existed || this.#exists(db, key)));
  }
}
