// Moves clients to another member before a clean stop, while this node still serves them.
//
// Clients that have sent CLIENT MAINT_NOTIFICATIONS ON act on these pushes:
//   MOVING id seconds host:port    finish what is in flight, then connect there; null: to the configured address
//   FAILING_OVER id seconds shards a handover begins: extend timeouts; shards is a JSON list of their names
//   FAILED_OVER id shards          the handover is over
//
// Invariants:
// - A push never stays unread. Pools read only while they wait for a reply, and their health check takes a socket with
//   unread bytes for an open one. So a push goes out just before a reply, unless the library is known to read always.
// - No client is told to move between MULTI or WATCH and EXEC: Lettuce would reconnect at once, and run the rest of the
//   transaction without it.
// - A client that may write here is sent only to a member that takes writes.
// - A client gets only an address that it can use, as far as this node can tell: node-redis tries it for ever.
// - By default no client is moved in a way that would keep it from recovering from a later crash.
// - All clients that came by one address go to one member, because a pool of redis-py keeps one host.
// - The stop waits only for clients that will leave, and never beyond its deadline.
import { isRecord } from '../base/checks.ts';
import { addressOf } from '../base/endpoint.ts';
import type { ClientSocket } from '../base/interfaces/client-listener.ts';
import type { Shard, ShardNode } from '../commands/cluster/topology.ts';
import type { CommandSpec } from '../commands/spec.ts';
import type { ServerHost } from './host.ts';
import { jsonCodec, NOTHING, type Topic } from './peer-topics.ts';
import { push } from './pubsub/client-feeds.ts';
import { SessionMode } from './sessions/session-modes.ts';
import type { SessionView } from './sessions/session-view.ts';

type Host = Pick<
  ServerHost,
  | 'availability'
  | 'clientMemory'
  | 'engine'
  | 'failed'
  | 'flush'
  | 'group'
  | 'log'
  | 'markDirty'
  | 'monotonicMs'
  | 'options'
  | 'profiles'
  | 'questions'
  | 'sessions'
  | 'topology'
  | 'wallMs'
>;

/** A member's answer to the question whether it takes clients. */
interface Offer {
  readonly name: string;
  /** Time since its client ports opened; -1: it takes no clients. */
  readonly upMs: number;
  readonly hasPlainPort: boolean;
  /** The member leads, or forwards writes. */
  readonly takesWrites: boolean;
  /** Host of the member, if it has a TLS port whose certificate names that host. */
  readonly tlsHost: string | undefined;
}

/** State of the move before a stop. */
interface Move {
  readonly deadlineMs: number;
  readonly done: () => void;
  /** Members that can take the clients of each local address, the best first. */
  readonly targets: Map<string, readonly ShardNode[]>;
  /** Port that this node announces to the clients of each local address, if it announces any address. */
  readonly ownPorts: Map<string, number>;
  readonly notified: Set<SessionView>;
  /** Id for the clients that are told now. */
  id: number;
}

const isOffer = (value: unknown): value is Offer =>
  isRecord(value) &&
  typeof value['name'] === 'string' &&
  typeof value['upMs'] === 'number' &&
  typeof value['hasPlainPort'] === 'boolean' &&
  typeof value['takesWrites'] === 'boolean' &&
  ['string', 'undefined'].includes(typeof value['tlsHost']);

const TOPIC: Topic<null, Offer> = { name: 'takes-clients', question: NOTHING, answer: jsonCodec(isOffer) };
/** Longest wait for all offers. After it one offer is enough, since the stop has a deadline. */
const OFFERS_MS_MAX = 1000;
const POLL_MS = 10;
/** Silence after which a connection counts as idle: the stop does not wait for its next command. */
const IDLE_MS = 1000;
/**
 * Time for which redis-py opens new connections to the address given, instead of the configured one. It should cover a
 * restart, but a Python process can't exit meanwhile.
 */
const MOVING_SECONDS = 30;
/** Time announced to clients that want no address. They reconnect after half of it. */
const MOVING_BLIND_SECONDS = 2;
const HANDOVER_SECONDS = 5;
/** Modes that node-redis loses without notice when it moves, but restores when it reconnects. */
const MODES_LOST = SessionMode.subscribed | SessionMode.monitor | SessionMode.replica | SessionMode.tracking;
/** Libraries that read their connections at all times. */
const ALWAYS_READING = /^(?:node-redis|ioredis|lettuce)/i;
const PRIVATE_ADDRESS = /^(?:10\.|192\.168\.|172\.(?:1[6-9]|2\d|3[01])\.)/;
/** First major version of redis-py that by default sends a command again on a new connection. */
const REDIS_PY_RESENDS_SINCE = 6;

export class ClientMoves {
  readonly #server: Host;
  /** Time when the client ports opened; undefined while they are closed. */
  #openedMs: number | undefined;
  #lastId = 0;
  /** Set once the targets of the stop are known. */
  #move: Move | undefined;
  /** Number of handovers under way. */
  #handovers = 0;
  /** Clients that got FAILING_OVER, and no FAILED_OVER yet. */
  readonly #warned = new WeakSet<SessionView>();

  constructor(server: Host) {
    this.#server = server;
    server.questions.answerWith(TOPIC, () => this.#offer());
  }

  /** Notes that the client ports are open: other members may now send their clients here. */
  opened(): void {
    this.#openedMs = this.#server.monotonicMs();
    this.#move = undefined;
  }

  /** Notes that this node will stop: other members must send no clients here. */
  closing(): void {
    this.#openedMs = undefined;
  }

  /** Announces a handover of leadership. Returns the function that announces its end. */
  handingOver(): () => void {
    const change = (by: number): void => {
      this.#handovers += by;
      for (const session of this.#server.sessions.values())
        if (listens(session) && (readsAlways(session) || session.order.pendingWrites > 0))
          this.#notifyHandover(session);
    };
    change(1);
    return () => change(-1);
  }

  /** Pushes what a client has yet to learn, ahead of the reply to the command that it has just sent. */
  beforeReply(session: SessionView, spec: CommandSpec): void {
    if (!listens(session) || session.replyMode !== 'on') return;
    this.#notifyHandover(session);
    if (this.#move !== undefined && mayMoveAfter(session, spec)) this.#notifyMoving(session, this.#move);
  }

  #notifyHandover(session: SessionView): void {
    const isUnderWay = this.#handovers > 0;
    if (this.#warned.has(session) === isUnderWay) return;
    const shards = JSON.stringify([this.#server.topology.name || '1']);
    this.#warned[isUnderWay ? 'add' : 'delete'](session);
    const frame = isUnderWay
      ? pushFrame('FAILING_OVER', [this.#newId(), HANDOVER_SECONDS, shards])
      : pushFrame('FAILED_OVER', [this.#newId(), shards]);
    push(this.#server, session, frame);
  }

  /** Calls back once the clients that can move have left, or after `waitMs`. Calls back at once if there are none. */
  leave(waitMs: number, done: () => void): void {
    const { group, options, sessions } = this.#server;
    const { values } = options.config;
    this.closing();
    const hasMovers = Array.from(sessions.values()).some((session) => listens(session) || resends(session));
    // Clients in cluster mode follow their own list of nodes.
    if (
      !hasMovers ||
      group.others.length === 0 ||
      values['shutdown-moves-clients'] === 'no' ||
      options.config.clusterEnabled
    )
      return done();
    const deadlineMs = this.#server.monotonicMs() + waitMs;
    void this.#begin({ deadlineMs, done, targets: new Map(), ownPorts: new Map(), notified: new Set(), id: 0 });
  }

  #offer(): Offer {
    const { availability, engine, group, options, profiles } = this.#server;
    const { values } = options.config;
    const isUnfit = engine.loading || !availability.canServe;
    const self = group.member(options.nodeId);
    const host = self === undefined ? '' : profiles.endpoint(self, 'replication', true).host;
    return {
      name: self?.name ?? '',
      upMs: this.#openedMs === undefined || isUnfit ? -1 : this.#server.monotonicMs() - this.#openedMs,
      hasPlainPort: values.port !== 0,
      takesWrites: this.#takesWrites,
      tlsHost: values['tls-port'] !== 0 && options.certifies?.(host) === true ? host : undefined,
    };
  }

  get #takesWrites(): boolean {
    return this.#server.options.config.values['follower-writes'] === 'forward' || this.#server.engine.isLeader;
  }

  async #begin(move: Move): Promise<void> {
    const { sessions, topology } = this.#server;
    const offers = (await this.#askOffers(move.deadlineMs)).filter(
      ({ takesWrites }) => takesWrites || !this.#takesWrites,
    );
    const samples = new Map(Array.from(sessions.values(), (session) => [session.socket.localAddr, session]));
    await Promise.all(
      Array.from(samples, async ([address, session]) => {
        const shard = await new Promise<Shard>((resolve) => topology.describe(session, 'last', resolve));
        move.targets.set(address, targetsOf(shard, offers, session.socket));
        const self = [shard.master, ...shard.replicas].find(({ isSelf }) => isSelf);
        if (self?.isAnnounced === true) move.ownPorts.set(address, self.port);
      }),
    );
    this.#move = move;
    this.#tick(move);
  }

  /**
   * Returns the offers of the members that take clients. The one that started last comes first: a rolling restart is
   * done with it.
   */
  async #askOffers(deadlineMs: number): Promise<Offer[]> {
    for (;;) {
      const askedMs = this.#server.monotonicMs();
      const { answers } = await this.#server.questions.outcomeOf(TOPIC, null, { waitMs: OFFERS_MS_MAX });
      const offers = [...answers.values()].filter(({ upMs }) => upMs >= 0);
      const nowMs = this.#server.monotonicMs();
      // A connected member that was too busy to answer may still take clients.
      const mayImprove = offers.length === 0 && nowMs - askedMs > OFFERS_MS_MAX / 2;
      if (!mayImprove || nowMs + OFFERS_MS_MAX > deadlineMs) return offers.sort((a, b) => a.upMs - b.upMs);
    }
  }

  /** Sends clients away, including those that ask only now, until none is left. */
  #tick(move: Move): void {
    const { log, options, sessions } = this.#server;
    // redis-py acts once on each id, for the connections that its pool has then. So later ones get a new id.
    move.id = this.#newId();
    let staying = 0;
    for (const session of sessions.values()) if (!session.closing && this.#sendAway(session, move)) staying++;
    this.#server.flush();
    if (staying > 0 && this.#server.monotonicMs() < move.deadlineMs) {
      options.clock.after(POLL_MS, () => this.#tick(move));
      return;
    }
    if (move.notified.size > 0)
      log.info({ told: move.notified.size, staying }, 'clients were told to move to another node');
    move.done();
  }

  /** Returns whether the stop should wait for this client. */
  #sendAway(session: SessionView, move: Move): boolean {
    if (move.notified.has(session)) return true;
    if (membersFor(session, move).length === 0) return false;
    if (this.#movingFrame(session, move) !== undefined) {
      if (session.isInTransaction) return true;
      if (readsAlways(session)) this.#notifyMoving(session, move);
      return (
        move.notified.has(session) || !session.isQuiet || this.#server.monotonicMs() - session.lastActiveMs < IDLE_MS
      );
    }
    if (!resends(session)) return false;
    // A command that was never read is sent again, and counts once.
    if (session.isQuiet) session.closeAfterReply();
    return !session.closingWhenAnswered;
  }

  #movingFrame(session: SessionView, move: Move): Uint8Array | undefined {
    const members = membersFor(session, move);
    const movesAll = this.#server.options.config.values['shutdown-moves-clients'] === 'all';
    return listens(session) && members.length > 0 ? movingFrame(session, members, move, movesAll) : undefined;
  }

  #notifyMoving(session: SessionView, move: Move): void {
    const frame = move.notified.has(session) ? undefined : this.#movingFrame(session, move);
    if (frame === undefined) return;
    push(this.#server, session, frame);
    move.notified.add(session);
  }

  /** Takes ids from the clock, so that those of the next node to stop differ. */
  #newId(): number {
    return (this.#lastId = Math.max(this.#lastId + 1, Math.floor(this.#server.wallMs())));
  }
}

const listens = (session: SessionView): boolean =>
  session.maintenance !== undefined && session.protocol === 3 && (session.modes & MODES_LOST) === 0;

const readsAlways = ({ library }: SessionView): boolean => ALWAYS_READING.test(library.name);

const membersFor = ({ socket }: SessionView, { targets }: Move): readonly ShardNode[] =>
  targets.get(socket.localAddr) ?? [];

/** Returns whether this command leaves nothing on the connection that a move would lose. */
function mayMoveAfter(session: SessionView, { name, group }: CommandSpec): boolean {
  if (session.transaction.active) return name === 'exec' || name === 'discard';
  if (name === 'multi' || name === 'watch' || (group === 'pubsub' && name.endsWith('subscribe'))) return false;
  return !session.isInTransaction || name === 'unwatch';
}

const isRedisPy = ({ library }: SessionView): boolean => library.name.startsWith('redis-py');

const resends = (session: SessionView): boolean =>
  isRedisPy(session) &&
  Number.parseInt(session.library.version, 10) >= REDIS_PY_RESENDS_SINCE &&
  (session.modes & MODES_LOST) === 0;

/** Returns the members that can serve a client of this socket's kind once this node is gone, in the order of offers. */
function targetsOf({ master, replicas }: Shard, offers: readonly Offer[], socket: ClientSocket): ShardNode[] {
  const voters = [master, ...replicas].filter(({ health }) => health !== 'loading');
  const others = voters.filter(({ health, isSelf }) => health === 'online' && !isSelf);
  if (socket.isUnix || others.length <= voters.length / 2) return [];
  return offers.flatMap(({ name, hasPlainPort, tlsHost }) =>
    others.filter((node) => node.name === name && (socket.isTls ? node.host === tlsHost : hasPlainPort)),
  );
}

/** Returns undefined if the client could not follow to any of these members. */
function movingFrame(
  session: SessionView,
  members: readonly ShardNode[],
  { id, ownPorts }: Move,
  movesAll: boolean,
): Uint8Array | undefined {
  const { endpointType, db } = session.maintenance!;
  const { name } = session.library;
  // node-redis 6.4 takes over the socket of a temporary client, whose handshake never runs again: it can move once
  // more, but not reconnect. It also returns to the database of its options, and forgets a later SELECT.
  if (name.startsWith('node-redis') && (!movesAll || session.db !== db)) return undefined;
  // ioredis keeps a given address for good, in place of a name for all nodes.
  if (endpointType === 'none' || (name.startsWith('ioredis') && !movesAll))
    return pushFrame('MOVING', [id, MOVING_BLIND_SECONDS, null]);
  const reached = addressOf(session.socket.localAddr);
  // The client dialled a public address and arrived at a private one: the members' addresses are hidden from it,
  // unless they announce others.
  const isOutside = endpointType.startsWith('external') && PRIVATE_ADDRESS.test(reached.host);
  const ownPort = ownPorts.get(session.socket.localAddr) ?? reached.port;
  // Libraries split the address at each colon, which rules out IPv6. redis-py ignores the port, and keeps its own.
  const target = members.find(
    ({ host, port, isAnnounced }) =>
      (isAnnounced || !isOutside) && !host.includes(':') && port > 0 && (port === ownPort || !isRedisPy(session)),
  );
  return target && pushFrame('MOVING', [id, MOVING_SECONDS, `${target.host}:${target.port}`]);
}

/** Encodes numbers as integers, which go-redis demands. */
function pushFrame(kind: string, fields: readonly (number | string | null)[]): Uint8Array {
  const items = [kind, ...fields].map((item) =>
    item === null ? '_' : typeof item === 'number' ? `:${item}` : `$${Buffer.byteLength(item)}\r\n${item}`,
  );
  return Buffer.from(`>${items.length}\r\n${items.join('\r\n')}\r\n`);
}
