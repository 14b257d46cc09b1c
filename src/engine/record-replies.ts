// Destination of the replies that apply writes: the host, for this node's clients. Replies to records of other nodes
// are dropped.
import { isBefore } from '../base/log-place.ts';
import { Errors } from '../commands/errors.ts';
import type { ServerApi, SessionApi } from '../commands/api.ts';
import { FirstError } from '../resp/null-reply.ts';
import type { Reply } from '../resp/reply.ts';
import type { ClientBacklog } from './client-backlog.ts';
import type { EngineOptions } from './engine-options.ts';
import type { InternalRecords } from './internal-records.ts';
import type { ApplySink } from './machine/apply-sink.ts';
import type { RecordView } from './machine/record-codec.ts';
import type { Waiter, WaitingSession } from './machine/waiters.ts';
import type { OutboundForwards } from './outbound-forwards.ts';

type Options = Pick<EngineOptions, 'host' | 'machine' | 'origin' | 'previous'>;
type Client = Pick<WaitingSession, 'node' | 'boot'>;

export class RecordReplies implements ApplySink {
  readonly #options: Options;
  readonly #backlog: ClientBacklog;
  readonly #forwards: OutboundForwards;
  readonly #internal: InternalRecords;
  /** Writer for the node's own records, so that `end` is called for them. */
  readonly #internalReply = new FirstError();
  #session = 0;
  /** True if the reply that was begun last is for a client of this process, connected or not. */
  isForOwnClient = false;
  /** True if it is for a client of this node's previous process, which has ended before it could send it. */
  isOrphaned = false;
  /** Replies to this node's clients since the reader last set this to 0. */
  answered = 0;
  /** Takes the records of this process's clients that apply holds back. Set by the server. */
  onHeld: ((record: RecordView, lacksRoom: boolean) => void) | undefined;
  /** Set by the server. */
  ceilingError: () => string = () => Errors.oom;
  /** Called when the log says that this node was counted as having no subscribers. Set by the server. */
  onCountedEmpty: (() => void) | undefined;

  constructor(options: Options, backlog: ClientBacklog, forwards: OutboundForwards, internal: InternalRecords) {
    this.#options = options;
    this.#backlog = backlog;
    this.#forwards = forwards;
    this.#internal = internal;
  }

  #isOurs({ node, boot }: Client): boolean {
    const { origin } = this.#options;
    return node === origin.node && boot === origin.boot;
  }

  #noteClient(client: Client): void {
    const { machine, origin, previous } = this.#options;
    this.isForOwnClient = this.#isOurs(client);
    this.isOrphaned =
      client.boot === previous?.boot &&
      client.node === origin.node &&
      !isBefore({ index: machine.appliedIndex + 1, record: machine.recordsBegun - 1 }, previous.unanswered);
  }

  /** Settles the forward that the record was in. Returns whether the record is this process's. */
  #reached(record: RecordView): boolean {
    this.#backlog.records++;
    this.#noteClient(record);
    if (this.isForOwnClient && !this.#forwards.isEmpty)
      for (const waiters of this.#forwards.applied(record.session, record.sequence))
        this.fail(waiters, Errors.uncertain);
    return this.isForOwnClient;
  }

  held(record: RecordView): void {
    if (this.#reached(record)) this.onHeld?.(record, false);
  }

  lacksRoom(record: RecordView): void {
    if (this.#isOurs(record)) this.onHeld?.(record, true);
  }

  countedEmpty(node: number): void {
    if (node === this.#options.origin.node) this.onCountedEmpty?.();
  }

  begin(record: RecordView): Reply | undefined {
    if (!this.#reached(record)) return undefined;
    this.#session = record.session;
    if (record.session === 0) return this.#internalReply;
    return this.#options.host.beginReply(record.session, record.sequence, record.protocol);
  }

  end(record: RecordView): void {
    if (record.session === 0) this.#internal.settle(record.sequence, this.#internalReply.take());
    else this.#endReply(record);
  }

  #endReply({ session, sequence }: RecordView | Waiter): void {
    this.answered++;
    this.#options.host.endReply(session, sequence);
  }

  /** Fails records that are not applied, or whose outcome this node will not learn. */
  fail(waiters: Uint32Array, error: string): void {
    for (let i = 0; i < waiters.length; i += 2) {
      const [session, sequence] = [waiters[i]!, waiters[i + 1]!];
      if (session === 0) this.#internal.settle(sequence, error);
      else this.#options.host.fail(session, sequence, error);
    }
  }

  waits(record: RecordView, timeoutMs: number): void {
    if (this.#isOurs(record)) this.#options.host.waits(record.session, record.sequence, timeoutMs);
  }

  beginWaiting(client: Waiter): Reply | undefined {
    this.#noteClient(client);
    return this.isForOwnClient
      ? this.#options.host.beginReply(client.session, client.sequence, client.protocol)
      : undefined;
  }

  endWaiting(client: Waiter): void {
    this.#endReply(client);
  }

  session(): SessionApi | undefined {
    return this.#options.host.session(this.#session);
  }

  saveSession(): (() => void) | undefined {
    return this.session()?.saveForExec();
  }

  server(): ServerApi | undefined {
    return this.#options.host.server();
  }
}
