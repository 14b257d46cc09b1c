// Decides when the keyspace is defragmented, and how fast. With plenty of room, that is slow work for a keyspace that
// has shrunk a lot. Near the memory limit it starts early, and hurries. Handles change, so it runs between commands.
//
// What must hold:
// - No write waits for it. If it is too slow, the memory ceiling falls (memory-ceiling.ts).
// - A cycle that has closed no holes is not repeated at once.
import type { Clock } from '../base/interfaces/clock.ts';
import { KiB, MiB } from '../base/limits.ts';
import type { Engine } from '../engine/engine.ts';
import type { Keyspace } from '../store/keyspace/keyspace.ts';
import type { TightRoom } from '../store/memory/allocator.ts';
import { SEGMENT_BYTES } from '../store/memory/segments.ts';
import type { MemoryRoom } from './memory-room.ts';

/** With plenty of room, a cycle starts once the keyspace takes this many times its data, plus the slack. */
const RATIO = 1.25;
const SLACK_BYTES = 128 * MiB;
const SLICE_BYTES = 64 * KiB;
/** Slices in one turn: a few milliseconds at most. */
const SLICES = 8;
/** Rest between two turns while memory is tight, if the node has other work and the room is not short yet. */
const REST_MS = 2;
/** Share of the margin from which holes are worth closing while memory is tight. */
const HOLES_SHARE_MIN = 1 / 4;
/** Least change of the holes that counts as one. */
const CHANGE_BYTES_MIN = MiB;
/** Pause after a cycle without gain: this long, plus a multiple of the time that the cycle took. */
const PAUSE_MS = 5000;
const PAUSE_FACTOR = 10;

/** Returns a figure that falls both when segments are released and when slabs are packed. */
const wasteOf = (keyspace: Keyspace): number => keyspace.holeBytes + keyspace.sparseBytes;

/** A cycle that runs, with the figures at its start. */
interface Cycle {
  readonly keyspace: Keyspace;
  atMs: number;
  readonly wasteBytes: number;
  readonly dataBytes: number;
}

export class Defragmenter {
  readonly #engine: Engine;
  readonly #clock: Clock;
  readonly #room: MemoryRoom;
  readonly #hasWorked: () => boolean;
  #cycle: Cycle | undefined;
  /** End of a cycle without gain. More holes, or a room that has become short, end the pause early. */
  #pause: { readonly untilMs: number; readonly wasteBytes: number; readonly wasShort: boolean } | undefined;
  #isScheduled = false;

  /** `hasWorked` returns whether the node had other work since the last call. */
  constructor(engine: Engine, clock: Clock, room: MemoryRoom, hasWorked: () => boolean) {
    this.#engine = engine;
    this.#clock = clock;
    this.#room = room;
    this.#hasWorked = hasWorked;
  }

  /** `isFreeing`: removed data still wait to be freed. That comes first, since it may make moving unnecessary. */
  cron(isFreeing: boolean): void {
    if (!this.#isScheduled && (!isFreeing || this.#room.isShort)) this.#turn();
  }

  #turn(): void {
    const { keyspace } = this.#engine.machine;
    const tight = this.#tightRoom(keyspace);
    if (this.#cycle?.keyspace !== keyspace) this.#cycle = undefined;
    if (this.#cycle === undefined && !this.#isDue(keyspace, tight)) return;
    this.#cycle ??= {
      keyspace,
      atMs: this.#clock.monotonicMs(),
      wasteBytes: wasteOf(keyspace),
      dataBytes: keyspace.residentBytes,
    };
    let isRunning = true;
    for (let slice = 0; isRunning && slice < SLICES; slice++) isRunning = keyspace.defragStep(SLICE_BYTES, tight);
    if (!keyspace.mayDefragment) {
      // The wait for a snapshot must not lengthen the pause after this cycle.
      this.#cycle.atMs = this.#clock.monotonicMs();
      return;
    }
    if (!isRunning) this.#endCycle(keyspace);
    if (tight === undefined) return;
    this.#isScheduled = true;
    if (this.#hasWorked() && !tight.isUrgent) this.#clock.after(REST_MS, this.#goOn);
    else this.#clock.endOfTurn(this.#goOn);
  }

  readonly #goOn = (): void => {
    this.#isScheduled = false;
    this.#turn();
  };

  /** Returns undefined while there is plenty of room, or too few holes. */
  #tightRoom(keyspace: Keyspace): TightRoom | undefined {
    const { bytes, isShort, marginBytes, spareBytes } = this.#room;
    const holeBytesMin = HOLES_SHARE_MIN * marginBytes;
    // Starting a segment early leaves room for the blocks of one that is evacuated.
    if (bytes > 2 * marginBytes + SEGMENT_BYTES || keyspace.holeBytes < holeBytesMin) return undefined;
    return { growthBytesMax: spareBytes, gainBytesMin: Math.min(holeBytesMin, SEGMENT_BYTES / 2), isUrgent: isShort };
  }

  #isDue(keyspace: Keyspace, tight: TightRoom | undefined): boolean {
    if (tight === undefined && keyspace.reservedBytes < keyspace.residentBytes * RATIO + SLACK_BYTES) return false;
    const pause = this.#pause;
    if (pause === undefined || this.#clock.monotonicMs() >= pause.untilMs) return true;
    return wasteOf(keyspace) >= pause.wasteBytes + CHANGE_BYTES_MIN || (this.#room.isShort && !pause.wasShort);
  }

  #endCycle(keyspace: Keyspace): void {
    const { atMs, wasteBytes: wasteBytesBefore, dataBytes } = this.#cycle!;
    const [nowMs, wasteBytes] = [this.#clock.monotonicMs(), wasteOf(keyspace)];
    this.#cycle = this.#pause = undefined;
    if (wasteBytesBefore - wasteBytes >= CHANGE_BYTES_MIN) return;
    // Deletions during the cycle may have hidden its gain.
    if (dataBytes - keyspace.residentBytes >= CHANGE_BYTES_MIN) return;
    const untilMs = nowMs + PAUSE_MS + PAUSE_FACTOR * (nowMs - atMs);
    this.#pause = { untilMs, wasteBytes, wasShort: this.#room.isShort };
  }
}
