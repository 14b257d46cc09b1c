import type { ServerApi, SessionApi } from '../../commands/api.ts';
import type { Reply } from '../../resp/reply.ts';
import type { RecordView } from './record-codec.ts';
import type { WaitingSink } from './waiters.ts';

/** Destination of the replies to records. Implemented by the engine, which knows this node's sessions. */
export interface ApplySink extends WaitingSink {
  /** Returns the writer for this record's reply, or undefined when no client here waits for it. */
  begin(record: RecordView): Reply | undefined;
  /** Ends a record whose reply is written. Called exactly when `begin` returned a writer. */
  end(record: RecordView): void;
  /**
   * Replaces `end`, even without a writer: the client waits for `timeoutMs` (0: forever). Its reply comes by
   * `beginWaiting`.
   */
  waits(record: RecordView, timeoutMs: number): void;
  /** Replaces `begin` and `end` for a record that a pause holds back (held-records.ts). */
  held?(record: RecordView): void;
  /** Replaces `end`, even without a writer, for a record that is held back for lack of room. The writer has no part of a reply. */
  lacksRoom?(record: RecordView): void;
  /** Returns the error for a write that does not fit below the memory ceiling. */
  ceilingError?(): string;
  /** Takes the Raft id of a member that must close its subscribers (src/server/pubsub/absent-members.ts). */
  countedEmpty?(node: number): void;
  /** Returns the session whose record runs, for session commands inside EXEC. */
  session(): SessionApi | undefined;
  /** See SessionApi.saveForExec. */
  saveSession?(): (() => void) | undefined;
  server(): ServerApi | undefined;
}

/** Sink without clients. */
export const NO_CLIENTS: ApplySink = {
  begin: () => undefined,
  end: () => undefined,
  waits: () => undefined,
  beginWaiting: () => undefined,
  endWaiting: () => undefined,
  session: () => undefined,
  server: () => undefined,
};
