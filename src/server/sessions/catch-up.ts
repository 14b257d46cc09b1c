// Lets a command outside the log wait until this node has applied every write that was acknowledged before the command
// arrived. Otherwise an UNSUBSCRIBE on a follower would overtake the message of a transaction that another node has
// answered already. Commands declare whether they wait (`OutsideLog`).
//
// What must hold:
// - A wait is a linearizable read ticket, so it shares its round with all reads and waits of the node. It covers all
//   bytes that its connection had received when it began.
// - These commands work without a majority, so no wait outlasts CATCH_UP_MS_MAX or the leader. After a wait was given
//   up, none begins until a round has succeeded within that time.
// - `missedCatchUps` counts each wait that was given up or skipped for these reasons.
// - No wait delays a subscribe behind it: clients do not await its reply before they cause a message.
// - No wait loses a command: a client may close its connection without reading the reply to a PUBLISH.
import type { CommandSpec } from '../../commands/spec.ts';
import { Args } from '../../resp/args.ts';
import type { RequestDecoder } from '../../resp/decoder.ts';
import type { CatchUpsApi, CatchUpWait, ServerHost } from '../host.ts';
import type { SessionView } from './session-view.ts';
import { LINEARIZABLE } from './waiting-reads.ts';

export const CATCH_UP_MS_MAX = 250;

type Host = Pick<ServerHost, 'after' | 'engine' | 'monotonicMs' | 'options' | 'servePeer' | 'stats'>;

/** Waits of all connections of a node. */
export class CatchUps implements CatchUpsApi {
  readonly #server: Host;
  /** Waits under way, the oldest first. */
  readonly #waits = new Set<CatchUpWait>();
  /** A single timer serves all waits, since nearly all of them end long before it. */
  #hasTimer = false;
  /** True from a wait that was given up until a probe has succeeded in time. Exactly one probe is under way then. */
  #isSuspended = false;

  constructor(server: Host) {
    this.#server = server;
  }

  begin(session: CatchUpWait['session']): CatchUpWait | undefined {
    const { engine, stats } = this.#server;
    if (engine.reads.admit(LINEARIZABLE)) return undefined;
    if (this.#isSuspended || this.#isHopeless) {
      stats.events.missedCatchUps++;
      return undefined;
    }
    const wait = { session, deadlineMs: this.#server.monotonicMs() + CATCH_UP_MS_MAX };
    this.#waits.add(wait);
    engine.reads.take(LINEARIZABLE, (error) => {
      if (!this.#waits.has(wait)) return;
      if (error !== undefined) return this.#giveUp();
      this.#waits.delete(wait);
      session.progressed();
    });
    if (!this.#hasTimer) this.#setTimer(CATCH_UP_MS_MAX);
    return wait;
  }

  run(work: () => void): void {
    const server = this.#server;
    // A ticket's callback runs before the replies are sent, and must not take a ticket.
    const progressed = (): void => server.options.clock.endOfTurn(() => server.servePeer(work));
    if (this.begin({ progressed }) === undefined) work();
  }

  /** Gives up if the leader is lost. Every session is resumed when the leader changes, and so calls this again. */
  isUnderWay(wait: CatchUpWait): boolean {
    if (this.#isHopeless && this.#waits.has(wait)) this.#giveUp();
    return this.#waits.has(wait);
  }

  get #isHopeless(): boolean {
    const { engine } = this.#server;
    return engine.leader === 0 || engine.loading;
  }

  #setTimer(delayMs: number): void {
    this.#hasTimer = true;
    this.#server.after(delayMs, () => {
      this.#hasTimer = false;
      const [oldest] = this.#waits;
      if (oldest === undefined) return;
      const leftMs = oldest.deadlineMs - this.#server.monotonicMs();
      if (leftMs > 0) this.#setTimer(Math.ceil(leftMs));
      else this.#giveUp();
    });
  }

  /** Ends all waits, since the later ones need the same round or a later one. */
  #giveUp(): void {
    this.#server.stats.events.missedCatchUps += this.#waits.size;
    for (const { session } of this.#waits) session.progressed();
    this.#waits.clear();
    this.#isSuspended = true;
    this.#probeSoon();
  }

  /** A round that succeeds late does not count: on a node that stays behind, each command would wait in vain. */
  #probeSoon(): void {
    // A ticket's callback must not take a ticket.
    this.#server.options.clock.endOfTurn(() => {
      const { reads } = this.#server.engine;
      this.#isSuspended = !reads.admit(LINEARIZABLE);
      if (!this.#isSuspended) return;
      const deadlineMs = this.#server.monotonicMs() + CATCH_UP_MS_MAX;
      reads.take(LINEARIZABLE, (error) => {
        if (error === undefined && this.#server.monotonicMs() <= deadlineMs) this.#isSuspended = false;
        else this.#probeSoon();
      });
    });
  }
}

type ConnectionHost = Pick<ServerHost, 'catchUps' | 'newDecoder' | 'table'>;

/** Decides whether the next command of one connection waits. Positions count the bytes of the connection's input. */
export class ConnectionCatchUp {
  readonly #session: SessionView;
  readonly #server: ConnectionHost;
  /** Position up to which commands need no new wait. */
  #coveredBytes = 0;
  #wait: CatchUpWait | undefined;
  #lookahead: Lookahead | undefined;

  constructor(session: SessionView, server: ConnectionHost) {
    this.#session = session;
    this.#server = server;
  }

  /** Returns whether a session command must wait. Its session is resumed when that may have changed. */
  stalls({ ahead, outsideLog }: CommandSpec, args: Args): boolean {
    const session = this.#session;
    const { catchesUp } = outsideLog!;
    if (catchesUp === false || (catchesUp !== true && !catchesUp(args, session))) return false;
    // A reply that is made ahead of its turn would overtake the pushes of the connection's own earlier writes.
    return this.#waitsForLog() || (ahead === true && !session.order.idle);
  }

  #waitsForLog(): boolean {
    const session = this.#session;
    const { catchUps } = this.#server;
    if (session.commandEndBytes > this.#coveredBytes) {
      this.#coveredBytes = session.traffic.inputBytes;
      this.#wait = catchUps.begin(session);
      this.#lookahead = undefined;
    }
    if (this.#wait === undefined) return false;
    if (catchUps.isUnderWay(this.#wait)) return !this.#isBeforeListener();
    this.#wait = this.#lookahead = undefined;
    return false;
  }

  /** Makes the next command that catches up begin a new wait. */
  outdate(): void {
    this.#coveredBytes = 0;
    this.#wait = this.#lookahead = undefined;
  }

  /** Lets all remaining input run without a wait. Returns false if no command was waiting. */
  abandon(): boolean {
    const wasWaiting = this.#wait !== undefined;
    this.outdate();
    this.#coveredBytes = Infinity;
    return wasWaiting;
  }

  #isBeforeListener(): boolean {
    const { commandEndBytes, decoder } = this.#session;
    if (decoder.bufferedBytes === 0 || decoder.unread === undefined) return false;
    this.#lookahead ??= new Lookahead(this.#server, commandEndBytes);
    return this.#lookahead.lastListenerEnd(decoder.unread(), commandEndBytes) > commandEndBytes;
  }
}

/** Finds the commands that begin to listen in the input behind a waiting command. It decodes each byte once. */
class Lookahead {
  readonly #server: ConnectionHost;
  readonly #decoder: RequestDecoder;
  readonly #args = new Args();
  #decodedBytes: number;
  #listenerEndBytes = 0;

  constructor(server: ConnectionHost, startBytes: number) {
    this.#server = server;
    this.#decoder = server.newDecoder();
    this.#decodedBytes = startBytes;
  }

  /** Returns the position behind the last such command, or 0. `unread` is the input from `startBytes` on. */
  lastListenerEnd(unread: Uint8Array, startBytes: number): number {
    const [decoder, args] = [this.#decoder, this.#args];
    decoder.feed(unread.subarray(this.#decodedBytes - startBytes));
    this.#decodedBytes = startBytes + unread.length;
    while (decoder.next(args) === 'command') {
      const { table } = this.#server;
      const spec = table.lookup(args);
      const listens = spec?.outsideLog?.listens;
      if (listens !== undefined && table.argumentsError(spec!, args) === undefined && listens(args))
        this.#listenerEndBytes = this.#decodedBytes - decoder.bufferedBytes;
    }
    return this.#listenerEndBytes;
  }
}
