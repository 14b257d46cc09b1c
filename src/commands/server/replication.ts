// SYNC, PSYNC and REPLCONF, for stock redis-servers that replicate this node, and for tools that copy all data as an
// RDB file.
import { printed } from '../arguments.ts';
import type { CommandContext } from '../context.ts';
import { isShortValkey } from '../dump/ambiguous-payloads.ts';
import { Errors } from '../errors.ts';
import { family, type CommandSpec } from '../spec.ts';

/** First version of Valkey whose files have another header than Redis's. */
const VALKEY_OWN_FORM = 9;

function handlePsync({ reply, server, session }: CommandContext): void {
  // A replica always gets all data, and can't continue from an earlier connection. The offset is read only once, since
  // it rises with each commit.
  const { offset } = server.group.status();
  reply.simple(`FULLRESYNC ${server.runId} ${offset}`);
  server.replicas.begin(session, offset);
}

function handleReplconf({ args, reply, server, session }: CommandContext): void {
  const { replicas } = server;
  if (args.count % 2 === 0) return reply.error(Errors.syntax);
  for (let i = 1; i < args.count; i += 2) {
    const number = args.integer(i + 1);
    if (Number.isNaN(number) && (args.is(i, 'LISTENING-PORT') || args.is(i, 'RDB-ONLY')))
      return reply.error(Errors.notInteger);
    if (args.is(i, 'LISTENING-PORT')) replicas.say(session, { port: number });
    else if (args.is(i, 'CAPA')) {
      if (args.is(i + 1, 'EOF')) replicas.say(session, { hasCapaEof: true });
      else if (args.is(i + 1, 'RDB-CHANNEL-REPL')) replicas.say(session, { mayLackLongBacklens: true });
    } else if (args.is(i, 'ACK')) return replicas.acknowledged(session, number);
    // GETACK is meant for replicas.
    else if (args.is(i, 'GETACK')) return;
    else if (args.is(i, 'RDB-ONLY')) replicas.say(session, { isFileOnly: number === 1 });
    else if (args.is(i, 'RDB-FILTER-ONLY')) {
      if (!args.is(i + 1, 'FUNCTIONS') && args.length(i + 1) > 0)
        return reply.error(`ERR Unsupported rdb-filter-only option: ${printed(args, i + 1)}`);
      replicas.say(session, { isFunctionsOnly: args.length(i + 1) > 0 });
    } else if (args.is(i, 'VERSION')) {
      const version = args.latin1(i + 1);
      const isValkey = Number.parseInt(version, 10) >= VALKEY_OWN_FORM;
      replicas.say(session, { isValkey, mayLackLongBacklens: isShortValkey(version) });
    } else if (!args.is(i, 'IP-ADDRESS')) {
      return reply.error(`ERR Unrecognized REPLCONF option: ${printed(args, i)}`);
    }
  }
  reply.ok();
}

const command = family({ group: 'server' });

export const replicationCommands: readonly CommandSpec[] = [
  command('sync', {
    arity: 1,
    insideExec: 'refuse',
    flags: ['admin', 'noscript', 'no_async_loading', 'no_multi'],
    since: '1.0.0',
    summary: 'Sends all data as an RDB file, and then every change',
    complexity: 'O(N) with N keys',
    outsideLog: { concerns: 'node', catchesUp: false },
    handler: ({ server, session }) => server.replicas.begin(session, server.group.status().offset),
  }),
  command('psync', {
    usage: 'replicationid offset:int',
    arity: -3,
    insideExec: 'refuse',
    flags: ['admin', 'noscript', 'no_async_loading', 'no_multi'],
    since: '2.8.0',
    summary: 'Sends a replica all data, and then every change',
    complexity: 'O(N) with N keys',
    outsideLog: { concerns: 'node', catchesUp: false },
    handler: handlePsync,
  }),
  command('replconf', {
    usage: '[option value]...',
    arity: -1,
    flags: ['admin', 'noscript', 'loading', 'stale', 'allow_busy'],
    since: '3.0.0',
    summary: 'Says what a replica can do, and how far it is',
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: handleReplconf,
  }),
];
