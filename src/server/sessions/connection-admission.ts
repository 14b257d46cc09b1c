// Decides who may connect: up to maxclients clients if their memory fits, only local ones in protected mode, and always the snapshotter,
// without which the log is never cut. Other shards count as snapshotters here. Owns the guests.
//
// A connection identifies itself only by its commands. So when all places are taken, some are admitted as guests. A
// guest may authenticate, and stays if it then speaks as the snapshotter. Otherwise its first command is answered with
// the refusal.
//
// What must hold: clients leave file descriptors to the log, the peers and the snapshotter (DESCRIPTORS_KEPT).
import { assert } from '../../base/assert.ts';
import { type ClientSocket, UNKNOWN_ADDRESS } from '../../base/interfaces/client-listener.ts';
import { DESCRIPTORS_KEPT } from '../../base/limits.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import type { Args } from '../../resp/args.ts';
import type { ServerHost } from '../host.ts';
import { SessionMode } from './session-modes.ts';
import type { SessionView } from './session-view.ts';

type Host = Pick<
  ServerHost,
  'accounts' | 'ceiling' | 'log' | 'monotonicMs' | 'options' | 'protocolOf' | 'sessions' | 'stats'
>;

/**
 * Connections that may count as the snapshotter's. A snapshotter has two to each member, and each member may have one
 * beside it. Further connections count as clients.
 */
export const SNAPSHOTTER_CONNECTIONS_MAX = 32;
/** Connections that may still turn out to be the snapshotter's. */
export const GUESTS_MAX = 8;
/** Time for a guest to identify itself. The snapshotter speaks at once. */
export const GUEST_MS_MAX = 1000;

assert(
  SNAPSHOTTER_CONNECTIONS_MAX + GUESTS_MAX < DESCRIPTORS_KEPT / 2,
  'connections beyond maxclients must leave file descriptors for the log and the peers',
);

/** Interval between two warnings of one kind, as in Redis for a possible attack. */
const WARNING_MS = 60_000;
const MAX_CLIENTS = 'ERR max number of clients reached';
const PROTECTED =
  'DENIED Holdfast is running in protected mode because protected mode is enabled and no password is set for the default user. ' +
  'In this mode connections are only accepted from the loopback interface. Set requirepass on every node, or "protected-mode no" ' +
  'if the network is trusted, and connect again.';

export class ConnectionAdmission {
  readonly #server: Host;
  readonly #guests = new Set<SessionView>();
  readonly #snapshotters = new Set<SessionView>();
  #attackWarnedUntilMs = -Infinity;
  #memoryWarnedUntilMs = -Infinity;

  constructor(server: Host) {
    this.#server = server;
  }

  /** Returns false if the client was refused: it has been told why. */
  admits(socket: ClientSocket): boolean {
    const {
      accounts,
      options: {
        config: { values },
        logger,
      },
    } = this.#server;
    if (
      values['protected-mode'] &&
      (accounts.isOpen || accounts.awaitsPassword) &&
      !socket.isLoopback &&
      !socket.isUnix
    ) {
      // A client without an address may well have been local, as health checks are that connect and reset.
      if (socket.remoteAddr !== UNKNOWN_ADDRESS)
        logger.warn({ client: socket.remoteAddr }, 'a client was refused: protected mode, no password');
      this.#refuse(socket, PROTECTED);
      return false;
    }
    if (!this.#server.ceiling.room.fitsConnection) this.#warnOfMemory();
    if (this.#hasRoom || this.#guests.size < GUESTS_MAX) return true;
    this.#refuse(socket, MAX_CLIENTS);
    return false;
  }

  #warnOfMemory(): void {
    const { log, sessions } = this.#server;
    const nowMs = this.#server.monotonicMs();
    if (nowMs < this.#memoryWarnedUntilMs) return;
    this.#memoryWarnedUntilMs = nowMs + WARNING_MS;
    log.warn({ connections: sessions.size }, 'refusing new clients: the data leave no memory for more connections');
  }

  #refuse(socket: ClientSocket, text: string): void {
    this.#server.stats.rejectedConnections++;
    const bytes = new TextEncoder().encode(`${this.#server.protocolOf(socket)?.errorPrefix ?? '-'}${text}\r\n`);
    socket.writeShort(bytes, bytes.length);
    socket.end();
  }

  get #hasRoom(): boolean {
    return (
      this.#server.ceiling.room.fitsConnection &&
      this.#server.sessions.size - this.#guests.size - this.#snapshotters.size <
        this.#server.options.config.values.maxclients
    );
  }

  /** Counts an admitted connection, before the server adds it to its sessions. */
  entering(session: SessionView): void {
    this.#server.stats.clients.add(session.socket.ioThread ?? 0, 1);
    if (this.#hasRoom) {
      this.#server.stats.connections++;
      return;
    }
    this.#guests.add(session);
    session.modes |= SessionMode.guest;
  }

  left(session: SessionView): void {
    this.#server.stats.clients.add(session.socket.ioThread ?? 0, -1);
    this.#guests.delete(session);
    this.#snapshotters.delete(session);
  }

  /** Checks the commands of guests, and HOLDFAST commands. Returns the refusal, if any. */
  check(session: SessionView, spec: CommandSpec | undefined): string | undefined {
    if (
      session.authenticated &&
      (session.isLink || isSnapshotters(spec)) &&
      this.#snapshotters.size < SNAPSHOTTER_CONNECTIONS_MAX
    ) {
      this.#snapshotters.add(session);
      if (this.#guests.has(session)) this.#takeIn(session);
    }
    if (!this.#guests.has(session) || spec?.flags.includes('no_auth') === true) return undefined;
    if (this.#hasRoom) {
      this.#takeIn(session);
      return undefined;
    }
    if (!session.closingWhenAnswered) this.#server.stats.rejectedConnections++;
    session.closeAfterReply();
    return MAX_CLIENTS;
  }

  #takeIn(session: SessionView): void {
    this.#guests.delete(session);
    session.modes &= ~SessionMode.guest;
    this.#server.stats.connections++;
  }

  /**
   * Closes the connection and returns true if the command begins a line of an HTTP request: a web page in a local
   * browser may send one, with commands as its body.
   */
  closesForHttp(session: SessionView, args: Args): boolean {
    if (!args.is(0, 'POST') && !args.is(0, 'HOST:')) return false;
    const now = this.#server.monotonicMs();
    if (now >= this.#attackWarnedUntilMs) {
      this.#attackWarnedUntilMs = now + WARNING_MS;
      this.#server.log.warn(
        { client: session.socket.remoteAddr },
        'possible attack: closing a client that speaks HTTP; a web page may be trying to send commands',
      );
    }
    session.close();
    return true;
  }

  /** Accepts guests if there is room, and refuses silent ones. */
  cron(nowMs: number): void {
    for (const session of this.#guests) {
      if (this.#hasRoom) {
        this.#takeIn(session);
      } else if (nowMs - session.createdMs >= GUEST_MS_MAX && !session.closingWhenAnswered) {
        this.#guests.delete(session);
        this.#refuse(session.socket, MAX_CLIENTS);
      }
    }
  }
}

function isSnapshotters(spec: CommandSpec | undefined): boolean {
  return spec?.group === 'holdfast' && (spec.name === 'snapshotter' || spec.name === 'publish');
}
