// Sends clients away from a node that cannot serve (availability.ts). Libraries look for another node only when their
// connection closes, and would otherwise stay for as long as the trouble lasts.
//
// What must hold:
// - A write that has been taken is answered before its connection closes, or the library would send it again. Only
//   close-when-unavailable closes instead of an error.
// - By default a connection stays unless it has met a refusal, or waits for data that this node would not get.
// - Operators keep the Unix socket and the console, and every port while the node waits for one of their commands.
import { Errors, isUncertainError } from '../../commands/errors.ts';
import { NOT_APPLIED } from '../../engine/proposal-resolver.ts';
import type { ServerHost } from '../host.ts';
import { LOG_UNWRITABLE } from '../info/cluster-status.ts';
import type { SessionView } from './session-view.ts';

type Host = Pick<ServerHost, 'availability' | 'blocked' | 'divergence' | 'group' | 'options' | 'sessions'>;

/** Time without service after which clients are sent away. A short outage should cost them no connection. */
const GRACE_MS = 3000;

/** Errors that another member might not give, unlike those about a slot or about the cluster's full disks. */
const OWN_FAILURES = [Errors.clusterDown, Errors.behind, Errors.skipped, NOT_APPLIED, LOG_UNWRITABLE];

// Not protocol: this node has made the error.
const isOwnFailure = (error: string): boolean =>
  isUncertainError(error) || OWN_FAILURES.some((beginning) => error.startsWith(beginning));

export class TurnAway {
  readonly #server: Host;
  /** Connections that have met a refusal since this node was last known to serve. */
  readonly #refused = new WeakMap<SessionView, number>();
  #outage = 0;
  #arePortsShut = false;

  constructor(server: Host) {
    this.#server = server;
  }

  /** Notes an error that a client gets. */
  gaveError(session: SessionView, text: string): void {
    if (!isOwnFailure(text) || session.socket.isInProcess === true) return;
    this.#refused.set(session, this.#outage);
    // The client's next command could come before the next review, and wait for seconds.
    if (this.#isDue) session.drain();
  }

  /** Forgets the refusals so far: the node serves. */
  confirmed(): void {
    this.#outage++;
  }

  /** Returns whether the connection closes instead of getting this error, which this node has made. */
  closesFor({ socket }: SessionView, error: string): boolean {
    return this.#actsAsDown && !socket.isUnix && socket.isInProcess !== true && isOwnFailure(error);
  }

  get #isDue(): boolean {
    const { availability } = this.#server;
    return availability.shouldBeAvoided && availability.unavailableMs >= GRACE_MS;
  }

  get #actsAsDown(): boolean {
    const { divergence, group, options } = this.#server;
    if (!options.config.values['close-when-unavailable'] || group.isAlone) return false;
    return group.poison.at === undefined && divergence.whyOut === undefined;
  }

  review(): void {
    const { availability, options, sessions } = this.#server;
    const isDue = this.#isDue;
    const isShut = this.#actsAsDown && (isDue || !availability.hasServed);
    if (isShut !== this.#arePortsShut) options.onPorts?.(!isShut);
    this.#arePortsShut = isShut;
    if (!isDue) return;
    for (const session of sessions.values()) {
      if (session.closing || session.socket.isInProcess === true) continue;
      if (isShut && !session.socket.isUnix) this.#disconnect(session);
      else if (this.#refused.get(session) === this.#outage || this.#waitsInVain(session)) this.#dismiss(session);
    }
  }

  /** A blocked client would never be refused anything, while the other nodes get what it waits for. */
  #waitsInVain(session: SessionView): boolean {
    const { blocked, group } = this.#server;
    if (!blocked.has(session.id) || group.poison.isStopped) return false;
    return session.order.pendingWrites > 0 || session.readConsistency.kind === 'linearizable';
  }

  #dismiss(session: SessionView): void {
    this.#server.blocked.dismiss(session.id);
    session.drain();
  }

  #disconnect(session: SessionView): void {
    if (session.order.pendingWrites === 0) session.hangUp();
    else this.#dismiss(session);
  }
}
