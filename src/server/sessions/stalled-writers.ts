// Bounds the writes that this node's clients have under way to the log, and lets waiting writers go on in turn. Owns the
// measure of what is under way, and the writers' turns. The waiting writers are the queue of the gate `log`.
//
// Writes pass freely while the *window* has room and no writer waits. Otherwise a writer joins the queue. Whenever the
// window has room, the first in the queue gets a *turn*: a few records and bytes, after which it goes to the end. A small
// write of a connection with nothing under way takes the *bypass*, which has a limit of its own.
//
// What must hold:
// - Under way are at most two windows, the bypass, and one write beyond each, whatever the number of connections.
// - The window counts neither the bypass nor other members' writes, so that they cannot starve the queue.
//   WriterShares shrinks it while another member has more writers.
// - `serve` looks only at the writers to whom it gives a turn.
import { ITEM_BYTES } from '../../base/held-bytes.ts';
import { KiB, MiB } from '../../base/limits.ts';
import type { ServerHost } from '../host.ts';
import type { GatedSession } from './gate-list.ts';
import type { Gates } from './gates.ts';
import type { SessionView } from './session-view.ts';
import { WriterShares } from './writer-shares.ts';

type Host = Pick<ServerHost, 'engine' | 'guard' | 'inputScheduler' | 'monotonicMs' | 'options' | 'questions'> & {
  readonly gates: Gates;
};

/**
 * Size of the window: the time to apply its records, and its bytes. Everybody's next write and read waits behind it, for
 * several times as long, since apply is only a part of a write's cost. A long pipeline may be up to 16 ms ahead.
 */
const WINDOW_MS = 25;
export const WINDOW_BYTES = 4 * MiB;
/** Size of a turn among thousands of writers, each of which a longer turn would make wait for seconds. */
export const TURN_RECORDS = 32;
export const TURN_BYTES = 32 * KiB;
/** Turns that a window has at least, so that a writer who joins the queue soon gets one. */
const TURNS_MIN = 16;
/** Largest write that may take the bypass. */
export const SMALL_WRITE_BYTES = 4 * KiB;
/** Limit of the bypass. Each write is charged ITEM_BYTES beside its own, since it may travel alone. */
export const BYPASS_BYTES = 4 * MiB;

/** Rest of a writer's turn. It lasts while the writer waits for more input, or at another gate. */
interface Turn {
  records: number;
  bytes: number;
}

export class StalledWriters {
  readonly #server: Host;
  readonly #queue: ReadonlySet<GatedSession>;
  readonly #pipelines: ReadonlySet<SessionView>;
  readonly #turns = new WeakMap<SessionView, Turn>();
  readonly shares: WriterShares;
  #windowBytesMax = WINDOW_BYTES;
  #windowRecordsMax = TURN_RECORDS;
  /** Writes under way, as of the last `serve`, and those admitted since. */
  #windowRecords = 0;
  #windowBytes = 0;
  #bypassBytes = 0;
  /** `ClientBacklog.settled` at the last `serve`. */
  #settled = 0;
  #isServing = false;

  constructor(server: Host) {
    this.#server = server;
    this.#queue = server.gates.heldBy('log');
    this.#pipelines = server.gates.heldBy('pipeline');
    this.shares = new WriterShares(server);
  }

  /** Returns whether a write of this size must wait for a turn. The writer's present turn is then over. */
  stalls(session: SessionView, bytes: number): boolean {
    if (this.#isFree || this.#turnOf(session) !== undefined || this.#mayBypass(session, bytes)) return false;
    this.#turns.delete(session);
    return true;
  }

  /** Returns whether a long pipeline must wait for some of its answers (src/engine/client-backlog.ts). */
  isTooFarAhead(session: SessionView): boolean {
    const others = this.#pipelines.size - Number(session.heldBy === 'pipeline');
    return this.#server.engine.backlog.stalls(session.order.pendingWrites, others, this.shares.own);
  }

  /** Counts a write that has passed all gates. */
  admitted(session: SessionView, bytes: number): void {
    if (!this.#isFree) {
      const turn = this.#turnOf(session);
      if (turn === undefined) {
        this.#bypassBytes += bytes + ITEM_BYTES;
        return;
      }
      turn.records--;
      turn.bytes -= bytes;
    }
    this.#windowRecords++;
    this.#windowBytes += bytes;
  }

  get #isFree(): boolean {
    return this.#queue.size === 0 && this.#isBelow(1);
  }

  /** Without a leader, writes gather in the open batch, which refuses them together if none comes. */
  #isBelow(windows: number): boolean {
    const { engine } = this.#server;
    const hasRoom =
      this.#windowRecords < windows * this.#windowRecordsMax && this.#windowBytes < windows * this.#windowBytesMax;
    return (hasRoom || engine.leader === 0) && !engine.congested;
  }

  /** A turn that has begun may overfill the window: cut short, it would be smaller than the others. */
  #turnOf(session: SessionView): Turn | undefined {
    const turn = this.#turns.get(session);
    return turn !== undefined && turn.records > 0 && turn.bytes > 0 && this.#isBelow(2) ? turn : undefined;
  }

  /** A writer in the queue has nothing under way either, once its last turn is answered. */
  #mayBypass(session: SessionView, bytes: number): boolean {
    const isSmall = bytes <= SMALL_WRITE_BYTES && this.#bypassBytes < BYPASS_BYTES;
    return isSmall && session.order.pendingWrites === 0 && session.heldBy !== 'log';
  }

  /** Gives turns while the window has room. Must be called outside apply, whenever writes may have been settled. */
  serve(): void {
    this.#measure();
    if (this.#queue.size === 0 || this.#isServing || !this.#isBelow(1)) return;
    const { inputScheduler } = this.#server;
    // The scheduler flushes at the end of the event loop's turn, which calls this again.
    inputScheduler.open();
    this.#isServing = true;
    // Each turn costs a run over the input and a write of replies, so few writers divide the window's records.
    const writers = Math.max(this.#queue.size + this.#pipelines.size, TURNS_MIN);
    const records = Math.max(TURN_RECORDS, this.#windowRecordsMax / writers);
    // A writer that has more to write joins the end of the queue, where this loop finds it again.
    for (const session of this.#queue) {
      if (!this.#isBelow(1) || inputScheduler.isOver(this.#server.monotonicMs())) break;
      this.#turns.set(session, { records, bytes: TURN_BYTES });
      this.#server.guard(session, () => session.input.run());
    }
    this.#isServing = false;
  }

  /**
   * Takes settled writes out of the window and the bypass. The engine does not know which way a record came, so both
   * shrink as the whole backlog has. That is right on average, and exact once nothing is under way.
   */
  #measure(): void {
    const { engine, options } = this.#server;
    const { underWay, settled, recordMs } = engine.backlog;
    const done = Math.max(0, settled - this.#settled);
    this.#settled += done;
    const left = underWay === 0 ? 0 : underWay / (underWay + done);
    const bytes = engine.unappliedBytes();
    this.#windowRecords = Math.min(left * this.#windowRecords, underWay);
    this.#windowBytes = Math.min(left * this.#windowBytes, bytes);
    this.#bypassBytes = Math.min(left * this.#bypassBytes, bytes + underWay * ITEM_BYTES);
    const { shares } = this;
    if (done > 0) shares.waiting(this.#queue.size + this.#pipelines.size);
    this.#windowRecordsMax = Math.max((shares.own * WINDOW_MS) / recordMs, TURN_RECORDS);
    this.#windowBytesMax = shares.own * (options.writeWindowBytes ?? WINDOW_BYTES);
  }
}
