// Start and end of transactions. The session queues the commands in between. It also replies to EXEC, once the record
// is applied, and to WATCH, once the keys are watched.
import type { CommandContext } from '../context.ts';
import { ALL_KEYS, family, type CommandFlag, type CommandSpec } from '../spec.ts';

function multi({ reply, session }: CommandContext): void {
  if (session.inMulti) return reply.error('ERR MULTI calls can not be nested');
  session.beginMulti();
  reply.ok();
}

/** A client library's own transaction adds an EXEC, and shows only its error. That must not read as if nothing had run. */
const BEHIND_ATOMIC =
  'ERR EXEC without MULTI: HOLDFAST ATOMIC EXEC has already ended this transaction, and may have applied it. ' +
  'Send MULTI and HOLDFAST ATOMIC EXEC as a pipeline, without EXEC';

function exec({ reply, session }: CommandContext): void {
  if (!session.inMulti) return reply.error(session.wasAtomic ? BEHIND_ATOMIC : 'ERR EXEC without MULTI');
  session.exec();
}

function discard({ reply, session }: CommandContext): void {
  if (!session.inMulti) return reply.error('ERR DISCARD without MULTI');
  session.discardMulti();
  reply.ok();
}

function watch({ reply, session }: CommandContext): void {
  if (session.inMulti) return reply.error('ERR WATCH inside MULTI is not allowed');
  session.watch(1);
}

function unwatch({ reply, session }: CommandContext): void {
  session.unwatch();
  reply.ok();
}

const flags: readonly CommandFlag[] = ['noscript', 'loading', 'stale', 'fast', 'allow_busy'];

const command = family({ group: 'transactions', categories: ['transaction'], flags, insideExec: 'now' });

export const transactionCommands: readonly CommandSpec[] = [
  command('multi', {
    arity: 1,
    since: '1.2.0',
    summary: 'Starts a transaction',
    ahead: true,
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: multi,
  }),
  command('exec', {
    arity: 1,
    flags: ['noscript', 'loading', 'stale', 'skip_slowlog'],
    since: '1.2.0',
    summary: 'Runs the queued commands, all of them or none',
    complexity: 'Depends on commands in the transaction',
    ahead: true,
    outsideLog: { concerns: 'cluster', catchesUp: false },
    handler: exec,
  }),
  command('discard', {
    arity: 1,
    since: '2.0.0',
    summary: 'Drops the queued commands and forgets the watched keys',
    complexity: 'O(N), when N is the number of queued commands',
    ahead: true,
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: discard,
  }),
  command('watch', {
    usage: 'key...',
    arity: -2,
    ignoresValues: true,
    keys: ALL_KEYS,
    keyFlags: ['RO'],
    since: '2.2.0',
    summary: 'The next EXEC runs only if these keys have not changed by then',
    complexity: 'O(1) for every key.',
    ahead: true,
    outsideLog: { concerns: 'cluster', catchesUp: false },
    handler: watch,
  }),
  command('unwatch', {
    arity: 1,
    insideExec: 'queue',
    since: '2.2.0',
    summary: 'Forgets the watched keys',
    ahead: true,
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: unwatch,
  }),
];
