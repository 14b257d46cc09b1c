// Input of one connection: feeds the decoder, runs its commands until a gate holds one, and pauses the socket while more
// than its allowance waits, or until a long command has its memory (connection-budget.ts). Owns the held command, the
// session's place at its gate, and its reservation.
//
// What must hold:
// - A held command stops everything behind it. Its bytes are kept, and it has had no effect.
// - Commands that have arrived whole, and may run, wait only while `gate` is set.
import { assert } from '../../base/assert.ts';
import { copyBytes } from '../../base/bytes.ts';
import { heldBytesOf } from '../../base/held-bytes.ts';
import { KiB, RECORD_BYTES_MAX } from '../../base/limits.ts';
import { oversizedError } from '../../commands/errors.ts';
import { Args } from '../../resp/args.ts';
import { parseRequestInto } from '../../resp/multibulk.ts';
import type { ServerHost } from '../host.ts';
import type { RequestTimer } from '../info/request-latency.ts';
import type { DispatchedSession, Dispatcher } from './dispatcher.ts';
import { type Gate, type Gates } from './gates.ts';
import { runsCommands, type SessionState, type SessionWork } from './session-state.ts';

/** Length of a TLS record. A connection is read by whole records, and node:tls keeps one more when it is paused. */
const TLS_RECORD_BYTES = 16 * KiB;
/** Commands between two looks at the clock. */
const COMMANDS_PER_CLOCK_CHECK = 16;
/**
 * Limits of a short request, which goes before other postponed input: its length, and the commands that its connection
 * must have run. Those leave out the handshakes of libraries, of which thousands come at once after a failover.
 */
const SHORT_REQUEST_BYTES = 4 * KiB;
export const HANDSHAKE_COMMANDS = 8;
/** Arguments that a connection keeps room for. */
const ARGUMENTS_KEPT = 1024;

const NO_BYTES = new Uint8Array(0);

type Host = ServerHost & { readonly gates: Gates };

export type InputSession = DispatchedSession &
  SessionWork & { readonly state: SessionState; readonly isLink: boolean; readonly waitsForRoom: boolean };

export class SessionInput {
  readonly #session: InputSession;
  readonly #server: Host;
  readonly #dispatcher: Dispatcher;
  readonly #timer: RequestTimer;
  #args = new Args();
  /** Gate at which the last run over the input has stopped. */
  gate: Gate | undefined;
  /**
   * RESP bytes of the command that the gate holds, up to #heldEnd; undefined if the gate stands before the decoder. A
   * large command stays in the decoder's buffer.
   */
  #heldCommand: Uint8Array | undefined;
  #heldEnd = 0;
  /** Error for a command that was dropped, until it is answered. */
  #refusal: string | undefined;
  /** `#doneCommands` when the connection last asked for a reservation. */
  #reservedAt = 0;
  /** True from the end of the turn's time until the scheduler continues with this input. */
  isPostponed = false;
  #isRunning = false;
  /** Number of runs over the input so far. */
  runs = 0;
  #isSocketPaused = false;

  constructor(session: InputSession, server: Host, dispatcher: Dispatcher, timer: RequestTimer) {
    this.#session = session;
    this.#server = server;
    this.#dispatcher = dispatcher;
    this.#timer = timer;
  }

  data(chunk: Uint8Array, nowMs: number): void {
    const { decoder, isLink } = this.#session;
    if (!this.isHeld || !this.hasUnrun) this.#timer.arrivedMs = nowMs;
    // A step of a move wraps values of the largest size in one argument.
    decoder.bulkBytesMax = isLink ? RECORD_BYTES_MAX : this.#server.engine.machine.settings['proto-max-bulk-len'];
    decoder.feed(chunk);
    // More input must not cost a held command its place at its gate.
    if (this.#heldCommand === undefined && this.#server.inputScheduler.isOver(nowMs)) this.#postpone(this.#isShort);
    this.run();
  }

  get #isShort(): boolean {
    const { decoder, order, traffic } = this.#session;
    return decoder.bufferedBytes <= SHORT_REQUEST_BYTES && order.idle && traffic.commands >= HANDSHAKE_COMMANDS;
  }

  /** Has the input run again after that of the other connections. */
  #postpone(isShort = false): void {
    if (this.isPostponed) return;
    this.isPostponed = true;
    this.#server.inputScheduler.leave(this.#session, isShort);
  }

  /** Continues with input that was postponed. */
  resume(): void {
    this.isPostponed = false;
    this.run();
  }

  /** Dispatches commands until a gate holds one, or the input ends. */
  run(): void {
    const session = this.#session;
    if (this.#isRunning || session.closing) return;
    const { decoder, traffic } = session;
    this.#isRunning = true;
    this.runs++;
    session.reads.resume();
    session.reads.requireAdmission();
    decoder.authenticated = session.authenticated || this.#server.accounts.isOpen;
    const acceptedBefore = traffic.commands;
    let gate: Gate | undefined;
    try {
      gate = this.#runCommands();
    } finally {
      this.#isRunning = false;
    }
    const hasRun = traffic.commands > acceptedBefore;
    if (hasRun) {
      this.#timer.dispatched(session.lastActiveMs);
      traffic.pipelines++;
      this.#server.stats.events.pipelines++;
    }
    if (session.closing) return;
    this.#stopAt(gate, hasRun);
    decoder.detach();
    // The last command's bytes may be hundreds of megabytes: an idle connection must not keep them alive.
    if (this.#args.starts.length > ARGUMENTS_KEPT) this.#args = new Args();
    else this.#args.reset(NO_BYTES);
    this.balance();
    this.#server.markDirty(session);
  }

  /** Returns the gate that has stopped the commands, if one has. */
  #runCommands(): Gate | undefined {
    const session = this.#session;
    const { decoder } = session;
    const server = this.#server;
    const { input } = server.gates.general;
    const args = this.#args;
    for (let commands = 1; runsCommands(session.state, session); commands++) {
      if (commands % COMMANDS_PER_CLOCK_CHECK === 0 && server.inputScheduler.isOver(server.monotonicMs()))
        this.#postpone();
      let gate = input(session, undefined, args);
      if (gate !== undefined) return gate;
      if (this.#heldCommand !== undefined) gate = this.#retry(this.#heldCommand);
      else if (this.#refusal !== undefined) gate = this.#refuse(this.#refusal);
      else {
        const result = decoder.next(args);
        if (result === 'incomplete' && this.#dropsOversized()) continue;
        if (result !== 'command') return result === 'error' ? this.#protocolError() : undefined;
        const { bytes } = args;
        const { commandStart, commandEnd } = decoder;
        gate = this.#dispatcher.dispatch(args, commandStart, commandEnd);
        if (gate !== undefined) {
          this.#heldCommand = decoder.keeps?.(bytes) === true ? bytes : copyBytes(bytes, commandStart, commandEnd);
          this.#heldEnd = commandEnd - commandStart;
        }
      }
      if (gate !== undefined) return gate;
    }
    return undefined;
  }

  #retry(bytes: Uint8Array): Gate | undefined {
    this.#heldCommand = undefined;
    assert(parseRequestInto(this.#args, bytes, 0, this.#heldEnd), 'a held command must parse again');
    const gate = this.#dispatcher.dispatch(this.#args, 0, this.#heldEnd);
    if (gate === undefined) this.#session.usersRefresh = undefined;
    else this.#heldCommand = bytes;
    return gate;
  }

  /** Moves the session to the end of the gate's queue, unless it still waits there for the same command. */
  #stopAt(gate: Gate | undefined, hasRun: boolean): void {
    if (hasRun || gate?.queue !== this.gate?.queue) {
      this.gate?.queue.delete(this.#session);
      gate?.queue.add(this.#session);
    }
    this.gate = gate;
  }

  /** Returns true if the session's gate would let it pass now, so that it should have been woken. */
  isGateOpen(): boolean {
    const { gate } = this;
    const session = this.#session;
    if (gate === undefined || gate.awaitsEvent?.(session) === true || !runsCommands(session.state, session))
      return false;
    const bytes = this.#heldCommand;
    if (bytes === undefined) return !gate.stalls(session, undefined, this.#args);
    const args = new Args();
    assert(parseRequestInto(args, bytes, 0, this.#heldEnd), 'a held command must parse again');
    return !this.#dispatcher.stallsAt(gate, args);
  }

  /** Leaves the gate. Call it when the session has closed. */
  closed(): void {
    this.#stopAt(undefined, false);
  }

  /** True if commands have arrived that have not run yet. */
  get hasUnrun(): boolean {
    return this.#heldCommand !== undefined || this.#session.decoder.bufferedBytes > 0;
  }

  /** True while commands wait for something other than bytes. A command may be deferred between two runs. */
  get isHeld(): boolean {
    return this.gate !== undefined || this.#heldCommand !== undefined || this.#session.isDeferred;
  }

  /** True while the input waits for memory, or at a gate that does not wait for the client to read. */
  get waitsForNode(): boolean {
    return this.#session.holding.wantedBytes > 0 || (this.isHeld && !this.#session.waitsForReader);
  }

  get memoryBytes(): number {
    const { decoder, reads, socket, transaction } = this.#session;
    const held = this.#heldCommand;
    const commandBytes = held === undefined || decoder.keeps?.(held) === true ? 0 : heldBytesOf(held);
    const tlsBytes = this.#isSocketPaused && socket.isTls ? TLS_RECORD_BYTES : 0;
    return decoder.memoryBytes + commandBytes + tlsBytes + transaction.memoryBytes + reads.heldBytes;
  }

  /** Input that must be in memory together before it can run: the open transaction, and the incomplete command. */
  get #wantedBytes(): number {
    const { decoder, transaction } = this.#session;
    return decoder.wantedBytes + transaction.memoryBytes;
  }

  /** Counts what the connection holds, and pauses or resumes its socket. */
  balance(): void {
    const session = this.#session;
    const { holding } = session;
    const { clientMemory } = this.#server;
    if (holding.reservedBytes + holding.wantedBytes > 0 && this.#hasUsedReservation)
      clientMemory.budget.release(holding);
    if (!session.closing) {
      const pause = session.waitsForReader || !this.#mayRead();
      if (pause !== this.#isSocketPaused) session.socket[pause ? 'pause' : 'resume']();
      this.#isSocketPaused = pause;
    }
    clientMemory.count(session, this.memoryBytes);
    if (session.waitsForRoom && !session.closing && !session.isOutputFull) this.#postpone();
  }

  /** Does what `balance` does, once replies have been sent. Most connections hold nothing then. */
  sent(): void {
    const session = this.#session;
    const { inputBytes, reservedBytes, wantedBytes } = session.holding;
    const isPlain = inputBytes + reservedBytes + wantedBytes + session.socket.bufferedBytes === 0;
    if (isPlain && !this.#isSocketPaused && !session.waitsForRoom) this.#server.clientMemory.count(session, 0);
    else this.balance();
  }

  /** Number of commands that have run, less those that still wait for their EXEC. */
  get #doneCommands(): number {
    return this.#session.traffic.commands - this.#session.transaction.count;
  }

  /** A reservation serves one command or transaction, so that a connection with many of them takes turns. */
  get #hasUsedReservation(): boolean {
    if (this.#session.closing || this.#doneCommands !== this.#reservedAt) return true;
    return !this.hasUnrun && this.#wantedBytes === 0;
  }

  /** Returns whether the connection may take more input, and reserves memory for that. */
  #mayRead(): boolean {
    const session = this.#session;
    const { decoder, holding, socket } = session;
    const { budget } = this.#server.clientMemory;
    if (this.isHeld || !runsCommands(session.state, session)) {
      // The next read may bring a whole allowance.
      if (decoder.bufferedBytes < budget.allowanceBytes / 2) return true;
      // A blocked client is read on, to notice the end of its input.
      this.#reservedAt = this.#doneCommands;
      return this.#server.blocked.has(session.id) && budget.reserveIfPlenty(holding, this.memoryBytes);
    }
    const bytes = this.#wantedBytes;
    if (bytes <= budget.allowanceBytes || (socket.isTls && bytes <= TLS_RECORD_BYTES)) return true;
    this.#reservedAt = this.#doneCommands;
    const isFirst = (session.isLink || socket.isInProcess === true) && holding.wantedBytes === 0;
    const reservation = isFirst ? budget.reserveOutOfTurn(holding, bytes) : budget.reserve(holding, bytes);
    // The limit has fallen since the last run, and the next one refuses the command.
    if (reservation === 'refused') this.#postpone();
    return reservation === 'granted';
  }

  /** Drops the open transaction or the incomplete command if it can never fit. Returns true if it has dropped one. */
  #dropsOversized(): boolean {
    const bytes = this.#wantedBytes;
    if (bytes === 0) return false;
    const session = this.#session;
    const { decoder, holding, transaction } = session;
    const { budget } = this.#server.clientMemory;
    // A reservation holds until the data have grown so much that the whole budget is smaller.
    const reservedBytes = Math.min(holding.reservedBytes, budget.limitBytes);
    if (bytes <= Math.max(budget.commandBytesMax, reservedBytes, budget.allowanceBytes)) return false;
    const what = transaction.bytes > 0 ? 'transaction' : 'command';
    const error = oversizedError(what, bytes, budget.commandBytesMax);
    if (transaction.bytes > 0) transaction.drop(error);
    else if (decoder.skipCommand?.() === true) this.#refusal = error;
    else this.#closeForInput('the budget of connections', 'memory-limit');
    budget.release(holding);
    return true;
  }

  /** Answers the command that was dropped, in its turn. */
  #refuse(error: string): Gate | undefined {
    const gate = this.#server.gates.general.arrived(this.#session, undefined, this.#args);
    if (gate !== undefined) return gate;
    this.#refusal = undefined;
    return this.#dispatcher.reject(undefined, error);
  }

  #closeForInput(limitName: string, directive = limitName): undefined {
    const session = this.#session;
    const { log, stats } = this.#server;
    stats.events.inputLimitCloses++;
    log.warn(
      { client: session.socket.remoteAddr, id: session.clientId },
      `closing a client that exceeded ${limitName}; send shorter commands, or raise ${directive}`,
    );
    session.close();
  }

  /** Answers once at most: it leaves the session in a state that reads no further command. */
  #protocolError(): Gate | undefined {
    const session = this.#session;
    const { decoder } = session;
    const { accounts, gates } = this.#server;
    if (decoder.errorKind === 'queryBufferLimit') return this.#closeForInput('client-query-buffer-limit');
    // The error waits for the turn of an earlier read, which may block.
    const isBehindRead = session.lastSpec?.class === 'read';
    const gate = isBehindRead ? gates.general.arrived(session, undefined, this.#args) : undefined;
    if (gate !== undefined) return gate;
    // The client may need no login, or may have sent one that this node could not judge yet. So it should try again.
    const isEarly = decoder.errorKind === 'unauthenticated' && !accounts.knowsUsers;
    const text = isEarly ? accounts.noUsersError : `ERR ${decoder.error}`;
    session.order.answer(false, (reply) => reply.error(text));
    session.closeAfterReply();
    return undefined;
  }
}
