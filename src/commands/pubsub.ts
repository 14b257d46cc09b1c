// Publish and subscribe. Subscriptions belong to the node (PubSubApi), not to the machine's state.
//
// PUBLISH outside a transaction bypasses the log, but follows the earlier writes of its connection. In a transaction it
// is a write: each node tells its own subscribers when it applies it.
import type { Reply } from '../resp/reply.ts';
import { replyHelp, replyUnknownSubcommand, replyWrongForm } from './connection.ts';
import type { CommandContext } from './context.ts';
import type { PublicationKind, SubscriptionKind, SubscriptionQuery } from './api.ts';
import { replyLatin1 } from './reply-forms.ts';
import type { CommandFlag, CommandSpec } from './spec.ts';
import { ALL_KEYS, NO_KEYS, ONE_KEY } from './spec.ts';

const HELP = [
  'CHANNELS [<pattern>]',
  '    The channels of all nodes that somebody listens to.',
  'NUMPAT',
  '    How many patterns all clients listen to.',
  'NUMSUB [<channel> ...]',
  '    How many clients listen to each of these channels, patterns aside.',
  'SHARDCHANNELS [<pattern>]',
  '    As CHANNELS, for SSUBSCRIBE.',
  'SHARDNUMSUB [<shardchannel> ...]',
  '    As NUMSUB, for SSUBSCRIBE.',
];

/** Prefixes of confirmations: "psubscribe". */
const prefixOf = { channel: '', pattern: 'p', shard: 's' } as const satisfies Record<SubscriptionKind, string>;

/** Inside EXEC confirmations are elements of its reply. */
const confirmations = ({ session, reply }: CommandContext): Reply => (session.inExec ? reply : session.unsilencedReply);

const subscribeTo =
  (kind: SubscriptionKind) =>
  (context: CommandContext): void => {
    const { args, server, session } = context;
    const reply = confirmations(context);
    for (let i = 1; i < args.count; i++) {
      const count = server.pubsub.subscribe(session, kind, args.latin1(i));
      reply.push(3);
      reply.bulkText(`${prefixOf[kind]}subscribe`);
      reply.bulk(args.bytes, args.start(i), args.end(i));
      reply.integer(count);
    }
  };

const unsubscribeFrom =
  (kind: SubscriptionKind) =>
  (context: CommandContext): void => {
    const { args, server, session } = context;
    const reply = confirmations(context);
    const names: (string | undefined)[] = args.count === 1 ? [...server.pubsub.subscriptions(session, kind)] : [];
    for (let i = 1; i < args.count; i++) names.push(args.latin1(i));
    if (names.length === 0) names.push(undefined);
    for (const name of names) {
      const count = server.pubsub.unsubscribe(session, kind, name ?? '');
      reply.push(3);
      reply.bulkText(`${prefixOf[kind]}unsubscribe`);
      if (name === undefined) reply.null();
      else replyLatin1(reply, name);
      reply.integer(count);
    }
  };

/** Asks all nodes. Inside EXEC, which must reply at once, only this one. */
function ask(
  { server, session, reply }: CommandContext,
  wanted: SubscriptionQuery,
  write: (reply: Reply, counts: ReadonlyMap<string, number>) => void,
): void {
  if (session.inExec) return write(reply, server.pubsub.count(wanted));
  server.defer(session, (finish) => {
    server.pubsub.countAll(wanted, (counts) => {
      write(server.deferredReply(session), counts);
      finish();
    });
  });
}

const activeChannels =
  (kind: SubscriptionKind) =>
  (context: CommandContext): void => {
    const { args } = context;
    if (args.count > 3) return replyWrongForm(context);
    ask(context, { kind, glob: args.count === 3 ? args.latin1(2) : '*' }, (reply, counts) => {
      reply.array(counts.size);
      for (const name of counts.keys()) replyLatin1(reply, name);
    });
  };

const subscriberCounts =
  (kind: SubscriptionKind) =>
  (context: CommandContext): void => {
    const { args } = context;
    const names: string[] = [];
    for (let i = 2; i < args.count; i++) names.push(args.latin1(i));
    ask(context, { kind, names }, (reply, counts) => {
      reply.array(2 * names.length);
      for (const name of names) {
        replyLatin1(reply, name);
        reply.integer(counts.get(name) ?? 0);
      }
    });
  };

function patternCount(context: CommandContext): void {
  ask(context, { kind: 'pattern' }, (reply, counts) => reply.integer(counts.size));
}

const publishNow =
  (kind: PublicationKind) =>
  ({ args, reply, server }: CommandContext): void => {
    reply.integer(server.pubsub.publish(kind, args.copy(1), args.copy(2)));
  };

const publishInApply =
  (kind: PublicationKind) =>
  (context: CommandContext): void => {
    const { args } = context;
    context.reply.integer(context.publish(kind, args.copy(1), args.copy(2)));
  };

const listening: readonly CommandFlag[] = ['pubsub', 'noscript', 'loading', 'stale'];
const common = {
  class: 'session',
  insideExec: 'queue',
  flags: listening,
  keys: NO_KEYS,
  categories: ['pubsub'],
  group: 'pubsub',
} as const;
const shardKeys = { keys: ALL_KEYS, keyFlags: ['not_key'] } as const;

const publish = {
  ...common,
  name: 'publish',
  arity: 3,
  flags: ['pubsub', 'loading', 'stale', 'fast', 'may_replicate'],
  since: '2.0.0',
  summary: 'Tells the subscribers of a channel on all nodes',
  complexity:
    'O(N+M) where N is the number of clients subscribed to the receiving channel and M is the total number of subscribed patterns (by any client).',
  handler: publishNow('channel'),
  inTurn: true,
} as const satisfies CommandSpec;

const shardPublish = {
  ...publish,
  name: 'spublish',
  keys: ONE_KEY,
  keyFlags: ['not_key'],
  since: '7.0.0',
  summary: 'Tells the subscribers of a shard channel on all nodes',
  complexity: 'O(N) where N is the number of clients subscribed to the receiving shard channel.',
  handler: publishNow('shard'),
} as const satisfies CommandSpec;

const asking = { ...common, flags: ['pubsub', 'loading', 'stale'] } as const;

export const pubsubCommands = [
  {
    ...common,
    name: 'subscribe',
    arity: -2,
    since: '2.0.0',
    summary: 'Listens to channels',
    complexity: 'O(N) where N is the number of channels to subscribe to.',
    handler: subscribeTo('channel'),
  },
  {
    ...common,
    name: 'unsubscribe',
    arity: -1,
    since: '2.0.0',
    summary: 'Ends listening to channels, or to all of them',
    complexity: 'O(N) where N is the number of clients already subscribed to a channel.',
    handler: unsubscribeFrom('channel'),
  },
  {
    ...common,
    name: 'psubscribe',
    arity: -2,
    since: '2.0.0',
    summary: 'Listens to all channels that match patterns',
    complexity: 'O(N) where N is the number of patterns the client is already subscribed to.',
    handler: subscribeTo('pattern'),
  },
  {
    ...common,
    name: 'punsubscribe',
    arity: -1,
    since: '2.0.0',
    summary: 'Ends listening to patterns, or to all of them',
    complexity:
      'O(N+M) where N is the number of patterns the client is already subscribed and M is the number of total patterns subscribed in the system (by any client).',
    handler: unsubscribeFrom('pattern'),
  },
  {
    ...common,
    ...shardKeys,
    name: 'ssubscribe',
    arity: -2,
    since: '7.0.0',
    summary: 'Listens to shard channels',
    complexity: 'O(N) where N is the number of shard channels to subscribe to.',
    handler: subscribeTo('shard'),
  },
  {
    ...common,
    ...shardKeys,
    name: 'sunsubscribe',
    arity: -1,
    since: '7.0.0',
    summary: 'Ends listening to shard channels, or to all of them',
    complexity: 'O(N) where N is the number of clients already subscribed to a channel.',
    handler: unsubscribeFrom('shard'),
  },
  { ...publish, class: 'write', alone: publish, machineVersion: 3, handler: publishInApply('channel') },
  { ...shardPublish, class: 'write', alone: shardPublish, machineVersion: 3, handler: publishInApply('shard') },
  {
    ...common,
    name: 'pubsub',
    arity: -2,
    flags: [],
    categories: [],
    since: '2.8.0',
    summary: 'What is known about subscriptions',
    complexity: 'Depends on subcommand.',
    handler: replyUnknownSubcommand,
    subcommands: [
      {
        ...asking,
        name: 'channels',
        arity: -2,
        since: '2.8.0',
        summary: 'Lists the channels that somebody listens to',
        complexity:
          'O(N) where N is the number of active channels, and assuming constant time pattern matching (relatively short channels and patterns)',
        handler: activeChannels('channel'),
      },
      {
        ...asking,
        name: 'numpat',
        arity: 2,
        since: '2.8.0',
        summary: 'Counts the patterns that clients listen to',
        complexity: 'O(1)',
        handler: patternCount,
      },
      {
        ...asking,
        name: 'numsub',
        arity: -2,
        since: '2.8.0',
        summary: 'Counts the clients that listen to channels',
        complexity: 'O(N) for the NUMSUB subcommand, where N is the number of requested channels',
        handler: subscriberCounts('channel'),
      },
      {
        ...asking,
        name: 'shardchannels',
        arity: -2,
        since: '7.0.0',
        summary: 'Lists the shard channels that somebody listens to',
        complexity:
          'O(N) where N is the number of active shard channels, and assuming constant time pattern matching (relatively short shard channels).',
        handler: activeChannels('shard'),
      },
      {
        ...asking,
        name: 'shardnumsub',
        arity: -2,
        since: '7.0.0',
        summary: 'Counts the clients that listen to shard channels',
        complexity: 'O(N) for the SHARDNUMSUB subcommand, where N is the number of requested shard channels',
        handler: subscriberCounts('shard'),
      },
      {
        ...common,
        name: 'help',
        arity: 2,
        flags: ['loading', 'stale'],
        categories: [],
        since: '6.2.0',
        summary: 'Says what PUBSUB can do',
        complexity: 'O(1)',
        handler: ({ reply }) => replyHelp(reply, 'pubsub', HELP),
      },
    ],
  },
] as const satisfies readonly CommandSpec[];
