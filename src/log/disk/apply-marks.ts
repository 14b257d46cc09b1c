// File `applying` in a data directory: how far this node has applied its log, and which record ended its process.
//
// Words 3 to 9 are written without a sync. They survive the end of the process, but not the loss of the page cache. A
// reboot voids them. In the same boot they were true at some moment, and count as current only on evidence from outside
// the directory (computer.ts). Words 10 to 27 are synced, and are always trusted.
//
// A place is an entry's index and the number of a record in that entry. Places are ordered by index, then by record.
//
// Layout: 28 numbers of 8 bytes, little-endian float64 except for the seal
//  word  0      FORMAT
//  word  1–2    seal: the first 4 bytes of the kernel's boot id; a token of 6 bytes, which the memo repeats; and 6 bytes
//               of a hash of the boot id and the mount, or zeros. A file of a release up to 0.14.1 has the whole boot id
//               here, and counts as one with a broken seal.
//  word  3–4    reached: a place. The running process has applied every record before it. Each start resets it to 0.
//  word  5–6    furthest: the highest `reached` of any process since the computer booted. Every record before it has
//               been applied on this node, and may have been answered.
//  word  7      unsure: an index. Earlier marks may be lost, as after a reboot, so any entry below this index may
//               already have been applied and answered. It is Infinity from the loss until the node gets a read index,
//               and then that index + 1. It is 0 if this directory has never lost its marks.
//  word  8–9    trying: the place of the last record that was noted as being applied (see below). Each start resets it
//               to 0, which means none.
//  word 10–13   ended: the place of the record that last ended a process, the number of processes that it has ended
//               (`retry` resets that), and 1 if it may have been answered before; index 0: none
//  word 14      retried: index of an entry that is applied although it ended a process; 0: none
//  word 15–26   four promises: index, record, round; index 0: none
//  word 27      skipped: index of an entry that this node has passed only by a snapshot; 0: none
// Valid: 224 bytes and FORMAT, or the first 216 and FORMAT_2. Any other file counts as missing.
//
// What must hold:
// - [furthest-stays] reached ≤ furthest. `reached` is lower while a restarted process replays the log.
// - [known-is-marked] If clients may know of the record at a place p, then p < furthest or p.index < unsure. The engine
//   therefore moves `reached` and `furthest` before any reply leaves.
// - [memo-is-ahead] A memo with the file's token has a place that no reply has passed: it is written after the file and
//   before the replies, and a start that does not continue it syncs a new token first. So a file that has reached its
//   memo is current, whichever of its versions the disk has kept.
// - [mount-stands-in] Without a memo, the marks are current only in the same file under the same mount. With neither
//   kind of evidence they count as lost.
// - [trying-is-blamed] If a start in the same boot finds 0 < trying and reached ≤ trying, the previous process is taken
//   to have ended in that record, and `trying` becomes `ended`. If trying < reached, the record was applied, and is not
//   to blame.
// - [marks-synced] A call that changes one of the words 10 to 27 returns only once they are on disk.
//
// Noting `trying` costs a write, so it is done in two cases only. A record that throws or takes too long is noted at
// that moment (`nameCurrent`). A process can also end without a trace (V8 out of memory, kill -9), so after a restart
// in the same boot, CAREFUL_RECORDS records from the old `reached` on are each noted before they are applied.
//
// After the start, the engine thread writes words 3 to 6, 8 and 9. The consensus thread writes the rest, and words 8
// and 9 when the engine hangs. Hot: indexes typed arrays directly.
import * as fs from 'node:fs';
import { join } from 'node:path';
import { isBefore, type LogPlace } from '../../base/log-place.ts';
import type {
  ApplyHistory,
  ApplyMarker,
  ApplyPromise,
  EndedRecord,
  EnginePulse,
} from '../../base/interfaces/apply-marks.ts';
import { createFile } from '../../platform/create.ts';
import { syncPath } from '../../platform/fsync.ts';
import { type Computer, hash48, MEMO_BYTES, type MemoSlot, memoWriter, openComputer } from './computer.ts';

const FILE = 'applying';
const FORMAT = 0x4846_0003;
const FORMAT_2 = 0x4846_0002;
const SEAL_WORD = 1;
const REACHED_WORD = 3;
const FURTHEST_WORD = 5;
const UNSURE_WORD = 7;
const TRYING_WORD = 8;
const ENDED_WORD = 10;
const RETRIED_WORD = 14;
const PROMISES_WORD = 15;
const PROMISES_MAX = 4;
const PROMISE_WORDS = 3;
const SKIPPED_WORD = PROMISES_WORD + PROMISES_MAX * PROMISE_WORDS;
const WORDS = SKIPPED_WORD + 1;
/** Number of records noted in `trying` after a restart. It exceeds what a process applies between two `shown`. */
const CAREFUL_RECORDS = 20_000;
/** Offsets in the seal, and the length of the token and of the hash. */
const TOKEN_AT = 4;
const MOUNT_AT = 10;
const NUMBER_BYTES = 6;
const START: LogPlace = { index: 0, record: 0 };

/**
 * Words shared by both threads: the record being applied, whether there is one, the last place noted by `shown`, the
 * engine's beats, whether `blameNone` was called, and the calls of `serves`.
 */
const CURRENT = 0;
const IS_APPLYING = 2;
const SHOWN = 3;
const BEATS = 5;
const IS_BLAMELESS = 6;
const SERVED = 7;
const SHARED_WORDS = 8;

/** File that keeps the words; tests have one in memory. */
export interface MarksStore {
  write(bytes: Uint8Array, at: number): void;
  sync(): void;
}

/** Part of the marks that the engine thread needs; can be posted there. */
export interface SharedMarks {
  readonly fd: number;
  readonly slot: MemoSlot | undefined;
  /** Memo as this start has written it. */
  readonly memo: Float64Array;
  readonly shared: SharedArrayBuffer;
  /** Place from which each record is noted before it is applied; undefined: none is. */
  readonly carefulFrom: LogPlace | undefined;
  readonly furthest: LogPlace;
  /** Place from which on no earlier process has answered a record. */
  readonly unanswered: LogPlace;
}

const storeOf = (fd: number): MarksStore => ({
  write: (bytes, at) => void fs.writeSync(fd, bytes, 0, bytes.length, at),
  sync: () => fs.fsyncSync(fd),
});

/** Notes the record that is being applied, if any, as the one that ends this process. Called on either thread. */
export function nameCurrent(
  { fd, shared }: Pick<SharedMarks, 'fd' | 'shared'>,
  store: MarksStore = storeOf(fd),
): LogPlace | undefined {
  const place = currentPlace(shared);
  if (place !== undefined)
    store.write(new Uint8Array(Float64Array.of(place.index, place.record).buffer), 8 * TRYING_WORD);
  return place;
}

/** Notes that no record is to blame for the end of this process, although one may be in `trying`. Called on either thread. */
export function blameNone({ fd, shared }: Pick<SharedMarks, 'fd' | 'shared'>, store: MarksStore = storeOf(fd)): void {
  new Float64Array(shared)[IS_BLAMELESS] = 1;
  store.write(new Uint8Array(2 * 8), 8 * TRYING_WORD);
}

/** Returns the record that the engine thread is applying, if any. */
export function currentPlace(shared: SharedArrayBuffer): LogPlace | undefined {
  const words = new Float64Array(shared);
  return words[IS_APPLYING] === 0 ? undefined : { index: words[CURRENT]!, record: words[CURRENT + 1]! };
}

export class EngineMarks implements ApplyMarker {
  readonly #store: MarksStore;
  readonly #shared: Float64Array;
  readonly #carefulFrom: LogPlace;
  #carefulLeft: number;
  /** Words 3 to 6, as they are written. */
  readonly #places = new Float64Array(4);
  readonly #placeBytes = new Uint8Array(this.#places.buffer);
  readonly #trying = new Float64Array(2);
  readonly #tryingBytes = new Uint8Array(this.#trying.buffer);
  readonly #memo: Float64Array;
  readonly #memoBytes: Uint8Array;
  readonly #writeMemo: (memo: Uint8Array) => void;

  constructor(
    { fd, slot, memo, shared, carefulFrom, furthest }: SharedMarks,
    store: MarksStore = storeOf(fd),
    writeMemo = memoWriter(slot),
  ) {
    this.#store = store;
    this.#memo = memo.slice();
    this.#memoBytes = new Uint8Array(this.#memo.buffer);
    this.#writeMemo = writeMemo;
    this.#shared = new Float64Array(shared);
    this.#carefulFrom = carefulFrom ?? START;
    this.#carefulLeft = carefulFrom === undefined ? 0 : CAREFUL_RECORDS;
    this.#places[2] = furthest.index;
    this.#places[3] = furthest.record;
  }

  begins(index: number, record: number): void {
    const shared = this.#shared;
    shared[CURRENT] = index;
    shared[CURRENT + 1] = record;
    shared[IS_APPLYING] = 1;
    if (this.#carefulLeft === 0 || shared[IS_BLAMELESS] === 1 || isBefore({ index, record }, this.#carefulFrom)) return;
    this.#carefulLeft--;
    this.#trying[0] = index;
    this.#trying[1] = record;
    this.#store.write(this.#tryingBytes, 8 * TRYING_WORD);
  }

  shown(index: number, record: number): void {
    const places = this.#places;
    places[0] = index;
    places[1] = record;
    const isFurther = places[2]! < index || (places[2] === index && places[3]! < record);
    if (isFurther) {
      places[2] = this.#memo[2] = index;
      places[3] = this.#memo[3] = record;
    }
    this.#store.write(this.#placeBytes, 8 * REACHED_WORD);
    if (isFurther) this.#writeMemo(this.#memoBytes);
    const shared = this.#shared;
    shared[IS_APPLYING] = 0;
    // The record is zeroed first, so that the consensus thread never reads the new index with the old, higher record.
    shared[SHOWN + 1] = 0;
    shared[SHOWN] = index;
    shared[SHOWN + 1] = record;
  }

  beat(): void {
    this.#shared[BEATS]!++;
  }

  serves(): void {
    this.#shared[SERVED]!++;
  }
}

/** Returns the words of a file in today's format; zeros if the file is not valid. */
function wordsOf(file: Uint8Array): Float64Array {
  const words = new Float64Array(WORDS);
  if (file.length <= words.byteLength) new Uint8Array(words.buffer).set(file);
  // A file of format 2 has its new length if a process ended between extending and rewriting it.
  if (words[0] === FORMAT_2 && file.length >= 8 * SKIPPED_WORD) words[0] = FORMAT;
  else if (words[0] !== FORMAT || file.length !== words.byteLength) words.fill(0);
  return words;
}

/** Reason why a start in the same boot takes the marks for lost. */
export type Doubt =
  | 'the file lacks its last writes, or is an older copy'
  | 'the file was last used elsewhere, or by an older release'
  | 'shared memory has no memo, and the mount is new or unknown';

/** Returns the directory's memo, unless its slot is empty or taken by another directory. */
function memoOf({ key, memo }: Computer): { readonly token: number; readonly furthest: LogPlace } | undefined {
  if (memo.length < MEMO_BYTES) return undefined;
  const [owner, token, index, record] = new Float64Array(Uint8Array.from(memo).buffer);
  return owner === key ? { token: token!, furthest: { index: index!, record: record! } } : undefined;
}

const mountHash = ({ boot, mount }: Computer): number => (mount === undefined ? 0 : hash48(`${boot.join()} ${mount}`));

/** Returns undefined if a file of this boot is certain to have every mark that a reply has relied on. */
function doubtAbout(seal: Buffer, furthest: LogPlace, computer: Computer): Doubt | undefined {
  const memo = memoOf(computer);
  if (memo === undefined) {
    const isSameMount = computer.mount !== undefined && seal.readUIntLE(MOUNT_AT, NUMBER_BYTES) === mountHash(computer);
    return isSameMount ? undefined : 'shared memory has no memo, and the mount is new or unknown';
  }
  if (memo.token !== seal.readUIntLE(TOKEN_AT, NUMBER_BYTES))
    return 'the file was last used elsewhere, or by an older release';
  return isBefore(furthest, memo.furthest) ? 'the file lacks its last writes, or is an older copy' : undefined;
}

export class ApplyMarks implements ApplyHistory {
  readonly #store: MarksStore;
  readonly #words: Float64Array;
  readonly #shared = new Float64Array(new SharedArrayBuffer(8 * SHARED_WORDS));
  /** Word `furthest` at the start of this process. */
  readonly #furthest: LogPlace;
  readonly #carefulFrom: LogPlace | undefined;

  readonly #memo: Float64Array;
  readonly doubt: Doubt | undefined;

  /** Takes the file's content (`before`) and the last index of the log. */
  constructor(store: MarksStore, before: Uint8Array, computer: Computer, lastIndex: number) {
    const words = wordsOf(before);
    const seal = Buffer.from(words.buffer, 8 * SEAL_WORD, 16);
    const boot = computer.boot.subarray(0, TOKEN_AT);
    const isSameBoot =
      words[0] === FORMAT && boot.some((byte) => byte !== 0) && seal.subarray(0, TOKEN_AT).equals(boot);
    words[0] = FORMAT;
    this.#words = words;
    this.#store = store;
    this.doubt = isSameBoot ? doubtAbout(seal, this.#place(FURTHEST_WORD), computer) : undefined;
    const isCurrent = isSameBoot && this.doubt === undefined;
    if (!isSameBoot) words.fill(0, REACHED_WORD, ENDED_WORD);
    if (!isCurrent) {
      const isFirstStart = before.length === 0 && lastIndex === 0;
      words[UNSURE_WORD] = isFirstStart ? 0 : Infinity;
      // A later attempt may have applied and answered the `ended` record. Only the lost words could rule that out.
      if (words[ENDED_WORD] !== 0) words[ENDED_WORD + 3] = 1;
    }
    if (isSameBoot) {
      // Outdated words blame no other record than a kill at their moment would have, and `unsure` now covers it. A node
      // that never has evidence could not find a poison record without them.
      this.#carefulFrom = this.#place(REACHED_WORD);
      this.#nameEnded(this.#place(TRYING_WORD), this.#carefulFrom);
    }
    // The token stays while the memo is continued, so that a kill between the two writes below costs nothing.
    const token = (isCurrent ? memoOf(computer)?.token : undefined) ?? computer.newToken;
    seal.set(boot);
    seal.writeUIntLE(token, TOKEN_AT, NUMBER_BYTES);
    seal.writeUIntLE(mountHash(computer), MOUNT_AT, NUMBER_BYTES);
    this.#furthest = this.#place(FURTHEST_WORD);
    words.fill(0, REACHED_WORD, REACHED_WORD + 2);
    words.fill(0, TRYING_WORD, TRYING_WORD + 2);
    store.write(new Uint8Array(words.buffer), 0);
    store.sync();
    this.#memo = Float64Array.of(computer.key, token, this.#furthest.index, this.#furthest.record);
    computer.writeMemo(new Uint8Array(this.#memo.buffer));
  }

  /** Makes the previous process's `trying` the new `ended`, unless that process had got past the record. */
  #nameEnded(trying: LogPlace, reached: LogPlace): void {
    if (trying.index === 0 || isBefore(trying, reached)) return;
    const words = this.#words;
    const isAgain = words[ENDED_WORD] === trying.index && words[ENDED_WORD + 1] === trying.record;
    // Once clients may know of a record, that stays so. It may have been applied and answered between two deaths: after
    // `retry`, or because it ends a process only now and then.
    const wasKnown = isAgain && words[ENDED_WORD + 3] === 1;
    words[ENDED_WORD + 2] = isAgain ? words[ENDED_WORD + 2]! + 1 : 1;
    words[ENDED_WORD + 3] = wasKnown || this.#wasKnown(trying) ? 1 : 0;
    // A different record has ended the process, and the retry was not for that one.
    if (!isAgain) words[RETRIED_WORD] = 0;
    words[ENDED_WORD] = trying.index;
    words[ENDED_WORD + 1] = trying.record;
  }

  #place(word: number): LogPlace {
    return { index: this.#words[word]!, record: this.#words[word + 1]! };
  }

  /** Returns true if clients may know of this place from an earlier process. */
  #wasKnown(place: LogPlace): boolean {
    return place.index < this.#words[UNSURE_WORD]! || isBefore(place, this.#place(FURTHEST_WORD));
  }

  forEngine(fd: number, slot?: MemoSlot): SharedMarks {
    const furthest = this.#furthest;
    const sure = { index: this.#words[UNSURE_WORD]!, record: 0 };
    const unanswered = isBefore(furthest, sure) ? sure : furthest;
    const shared = this.#shared.buffer;
    return { fd, slot, memo: this.#memo, shared, carefulFrom: this.#carefulFrom, furthest, unanswered };
  }

  get #shown(): LogPlace {
    return { index: this.#shared[SHOWN]!, record: this.#shared[SHOWN + 1]! };
  }

  get engine(): EnginePulse {
    const shared = this.#shared;
    return { ...this.#shown, beats: shared[BEATS]!, served: shared[SERVED]!, isApplying: shared[IS_APPLYING] === 1 };
  }

  get appliedIndex(): number {
    return Math.max(this.#furthest.index, this.#shown.index, 1) - 1;
  }

  isApplied(place: LogPlace): boolean {
    return isBefore(place, this.#furthest) || this.isPast(place);
  }

  mayBeKnown(place: LogPlace): boolean {
    return this.#wasKnown(place) || this.isPast(place);
  }

  get needsReadIndex(): boolean {
    return this.#words[UNSURE_WORD] === Infinity;
  }

  noteReadIndex(index: number): void {
    this.#words[UNSURE_WORD] = index + 1;
    this.#store.write(new Uint8Array(this.#words.buffer, 8 * UNSURE_WORD, 8), 8 * UNSURE_WORD);
  }

  isPast(place: LogPlace): boolean {
    return isBefore(place, this.#shown);
  }

  get ended(): EndedRecord | undefined {
    const place = this.#place(ENDED_WORD);
    return place.index === 0
      ? undefined
      : { ...place, deaths: this.#words[ENDED_WORD + 2]!, mayBeKnown: this.#words[ENDED_WORD + 3] === 1 };
  }

  get promises(): readonly ApplyPromise[] {
    const all: ApplyPromise[] = [];
    for (let word = PROMISES_WORD; word < SKIPPED_WORD; word += PROMISE_WORDS) {
      if (this.#words[word] !== 0) all.push({ ...this.#place(word), round: this.#words[word + 2]! });
    }
    return all;
  }

  #setPromises(promises: readonly ApplyPromise[]): void {
    this.#words.fill(0, PROMISES_WORD, SKIPPED_WORD);
    this.#words.set(
      promises.flatMap(({ index, record, round }) => [index, record, round]),
      PROMISES_WORD,
    );
    this.#save();
  }

  promise(promise: ApplyPromise): boolean {
    const others = this.promises.filter(({ index, record }) => index !== promise.index || record !== promise.record);
    if (others.length === PROMISES_MAX) return false;
    this.#setPromises([...others, promise]);
    return true;
  }

  release(released: (promise: ApplyPromise) => boolean): void {
    const { promises } = this;
    const kept = promises.filter((promise) => !released(promise));
    if (kept.length < promises.length) this.#setPromises(kept);
  }

  get retriedIndex(): number {
    return this.#words[RETRIED_WORD]!;
  }

  retry(): void {
    this.#words[RETRIED_WORD] = this.#words[ENDED_WORD]!;
    this.#words[ENDED_WORD + 2] = 0;
    this.#save();
  }

  forgetEnded(): void {
    this.#words.fill(0, ENDED_WORD, RETRIED_WORD + 1);
    this.#save();
  }

  get skippedIndex(): number {
    return this.#words[SKIPPED_WORD]!;
  }

  skip(index: number): void {
    this.#words[SKIPPED_WORD] = Math.max(this.skippedIndex, index);
    this.#save();
  }

  /** Writes and syncs words 10 to 27. */
  #save(): void {
    const from = 8 * ENDED_WORD;
    this.#store.write(new Uint8Array(this.#words.buffer, from), from);
    this.#store.sync();
  }
}

/** Opens the marks in `dir`; `lastIndex` is that of the log. Tests pass a `sharedMemory` of their own. */
export function openApplyMarks(
  dir: string,
  incarnation: string,
  lastIndex: number,
  sharedMemory?: string,
): { readonly marks: ApplyMarks; readonly forEngine: SharedMarks } {
  const path = join(dir, FILE);
  const isThere = fs.existsSync(path);
  const before = isThere ? fs.readFileSync(path) : new Uint8Array(0);
  const fd = createFile(path, isThere ? 'r+' : 'w+');
  fs.ftruncateSync(fd, 8 * WORDS);
  const { computer, slot } = openComputer(fd, incarnation, sharedMemory);
  const marks = new ApplyMarks(storeOf(fd), before, computer, lastIndex);
  if (!isThere) syncPath(dir);
  return { marks, forEngine: marks.forEngine(fd, slot) };
}
