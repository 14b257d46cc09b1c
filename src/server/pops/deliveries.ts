// Follows the replies of kept pops to this node's clients, and decides for each pop whether it is confirmed or returns.
//
// What must hold:
// - A pop is confirmed only after the kernel has taken its whole reply. Then later input confirms it, and so does a
//   close without a reset, or a second without either.
// - Every other pop returns once its connection has ended, or at once if its client cannot get the reply.
// - Time is counted in ticks, so a stall of this process confirms nothing before it has read what came meanwhile.
import type { KeptPop } from '../../commands/pops/saved.ts';
import type { SessionView } from '../sessions/session-view.ts';

export const TICK_MS = 100;
export const TICKS_IN_SECOND = 1000 / TICK_MS;
/**
 * Ticks for which a connection stays open after a reply if its input has ended. A client that has only stopped sending
 * reads the reply, whereas one that has gone answers it with a reset, which needs a round trip.
 */
const RESET_TICKS = 3;

interface Delivery {
  readonly pop: KeptPop;
  /** Output of the connection up to the end of the reply, or beyond; Infinity until the socket has the reply. */
  endBytes: number;
  /** Tick at which the pop was applied; once the kernel has the reply, the tick at which that was seen. */
  sinceTick: number;
}

/** Unconfirmed pops of one connection, in the order of their replies. */
interface Connection {
  readonly session: SessionView;
  readonly deliveries: Delivery[];
  /** Number of the first deliveries whose reply the kernel has taken. */
  written: number;
}

export interface Verdicts {
  confirm(pop: KeptPop): void;
  giveBack(pop: KeptPop): void;
}

export class Deliveries {
  readonly #verdicts: Verdicts;
  readonly #connections = new Map<number, Connection>();
  #tick = 0;

  constructor(verdicts: Verdicts) {
    this.#verdicts = verdicts;
  }

  /** Takes a pop whose reply is being written for this session. */
  add(session: SessionView, pop: KeptPop): void {
    const delivery = { pop, endBytes: Infinity, sinceTick: this.#tick };
    const connection = this.#connections.get(session.id);
    if (connection === undefined) this.#connections.set(session.id, { session, deliveries: [delivery], written: 0 });
    else connection.deliveries.push(delivery);
  }

  #of({ id }: SessionView): Connection | undefined {
    return this.#connections.size === 0 ? undefined : this.#connections.get(id);
  }

  /** Notes that the socket has all replies so far. Returns true if the connection should not close yet. */
  flushed(session: SessionView): boolean {
    const connection = this.#of(session);
    if (connection === undefined) return false;
    const { deliveries } = connection;
    for (let i = deliveries.length - 1; deliveries[i]?.endBytes === Infinity; i--)
      deliveries[i]!.endBytes = session.traffic.outputBytes;
    this.#noteWritten(connection);
    if (connection.written < deliveries.length) return true;
    return session.inputHasEnded && this.#tick - deliveries.at(-1)!.sinceTick < RESET_TICKS;
  }

  #noteWritten(connection: Connection): void {
    const { deliveries, session } = connection;
    // A socket that is closing drops writes, and may have dropped what it had buffered.
    if (connection.written === deliveries.length || session.socket.closing) return;
    const takenBytes = session.traffic.outputBytes - session.socket.bufferedBytes;
    while ((deliveries[connection.written]?.endBytes ?? Infinity) <= takenBytes)
      deliveries[connection.written++]!.sinceTick = this.#tick;
  }

  /** Must be called before anything is applied that could answer this input, or an earlier command. */
  gotInput(session: SessionView): void {
    const connection = this.#of(session);
    if (connection === undefined) return;
    this.#noteWritten(connection);
    this.#confirm(connection, connection.written);
  }

  #confirm(connection: Connection, count: number): void {
    if (count === 0) return;
    for (const { pop } of connection.deliveries.splice(0, count)) this.#verdicts.confirm(pop);
    connection.written -= count;
    if (connection.deliveries.length === 0) this.#connections.delete(connection.session.id);
  }

  /** Must be called before this node destroys the socket. */
  closing(session: SessionView): void {
    const connection = this.#of(session);
    if (connection !== undefined) this.#noteWritten(connection);
  }

  closed(session: SessionView, hasFailed: boolean): void {
    const connection = this.#of(session);
    if (connection === undefined) return;
    if (!hasFailed) this.#confirm(connection, connection.written);
    for (const { pop } of connection.deliveries) this.#verdicts.giveBack(pop);
    this.#connections.delete(session.id);
  }

  /** Confirms what is written, for a node that is about to close all connections in order. */
  confirmWritten(): void {
    for (const { session } of this.#connections.values()) if (!session.inputHasEnded) this.gotInput(session);
  }

  /** Returns the pops whose reply has not been taken for so many ticks, each with its connection. */
  *stuckFor(ticks: number): Generator<readonly [SessionView, KeptPop]> {
    for (const { deliveries, session, written } of this.#connections.values())
      for (const { pop, sinceTick } of deliveries.slice(written))
        if (this.#tick - sinceTick >= ticks) yield [session, pop];
  }

  tick(): void {
    this.#tick++;
    for (const connection of this.#connections.values()) {
      const { deliveries, session } = connection;
      this.#noteWritten(connection);
      let old = 0;
      while (old < connection.written && this.#tick - deliveries[old]!.sinceTick > TICKS_IN_SECOND) old++;
      this.#confirm(connection, old);
      // The session may have waited to close.
      if (!session.closing) session.progressed();
    }
  }
}
