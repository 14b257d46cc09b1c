// Connects Pub/Sub and client-side caching to this server's connections.
import { TRACKING_TABLE_BYTES_MAX } from '../../base/limits.ts';
import type { ServerHost } from '../host.ts';
import type { SessionView } from '../sessions/session-view.ts';
import { AbsentMembers } from './absent-members.ts';
import type { Gaps } from './gaps.ts';
import { PubSub } from './pubsub.ts';
import { Tracking } from './tracking.ts';

type Host = Pick<
  ServerHost,
  | 'after'
  | 'clientMemory'
  | 'engine'
  | 'failed'
  | 'group'
  | 'log'
  | 'markDirty'
  | 'monotonicMs'
  | 'options'
  | 'profiles'
  | 'pubsub'
  | 'questions'
  | 'replicas'
  | 'servePeer'
  | 'sessions'
  | 'stats'
>;

/** Commands allowed to subscribers in RESP2, where other replies could be taken for messages. */
const WHILE_SUBSCRIBED: ReadonlySet<string> = new Set([
  'subscribe',
  'unsubscribe',
  'psubscribe',
  'punsubscribe',
  'ssubscribe',
  'sunsubscribe',
  'ping',
  'quit',
  'reset',
]);
/** Bytes behind unknown replies above which the output limit is checked at once. */
const HELD_BYTES_MAX = 1024 * 1024;

export function push(
  server: Pick<Host, 'clientMemory' | 'failed' | 'markDirty'>,
  session: SessionView,
  frame: Uint8Array,
): void {
  if (session.closing) return;
  try {
    session.order.push(frame);
    server.markDirty(session);
    server.clientMemory.grew(frame.length);
    if (session.order.readyBytes > HELD_BYTES_MAX) server.clientMemory.closesForOutput(session);
  } catch (thrown) {
    server.failed(session, thrown);
  }
}

export function makePubSub(server: Host, gaps: Gaps): PubSub<SessionView> {
  const nameOf = (node: number): string => server.group.member(node)?.name ?? String(node);
  return new PubSub<SessionView>({
    clock: server.options.clock,
    node: server.options.nodeId,
    questions: server.questions,
    absentMembers: new AbsentMembers(server, gaps),
    after: (delayMs, callback) => server.after(delayMs, callback),
    boot: () => server.engine.origin.boot,
    seenIndex: () => server.engine.machine.seenIndex,
    appliedIndex: () => server.engine.machine.appliedIndex,
    send: (to, payload) => server.engine.requests.toEngine(to, payload),
    push: (session, frame) => push(server, session, frame),
    refuse: (session, reason) => {
      server.log.warn(
        { client: session.socket.remoteAddr, id: session.clientId, reason },
        'closing a subscriber whose pattern takes too long',
      );
      session.close();
    },
    onPublication: (kind, channel, message) => {
      if (server.replicas.stream.size > 0) server.replicas.stream.publish(kind, channel, message);
    },
    hasReplicas: () => server.replicas.stream.size > 0,
    replyLater: (session, reply, commandBytes) => session.order.integerLater(reply, commandBytes),
    onGap: (node) => gaps.missed(`publications of ${node === undefined ? 'another shard' : nameOf(node)} were lost`),
    onSkipped: (node) => {
      server.stats.events.publishTimeouts++;
      server.log.warn({ member: nameOf(node) }, 'PUBLISH no longer waits for a slow member, until it has caught up');
    },
  });
}

/** Share of the node's memory that tracked keys may take. */
const TRACKING_SHARE = 1 / 16;

export function makeTracking(server: Host): Tracking<SessionView> {
  return new Tracking<SessionView>(
    {
      keyRightsOf: ({ account: { state } }) =>
        state.selectors.some(({ hasAllKeys }) => hasAllKeys) ? undefined : state,
      client: (id) => server.sessions.get(id),
      isSubscribed: (session) => server.pubsub.isSubscribed(session),
      push: (session, frame) => push(server, session, frame),
      keysMax: () => server.options.config.values['tracking-table-max-keys'],
    },
    Math.min(TRACKING_TABLE_BYTES_MAX, (server.options.machineBytes ?? Infinity) * TRACKING_SHARE),
  );
}

/** Returns why a subscriber may not send this command, if so. */
export function subscribedError(session: SessionView, name: string): string | undefined {
  if (session.protocol === 3 || WHILE_SUBSCRIBED.has(name)) return undefined;
  return `ERR Can't execute '${name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context`;
}
