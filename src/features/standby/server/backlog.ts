// Keeps the newest changes as commands for the standbys, by their places in the log. Every node of a primary has one, so
// a standby can go on at any of them. Hot: runs for every write while the cluster has a standby.
//
// What must hold:
// - The backlog has every change from its first place up to apply, in whole records, or it is lost.
// - The commands of a record begin and end in database 0, so a page may begin and end at any record.
import { KiB, MiB } from '../../../base/limits.ts';
import { isBefore, type LogPlace } from '../../../base/log-place.ts';
import type { ChangedKey } from '../../../commands/effects/changed-keys.ts';
import { Audience, type Effects, type EffectSink } from '../../../commands/effects/effects.ts';
import type { Machine } from '../../../engine/machine/machine.ts';
import { FrameBuffer } from '../../../resp/frame-buffer.ts';
import { commandFrame } from '../../../resp/frame.ts';
import type { EffectListener, EffectStream } from '../../../server/effects/effect-stream.ts';
import { PAGE_BYTES, PAGE_WORK_MS, STEP_BYTES_MAX } from '../../../server/links/steps.ts';
import { isPart, wholeKeyCommands } from '../../../server/replicas/whole-keys.ts';
import type { Keyspace } from '../../../store/keyspace/keyspace.ts';

/** Leaves room for the records before it in a page. */
const RECORD_BYTES_MAX = STEP_BYTES_MAX - MiB;
const BLOCK_BYTES = 64 * KiB;
/** Free room below which the next record begins a new block. */
const BLOCK_SLACK_BYTES = 2 * KiB;

/** Numbers that a block keeps for each record: the place behind it, the end of its commands, and its times. */
const Column = { index: 0, record: 1, end: 2, timeMs: 3, workMs: 4, length: 5 } as const;

export interface BacklogPage {
  readonly to: LogPlace;
  /** Log time of the last change; 0: there is none. */
  readonly timeMs: number;
  /** Steps with the parts of the first record's large values. They come before the commands, and move no position. */
  readonly parts: readonly Uint8Array[];
  /** Log time up to which a standby has all changes while it gets the parts. */
  readonly partsTimeMs: number;
  /** Chunks that are valid until the next write. */
  readonly commands: readonly Uint8Array[];
}

/** Whole records that follow one another. */
class Block {
  from: LogPlace;
  readonly frames = new FrameBuffer(BLOCK_BYTES);
  rows = new Float64Array(64 * Column.length);
  count = 0;
  /** Parts of large values, by the number of their record. */
  readonly parts = new Map<number, Uint8Array[]>();
  partBytes = 0;

  constructor(from: LogPlace) {
    this.from = from;
  }

  get usedBytes(): number {
    return this.frames.bytes.length + this.rows.byteLength + this.partBytes;
  }

  /** Returns where the commands of a record begin. */
  startOf(n: number): number {
    return n === 0 ? 0 : this.rows[(n - 1) * Column.length + Column.end]!;
  }

  placeBehind(n: number): LogPlace {
    return {
      index: this.rows[n * Column.length + Column.index]!,
      record: this.rows[n * Column.length + Column.record]!,
    };
  }

  /** Ends a record with the commands written since the last one. */
  endRecord(index: number, record: number, timeMs: number, workMs: number): void {
    const at = this.count++ * Column.length;
    if (at === this.rows.length) {
      const larger = new Float64Array(2 * at);
      larger.set(this.rows);
      this.rows = larger;
    }
    const { rows } = this;
    rows[at + Column.index] = index;
    rows[at + Column.record] = record;
    rows[at + Column.end] = this.frames.length;
    rows[at + Column.timeMs] = timeMs;
    rows[at + Column.workMs] = workMs;
  }
}

/** Returns how many of `count` ordered places are not behind this one. */
function countUpTo(count: number, placeAt: (n: number) => LogPlace, place: LogPlace): number {
  let low = 0;
  for (let high = count; low < high;) {
    const middle = (low + high) >>> 1;
    if (isBefore(place, placeAt(middle))) high = middle;
    else low = middle + 1;
  }
  return low;
}

export class Backlog implements EffectListener, EffectSink {
  readonly audience = Audience.holdfast;
  readonly commandBytesMax = RECORD_BYTES_MAX;
  readonly #machine: Machine;
  readonly #keyspace: Keyspace;
  readonly #stream: EffectStream;
  readonly #bytesMax: () => number;
  readonly #report: (thrown: unknown) => void;
  readonly #blocks: Block[];
  #last: Block;
  /** Memory of the blocks before the last. */
  #sealedBytes = 0;
  /** Start of the open record in the last block. */
  #recordAt = 0;
  /** Size of the open record's parts, and number of its whole keys. */
  #recordPartBytes = 0;
  #wholeKeys = 0;
  /** Database that the open record has selected; -1: unknown. */
  #db = 0;
  /** True if the open record is too large, but may still be undone. */
  #isOverfull = false;
  #isEnded = false;
  isRecording = true;

  /** Must be called between two records. `report` gets the error by which the backlog is lost. */
  constructor(machine: Machine, stream: EffectStream, bytesMax: () => number, report: (thrown: unknown) => void) {
    this.#machine = machine;
    this.#keyspace = machine.keyspace;
    this.#stream = stream;
    this.#bytesMax = bytesMax;
    this.#report = report;
    this.#last = new Block(machine.place);
    this.#blocks = [this.#last];
    stream.add(this, machine.keyspace);
  }

  get usedBytes(): number {
    return this.#sealedBytes + this.#last.usedBytes;
  }

  /** True if recording has stopped for another reason than `end`, or a snapshot has taken over since. */
  get isLost(): boolean {
    return (!this.#isEnded && !this.isRecording) || this.#keyspace !== this.#machine.keyspace;
  }

  /** Stops recording, and keeps the changes so far. */
  end(): void {
    this.#isEnded ||= this.isRecording;
    this.#stop();
  }

  #stop(): void {
    if (this.isRecording) this.#stream.remove(this);
    this.isRecording = false;
  }

  failed(thrown: unknown): void {
    this.#stop();
    this.#report(thrown);
  }

  /** Returns whether the open record has room for more bytes. If not, the backlog is lost with that record. */
  #takes(bytes: number): boolean {
    const recordBytes = this.#last.frames.length - this.#recordAt + this.#recordPartBytes + bytes;
    if (recordBytes > BLOCK_SLACK_BYTES && recordBytes > Math.min(this.#bytesMax(), RECORD_BYTES_MAX)) this.#overflow();
    return this.isRecording && !this.#isOverfull;
  }

  #overflow(): void {
    const { journal } = this.#keyspace;
    if (!journal.isOpen) return this.#stop();
    if (!this.#isOverfull) journal.onCommit(() => this.#stop());
    this.#isOverfull = true;
  }

  save(): () => void {
    const block = this.#last;
    const { length } = block.frames;
    const partCount = block.parts.get(block.count)?.length ?? 0;
    const saved = [this.#recordPartBytes, this.#wholeKeys, this.#db, this.#isOverfull, block.partBytes] as const;
    return () => {
      block.frames.length = length;
      if (partCount === 0) block.parts.delete(block.count);
      else block.parts.get(block.count)!.length = partCount;
      [this.#recordPartBytes, this.#wholeKeys, this.#db, this.#isOverfull, block.partBytes] = saved;
    };
  }

  #select(db: number): void {
    if (db !== this.#db) this.#last.frames.command(['SELECT', db]);
    this.#db = db;
  }

  onEffects(effects: Effects): void {
    effects.propagate(Audience.holdfast, this);
  }

  command(db: number | undefined, frames: FrameBuffer, start: number, end: number): void {
    if (!this.#takes(end - start)) return;
    // SWAPDB has no database, and may give the selected one another number.
    if (db === undefined) this.#db = -1;
    else this.#select(db);
    this.#last.frames.append(frames, start, end);
  }

  whole(key: ChangedKey): void {
    const block = this.#last;
    if (!this.#takes(key.handle === 0 ? 0 : this.#keyspace.memoryUsage(key.handle))) return;
    this.#select(key.db);
    if (key.handle === 0) return block.frames.command(['DEL', key.name]);
    const to = { kind: 'holdfast', id: this.#wholeKeys++ } as const;
    for (const args of wholeKeyCommands(this.#keyspace, key, to)) {
      if (!isPart(args)) block.frames.command(args);
      else this.#addPart(commandFrame(args));
    }
    this.#takes(0);
  }

  #addPart(frame: Uint8Array): void {
    const block = this.#last;
    if (this.#recordPartBytes === 0) block.parts.set(block.count, []);
    block.parts.get(block.count)!.push(frame);
    block.partBytes += frame.length;
    this.#recordPartBytes += frame.length;
  }

  /** Adds a command that concerns no key to the open record. */
  add(frame: Uint8Array): void {
    if (this.#takes(frame.length)) this.#last.frames.raw(frame, 0, frame.length);
  }

  /** Ends the open record. */
  seal(): void {
    const block = this.#last;
    if (block.frames.length === this.#recordAt || !this.isRecording) return;
    const machine = this.#machine;
    this.#select(0);
    block.endRecord(machine.appliedIndex + 1, machine.recordsBegun, machine.timeMs, this.#stream.recordMs);
    this.#recordAt = block.frames.length;
    this.#recordPartBytes = this.#wholeKeys = 0;
    if (this.#recordAt + block.partBytes > BLOCK_BYTES - BLOCK_SLACK_BYTES) this.#beginBlock();
  }

  /** Drops the oldest blocks, and uses one of them again: the garbage collector would free it late. */
  #beginBlock(): void {
    const full = this.#last;
    const from = full.placeBehind(full.count - 1);
    this.#sealedBytes += full.usedBytes;
    let spare: Block | undefined;
    while (this.#sealedBytes + BLOCK_BYTES > this.#bytesMax() && this.#blocks.length > 1) {
      spare = this.#blocks.shift()!;
      this.#sealedBytes -= spare.usedBytes;
    }
    const block = spare?.frames.bytes.length === BLOCK_BYTES && spare.partBytes === 0 ? spare : new Block(from);
    block.from = from;
    block.count = block.frames.length = this.#recordAt = 0;
    this.#blocks.push((this.#last = block));
  }

  /**
   * Returns the first changes between two places; undefined if they are no longer kept. A standby applies a page as one
   * record, so it ends once it has enough bytes, or once its records have cost this node enough time.
   */
  page(from: LogPlace, end: LogPlace): BacklogPage | undefined {
    const blocks = this.#blocks;
    const first = countUpTo(blocks.length, (n) => blocks[n]!.from, from) - 1;
    if (first < 0) return undefined;
    const commands: Uint8Array[] = [];
    let parts: readonly Uint8Array[] = [];
    let [timeMs, partsTimeMs, size, workMs] = [0, 0, 0, 0];
    const upTo = (to: LogPlace): BacklogPage => ({ to, timeMs, parts, partsTimeMs, commands });
    for (let b = first; b < blocks.length; b++) {
      const block = blocks[b]!;
      const { rows } = block;
      const recordsUpTo = (place: LogPlace): number => countUpTo(block.count, (n) => block.placeBehind(n), place);
      const stop = recordsUpTo(end);
      let n = recordsUpTo(from);
      const at = block.startOf(n);
      for (; n < stop; n++) {
        const sizeBefore = size + block.startOf(n) - at;
        const own = block.partBytes === 0 ? undefined : block.parts.get(n);
        if (sizeBefore >= PAGE_BYTES || workMs >= PAGE_WORK_MS || (own !== undefined && sizeBefore > 0)) break;
        workMs += rows[n * Column.length + Column.workMs]!;
        timeMs = rows[n * Column.length + Column.timeMs]!;
        if (own !== undefined) [parts, partsTimeMs] = [own, timeMs - 1];
      }
      commands.push(block.frames.bytes.subarray(at, block.startOf(n)));
      size += block.startOf(n) - at;
      if (n < stop) return upTo(n === 0 ? block.from : block.placeBehind(n - 1));
    }
    return upTo(end);
  }
}
