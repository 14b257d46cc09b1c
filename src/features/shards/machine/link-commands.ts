// HOLDFAST SHARDS for operators; SHARDLOGIN and SHARDASK, by which the nodes of different shards talk.
import type { ServerApi } from '../../../commands/api.ts';
import type { CommandContext } from '../../../commands/context.ts';
import { Errors, wrongArity } from '../../../commands/errors.ts';
import { family, type CommandSpec, type Handler } from '../../../commands/spec.ts';
import { SHARDS_API, type ShardsApi, type TextOrError } from './api.ts';
import { takeSubcommand } from './common-items.ts';

export const SHARDS_HELP = [
  'SHARDASK <topic> [<arg> ...]',
  '    A question from another shard (for nodes).',
  'SHARDLOGIN [<nonce> <proof>]',
  '    Log in as another shard, by the cluster-secret (for nodes).',
  'SHARDMARK HOLD | RELEASE',
  '    Log a mark and hold back later writes, then let them go (for holdfast shards backup).',
  'SHARDS',
  '    What each shard says of itself, as JSON; this one first.',
  'SHARDTAKE <kind> <name> <replaced time> <time> [<text>]',
  "    Take another shard's version of a user, a library or a setting (for leaders).",
];

export const NO_SHARDS = 'ERR this cluster is not a shard: the directive shard is not set';
export const SHARDS_ONLY = 'NOPERM only other shards may send this command';

const linksOf = (server: ServerApi): ShardsApi['links'] => server.apis.get(SHARDS_API).links;

const inShard =
  (handler: Handler): Handler =>
  (context) => {
    if (linksOf(context.server) === undefined) context.reply.error(NO_SHARDS);
    else handler(context);
  };

function logIn({ args, reply, server, session }: CommandContext): void {
  const { logins } = linksOf(server)!.others;
  if (args.count === 2) return reply.bulkText(logins.challenge(session));
  if (args.count !== 4) return reply.error(wrongArity('holdfast|shardlogin'));
  const answer = logins.verify(session, args.latin1(2), args.latin1(3));
  server.accounts.logInLink(session, typeof answer === 'string');
  if (typeof answer === 'string') reply.bulkText(answer);
  else reply.error(answer.error);
}

function replyLater({ session }: CommandContext, start: (done: (answer: TextOrError) => void) => void): void {
  session.defer((finish) =>
    start((answer) => {
      if (typeof answer === 'string') session.deferredReply.bulkText(answer);
      else session.deferredReply.error(answer.error);
      finish();
    }),
  );
}

function ask(context: CommandContext): void {
  const { args, reply, server, session } = context;
  if (!session.isLink) return reply.error(SHARDS_ONLY);
  const topic = args.latin1(2);
  const operands = Array.from({ length: args.count - 3 }, (_, i) => Buffer.from(args.copy(3 + i)));
  replyLater(context, (done) => linksOf(server)!.others.answer(topic, operands, session.id, done));
}

function backupBarrier(context: CommandContext): void {
  const { args, reply, server, session } = context;
  const verb = (['hold', 'release'] as const).find((keyword) => args.is(2, keyword.toUpperCase()));
  if (verb === undefined) return reply.error(Errors.syntax);
  replyLater(context, (done) => linksOf(server)!.backupBarrier[verb](session.id, done));
}

const command = family({ group: 'holdfast', insideExec: 'refuse', since: '0.1.0' });

export const shardSubcommands: readonly CommandSpec[] = [
  command('shardask', {
    usage: 'topic [arg...]',
    arity: -3,
    flags: ['admin', 'noscript', 'stale', 'no_multi', 'skip_monitor', 'skip_slowlog'],
    summary: 'Answers a question from another shard',
    complexity: 'Depends on the topic.',
    outsideLog: { concerns: 'cluster', catchesUp: false },
    handler: inShard(ask),
  }),
  command('shardlogin', {
    usage: '[nonce proof]',
    arity: -2,
    flags: ['noscript', 'stale', 'fast', 'no_auth', 'no_multi', 'skip_monitor', 'skip_slowlog'],
    categories: ['connection'],
    summary: 'Logs in as another shard',
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: inShard(logIn),
  }),
  command('shardmark', {
    usage: '(HOLD|RELEASE)',
    arity: 3,
    flags: ['admin', 'noscript', 'no_multi'],
    summary: 'Marks one moment in the logs of all shards',
    outsideLog: { concerns: 'cluster', catchesUp: false },
    handler: inShard(backupBarrier),
  }),
  takeSubcommand,
  command('shards', {
    arity: 2,
    flags: ['admin', 'noscript', 'stale', 'no_multi'],
    summary: 'Returns the report of each shard, as JSON',
    complexity: 'O(N) where N is the number of members of all shards',
    outsideLog: { concerns: 'cluster', catchesUp: false },
    handler: inShard((context) => replyLater(context, (done) => linksOf(context.server)!.others.describe(done))),
  }),
];
