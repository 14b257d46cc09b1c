// Publish and subscribe. Subscriptions belong to the node (PubSubApi), not to the machine's state.
//
// PUBLISH outside a transaction bypasses the log, but follows the earlier writes of its connection. In a transaction it
// is a write: each node notifies its own subscribers when it applies it.
import type { Args } from '../../resp/args.ts';
import type { Reply } from '../../resp/reply.ts';
import type {
  CountsOrError,
  PublicationKind,
  SubscriptionCounts,
  SubscriptionKind,
  SubscriptionQuery,
} from '../api.ts';
import { replyLatin1 } from '../common/reply-forms.ts';
import type { CommandContext } from '../context.ts';
import { noEvents } from '../effects/events.ts';
import { changesNoKey } from '../effects/propagation.ts';
import { ALL_KEYS, family, ONE_KEY, type CommandFlag, type CommandSpec } from '../spec.ts';
import { replyHelp, replyUnknownSubcommand, replyWrongForm } from './commands.ts';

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

/** Replies with the sum of all nodes' counts. */
function replyCounts(
  { server, session, reply }: CommandContext,
  wanted: SubscriptionQuery,
  write: (reply: Reply, counts: SubscriptionCounts) => void,
): void {
  const finishWith = (to: Reply, others: CountsOrError | undefined): void => {
    // A count that is too low could give a lock to a second holder.
    if (typeof others === 'string') return to.error(others);
    const counts = new Map(server.pubsub.count(wanted));
    for (const [name, count] of others ?? []) counts.set(name, (counts.get(name) ?? 0) + count);
    write(to, counts);
  };
  if (session.inExec) return finishWith(reply, session.countedByOthers(wanted));
  session.defer((finish) => {
    server.pubsub.countOthers(wanted, (others) => {
      finishWith(session.deferredReply, others);
      finish();
    });
  });
}

type Counting = Pick<CommandSpec, 'asksNodes' | 'handler'>;

function activeChannels(kind: SubscriptionKind): Counting {
  const asksNodes = (args: Args): SubscriptionQuery => ({ kind, glob: args.count === 3 ? args.latin1(2) : '*' });
  const handler = (context: CommandContext): void => {
    if (context.args.count > 3) return replyWrongForm(context);
    replyCounts(context, asksNodes(context.args), (reply, counts) => {
      reply.array(counts.size);
      for (const name of counts.keys()) replyLatin1(reply, name);
    });
  };
  return { asksNodes, handler };
}

function subscriberCounts(kind: SubscriptionKind): Counting {
  const asksNodes = (args: Args): SubscriptionQuery & { names: string[] } => ({
    kind,
    names: Array.from({ length: args.count - 2 }, (_, i) => args.latin1(2 + i)),
  });
  const handler = (context: CommandContext): void => {
    const wanted = asksNodes(context.args);
    replyCounts(context, wanted, (reply, counts) => {
      reply.array(2 * wanted.names.length);
      for (const name of wanted.names) {
        replyLatin1(reply, name);
        reply.integer(counts.get(name) ?? 0);
      }
    });
  };
  return { asksNodes, handler };
}

const ALL_PATTERNS: SubscriptionQuery = { kind: 'pattern' };

const patternCount: Counting = {
  asksNodes: () => ALL_PATTERNS,
  handler: (context) => replyCounts(context, ALL_PATTERNS, (reply, counts) => reply.integer(counts.size)),
};

const publishNow =
  (kind: PublicationKind) =>
  ({ args, reply, server, session }: CommandContext): void => {
    const [channel, message] = [args.copy(1), args.copy(2)];
    if (kind === 'channel') server.published(channel, message);
    server.pubsub.publishAndReply(session, reply, kind, channel, message);
  };

const publishInApply =
  (kind: PublicationKind) =>
  ({ args, listener, old, reply }: CommandContext): void => {
    listener?.publish(kind, args.copy(1), args.copy(2));
    // Apply can't know the subscribers of all nodes, and libraries that are told 0 publish no more.
    reply.integer(old.publishRepliesZero ? 0 : 1);
  };

const listening: readonly CommandFlag[] = ['pubsub', 'noscript', 'loading', 'stale'];

const command = family({ group: 'pubsub', categories: ['pubsub'] });

const publish = command('publish', {
  usage: 'channel message',
  arity: 3,
  flags: ['pubsub', 'loading', 'stale', 'fast', 'may_replicate'],
  since: '2.0.0',
  summary: 'Tells the subscribers of a channel on all nodes',
  complexity:
    'O(N+M) where N is the number of clients subscribed to the receiving channel and M is the total number of subscribed patterns (by any client).',
  inTurn: true,
  outsideLog: { concerns: 'cluster', catchesUp: true },
  handler: publishNow('channel'),
});

const shardPublish = command('spublish', {
  usage: 'shardchannel message',
  arity: 3,
  flags: ['pubsub', 'loading', 'stale', 'fast', 'may_replicate'],
  keys: ONE_KEY,
  keyFlags: ['not_key'],
  since: '7.0.0',
  summary: 'Tells the subscribers of a shard channel on all nodes',
  complexity: 'O(N) where N is the number of clients subscribed to the receiving shard channel.',
  inTurn: true,
  outsideLog: { concerns: 'cluster', catchesUp: true },
  handler: publishNow('shard'),
});

export const pubsubCommands: readonly CommandSpec[] = [
  command('subscribe', {
    usage: 'channel...',
    arity: -2,
    flags: listening,
    since: '2.0.0',
    summary: 'Listens to channels',
    complexity: 'O(N) where N is the number of channels to subscribe to.',
    outsideLog: { concerns: 'connection', catchesUp: false, listens: () => true },
    handler: subscribeTo('channel'),
  }),
  command('unsubscribe', {
    usage: '[channel...]',
    arity: -1,
    flags: listening,
    since: '2.0.0',
    summary: 'Ends listening to channels, or to all of them',
    complexity: 'O(N) where N is the number of clients already subscribed to a channel.',
    outsideLog: { concerns: 'connection', catchesUp: true },
    handler: unsubscribeFrom('channel'),
  }),
  command('psubscribe', {
    usage: 'pattern...',
    arity: -2,
    flags: listening,
    since: '2.0.0',
    summary: 'Listens to all channels that match patterns',
    complexity: 'O(N) where N is the number of patterns the client is already subscribed to.',
    outsideLog: { concerns: 'connection', catchesUp: false, listens: () => true },
    handler: subscribeTo('pattern'),
  }),
  command('punsubscribe', {
    usage: '[pattern...]',
    arity: -1,
    flags: listening,
    since: '2.0.0',
    summary: 'Ends listening to patterns, or to all of them',
    complexity:
      'O(N+M) where N is the number of patterns the client is already subscribed and M is the number of total patterns subscribed in the system (by any client).',
    outsideLog: { concerns: 'connection', catchesUp: true },
    handler: unsubscribeFrom('pattern'),
  }),
  command('ssubscribe', {
    usage: 'shardchannel...',
    arity: -2,
    flags: listening,
    keys: ALL_KEYS,
    keyFlags: ['not_key'],
    since: '7.0.0',
    summary: 'Listens to shard channels',
    complexity: 'O(N) where N is the number of shard channels to subscribe to.',
    outsideLog: { concerns: 'connection', catchesUp: false, listens: () => true },
    handler: subscribeTo('shard'),
  }),
  command('sunsubscribe', {
    usage: '[shardchannel...]',
    arity: -1,
    flags: listening,
    keys: ALL_KEYS,
    keyFlags: ['not_key'],
    since: '7.0.0',
    summary: 'Ends listening to shard channels, or to all of them',
    complexity: 'O(N) where N is the number of clients already subscribed to a channel.',
    outsideLog: { concerns: 'connection', catchesUp: true },
    handler: unsubscribeFrom('shard'),
  }),
  command('publish', {
    usage: 'channel message',
    arity: 3,
    class: 'write',
    flags: ['pubsub', 'loading', 'stale', 'fast', 'may_replicate'],
    since: '2.0.0',
    summary: 'Tells the subscribers of a channel on all nodes',
    complexity:
      'O(N+M) where N is the number of clients subscribed to the receiving channel and M is the total number of subscribed patterns (by any client).',
    inTurn: true,
    alone: publish,
    grows: 'never',
    propagates: changesNoKey,
    events: noEvents,
    handler: publishInApply('channel'),
  }),
  command('spublish', {
    usage: 'shardchannel message',
    arity: 3,
    class: 'write',
    flags: ['pubsub', 'loading', 'stale', 'fast', 'may_replicate'],
    keys: ONE_KEY,
    keyFlags: ['not_key'],
    since: '7.0.0',
    summary: 'Tells the subscribers of a shard channel on all nodes',
    complexity: 'O(N) where N is the number of clients subscribed to the receiving shard channel.',
    inTurn: true,
    alone: shardPublish,
    grows: 'never',
    propagates: changesNoKey,
    events: noEvents,
    handler: publishInApply('shard'),
  }),
  command('pubsub', {
    arity: -2,
    categories: [],
    since: '2.8.0',
    summary: 'What is known about subscriptions',
    complexity: 'Depends on subcommand.',
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: replyUnknownSubcommand,
    subcommands: [
      command('channels', {
        usage: '[pattern]',
        arity: -2,
        flags: ['pubsub', 'loading', 'stale'],
        since: '2.8.0',
        summary: 'Lists the channels that somebody listens to',
        complexity:
          'O(N) where N is the number of active channels, and assuming constant time pattern matching (relatively short channels and patterns)',
        outsideLog: { concerns: 'cluster', catchesUp: false },
        ...activeChannels('channel'),
      }),
      command('numpat', {
        arity: 2,
        flags: ['pubsub', 'loading', 'stale'],
        since: '2.8.0',
        summary: 'Counts the patterns that clients listen to',
        outsideLog: { concerns: 'cluster', catchesUp: false },
        ...patternCount,
      }),
      command('numsub', {
        usage: '[channel...]',
        arity: -2,
        flags: ['pubsub', 'loading', 'stale'],
        since: '2.8.0',
        summary: 'Counts the clients that listen to channels',
        complexity: 'O(N) for the NUMSUB subcommand, where N is the number of requested channels',
        outsideLog: { concerns: 'cluster', catchesUp: false },
        ...subscriberCounts('channel'),
      }),
      command('shardchannels', {
        usage: '[pattern]',
        arity: -2,
        flags: ['pubsub', 'loading', 'stale'],
        since: '7.0.0',
        summary: 'Lists the shard channels that somebody listens to',
        complexity:
          'O(N) where N is the number of active shard channels, and assuming constant time pattern matching (relatively short shard channels).',
        outsideLog: { concerns: 'cluster', catchesUp: false },
        ...activeChannels('shard'),
      }),
      command('shardnumsub', {
        usage: '[shardchannel...]',
        arity: -2,
        flags: ['pubsub', 'loading', 'stale'],
        since: '7.0.0',
        summary: 'Counts the clients that listen to shard channels',
        complexity: 'O(N) for the SHARDNUMSUB subcommand, where N is the number of requested shard channels',
        outsideLog: { concerns: 'cluster', catchesUp: false },
        ...subscriberCounts('shard'),
      }),
      command('help', {
        arity: 2,
        flags: ['loading', 'stale'],
        categories: [],
        since: '6.2.0',
        summary: 'Says what PUBSUB can do',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: ({ reply }) => replyHelp(reply, 'pubsub', HELP),
      }),
    ],
  }),
];
