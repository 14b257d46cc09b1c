// Limits the memory of connections (client-output-buffer-limit, maxmemory-clients): unread replies, incomplete
// commands, watched keys, subscriptions. Also decides how far to read from a client that does not read.
//
// While a client's replies pile up, its input waits, so that a client that reads as it sends costs little, however much
// it asks for. But one that sends all its commands before it reads would wait forever: so if a client takes nothing for
// a moment, more of its input is read.
//
// What must hold: only clients that don't read have more than OUTPUT_ALLOWANCE_BYTES of unsent replies. All connections
// together use about maxmemory-clients at most.
import { MiB, REPLY_BYTES_MAX, REPLY_BYTES_MIN } from '../../base/limits.ts';
import type { ServerHost } from '../host.ts';
import { memoryOf } from './client-info.ts';
import type { SessionView } from './session-view.ts';

type Host = Pick<
  ServerHost,
  'ceiling' | 'isOverOutputLimit' | 'log' | 'options' | 'pubsub' | 'replicas' | 'sessions' | 'stats' | 'tracking'
>;

/** Initial limit of unsent bytes above which a connection's input waits. */
export const OUTPUT_ALLOWANCE_BYTES = 16 * MiB;
/** Share of the machine's memory, if maxmemory-clients is not set. */
const MACHINE_SHARE = 1 / 4;

/** Growth of unsent bytes that causes a check of all connections, besides the regular ones. */
const CHECK_BYTES = 64 * MiB;

export class ClientMemory {
  readonly #server: Host;
  #grownBytes = 0;
  readonly #machineBytes: number;
  /**
   * Connections whose clients must read first, and the bytes being sent at the last check; undefined: not checked yet.
   */
  readonly #held = new Map<SessionView, number | undefined>();

  constructor(server: Host, machineBytes: number) {
    this.#server = server;
    this.#machineBytes = machineBytes;
  }

  hold(session: SessionView): void {
    if (!this.#held.has(session)) this.#held.set(session, undefined);
  }

  left(session: SessionView): void {
    this.#held.delete(session);
  }

  /**
   * Closes the session and returns true if its unsent bytes exceed client-output-buffer-limit. `gathering`: bytes about
   * to be added.
   */
  closesForOutput(session: SessionView, gathering = 0): boolean {
    const { id, order, socket } = session;
    const bytes = socket.bufferedBytes + order.readyBytes + this.#server.replicas.heldBytes(session) + gathering;
    // Most connections have nothing unsent.
    if (bytes === 0 && session.overSoftLimitSinceMs === 0) return false;
    if (!this.#server.isOverOutputLimit(session, bytes)) return false;
    if (!session.closing) this.#server.stats.events.outputLimitCloses++;
    this.#server.log.warn(
      { client: socket.remoteAddr, id, bytes },
      'closing a client that exceeded client-output-buffer-limit',
    );
    session.close();
    return true;
  }

  /** Counts new unsent bytes. One transaction or script can cause very many messages. */
  grew(bytes: number): void {
    this.#grownBytes += bytes;
    if (this.#grownBytes < CHECK_BYTES) return;
    this.#grownBytes = 0;
    this.#evict(this.roomBytes);
  }

  cron(): void {
    this.#evict(this.bytesMax);
    for (const [session, before] of this.#held) {
      const now = session.socket.sendingBytes;
      if (session.closing || !session.waitsForReader) this.#held.delete(session);
      else if (this.closesForOutput(session)) this.#held.delete(session);
      // A higher value means that the next write has begun.
      else if (now !== before) this.#held.set(session, now);
      else {
        this.#held.delete(session);
        session.allowOutput(2 * session.outputAllowance);
      }
    }
  }

  get bytesMax(): number {
    const { maxmemory, 'maxmemory-clients': wanted } = this.#server.options.config.values;
    if (wanted.percent > 0 && maxmemory > 0) return Math.floor((maxmemory * wanted.percent) / 100);
    return wanted.bytes > 0 ? wanted.bytes : Math.floor(this.#machineBytes * MACHINE_SHARE);
  }

  /** Returns how many bytes may wait for clients until the next check. */
  get roomBytes(): number {
    return Math.max(this.bytesMax, REPLY_BYTES_MIN);
  }

  /** Returns the length above which a reply is refused while it is written. */
  get replyBytesMax(): number {
    return Math.min(Math.max(this.bytesMax, REPLY_BYTES_MIN), REPLY_BYTES_MAX, this.#server.ceiling.ownReplyBytes);
  }

  /** Closes the clients that use most memory, as Redis does, until the limit holds. */
  #evict(bytesMax: number): void {
    if (bytesMax === Infinity) return;
    let total = 0;
    for (const session of this.#server.sessions.values())
      if (!session.closing) total += memoryOf(session, this.#server);
    if (total <= bytesMax) return;
    const largest = [...this.#server.sessions.values()]
      .filter((session) => !session.noEvict && !session.closing)
      .sort((a, b) => memoryOf(b, this.#server) - memoryOf(a, this.#server));
    for (const session of largest) {
      if (total <= bytesMax) return;
      const bytes = memoryOf(session, this.#server);
      total -= bytes;
      this.#server.stats.evictedClients++;
      this.#server.log.warn(
        { client: session.socket.remoteAddr, id: session.clientId, bytes, bytesMax },
        'closing the client that uses most memory: all clients together exceeded maxmemory-clients',
      );
      session.close();
    }
  }
}
