// Closes the connections of clients that have missed messages, or may have. In Redis a subscriber gets every message or
// loses its connection, so that is the only sign of a gap that libraries know.
//
// What must hold:
// - A subscriber gets no message from behind a gap on the connection that has the gap.
// - Commands that have run are answered first, for up to FAREWELL_MS: a library would send them again.
// - A client that redirects its invalidations is closed together with their receiver.
// - A Sentinel's subscriber stays. Its messages are made by this node, and ioredis would never connect again.
// - A client may subscribe on a node without a leader. It is closed at the end of the next period, if that lasts.
// - While other members may count this node as having no subscribers (absent-members.ts), a subscribe waits.
import type { MemberVersion } from '../../base/interfaces/link.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import type { Args } from '../../resp/args.ts';
import type { ServerHost } from '../host.ts';
import type { CommandCheck } from '../service.ts';
import { sessionOf } from '../sessions/client-ids.ts';
import type { SessionView } from '../sessions/session-view.ts';

type Host = Pick<
  ServerHost,
  | 'after'
  | 'availability'
  | 'blocked'
  | 'checks'
  | 'engine'
  | 'gates'
  | 'group'
  | 'log'
  | 'options'
  | 'pubsub'
  | 'roles'
  | 'sessions'
  | 'stats'
  | 'tracking'
>;

const FAREWELL_MS = 1000;
/** Time without a leader after which clients are closed: the longer of the two. A failover takes much less. */
export const LEADERLESS_MS = 5000;
const LEADERLESS_ELECTIONS = 5;
/** Most time that one tick counts for. After a pause of this process, news of a leader may still be unread. */
const TICK_MS_MAX = 1000;

const INVALIDATIONS = '__redis__:invalidate';
const SENTINEL_EVENT = /^[+-][a-z-]+$/;

export const leaderlessMsOf = (values: { readonly 'election-timeout-ms': number }): number =>
  Math.max(LEADERLESS_MS, LEADERLESS_ELECTIONS * values['election-timeout-ms']);

export class Gaps implements CommandCheck {
  readonly gateName = 'subscribe';
  readonly #server: Host;
  #connected: readonly number[] = [];
  #takeovers = 0;
  #leaderlessMs = 0;
  #tickedMs = Infinity;
  /** True while a member with data is not connected. */
  #lacksMember = false;
  /** True from the start, and from the end of a period without a leader, until this node follows the log. */
  #hasLapsed = true;
  #hasLeft = false;
  /** True from a record that counts this node as empty until the end of that apply. */
  #wasCountedEmpty = false;
  #isListed = false;

  constructor(server: Host) {
    this.#server = server;
  }

  /** Closes the subscribers. Invalidations come out of this node's own apply, so they have no gap. */
  missed(reason: string): void {
    if (this.#server.pubsub.local.clients === 0) return;
    this.#close(
      this.#subscribers.filter((session) => !this.#hasOnly(session, (name) => name === INVALIDATIONS)),
      reason,
    );
  }

  /** Call it after apply, before waiting publications are delivered. */
  applied(): void {
    const { engine } = this.#server;
    if (this.#wasCountedEmpty) this.missed('other members have counted this node as having no subscribers');
    this.#wasCountedEmpty = false;
    if (engine.takeovers === this.#takeovers) return;
    this.#takeovers = engine.takeovers;
    // A node that still loads has skipped only entries from before its start, or has dropped out, and so has no
    // subscribers.
    if (!engine.loading) this.missed('a snapshot was installed');
  }

  peersMet(others: readonly MemberVersion[]): void {
    this.#connected = others.filter(({ machineVersion }) => machineVersion > 0).map(({ id }) => id);
    this.#lacksMember = others.some(({ hasData, machineVersion }) => hasData !== false && machineVersion === 0);
    this.#review();
  }

  /** True while other members may count this node as having no subscribers. */
  get takesNoSubscribers(): boolean {
    return this.#hasLeft || (this.#hasLapsed && this.#lacksMember && !this.#followsLog);
  }

  stalls(session: SessionView, spec: CommandSpec, args: Args): boolean {
    if (spec.group !== 'pubsub' || spec.outsideLog?.listens === undefined || !this.takesNoSubscribers) return false;
    let isForSentinel = spec.name === 'subscribe';
    for (let i = 1; i < args.count && isForSentinel; i++) isForSentinel = SENTINEL_EVENT.test(args.latin1(i));
    return !isForSentinel && this.#server.roles.modeOf(session) !== 'sentinel';
  }

  /** Ends a lapse once this node follows the log, and lists the check while subscribes wait. */
  #review(): void {
    const server = this.#server;
    this.#hasLapsed &&= !this.#followsLog;
    if (this.takesNoSubscribers === this.#isListed) return;
    this.#isListed = !this.#isListed;
    if (this.#isListed) return server.checks.add(this);
    server.checks.remove(this);
    server.gates.wake(this.gateName);
  }

  /**
   * Notes, inside apply, that other members have counted this node as empty. A record from before the start concerns no
   * present subscriber, and a node that has dropped out closes them anyway.
   */
  countedEmpty(): void {
    this.#wasCountedEmpty ||= !this.#server.engine.loading;
  }

  /** Closes the subscribers, and takes none any more. */
  leave(): void {
    this.#hasLeft = true;
    this.#review();
    this.sendAway(this.#subscribers);
  }

  /**
   * True while no entry can pass this node by. A member that may not campaign keeps the name of a lost leader, and may
   * stay connected to one that was deposed.
   */
  get #followsLog(): boolean {
    const { availability, engine, group } = this.#server;
    if (group.others.length === 0) return true;
    if (engine.logFailure !== undefined || group.poison.isStopped || availability.isUnconfirmed) return false;
    return engine.isLeader || this.#connected.includes(engine.leader);
  }

  cron(nowMs: number): void {
    const { options, sessions, tracking } = this.#server;
    const passedMs = Math.min(Math.max(0, nowMs - this.#tickedMs), TICK_MS_MAX);
    this.#tickedMs = nowMs;
    this.#leaderlessMs = this.#followsLog ? 0 : this.#leaderlessMs + passedMs;
    const isDue = this.#leaderlessMs >= leaderlessMsOf(options.config.values);
    this.#hasLapsed ||= isDue;
    this.#review();
    if (!isDue) return;
    this.#leaderlessMs = 0;
    const caching = Array.from(sessions.values()).flatMap((session) => {
      const redirect = tracking.of(session)?.redirect;
      return redirect === undefined ? [] : [session, sessions.get(sessionOf(redirect)) ?? session];
    });
    const held = this.#server.gates.heldBy(this.gateName);
    this.#close([...this.#subscribers, ...held, ...caching], 'this node gets no entries from a leader');
  }

  get #subscribers(): SessionView[] {
    const { pubsub, sessions } = this.#server;
    return Array.from(sessions.values()).filter((each) => pubsub.isSubscribed(each) && !this.#asksSentinel(each));
  }

  /**
   * Closes these clients at once, but for a Sentinel's: it will name the next leader. Replies that are written leave
   * first, since nobody would put back an element that one of them carries.
   */
  sendAway(sessions: Iterable<SessionView>): void {
    const { blocked, options, pubsub } = this.#server;
    for (const session of sessions) {
      if (this.#asksSentinel(session)) continue;
      pubsub.local.removeAll(session);
      // Only `close` ends a wait at once.
      if (!blocked.has(session.id)) session.hangUp();
      session.flush(options.clock.monotonicMs());
      session.close();
    }
  }

  #asksSentinel(session: SessionView): boolean {
    const { pubsub, roles } = this.#server;
    if (roles.modeOf(session) === 'sentinel') return true;
    const hearsSwitch = pubsub.local.of(session, 'channel').has('+switch-master');
    return hearsSwitch && this.#hasOnly(session, (name) => SENTINEL_EVENT.test(name));
  }

  /** Returns whether all of the session's subscriptions are to such channels. */
  #hasOnly(session: SessionView, isSuch: (channel: string) => boolean): boolean {
    const { local } = this.#server.pubsub;
    const others = local.of(session, 'pattern').size + local.of(session, 'shard').size;
    return others === 0 && Array.from(local.of(session, 'channel')).every(isSuch);
  }

  #close(chosen: readonly SessionView[], reason: string): void {
    const server = this.#server;
    const { pubsub, sessions, tracking } = server;
    const ids = new Set(chosen.map(({ clientId }) => clientId));
    const closed = Array.from(sessions.values()).filter(
      (session) => !session.closing && (ids.has(session.clientId) || ids.has(tracking.of(session)?.redirect ?? 0)),
    );
    if (closed.length === 0) return;
    for (const session of closed) {
      pubsub.local.removeAll(session);
      session.closeAfterReply();
    }
    server.after(FAREWELL_MS, () => {
      for (const session of closed) session.close();
    });
    server.stats.events.gapCloses += closed.length;
    server.log.warn({ clients: closed.length, reason }, 'closing clients that may have missed messages');
  }
}
