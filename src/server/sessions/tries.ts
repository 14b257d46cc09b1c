// Decides which writes of one connection are tried: run as a linearizable read, and logged only if they would change
// something. An empty pop, a lock that is taken and a script that only reads then wait for no disk.
//
// What must hold:
// - A try sees all earlier writes of its connection, and every write that was acknowledged before it arrived, whatever
//   the connection's read level.
// - The log is always right. So whatever is unusual is left to it: refusals, expired keys, and whoever watches commands.
// - While a command waits for its try, the connection stalls, so no later command overtakes it.
import { hasClass } from '../../base/notification-classes.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import type { ReadTicket } from '../../engine/reads.ts';
import type { Args } from '../../resp/args.ts';
import type { ServerHost } from '../host.ts';
import { SessionMode } from './session-modes.ts';
import type { SessionView } from './session-view.ts';
import { LINEARIZABLE } from './waiting-reads.ts';

type Host = Pick<ServerHost, 'engine' | 'watching'>;

/** Verdicts on a write, besides a time. */
export const TO_LOG = -1;
const STALLS = -2;

/** Longest wait that a try is worth. The more surely it passes, the more it may cost if it stops. */
const Worth = { noTry: 0, noWait: 1, roundTrip: 2, ownWrites: 3 } as const;
type Worth = (typeof Worth)[keyof typeof Worth];

/** `bits`: see RunHistory. */
function worthOfScript(bits: number): Worth {
  // A stop here costs a pipeline one more sync, and the next 32 runs cannot cause another.
  if (bits === ~0) return Worth.ownWrites;
  if ((bits & 0b111) === 0b111) return Worth.roundTrip;
  // A stop costs a part of one run. A pass saves a run on every other node, and often an entry.
  return (bits & 0xff) === 0 ? Worth.noTry : Worth.noWait;
}

interface Admission {
  readonly ticket: ReadTicket;
  /** Bytes of input that had arrived when the ticket was taken. It is good for all commands among them. */
  readonly inputBytes: number;
  isOver: boolean;
}

export const mayBeTried = (spec: CommandSpec): boolean =>
  spec.changesNothing !== undefined || spec.historyOf !== undefined;

export class Tries {
  readonly #session: SessionView;
  readonly #server: Host;
  #admission: Admission | undefined;
  /** Latest admission, even if it is outdated. */
  #latest: Admission | undefined;
  /** Number of the last write in a row of scripts that were worth a try, but went to the log; and the row's length. */
  #rowEnd = 0;
  #rowWrites = 0;
  /** Log time at which the last command that did not stall is tried, or TO_LOG. */
  timeMs = TO_LOG;

  constructor(session: SessionView, server: Host) {
    this.#session = session;
    this.#server = server;
  }

  /** Returns whether the command must wait for its try. Otherwise `timeMs` has the verdict. */
  stalls(spec: CommandSpec, args: Args): boolean {
    this.timeMs = this.#admit(spec, args);
    return this.timeMs === STALLS;
  }

  get awaitsTicket(): boolean {
    return this.#latest?.isOver === false;
  }

  #admit(spec: CommandSpec, args: Args): number {
    const { order } = this.#session;
    if (!order.idle && spec.historyOf === undefined) return TO_LOG;
    const worth = this.#worthOf(spec, args);
    if (worth === Worth.noTry || !this.#isPlain(spec)) return TO_LOG;
    const verdict = order.idle ? this.#admitRead(worth) : this.#admitBehindWrites(worth);
    if (verdict !== TO_LOG) return verdict;
    this.#rowWrites = this.#rowEnd === order.sent ? this.#rowWrites + 1 : 1;
    this.#rowEnd = order.sent + 1;
    return TO_LOG;
  }

  /** Makes the next try take a new ticket. */
  outdate(): void {
    this.#admission = undefined;
  }

  #worthOf({ changesNothing, historyOf }: CommandSpec, args: Args): Worth {
    const { machine } = this.#server.engine;
    const { db, decoder } = this.#session;
    if (!machine.bootstrapped) return Worth.noTry;
    if (historyOf !== undefined) return worthOfScript(historyOf(args, machine.scripting));
    if (!changesNothing!(args, machine.keyspace.database(db), machine.timeMs)) return Worth.noTry;
    // A write behind it would wait for the round trip, and needs a sync anyway.
    return decoder.bufferedBytes === 0 ? Worth.roundTrip : Worth.noWait;
  }

  /** A try reports nothing to listeners, and knows no shortage. */
  #isPlain({ historyOf }: CommandSpec): boolean {
    const { engine, watching } = this.#server;
    const { role, settings } = engine.machine;
    return (
      role.writeRefusal === undefined &&
      (this.#session.modes & SessionMode.tracking) === 0 &&
      watching.monitors.size === 0 &&
      !hasClass(settings['notify-keyspace-events'], 'm') &&
      (historyOf === undefined ||
        !(watching.usage.isObserved || engine.policy.isShortOfReplicas() || engine.policy.isOutOfMemory()))
    );
  }

  /**
   * A connection that many callers share is never idle while its scripts go to the log, so it waits for them once. It
   * never waits for other writes: a pipeline that mixes both would need a sync for each.
   */
  #admitBehindWrites(worth: Worth): number {
    const { pendingWrites, sent } = this.#session.order;
    const areAllInRow = pendingWrites === 0 || (this.#rowEnd === sent && this.#rowWrites >= pendingWrites);
    return worth === Worth.ownWrites && areAllInRow ? STALLS : TO_LOG;
  }

  #admitRead(worth: Worth): number {
    const { engine } = this.#server;
    const { reads } = engine;
    if (reads.admit(LINEARIZABLE)) return reads.timeMs;
    const session = this.#session;
    const { inputBytes } = session.traffic;
    const earlier = this.#admission;
    if (earlier !== undefined && session.commandEndBytes <= earlier.inputBytes) {
      if (reads.mayServe(earlier.ticket)) return earlier.ticket.timeMs;
      return earlier.isOver ? TO_LOG : STALLS;
    }
    if (worth < Worth.roundTrip || engine.leader === 0 || engine.isBehind) return TO_LOG;
    // If the ticket fails, the command goes to the log, which has the right error for a write.
    const ticket = reads.take(LINEARIZABLE, () => {
      admission.isOver = true;
      session.progressed();
    });
    const admission = (this.#admission = this.#latest = { ticket, inputBytes, isOver: false as boolean });
    return reads.mayServe(ticket) ? ticket.timeMs : STALLS;
  }
}
