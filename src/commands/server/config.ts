// CONFIG. Directives, checks and the file are in src/server/config/config.ts.
//
// CONFIG SET of a replicated setting is a log record and replies once that is applied. So it can't run inside EXEC,
// where replies must come at once.
import { replicatedSettingOf } from '../../base/replicated-settings.ts';
import type { Args } from '../../resp/args.ts';
import { replyFields, replyOutcome, replyOutcomeLater } from '../common/reply-forms.ts';
import { replyHelp, replyUnknownSubcommand, textArgument } from '../connection/commands.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import { family, type CommandFlag, type CommandSpec } from '../spec.ts';

/** Longer than any directive's name. */
const NAME_BYTES_MAX = 256;

const HELP = [
  'GET <pattern> [<pattern> ...]',
  '    The directives that match, with their values.',
  'SET <directive> <value> [<directive> <value> ...]',
  '    Change directives: all of them, or none.',
  'RESETSTAT',
  '    Set the counters of INFO to zero.',
  'REWRITE',
  '    Write the values in force into the configuration file.',
];

/** Returns whether CONFIG SET changes this directive on all nodes. */
const isShared = (name: string): boolean =>
  replicatedSettingOf(name.toLowerCase()) !== undefined || name.toLowerCase() === 'requirepass';

function get({ args, reply, server, session }: CommandContext): void {
  const patterns: string[] = [];
  for (let i = 2; i < args.count; i++) patterns.push(args.latin1(i));
  replyFields(reply, server.config.get(patterns, server.accounts.userOf(session).isFree));
}

function set(context: CommandContext): void {
  const { args, reply, server, session } = context;
  if (args.count % 2 !== 0) return reply.error(Errors.syntax);
  const pairs: Array<readonly [string, string]> = [];
  for (let i = 2; i < args.count; i += 2) {
    const name = args.latin1(i);
    const value = textArgument(args, i + 1);
    if (value === undefined)
      return reply.error(
        `ERR CONFIG SET failed (possibly related to argument '${name}') - the value is not valid UTF-8`,
      );
    pairs.push([name, value]);
  }
  if (session.inExec && pairs.some(([name]) => isShared(name))) {
    return reply.error(
      server.config.errorOf(pairs) ??
        'ERR CONFIG SET of a setting that is replicated is not possible inside a transaction',
    );
  }
  // Audited first, since the change may be to the audit log itself.
  if (server.config.errorOf(pairs) === undefined)
    server.accounts.audit(session, { event: 'config', directives: pairs.map(([name]) => name.toLowerCase()) });
  // Local directives are in force when configSet returns. Only a replicated one defers the reply.
  let deferred: ((error: string | undefined) => void) | undefined;
  let result: { readonly error: string | undefined } | undefined;
  server.config.set(pairs, (error) => {
    if (deferred !== undefined) deferred(error);
    else result = { error };
  });
  if (result !== undefined) {
    replyOutcome(reply, result.error);
    return;
  }
  replyOutcomeLater(session, (done) => {
    deferred = done;
  });
}

function secretValues(args: Args, push: (position: number) => void, isSecret: (directive: string) => boolean): void {
  // With an argument missing or too many, names and values can't be told apart.
  if (args.count % 2 !== 0) for (let i = 3; i < args.count; i++) push(i);
  else
    for (let i = 2; i < args.count; i += 2)
      if (args.length(i) > NAME_BYTES_MAX || isSecret(args.latin1(i))) push(i + 1);
}

function namesSharedDirective(args: Args): boolean {
  for (let i = 2; i < args.count; i += 2) if (args.length(i) <= NAME_BYTES_MAX && isShared(args.latin1(i))) return true;
  return false;
}

function rewrite({ reply, server }: CommandContext): void {
  replyOutcome(reply, server.config.rewrite());
}

const flags: readonly CommandFlag[] = ['admin', 'noscript', 'loading', 'stale'];
const perDirective = 'O(N) when N is the number of configuration parameters provided';

const command = family({ group: 'server', flags, since: '2.0.0' });

export const configCommands: readonly CommandSpec[] = [
  command('config', {
    arity: -2,
    flags: [],
    summary: "Commands about this node's configuration",
    complexity: 'Depends on subcommand.',
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: replyUnknownSubcommand,
    subcommands: [
      command('get', {
        usage: 'parameter...',
        arity: -3,
        summary: 'Values of directives',
        complexity: perDirective,
        outsideLog: { concerns: 'node', catchesUp: true },
        handler: get,
      }),
      command('help', {
        arity: 2,
        flags: ['loading', 'stale'],
        since: '5.0.0',
        summary: 'The subcommands of CONFIG',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: ({ reply }) => replyHelp(reply, 'config', HELP),
      }),
      command('resetstat', {
        arity: 2,
        summary: 'Sets the counters of INFO to zero',
        outsideLog: { concerns: 'node', catchesUp: true },
        handler: ({ reply, server }) => {
          server.config.resetStats();
          reply.ok();
        },
      }),
      command('rewrite', {
        arity: 2,
        since: '2.8.0',
        summary: 'Writes the values in force into the configuration file',
        outsideLog: { concerns: 'node', catchesUp: true },
        handler: rewrite,
      }),
      command('set', {
        usage: '(parameter value)...',
        arity: -4,
        sharedWhen: namesSharedDirective,
        summary: 'Changes directives: all of them, or none',
        complexity: perDirective,
        secretsFrom: secretValues,
        outsideLog: { concerns: 'node', catchesUp: true },
        handler: set,
      }),
    ],
  }),
];
