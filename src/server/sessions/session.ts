// Connection of one client: decodes commands and routes them by class: writes to the log, reads to the state, session
// commands to their handlers. Owns the decoder, the output buffer and the transaction queue; ReplyOrder orders the
// replies, and session-state.ts has the states through which a session closes.
//
// Invariants:
// - A read runs after the writes before it and before the writes behind it are applied (WaitingReads).
// - A command that cannot run yet (#stalled) stops everything behind it. Its bytes are kept, and it has had no effect.
// - What a command changes for later ones (database, protocol, MULTI) holds from when it is read, even if earlier
//   replies are missing.
// - A stop, and a blocking command whose outcome is unknown, close the connection without an error. Libraries reconnect
//   after a close, as they do when Redis restarts, and their workers exit on an error that they do not know.
import { assert } from '../../base/assert.ts';
import { copyBytes } from '../../base/bytes.ts';
import type { ClientSocket } from '../../base/interfaces/client-listener.ts';
import { RECORD_BYTES_MAX } from '../../base/limits.ts';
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
import { Errors, isUncertainError } from '../../commands/errors.ts';
import type { CommandSpec, Wrapper } from '../../commands/spec.ts';
import type { Engine } from '../../engine/engine.ts';
import { type RecordBuilder, RecordKind } from '../../engine/machine/record-codec.ts';
import { Args } from '../../resp/args.ts';
import { type CommandSource, LARGE_COMMAND_BYTES } from '../../resp/decoder.ts';
import { parseRequestInto } from '../../resp/multibulk.ts';
import { NullReply } from '../../resp/null-reply.ts';
import { type ReplySocket, ReplyWriter } from '../../resp/reply-writer.ts';
import type { Reply } from '../../resp/reply.ts';
import type { ServerHost } from '../host.ts';
import { mayCrossSlots } from '../info/cross-slot.ts';
import { RequestTimer } from '../info/request-latency.ts';
import type { ThreadTraffic } from '../info/stats.ts';
import { ConnectionCatchUp } from './catch-up.ts';
import { clientIdOf } from './client-ids.ts';
import { clientInfo } from './client-info.ts';
import { OUTPUT_ALLOWANCE_BYTES } from './client-memory.ts';
import { isPublication, mayPublishFromLog } from './logged-messages.ts';
import { ReadRunner } from './read-runner.ts';
import { ReplyOrder, type ReplyOrderHost } from './reply-order.ts';
import { LISTENING_MODES } from './session-modes.ts';
import {
  afterDrain,
  afterFinish,
  afterHangUp,
  isReadyToClose,
  lingers,
  runsCommands,
  type SessionState,
  type SessionWork,
  transitionToClosed,
} from './session-state.ts';
import type { UsersRefresh } from './session-view.ts';
import { TransactionRunner } from './transaction-runner.ts';
import { loggedForm, recordError, Transaction } from './transaction.ts';
import { mayBeTried, STALLS, TO_LOG, Tries } from './tries.ts';
import { LINEARIZABLE, WaitingReads, type WaitingReadsHost } from './waiting-reads.ts';

/** Bytes of waiting input above which the socket is not read. */
const INPUT_PAUSE_BYTES = 1024 * 1024;
/** Commands between two looks at the clock. */
const COMMANDS_PER_CLOCK_CHECK = 16;
/** Arguments that a connection keeps room for. */
const ARGUMENTS_KEPT = 1024;

const CRLF_BYTES = 2;
const NO_BYTES = new Uint8Array(0);
const nullReply = new NullReply();

const wrapsExec = (spec: CommandSpec | undefined, args: Args): boolean =>
  spec?.wraps !== undefined && args.count > spec.wraps.argCount && args.is(spec.wraps.argCount, 'EXEC');

export class Session implements SessionApi, SessionWork, ReplyOrderHost, WaitingReadsHost {
  readonly id: number;
  readonly clientId: number;
  readonly socket: ClientSocket;
  readonly writer: ReplyWriter;
  readonly decoder: CommandSource;
  /** Receiver of the replies: the socket, or the translator for another protocol. */
  readonly #output: ReplySocket;
  readonly #server: ServerHost;
  #args = new Args();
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

  /** RESP bytes of a command that cannot run yet. */
  #stalled: Uint8Array | undefined;
  #deferred = false;
  /** True while a protocol error waits for the turn of an earlier read, which may block. */
  #isErrorStalled = false;
  #protocol: 2 | 3 = 2;
  /** Writer of the running session command; whether its reply is unwanted; the same for the deferred command. */
  #reply: Reply = nullReply;
  #silentCommand = false;
  #silentDeferred = false;
  /** Commands wait until the client reads its replies. */
  #isOutputStalled = false;
  /** Bytes waiting for the kernel above which input is left alone (client-memory.ts). */
  outputAllowance = OUTPUT_ALLOWANCE_BYTES;
  #processing = false;
  /** Flag `c` of CLIENT LIST. It outlasts the state, since a closed session is listed until its socket is gone. */
  closingWhenAnswered = false;
  /** Number of the last write that could block. */
  #blockingSequence = 0;
  #inputPaused = false;
  inputHasEnded = false;
  /** The turn ended before the input did. */
  #heldOver = false;

  readonly order: ReplyOrder = new ReplyOrder(this);
  readonly #reads: WaitingReads = new WaitingReads(this, this.order);
  readonly #readRunner: ReadRunner;
  readonly #timer: RequestTimer;
  readonly transaction = new Transaction();
  readonly #runner: TransactionRunner;
  /** Undefined for another protocol, whose commands have no place in the bytes of the input. */
  readonly #tries: Tries | undefined;
  readonly #catchUp: ConnectionCatchUp | undefined;

  constructor(server: ServerHost, id: number, socket: ClientSocket) {
    this.#server = server;
    this.#runner = new TransactionRunner(this, server, this.order, this.#reads);
    this.#readRunner = new ReadRunner(this, server, this.#reads, this.#runner);
    this.#timer = new RequestTimer(server.stats.requests, this.#reads, this.order);
    this.id = id;
    this.clientId = clientIdOf(server.engine.origin, id);
    this.socket = socket;
    this.#threadTraffic = server.stats.ofThread(socket.ioThread ?? 0);
    this.writer = this.newWriter();
    const translator = server.protocolOf(socket)?.connect(this);
    this.decoder = translator ?? server.newDecoder();
    this.#output = translator ?? socket;
    this.#tries = translator === undefined ? new Tries(this, server) : undefined;
    this.#catchUp = translator === undefined ? new ConnectionCatchUp(this, server) : undefined;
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
    if (!this.#stallsInput || !this.hasUnrunInput) this.#timer.arrivedMs = this.lastActiveMs;
    this.traffic.inputBytes += chunk.length;
    this.traffic.reads++;
    this.#threadTraffic.reads++;
    // A step of a move wraps values of the largest size in one argument.
    const { settings } = this.#server.engine.machine;
    this.decoder.bulkBytesMax = this.isLink ? RECORD_BYTES_MAX : settings['proto-max-bulk-len'];
    this.decoder.feed(chunk);
    this.#yieldIfDue(this.lastActiveMs);
    this.process();
  }

  /** Postpones the remaining input if this turn's time is over. */
  #yieldIfDue(nowMs: number): void {
    if (this.#heldOver || !this.#server.inputScheduler.isOver(nowMs)) return;
    this.#heldOver = true;
    this.#server.inputScheduler.leave(this);
  }

  resume(): void {
    this.#heldOver = false;
    this.process();
  }

  /** Dispatches commands until one must wait, the input ends or the turn is over. */
  process(): void {
    if (this.#processing || this.closing) return;
    this.#processing = true;
    this.#reads.requireAdmission();
    this.decoder.authenticated = this.authenticated || this.#server.accounts.isOpen;
    const outputRoom = this.outputAllowance - this.socket.bufferedBytes;
    const acceptedBefore = this.traffic.commands;
    let commands = 0;
    try {
      while (!this.#deferred && runsCommands(this.#state, this)) {
        if (++commands % COMMANDS_PER_CLOCK_CHECK === 0) this.#yieldIfDue(this.monotonicMs());
        this.#isOutputStalled = this.writer.pendingBytes > outputRoom;
        if (this.#isOutputStalled || this.#heldOver) break;
        if (this.#stalled !== undefined) {
          const bytes = this.#stalled;
          this.#stalled = undefined;
          assert(parseRequestInto(this.#args, bytes, 0, bytes.length), 'a stalled command must parse again');
          if (!this.#tryCommand(this.#args, 0, bytes.length)) break;
          this.usersRefresh = undefined;
          continue;
        }
        const result = this.decoder.next(this.#args);
        if (result === 'incomplete') break;
        if (result === 'error') {
          this.#protocolError();
          break;
        }
        if (!this.#tryCommand(this.#args, this.decoder.commandStart, this.decoder.commandEnd)) break;
      }
    } finally {
      this.#processing = false;
    }
    if (this.traffic.commands > acceptedBefore) {
      this.#timer.dispatched(this.lastActiveMs);
      this.traffic.pipelines++;
      this.#server.stats.events.pipelines++;
    }
    if (this.closing) return;
    this.decoder.detach();
    // The last command's bytes may be hundreds of megabytes: an idle connection must not keep them alive.
    if (this.#args.starts.length > ARGUMENTS_KEPT) this.#args = new Args();
    else this.#args.reset(NO_BYTES);
    this.#balanceInput();
    this.#server.markDirty(this);
  }

  get hasUnrunInput(): boolean {
    return this.#stalled !== undefined || this.decoder.bufferedBytes > 0;
  }

  /** Commands may wait for something other than bytes. */
  get #stallsInput(): boolean {
    return this.#stalled !== undefined || this.#isErrorStalled || this.#deferred || this.#heldOver;
  }

  /** Pauses or resumes the socket, by what is buffered in both directions. */
  #balanceInput(): void {
    const { waitsForReader } = this;
    if (waitsForReader) this.#server.clientMemory.hold(this);
    const isDrained = lingers(this.#state) && !this.isInTransaction;
    // A blocked client is always read, to notice the end of its input.
    const isPatient = (this.#stallsInput || isDrained) && !this.#server.blocked.has(this.id);
    const pause = waitsForReader || (isPatient && this.decoder.bufferedBytes > INPUT_PAUSE_BYTES);
    if (pause !== this.#inputPaused) this.socket[pause ? 'pause' : 'resume']();
    this.#inputPaused = pause;
  }

  get waitsForReader(): boolean {
    return this.#isOutputStalled || this.socket.bufferedBytes > this.outputAllowance;
  }

  /** Sets how much may wait for the kernel, and continues if commands waited for that. */
  allowOutput(bytes: number): void {
    this.outputAllowance = bytes;
    this.#balanceInput();
    if (this.#isOutputStalled) this.process();
  }

  /** Answers once at most: it leaves the session in a state that reads no further command. */
  #protocolError(): void {
    const { decoder } = this;
    if (decoder.errorKind === 'queryBufferLimit') {
      this.#server.stats.events.inputLimitCloses++;
      this.#server.log.warn(
        { client: this.socket.remoteAddr, id: this.clientId },
        'closing a client that exceeded client-query-buffer-limit',
      );
      this.close();
      return;
    }
    this.#isErrorStalled = this.lastSpec?.class === 'read' && this.#runner.stalls(undefined);
    if (this.#isErrorStalled) return;
    // The client may need no login, or may have sent one that this node could not judge yet. So it should try again.
    const { accounts } = this.#server;
    const isEarly = decoder.errorKind === 'unauthenticated' && !accounts.knowsUsers;
    const text = isEarly ? accounts.noUsersError : `ERR ${decoder.error}`;
    this.order.answer(false, (reply) => reply.error(text));
    this.closeAfterReply();
  }

  // --- dispatch

  /** Returns false if the command has stalled: its bytes are kept, and `process` tries it again. */
  #tryCommand(args: Args, start: number, end: number): boolean {
    const { bytes } = args;
    if (this.#dispatch(args, start, end)) return true;
    this.#stalled = copyBytes(bytes, start, end);
    return false;
  }

  /** Returns false, without any effect, if the command cannot run now. */
  #dispatch(args: Args, start: number, end: number): boolean {
    const server = this.#server;
    const found = server.table.lookup(args);
    const spec = this.transaction.active ? found : (found?.alone ?? found);
    if (this.order.isFull || this.#runner.stalls(spec)) return false;
    const refusal =
      server.gate.refusal(this, spec, args) ?? (spec?.class === 'write' ? recordError(end - start) : undefined);
    if (refusal !== undefined) {
      // A refused EXEC ends its transaction, also inside a wrapper.
      const refused = wrapsExec(spec, args) ? server.table.lookupName('exec') : spec;
      return this.#refuse(refused, refusal);
    }
    assert(spec !== undefined, 'an accepted command must be known');
    if (this.#mustStall(spec, args)) return false;
    if (spec.forLog !== undefined) {
      if (!this.transaction.active && this.#stallsWrite()) return false;
      const logged = loggedForm(spec, args, server, this, server.engine.machine.users);
      if (typeof logged === 'string') return this.#reject(spec, logged);
      if (logged !== args) [args, start, end] = [logged, 0, logged.bytes.length];
    }
    if (this.transaction.active && spec.insideExec === 'queue') {
      this.transaction.queue(spec, args.bytes, start, end);
      if (spec.name === 'select' && server.engine.machine.bootstrapped)
        this.transaction.select(args.integer(1), server.keyspace.databases);
      this.#count(spec, args);
      this.order.answer(this.#takeSilence(), (reply) => reply.simple('QUEUED'));
      return true;
    }
    switch (spec.class) {
      case 'write':
        return !this.#stallsWrite() && this.#write(spec, args, start, end);
      case 'read':
        this.#count(spec, args);
        this.#readRunner.run(spec, args, start, end, this.#takeSilence());
        return true;
      case 'session':
        if (spec.wraps !== undefined) return this.#dispatchInner(spec.wraps, args, start, end);
        // A publication might not leave this node any more. Its client sends it again once the connection has ended.
        if (isPublication(spec) && server.engine.gracefulStop.refusesWrites) return false;
        if (this.#catchUp?.stalls(spec, args) === true) return false;
        if (spec.ahead !== true && !this.order.idle) {
          if (spec.inTurn !== true) return false;
          this.#count(spec, args);
          server.local.runInTurn(this, spec, copyBytes(args.bytes, start, end), this.#takeSilence());
          return true;
        }
        if (spec.name === 'exec' && this.transaction.hasWrite && this.#stallsWrite()) return false;
        this.#count(spec, args);
        this.#runSession(spec, args);
        return true;
    }
  }

  /** Dispatches the command inside a wrapper. If it stalls, the whole command is tried again. */
  #dispatchInner(wrapper: Wrapper, args: Args, start: number, end: number): boolean {
    const server = this.#server;
    const { transaction } = this;
    const idStart = args.start(wrapper.argCount - 1);
    const idEnd = args.end(wrapper.argCount - 1);
    args.shift(wrapper.argCount);
    const spec = server.table.lookup(args);
    if (this.#runner.stalls(spec)) return false;
    const isExec = spec?.name === 'exec';
    // The id is a write, even if the transaction only reads.
    if (isExec && transaction.active) transaction.hasWrite = true;
    const refusal = server.gate.innerRefusal(this, wrapper, spec, args, idStart, idEnd) ?? recordError(end - start);
    if (refusal !== undefined) return this.#refuse(spec, refusal);
    assert(spec !== undefined, 'an accepted command must be known');
    if (this.#mustStall(spec, args) || this.#stallsWrite()) return false;
    this.#count(spec, args);
    if (isExec) {
      if (transaction.active) transaction.id = copyBytes(args.bytes, idStart, idEnd);
      this.#runSession(spec, args);
      return true;
    }
    const record = this.#beginRecord(spec, this.order.next(server.stats.ofCommand(spec), this.#takeSilence()));
    record.putId(args.bytes, idStart, idEnd);
    record.putArrayHead(args.count);
    record.put(args.bytes, idEnd + CRLF_BYTES, end);
    server.engine.endRecord();
    return true;
  }

  /** Returns whether an accepted command must wait. Whoever says so resumes the session later. */
  #mustStall(spec: CommandSpec, args: Args): boolean {
    const { accounts, checks, engine, memory, pause } = this.#server;
    if (pause.stalls(this, spec, args)) return true;
    if (this.order.isPublishing && mayPublishFromLog(spec, args, this.transaction, engine.machine.scripting))
      return true;
    if (spec.name === 'exec' && this.#runner.awaitsCounts()) return true;
    if ((spec.asksAccess === true || spec.name === 'exec') && this.#server.access.stalls(this, spec, args)) return true;
    const { all } = checks;
    for (let i = 0; i < all.length; i++) if (all[i]!.stalls(this, spec, args)) return true;
    return (
      (spec.class !== 'read' && memory.stalls(this, spec, args)) ||
      (spec.logsIn === true && accounts.stalls(this, args))
    );
  }

  #stallsWrite(): boolean {
    const { engine, sessions } = this.#server;
    return this.#reads.stallsWrite() || sessions.stalledWriters.stalls(engine, this.id, this.order.pendingWrites);
  }

  /** Returns whether the client wants no reply to this command. Ends a mode that holds for one command. */
  #takeSilence(): boolean {
    if (this.replyMode === 'on') return false;
    if (this.replyMode === 'skip-next' || this.replyMode === 'skip') this.replyMode = 'on';
    return true;
  }

  #count(spec: CommandSpec, args: Args): void {
    const { stats } = this.#server;
    this.lastSpec = spec;
    if (this.maintenance !== undefined) this.#server.moves.beforeReply(this, spec);
    stats.commands++;
    this.traffic.commands++;
    if (this.transaction.active || mayCrossSlots(spec)) stats.crossSlot.accepted(spec, args, this.transaction);
  }

  /** Stalls the command instead while its refusal may rest on outdated users. */
  #refuse(spec: CommandSpec | undefined, text: string): boolean {
    // Not protocol: this node has made the error.
    if (text === Errors.stopping || this.#server.turnAway.closesFor(this, text)) {
      this.drain();
      this.closeAfterReply();
      return true;
    }
    return this.usersRefresh?.isOver !== false && this.#reject(spec, text);
  }

  #reject(spec: CommandSpec | undefined, text: string): true {
    const { stats } = this.#server;
    if (spec !== undefined) stats.ofCommand(spec).rejected++;
    if (spec !== undefined && text.startsWith('CROSSSLOT ')) stats.crossSlot.add(spec.name);
    const error = this.transaction.refuse(spec, text);
    this.order.answer(this.#takeSilence(), (reply) => reply.error(error));
    return true;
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

  /** Returns false if the command must wait for its try. */
  #write(spec: CommandSpec, args: Args, start: number, end: number): boolean {
    const timeMs = mayBeTried(spec) ? (this.#tries?.admit(spec, args) ?? TO_LOG) : TO_LOG;
    if (timeMs === STALLS) return false;
    this.#count(spec, args);
    const silent = this.#takeSilence();
    if (timeMs !== TO_LOG && this.#server.local.runTry(this, spec, args, this.writerFor(silent), timeMs))
      this.#reads.ranAtOnce();
    else this.#sendWrite(spec, args, start, end, silent);
    return true;
  }

  #sendWrite(spec: CommandSpec, args: Args, start: number, end: number, silent: boolean): void {
    const sequence = this.order.next(this.#server.stats.ofCommand(spec), silent);
    if (spec.flags.includes('blocking') && spec.waitsWhen?.(args) !== false) {
      this.#blockingSequence = sequence;
      this.#timer.skipLastWrite();
      this.outdateTickets();
      this.#runner.waitForAll();
    }
    const engine = this.#server.engine;
    const isGiven = end - start >= LARGE_COMMAND_BYTES && engine.flushNow() && this.decoder.giveAway(args.bytes);
    const record = this.#beginRecord(spec, sequence);
    record[isGiven && record.count === 0 ? 'wrap' : 'put'](args.bytes, start, end);
    engine.endRecord();
  }

  #beginRecord(spec: CommandSpec, sequence: number): RecordBuilder {
    this.#server.accounts.writes(this, sequence);
    return this.#server.engine.beginRecord(
      RecordKind.command,
      this.protocol,
      this.db,
      this.id,
      sequence,
      this.account.number,
      spec.group === 'scripting',
    );
  }

  /** Returns the writer for a write that is being applied; undefined: it was answered already. */
  beginReply(sequence: number, protocol: 2 | 3): Reply | undefined {
    const reply = this.order.begin(sequence, protocol);
    if (reply !== undefined) this.lastIndex = this.#server.engine.machine.appliedIndex + 1;
    this.#runner.watchedExec?.replyBegins(this.writer);
    return reply;
  }

  endReply(sequence: number): void {
    this.#runner.watchedExec?.replyEnds(this.writer, sequence);
    if (!this.order.end(sequence)) return;
    this.inExec = false;
    this.progressed();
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
    if (isUncertainError(error)) return refusesWrites || sequence === this.#blockingSequence;
    return refusesWrites && error.startsWith('CLUSTERDOWN ');
  }

  /** Called when a reply was written or may be now. */
  progressed(): void {
    this.#server.markDirty(this);
    if (this.#stalled !== undefined || this.#isErrorStalled || this.#deferred) this.#server.resumeSoon(this);
  }

  monotonicMs(): number {
    return this.#server.monotonicMs();
  }

  // --- reads

  outdateTickets(): void {
    this.#reads.outdate();
    this.#tries?.outdate();
    this.#catchUp?.outdate();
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

  #runSession(spec: CommandSpec, args: Args): void {
    this.#reads.requireAdmission();
    const before = this.replyMode;
    const silent = before !== 'on' && this.#takeSilence() && spec.name !== 'reply';
    this.#silentCommand = silent;
    this.order.answer(silent, (reply) => {
      this.#reply = reply;
      this.#server.local.runSession(this, spec, args, reply);
    });
    this.decoder.authenticated = this.authenticated || this.#server.accounts.isOpen;
  }

  /** Postpones the running command's reply. Nothing else of this connection runs until `finish`. */
  defer(start: (finish: () => void) => void): void {
    this.#deferred = true;
    this.outdateTickets();
    this.#silentDeferred = this.#silentCommand;
    start(() => {
      if (!this.#deferred) return;
      this.#deferred = false;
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
    this.#runner.closed();
  }

  watch(first: number): void {
    this.#runner.watch(first, this.#reply, this.#silentCommand);
  }

  exec(): void {
    this.#runner.exec(this.#reply, this.#silentCommand);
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
      this.#server.stats.countWrite(bytes);
      this.traffic.outputBytes += bytes;
      this.#threadTraffic.writes++;
      this.writer.sendTo(this.#output);
      if (this.socket.bufferedBytes > 0) this.#server.clientMemory.grew(bytes);
      if (this.#server.clientMemory.closesForOutput(this)) return;
      this.#balanceInput();
    }
    if ((this.order.late?.bytes ?? 0) > 0) return;
    // The state may be `closed` by now: these very replies can have the client evicted.
    const state = this.#state;
    this.#server.pops.deliveries.flushed(this);
    if (!isReadyToClose(state, this)) return;
    this.#state = transitionToClosed(state);
    this.#server.pops.deliveries.end(this, lingers(state));
  }

  /** Drops unsent replies. */
  close(): void {
    if (this.closing) return;
    this.#state = transitionToClosed(this.#state);
    this.#server.blocked.closed(this.id);
    this.#server.pops.deliveries.destroy(this);
  }

  /** Called when the socket is gone, whoever closed it. Commands that only wait to catch up still run. */
  socketClosed(): void {
    if (!this.closing && this.#catchUp?.abandon() === true) {
      this.#server.inputScheduler.open();
      this.#server.guard(this, () => this.process());
    }
    if (!this.closing) this.#state = transitionToClosed(this.#state);
  }

  get info(): ClientInfo {
    return clientInfo(this, this.#server);
  }

  get isDeferred(): boolean {
    return this.#deferred;
  }

  get hasRunAllInput(): boolean {
    return this.inputHasEnded && !this.#stallsInput && !this.#isOutputStalled;
  }

  get isInTransaction(): boolean {
    return this.transaction.active || this.transaction.watchedCount > 0 || this.#runner.awaitsWatch;
  }

  get isQuiet(): boolean {
    const isAnswered =
      this.order.idle && !this.#stallsInput && this.unsentBytes === 0 && this.socket.bufferedBytes === 0;
    return isAnswered && this.decoder.bufferedBytes === 0 && !this.isInTransaction;
  }

  /** Bytes of replies not yet handed to the socket. */
  get unsentBytes(): number {
    return this.writer.pendingBytes + this.order.readyBytes;
  }
}
