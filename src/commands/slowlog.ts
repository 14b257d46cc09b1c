// SLOWLOG. The log itself is in src/server/info/slow-log.ts.
import { replyHelp, replyUnknownSubcommand } from './connection.ts';
import type { CommandContext } from './context.ts';
import { family, type CommandFlag } from './spec.ts';

const HELP = [
  'GET [<count>]',
  '    The newest entries, 10 unless <count> says otherwise; -1: all. Each has an id, the time, the microseconds',
  '    that the command took, its arguments, and the address and the name of the client.',
  'LEN',
  '    How many entries there are.',
  'RESET',
  '    Forget them.',
];
const ENTRIES_DEFAULT = 10;

function get(context: CommandContext): void {
  const { args, reply, server } = context;
  if (args.count > 3)
    return reply.error("ERR unknown subcommand or wrong number of arguments for 'get'. Try SLOWLOG HELP.");
  const { slowLog } = server.watching;
  let count = ENTRIES_DEFAULT;
  if (args.count === 3) {
    const given = args.integer64(2);
    if (given === undefined || given < -1n) return reply.error('ERR count should be greater than or equal to -1');
    count = given === -1n ? slowLog.length : Number(given);
  }
  const entries = slowLog.newest(count);
  reply.array(entries.length);
  for (const { id, atSeconds, tookUs, words, addr, name } of entries) {
    reply.array(6);
    reply.integer(id);
    reply.integer(atSeconds);
    reply.integer(tookUs);
    reply.array(words.length);
    for (const word of words) {
      const bytes = Buffer.from(word, 'latin1');
      reply.bulk(bytes, 0, bytes.length);
    }
    reply.bulkText(addr);
    reply.bulkText(name);
  }
}

const flags: readonly CommandFlag[] = ['admin', 'loading', 'stale'];

const command = family({ group: 'server', flags, since: '2.2.12' });

export const slowLogCommand = command('slowlog', {
  arity: -2,
  flags: [],
  summary: 'Commands about the log of slow commands',
  complexity: 'Depends on subcommand.',
  handler: replyUnknownSubcommand,
  subcommands: [
    command('get', {
      usage: '[count]',
      arity: -2,
      summary: 'The newest slow commands',
      complexity: 'O(N) where N is the number of entries returned',
      handler: get,
    }),
    command('help', {
      arity: 2,
      flags: ['loading', 'stale'],
      since: '6.2.0',
      summary: 'The subcommands of SLOWLOG',
      handler: ({ reply }) => replyHelp(reply, 'slowlog', HELP),
    }),
    command('len', {
      arity: 2,
      summary: 'How many slow commands are in the log',
      handler: ({ reply, server }) => reply.integer(server.watching.slowLog.length),
    }),
    command('reset', {
      arity: 2,
      summary: 'Forgets the slow commands',
      complexity: 'O(N) where N is the number of entries in the slowlog',
      handler: ({ reply, server }) => {
        server.watching.slowLog.reset();
        reply.ok();
      },
    }),
  ],
});
