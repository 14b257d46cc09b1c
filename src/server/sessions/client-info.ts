// Describes connections for CLIENT LIST and CLIENT INFO.
import type { ClientInfo, Tracked } from '../../commands/api.ts';
import type { ServerHost } from '../host.ts';
import type { SessionView } from './session-view.ts';

type Host = Pick<
  ServerHost,
  'blocked' | 'local' | 'monotonicMs' | 'pause' | 'pubsub' | 'replicas' | 'table' | 'tracking' | 'watching'
>;

type Keepers = Pick<ServerHost, 'pubsub' | 'replicas' | 'tracking'>;

/** Returns the memory of a connection: commands, unread replies, watched keys, subscriptions. */
export function memoryOf(session: SessionView, server: Keepers): number {
  const { input, unsentBytes, socket } = session;
  return input.memoryBytes + unsentBytes + socket.bufferedBytes + keptBytesOf(session, server);
}

/** Returns the part of a connection's memory that is neither input nor replies. */
export function keptBytesOf(session: SessionView, { pubsub, replicas, tracking }: Keepers): number {
  return (
    session.transaction.watchedBytes +
    pubsub.local.bytesOf(session) +
    tracking.bytesOf(session) +
    replicas.heldBytes(session)
  );
}

export function clientInfo(session: SessionView, server: Host): ClientInfo {
  const { transaction, decoder, socket, unsentBytes } = session;
  const nowMs = server.monotonicMs();
  const isRunning = server.local.runningSession === session;
  const unanswered = Math.max(session.order.pendingWrites, Number(server.blocked.has(session.id)));
  // The running command still counts as buffered, as in Redis.
  const runningBytes = isRunning ? decoder.commandEnd - decoder.commandStart : 0;
  const { pubsub } = server;
  const isSubscribed = pubsub.isSubscribed(session);
  const tracked = server.tracking.of(session);
  return {
    id: session.clientId,
    addr: socket.remoteAddr,
    laddr: socket.localAddr,
    fd: socket.fd,
    name: session.name,
    ageSeconds: Math.floor((nowMs - session.createdMs) / 1000),
    idleSeconds: Math.floor((nowMs - session.lastActiveMs) / 1000),
    flags: flagsOf(
      session,
      server.blocked.has(session.id) || server.pause.has(session.id),
      isSubscribed,
      server.watching.monitors.has(session) ? 'O' : server.replicas.has(session) ? 'S' : '',
      tracked,
    ),
    db: session.db,
    multi: transaction.active ? transaction.count : -1,
    watch: transaction.watchedCount,
    queryBufferBytes: decoder.bufferedBytes + runningBytes,
    queryBufferFreeBytes: Math.max(0, decoder.memoryBytes - decoder.bufferedBytes),
    argvBytes: 0,
    multiBytes: transaction.bytes,
    outputBufferBytes: unsentBytes,
    outputListLength: 0,
    outputListBytes: socket.bufferedBytes,
    totalBytes: memoryOf(session, server),
    lastCommand: session.lastSpec === undefined ? '' : server.table.fullName(session.lastSpec),
    user: session.account.name,
    library: session.library,
    capabilities: session.capabilities,
    protocol: session.protocol,
    type: server.replicas.has(session) ? 'replica' : isSubscribed ? 'pubsub' : 'normal',
    channels: pubsub.local.of(session, 'channel').size,
    patterns: pubsub.local.of(session, 'pattern').size,
    shardChannels: pubsub.local.of(session, 'shard').size,
    ioThread: socket.ioThread ?? 0,
    traffic: session.traffic,
    commandsDone: session.traffic.commands - unanswered - transaction.count - Number(isRunning),
    redirect: tracked?.redirect ?? -1,
  };
}

function flagsOf(
  session: SessionView,
  isBlocked: boolean,
  isSubscribed: boolean,
  role: 'O' | 'S' | '',
  tracked: Tracked | undefined,
): string {
  let flags: string = role;
  if (isSubscribed) flags += 'P';
  if (session.transaction.active || session.inExec) flags += 'x';
  if (isBlocked) flags += 'b';
  if (tracked !== undefined) flags += `t${tracked.isBroken ? 'R' : ''}${tracked.isBroadcast ? 'B' : ''}`;
  if (session.closingWhenAnswered) flags += 'c';
  if (session.readonly) flags += 'r';
  if (session.socket.isUnix) flags += 'U';
  if (session.noEvict) flags += 'e';
  if (session.noTouch) flags += 'T';
  return flags === '' ? 'N' : flags;
}
