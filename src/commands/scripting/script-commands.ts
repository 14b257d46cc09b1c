// Commands EVAL, EVALSHA, EVAL_RO, EVALSHA_RO and SCRIPT. A script is a log record and runs on every node; read-only
// ones run only on the client's node, without the log. So do those that turn out to change nothing (tries.ts).
import { replyLatin1 } from '../common/reply-forms.ts';
import { replyHelp, replyUnknownSubcommand } from '../connection/commands.ts';
import type { CommandContext } from '../context.ts';
import { Audience } from '../effects/effects.ts';
import { noEvents } from '../effects/events.ts';
import { byHandler, changesNoKey } from '../effects/propagation.ts';
import { family, type CommandFlag, type CommandSpec, type DataFlags } from '../spec.ts';
import { scriptsOf } from './scripts.ts';
import { scriptHead } from './shebang.ts';

const SCRIPT_HELP = [
  'DEBUG (YES|SYNC|NO)',
  '    There is no debugger: refused.',
  'EXISTS <sha1> [<sha1> ...]',
  '    Whether EVALSHA finds these scripts.',
  'FLUSH [ASYNC|SYNC]',
  '    Forget all scripts.',
  'KILL',
  '    No script is ever under way when this is asked: a script that takes too long ends by itself.',
  'LOAD <script>',
  '    Make a script known without running it.',
  'SHOW <sha1>',
  '    The source of a known script.',
];

/** Accepts ASYNC and SYNC, which do the same here. */
export function isFlushMode({ args }: CommandContext): boolean {
  return args.count === 2 || (args.count === 3 && (args.is(2, 'ASYNC') || args.is(2, 'SYNC')));
}

function exists({ args, reply, scripting }: CommandContext): void {
  reply.array(args.count - 2);
  for (let i = 2; i < args.count; i++)
    reply.integer(scripting?.scripts.find(args.latin1(i).toLowerCase()) === undefined ? 0 : 1);
}

function show({ args, reply, scripting }: CommandContext): void {
  const script = scripting?.scripts.find(args.latin1(2).toLowerCase());
  if (script === undefined) reply.error('NOSCRIPT No matching script.');
  else replyLatin1(reply, script.source);
}

function flush(context: CommandContext): void {
  if (!isFlushMode(context)) return context.reply.error('ERR SCRIPT FLUSH only support SYNC|ASYNC option');
  context.scripting?.scripts.clear();
  context.effects?.addOfCode(['SCRIPT', 'FLUSH'], Audience.holdfast);
  context.reply.ok();
}

/** Returns false if the first line has the flag no-writes. */
const mayWrite = (source: string | undefined): boolean => {
  const head = source?.startsWith('#!') === true ? scriptHead(source) : '';
  return typeof head === 'string' || head.flags?.includes('no-writes') !== true;
};
const runFlags: readonly CommandFlag[] = ['noscript', 'stale', 'skip_monitor', 'no_mandatory_keys', 'movablekeys'];
const readOnlyFlags: DataFlags = ['readonly', ...runFlags];

const command = family({ group: 'scripting', categories: ['scripting'], since: '2.6.0' });

export const scriptCommands: readonly CommandSpec[] = [
  command('eval', {
    usage: 'script numkeys [key...] [arg...]',
    arity: -3,
    class: 'write',
    flags: runFlags,
    keysCountedAt: 2,
    keyFlags: ['RW', 'access', 'update'],
    reach: 'script',
    popsElements: true,
    summary: 'Runs a Lua script',
    complexity: 'Depends on the script',
    writesWhen: (args) => mayWrite(args.latin1(1)),
    grows: 'called',
    propagates: changesNoKey,
    events: noEvents,
    historyOf: (args, scripting) => scriptsOf({ scripting }).historyOfSource(args),
    handler: (context) => scriptsOf(context).eval(context, false),
  }),
  command('evalsha', {
    usage: 'sha1 numkeys [key...] [arg...]',
    arity: -3,
    class: 'write',
    flags: runFlags,
    keysCountedAt: 2,
    keyFlags: ['RW', 'access', 'update'],
    reach: 'script',
    popsElements: true,
    summary: 'Runs a Lua script that is known, by its SHA-1',
    complexity: 'Depends on the script',
    writesWhen: (args, known) => mayWrite(known?.scripts.find(args.latin1(1).toLowerCase())?.source),
    grows: 'called',
    propagates: changesNoKey,
    events: noEvents,
    historyOf: (args, scripting) => scriptsOf({ scripting }).historyOfSha(args),
    handler: (context) => scriptsOf(context).evalSha(context, false),
  }),
  command('eval_ro', {
    usage: 'script numkeys [key...] [arg...]',
    arity: -3,
    flags: readOnlyFlags,
    keysCountedAt: 2,
    keyFlags: ['RO', 'access'],
    since: '7.0.0',
    reach: 'script',
    summary: 'Runs a Lua script that only reads, on this node',
    complexity: 'Depends on the script',
    handler: (context) => scriptsOf(context).eval(context, true),
  }),
  command('evalsha_ro', {
    usage: 'sha1 numkeys [key...] [arg...]',
    arity: -3,
    flags: readOnlyFlags,
    keysCountedAt: 2,
    keyFlags: ['RO', 'access'],
    since: '7.0.0',
    reach: 'script',
    summary: 'Runs a Lua script that is known and only reads, on this node',
    complexity: 'Depends on the script',
    handler: (context) => scriptsOf(context).evalSha(context, true),
  }),
  command('script', {
    arity: -2,
    class: 'write',
    categories: [],
    summary: 'Manages the scripts that are known',
    complexity: 'By subcommand',
    grows: 'never',
    propagates: changesNoKey,
    events: noEvents,
    handler: replyUnknownSubcommand,
    subcommands: [
      command('debug', {
        usage: '(YES|SYNC|NO)',
        arity: 3,
        flags: ['noscript'],
        since: '3.2.0',
        summary: 'NO is OK; anything else is refused, for there is no debugger',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: ({ args, reply }) =>
          args.is(2, 'NO')
            ? reply.ok()
            : reply.error('ERR there is no debugger for scripts; run them on a redis-server to step through them'),
      }),
      command('exists', {
        usage: 'sha1...',
        arity: -3,
        class: 'read',
        flags: ['noscript'],
        summary: 'Tells whether scripts are known',
        complexity: 'O(N) with N scripts asked for',
        handler: exists,
      }),
      command('flush', {
        usage: '[ASYNC|SYNC]',
        arity: -2,
        class: 'write',
        flags: ['noscript'],
        summary: 'Forgets all scripts',
        complexity: 'O(N) with N scripts',
        grows: 'never',
        propagates: byHandler,
        events: noEvents,
        handler: flush,
      }),
      command('help', {
        arity: 2,
        flags: ['loading', 'stale'],
        since: '5.0.0',
        summary: 'Returns help about the subcommands',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: ({ reply }) => replyHelp(reply, 'script', SCRIPT_HELP),
      }),
      command('kill', {
        arity: 2,
        flags: ['noscript', 'allow_busy'],
        summary: 'Replies that no script is under way',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: ({ reply }) => reply.error('NOTBUSY No scripts in execution right now.'),
      }),
      command('load', {
        usage: 'script',
        arity: 3,
        class: 'write',
        flags: ['noscript', 'stale'],
        summary: 'Makes a script known without running it',
        complexity: 'O(N) with N bytes of the script',
        grows: 'carried',
        propagates: byHandler,
        events: noEvents,
        handler: (context) => scriptsOf(context).load(context),
      }),
      command('show', {
        usage: 'sha1',
        arity: 3,
        class: 'read',
        flags: ['noscript', 'stale'],
        since: '8.0.0',
        summary: 'Returns the source of a known script',
        handler: show,
      }),
    ],
  }),
];
