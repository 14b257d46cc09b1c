// Keeps one connection's replies in order. Owns the numbers of its writes and the replies that wait for their turn.
//
// Writes are numbered as they go to the log, and answered in this order: those under way are the range (#answered,
// #sent]. Other replies that are not next wait in #pending behind the write before them. Either they are known already
// (ReadyReply), or their `run` is called when their turn comes.
//
// Invariants:
// - A reply is written after all replies before it, in the protocol in force when its command was read.
// - Each write is answered once: by apply or by one error. The host may have the connection closed instead of an error,
//   but never while a later write may still be applied: a library that sends unanswered commands again would repeat it.
// - A push leaves after all replies known before it, and never inside one.
import { Errors, isUncertainError } from '../../commands/errors.ts';
import { fullSequence } from '../../engine/machine/record-codec.ts';
import { NullReply } from '../../resp/null-reply.ts';
import { ReplyTooLong } from '../../resp/reply-pool.ts';
import type { ReplyWriter } from '../../resp/reply-writer.ts';
import type { Reply } from '../../resp/reply.ts';
import type { CommandStat } from '../info/stats.ts';
import { LateReplies, takeBytes } from './late-replies.ts';
import { PendingStats } from './pending-stats.ts';
import type { ReplyForecast } from './reply-forecast.ts';

/** Limits above which the input waits for a reply. */
const PENDING_MAX = 1024;
const READY_BYTES_MAX = 1024 * 1024;

/** Memory of a waiting push or reply besides its bytes. Small ones share the buffers of Node's pool. */
const PART_BYTES = 100;

/** Reply that waits behind the write numbered `after`. */
export interface PendingReply {
  readonly after: number;
  /** Writes the reply if it is ready; false keeps it first in the queue. */
  readonly run: () => boolean;
  /** Answers with an error instead of waiting longer. */
  readonly giveUp: (error: string) => void;
  /**
   * Returns whether the reply waits for the deletion of expired keys that it met. Pushes about that follow the reply,
   * as in Redis.
   */
  readonly isDeleting?: () => boolean;
  /** Returns the length that the reply of a read is expected to have. */
  readonly expectedBytes?: (() => number) | undefined;
}

/** Consecutive replies known before their turn. */
interface ReadyReply extends PendingReply {
  readonly parts: Uint8Array[];
}

export interface ReplyOrderHost {
  readonly writer: ReplyWriter;
  readonly forecast: ReplyForecast;
  /** Protocol for commands read from now on. */
  readonly protocol: 2 | 3;
  newWriter(): ReplyWriter;
  readonly closing: boolean;
  monotonicMs(): number;
  /** Called after a reply: there may be output, and stalled commands may continue. */
  progressed(): void;
  /** Returns whether the connection is closed instead of answering the write with this error. */
  hangsUpFor(error: string, sequence: number): boolean;
  /** Sends the replies written so far, and closes. */
  hangUp(isUncertain: boolean): void;
}

const nullReply = new NullReply();

export class ReplyOrder {
  readonly #host: ReplyOrderHost;
  /** Writes sent to the log, and writes answered. */
  #sent = 0;
  #answered = 0;
  /** Errors of writes behind the first unanswered one. */
  #failures: Map<number, string> | undefined;
  /** Writes without a reply (CLIENT REPLY). */
  #silent: Set<number> | undefined;
  readonly #pending: PendingReply[] = [];
  /** Writer for replies that are not next. */
  #aside: ReplyWriter | undefined;
  #readyBytes = 0;
  /** Pushes to send before the next reply. They must wait: a reply may be half written. */
  readonly #pushes: Uint8Array[] = [];
  #pushedBytes = 0;
  /** Pushes to send after the next reply. */
  readonly #pushesBehind: Uint8Array[] = [];
  readonly #pendingStats = new PendingStats();
  /** Start of the write being applied, −1: not timed; and the error replies and pending bytes before it. */
  #applyStartMs = -1;
  #errorsBefore = 0;
  #bytesBefore = 0;
  #advancing = false;
  /** Replies that have had their turn, and are not known yet. They do not count for `idle`. */
  late: LateReplies | undefined;
  /** Plain PUBLISH commands that wait for their turn. */
  queuedPublications = 0;

  constructor(host: ReplyOrderHost) {
    this.#host = host;
  }

  /** Nothing is under way: the next command may be answered at once. */
  get idle(): boolean {
    return this.#answered === this.#sent && this.#pending.length === 0;
  }

  /** True while a plain PUBLISH of this connection waits for its turn, or for other nodes. */
  get isPublishing(): boolean {
    return this.queuedPublications > 0 || this.late?.hasOpenHole === true;
  }

  get sent(): number {
    return this.#sent;
  }

  get answered(): number {
    return this.#answered;
  }

  get pendingWrites(): number {
    return this.#sent - this.#answered;
  }

  /** Bytes of known replies that are not next, and of pushes. */
  get readyBytes(): number {
    return this.#readyBytes + this.#pushedBytes + (this.late?.bytes ?? 0);
  }

  /** Sends a message that is no reply. */
  push(frame: Uint8Array): void {
    const behind = this.#pending.findLast(isReady);
    if (behind === undefined) {
      (this.#pending[0]?.isDeleting?.() === true ? this.#pushesBehind : this.#pushes).push(frame);
      this.#pushedBytes += frame.length + PART_BYTES;
    } else {
      behind.parts.push(frame);
      this.#readyBytes += frame.length + PART_BYTES;
    }
  }

  /** Must run before a reply begins and before output is sent. */
  writePushes(): void {
    const { writer } = this.#host;
    if (this.#pushes.length > 0) {
      this.#pushedBytes = 0;
      for (const frame of this.#pushes.splice(0)) if (!this.#host.closing) writer.raw(frame, 0, frame.length);
    }
    writer.beginReply();
  }

  /** So much waits that no command may be added. */
  get isFull(): boolean {
    return this.#pending.length >= PENDING_MAX || this.#readyBytes > READY_BYTES_MAX || this.late?.isFull === true;
  }

  /** Numbers a write for the log. Its answer is counted in `stat`. */
  next(stat: CommandStat | undefined, silent: boolean): number {
    const sequence = ++this.#sent;
    this.#pendingStats.push(stat);
    this.#host.forecast.sent(sequence);
    if (silent) (this.#silent ??= new Set()).add(sequence);
    return sequence;
  }

  /**
   * Returns the bytes expected for the reads that wait behind the last write, each with `leastBytes` or more. Stops
   * counting beyond `enoughBytes`.
   */
  expectedBehindLastWrite(leastBytes: number, enoughBytes: number): number {
    let bytes = 0;
    for (let i = this.#pending.length - 1; i >= 0 && bytes <= enoughBytes; i--) {
      const { after, expectedBytes } = this.#pending[i]!;
      if (after !== this.#sent) break;
      if (expectedBytes !== undefined) bytes += Math.max(leastBytes, expectedBytes());
    }
    return bytes;
  }

  /** Notes that the first unanswered write has found nothing, and waits. */
  blocked(): void {
    this.#host.forecast.ended(this.#answered + 1, 0);
  }

  wait(pending: PendingReply): void {
    this.#pending.push(pending);
  }

  /** Writes a reply that is known now: to the client if it is next, otherwise into the queue. */
  answer(silent: boolean, write: (reply: Reply) => void): void {
    const { writer, protocol, closing } = this.#host;
    if (silent || closing) return write(nullReply);
    if (this.idle) {
      this.writePushes();
      writer.protocol = protocol;
      return write(writer);
    }
    const aside = (this.#aside ??= this.#host.newWriter());
    aside.protocol = protocol;
    write(aside);
    if (aside.pendingBytes > 0) this.#addReady(aside);
  }

  /** Leaves the place of an integer in `reply`, whose turn it is. Returns the function that fills it. */
  integerLater(reply: Reply, commandBytes: number): (value: number) => void {
    const { writer } = this.#host;
    const fill = (this.late ??= new LateReplies(writer)).add(reply !== writer, commandBytes);
    return (value) => {
      fill(value);
      this.#host.progressed();
    };
  }

  /** Leaves places within the reply that has just been written. Returns the function that has `write` fill each. */
  repliesLater(offsets: readonly number[]): (write: (reply: ReplyWriter, place: number) => void) => void {
    const fill = (this.late ??= new LateReplies(this.#host.writer)).addAt(offsets);
    return (write) => {
      const aside = this.#host.newWriter();
      const ends = offsets.map((_, place) => {
        const position = aside.position();
        try {
          write(aside, place);
        } catch (thrown) {
          if (!(thrown instanceof ReplyTooLong)) throw thrown;
          aside.truncate(position);
          aside.error(`ERR ${thrown.message}`);
        }
        return aside.pendingBytes;
      });
      const bytes = takeBytes(aside);
      fill(ends.map((end, place) => bytes.subarray(ends[place - 1] ?? 0, end)));
      this.#host.progressed();
    };
  }

  /** Leaves the place of the running command's reply within that of its EXEC. `fill` is to be called once. */
  holeInExec({ isDropped, protocol }: Reply): { isTakenBack(): boolean; fill(write: (reply: Reply) => void): void } {
    const { isTakenBack, fill } = (this.late ??= new LateReplies(this.#host.writer)).addInExec();
    return {
      isTakenBack,
      fill: (write) => {
        const aside = this.#host.newWriter();
        aside.protocol = protocol;
        write(isDropped ? nullReply : aside);
        fill(takeBytes(aside));
        this.#host.progressed();
      },
    };
  }

  /** Holds back the replies that have not been sent, and all later ones. Returns the function that releases them. */
  holdUnsent(): () => void {
    const fill = (this.late ??= new LateReplies(this.#host.writer)).add(true, 0, true);
    return () => {
      fill(0);
      this.#host.progressed();
    };
  }

  /** HELLO answers in the protocol that it asks for. */
  setProtocol(protocol: 2 | 3): void {
    this.#host.writer.protocol = protocol;
    if (this.#aside !== undefined) this.#aside.protocol = protocol;
  }

  #addReady(aside: ReplyWriter): void {
    const bytes = takeBytes(aside);
    this.#readyBytes += bytes.length + PART_BYTES;
    const last = this.#pending.at(-1);
    if (last?.after === this.#sent && isReady(last)) {
      last.parts.push(bytes);
      return;
    }
    const parts = [bytes];
    const run = (): boolean => {
      this.writePushes();
      for (const part of parts) {
        this.#readyBytes -= part.length + PART_BYTES;
        if (!this.#host.closing) this.#host.writer.raw(part, 0, part.length);
      }
      return true;
    };
    const ready: ReadyReply = { after: this.#sent, run, giveUp: run, parts };
    this.#pending.push(ready);
  }

  /** Returns whether the write still needs an answer and has no error waiting. */
  owes(sequence32: number): boolean {
    const sequence = fullSequence(this.#answered + 1, sequence32);
    return sequence > this.#answered && this.#failures?.has(sequence) !== true;
  }

  /** Writes that still need an answer and have no error waiting, by their numbers in the log. */
  get owed(): number[] {
    const all = Array.from({ length: this.pendingWrites }, (_, i) => (this.#answered + 1 + i) >>> 0);
    return all.filter((sequence32) => this.owes(sequence32));
  }

  /** Returns the writer for the reply of a write that is being applied; undefined: it was answered already. */
  begin(sequence32: number, protocol: 2 | 3): Reply | undefined {
    const sequence = fullSequence(this.#answered + 1, sequence32);
    if (sequence <= this.#answered) return undefined;
    this.#answerBefore(sequence);
    this.writePushes();
    this.#host.writer.protocol = protocol;
    const stat = this.#pendingStats.of(sequence);
    this.#applyStartMs = stat?.timesNext === true ? this.#host.monotonicMs() : -1;
    this.#errorsBefore = this.#host.writer.errors;
    this.#bytesBefore = this.#host.writer.pendingBytes;
    return this.#writerOf(sequence);
  }

  /** Returns false if it was not this write's turn. */
  end(sequence32: number): boolean {
    const sequence = fullSequence(this.#answered + 1, sequence32);
    if (sequence !== this.#answered + 1) return false;
    const startMs = this.#applyStartMs;
    const failed = this.#host.writer.errors > this.#errorsBefore;
    this.#pendingStats.of(sequence)?.count(startMs < 0 ? -1 : this.#host.monotonicMs() - startMs, failed);
    this.#answerUpTo(sequence, this.#host.writer.pendingBytes - this.#bytesBefore);
    if (this.#pending.length > 0 || this.#failures !== undefined) this.advance();
    return true;
  }

  /** Answers the write with this error and nothing else, unless it was answered already. */
  fail(sequence32: number, error: string): void {
    const sequence = fullSequence(this.#answered + 1, sequence32);
    if (sequence <= this.#answered) return;
    (this.#failures ??= new Map()).set(sequence, error);
    this.advance();
    this.#host.progressed();
  }

  /** Writes all replies whose turn has come. */
  advance(): void {
    if (this.#advancing) return;
    this.#advancing = true;
    try {
      while (!this.#host.closing) {
        const next = this.#pending[0];
        if (next !== undefined && next.after <= this.#answered) {
          if (!next.run()) break;
          this.#remove(next);
          continue;
        }
        const error = this.#failures?.get(this.#answered + 1);
        if (error === undefined) break;
        if (this.#host.hangsUpFor(error, this.#answered + 1)) {
          if (this.#haveAllFailed) this.#host.hangUp(isUncertainError(error));
          break;
        }
        this.#answerFailed(error);
      }
    } finally {
      this.#advancing = false;
    }
  }

  get #haveAllFailed(): boolean {
    for (let sequence = this.#sent; sequence > this.#answered; sequence--)
      if (this.#failures?.has(sequence) !== true) return false;
    return true;
  }

  /** Answers everything before the write whose reply is about to be written. */
  #answerBefore(sequence: number): void {
    for (;;) {
      const next = this.#pending[0];
      if (next !== undefined && next.after <= this.#answered) {
        // The reply should be ready: this write is sent only once its log index is known and applied. If it isn't,
        // don't wait.
        if (!next.run()) next.giveUp(Errors.clusterDown);
        this.#remove(next);
      } else if (this.#answered + 1 < sequence) {
        // A forwarded batch before this one was lost, so its outcome is unknown.
        this.#answerFailed(this.#failures?.get(this.#answered + 1) ?? Errors.uncertain);
      } else {
        return;
      }
    }
  }

  #answerFailed(error: string): void {
    const sequence = this.#answered + 1;
    this.writePushes();
    this.#failures?.delete(sequence);
    if (this.#failures?.size === 0) this.#failures = undefined;
    this.#pendingStats.of(sequence)?.count(-1, true);
    this.#writerOf(sequence).error(error);
    this.#answerUpTo(sequence, 0);
  }

  #answerUpTo(sequence: number, replyBytes: number): void {
    this.#host.forecast.ended(sequence, replyBytes);
    this.#answered = sequence;
    this.#silent?.delete(sequence);
    this.#pendingStats.answered(sequence);
  }

  #writerOf(sequence: number): Reply {
    return this.#silent?.has(sequence) === true || this.#host.closing ? nullReply : this.#host.writer;
  }

  #remove(pending: PendingReply): void {
    const at = this.#pending.indexOf(pending);
    // Unlike splice, shift neither moves the rest nor makes an array.
    if (at === 0) this.#pending.shift();
    else if (at > 0) this.#pending.splice(at, 1);
    if (this.#pushesBehind.length === 0) return;
    for (const push of this.#pushesBehind.splice(0)) this.#pushes.push(push);
  }
}

const isReady = (pending: PendingReply): pending is ReadyReply => 'parts' in pending;
