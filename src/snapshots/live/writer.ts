// Writes a snapshot from a serving node's machine, for the snapshotter that pulls it (messages.ts). It begins at a
// checkpoint, and is written in slices while apply goes on; keys that change meanwhile are copied or pinned first
// (src/store/rdb/frozen-keys.ts). A copy for a member (src/snapshots/restore/recovery.ts) begins after any entry.
//
// What must hold:
// - The snapshot has the same bytes as one written by a machine that stopped at that checkpoint.
// - Nothing here throws into apply, or changes its outcome. Any failure abandons the snapshot.
// - A node that is elected finishes the snapshot that it has begun. Otherwise none would end in a cluster whose
//   elections are more frequent than its snapshots are long.
// - One snapshot at a time. Its memory and spill file are freed even if the snapshotter dies.
import { assert } from '../../base/assert.ts';
import { errorText } from '../../base/errors.ts';
import type { Clock, Timer } from '../../base/interfaces/clock.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import {
  type ChunkAnswer,
  type ChunkRequest,
  SNAPSHOT_CHUNK_BYTES_MAX,
} from '../../base/interfaces/snapshot-chunks.ts';
import type { OpenSpill, SpillFile } from '../../base/interfaces/spill-file.ts';
import { KiB } from '../../base/limits.ts';
import type { LiveSnapshotHost, LiveSnapshotWriter } from '../../engine/live-snapshot.ts';
import type { Machine } from '../../engine/machine/machine.ts';
import { headOf } from '../archive/stored-snapshot.ts';
import { SnapshotWriter } from '../format/machine-snapshot.ts';
import { decodeLiveKey, encodeLiveStatus, type LiveKey, type LiveStatus } from './messages.ts';

const SLICE_MS = 1;
/** Rest after a slice while the node applies writes, as a multiple of the time that the slice has really taken. */
const REST_FACTOR = 2;
const REST_MS_MIN = 1;
const REST_MS_MAX = 20;
/** Bytes that are written ahead of the next request. */
const AHEAD_BYTES = SNAPSHOT_CHUNK_BYTES_MAX;
/** Bytes that are written between two readings of the clock. */
const CHUNK_BYTES = 32 * KiB;
const CHECK_MS = 100;
/** Silence after which a snapshotter's attempt is given up; after the shorter one, another may take over. */
export const PULLER_SILENT_MS = 60_000;
export const PULLER_REPLACED_MS = 10_000;

export interface LiveWriterOptions {
  readonly machine: Machine;
  readonly host: LiveSnapshotHost;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly openSpill: OpenSpill;
  /** Returns true if the node has no room to keep deleted data until the snapshot has them. */
  readonly isShortOfMemory: () => boolean;
  /** For the simulation, which has few data. */
  readonly chunkBytes?: number;
}

interface Attempt {
  readonly id: string;
  /** Token of the snapshotter. */
  readonly puller: string;
  readonly afterIndex: number;
  readonly mayLead: boolean;
  /** True if a member pulls it, and not a snapshotter. */
  readonly isCopy: boolean;
  /** Monotonic clock at the last request. */
  askedMs: number;
  /** Set at the checkpoint. */
  writer: SnapshotWriter | undefined;
  /** Part that is being given, its bytes given so far, and its next bytes. */
  part: 'data' | 'state';
  chunks: Iterator<Uint8Array, void> | undefined;
  given: number;
  ahead: Uint8Array[];
  aheadBytes: number;
  /** True once `ahead` has the rest of the part. */
  isWritten: boolean;
  waiting: { readonly bytesMax: number; readonly done: (answer: ChunkAnswer) => void } | undefined;
}

export class LiveWriter implements LiveSnapshotWriter {
  readonly #options: LiveWriterOptions;
  #attempt: Attempt | undefined;
  /** Last attempt that was given up, and why. */
  #abandoned = { id: '', reason: '' };
  #timer: Timer | undefined;
  /** True while a slice waits for its time, or for cold values. */
  #isSliceScheduled = false;
  #slicedAtIndex = 0;
  #restMs = REST_MS_MIN;

  constructor(options: LiveWriterOptions) {
    this.#options = options;
  }

  answers(request: ChunkRequest, done: (answer: ChunkAnswer) => void): boolean {
    const key = decodeLiveKey(request.manifestKey);
    if (key === undefined) return false;
    const attempt = this.#attempt;
    if (key.begin !== undefined) done(this.#begin(key.attempt, request.manifestSha256, key.begin));
    else if (attempt?.id !== key.attempt)
      done({ absent: this.#abandoned.id === key.attempt ? this.#abandoned.reason : 'it is not writing this snapshot' });
    else {
      attempt.askedMs = this.#options.clock.monotonicMs();
      if (request.part === 'manifest') done(answerOf(statusOf(attempt)));
      else this.#pull(attempt, request, done);
    }
    return true;
  }

  #begin(id: string, puller: string, begin: NonNullable<LiveKey['begin']>): ChunkAnswer {
    const { afterIndex, mayLead, isCopy = false } = begin;
    const { clock, host, machine } = this.#options;
    if (host.isOut) return { absent: "its data may differ from the other members'" };
    const nowMs = clock.monotonicMs();
    const last = this.#attempt;
    const other =
      last?.puller !== puller && nowMs - (last?.askedMs ?? -Infinity) < PULLER_REPLACED_MS ? last : undefined;
    const refusal = isCopy ? this.#refusesCopy(afterIndex, other) : this.#refusesSnapshot(mayLead, other);
    if (refusal !== undefined) return refusal;
    this.abandon(isCopy ? 'a member needs a copy of its data first' : 'a snapshotter has begun another one');
    const attempt: Attempt = {
      id,
      puller,
      afterIndex: isCopy ? afterIndex : Math.max(afterIndex, machine.appliedIndex),
      mayLead,
      isCopy,
      askedMs: nowMs,
      writer: undefined,
      part: 'data',
      chunks: undefined,
      given: 0,
      ahead: [],
      aheadBytes: 0,
      isWritten: false,
      waiting: undefined,
    };
    this.#attempt = attempt;
    this.#check(attempt);
    if (isCopy && !machine.isOpen) this.endEntry();
    return this.#attempt === attempt ? answerOf(statusOf(attempt)) : { absent: this.#abandoned.reason };
  }

  /** `other`: the attempt of another puller that is still asking. */
  #refusesSnapshot(mayLead: boolean, other: Attempt | undefined): ChunkAnswer | undefined {
    const { host } = this.#options;
    if (host.isElected && !mayLead) return { absent: 'it is the leader' };
    if (host.isBehind) return { absent: 'it is catching up' };
    return other && answerOf({ state: 'busy' });
  }

  /** A snapshotter that still waits gives way: its checkpoint may not commit before the member has the copy. */
  #refusesCopy(afterIndex: number, other: Attempt | undefined): ChunkAnswer | undefined {
    const { machine } = this.#options;
    if (!machine.bootstrapped || machine.appliedIndex <= afterIndex) return { absent: 'it lacks those data too' };
    const isBusy = other !== undefined && (other.isCopy || other.writer !== undefined);
    return isBusy ? { absent: 'it is writing another snapshot' } : undefined;
  }

  #check(attempt: Attempt): void {
    const { clock, host, isShortOfMemory, machine } = this.#options;
    const failure = attempt.writer?.frozen?.failure;
    if (failure !== undefined) this.abandon(failure.message);
    else if (attempt.writer === undefined && !attempt.mayLead && host.isElected)
      this.abandon('it has become the leader');
    else if (clock.monotonicMs() - attempt.askedMs > PULLER_SILENT_MS) this.abandon('its snapshotter is silent');
    else if (attempt.writer !== undefined && machine.keyspace.heldBytes > 0 && isShortOfMemory())
      this.abandon('it needs the memory of deleted keys');
    else this.#timer = clock.after(CHECK_MS, () => this.#check(attempt));
  }

  abandon(reason: string): void {
    const attempt = this.#attempt;
    if (attempt === undefined) return;
    if (attempt.writer !== undefined)
      this.#options.logger.warn({ index: attempt.writer.state.index, reason }, 'this node has abandoned a snapshot');
    this.#abandoned = { id: attempt.id, reason };
    this.#end(attempt);
    attempt.waiting?.done({ absent: reason });
  }

  #end(attempt: Attempt): void {
    this.#attempt = undefined;
    this.#timer?.cancel();
    attempt.writer?.frozen?.close();
  }

  // Apply.

  endEntry(): void {
    const attempt = this.#attempt;
    if (attempt === undefined || attempt.writer !== undefined) return;
    const { clock, logger, machine, openSpill, chunkBytes = CHUNK_BYTES } = this.#options;
    if (machine.appliedIndex <= attempt.afterIndex || !(attempt.isCopy || machine.isAtCheckpoint)) return;
    let spill: SpillFile | undefined;
    try {
      spill = openSpill();
      attempt.writer = new SnapshotWriter(machine, clock.wallMs(), { spill, chunkBytes });
      attempt.chunks = attempt.writer.chunks();
    } catch (thrown) {
      if (attempt.writer === undefined) spill?.close();
      return this.abandon(`it cannot begin: ${errorText(thrown)}`);
    }
    logger.info({ index: machine.appliedIndex }, 'this node is writing a snapshot');
    this.#scheduleSlice();
  }

  // Writing.

  #pull(attempt: Attempt, { part, from, bytesMax }: ChunkRequest, done: (answer: ChunkAnswer) => void): void {
    if (
      attempt.writer === undefined ||
      attempt.waiting !== undefined ||
      part !== attempt.part ||
      from !== attempt.given
    ) {
      const absent = `it is at byte ${attempt.given} of its ${attempt.part}, and was asked for byte ${from} of its ${part}`;
      this.abandon(absent);
      return done({ absent });
    }
    attempt.waiting = { bytesMax, done };
    this.#give(attempt);
    this.#scheduleSlice();
  }

  #scheduleSlice(): void {
    const attempt = this.#attempt;
    if (this.#isSliceScheduled || attempt?.writer === undefined || !wantsMore(attempt)) return;
    this.#isSliceScheduled = true;
    const { clock, machine } = this.#options;
    if (machine.appliedIndex === this.#slicedAtIndex) clock.endOfTurn(this.#slice);
    else clock.after(this.#restMs, this.#slice);
    this.#slicedAtIndex = machine.appliedIndex;
  }

  readonly #slice = (): void => {
    this.#isSliceScheduled = false;
    const attempt = this.#attempt;
    if (attempt?.writer === undefined) return;
    const { clock } = this.#options;
    const startedMs = clock.monotonicMs();
    try {
      while (wantsMore(attempt) && clock.monotonicMs() < startedMs + SLICE_MS) {
        this.#isSliceScheduled = attempt.writer.frozen?.fetchAhead(this.#fetched) === true;
        if (this.#isSliceScheduled) break;
        writeAhead(attempt);
      }
    } catch (thrown) {
      return this.abandon(errorText(thrown));
    }
    this.#restMs = Math.max(REST_MS_MIN, Math.min(REST_MS_MAX, REST_FACTOR * (clock.monotonicMs() - startedMs)));
    this.#give(attempt);
    this.#scheduleSlice();
  };

  readonly #fetched = (): void => {
    this.#isSliceScheduled = false;
    this.#scheduleSlice();
  };

  /** Answers the waiting request, if enough is written. */
  #give(attempt: Attempt): void {
    const { waiting, writer } = attempt;
    if (waiting === undefined || writer === undefined || wantsMore(attempt)) return;
    attempt.waiting = undefined;
    const bytes = takeAhead(attempt, Math.min(attempt.aheadBytes, waiting.bytesMax));
    attempt.given += bytes.length;
    const isLast = attempt.isWritten && attempt.aheadBytes === 0;
    const totalBytes = attempt.given + (isLast ? 0 : 1);
    if (isLast && attempt.part === 'state') this.#end(attempt);
    else if (isLast) this.#beginSidecar(attempt, writer);
    waiting.done({ bytes, totalBytes });
  }

  #beginSidecar(attempt: Attempt, writer: SnapshotWriter): void {
    const { frozen, state, keys, bytes } = writer;
    assert(frozen !== undefined, 'a live snapshot has a spill file');
    frozen.close();
    this.#options.logger.info(
      { index: state.index, keys, bytes, spilledBytes: frozen.spilledBytes },
      'this node has written a snapshot',
    );
    const chunks = writer.sidecarChunks(this.#options.chunkBytes ?? CHUNK_BYTES);
    Object.assign(attempt, { part: 'state', chunks, given: 0, isWritten: false });
  }
}

/** Asks for more than a full answer, so that the last answer is known to be the last. */
const wantsMore = ({ isWritten, aheadBytes }: Attempt): boolean => !isWritten && aheadBytes <= AHEAD_BYTES;

function writeAhead(attempt: Attempt): void {
  const chunk = attempt.chunks?.next().value;
  attempt.isWritten = chunk === undefined;
  if (chunk === undefined) return;
  attempt.ahead.push(chunk);
  attempt.aheadBytes += chunk.length;
}

/** Returns the next bytes in a buffer of their own, since it is transferred to another thread. */
function takeAhead(attempt: Attempt, count: number): Uint8Array {
  const bytes = new Uint8Array(count);
  for (let at = 0; at < bytes.length;) {
    const chunk = attempt.ahead[0]!;
    const length = Math.min(chunk.length, bytes.length - at);
    bytes.set(chunk.subarray(0, length), at);
    at += length;
    if (length === chunk.length) attempt.ahead.shift();
    else attempt.ahead[0] = chunk.subarray(length);
  }
  attempt.aheadBytes -= bytes.length;
  return bytes;
}

function statusOf({ afterIndex, writer }: Attempt): LiveStatus {
  return writer === undefined ? { state: 'waiting', afterIndex } : { state: 'writing', head: headOf(writer) };
}

function answerOf(status: LiveStatus): ChunkAnswer {
  const bytes = encodeLiveStatus(status);
  return { bytes, totalBytes: bytes.length };
}
