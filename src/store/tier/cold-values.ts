// Values of a keyspace that are on the tier's disk. Owns their stubs, and the copies that reads load into memory.
//
// The bytes of a cold value never change: a read gets a copy, and only a write takes the value out of the tier. So a
// copy is dropped without a write to the disk. Every new copy is *passing*, and is dropped when newer ones need its
// room, unless clients keep using its key. That is why no scan of the data displaces the hot values.
//
// What must hold:
// - `Memory.usedBytes` counts a value alike, hot or cold, with a copy or without.
// - A copy stays until `shed` or `dropCopy`, which run only while nobody has its bytes in hand; or until its value is dropped.
// - A stub stays, with its bytes, while its key or any hold refers to it.
import { arbitraryBytes } from '../../base/bytes.ts';
import { errorText } from '../../base/errors.ts';
import { MiB } from '../../base/limits.ts';
import type { Memory } from '../memory/allocator.ts';
import type { BlockKeeper } from '../memory/pin-hooks.ts';
import { type Handle, SEGMENT_SHIFT, UNIT_MASK } from '../memory/segments.ts';
import { Extents, NO_PLACE, type Piece } from './extents.ts';
import { type Stub, Stubs, StubWord } from './stubs.ts';
import type { Tier } from './tier.ts';

/** Flags of a stub: a key refers to it; clients keep using that key; the copy is built, and not the plain bytes. */
const OWNED = 1;
const USED = 2;
const BUILT = 4;
const COUNT_SHIFT = 8;
/** Unit of a stub's 16 bits of holds. It has at most one for each snapshot or copy that is under way, and one fetch. */
const HOLD = 1 << 16;
/** Memory of the passing copies: a share of the tier's, up to a limit. */
const PASSING_SHARE = 1 / 8;
const PASSING_BYTES_MAX = 16 * MiB;
/** Values that `view` remembers. A command opens the same block of a stream several times. */
const VIEWS_MAX = 4;

/** Form in memory of values that are more than their bytes. */
export interface Builder {
  /** Returns a block from which all the value's blocks hang. `bytes` is a block with the `length` bytes of the tier. */
  build(bytes: Handle, length: number): Handle;
  free(built: Handle): void;
  eachBlock(built: Handle, visit: (block: Handle) => void): void;
}

/** Value that is being read without blocking. */
interface Fetch {
  readonly stub: Stub;
  readonly block: Handle;
  piecesLeft: number;
  readonly waiters: (() => void)[];
}

interface FetchedPiece extends Piece {
  readonly fetch: Fetch;
  /** Offset in the value. */
  readonly at: number;
}

export class ColdValues {
  readonly tier: Tier;
  /** Number of cold values, and the memory that they took when they were hot. */
  count = 0;
  hotBytes = 0;
  /** Memory of the copies. */
  copyBytes = 0;
  /** Replaced by `reset`. */
  extents: Extents;
  #stubs = new Stubs();
  readonly #memory: Memory;
  readonly #builder: Builder;
  /** Stubs of the passing copies from `#passingFrom` on, oldest first, each followed by its copy's size. */
  #passing: number[] = [];
  #passingFrom = 0;
  #passingBytes = 0;
  /** Bytes that have joined that queue since the last `shedOld`. */
  #youngBytes = 0;
  /** Number of readers that go through a value in slices, and would load it again for each. */
  readonly #readers = new Map<Stub, number>();
  readonly #views = new Map<Stub, Uint8Array>();
  readonly #fetches = new Map<Stub, Fetch>();
  #fetchingBytes = 0;

  constructor(tier: Tier, memory: Memory, builder: Builder) {
    this.tier = tier;
    this.#memory = memory;
    this.#builder = builder;
    this.extents = new Extents(tier, this.#stubs);
  }

  get stubBytes(): number {
    return this.#stubs.bytes;
  }

  /** Most bytes that are worth fetching at once: more would be dropped before they are used. */
  get passingBytesMax(): number {
    return Math.min(PASSING_BYTES_MAX, PASSING_SHARE * this.tier.memoryBytes);
  }

  /** Forgets all values, since the memory is reset. */
  reset(): void {
    this.extents.close();
    this.#stubs = new Stubs();
    this.extents = new Extents(this.tier, this.#stubs);
    this.count = this.hotBytes = this.copyBytes = this.#fetchingBytes = 0;
    this.#passing = [];
    this.#passingFrom = this.#passingBytes = this.#youngBytes = 0;
    this.#readers.clear();
    this.#views.clear();
    this.#fetches.clear();
  }

  // Owners.

  /**
   * Stores a value, which is not empty. The caller frees `hotBytes` of memory for it. Returns 0 if the disk has no room.
   */
  put(bytes: Uint8Array, start: number, end: number, hotBytes: number): Stub {
    const { extents } = this;
    const stubs = this.#stubs;
    const first = stubs.allocate();
    for (let stub = first, at = start; ;) {
      const to = Math.min(end, at + extents.payloadBytesMax);
      const place = extents.append(stub, bytes, at, to);
      if (place === NO_PLACE) {
        this.#free(first);
        return 0;
      }
      stubs.setPiece(stub, place, to - at);
      if ((at = to) === end) break;
      const next = stubs.allocate();
      stubs.set(stub, StubWord.next, next);
      stub = next;
    }
    stubs.set(first, StubWord.hotBytes, hotBytes);
    stubs.set(first, StubWord.state, OWNED);
    this.#countValue(hotBytes, 1);
    this.tier.counts.cooled++;
    this.#memory.journal?.onUndoOfStub(this.#drop, first);
    return first;
  }

  /** Ends the key's use of a value. A pinned stream or an undo may still need it. */
  drop(stub: Stub): void {
    this.dropCopy(stub);
    this.#countValue(this.hotBytesOf(stub), -1);
    this.#flag(stub, OWNED, false);
    this.hold(stub);
    const { journal, keeper } = this.#memory;
    if (journal === undefined || (keeper === undefined && journal.forgetsStub(stub)))
      return this.#passHold(stub, keeper);
    journal.onCommit(keeper === undefined ? this.#letGo : () => this.#passHold(stub, keeper), stub);
    journal.onUndo(this.#ownAgain, stub);
  }

  // Actions for the journal.
  readonly #drop = (stub: Stub): void => this.drop(stub);
  readonly #letGo = (stub: Stub): void => this.letGo(stub);
  readonly #ownAgain = (stub: Stub): void => {
    this.#countValue(this.hotBytesOf(stub), 1);
    this.#flag(stub, OWNED, true);
    this.letGo(stub);
  };

  #passHold(stub: Stub, keeper: BlockKeeper | undefined): void {
    if (keeper?.holdsStub(stub) !== true) this.letGo(stub);
  }

  /** Drops a value that has a copy, and returns the copy, which belongs to the caller from now on. */
  take(stub: Stub, copyBytes: number): Handle {
    const copy = this.#stubs.get(stub, StubWord.copy);
    const { journal } = this.#memory;
    // An undo makes the value cold again, and frees the copy like any new block.
    if (journal !== undefined && this.#has(stub, BUILT)) this.#builder.eachBlock(copy, (block) => journal.born(block));
    else journal?.born(copy);
    this.#stubs.set(stub, StubWord.copy, 0);
    this.#flag(stub, BUILT, false);
    this.#countCopy(-copyBytes);
    this.drop(stub);
    return copy;
  }

  /** Keeps a value readable, whatever becomes of its key, until `letGo`. */
  hold(stub: Stub): void {
    this.#stubs.set(stub, StubWord.state, this.#state(stub) + HOLD);
  }

  letGo(stub: Stub): void {
    this.#stubs.set(stub, StubWord.state, this.#state(stub) - HOLD);
    if (this.#state(stub) < HOLD && !this.#has(stub, OWNED)) this.#free(stub);
  }

  /** Keeps the copy of a held value in memory, from its first read until `endReading`. */
  beginReading(stub: Stub): void {
    this.#readers.set(stub, (this.#readers.get(stub) ?? 0) + 1);
  }

  endReading(stub: Stub): void {
    const left = this.#readers.get(stub)! - 1;
    if (left > 0) return void this.#readers.set(stub, left);
    this.#readers.delete(stub);
    if (this.hasCopy(stub)) this.#addPassing(stub, this.lengthOf(stub));
  }

  #free(first: Stub): void {
    const stubs = this.#stubs;
    this.dropCopy(first);
    if (this.#views.size > 0) this.#views.delete(first);
    for (let stub = first, next; stub !== 0; stub = next) {
      next = stubs.get(stub, StubWord.next);
      if (stubs.lengthOf(stub) > 0) this.extents.free(stubs.placeOf(stub), stubs.lengthOf(stub));
      stubs.free(stub);
    }
  }

  #countValue(hotBytes: number, sign: 1 | -1): void {
    this.count += sign;
    this.hotBytes += sign * hotBytes;
    this.#memory.addAbsentBytes(sign * hotBytes);
  }

  // Facts that a stub keeps, so that they need no read.

  hotBytesOf(stub: Stub): number {
    return this.#stubs.get(stub, StubWord.hotBytes);
  }

  lengthOf(first: Stub): number {
    const stubs = this.#stubs;
    let length = 0;
    for (let stub = first; stub !== 0; stub = stubs.get(stub, StubWord.next)) length += stubs.lengthOf(stub);
    return length;
  }

  sumLowOf(stub: Stub): number {
    return this.#stubs.get(stub, StubWord.sumLow);
  }

  sumHighOf(stub: Stub): number {
    return this.#stubs.get(stub, StubWord.sumHigh);
  }

  /** Must be called before a value that has a sum gets another. */
  keepSum(stub: Stub): void {
    const [low, high] = [this.sumLowOf(stub), this.sumHighOf(stub)];
    this.#memory.journal?.onUndo(() => this.setSum(stub, low, high));
  }

  setSum(stub: Stub, low: number, high: number): void {
    this.#stubs.set(stub, StubWord.sumLow, low);
    this.#stubs.set(stub, StubWord.sumHigh, high);
  }

  /** Returns the number of bits in the value's number of elements. */
  countBitsOf(stub: Stub): number {
    return (this.#state(stub) >>> COUNT_SHIFT) & 0xff;
  }

  setCountBits(stub: Stub, bits: number): void {
    this.#stubs.set(stub, StubWord.state, this.#state(stub) | (bits << COUNT_SHIFT));
  }

  /** Notes that clients keep using the key, so that a copy stays. */
  markUsed(stub: Stub): void {
    this.#flag(stub, USED, true);
  }

  isUsed(stub: Stub): boolean {
    return this.#has(stub, USED);
  }

  #state(stub: Stub): number {
    return this.#stubs.get(stub, StubWord.state);
  }

  #has(stub: Stub, flag: number): boolean {
    return (this.#state(stub) & flag) !== 0;
  }

  #flag(stub: Stub, flag: number, isSet: boolean): void {
    this.#stubs.set(stub, StubWord.state, isSet ? this.#state(stub) | flag : this.#state(stub) & ~flag);
  }

  // Copies.

  hasCopy(stub: Stub): boolean {
    return this.#stubs.get(stub, StubWord.copy) !== 0;
  }

  /** True unless a reader is in the middle of the value. */
  #mayDropCopy(stub: Stub): boolean {
    return this.#readers.size === 0 || !this.#readers.has(stub);
  }

  /** Returns a block with the value's bytes. Blocks the thread if it must read them. */
  copyOf(stub: Stub): Handle {
    const copy = this.#stubs.get(stub, StubWord.copy);
    return copy === 0 ? this.#load(stub) : copy;
  }

  /** Does the same for a value in the builder's form. */
  builtOf(stub: Stub): Handle {
    const copy = this.copyOf(stub);
    if (this.#has(stub, BUILT)) return copy;
    const built = this.#asCopy(() => {
      const result = this.#builder.build(copy, this.lengthOf(stub));
      this.#memory.free(copy);
      return result;
    });
    this.#stubs.set(stub, StubWord.copy, built);
    this.#flag(stub, BUILT, true);
    return built;
  }

  /**
   * Returns the value's bytes without making a copy in `Memory`, for a command that may go through more values than
   * fit there. The bytes stay valid for as long as a copy would.
   */
  view(stub: Stub): Uint8Array {
    const views = this.#views;
    const length = this.lengthOf(stub);
    if (this.hasCopy(stub)) return this.#bytesOf(this.copyOf(stub), length);
    let bytes = views.get(stub);
    if (bytes !== undefined) return bytes;
    bytes = arbitraryBytes(length);
    this.#readNow(stub, bytes);
    if (views.size === VIEWS_MAX) views.delete(views.keys().next().value!);
    views.set(stub, bytes);
    return bytes;
  }

  #load(stub: Stub): Handle {
    const length = this.lengthOf(stub);
    const block = this.#asCopy(() => this.#memory.allocate(length));
    this.#readNow(stub, this.#bytesOf(block, length));
    this.#setCopy(stub, block);
    return block;
  }

  #setCopy(stub: Stub, block: Handle): void {
    this.#stubs.set(stub, StubWord.copy, block);
    this.#addPassing(stub, this.lengthOf(stub));
  }

  #readNow(first: Stub, target: Uint8Array): void {
    const stubs = this.#stubs;
    this.tier.counts.readAtOnce++;
    for (let stub = first, at = 0; stub !== 0; at += stubs.lengthOf(stub), stub = stubs.get(stub, StubWord.next))
      target.set(this.extents.readNow(stubs.pieceOf(stub)), at);
  }

  #bytesOf(block: Handle, length: number): Uint8Array {
    const at = (block & UNIT_MASK) << 3;
    return this.#memory.bytes[block >>> SEGMENT_SHIFT]!.subarray(at, at + length);
  }

  dropCopy(stub: Stub): void {
    const copy = this.#stubs.get(stub, StubWord.copy);
    if (copy !== 0) this.#asCopy(() => (this.#has(stub, BUILT) ? this.#builder.free(copy) : this.#memory.free(copy)));
    this.#stubs.set(stub, StubWord.copy, 0);
    this.#flag(stub, BUILT | USED, false);
  }

  /**
   * Drops the copy of an idle key. One that is still passing stays, since its reader may be still to come.
   * Without a copy this forgets an old use, which would keep the copy that a snapshot loads.
   */
  cool(stub: Stub, isIdle: boolean): void {
    if (this.#mayDropCopy(stub) && (!this.hasCopy(stub) || (isIdle && this.isUsed(stub)))) this.dropCopy(stub);
  }

  /** Drops a copy that may be in a segment which is being evacuated. A built one has blocks in many. */
  evacuate(stub: Stub): void {
    const copy = this.#stubs.get(stub, StubWord.copy);
    if (copy === 0 || !this.#mayDropCopy(stub)) return;
    if (this.#has(stub, BUILT) || this.#memory.isEvacuating(copy)) this.dropCopy(stub);
  }

  /** Counts what `change` allocates or frees as copies. They are no part of a value that is pinned or undone. */
  #asCopy<Result>(change: () => Result): Result {
    const memory = this.#memory;
    const { blockBytes, keeper, past } = memory;
    memory.keeper = memory.past = undefined;
    const result = memory.unjournaled(change);
    memory.keeper = keeper;
    memory.past = past;
    this.#countCopy(memory.blockBytes - blockBytes);
    return result;
  }

  #countCopy(bytes: number): void {
    this.copyBytes += bytes;
    this.#memory.addAbsentBytes(-bytes);
  }

  #addPassing(stub: Stub, bytes: number): void {
    this.#passing.push(stub, bytes);
    this.#passingBytes += bytes;
    this.#youngBytes += bytes;
  }

  get mustShed(): boolean {
    return this.#isOldestDue(this.passingBytesMax);
  }

  /** A copy is judged by the newer ones alone. One that exceeds the room would otherwise be gone before its use. */
  #isOldestDue(bytesMax: number): boolean {
    return this.#passingBytes > 0 && this.#passingBytes - this.#passing[this.#passingFrom + 1]! >= bytesMax;
  }

  /**
   * Drops the passing copies that have `bytesMax` of newer ones behind them. With `keepsUsed`, those whose key a client
   * has used stay for good. The queue may name a stub that has another value by now, which at worst costs that a read.
   */
  shed(keepsUsed: boolean, bytesMax = this.passingBytesMax): void {
    if (this.#passingBytes <= bytesMax) return;
    const passing = this.#passing;
    while (this.#isOldestDue(bytesMax)) {
      const stub = passing[this.#passingFrom++]!;
      this.#passingBytes -= passing[this.#passingFrom++]!;
      if (this.#mayDropCopy(stub) && !(keepsUsed && this.#has(stub, USED))) this.dropCopy(stub);
    }
    if (2 * this.#passingFrom < passing.length) return;
    this.#passing = passing.slice(this.#passingFrom);
    this.#passingFrom = 0;
  }

  /** Sheds the copies that were passing at the last call already. The newest would stay until others follow them. */
  shedOld(): void {
    this.shed(true, this.#youngBytes);
    this.#youngBytes = 0;
  }

  // Fetching ahead.

  /**
   * Returns true if further fetches could displace those under way before their use. Then it calls `done` when the oldest
   * of those has ended.
   */
  awaitsRoom(done: () => void): boolean {
    if (this.#fetchingBytes <= this.passingBytesMax / 2) return false;
    this.#fetches.values().next().value!.waiters.push(done);
    return true;
  }

  /**
   * Loads copies without blocking. Returns false if there is nothing to wait for; otherwise calls `done` later. Once the
   * wanted values fill the room for passing copies, the rest are left out, and their readers block.
   */
  fetch(wanted: readonly Stub[], done: () => void): boolean {
    try {
      return this.#fetchAll(wanted, done);
    } catch (thrown) {
      // Fetches that have begun would never end, and all later readers of their values would wait for ever.
      return this.tier.disk.fail(`a fetch could not begin: ${errorText(thrown)}`);
    }
  }

  #fetchAll(wanted: readonly Stub[], done: () => void): boolean {
    const pieces: FetchedPiece[] = [];
    // The count begins at 1, since pieces that are still in memory arrive at once.
    let left = 1;
    const arrived = (): void => void (--left === 0 && done());
    const untilBytes = this.#fetchingBytes + this.passingBytesMax;
    for (const stub of wanted) {
      if (this.#fetchingBytes >= untilBytes) break;
      if (this.hasCopy(stub)) continue;
      const fetch = this.#fetches.get(stub) ?? this.#beginFetch(stub, pieces);
      fetch.waiters.push(arrived);
      left++;
    }
    this.extents.read(pieces, this.#arrived);
    return --left > 0;
  }

  #beginFetch(first: Stub, pieces: FetchedPiece[]): Fetch {
    const stubs = this.#stubs;
    const length = this.lengthOf(first);
    const block = this.#asCopy(() => this.#memory.allocate(length));
    const fetch: Fetch = { stub: first, block, piecesLeft: 0, waiters: [] };
    for (let stub = first, at = 0; stub !== 0; at += stubs.lengthOf(stub), stub = stubs.get(stub, StubWord.next)) {
      pieces.push({ owner: stub, place: stubs.placeOf(stub), length: stubs.lengthOf(stub), fetch, at });
      fetch.piecesLeft++;
    }
    this.hold(first);
    this.#fetches.set(first, fetch);
    this.#fetchingBytes += length;
    return fetch;
  }

  readonly #arrived = ({ fetch, at }: FetchedPiece, payload: Uint8Array | undefined): void => {
    const { block, stub } = fetch;
    // The memory may have been reset meanwhile.
    const isWanted = payload !== undefined && this.#fetches.get(stub) === fetch;
    if (isWanted) this.#memory.bytes[block >>> SEGMENT_SHIFT]!.set(payload, ((block & UNIT_MASK) << 3) + at);
    if (--fetch.piecesLeft > 0) return;
    if (isWanted) this.#endFetch(fetch);
    for (const arrived of fetch.waiters) arrived();
  };

  #endFetch({ block, stub }: Fetch): void {
    this.#fetches.delete(stub);
    this.#fetchingBytes -= this.lengthOf(stub);
    this.tier.counts.fetched++;
    if (this.hasCopy(stub)) this.#asCopy(() => this.#memory.free(block));
    else this.#setCopy(stub, block);
    this.letGo(stub);
  }
}
