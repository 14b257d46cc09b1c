// Committed log for observers (the snapshotter). Owns the waiting fetches, and nothing of the log.
//
// What must hold:
// - [feed-committed] An observer gets committed entries only, at most FEED_ANSWER_BYTES_MAX in each answer unless a
//   single entry is larger.
// - [feed-share] Answers are read one at a time, and the reads for all observers together take a fixed share of this
//   thread (FEED_SHARE). Raft never waits for an observer.
// - [feed-one-answer] An observer that does not read costs no more than one answer; the transport ends its connection.
import { assert } from '../../base/assert.ts';
import { errorText } from '../../base/errors.ts';
import { heldBytesOf } from '../../base/held-bytes.ts';
import type { Clock, Timer } from '../../base/interfaces/clock.ts';
import type { ConsensusLink } from '../../base/interfaces/link.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { ObserverTransport } from '../../base/interfaces/observers.ts';
import type { ChunkAnswer } from '../../base/interfaces/snapshot-chunks.ts';
import { MiB } from '../../base/limits.ts';
import { NO_DATA, STOPPING } from '../../base/refusals/handshake.ts';
import type { Entry } from '../raft/types.ts';
import { ChunkServer } from './chunk-server.ts';

export const FEED_ANSWER_BYTES_MAX = 1 * MiB;
/** Share of this thread's time for all observers together. */
export const FEED_SHARE = 0.25;
/** Time in which new entries gather, after an answer that reached the last committed entry. */
export const FEED_GATHER_MS = 100;
/** Memory of new entries that ends it sooner: those that have left the cache of the log would be read from disk. */
const GATHER_BYTES = FEED_ANSWER_BYTES_MAX / 2;
/** Time after which a fetch without entries is answered, so that the observer learns the state of this node. */
export const FEED_WAIT_MS = 1000;

/** Part of the log that the feed reads. */
export interface FeedLog {
  readonly firstIndex: number;
  entries(from: number, to: number, bytesMax: number): readonly Entry[];
}

export interface LogFeedOptions {
  readonly log: FeedLog;
  readonly observers: ObserverTransport;
  /** Link to the engine, which reads the chunks of snapshots for observers. */
  readonly link: ConsensusLink;
  readonly snapshotBytesPerSecond?: number | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly commit: () => number;
  readonly leadership: () => { readonly leads: boolean; readonly hasLeader: boolean };
  /** Returns true once nothing may be read or sent any more. */
  readonly isHalted: () => boolean;
  /** False on a witness: it can't know that an entry can be applied, so it serves no observer. */
  readonly hasData?: boolean;
}

interface Fetch {
  readonly from: number;
  readonly askedMs: number;
  readonly gather: Gather | undefined;
}

/** Wait for more entries. It ends at this time, or with the commit of this index. */
interface Gather {
  readonly untilMs: number;
  readonly untilIndex: number;
}

export class LogFeedServer {
  readonly #options: LogFeedOptions;
  readonly #chunks: ChunkServer;
  /** Unanswered fetches; the observer answered longest ago comes first. */
  readonly #fetches = new Map<number, Fetch>();
  /** Wait before each observer's next answer, if its last one reached the end. */
  readonly #gathers = new Map<number, Gather>();
  /** Lowest commit index that would make a waiting fetch due sooner. */
  #awaitedIndex = Infinity;
  #restUntilMs = 0;
  #timer: Timer | undefined;
  #timerAtMs = Infinity;

  constructor(options: LogFeedOptions) {
    this.#options = options;
    this.#chunks = new ChunkServer(options);
  }

  /** Registers with the transport, which must not have started yet. */
  start(): void {
    this.#options.observers.observe({
      admit: () => {
        if (this.#options.hasData === false) return NO_DATA;
        return this.#options.isHalted() ? STOPPING : undefined;
      },
      fetch: (observer, from) => {
        this.#fetches.set(observer, { from, askedMs: this.#now(), gather: this.#gathers.get(observer) });
        this.#schedule();
      },
      chunk: (observer, request) => {
        this.#chunks.ask(observer, request);
      },
      gone: (observer) => {
        this.#chunks.gone(observer);
        this.#fetches.delete(observer);
        this.#gathers.delete(observer);
      },
    });
  }

  /** Passes on the engine's answer to a request for a chunk of a snapshot. */
  chunkRead(observer: number, answer: ChunkAnswer): void {
    this.#chunks.answered(observer, answer);
  }

  /**
   * Checks whether fetches can be answered. Called often, whenever the commit index may have risen, so it mostly does
   * nothing.
   */
  committed(): void {
    if (this.#options.commit() >= this.#awaitedIndex) this.#schedule();
  }

  #now(): number {
    return this.#options.clock.monotonicMs();
  }

  /** Sets the timer for the fetch that is due first. */
  #schedule(): void {
    const commit = this.#options.commit();
    let dueMs = Infinity;
    this.#awaitedIndex = Infinity;
    for (const fetch of this.#fetches.values()) {
      dueMs = Math.min(dueMs, this.#dueMs(fetch, commit));
      const awaited = fetch.from > commit ? fetch.from : (fetch.gather?.untilIndex ?? 0);
      if (awaited > commit) this.#awaitedIndex = Math.min(this.#awaitedIndex, awaited);
    }
    dueMs = Math.max(dueMs, this.#restUntilMs);
    if (dueMs >= this.#timerAtMs) return;
    this.#timer?.cancel();
    this.#timerAtMs = dueMs;
    this.#timer = this.#options.clock.after(Math.max(0, dueMs - this.#now()), () => {
      this.#timerAtMs = Infinity;
      this.#answerOne();
    });
  }

  #dueMs({ from, askedMs, gather }: Fetch, commit: number): number {
    if (from < this.#options.log.firstIndex) return askedMs;
    if (from > commit) return askedMs + FEED_WAIT_MS;
    return gather === undefined || commit >= gather.untilIndex ? askedMs : Math.max(askedMs, gather.untilMs);
  }

  #answerOne(): void {
    if (this.#options.isHalted()) return;
    const startedMs = this.#now();
    // Keeps a fetch that arrives during this answer from setting a timer.
    this.#restUntilMs = Infinity;
    const commit = this.#options.commit();
    for (const [observer, fetch] of this.#fetches) {
      if (this.#dueMs(fetch, commit) > startedMs) continue;
      this.#fetches.delete(observer);
      this.#answer(observer, fetch, commit);
      break;
    }
    const endedMs = this.#now();
    this.#restUntilMs = endedMs + (endedMs - startedMs) * (1 / FEED_SHARE - 1);
    this.#schedule();
  }

  #answer(observer: number, { from }: Fetch, commit: number): void {
    const { log, observers, logger } = this.#options;
    let entries: readonly Entry[] = [];
    if (from >= log.firstIndex && from <= commit) {
      try {
        entries = log.entries(from, commit, FEED_ANSWER_BYTES_MAX);
      } catch (thrown) {
        // The log itself reports damage on disk; an observer's read must not end this node.
        logger.warn({ from, error: errorText(thrown) }, 'the log cannot be read for an observer; it is disconnected');
        observers.dropObserver(observer, 'the log cannot be read here');
        return;
      }
    }
    const last = entries.at(-1)?.index ?? from - 1;
    assert(
      entries.length === 0 || last <= commit,
      () => `[feed-committed] entry ${last} is read for an observer, and only ${commit} is committed`,
    );
    if (last >= commit && entries.length > 0) {
      const entryBytes = entries.reduce((sum, { bytes }) => sum + heldBytesOf(bytes), 0) / entries.length;
      const untilIndex = last + Math.ceil(GATHER_BYTES / entryBytes);
      this.#gathers.set(observer, { untilMs: this.#now() + FEED_GATHER_MS, untilIndex });
    } else this.#gathers.delete(observer);
    observers.answer(observer, {
      entries: entries.map((entry) => entry.bytes),
      firstIndex: log.firstIndex,
      commitIndex: commit,
      ...this.#options.leadership(),
    });
  }
}
