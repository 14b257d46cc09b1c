// Commands about snapshots. The snapshotter, a separate process, makes them. A node only requests them, receives
// reports, and learns from the log which one is published.
import { replyFields, replyOutcome, replyOutcomeLater } from '../common/reply-forms.ts';
import type { CommandContext } from '../context.ts';
import { noEvents } from '../effects/events.ts';
import { changesNoKey } from '../effects/propagation.ts';
import { Errors, wrongArity } from '../errors.ts';
import { family, type CommandSpec } from '../spec.ts';
import { publishArguments } from './publishing.ts';

export const saveInProgress = 'ERR Background save already in progress';

function save({ reply, server, session }: CommandContext): void {
  const { snapshots } = server;
  const refusal = snapshots.request();
  if (refusal !== undefined) return reply.error(refusal);
  replyOutcomeLater(session, (done) => snapshots.whenPublished(session.id, done));
}

function bgsave({ args, reply, server }: CommandContext): void {
  const schedule = args.count === 2 && args.is(1, 'SCHEDULE');
  if (args.count > 1 && !schedule) return reply.error(Errors.syntax);
  const refusal = server.snapshots.request();
  if (refusal !== undefined) return reply.error(refusal);
  reply.simple('Background saving started');
}

function bgrewriteaof({ reply, server }: CommandContext): void {
  const refusal = server.snapshots.request();
  if (refusal === undefined) reply.simple('Background append only file rewriting started');
  else if (refusal === saveInProgress) reply.simple('Background append only file rewriting scheduled');
  else reply.error(refusal);
}

function publish(context: CommandContext): void {
  const { args, reply } = context;
  const record = publishArguments(args, context.nowMs);
  if (typeof record === 'string') return reply.error(record);
  replyOutcome(reply, context.publishing.publish(record, context.entryIndex - 1));
}

function snapshots({ reply, server }: CommandContext): void {
  const { published, facts } = server.snapshots;
  reply.map(2);
  reply.bulkText('published');
  if (published === undefined) {
    reply.null();
  } else {
    replyFields(reply, [
      ['index', published.index],
      ['term', published.term],
      ['time-ms', published.timeMs],
      ['manifest', published.manifestKey],
      ['sha256', published.manifestSha256],
      ['digest', published.digest],
    ]);
  }
  reply.bulkText('snapshotter');
  replyFields(reply, facts);
}

function snapshotter({ args, reply, server, session }: CommandContext): void {
  const { bytes } = args;
  const orders = server.snapshots.report(
    Buffer.from(bytes.buffer, bytes.byteOffset + args.start(2), args.end(2) - args.start(2)).toString('utf8'),
    session.id,
  );
  if (orders === undefined) return reply.error('ERR the report is no JSON object with the state of a snapshotter');
  reply.bulkText(orders);
}

function logInSnapshotter({ args, reply, server, session }: CommandContext): void {
  if (args.count === 2) return reply.bulkText(server.accounts.challenge(session));
  if (args.count > 3) return reply.error(wrongArity('holdfast|snapshotterlogin'));
  replyOutcome(reply, server.accounts.logInSnapshotter(session, args.latin1(2)));
}

const command = family({ group: 'server' });

export const saveCommands: readonly CommandSpec[] = [
  command('save', {
    arity: 1,
    insideExec: 'refuse',
    flags: ['admin', 'noscript', 'no_async_loading', 'no_multi'],
    since: '1.0.0',
    summary: 'Asks for a snapshot and waits until it is published',
    complexity: 'O(N) where N is the total number of keys in all databases, in another process',
    outsideLog: { concerns: 'cluster', catchesUp: false },
    handler: save,
  }),
  command('bgsave', {
    usage: '[SCHEDULE]',
    arity: -1,
    flags: ['admin', 'noscript', 'no_async_loading'],
    since: '1.0.0',
    summary: 'Asks for a snapshot',
    outsideLog: { concerns: 'cluster', catchesUp: false },
    handler: bgsave,
  }),
  command('bgrewriteaof', {
    arity: 1,
    flags: ['admin', 'noscript', 'no_async_loading'],
    since: '1.0.0',
    summary: 'Asks for a snapshot, behind which the log is cut',
    outsideLog: { concerns: 'cluster', catchesUp: false },
    handler: bgrewriteaof,
  }),
  command('lastsave', {
    arity: 1,
    flags: ['loading', 'stale', 'fast'],
    categories: ['admin', 'dangerous'],
    since: '1.0.0',
    summary: 'When the newest snapshot was published',
    outsideLog: { concerns: 'cluster', catchesUp: false },
    handler: ({ reply, server }) => reply.integer(Math.floor(server.snapshots.lastSaveMs / 1000)),
  }),
];

export const snapshotSubcommands: readonly CommandSpec[] = [
  command('publish', {
    usage: 'index:int term:int manifest sha256 digest',
    arity: 7,
    insideExec: 'refuse',
    flags: ['write', 'admin', 'noscript', 'no_multi'],
    group: 'holdfast',
    since: '0.1.0',
    summary: 'Has the log record a snapshot that the snapshotter has verified',
    essential: true,
    validate: (args) => {
      const record = publishArguments(args, 0);
      return typeof record === 'string' ? record : undefined;
    },
    grows: 'never',
    propagates: changesNoKey,
    events: noEvents,
    handler: publish,
  }),
  command('snapshots', {
    arity: 2,
    insideExec: 'refuse',
    flags: ['admin', 'noscript', 'loading', 'stale', 'no_multi'],
    group: 'holdfast',
    since: '0.1.0',
    summary: 'Returns the published snapshot and the state of the snapshotter',
    outsideLog: { concerns: 'cluster', catchesUp: false },
    handler: snapshots,
  }),
  command('snapshotter', {
    usage: 'json',
    arity: 3,
    insideExec: 'refuse',
    flags: ['admin', 'noscript', 'loading', 'stale', 'no_multi', 'skip_slowlog'],
    group: 'holdfast',
    since: '0.1.0',
    summary: 'The snapshotter says how far it is, and hears what is asked of it',
    outsideLog: { concerns: 'cluster', catchesUp: false },
    handler: snapshotter,
  }),
  command('snapshotterlogin', {
    usage: '[proof]',
    arity: -2,
    insideExec: 'refuse',
    flags: ['noscript', 'loading', 'stale', 'fast', 'no_auth', 'no_multi', 'skip_monitor', 'skip_slowlog'],
    outsideLog: { concerns: 'connection', catchesUp: false },
    categories: ['connection'],
    group: 'holdfast',
    since: '0.14.0',
    summary: 'Logs in as a snapshotter',
    handler: logInSnapshotter,
  }),
];
