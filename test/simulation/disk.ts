// A node's simulated disk. SimDisk is the state that survives a crash. SimLogStore is the open log of one life of the
// node: reads see every submitted append, and a crash keeps a prefix of them.
//
// These invariants ensure that a fault found is the product's: an append is reported only after it is in `durable`;
// appends become durable in order; after a failure none does.
import { assert } from '../../src/base/assert.ts';
import { entryError, entryIndex, EntryKind, entryKind, entryTerm, entryTimeMs } from '../../src/base/entry.ts';
import { LOG_START, type LogBase } from '../../src/base/log-base.ts';
import type { DiskSpace, HardState, LogAppend, LogStore } from '../../src/base/interfaces/log-store.ts';
import { decodeIncarnationChange } from '../../src/log/consensus/incarnations.ts';
import type { Prng } from '../../src/base/prng.ts';
import type { SimThread } from './clock.ts';
import type { Scheduler } from './scheduler.ts';
import { Violation } from './trace.ts';

/** An append or a reset. */
interface Write extends LogAppend {
  readonly base?: LogBase;
}

/** Log, hard state and meta at one moment. */
class Contents {
  hardState: HardState = { term: 0, vote: 0, commit: 0 };
  base: LogBase = LOG_START;
  /** Entries after the base: the entry at `index` is at [index − base.index − 1]. */
  entries: Uint8Array[] = [];
  meta = new Map<string, Uint8Array>();

  get lastIndex(): number {
    return this.base.index + this.entries.length;
  }

  get bytes(): number {
    return bytesOf(this.entries);
  }

  apply(append: Write, bugs: DiskBugs): void {
    if (append.base !== undefined) {
      this.entries = bugs.resetKeepsSuffix === true ? this.entries.slice(append.base.index - this.base.index) : [];
      this.base = this.#based(append.base, bugs);
    }
    const first = append.entries[0];
    if (first !== undefined) {
      const index = entryIndex(first);
      assert(
        index > this.base.index && index <= this.lastIndex + 1,
        () => `append at ${index} leaves a gap after ${this.lastIndex}`,
      );
      this.entries.length = index - 1 - this.base.index;
      append.entries.forEach((entry, i) => {
        assert(entryError(entry) === undefined, () => `append of a broken entry: ${entryError(entry)}`);
        assert(entryIndex(entry) === index + i, 'appended entries are consecutive');
        this.entries.push(entry);
      });
    }
    if (append.hardState !== undefined) this.hardState = append.hardState;
    if (append.meta !== undefined) for (const [name, value] of append.meta) this.meta.set(name, value);
  }

  /** Runs the checks that the real store runs when it opens. */
  check(): void {
    let term = this.base.term;
    this.entries.forEach((entry, i) => {
      const index = this.base.index + 1 + i;
      if (entryIndex(entry) !== index || entryTerm(entry) < term) {
        throw new Violation(
          'log on disk',
          `entry ${entryIndex(entry)} of term ${entryTerm(entry)} stands at ${index}, behind term ${term}`,
        );
      }
      term = entryTerm(entry);
    });
    if (this.hardState.commit > this.lastIndex)
      throw new Violation('log on disk', `commit is ${this.hardState.commit}, and it ends at ${this.lastIndex}`);
  }

  copy(): Contents {
    const copy = new Contents();
    copy.hardState = this.hardState;
    copy.base = this.base;
    copy.entries = this.entries.slice();
    copy.meta = new Map(this.meta);
    return copy;
  }

  term(index: number): number | undefined {
    if (index === this.base.index) return this.base.term;
    const entry = this.entries[index - this.base.index - 1];
    return entry === undefined ? undefined : entryTerm(entry);
  }

  cut(to: number, bugs: DiskBugs): void {
    if (to <= this.base.index || to > this.lastIndex) return;
    const last = this.entries[to - this.base.index - 1]!;
    this.entries = this.entries.slice(to - this.base.index);
    this.base = this.#based({ index: to, term: entryTerm(last), timeMs: entryTimeMs(last) }, bugs);
  }

  #based(base: LogBase, bugs: DiskBugs): LogBase {
    return bugs.forgetBaseTerm === true ? { ...base, term: 0 } : base;
  }
}

const bytesOf = (entries: readonly Uint8Array[]): number => entries.reduce((sum, entry) => sum + entry.length, 0);

/** Sizes of a disk that can fill, scaled to the few bytes that simulated clients write. */
export const SMALL_DISK = { totalBytes: 1 << 20, segmentBytes: 1 << 13 } as const;
const CUT_TOO_FAR = 20;
/** Interval between checks for space on a full disk. */
const ROOM_WAIT_MS = 5;

/** Seeded bugs of the disk, for the tests of the simulation. */
export interface DiskBugs {
  /** Appends are reported at once and become durable later, if the node lives. */
  readonly reportEarly?: boolean;
  /** A crash loses the newest vote. */
  readonly dropVote?: boolean;
  /** A compaction removes more entries than requested. */
  readonly cutTooFar?: boolean;
  /** A reset keeps the old log's entries after the new base. */
  readonly resetKeepsSuffix?: boolean;
  /** The term of the log's base entry is lost. */
  readonly forgetBaseTerm?: boolean;
  /** Entries that fail verification are used anyway. */
  readonly trustDamage?: boolean;
  /** The disk tells no size, so the log fills it. */
  readonly hidesSpace?: boolean;
}

export interface DiskProfile {
  readonly meanMs: number;
  /** Chance that a sync takes up to `slowMs`. */
  readonly slowChance: number;
  readonly slowMs: number;
}

export class SimDisk {
  durable = new Contents();
  /** The hard state before the newest, for DiskBugs.dropVote. */
  #previousHardState: HardState = this.durable.hardState;
  /** Index of the first entry of the last append that had any. */
  #lastAppendAt = 0;
  /** If set, the next append to complete fails, and so do all later ones. */
  failNext = false;
  /** If set, appends wait, even across a restart of the node. */
  isFull = false;
  /** Bytes that other files leave to the log. */
  capacityBytes = Infinity;
  /** Number of appends torn by a crash. */
  torn = 0;
  /** Until this time every operation is slow. */
  slowUntilMs = 0;
  /** Time that each sync takes in addition. */
  extraMs = 0;
  readonly profile: DiskProfile;
  readonly bugs: DiskBugs;
  store: SimLogStore | undefined;
  /** Called after a compaction, with the log's new base. */
  onCut: (baseIndex: number) => void = () => undefined;
  /** Called at points where a crash is especially interesting. */
  onPoint: (what: string) => void = () => undefined;
  /** Called when an entry that replaces the directory of this member has become durable. */
  onReplacement: (node: number) => void = () => undefined;

  constructor(profile: DiskProfile, bugs: DiskBugs) {
    this.profile = profile;
    this.bugs = bugs;
  }

  /** Makes the empty log begin after `base`, as `holdfast restore` does. */
  beginAt(base: LogBase): void {
    this.makeDurable({ entries: [], base, hardState: { term: base.term, vote: 0, commit: base.index } });
  }

  get isBroken(): boolean {
    return this.failNext || this.isFull;
  }

  recover(): void {
    this.failNext = false;
    this.isFull = false;
  }

  /** Flips a bit in an entry before the last append, where damage cannot be mistaken for a torn write. */
  flipBit(prng: Prng): void {
    const { entries } = this.durable;
    const last = Math.min(entries.length, this.#lastAppendAt - this.durable.base.index - 1);
    if (last < 1) return;
    const at = prng.below(last);
    const flipped = entries[at]!.slice();
    flipped[prng.below(flipped.length)]! ^= 1 << prng.below(8);
    this.durable.entries = entries.with(at, flipped);
  }

  /** True if an entry fails verification, as the real store would find when it opens. */
  get isDamaged(): boolean {
    return this.bugs.trustDamage !== true && this.durable.entries.some((entry) => entryError(entry) !== undefined);
  }

  open(scheduler: Scheduler, prng: Prng, thread: SimThread): SimLogStore {
    this.failNext = false;
    this.durable.check();
    this.store = new SimLogStore(this, this.durable.copy(), scheduler, prng, thread);
    return this.store;
  }

  makeDurable(append: Write): void {
    if (append.hardState !== undefined) this.#previousHardState = this.durable.hardState;
    this.durable.apply(append, this.bugs);
    const [first] = append.entries;
    if (first !== undefined) this.#lastAppendAt = entryIndex(first);
  }

  /** Simulates a power loss: a random prefix of the pending appends is kept. */
  crash(prng: Prng): void {
    const pending = this.store?.abandon() ?? [];
    if (!this.bugs.reportEarly) {
      const kept = prng.below(pending.length + 1);
      for (const append of pending.slice(0, kept)) this.makeDurable(append);
      this.torn += pending.length - kept;
    }
    if (this.bugs.dropVote) {
      const { term, commit } = this.durable.hardState;
      const previous = this.#previousHardState;
      this.durable.hardState =
        previous.term === term ? { term, vote: previous.vote, commit } : { term, vote: 0, commit };
    }
    this.store = undefined;
  }

  wipe(): void {
    assert(this.store === undefined, 'a disk in use is not wiped');
    this.durable = new Contents();
  }

  /**
   * Copies the durable state, and returns a function that puts it back. This simulates an old copy of the directory, or
   * a disk that lost synced data.
   */
  copy(): () => void {
    const copy = this.durable.copy();
    return () => {
      assert(this.store === undefined, 'a disk in use is not replaced');
      this.durable = copy;
    };
  }
}

interface Pending {
  readonly append: Write;
  readonly done: (error?: Error) => void;
  readonly sinceMs: number;
}

export class SimLogStore implements LogStore {
  readonly syncs = { ended: 0, delayMs: 0, isPending: false };
  readonly #disk: SimDisk;
  readonly #view: Contents;
  readonly #scheduler: Scheduler;
  readonly #prng: Prng;
  readonly #thread: SimThread;
  #pending: Pending[] = [];
  #lastEndMs = 0;
  #failed = false;
  #closed = false;
  waitsForRoom: string | undefined;

  constructor(disk: SimDisk, view: Contents, scheduler: Scheduler, prng: Prng, thread: SimThread) {
    this.#disk = disk;
    this.#view = view;
    this.#scheduler = scheduler;
    this.#prng = prng;
    this.#thread = thread;
  }

  get hardState(): HardState {
    return this.#view.hardState;
  }

  get base(): LogBase {
    return this.#view.base;
  }

  get firstIndex(): number {
    return this.#view.base.index + 1;
  }

  get lastIndex(): number {
    return this.#view.lastIndex;
  }

  term(index: number): number | undefined {
    return this.#view.term(index);
  }

  read(from: number, to: number, bytesMax: number): Uint8Array[] {
    assert(
      from >= this.firstIndex && to >= from && to <= this.lastIndex,
      () => `read [${from}, ${to}] of a log [${this.firstIndex}, ${this.lastIndex}]`,
    );
    const entries: Uint8Array[] = [];
    let bytes = 0;
    for (let index = from; index <= to; index++) {
      const entry = this.#view.entries[index - this.firstIndex]!;
      bytes += entry.length;
      if (entries.length > 0 && bytes > bytesMax) break;
      entries.push(entry.slice());
    }
    return entries;
  }

  meta(name: string): Uint8Array | undefined {
    return this.#view.meta.get(name);
  }

  append(append: LogAppend, done: (error?: Error) => void): void {
    assert(!this.#closed, 'nothing is appended to a closed log');
    // Copy the bytes, so that the caller's later changes do not reach the disk.
    const own: LogAppend = {
      ...append,
      entries: append.entries.map((entry) => entry.slice()),
      ...(append.meta === undefined ? {} : { meta: new Map(append.meta) }),
    };
    this.#write(own, done);
  }

  reset(
    base: LogBase,
    hardState: HardState,
    done: (error?: Error) => void,
    meta?: ReadonlyMap<string, Uint8Array>,
  ): void {
    assert(!this.#closed, 'a closed log is not reset');
    this.#disk.onPoint('a reset is handed over');
    this.#write({ entries: [], hardState, base, ...(meta === undefined ? {} : { meta: new Map(meta) }) }, done);
  }

  /** On the disk it comes later, if the node lives; where the disk lags behind, not at all. */
  cut(to: number): void {
    assert(
      to >= this.base.index && to <= this.lastIndex,
      () => `a cut up to ${to} of a log [${this.firstIndex}, ${this.lastIndex}]`,
    );
    const { bugs } = this.#disk;
    const cutTo = bugs.cutTooFar === true ? Math.min(to + CUT_TOO_FAR, Math.max(to, this.#view.hardState.commit)) : to;
    this.#view.cut(cutTo, bugs);
    this.#disk.onCut(this.base.index);
    const cutDisk = (): void => {
      if (this.#disk.store !== this || this.#failed) return;
      // The real log writes a cut after the appends that wait for space.
      if (this.#isOutOfSpace) return void this.#scheduler.after(ROOM_WAIT_MS, cutDisk);
      this.#disk.durable.cut(cutTo, bugs);
      this.#disk.onPoint('a cut is on disk');
    };
    this.#scheduler.at(this.#lastEndMs + 20 * this.#prng.unit(), cutDisk);
  }

  cutKeeping(bytes: number): number {
    let left = bytes;
    for (let index = this.lastIndex; index > this.base.index; index--) {
      if (left <= 0) return index;
      left -= this.#view.entries[index - this.firstIndex]!.length;
    }
    return this.base.index;
  }

  behind(index: number): number {
    return bytesOf(this.#view.entries.slice(Math.max(0, index - this.base.index)));
  }

  #write(own: Write, done: (error?: Error) => void): void {
    this.#view.apply(own, this.#disk.bugs);
    this.#pending.push({ append: own, done, sinceMs: this.#scheduler.nowMs });
    this.syncs.isPending = this.waitsForRoom === undefined;
    const { meanMs, slowChance, slowMs } = this.#disk.profile;
    const now = this.#scheduler.nowMs;
    const ordinaryMs = meanMs * (0.5 + this.#prng.unit());
    const durationMs = this.#prng.chance(slowChance) ? this.#prng.unit() * slowMs : ordinaryMs;
    this.#lastEndMs = Math.max(this.#lastEndMs, now + durationMs + this.#disk.extraMs, this.#disk.slowUntilMs);
    if (this.#disk.bugs.reportEarly) {
      this.#thread.post(0.01, () => done());
      this.#scheduler.at(this.#lastEndMs + 50, () => this.#end(false));
    } else this.#scheduler.at(this.#lastEndMs, () => this.#end(true));
  }

  get #isOutOfSpace(): boolean {
    const { capacityBytes, durable } = this.#disk;
    const entries = this.#pending[0]?.append.entries ?? [];
    return capacityBytes < Infinity && entries.length > 0 && durable.bytes + bytesOf(entries) > capacityBytes;
  }

  space(): DiskSpace | undefined {
    const { capacityBytes, durable, bugs } = this.#disk;
    if (bugs.hidesSpace === true) return undefined;
    if (capacityBytes === Infinity) return { ...SMALL_DISK, freeBytes: Infinity, preparedBytes: 0 };
    const waitingBytes = bytesOf(this.#pending.flatMap(({ append }) => append.entries));
    return { ...SMALL_DISK, freeBytes: capacityBytes - durable.bytes - waitingBytes, preparedBytes: 0 };
  }

  #end(report: boolean): void {
    if (this.#pending.length > 0 && (this.#disk.isFull || this.#isOutOfSpace) && !this.#failed) {
      this.waitsForRoom = 'simulated: the disk is full';
      this.syncs.isPending = false;
      this.#scheduler.after(ROOM_WAIT_MS, () => this.#end(report));
      return;
    }
    const next = this.#pending.shift();
    if (next === undefined) return; // the node crashed meanwhile
    this.syncs.ended++;
    if (this.waitsForRoom === undefined) this.syncs.delayMs += this.#scheduler.nowMs - next.sinceMs;
    this.syncs.isPending = this.#pending.length > 0;
    this.waitsForRoom = undefined;
    if (this.#disk.failNext) this.#failed = true;
    if (this.#failed) {
      this.#thread.post(this.#prng.unit(), () => next.done(new Error('simulated: I/O error')));
      return;
    }
    this.#disk.makeDurable(next.append);
    if (next.append.base !== undefined) this.#disk.onPoint('a reset is on disk');
    for (const entry of next.append.entries) {
      const change = entryKind(entry) === EntryKind.membership ? decodeIncarnationChange(entry) : undefined;
      if (change?.op === 'replace') this.#disk.onReplacement(change.node);
    }
    if (report) this.#thread.post(this.#prng.unit() * 0.1, () => next.done());
  }

  /** Returns the appends that were not yet durable when the node died, or none if the disk had failed. */
  abandon(): Write[] {
    const pending = this.#pending.map(({ append }) => append);
    this.#pending = [];
    return this.#failed ? [] : pending;
  }

  sizeBytes(): number {
    return this.#view.bytes;
  }

  close(): void {
    this.#closed = true;
  }
}
