// Commands about the node itself. To Redis's clients the leader is the master, other members are replicas, and log
// indexes are offsets. But every node accepts writes, and REPLICAOF changes nothing.
import type { Args } from '../../resp/args.ts';
import type { Reply } from '../../resp/reply.ts';
import type { RaftStatus, SessionApi } from '../api.ts';
import { integerOrReply } from '../connection/commands.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import { replyTime } from '../record-clock.ts';
import { family, type CommandSpec } from '../spec.ts';

function info({ args, reply, server, session }: CommandContext): void {
  const sections: string[] = [];
  for (let i = 1; i < args.count; i++) sections.push(args.latin1(i).toLowerCase());
  // Libraries ask for this section alone; pages and monitors that ask for several don't choose where to write.
  if (sections.length === 1 && sections[0] === 'replication') server.roles.roleFor(session);
  reply.verbatim(server.info(session, sections.length === 0 ? ['default'] : sections), 'txt');
}

/** Health checks ask for the default sections, or for all, and must be answered at once. */
function namesKeyspace(args: Args): boolean {
  for (let i = 1; i < args.count; i++) if (args.is(i, 'KEYSPACE')) return true;
  return false;
}

/**
 * Returns the leader's address for ROLE and INFO replication; '' and 0 if no other member leads. A leader calls itself
 * a replica while it cannot serve.
 */
export const masterOf = ({ leaderName, members, nodeName }: RaftStatus): { host: string; port: number } =>
  members.find(({ name }) => name === leaderName && name !== nodeName)?.shown ?? { host: '', port: 0 };

/** Converts a member's log index to a replication offset. */
export const offsetOf = ({ lastIndex, offset }: Pick<RaftStatus, 'lastIndex' | 'offset'>, matchIndex: number): number =>
  Math.max(0, offset - lastIndex + Math.max(0, matchIndex));

function role({ reply, server, session }: CommandContext): void {
  if (server.roles.modeOf(session) === 'sentinel') {
    reply.array(2);
    reply.bulkText('sentinel');
    reply.array(1);
    reply.bulkText(server.topology.masterName);
    return;
  }
  const raft = server.group.status();
  if (!server.roles.roleFor(session)) {
    const leader = masterOf(raft);
    reply.array(5);
    reply.bulkText('slave');
    reply.bulkText(leader.host);
    reply.integer(leader.port);
    reply.bulkText(raft.leaderName === '' || raft.role === 'leader' ? 'connect' : 'connected');
    reply.integer(raft.appliedIndex);
    return;
  }
  const replicas =
    raft.role !== 'leader'
      ? []
      : raft.members.filter(
          ({ name, connected, hasData, isOut }) => name !== raft.nodeName && connected && hasData && isOut !== true,
        );
  reply.array(3);
  reply.bulkText('master');
  reply.integer(raft.offset);
  reply.array(replicas.length);
  for (const replica of replicas) {
    reply.array(3);
    reply.bulkText(replica.shown.host);
    reply.bulkInteger(replica.shown.port);
    reply.bulkInteger(offsetOf(raft, replica.matchIndex));
  }
}

function time(context: CommandContext): void {
  replyTime(context.reply, context.clock.nowUs(context));
}

function shutdown({ args, reply, server, session }: CommandContext): void {
  let abort = false;
  let save = false;
  let noSave = false;
  let options = 0;
  for (let i = 1; i < args.count; i++) {
    if (args.is(i, 'ABORT')) {
      abort = true;
      continue;
    }
    if (args.is(i, 'NOSAVE')) noSave = true;
    else if (args.is(i, 'SAVE')) save = true;
    else if (!args.is(i, 'NOW') && !args.is(i, 'FORCE')) return reply.error(Errors.syntax);
    options++;
  }
  if ((abort && options > 0) || (save && noSave)) return reply.error(Errors.syntax);
  if (abort) {
    if (server.shutdown.abort()) reply.ok();
    else reply.error('ERR No shutdown in progress.');
    return;
  }
  // SAVE and NOSAVE make no difference, since acknowledged writes are on disk. As in Redis the only reply is the closed
  // connection.
  session.defer((finish) => {
    server.shutdown.request(() => {
      session.deferredReply.error('ERR Errors trying to SHUTDOWN. Check logs.');
      finish();
    });
  });
}

/**
 * Counts the other voters that have everything up to `index`, which is applied here, on disk. Every node knows that a
 * majority has it; only the leader knows of more. `mayRise`: a connected voter is still behind. Learners and leaving
 * members do not count, since they can't become leader. A witness counts: it can pass the write on.
 */
export function acknowledged(
  { members, nodeName, role: ownRole }: RaftStatus,
  index: number,
): { readonly count: number; readonly mayRise: boolean } {
  const voters = members.filter(({ role }) => role === 'voter');
  const others = voters.filter(({ name }) => name !== nodeName);
  const known = others.filter(({ matchIndex }) => matchIndex >= 0 && matchIndex >= index).length;
  return {
    count: Math.max(known, Math.min(others.length, Math.floor(voters.length / 2))),
    mayRise: ownRole === 'leader' && others.some(({ connected, matchIndex }) => connected && matchIndex < index),
  };
}

function waitReplicas(context: CommandContext): void {
  const { reply, server } = context;
  const session: SessionApi = context.session;
  const replicas = integerOrReply(context, 1);
  if (replicas === undefined) return;
  const timeoutMs = integerOrReply(context, 2, 'ERR timeout is not an integer or out of range');
  if (timeoutMs === undefined) return;
  if (timeoutMs < 0n) return reply.error('ERR timeout is negative');
  const status = server.group.status();
  const { count: now } = acknowledged(status, session.lastIndex);
  if (BigInt(now) >= replicas || session.inExec || status.role !== 'leader') return reply.integer(now);
  session.defer((finish) => {
    server.group.wait(session, Number(replicas), Number(timeoutMs), (count) => {
      session.deferredReply.integer(count);
      finish();
    });
  });
}

/** Returns whether this node has synced the log up to `index`, which is applied here. */
export function isOnOwnDisk({ members, syncedIndex }: RaftStatus, index: number): boolean {
  // One or two voters commit nothing without this node, so no status from consensus is needed.
  return syncedIndex >= index || (members.length <= 2 && members.every(({ role }) => role === 'voter'));
}

interface SyncWanted {
  readonly needsOwnDisk: boolean;
  readonly replicas: number;
  readonly timeoutMs: number;
}

const INT64_MAX = 2n ** 63n - 1n;

function waitTimeoutAt(args: Args, i: number, nowMs: number): number | string {
  const timeoutMs = args.integer64(i);
  if (timeoutMs === undefined) return 'ERR timeout is not an integer or out of range';
  if (timeoutMs < 0n) return 'ERR timeout is negative';
  return timeoutMs > INT64_MAX - BigInt(Math.floor(nowMs)) ? 'ERR timeout is out of range' : Number(timeoutMs);
}

function parseWaitAof(args: Args, nowMs: number): SyncWanted | string {
  const [local, replicas] = [1, 2].map((i) => args.integer64(i));
  if (local === undefined) return Errors.notInteger;
  if (local !== 0n && local !== 1n) return 'ERR value is out of range, value must between 0 and 1';
  if (replicas === undefined || replicas < 0n) return 'ERR value is out of range, must be positive';
  const timeoutMs = waitTimeoutAt(args, 3, nowMs);
  if (typeof timeoutMs === 'string') return timeoutMs;
  return { needsOwnDisk: local === 1n, replicas: Number(replicas), timeoutMs };
}

function replySynced(reply: Reply, isLocal: boolean, replicas: number): void {
  reply.array(2);
  reply.integer(Number(isLocal));
  reply.integer(replicas);
}

/** Counts other members as WAIT does, since a member acknowledges only what it has synced. */
function waitAof({ args, reply, server, session }: CommandContext): void {
  const wanted = parseWaitAof(args, server.wallMs());
  if (typeof wanted === 'string') return reply.error(wanted);
  const index = session.lastIndex;
  const status = server.group.status();
  const { count } = acknowledged(status, index);
  const isLocal = isOnOwnDisk(status, index);
  if (session.inExec || (isLocal && count >= wanted.replicas)) return replySynced(reply, isLocal, count);
  session.defer((finish) => {
    const done = (replicas: number): void => {
      replySynced(session.deferredReply, isOnOwnDisk(server.group.status(), index), replicas);
      finish();
    };
    server.group.wait(session, wanted.replicas, wanted.timeoutMs, done, wanted.needsOwnDisk);
  });
}

/** Claims no disk, as Redis does after a script's write: every node runs the script and must get the same reply. */
export function waitAofInScript({ args, nowMs, reply }: CommandContext): void {
  const wanted = parseWaitAof(args, nowMs);
  if (typeof wanted === 'string') reply.error(wanted);
  else replySynced(reply, false, 0);
}

/** Counts no member, since every node must get the same reply. */
export function waitInScript({ args, nowMs, reply }: CommandContext): void {
  if (args.integer64(1) === undefined) return reply.error(Errors.notInteger);
  const timeoutMs = waitTimeoutAt(args, 2, nowMs);
  if (typeof timeoutMs === 'string') reply.error(timeoutMs);
  else reply.integer(0);
}

function replicaOf({ args, reply }: CommandContext): void {
  // Every member accepts writes already.
  if (args.is(1, 'NO') && args.is(2, 'ONE')) return reply.ok();
  reply.error(
    'ERR REPLICAOF is not used by Holdfast: its nodes replicate through Raft, and the members of a cluster are set by the directive peers',
  );
}

const command = family({ group: 'server' });

export const serverAdminCommands: readonly CommandSpec[] = [
  command('info', {
    usage: '[section...]',
    arity: -1,
    flags: ['loading', 'stale'],
    categories: ['dangerous'],
    since: '1.0.0',
    summary: 'The state and the counters of this node',
    outsideLog: { concerns: 'node', catchesUp: namesKeyspace },
    inTurn: true,
    handler: info,
  }),
  command('role', {
    arity: 1,
    flags: ['noscript', 'loading', 'stale', 'fast'],
    categories: ['admin', 'dangerous'],
    since: '2.8.12',
    summary: 'Whether this node leads, and who follows or leads it',
    outsideLog: { concerns: 'node', catchesUp: false },
    handler: role,
  }),
  command('time', {
    arity: 1,
    flags: ['loading', 'stale', 'fast'],
    since: '2.6.0',
    summary: 'The current time, in seconds and microseconds',
    outsideLog: { concerns: 'cluster', catchesUp: false },
    inTurn: true,
    handler: time,
  }),
  command('shutdown', {
    usage: '[NOSAVE|SAVE] [NOW] [FORCE] [ABORT]',
    arity: -1,
    insideExec: 'refuse',
    flags: ['admin', 'noscript', 'loading', 'stale', 'no_multi', 'allow_busy'],
    since: '1.0.0',
    summary: 'Hands the leadership over and stops this node',
    outsideLog: { concerns: 'node', catchesUp: false },
    handler: shutdown,
  }),
  command('wait', {
    usage: 'numreplicas:int timeout:int',
    arity: 3,
    flags: ['noscript'],
    categories: ['connection'],
    group: 'generic',
    since: '3.0.0',
    summary: "How many other voting members have this connection's writes on disk",
    outsideLog: { concerns: 'node', catchesUp: false },
    handler: waitReplicas,
  }),
  command('waitaof', {
    usage: 'numlocal:int numreplicas:int timeout:int',
    arity: 4,
    flags: ['blocking'],
    categories: ['connection'],
    group: 'generic',
    since: '7.2.0',
    summary: "Returns whether this node, and how many other voting members, have synced this connection's writes",
    outsideLog: { concerns: 'node', catchesUp: false },
    handler: waitAof,
  }),
  command('replicaof', {
    usage: '(host port:int|NO ONE)',
    arity: 3,
    flags: ['admin', 'noscript', 'stale', 'no_async_loading'],
    since: '5.0.0',
    summary: 'NO ONE is OK; anything else is an error, for Holdfast replicates through Raft',
    outsideLog: { concerns: 'node', catchesUp: false },
    handler: replicaOf,
  }),
  command('slaveof', {
    usage: '(host port:int|NO ONE)',
    arity: 3,
    flags: ['admin', 'noscript', 'stale', 'no_async_loading'],
    since: '1.0.0',
    summary: 'NO ONE is OK; anything else is an error, for Holdfast replicates through Raft',
    outsideLog: { concerns: 'node', catchesUp: false },
    handler: replicaOf,
  }),
];
