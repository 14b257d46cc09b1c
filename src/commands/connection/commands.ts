// Commands about the client's own connection, and helpers of other session commands.
//
// What must hold: users and passwords are bytes; a password in the configuration is the bytes of its text.
import { KiB } from '../../base/limits.ts';
import type { Args } from '../../resp/args.ts';
import type { Reply } from '../../resp/reply.ts';
import { DEFAULT_USER } from '../acl/user.ts';
import type { ModuleName } from '../api.ts';
import { replyFields } from '../common/reply-forms.ts';
import type { CommandContext } from '../context.ts';
import { Errors, unknownSubcommand, wrongArity } from '../errors.ts';
import { REDIS_VERSION } from '../server/redis-version.ts';
import { family, type CommandFlag, type CommandSpec } from '../spec.ts';

const strictUtf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Returns undefined for invalid UTF-8. */
export function textArgument(args: Args, i: number): string | undefined {
  try {
    return strictUtf8.decode(args.view(i));
  } catch {
    return undefined;
  }
}

export function replyHelp(reply: Reply, command: string, lines: readonly string[]): void {
  reply.array(lines.length + 3);
  reply.simple(`${command.toUpperCase()} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:`);
  for (const line of lines) reply.simple(line);
  reply.simple('HELP');
  reply.simple('    Print this help.');
}

export function replyModules(reply: Reply, modules: readonly ModuleName[]): void {
  reply.array(modules.length);
  for (const { name, version } of modules) {
    replyFields(
      reply,
      [
        ['name', name],
        ['ver', version],
        ['path', ''],
      ],
      1,
    );
    reply.bulkText('args');
    reply.array(0);
  }
}

/** Handles containers without or with an unknown subcommand: known ones have their own handlers. */
export function replyUnknownSubcommand(context: CommandContext): void {
  const { args, reply } = context;
  const container = args.latin1(0).toLowerCase();
  reply.error(args.count < 2 ? wrongArity(container) : unknownSubcommand(args.latin1(1), container));
}

export function replyWrongForm({ args, reply }: CommandContext): void {
  reply.error(wrongFormError(args));
}

export const wrongFormError = (args: Args): string =>
  `ERR unknown subcommand or wrong number of arguments for '${args.latin1(1).slice(0, 128)}'. Try ${args.latin1(0).toUpperCase()} HELP.`;

/** Replies an error if it returns undefined. */
export function integerOrReply(
  context: CommandContext,
  i: number,
  error: string = Errors.notInteger,
): bigint | undefined {
  const value = context.args.integer64(i);
  if (value === undefined) context.reply.error(error);
  return value;
}

/** Limit for names of clients and libraries, which every CLIENT LIST shows. */
export const CLIENT_NAME_BYTES_MAX = 64 * KiB;

/** Replies an error if it returns undefined. Names have no spaces, which end a field in CLIENT LIST. */
export function clientNameOrReply({ args, reply }: CommandContext, i: number): string | undefined {
  if (args.length(i) > CLIENT_NAME_BYTES_MAX)
    return void reply.error(`ERR Client names have at most ${CLIENT_NAME_BYTES_MAX} bytes`);
  const name = args.latin1(i);
  if (/^[!-~]*$/.test(name)) return name;
  return void reply.error('ERR Client names cannot contain spaces, newlines or special characters.');
}

function logIn({ args, reply, server, session }: CommandContext, user: string, password: string): boolean {
  const refused = server.accounts.logIn(session, user, password, args.latin1(0));
  if (refused !== undefined) reply.error(refused);
  return refused === undefined;
}

function ping(context: CommandContext): void {
  const { args, reply, server, session } = context;
  if (args.count > 2 || reply.protocol !== 2 || !server.pubsub.isSubscribed(session)) return pong(context);
  // RESP2 clients with subscriptions expect only messages.
  reply.array(2);
  reply.bulkText('pong');
  if (args.count === 1) reply.bulkText('');
  else reply.bulk(args.bytes, args.start(1), args.end(1));
}

export function pong({ args, reply }: CommandContext): void {
  if (args.count > 2) reply.error(wrongArity('ping'));
  else if (args.count === 1) reply.simple('PONG');
  else reply.bulk(args.bytes, args.start(1), args.end(1));
}

/** A HELLO that fails changes nothing. */
function hello(context: CommandContext): void {
  const { args, reply, server, session } = context;
  let version: 2 | 3 | undefined;
  if (args.count >= 2) {
    const given = integerOrReply(context, 1, 'ERR Protocol version is not an integer or out of range');
    if (given === undefined) return;
    if (given !== 2n && given !== 3n) return reply.error('NOPROTO unsupported protocol version');
    version = given === 2n ? 2 : 3;
  }
  let login: readonly [user: string, password: string] | undefined;
  let name: string | undefined;
  for (let i = 2; i < args.count; i++) {
    const following = args.count - 1 - i;
    if (args.is(i, 'AUTH') && following >= 2) {
      login = [args.latin1(++i), args.latin1(++i)];
    } else if (args.is(i, 'SETNAME') && following >= 1) {
      name = clientNameOrReply(context, ++i);
      if (name === undefined) return;
    } else {
      return reply.error(`ERR Syntax error in HELLO option '${args.latin1(i)}'`);
    }
  }
  if (login !== undefined && !logIn(context, login[0], login[1])) return;
  if (!session.authenticated && !server.accounts.isOpen) {
    if (!server.accounts.knowsUsers) return reply.error(server.accounts.noUsersError);
    return reply.error(
      `NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO ${context.hasRedis8Forms ? '<proto> ' : ''}AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time`,
    );
  }
  if (name !== undefined) session.name = name;
  // Setting the session's protocol also sets the protocol of `reply`.
  if (version !== undefined) session.protocol = version;
  const { zone } = server.config;
  reply.map(zone === '' ? 7 : 8);
  reply.bulkText('server');
  reply.bulkText('redis');
  reply.bulkText('version');
  reply.bulkText(REDIS_VERSION);
  reply.bulkText('proto');
  reply.integer(session.protocol);
  reply.bulkText('id');
  reply.integer(session.clientId);
  reply.bulkText('mode');
  reply.bulkText(server.roles.modeOf(session));
  reply.bulkText('role');
  reply.bulkText(server.roles.isMaster ? 'master' : 'replica');
  reply.bulkText('modules');
  replyModules(reply, server.modules);
  if (zone === '') return;
  reply.bulkText('availability_zone');
  reply.bulkText(zone);
}

function auth(context: CommandContext): void {
  const { args, reply, server } = context;
  if (args.count > 3) return reply.error(Errors.syntax);
  if (args.count === 2 && server.accounts.isOpen && !server.accounts.isToken(args.latin1(1))) {
    return reply.error(
      'ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?',
    );
  }
  if (logIn(context, args.count === 2 ? DEFAULT_USER : args.latin1(1), args.latin1(args.count - 1))) reply.ok();
}

function select(context: CommandContext): void {
  const { keyspace, reply } = context;
  const index = integerOrReply(context, 1);
  if (index === undefined) return;
  if (index < -(2n ** 31n) || index >= 2n ** 31n)
    return reply.error('ERR value is out of range, value must between -2147483648 and 2147483647');
  if (index < 0n || index >= BigInt(keyspace.databases)) return reply.error(Errors.invalidDbIndex);
  context.db = keyspace.database(Number(index));
  // This runs only on the client's node. Inside EXEC the machine changes `context.db` on every node.
  context.session.db = Number(index);
  reply.ok();
}

function quit({ reply, session }: CommandContext): void {
  reply.ok();
  session.closeAfterReply();
}

function reset({ reply, session }: CommandContext): void {
  session.discardMulti();
  session.reset();
  reply.simple('RESET');
}

function readOnly({ reply, session }: CommandContext): void {
  session.readonly = true;
  session.readConsistency = { kind: 'eventual' };
  reply.ok();
}

function readWrite({ reply, session }: CommandContext): void {
  if (session.readonly) session.readConsistency = { kind: 'linearizable' };
  session.readonly = false;
  reply.ok();
}

function helloSecrets(args: Args, push: (position: number) => void): void {
  for (let i = 2; i < args.count - 2; i++) {
    if (!args.is(i, 'AUTH')) continue;
    push(++i);
    push(++i);
  }
}

function authSecrets(args: Args, push: (position: number) => void): void {
  for (let i = 1; i < args.count; i++) push(i);
}

const handshake: readonly CommandFlag[] = ['noscript', 'loading', 'stale', 'fast', 'no_auth', 'allow_busy'];
const anyTime: readonly CommandFlag[] = ['loading', 'stale', 'fast'];

const command = family({ group: 'connection', categories: ['connection'] });

export const connectionCommands: readonly CommandSpec[] = [
  command('ping', {
    usage: '[message]',
    arity: -1,
    flags: ['fast'],
    since: '1.0.0',
    summary: 'Answers PONG, or the given message',
    ahead: true,
    outsideLog: { concerns: 'connection', catchesUp: (_args, { isListening }) => isListening },
    handler: ping,
  }),
  command('echo', {
    usage: 'message',
    arity: 2,
    flags: anyTime,
    since: '1.0.0',
    summary: 'Answers the given message',
    ahead: true,
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: ({ args, reply }) => reply.bulk(args.bytes, args.start(1), args.end(1)),
  }),
  command('hello', {
    usage: '[protover:int [AUTH username password] [SETNAME clientname]]',
    arity: -1,
    flags: handshake,
    since: '6.0.0',
    summary: 'Chooses the protocol, authenticates and names the connection',
    ahead: true,
    logsIn: true,
    secretsFrom: helloSecrets,
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: hello,
  }),
  command('auth', {
    usage: '[username] password',
    arity: -2,
    flags: handshake,
    since: '1.0.0',
    summary: 'Authenticates the connection',
    complexity: 'O(N) where N is the number of passwords defined for the user',
    logsIn: true,
    secretsFrom: authSecrets,
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: auth,
  }),
  command('select', {
    usage: 'index:int',
    arity: 2,
    flags: anyTime,
    since: '1.0.0',
    summary: "Changes the connection's database",
    ahead: true,
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: select,
  }),
  command('quit', {
    arity: -1,
    insideExec: 'now',
    flags: handshake,
    since: '1.0.0',
    summary: 'Closes the connection once its replies are out',
    outsideLog: { concerns: 'connection', catchesUp: true },
    handler: quit,
  }),
  command('reset', {
    arity: 1,
    insideExec: 'now',
    flags: handshake,
    since: '6.2.0',
    summary: 'Puts the connection back as it was when it was new',
    outsideLog: { concerns: 'connection', catchesUp: true },
    handler: reset,
  }),
  command('readonly', {
    arity: 1,
    flags: anyTime,
    group: 'cluster',
    since: '3.0.0',
    summary: "Reads of this connection take this node's own state, however old (HOLDFAST READ eventual)",
    ahead: true,
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: readOnly,
  }),
  command('readwrite', {
    arity: 1,
    flags: anyTime,
    group: 'cluster',
    since: '3.0.0',
    summary: 'Ends READONLY',
    ahead: true,
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: readWrite,
  }),
];
