// Marks of how far this node has applied the log. At the next start they tell this node and the others which record
// ended the process. Real: src/log/disk/apply-marks.ts. Simulated: the same, over memory.
//
// What must hold:
// - `shown` is noted before any reply or read can reveal what was applied.
// - Marks that consensus writes (`promise`, `release`, `retry`, `skip`) are on disk when the call returns.
import type { LogPlace } from '../log-place.ts';

/** Marks written by the engine. Called for every record, so they must be cheap. */
export interface ApplyMarker {
  /** Notes that this record is about to be applied. */
  begins(index: number, record: number): void;
  /** Notes that replies are about to leave: clients may now know of everything before this place. */
  shown(index: number, record: number): void;
  /** Notes that the engine's event loop turns. Called at a fixed interval. */
  beat(): void;
  /** Notes that the engine gets on with a client's work, so that a long turn is not taken for one long read. */
  serves(): void;
}

/** Signs of life of the engine in this process. The place is the last one that was noted by `shown`. */
export interface EnginePulse extends LogPlace {
  /** Numbers of calls of `beat` and of `serves`. */
  readonly beats: number;
  readonly served: number;
  readonly isApplying: boolean;
}

/** Activity of a silent engine: it uses the processor, waits for the processor, or waits for something else. */
export type EngineActivity = 'computing' | 'starved' | 'blocked';

/** Record that ended this node's process. */
export interface EndedRecord extends LogPlace {
  /** Number of processes that the record has ended, since `retry` if that was called for it. */
  readonly deaths: number;
  /** True if an earlier process may have applied the record and told clients. */
  readonly mayBeKnown: boolean;
}

/** Promise to apply nothing from this place's entry on until the leader has decided on the place. */
export interface ApplyPromise extends LogPlace {
  /** Round of the leader's question that this promise answers (poison-records.ts). */
  readonly round: number;
}

/** Marks as consensus reads and writes them. */
export interface ApplyHistory {
  readonly engine: EnginePulse;
  /** Last entry that this node has certainly applied completely, in this process or an earlier one. */
  readonly appliedIndex: number;
  /** Returns true if this node has certainly applied the record, in this process or an earlier one. */
  isApplied(place: LogPlace): boolean;
  /** Returns true if clients may have learned of this record from this node. */
  mayBeKnown(place: LogPlace): boolean;
  /**
   * True if the marks were lost, as in a reboot, and `noteReadIndex` has not been called since. Clients may then know
   * of any entry, even one beyond the end of this node's log: a node applies a committed entry before it has synced
   * its own copy, and a power failure can destroy that copy.
   */
  readonly needsReadIndex: boolean;
  /** Notes a read index that this process asked for. No entry above it can have been applied before the reboot. */
  noteReadIndex(index: number): void;
  /** Returns true if this process has applied the record. */
  isPast(place: LogPlace): boolean;
  /** Record that ended an earlier process, until `forgetEnded`. */
  readonly ended: EndedRecord | undefined;
  readonly promises: readonly ApplyPromise[];
  /**
   * Stores a promise, which replaces an earlier one for the same record. Returns false, and promises nothing, if there
   * are too many.
   */
  promise(promise: ApplyPromise): boolean;
  release(released: (promise: ApplyPromise) => boolean): void;
  /**
   * Notes that the record that ended a process is to be applied again, without the time limit: another member could
   * apply it.
   */
  retry(): void;
  /** Index of the entry that is applied again after `retry`; 0: none. */
  readonly retriedIndex: number;
  /**
   * Notes that a snapshot has taken this node past an entry that a replay would not get right, so later starts need one
   * too: the entry has ended a process, or the data had come to differ by then.
   */
  skip(index: number): void;
  /** Index of the newest entry for which `skip` was called; 0: none. */
  readonly skippedIndex: number;
  /** Forgets the record that ended a process, once this node is past it. */
  forgetEnded(): void;
}
