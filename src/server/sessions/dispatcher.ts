// Leads the commands of one connection through their gates, and routes them by class: writes to the log, reads to the
// state, session commands to their handlers.
//
// What must hold:
// - A command that a gate holds has had no effect.
// - A read runs after the writes before it and before the writes behind it are applied (WaitingReads).
// - What a command changes for later ones (database, protocol, MULTI) holds from when it is read, even if earlier
//   replies are missing.
import { assert } from '../../base/assert.ts';
import { copyBytes } from '../../base/bytes.ts';
import type { ClientTraffic } from '../../commands/api.ts';
import { Errors } from '../../commands/errors.ts';
import type { CommandSpec, Wrapper } from '../../commands/spec.ts';
import { type RecordBuilder, RecordKind } from '../../engine/machine/record-codec.ts';
import type { Args } from '../../resp/args.ts';
import { LARGE_COMMAND_BYTES } from '../../resp/decoder.ts';
import { NullReply } from '../../resp/null-reply.ts';
import type { ReplyWriter } from '../../resp/reply-writer.ts';
import type { Reply } from '../../resp/reply.ts';
import type { ServerHost } from '../host.ts';
import { mayCrossSlots } from '../info/cross-slot.ts';
import type { RequestTimer } from '../info/request-latency.ts';
import type { GatedSession } from './gate-list.ts';
import { type Gate, type Gates, type Route } from './gates.ts';
import { ReadRunner } from './read-runner.ts';
import type { TransactionRunner } from './transaction-runner.ts';
import { loggedForm, recordError } from './transaction.ts';
import { mayBeTried, TO_LOG, type Tries } from './tries.ts';
import type { WaitingReads } from './waiting-reads.ts';

const CRLF_BYTES = 2;

/** Returns whether the command is EXEC inside one wrapper, or inside HOLDFAST ONCE and HOLDFAST ATOMIC. */
function wrapsExec(spec: CommandSpec | undefined, args: Args): boolean {
  const at = spec?.wraps?.argCount ?? Infinity;
  if (args.count === at + 3 && args.is(at, 'HOLDFAST') && args.is(at + 1, 'ATOMIC')) return args.is(at + 2, 'EXEC');
  return args.count > at && args.is(at, 'EXEC');
}

/** Returns whether the command is a wrapper that may stand inside this one. */
const nestsIn = (outer: Wrapper, spec: CommandSpec | undefined): spec is CommandSpec & { wraps: Wrapper } =>
  outer.idError !== undefined && spec?.wraps !== undefined && spec.wraps.idError === undefined;

type Host = ServerHost & { readonly gates: Gates };

export interface DispatchedSession extends GatedSession {
  readonly reads: WaitingReads;
  readonly runner: TransactionRunner;
  readonly tries: Tries | undefined;
  readonly traffic: ClientTraffic;
  readonly writer: ReplyWriter;
  lastSpec: CommandSpec | undefined;
}

export class Dispatcher {
  readonly #session: DispatchedSession;
  readonly #server: Host;
  readonly #readRunner: ReadRunner;
  readonly #timer: RequestTimer;
  /** Writer of the running session command, and whether its reply is unwanted. */
  reply: Reply = new NullReply();
  isSilent = false;
  /** Number of the last write that could block. */
  blockingSequence = 0;

  constructor(session: DispatchedSession, server: Host, timer: RequestTimer) {
    this.#session = session;
    this.#server = server;
    this.#timer = timer;
    this.#readRunner = new ReadRunner(session, server, session.reads, session.runner);
  }

  /** Runs the command args.bytes[start, end), or returns the gate that holds it. */
  dispatch(args: Args, start: number, end: number): Gate | undefined {
    const server = this.#server;
    const session = this.#session;
    const { transaction } = session;
    const found = server.table.lookup(args);
    const spec = transaction.active ? found : (found?.alone ?? found);
    let gate = server.gates.general.arrived(session, spec, args);
    if (gate !== undefined) return gate;
    const refusal =
      server.gate.refusal(session, spec, args) ?? (spec?.class === 'write' ? recordError(end - start) : undefined);
    if (refusal !== undefined) return this.#refuseWrapper(spec, args, refusal);
    assert(spec !== undefined, 'an accepted command must be known');
    const route = server.gates.routeOf(spec);
    gate = route.accepted(session, spec, args);
    if (gate !== undefined) return gate;
    if (spec.forLog !== undefined) {
      gate = transaction.active ? undefined : route.write(session, spec, args);
      if (gate !== undefined) return gate;
      const logged = loggedForm(spec, args, server, session, server.engine.machine.users);
      if (typeof logged === 'string') return this.reject(spec, logged);
      if (logged !== args) [args, start, end] = [logged, 0, logged.bytes.length];
    }
    if (transaction.active && spec.insideExec === 'queue') return this.#queue(spec, args, start, end);
    switch (spec.class) {
      case 'write':
        return route.write(session, spec, args) ?? this.#write(route, spec, args, start, end);
      case 'read':
        this.#count(spec, args);
        this.#readRunner.run(spec, args, start, end, this.#takeSilence());
        return undefined;
      case 'session':
        if (spec.wraps !== undefined) return this.#dispatchInner(spec.wraps, args, start, end);
        return route.session(session, spec, args) ?? this.#dispatchSession(route, spec, args, start, end);
    }
  }

  /** Asks a gate again about the command that it holds. Runs nothing. */
  stallsAt(gate: Gate, args: Args): boolean {
    const { table } = this.#server;
    const found = table.lookup(args);
    const spec = this.#session.transaction.active ? found : (found?.alone ?? found);
    if (spec?.wraps === undefined || args.count <= spec.wraps.argCount) return gate.stalls(this.#session, spec, args);
    // A wrapper passes some gates twice: for itself, and for the command inside.
    if (this.#server.gates.routeOf(spec).accepted(this.#session, spec, args) !== undefined) return true;
    args.shift(spec.wraps.argCount);
    const inner = table.lookup(args);
    if (nestsIn(spec.wraps, inner)) return this.stallsAt(gate, args);
    return inner === undefined || gate.stalls(this.#session, inner, args);
  }

  #queue(spec: CommandSpec, args: Args, start: number, end: number): undefined {
    const { order, transaction } = this.#session;
    transaction.queue(spec, args.bytes, start, end);
    if (spec.name === 'select' && this.#server.engine.machine.bootstrapped)
      transaction.select(args.integer(1), this.#server.keyspace.databases);
    this.#count(spec, args);
    order.answer(this.#takeSilence(), (reply) => reply.simple('QUEUED'));
  }

  #dispatchSession(route: Route, spec: CommandSpec, args: Args, start: number, end: number): Gate | undefined {
    const session = this.#session;
    if (spec.ahead !== true && !session.order.idle) {
      this.#count(spec, args);
      this.#server.local.runInTurn(session, spec, copyBytes(args.bytes, start, end), this.#takeSilence());
      return undefined;
    }
    const writes = spec.name === 'exec' && session.transaction.hasWrite;
    const gate = writes ? route.write(session, spec, args) : undefined;
    if (gate !== undefined) return gate;
    if (writes) this.#server.writers.admitted(session, session.transaction.bytes);
    this.#count(spec, args);
    this.#runSession(spec, args);
    return undefined;
  }

  /** Dispatches the command inside a wrapper. If a gate holds it, the whole command is tried again. */
  #dispatchInner(wrapper: Wrapper, args: Args, start: number, end: number): Gate | undefined {
    const server = this.#server;
    const session = this.#session;
    const { transaction } = session;
    const idStart = args.start(wrapper.argCount - 1);
    const idEnd = args.end(wrapper.argCount - 1);
    args.shift(wrapper.argCount);
    const wrappers = [wrapper];
    let spec = server.table.lookup(args);
    if (nestsIn(wrapper, spec)) {
      const refusal = server.gate.refusal(session, spec, args);
      if (refusal !== undefined) return this.#refuseWrapper(spec, args, refusal);
      wrappers.push(spec.wraps);
      args.shift(spec.wraps.argCount);
      spec = server.table.lookup(args);
    }
    let gate = server.gates.general.arrived(session, spec, args);
    if (gate !== undefined) return gate;
    const isExec = spec?.name === 'exec';
    // A wrapped transaction is logged even if it only reads.
    if (isExec && transaction.active) transaction.hasWrite = true;
    const refusal = server.gate.innerRefusal(session, wrappers, spec, args, idStart, idEnd) ?? recordError(end - start);
    if (refusal !== undefined) return this.#refuse(spec, args, refusal);
    assert(spec !== undefined, 'an accepted command must be known');
    const route = server.gates.routeOf(spec);
    gate = route.accepted(session, spec, args) ?? route.write(session, spec, args);
    if (gate !== undefined) return gate;
    server.writers.admitted(session, isExec ? transaction.bytes : end - start);
    this.#count(spec, args);
    if (isExec) {
      for (const { idError } of transaction.active ? wrappers : [])
        if (idError === undefined) transaction.isAtomic = true;
        else transaction.id = copyBytes(args.bytes, idStart, idEnd);
      this.#runSession(spec, args);
      return undefined;
    }
    const record = this.#beginRecord(spec, session.order.next(server.stats.ofCommand(spec), this.#takeSilence()));
    record.putId(args.bytes, idStart, idEnd);
    record.putArrayHead(args.count);
    record.put(args.bytes, idEnd + CRLF_BYTES, end);
    server.engine.endRecord();
    return undefined;
  }

  /** Returns whether the client wants no reply to this command. Ends a mode that holds for one command. */
  #takeSilence(): boolean {
    const session = this.#session;
    if (session.replyMode === 'on') return false;
    if (session.replyMode === 'skip-next' || session.replyMode === 'skip') session.replyMode = 'on';
    return true;
  }

  #count(spec: CommandSpec, args: Args): void {
    const session = this.#session;
    const { stats } = this.#server;
    session.lastSpec = spec;
    if (session.maintenance !== undefined) this.#server.moves.beforeReply(session, spec);
    stats.commands++;
    session.traffic.commands++;
    if (session.transaction.active || mayCrossSlots(spec)) stats.crossSlot.accepted(spec, args, session.transaction);
  }

  /** Refuses a command that may be a wrapper. A refused EXEC ends its transaction, also inside one. */
  #refuseWrapper(spec: CommandSpec | undefined, args: Args, text: string): Gate | undefined {
    return this.#refuse(wrapsExec(spec, args) ? this.#server.table.lookupName('exec') : spec, args, text);
  }

  /** Returns the gate that holds the command instead, while its refusal may rest on outdated users. */
  #refuse(spec: CommandSpec | undefined, args: Args, text: string): Gate | undefined {
    const session = this.#session;
    // Not protocol: this node has made the error.
    if (text === Errors.stopping || this.#server.turnAway.closesFor(session, text)) {
      session.drain();
      session.closeAfterReply();
      return undefined;
    }
    return this.#server.gates.general.refused(session, spec, args) ?? this.reject(spec, text);
  }

  /** Answers a command with this error. `spec` is undefined if the command is not known. */
  reject(spec: CommandSpec | undefined, text: string): undefined {
    const { stats } = this.#server;
    if (spec !== undefined) stats.ofCommand(spec).rejected++;
    if (spec !== undefined && text.startsWith('CROSSSLOT ')) stats.crossSlot.add(spec.name);
    const error = this.#session.transaction.refuse(spec, text);
    this.#session.order.answer(this.#takeSilence(), (reply) => reply.error(error));
  }

  #write(route: Route, spec: CommandSpec, args: Args, start: number, end: number): Gate | undefined {
    const session = this.#session;
    const tries = mayBeTried(spec) ? session.tries : undefined;
    const gate = tries === undefined ? undefined : route.try(session, spec, args);
    if (gate !== undefined) return gate;
    const timeMs = tries?.timeMs ?? TO_LOG;
    this.#count(spec, args);
    const silent = this.#takeSilence();
    if (timeMs !== TO_LOG && this.#server.local.runTry(session, spec, args, session.writerFor(silent), timeMs))
      session.reads.ranAtOnce();
    else this.#sendWrite(spec, args, start, end, silent);
    return undefined;
  }

  #sendWrite(spec: CommandSpec, args: Args, start: number, end: number, silent: boolean): void {
    const session = this.#session;
    this.#server.writers.admitted(session, end - start);
    const sequence = session.order.next(this.#server.stats.ofCommand(spec), silent);
    if (spec.flags.includes('blocking') && spec.waitsWhen?.(args) !== false) {
      this.blockingSequence = sequence;
      this.#timer.skipLastWrite();
      session.outdateTickets();
      session.runner.waitForAll();
    }
    const engine = this.#server.engine;
    const isGiven = end - start >= LARGE_COMMAND_BYTES && engine.flushNow() && session.decoder.giveAway(args.bytes);
    const record = this.#beginRecord(spec, sequence);
    record[isGiven && record.count === 0 ? 'wrap' : 'put'](args.bytes, start, end);
    engine.endRecord();
  }

  #beginRecord(spec: CommandSpec, sequence: number): RecordBuilder {
    const session = this.#session;
    this.#server.accounts.writes(session, sequence);
    return this.#server.engine.beginRecord(
      RecordKind.command,
      session.protocol,
      session.db,
      session.id,
      sequence,
      session.account.number,
      spec.group === 'scripting',
    );
  }

  #runSession(spec: CommandSpec, args: Args): void {
    const session = this.#session;
    session.reads.requireAdmission();
    const before = session.replyMode;
    const silent = before !== 'on' && this.#takeSilence() && spec.name !== 'reply';
    this.isSilent = silent;
    session.order.answer(silent, (reply) => {
      this.reply = reply;
      this.#server.local.runSession(session, spec, args, reply);
    });
    session.decoder.authenticated = session.authenticated || this.#server.accounts.isOpen;
  }
}
