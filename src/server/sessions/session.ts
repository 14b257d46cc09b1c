// Connection of one client: its settings, its replies, and how it closes. Owns the decoder, the output buffer and the
// transaction queue. SessionInput reads its commands, Dispatcher routes them, gate-list.ts says why one may wait,
// ReplyOrder orders the replies, and session-state.ts has the states through which a session closes.
//
// Invariants:
// - A stop, and a blocking command whose outcome is unknown, close the connection without an error. Libraries reconnect
//   after a close, as they do when Redis restarts, and their workers exit on an error that they do not know.
import type { ClientSocket } from '../../base/interfaces/client-listener.ts';
import type { User } from '../../commands/acl/user.ts';
import { LINK_USER } from '../../commands/acl/users.ts';
import type {
  ClientInfo,
  ClientTraffic,
  MaintenanceWish,
  ReadConsistency,
  ReplyMode,
  SessionApi,
  CountsOrError,
  SubscriptionQuery,
} from '../../commands/api.ts';
import { isUncertainError } from '../../commands/errors.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import type { Engine } from '../../engine/engine.ts';
import type { CommandSource } from '../../resp/decoder.ts';
import { NullReply } from '../../resp/null-reply.ts';
import { REPLY_CHUNK_BYTES_MAX } from '../../resp/reply-pool.ts';
import { type ReplySocket, ReplyWriter } from '../../resp/reply-writer.ts';
import type { Reply } from '../../resp/reply.ts';
import type { ServerHost } from '../host.ts';
import { RequestTimer } from '../info/request-latency.ts';
import type { ThreadTraffic } from '../info/stats.ts';
import { ConnectionCatchUp } from './catch-up.ts';
import { clientIdOf } from './client-ids.ts';
import { clientInfo } from './client-info.ts';
import { OUTPUT_ALLOWANCE_BYTES } from './client-memory.ts';
import { Holding } from './connection-budget.ts';
import { Dispatcher } from './dispatcher.ts';
import type { Gates } from './gates.ts';
import { ReplyForecast } from './reply-forecast.ts';
import { ReplyOrder, type ReplyOrderHost } from './reply-order.ts';
import { SessionInput } from './session-input.ts';
import { LISTENING_MODES } from './session-modes.ts';
import {
  afterDrain,
  afterFinish,
  afterHangUp,
  isReadyToClose,
  lingers,
  type SessionState,
  type SessionWork,
  transitionToClosed,
} from './session-state.ts';
import type { UsersRefresh } from './session-view.ts';
import { TransactionRunner } from './transaction-runner.ts';
import { Transaction } from './transaction.ts';
import { Tries } from './tries.ts';
import { LINEARIZABLE, WaitingReads, type WaitingReadsHost } from './waiting-reads.ts';

const nullReply = new NullReply();

export class Session implements SessionApi, SessionWork, ReplyOrderHost, WaitingReadsHost {
  readonly id: number;
  readonly clientId: number;
  readonly socket: ClientSocket;
  readonly writer: ReplyWriter;
  readonly decoder: CommandSource;
  /** Receiver of the replies: the socket, or the translator for another protocol. */
  readonly #output: ReplySocket;
  readonly #server: ServerHost;
  readonly traffic: ClientTraffic = { inputBytes: 0, outputBytes: 0, reads: 0, commands: 0, pipelines: 0 };
  readonly #threadTraffic: ThreadTraffic;
  readonly createdMs: number;
  lastActiveMs: number;
  authenticated: boolean;
  account: User;
  name = '';
  db = 0;
  noEvict = false;
  noTouch = false;
  readonly library = { name: '', version: '' };
  capabilities = '';
  maintenance: MaintenanceWish | undefined;
  readConsistency: ReadConsistency = LINEARIZABLE;
  readonly = false;
  replyMode: ReplyMode = 'on';
  lastSpec: CommandSpec | undefined;
  lastIndex = 0;
  #state: SessionState = 'open';
  modes = 0;
  /** Set while a command waits because its refusal may rest on outdated users (accounts.ts). */
  usersRefresh: UsersRefresh | undefined;
  inExec = false;
  /** In the server's list of sessions to flush, or to resume. */
  dirty = false;
  resuming = false;
  overSoftLimitSinceMs = 0;

  /** True while a session command has postponed its reply, and whether that reply is unwanted. */
  isDeferred = false;
  #silentDeferred = false;
  #protocol: 2 | 3 = 2;
  /** Bytes waiting for the kernel above which input is left alone (client-memory.ts). */
  outputAllowance = OUTPUT_ALLOWANCE_BYTES;
  /** Flag `c` of CLIENT LIST. It outlasts the state, since a closed session is listed until its socket is gone. */
  closingWhenAnswered = false;
  inputHasEnded = false;

  readonly order: ReplyOrder = new ReplyOrder(this);
  readonly reads: WaitingReads = new WaitingReads(this, this.order);
  readonly forecast: ReplyForecast;
  readonly input: SessionInput;
  readonly holding = new Holding(() => this.#server.resumeSoon(this));
  readonly #dispatcher: Dispatcher;
  readonly #timer: RequestTimer;
  readonly transaction = new Transaction();
  readonly runner: TransactionRunner;
  /** Undefined for another protocol, whose commands have no place in the bytes of the input. */
  readonly tries: Tries | undefined;
  readonly catchUp: ConnectionCatchUp | undefined;

  constructor(server: ServerHost & { readonly gates: Gates }, id: number, socket: ClientSocket) {
    this.#server = server;
    this.forecast = new ReplyForecast(this, server.forecasts);
    this.runner = new TransactionRunner(this, server, this.order, this.reads);
    this.#timer = new RequestTimer(server.stats.requests, this.reads, this.order);
    this.#dispatcher = new Dispatcher(this, server, this.#timer);
    this.input = new SessionInput(this, server, this.#dispatcher, this.#timer);
    this.id = id;
    this.clientId = clientIdOf(server.engine.origin, id);
    this.socket = socket;
    this.#threadTraffic = server.stats.ofThread(socket.ioThread ?? 0);
    this.writer = this.newWriter();
    const translator = server.protocolOf(socket)?.connect(this);
    this.decoder = translator ?? server.newDecoder();
    this.#output = translator ?? socket;
    this.tries = translator === undefined ? new Tries(this, server) : undefined;
    this.catchUp = translator === undefined ? new ConnectionCatchUp(this, server) : undefined;
    this.createdMs = server.monotonicMs();
    this.lastActiveMs = this.createdMs;
    this.account = server.engine.machine.users.default;
    this.authenticated = server.accounts.isOpen;
  }

  get isLink(): boolean {
    return this.account === LINK_USER;
  }

  get isListening(): boolean {
    return (this.modes & LISTENING_MODES) !== 0;
  }

  newWriter(): ReplyWriter {
    const writer = new ReplyWriter(this.#server.replyPool);
    writer.onError = (text) => {
      this.#server.stats.countError(text);
      this.#server.turnAway.gaveError(this, text);
    };
    return writer;
  }

  // --- input

  data(chunk: Uint8Array): void {
    if (this.closing) return;
    this.lastActiveMs = this.#server.monotonicMs();
    this.traffic.inputBytes += chunk.length;
    this.traffic.reads++;
    this.#threadTraffic.reads++;
    this.input.data(chunk, this.lastActiveMs);
  }

  get heldBy(): string | undefined {
    return this.input.gate?.name;
  }

  get hasUnrunInput(): boolean {
    return this.input.hasUnrun;
  }

  // --- output

  get waitsForReader(): boolean {
    return this.waitsForRoom || this.socket.bufferedBytes > this.outputAllowance;
  }

  /** True while a command or a waiting read needs room for its reply. */
  get waitsForRoom(): boolean {
    return this.heldBy === 'output' || this.reads.waitForRoom;
  }

  get isOutputFull(): boolean {
    const bytes = this.writer.pendingBytes + (this.order.late?.bytes ?? 0) + this.socket.bufferedBytes;
    return this.#server.clientMemory.isOutputFull(this, bytes);
  }

  get isOutputOverrun(): boolean {
    return this.#server.clientMemory.isOverrun(this);
  }

  awaitRoom(): void {
    this.#server.resumeSoon(this);
  }

  get areTurnsTaken(): boolean {
    return this.#server.replyTurns.areTaken;
  }

  waitsForTurn(bytes: number): boolean {
    return this.#server.replyTurns.stalls(this, bytes);
  }

  countOutput(): void {
    this.#server.clientMemory.count(this, this.holding.inputBytes);
  }

  /** Sets how much may wait for the kernel, and continues if commands waited for that. */
  allowOutput(bytes: number): void {
    this.outputAllowance = bytes;
    if (this.waitsForRoom) this.input.run();
    else this.input.balance();
  }

  /** Returns the writer for the next reply. */
  writerFor(silent: boolean, protocol: 2 | 3 = this.#protocol): Reply {
    if (silent || this.closing) return nullReply;
    this.order.writePushes();
    this.writer.protocol = protocol;
    return this.writer;
  }

  get protocol(): 2 | 3 {
    return this.#protocol;
  }

  set protocol(protocol: 2 | 3) {
    this.#protocol = protocol;
    this.order.setProtocol(protocol);
  }

  // --- writes

  /** Returns the writer for a write that is being applied; undefined: it was answered already. */
  beginReply(sequence: number, protocol: 2 | 3): Reply | undefined {
    const reply = this.order.begin(sequence, protocol);
    if (reply !== undefined) this.lastIndex = this.#server.engine.machine.appliedIndex + 1;
    this.runner.watchedExec?.replyBegins(this.writer);
    return reply;
  }

  endReply(sequence: number): void {
    this.runner.watchedExec?.replyEnds(this.writer, sequence);
    if (!this.order.end(sequence)) return;
    this.inExec = false;
    if (this.writer.pendingBytes > REPLY_CHUNK_BYTES_MAX && this.#server.clientMemory.closesForReplies(this))
      this.writer.discard();
    this.progressed();
  }

  saveForExec(): () => void {
    const { db, order } = this;
    const holePosition = order.late?.position ?? 0;
    return () => {
      this.db = db;
      this.inExec = false;
      order.late?.takeBack(holePosition);
    };
  }

  /** Answers the write with this error and nothing else. */
  fail(sequence: number, error: string): void {
    this.outdateTickets();
    this.order.fail(sequence, error);
  }

  /** `sequence` is undefined for a read. */
  hangsUpFor(error: string, sequence?: number): boolean {
    if (this.#server.turnAway.closesFor(this, error)) return true;
    const { refusesWrites } = this.#server.engine.gracefulStop;
    if (isUncertainError(error)) return refusesWrites || sequence === this.#dispatcher.blockingSequence;
    return refusesWrites && error.startsWith('CLUSTERDOWN ');
  }

  /** Called when a reply was written or may be now. */
  progressed(): void {
    this.#server.markDirty(this);
    if (this.input.isHeld) this.#server.resumeSoon(this);
  }

  monotonicMs(): number {
    return this.#server.monotonicMs();
  }

  // --- reads

  outdateTickets(): void {
    this.reads.outdate();
    this.tries?.outdate();
    this.catchUp?.outdate();
  }

  get commandEndBytes(): number {
    return this.traffic.inputBytes - (this.#output === this.socket ? this.decoder.bufferedBytes : 0);
  }

  /** Notes the newest state that the client has seen, for HOLDFAST INDEX. */
  sawState(): void {
    this.lastIndex = Math.max(this.lastIndex, this.#server.engine.machine.seenIndex);
  }

  get engine(): Engine {
    return this.#server.engine;
  }

  prepareRetry(done: (error: string | undefined) => void): void {
    this.#server.local.prepareRetry(done);
  }

  // --- session commands

  /** Postpones the running command's reply. Nothing else of this connection runs until `finish`. */
  defer(start: (finish: () => void) => void): void {
    this.isDeferred = true;
    this.outdateTickets();
    this.#silentDeferred = this.#dispatcher.isSilent;
    start(() => {
      if (!this.isDeferred) return;
      this.isDeferred = false;
      this.#server.markDirty(this);
      this.#server.resumeSoon(this);
    });
  }

  get unsilencedReply(): Reply {
    return this.writerFor(false);
  }

  get deferredReply(): Reply {
    return this.writerFor(this.#silentDeferred);
  }

  // --- transactions (SessionApi)

  get inMulti(): boolean {
    return this.transaction.active;
  }

  get wasAtomic(): boolean {
    return this.transaction.wasAtomic;
  }

  beginMulti(): void {
    this.transaction.begin();
  }

  discardMulti(): void {
    this.transaction.discard();
  }

  unwatch(): void {
    this.transaction.unwatch();
  }

  releaseWatches(): void {
    this.runner.closed();
  }

  watch(first: number): void {
    this.runner.watch(first, this.#dispatcher.reply, this.#dispatcher.isSilent);
  }

  exec(): void {
    this.runner.exec(this.#dispatcher.reply, this.#dispatcher.isSilent);
  }

  countedByOthers(wanted: SubscriptionQuery): CountsOrError | undefined {
    return this.transaction.counts?.of(wanted);
  }

  reset(): void {
    const server = this.#server;
    server.pubsub.local.removeAll(this);
    server.tracking.stop(this);
    server.watching.monitors.remove(this);
    this.transaction.discard();
    this.replyMode = 'on';
    this.db = 0;
    this.name = '';
    this.protocol = 2;
    this.readConsistency = LINEARIZABLE;
    this.readonly = false;
    this.noEvict = false;
    this.noTouch = false;
    this.maintenance = undefined;
    server.accounts.loggedOut(this);
    this.account = server.engine.machine.users.default;
    this.authenticated = server.accounts.isOpen;
  }

  explain(error: string): string {
    return this.#server.group.explain(error);
  }

  // --- closing

  get state(): SessionState {
    return this.#state;
  }

  get closing(): boolean {
    return this.#state === 'closed';
  }

  closeAfterReply(): void {
    this.#state = afterFinish(this.#state);
    this.closingWhenAnswered = true;
    this.#server.markDirty(this);
  }

  hangUp(isUncertain = false): void {
    const before = this.#state;
    this.#state = afterHangUp(before);
    // The client sees only a closed connection, so the log is the one place that can say this.
    if (isUncertain && this.#state !== before)
      this.#server.log.warn(
        { client: this.socket.remoteAddr, id: this.clientId, command: this.lastSpec?.name },
        'closing a client without a reply: its command may take effect, and an element that it pops may be lost',
      );
    this.closeAfterReply();
  }

  /** Runs no further command, except to finish a transaction, and closes once all that ran are answered. */
  drain(): void {
    this.#state = afterDrain(this.#state);
    this.#server.markDirty(this);
  }

  /**
   * Answers the commands received so far, then ends the connection. A client that is blocked or paused is disconnected
   * at once.
   */
  inputEnded(): void {
    this.inputHasEnded = true;
    if (this.#server.blocked.has(this.id) || this.#server.pause.has(this.id)) return this.close();
    this.#server.markDirty(this);
  }

  flush(nowMs: number): void {
    if (this.closing) return;
    this.#timer.flushed(nowMs);
    this.order.writePushes();
    this.order.late?.release();
    if (this.writer.pendingBytes > 0) {
      const bytes = this.writer.pendingBytes;
      this.#server.engine.serves();
      this.#server.stats.countWrite(bytes);
      this.traffic.outputBytes += bytes;
      this.#threadTraffic.writes++;
      this.writer.sendTo(this.#output);
      if (this.socket.bufferedBytes > 0) this.#server.clientMemory.grew(bytes);
      if (this.#server.clientMemory.closesForOutput(this)) return;
      this.input.sent();
    } else if (this.replyMode !== 'on') this.input.balance();
    if ((this.order.late?.bytes ?? 0) > 0) return;
    // The state may be `closed` by now: these very replies can have the client evicted.
    const state = this.#state;
    this.#server.pops.deliveries.flushed(this);
    if (!isReadyToClose(state, this)) return;
    this.#becomeClosed();
    this.#server.pops.deliveries.end(this, lingers(state));
  }

  /** Drops unsent replies. */
  close(): void {
    if (this.closing) return;
    this.#becomeClosed();
    this.#server.blocked.closed(this.id);
    this.#server.pops.deliveries.destroy(this);
  }

  /** Called when the socket is gone, whoever closed it. Commands that only wait to catch up still run. */
  socketClosed(): void {
    if (!this.closing && this.catchUp?.abandon() === true) {
      this.#server.inputScheduler.open();
      this.#server.guard(this, () => this.input.run());
    }
    if (!this.closing) this.#becomeClosed();
  }

  #becomeClosed(): void {
    this.#state = transitionToClosed(this.#state);
    this.input.closed();
    this.forecast.closed();
    this.#server.replyTurns.closed(this);
  }

  get info(): ClientInfo {
    return clientInfo(this, this.#server);
  }

  get hasRunAllInput(): boolean {
    return this.inputHasEnded && !this.input.isHeld;
  }

  get isInTransaction(): boolean {
    return this.transaction.active || this.transaction.watchedCount > 0 || this.runner.awaitsWatch;
  }

  get isQuiet(): boolean {
    const isAnswered =
      this.order.idle && !this.input.isHeld && this.unsentBytes === 0 && this.socket.bufferedBytes === 0;
    return isAnswered && this.decoder.bufferedBytes === 0 && !this.isInTransaction;
  }

  /** Bytes of replies not yet handed to the socket. */
  get unsentBytes(): number {
    return this.writer.pendingBytes + this.order.readyBytes;
  }
}
