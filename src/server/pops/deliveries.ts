// Follows the replies of kept pops to this node's clients, and decides for each pop whether it is confirmed or returns.
//
// What must hold:
// - A pop is confirmed only after the kernel has taken its whole reply. Then later input confirms it, and so does a
//   close without a reset, or a second without either.
// - Every other pop returns once its connection has ended, or at once if its client cannot get the reply.
// - A session's socket closes through this file, which delays that while the close would decide a pop wrongly.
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

/** Delayed close of a session's socket. */
interface Close {
  readonly lingers: boolean;
  /** Tick at which output that is still unsent is dropped; Infinity: never. */
  readonly dropTick: number;
}

export interface Verdicts {
  confirm(pop: KeptPop): void;
  giveBack(pop: KeptPop): void;
}

export class Deliveries {
  readonly #verdicts: Verdicts;
  readonly #connections = new Map<number, Connection>();
  readonly #closes = new Map<SessionView, Close>();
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

  /** Returns whether this session has an unconfirmed pop. */
  has(session: SessionView): boolean {
    return this.#of(session) !== undefined;
  }

  #of({ id }: SessionView): Connection | undefined {
    return this.#connections.size === 0 ? undefined : this.#connections.get(id);
  }

  /** Notes that the socket has all replies so far. */
  flushed(session: SessionView): void {
    const connection = this.#of(session);
    if (connection === undefined) return;
    const { deliveries } = connection;
    for (let i = deliveries.length - 1; deliveries[i]?.endBytes === Infinity; i--)
      deliveries[i]!.endBytes = session.traffic.outputBytes;
    this.#noteWritten(connection);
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

  /** Ends the socket of a closed session, once the kernel has the replies of its pops and no reset can be under way. */
  end(session: SessionView, lingers: boolean): void {
    if (this.#isDelivering(session)) this.#closes.set(session, { lingers, dropTick: Infinity });
    else this.#endNow(session, lingers);
  }

  #endNow(session: SessionView, lingers: boolean): void {
    // A client that closes without reading TLS's close_notify sends a reset, although it has read its reply.
    if (session.socket.isTls && !session.inputHasEnded) this.gotInput(session);
    session.socket.end(lingers);
  }

  /** Destroys the socket of a closed session. If the input has ended, waits a moment for a reset or a reader. */
  destroy(session: SessionView): void {
    if (!session.inputHasEnded || this.#of(session) === undefined) this.destroyNow(session);
    else this.#closes.set(session, { lingers: false, dropTick: this.#tick + RESET_TICKS });
  }

  destroyNow(session: SessionView): void {
    const connection = this.#of(session);
    if (connection !== undefined) this.#noteWritten(connection);
    this.#closes.delete(session);
    session.socket.destroy();
  }

  #isDelivering(session: SessionView): boolean {
    const connection = this.#of(session);
    if (connection === undefined) return false;
    const { deliveries, written } = connection;
    if (written < deliveries.length) return true;
    return session.inputHasEnded && this.#tick - deliveries.at(-1)!.sinceTick < RESET_TICKS;
  }

  #closeIfDue(session: SessionView, { dropTick, lingers }: Close): void {
    if (this.#isDelivering(session) && this.#tick < dropTick) return;
    this.#closes.delete(session);
    // Only `end` shows a reset that came after the end of the input, but it would wait for a client that does not read.
    if (dropTick !== Infinity && session.socket.bufferedBytes > 0) session.socket.destroy();
    else this.#endNow(session, lingers);
  }

  closed(session: SessionView, hasFailed: boolean): void {
    this.#closes.delete(session);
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
      // Nothing reads or writes this socket, so a reset would go unseen until `end`. That follows the last reply, but a
      // deferred one may never come.
      if (session.inputHasEnded && !session.isDeferred && session.socket.bufferedBytes === 0) continue;
      let old = 0;
      while (old < connection.written && this.#tick - deliveries[old]!.sinceTick > TICKS_IN_SECOND) old++;
      this.#confirm(connection, old);
    }
    for (const [session, close] of this.#closes) this.#closeIfDue(session, close);
  }
}
