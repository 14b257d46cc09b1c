// Input of one connection: feeds the decoder, runs its commands until a gate holds one, and pauses the socket while too
// much waits. Owns the held command, and the session's place at its gate.
//
// What must hold:
// - A held command stops everything behind it. Its bytes are kept, and it has had no effect.
// - Commands that have arrived whole, and may run, wait only while `gate` is set.
import { assert } from '../../base/assert.ts';
import { copyBytes } from '../../base/bytes.ts';
import { RECORD_BYTES_MAX } from '../../base/limits.ts';
import { Args } from '../../resp/args.ts';
import { parseRequestInto } from '../../resp/multibulk.ts';
import type { ServerHost } from '../host.ts';
import type { RequestTimer } from '../info/request-latency.ts';
import type { DispatchedSession, Dispatcher } from './dispatcher.ts';
import { firstClosed, type Gate, type Gates } from './gates.ts';
import { lingers, runsCommands, type SessionState, type SessionWork } from './session-state.ts';

/** Bytes of waiting input above which the socket is not read. */
const INPUT_PAUSE_BYTES = 1024 * 1024;
/** Commands between two looks at the clock. */
const COMMANDS_PER_CLOCK_CHECK = 16;
/** Arguments that a connection keeps room for. */
const ARGUMENTS_KEPT = 1024;

const NO_BYTES = new Uint8Array(0);

type Host = ServerHost & { readonly gates: Gates };

export type InputSession = DispatchedSession & SessionWork & { readonly state: SessionState; readonly isLink: boolean };

export class SessionInput {
  readonly #session: InputSession;
  readonly #server: Host;
  readonly #dispatcher: Dispatcher;
  readonly #timer: RequestTimer;
  #args = new Args();
  /** Gate at which the last run over the input has stopped. */
  gate: Gate | undefined;
  /** RESP bytes of the command that the gate holds; undefined if it stands before the decoder. */
  #heldCommand: Uint8Array | undefined;
  /** True from the end of the turn's time until the scheduler continues with this input. */
  isPostponed = false;
  /** Bytes of replies that this run over the input may write before the client must read. */
  #outputRoom = 0;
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
    if (this.#heldCommand === undefined) this.#postponeIfDue(nowMs);
    this.run();
  }

  /** Postpones the remaining input if this turn's time is over. */
  #postponeIfDue(nowMs: number): void {
    if (this.isPostponed || !this.#server.inputScheduler.isOver(nowMs)) return;
    this.isPostponed = true;
    this.#server.inputScheduler.leave(this.#session);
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
    this.#outputRoom = session.outputAllowance - session.socket.bufferedBytes;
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
    const { input } = this.#server.gates.general;
    const args = this.#args;
    for (let commands = 1; runsCommands(session.state, session); commands++) {
      if (commands % COMMANDS_PER_CLOCK_CHECK === 0) this.#postponeIfDue(this.#server.monotonicMs());
      let gate = firstClosed(input, session, undefined, args);
      if (gate !== undefined) return gate;
      if (this.#heldCommand !== undefined) gate = this.#retry(this.#heldCommand);
      else {
        const result = decoder.next(args);
        if (result !== 'command') return result === 'error' ? this.#protocolError() : undefined;
        const { bytes } = args;
        const { commandStart, commandEnd } = decoder;
        gate = this.#dispatcher.dispatch(args, commandStart, commandEnd);
        if (gate !== undefined) this.#heldCommand = copyBytes(bytes, commandStart, commandEnd);
      }
      if (gate !== undefined) return gate;
    }
    return undefined;
  }

  #retry(bytes: Uint8Array): Gate | undefined {
    this.#heldCommand = undefined;
    assert(parseRequestInto(this.#args, bytes, 0, bytes.length), 'a held command must parse again');
    const gate = this.#dispatcher.dispatch(this.#args, 0, bytes.length);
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
    if (gate === undefined || gate.wakesLate || !runsCommands(session.state, session)) return false;
    const bytes = this.#heldCommand;
    if (bytes === undefined) return !gate.stalls(session, undefined, this.#args);
    const args = new Args();
    assert(parseRequestInto(args, bytes, 0, bytes.length), 'a held command must parse again');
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

  get isOutputFull(): boolean {
    return this.#session.writer.pendingBytes > this.#outputRoom;
  }

  /** Pauses or resumes the socket, by what is buffered in both directions. */
  balance(): void {
    const session = this.#session;
    const { waitsForReader } = session;
    if (waitsForReader) this.#server.clientMemory.hold(session);
    const isDrained = lingers(session.state) && !session.isInTransaction;
    // A blocked client is always read, to notice the end of its input.
    const isPatient = (this.isHeld || isDrained) && !this.#server.blocked.has(session.id);
    const pause = waitsForReader || (isPatient && session.decoder.bufferedBytes > INPUT_PAUSE_BYTES);
    if (pause !== this.#isSocketPaused) session.socket[pause ? 'pause' : 'resume']();
    this.#isSocketPaused = pause;
  }

  /** Answers once at most: it leaves the session in a state that reads no further command. */
  #protocolError(): Gate | undefined {
    const session = this.#session;
    const { decoder } = session;
    const { accounts, gates, log, stats } = this.#server;
    if (decoder.errorKind === 'queryBufferLimit') {
      stats.events.inputLimitCloses++;
      log.warn(
        { client: session.socket.remoteAddr, id: session.clientId },
        'closing a client that exceeded client-query-buffer-limit',
      );
      session.close();
      return undefined;
    }
    // The error waits for the turn of an earlier read, which may block.
    const isBehindRead = session.lastSpec?.class === 'read';
    const gate = isBehindRead ? firstClosed(gates.general.arrived, session, undefined, this.#args) : undefined;
    if (gate !== undefined) return gate;
    // The client may need no login, or may have sent one that this node could not judge yet. So it should try again.
    const isEarly = decoder.errorKind === 'unauthenticated' && !accounts.knowsUsers;
    const text = isEarly ? accounts.noUsersError : `ERR ${decoder.error}`;
    session.order.answer(false, (reply) => reply.error(text));
    session.closeAfterReply();
    return undefined;
  }
}
