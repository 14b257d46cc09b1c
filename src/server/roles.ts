// The role that this node names in INFO, ROLE and HELLO, and the clients that have to ask for it again.
//
// Some libraries ask for a node's role when they connect, write to masters only, and ask again after a minute or never.
// So a node that becomes the leader closes the connections that took it for a replica, as Redis Sentinel does: their
// libraries connect again, and ask. What must hold:
// - A connection that has not asked stays: its writes are forwarded wherever the leader is.
// - None is closed that waits for a reply, or is within a command or a transaction.
import type { RoleApi, ServerMode } from '../commands/cluster/topology.ts';
import type { ServerHost } from './host.ts';
import type { SessionView } from './sessions/session-view.ts';

type Host = Pick<ServerHost, 'availability' | 'engine' | 'monotonicMs' | 'options' | 'sessions'>;

type SessionId = Pick<SessionView, 'id'>;

export class Roles implements RoleApi {
  readonly #server: Host;
  readonly #shownAsReplica = new WeakSet<SessionId>();
  /** Connections still to be closed: this node leads, and they were told that it is a replica. */
  #misled: SessionView[] = [];
  #led = false;
  /** Leader that this node knows, or 0, and since when; undefined until it has known one. */
  #known: { readonly leader: number; readonly sinceMs: number } | undefined;

  constructor(server: Host) {
    this.#server = server;
  }

  get #leads(): boolean {
    const { availability, engine } = this.#server;
    return engine.isLeader && !availability.shouldBeAvoided;
  }

  get isMaster(): boolean {
    return this.#leads || this.#server.options.config.values['follower-role'] === 'master';
  }

  /** Time for which this node has followed its leader, or has had none that serves; undefined if it never knew one. */
  get linkAgeMs(): number | undefined {
    const { availability, engine } = this.#server;
    if (engine.isLeader) return availability.unavailableMs;
    return this.#known && this.#server.monotonicMs() - this.#known.sinceMs;
  }

  roleFor(session: SessionId): boolean {
    const { isMaster } = this;
    if (isMaster) this.#shownAsReplica.delete(session);
    else this.#shownAsReplica.add(session);
    return isMaster;
  }

  modeOf(session: SessionId | undefined): ServerMode {
    const { values, clusterEnabled } = this.#server.options.config;
    const port =
      session === undefined ? undefined : this.#server.sessions.get(session.id)?.socket.localAddr.split(':').at(-1);
    if (values['sentinel-port'] !== 0 && port === String(values['sentinel-port'])) return 'sentinel';
    return clusterEnabled ? 'cluster' : 'standalone';
  }

  stateChanged(): void {
    const { engine, sessions } = this.#server;
    if (engine.leader !== (this.#known?.leader ?? 0))
      this.#known = { leader: engine.leader, sinceMs: this.#server.monotonicMs() };
    if (this.#leads === this.#led) return;
    this.#led = this.#leads;
    this.#misled = this.#led
      ? Array.from(sessions.values()).filter((session) => this.#shownAsReplica.has(session))
      : [];
    this.#closeMisled();
  }

  cron(): void {
    if (this.#misled.length > 0) this.#closeMisled();
  }

  #closeMisled(): void {
    this.#misled = this.#misled.filter((session) => {
      // The client may have asked again.
      if (session.closing || !this.#shownAsReplica.has(session)) return false;
      if (session.isQuiet) session.closeAfterReply();
      return !session.isQuiet;
    });
  }
}
