// Keeps the newest changes as commands for the clusters that follow, by their places in the log. Every node of a
// primary has one, so a follower can go on at any of them.
//
// What must hold: the backlog has every change from its first place up to apply, in whole records, or it is lost.
import { MiB } from '../../base/limits.ts';
import { isBefore, type LogPlace } from '../../base/log-place.ts';
import type { Machine } from '../../engine/machine/machine.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { At, ChangeBuffer, viewOf } from '../changes/change-buffer.ts';
import { PAGE_BYTES } from '../links/key-copy.ts';
import { STEP_BYTES_MAX } from '../links/steps.ts';
import { unitBytes } from '../links/units.ts';
import type { Follower, ReplicaStream, Told } from '../replicas/stream.ts';

/** Leaves room for the records before it in a page. */
const RECORD_BYTES_MAX = STEP_BYTES_MAX - MiB;
/** Offset of the commands in a change: they are its only word, behind its length. */
const COMMANDS_AT = At.words + 4;

export interface BacklogPage {
  readonly to: LogPlace;
  /** Log time of the last change; 0: there is none. */
  readonly timeMs: number;
  readonly commands: Uint8Array;
}

export class Backlog implements Follower {
  readonly #machine: Machine;
  readonly #keyspace: Keyspace;
  readonly #stream: ReplicaStream;
  readonly #bytesMax: () => number;
  readonly #buffer: ChangeBuffer;
  #isEnded = false;
  dump = undefined;

  /** Must be called between two records. */
  constructor(machine: Machine, stream: ReplicaStream, bytesMax: () => number) {
    this.#machine = machine;
    this.#keyspace = machine.keyspace;
    this.#stream = stream;
    this.#bytesMax = bytesMax;
    this.#buffer = new ChangeBuffer(machine.place, machine.timeMs, bytesMax);
    stream.add(this, machine.keyspace);
  }

  get usedBytes(): number {
    return this.#buffer.usedBytes;
  }

  get isRecording(): boolean {
    return this.#stream.has(this);
  }

  /** True if recording has stopped for another reason than `end`, or a snapshot has taken over since. */
  get isLost(): boolean {
    return (!this.#isEnded && !this.isRecording) || this.#keyspace !== this.#machine.keyspace;
  }

  /** Stops recording, and keeps the changes so far. */
  end(): void {
    this.#isEnded ||= this.isRecording;
    this.#stream.remove(this);
  }

  takes(bytes: number): boolean {
    return this.#buffer.openBytes + bytes <= Math.min(this.#bytesMax(), RECORD_BYTES_MAX);
  }

  hearUnit(unit: readonly Told[]): void {
    const bytes = unitBytes(unit);
    if (bytes.length === 0) return;
    if (!this.takes(bytes.length)) return this.#stream.remove(this);
    const { place, timeMs } = this.#machine;
    this.#buffer.beginChange(place.index, place.record, timeMs, 0, 0);
    this.#buffer.span(bytes, 0, bytes.length);
    this.#buffer.endChange();
  }

  recordEnded(): void {
    this.#buffer.endRecord();
  }

  /** Returns the first changes between two places; undefined if they are no longer kept. */
  page(from: LogPlace, end: LogPlace): BacklogPage | undefined {
    if (!this.#buffer.has(from)) return undefined;
    const parts: Uint8Array[] = [];
    let [to, timeMs, size] = [from, 0, 0];
    while (isBefore(to, end) && size < PAGE_BYTES) {
      const { bytes, to: next } = this.#buffer.page(to, end);
      const view = viewOf(bytes);
      for (let at = 0; at < bytes.length; at += view.getUint32(at, true)) {
        parts.push(bytes.subarray(at + COMMANDS_AT, at + view.getUint32(at, true)));
        timeMs = view.getFloat64(at + At.timeMs, true);
      }
      size += bytes.length;
      to = next;
    }
    return { to, timeMs, commands: Buffer.concat(parts) };
  }
}
