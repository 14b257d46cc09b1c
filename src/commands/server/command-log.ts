// COMMANDLOG of Valkey, and SLOWLOG, which is one of its three logs. src/server/info/command-log.ts keeps them.
import type { Args } from '../../resp/args.ts';
import type { Reply } from '../../resp/reply.ts';
import { replyLatin1 } from '../common/reply-forms.ts';
import { replyHelp, replyUnknownSubcommand } from '../connection/commands.ts';
import type { CommandContext } from '../context.ts';
import { family, type CommandFlag, type Handler } from '../spec.ts';
import { COMMAND_LOG_TYPES, type CommandLogApi, type CommandLogEntry, type CommandLogType } from './watching.ts';

const SLOWLOG_HELP = [
  'GET [<count>]',
  '    The newest entries, 10 unless <count> says otherwise; -1: all. Each has an id, the time, the microseconds',
  '    that the command took, its arguments, and the address and the name of the client.',
  'LEN',
  '    How many entries there are.',
  'RESET',
  '    Forget them.',
];
const COMMANDLOG_HELP = [
  'GET <count> <type>',
  '    The newest entries of a log; -1: all. The types are SLOW, which is the SLOWLOG, LARGE-REQUEST and LARGE-REPLY.',
  "    Entries are like the SLOWLOG's, with bytes in place of microseconds for the large ones.",
  'LEN <type>',
  '    How many entries there are.',
  'RESET <type>',
  '    Forget them.',
];
const ENTRIES_DEFAULT = 10;
const BAD_COUNT = 'ERR count should be greater than or equal to -1';

/** Parses argument 2, where -1 means all. */
function countOf(args: Args): number | undefined {
  const count = args.integer64(2);
  if (count === undefined || count < -1n) return undefined;
  return count === -1n ? Infinity : Number(count);
}

function replyEntries(reply: Reply, entries: readonly CommandLogEntry[]): void {
  reply.array(entries.length);
  for (const { id, atSeconds, amount, args, addr, name } of entries) {
    reply.array(6);
    reply.integer(id);
    reply.integer(atSeconds);
    reply.integer(amount);
    reply.array(args.length);
    for (const arg of args) replyLatin1(reply, arg);
    reply.bulkText(addr);
    reply.bulkText(name);
  }
}

function get({ args, reply, server }: CommandContext): void {
  if (args.count > 3)
    return reply.error("ERR unknown subcommand or wrong number of arguments for 'get'. Try SLOWLOG HELP.");
  const count = args.count === 3 ? countOf(args) : ENTRIES_DEFAULT;
  if (count === undefined) reply.error(BAD_COUNT);
  else replyEntries(reply, server.watching.logs.slow.newest(count));
}

/** Returns COMMANDLOG's handlers for the logs that `logOf` finds. */
function handlersFor(
  logOf: (context: CommandContext, type: CommandLogType) => CommandLogApi,
): Readonly<Record<'get' | 'len' | 'reset', Handler>> {
  const withLog = (context: CommandContext, use: (log: CommandLogApi) => void): void => {
    const { args, reply } = context;
    const type = COMMAND_LOG_TYPES.find((name) => args.is(args.count - 1, name.toUpperCase()));
    if (type === undefined) reply.error(`ERR type should be one of the following: ${COMMAND_LOG_TYPES.join(', ')}`);
    else use(logOf(context, type));
  };
  return {
    get: (context) => {
      const count = countOf(context.args);
      if (count === undefined) context.reply.error(BAD_COUNT);
      else withLog(context, (log) => replyEntries(context.reply, log.newest(count)));
    },
    len: (context) => withLog(context, (log) => context.reply.integer(log.length)),
    reset: (context) =>
      withLog(context, (log) => {
        log.reset();
        context.reply.ok();
      }),
  };
}

const ofThisNode = handlersFor(({ server }, type) => server.watching.logs[type]);
/** Handlers for the scripts of old logs, which must see the same on every node. */
export const withoutEntries = handlersFor(() => ({ length: 0, newest: () => [], reset: () => undefined }));

const flags: readonly CommandFlag[] = ['admin', 'loading', 'stale'];

const command = family({ group: 'server', flags, since: '2.2.12' });

export const slowLogCommand = command('slowlog', {
  arity: -2,
  flags: [],
  summary: 'Commands about the log of slow commands',
  complexity: 'Depends on subcommand.',
  outsideLog: { concerns: 'connection', catchesUp: false },
  handler: replyUnknownSubcommand,
  subcommands: [
    command('get', {
      usage: '[count]',
      arity: -2,
      summary: 'The newest slow commands',
      complexity: 'O(N) where N is the number of entries returned',
      outsideLog: { concerns: 'node', catchesUp: false },
      handler: get,
    }),
    command('help', {
      arity: 2,
      flags: ['loading', 'stale'],
      since: '6.2.0',
      summary: 'The subcommands of SLOWLOG',
      outsideLog: { concerns: 'connection', catchesUp: false },
      handler: ({ reply }) => replyHelp(reply, 'slowlog', SLOWLOG_HELP),
    }),
    command('len', {
      arity: 2,
      summary: 'How many slow commands are in the log',
      outsideLog: { concerns: 'node', catchesUp: false },
      handler: ({ reply, server }) => reply.integer(server.watching.logs.slow.length),
    }),
    command('reset', {
      arity: 2,
      summary: 'Forgets the slow commands',
      complexity: 'O(N) where N is the number of entries in the slowlog',
      outsideLog: { concerns: 'node', catchesUp: false },
      handler: ({ reply, server }) => {
        server.watching.logs.slow.reset();
        reply.ok();
      },
    }),
  ],
});

const later = family({ group: 'server', flags, since: '8.1.0' });
const TYPE = '(SLOW|LARGE-REQUEST|LARGE-REPLY)';

export const commandLogCommand = later('commandlog', {
  arity: -2,
  flags: [],
  summary: 'Shows the logs of slow and of large commands',
  complexity: 'Depends on subcommand.',
  outsideLog: { concerns: 'connection', catchesUp: false },
  handler: replyUnknownSubcommand,
  subcommands: [
    later('get', {
      usage: `count ${TYPE}`,
      arity: 4,
      summary: 'Returns the newest entries of a log',
      complexity: 'O(N) where N is the number of entries returned',
      outsideLog: { concerns: 'node', catchesUp: false },
      handler: ofThisNode.get,
    }),
    later('help', {
      arity: 2,
      flags: ['loading', 'stale'],
      summary: 'Returns help about the subcommands',
      outsideLog: { concerns: 'connection', catchesUp: false },
      handler: ({ reply }) => replyHelp(reply, 'commandlog', COMMANDLOG_HELP),
    }),
    later('len', {
      usage: TYPE,
      arity: 3,
      summary: 'Returns the number of entries in a log',
      outsideLog: { concerns: 'node', catchesUp: false },
      handler: ofThisNode.len,
    }),
    later('reset', {
      usage: TYPE,
      arity: 3,
      summary: 'Empties a log',
      outsideLog: { concerns: 'node', catchesUp: false },
      handler: ofThisNode.reset,
    }),
  ],
});
