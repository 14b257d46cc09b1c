// MODULE and LOLWUT, which tools use to identify the server.
import { integerOrReply, replyHelp, replyModules, replyUnknownSubcommand } from '../connection/commands.ts';
import type { CommandContext } from '../context.ts';
import { family, type CommandSpec } from '../spec.ts';
import { REDIS_VERSION } from './redis-version.ts';

const HELP = [
  'LIST',
  '    The modules of Redis whose commands are built in.',
  'LOAD <path> [<arg> ...]',
  '    Refused: modules are made for redis-server.',
  'LOADEX <path> [[CONFIG NAME VALUE] [CONFIG NAME VALUE]] [ARGS ...]',
  '    Refused as well.',
  'UNLOAD <name>',
  '    Refused as well.',
];

/** Replies the version alone, without Redis's drawing. */
function lolwut(context: CommandContext): void {
  const { args, reply } = context;
  if (args.count > 2 && args.is(1, 'VERSION') && integerOrReply(context, 2) === undefined) return;
  reply.verbatim(`Redis ver. ${REDIS_VERSION}\n`, 'txt');
}

const refuse = ({ reply }: CommandContext): void =>
  reply.error('ERR MODULE command not allowed: modules are made for redis-server, and Holdfast loads none');

const command = family({ group: 'server' });

export const moduleCommands: readonly CommandSpec[] = [
  command('module', {
    arity: -2,
    since: '4.0.0',
    summary: 'Commands about modules',
    complexity: 'Depends on subcommand.',
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: replyUnknownSubcommand,
    subcommands: [
      command('help', {
        arity: 2,
        flags: ['loading', 'stale'],
        since: '5.0.0',
        summary: 'The subcommands of MODULE',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: ({ reply }) => replyHelp(reply, 'module', HELP),
      }),
      command('list', {
        arity: 2,
        flags: ['admin', 'noscript'],
        categories: ['admin', 'dangerous'],
        since: '4.0.0',
        summary: 'The modules of Redis whose commands are built in',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: ({ reply, server }) => replyModules(reply, server.modules),
      }),
      command('load', {
        usage: 'path [arg...]',
        arity: -3,
        flags: ['admin', 'noscript', 'no_async_loading'],
        categories: ['admin', 'dangerous'],
        since: '4.0.0',
        summary: 'Refused: modules are made for redis-server',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: refuse,
      }),
      command('loadex', {
        usage: 'path [CONFIG name value]... [ARGS args...]',
        arity: -3,
        flags: ['admin', 'noscript', 'no_async_loading'],
        categories: ['admin', 'dangerous'],
        since: '7.0.0',
        summary: 'Refused: modules are made for redis-server',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: refuse,
      }),
      command('unload', {
        usage: 'name',
        arity: 3,
        flags: ['admin', 'noscript', 'no_async_loading'],
        categories: ['admin', 'dangerous'],
        since: '4.0.0',
        summary: 'Refused: modules are made for redis-server',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: refuse,
      }),
    ],
  }),
  command('lolwut', {
    usage: '[VERSION version:int]',
    arity: -1,
    class: 'session',
    flags: ['readonly', 'fast'],
    categories: ['read'],
    since: '5.0.0',
    summary: 'The version of Redis that this node is like',
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: lolwut,
  }),
];
