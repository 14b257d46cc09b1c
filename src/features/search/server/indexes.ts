// All indexes of this node: follows their definitions and the keyspace, fills them, and frees them.
//
// What must hold: nothing here throws into apply, or influences the state. An index that lacks memory fails on this
// node, and the node goes on.
import { errorText } from '../../../base/errors.ts';
import { MiB } from '../../../base/limits.ts';
import { SPARE_BYTES_MIN } from '../../../base/memory-needs.ts';
import type { ServerHost } from '../../../server/host.ts';
import { excessBytesOf } from '../../../server/memory-ceiling.ts';
import type { ApplyObserver } from '../../../server/service.ts';
import { GuardedChanges } from '../../../store/keyspace/guarded-changes.ts';
import type { KeyChanges } from '../../../store/keyspace/keyspace-context.ts';
import type { Keyspace } from '../../../store/keyspace/keyspace.ts';
import type { Handle } from '../../../store/keyspace/types.ts';
import { type IndexDefinition, indexesIn, schemaIn } from '../machine/catalog.ts';
import { Prefixes } from '../machine/prefixes.ts';
import type { Schema } from '../machine/schema.ts';
import { SearchError } from '../machine/arg-reader.ts';
import { EXACT_VECTORS_MAX } from './cells/trainer.ts';
import { heapBytesOf, Index } from './index/index.ts';
import type { Store } from './index/store.ts';
import { Stores } from './index/stores.ts';
import type { Pace, Work } from './pace.ts';

type Host = Pick<ServerHost, 'ceiling' | 'engine' | 'log' | 'monotonicMs' | 'observers' | 'options'>;

/** Time for the indexing that the records of one turn cause. The rest is left to `work`. */
const UPKEEP_MS = 5;
/** Growth after which the machine's free memory is read again, which costs system calls. */
const SPARE_READ_BYTES = 16 * MiB;
const NO_MEMORY = 'this node lacks the memory for it';
const RETRY_MS = 10_000;
/** A fill is tried again once there is this much more room than it had. */
const RETRY_ROOM_FACTOR = 1.25;
/** Time without room under the memory limit after which the keyspace's defragmentation is taken not to suffice. */
const REFILL_AFTER_MS = 10_000;
/** Least time between two fills that are made to close holes. */
const REFILL_PAUSE_MS = 60_000;

/** An index, as this node has it. */
export interface Held extends IndexDefinition {
  /** Undefined if this build cannot read the definition. */
  readonly schema: Schema | undefined;
  /** Undefined after a failure. */
  index: Index | undefined;
  isFilled: boolean;
  failure: { readonly reason: string; readonly retryMs: number; readonly neededBytes: number } | undefined;
}

export class Indexes implements ApplyObserver, KeyChanges {
  /** True from a start or a snapshot until all indexes are filled or have failed. */
  isRebuilding = false;
  readonly #server: Host;
  readonly #pace: Pace;
  readonly #stores: Stores;
  /** Called when `work` has something to do. */
  readonly #wake: () => void;
  readonly #listener = new GuardedChanges(this, (thrown) => this.failAll(thrown));
  #held = new Map<string, Held>();
  #prefixes = prefixesOf([]);
  #keyspace: Keyspace | undefined;
  /** `Definitions.changes` at the last `follow`. */
  #followed = -1;
  /** Indexes that may have queued keys. */
  readonly #unsettled = new Set<Index>();
  #fill: { readonly work: Work; readonly held: readonly Held[]; share: number } | undefined;
  /** Indexes that are being freed in a store which others still use. */
  #freeing: { readonly store: Store; readonly work: Work }[] = [];
  /** Indexes whose cells needed work at a tick. */
  readonly #training = new Set<Index>();
  /** End of the time for upkeep in this turn; 0: none was used. */
  #upkeepUntilMs = 0;
  /** Size of the stores at the last reading of the machine's free memory. */
  #spareReadAtBytes = 0;
  /** Value of `#spareBytes` below which an index fails. */
  #spareBytesMin = 0;
  /** Earliest time for `#refillIfWasteful`. */
  #refillMs = 0;

  constructor(server: Host, pace: Pace, wake: () => void, exactVectorsMax = EXACT_VECTORS_MAX) {
    const isOn = (): boolean => server.engine.machine.settings['search-approximate'] === 1;
    this.#stores = new Stores(pace, { exactVectorsMax, isOn });
    this.#server = server;
    this.#pace = pace;
    this.#wake = wake;
  }

  get all(): readonly Held[] {
    return [...this.#held.values()];
  }

  get usedBytes(): number {
    this.#stores.count();
    return this.#stores.usedBytes;
  }

  /** Returns the index with this name, not alias; undefined while the node has no data. */
  get(name: string): Held | undefined {
    this.follow();
    return this.#held.get(name);
  }

  /** Returns how much of an index is filled, from 0 to 1. */
  shareOf(held: Held): number {
    return held.isFilled ? 1 : this.#fill?.held.includes(held) === true ? this.#fill.share : 0;
  }

  /** Takes over changes of the definitions, and a new keyspace. Must run between two records. */
  follow(): void {
    const { loading, machine } = this.#server.engine;
    // Filling once costs less than following the replay of the log.
    const keyspace =
      machine.bootstrapped && (!loading || this.#keyspace === machine.keyspace) ? machine.keyspace : undefined;
    if (keyspace === this.#keyspace && machine.definitions.changes === this.#followed) return;
    this.#followed = machine.definitions.changes;
    const isNew = keyspace !== this.#keyspace;
    if (isNew) {
      this.#keyspace?.listen(this.#listener, false);
      this.#keyspace = keyspace;
      this.#abandon();
      this.#held.clear();
    }
    const before = this.#held;
    this.#held = new Map();
    for (const definition of keyspace === undefined ? [] : indexesIn(machine.definitions)) {
      const same = before.get(definition.name)?.text === definition.text ? before.get(definition.name) : undefined;
      if (same !== undefined) before.delete(definition.name);
      this.#held.set(definition.name, same ?? newHeld(definition));
    }
    for (const held of before.values()) this.#discard(held);
    this.isRebuilding ||= isNew && this.#held.size > 0;
    this.#arrange();
  }

  /** Gives every index that has not failed its contents, and listens for their keys. */
  #arrange(): void {
    const { ceiling, engine, observers } = this.#server;
    const { all } = this;
    if (all.every(({ index }) => index === undefined)) this.#abandon();
    const marginBytes = ceiling.ownBytes === 0 ? Infinity : ceiling.room.marginBytes;
    for (const held of all) {
      const { failure, index, schema } = held;
      if (schema === undefined || failure !== undefined || index !== undefined) continue;
      if (ceiling.ownRoomBytes < heapBytesOf(schema)) this.#fail(held, NO_MEMORY, heapBytesOf(schema));
      else held.index = new Index(schema, this.#stores.take(marginBytes), engine.machine);
      this.#report();
    }
    const indexes = all.flatMap(({ index }) => index ?? []);
    const isListening = indexes.length > 0;
    this.#prefixes = prefixesOf(indexes);
    this.#keyspace?.listen(this.#listener, isListening);
    observers[isListening ? 'add' : 'remove'](this);
    this.isRebuilding &&= isListening;
    if (isListening) this.#wake();
  }

  /** Drops the contents of all indexes at once. */
  #abandon(): void {
    this.#stores.abandonAll();
    this.#fill = undefined;
    this.#freeing = [];
    this.#prefixes = prefixesOf([]);
    this.#unsettled.clear();
    this.#training.clear();
    this.#spareReadAtBytes = this.#spareBytesMin = 0;
    this.#report();
    for (const held of this.#held.values()) Object.assign(held, { index: undefined, isFilled: false });
  }

  #discard(held: Held): void {
    if (held.index === undefined) return;
    this.#unsettled.delete(held.index);
    this.#training.delete(held.index);
    const { store } = held.index;
    this.#stores.leave(store);
    if (store.isAbandoned) this.#freeing = this.#freeing.filter((freeing) => freeing.store !== store);
    else this.#freeing.push({ store, work: held.index.free() });
    this.#report();
    Object.assign(held, { index: undefined, isFilled: false });
  }

  /** Fails all indexes, since any of their stores may be damaged. */
  failAll(thrown: unknown): void {
    const neededBytes = this.usedBytes;
    this.#abandon();
    for (const held of this.all) this.#fail(held, errorText(thrown), neededBytes);
    this.#arrange();
    this.#wake();
  }

  #fail(held: Held, reason: string, neededBytes: number): void {
    if (held.failure !== undefined) return;
    this.#server.log.error({ index: held.name, error: reason }, 'an index has failed on this node; will retry');
    held.failure = { reason, retryMs: this.#server.monotonicMs() + RETRY_MS, neededBytes };
    this.#discard(held);
  }

  get #spareBytes(): number {
    return (this.#server.options.spareBytes?.() ?? Infinity) - SPARE_BYTES_MIN;
  }

  readonly #roomBytes = (): number => Math.min(this.#server.ceiling.ownRoomBytes, this.#spareBytes);

  #report(): void {
    const { ceiling, engine } = this.#server;
    const stores = this.#stores;
    stores.count();
    engine.indexBytes = stores.usedBytes;
    engine.vacantBytes = stores.vacantBytes;
    ceiling.room.derivedHoleBytes = stores.holeBytes;
  }

  /** Counts the memory after an index has done some work, and fails one index if there is no more. */
  #account(): void {
    const { ceiling, engine } = this.#server;
    const beforeBytes = engine.indexBytes;
    this.#report();
    const usedBytes = engine.indexBytes;
    const hasGrown = usedBytes > beforeBytes;
    // Memory that is being freed may be all that is missing.
    if (!hasGrown || this.#freeing.length > 0) return;
    if (!this.#isMachineShort(usedBytes) && ceiling.ownRoomBytes >= 0 && !this.#doesFillPassMaxmemory) return;
    // An index that answers searches stays as long as any other can go, and the largest makes the most room.
    const largest = this.all
      .filter(({ index }) => index !== undefined)
      .sort((a, b) => Number(a.isFilled) - Number(b.isFilled) || b.index!.usedBytes - a.index!.usedBytes)[0]!;
    this.#fail(largest, NO_MEMORY, largest.index!.usedBytes);
    this.#arrange();
    this.#wake();
  }

  /** Memory that `maxmemory` leaves free, negative above it; Infinity without one, or if its policy evicts. */
  get #maxmemoryRoomBytes(): number {
    const { engine, options } = this.#server;
    const { maxmemory, maxmemoryPolicy } = options.config;
    if (maxmemory === 0 || maxmemoryPolicy !== 'noeviction') return Infinity;
    const { pendingFreeBytes, usedBytes } = engine.machine.keyspace;
    return maxmemory - (usedBytes - pendingFreeBytes + engine.derivedBytes - engine.vacantBytes);
  }

  /** True if the indexes that are being filled pass `maxmemory` by more than a little. A rebuild gets what it had. */
  get #doesFillPassMaxmemory(): boolean {
    if (this.#fill === undefined || this.isRebuilding) return false;
    const excessBytes = excessBytesOf(this.#server.options.config.maxmemory);
    if (-this.#maxmemoryRoomBytes <= excessBytes) return false;
    return this.#fill.held.reduce((bytes, { index }) => bytes + (index?.usedBytes ?? 0), 0) > excessBytes;
  }

  #isMachineShort(usedBytes: number): boolean {
    if (Math.abs(usedBytes - this.#spareReadAtBytes) < SPARE_READ_BYTES) return false;
    this.#spareReadAtBytes = usedBytes;
    const spareBytes = this.#spareBytes;
    const isShort = spareBytes < this.#spareBytesMin;
    // The machine may not get a failed index's memory back. The other indexes can still grow into it, as long as
    // half of the machine's reserve is left.
    if (isShort) this.#spareBytesMin = Math.max(spareBytes - SPARE_READ_BYTES / 2, -SPARE_BYTES_MIN / 2);
    else if (spareBytes >= 0) this.#spareBytesMin = 0;
    return isShort;
  }

  /** Does what `Index.settle` does, and watches the memory. */
  settle(index: Index): boolean {
    if (index.store.isAbandoned) return false;
    try {
      const isSettled = index.settle();
      if (isSettled) this.#unsettled.delete(index);
      this.#account();
      return isSettled;
    } catch (thrown) {
      this.failAll(thrown);
      return false;
    }
  }

  /** Looks for cells that need work, and tries failed indexes again once there is room. */
  tick(nowMs: number): void {
    this.follow();
    this.#refillIfWasteful(nowMs);
    this.#stores.collectWith(this.#server.options.collectGarbage);
    for (const held of this.#held.values()) {
      const { failure, index, isFilled } = held;
      if (isFilled && index!.trainers.some((trainer) => trainer.hasWork(this.#roomBytes))) {
        this.#training.add(index!);
        this.#wake();
      }
      if (failure === undefined || nowMs < failure.retryMs || this.#freeing.length > 0) continue;
      const hasRoom = Math.min(this.#roomBytes(), this.#maxmemoryRoomBytes) > failure.neededBytes * RETRY_ROOM_FACTOR;
      held.failure = hasRoom ? undefined : { ...failure, retryMs: nowMs + RETRY_MS };
      if (hasRoom) this.#arrange();
    }
  }

  /**
   * Fills the indexes of one store anew if their unused memory keeps the node without room, or at its ceiling. Nothing
   * else frees it, so writes would be refused for good. Searches wait meanwhile, which is why this is the last resort.
   */
  #refillIfWasteful(nowMs: number): void {
    const { ceiling, log } = this.#server;
    const isNeeded = ceiling.needsVacantBytes || (ceiling.room.isExhausted && ceiling.room.areIndexesWasteful);
    const store = isNeeded ? this.#stores.mostWasteful : undefined;
    if (store === undefined) this.#refillMs = Math.max(this.#refillMs, nowMs + REFILL_AFTER_MS);
    if (store === undefined || nowMs < this.#refillMs) return;
    this.#refillMs = nowMs + REFILL_PAUSE_MS;
    const { wasteBytes } = store;
    for (const held of this.all.filter(({ index }) => index?.store === store)) {
      log.warn({ index: held.name, wasteBytes }, 'filling an index anew, since this node needs its unused memory');
      this.#discard(held);
    }
    this.#arrange();
  }

  /** Works until the slice is over. Returns true if there is more. */
  work(): boolean {
    this.follow();
    try {
      // Freeing comes first, since no index fails for lack of memory until it has ended.
      return this.#freeSome() || this.#settleAll() || this.#fillSome() || this.#trainSome();
    } catch (thrown) {
      this.failAll(thrown);
      return false;
    }
  }

  /** Returns true if there is more. An index that is not done goes last, so that all get their turns. */
  #settleAll(): boolean {
    for (const index of this.#unsettled) {
      if (this.settle(index)) continue;
      if (this.#unsettled.delete(index)) this.#unsettled.add(index);
      return true;
    }
    return false;
  }

  #freeSome(): boolean {
    if (this.#freeing.length === 0) return false;
    while (this.#freeing[0]?.work.next().done === true) this.#freeing.shift();
    this.#report();
    return this.#freeing.length > 0;
  }

  #trainSome(): boolean {
    const [index] = this.#training;
    if (index === undefined) return false;
    // Settling may fail the index.
    if (!this.settle(index) || !this.#training.has(index)) return true;
    if (!index.train(this.#roomBytes)) this.#training.delete(index);
    this.#account();
    return true;
  }

  #fillSome(): boolean {
    if (this.#fill === undefined) {
      const held = this.all.filter(({ index, isFilled }) => index !== undefined && !isFilled);
      this.isRebuilding &&= held.length > 0;
      if (held.length === 0) return false;
      this.#fill = { work: this.#filling(held), held, share: 0 };
    }
    if (this.#fill.work.next().done === true) this.#fill = undefined;
    return true;
  }

  /**
   * Visits all keys from the last to the first. A key that moves meanwhile comes from the end, and a new one is reported
   * like any change, so none is missed.
   */
  *#filling(all: readonly Held[]): Work {
    const keyspace = this.#keyspace!;
    const db = keyspace.database(0);
    const pairs = all.map((held) => [held, held.index!] as const);
    const prefixes = new Prefixes(pairs, ([, index]) => index.schema.prefixes);
    const visit = ([held, index]: readonly [Held, Index], key: Handle): void => {
      if (held.index === index) this.#changed(index, key);
    };
    const { size } = db;
    for (let position = size - 1; position >= 0; position = Math.min(position, db.size) - 1) {
      const key = db.at(position);
      prefixes.each(keyspace.keySpan(key), visit, key);
      this.#pace.spend(20);
      if (!this.#settleAll() && !this.#pace.isDue && this.#freeing.length === 0) continue;
      if (this.#fill !== undefined) this.#fill.share = 1 - position / size;
      yield;
    }
    for (const [held, index] of pairs) held.isFilled ||= held.index === index;
  }

  readonly #changed = (index: Index, key: Handle): void => {
    const keyspace = this.#keyspace!;
    index.changed(keyspace.keySpan(key), keyspace.type(key) === index.type);
    this.#unsettled.add(index);
  };

  // --- KeyChanges and ApplyObserver

  added(): void {
    // `changed` follows.
  }

  changed(db: number, key: Handle): void {
    if (db === 0) this.#prefixes.each(this.#keyspace!.keySpan(key), this.#changed, key);
  }

  removed(db: number, key: Handle): void {
    this.changed(db, key);
  }

  cleared(db: number): void {
    if (db !== 0 || this.all.every(({ index }) => index === undefined)) return;
    this.#abandon();
    // The next `follow` fills the indexes that are left.
    this.#followed = -1;
  }

  swapped(a: number, b: number): void {
    this.cleared(Math.min(a, b));
  }

  ran(): void {
    // A record may change a key many times, and it is indexed once.
  }

  /** Indexing here slows apply, and with it the writers, so that the queues stay short. */
  recordEnded(): void {
    if (this.#unsettled.size === 0) return;
    const nowMs = this.#server.monotonicMs();
    if (this.#upkeepUntilMs === 0) {
      this.#upkeepUntilMs = nowMs + UPKEEP_MS;
      this.#server.options.clock.endOfTurn(() => (this.#upkeepUntilMs = 0));
    }
    if (nowMs >= this.#upkeepUntilMs) return this.#wake();
    this.#pace.begin(this.#upkeepUntilMs - nowMs, nowMs);
    if (this.#settleAll()) this.#wake();
  }
}

const prefixesOf = (indexes: readonly Index[]): Prefixes<Index> =>
  new Prefixes(indexes, ({ schema }) => schema.prefixes);

function newHeld(definition: IndexDefinition): Held {
  const held = { ...definition, index: undefined, isFilled: false };
  try {
    return { ...held, schema: schemaIn(definition.text), failure: undefined };
  } catch (thrown) {
    if (!(thrown instanceof SearchError)) throw thrown;
    const reason = `this release cannot read its definition (${thrown.message})`;
    return { ...held, schema: undefined, failure: { reason, retryMs: Infinity, neededBytes: 0 } };
  }
}
