// CLIENT. LIST, KILL and UNBLOCK may reach other members (src/server/sessions/client-list.ts). CLIENT TRACKING is in
// tracking.ts.
import type { Args } from '../../resp/args.ts';
import type { Reply } from '../../resp/reply.ts';
import { ENDPOINT_TYPES, type ClientInfo, type ClientLine, type PauseRequest, type SessionApi } from '../api.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import { family, type CommandFlag, type CommandSpec } from '../spec.ts';
import { CAPA_REDIRECT, isFilterName, parseClientFilters } from './client-filters.ts';
import {
  CLIENT_NAME_BYTES_MAX,
  clientNameOrReply,
  integerOrReply,
  replyHelp,
  replyUnknownSubcommand,
  replyWrongForm,
  wrongFormError,
} from './commands.ts';
import { trackingCommands } from './tracking.ts';

const HELP = [
  'CACHING (YES|NO)',
  '    Whether the reads of the next command are tracked.',
  'CAPA <capability> [<capability> ...]',
  '    Note what this client can do, for the filter CAPA. No node redirects a client because of it.',
  'GETNAME',
  "    This connection's name.",
  'GETREDIR',
  '    The connection that invalidation messages go to.',
  'ID',
  "    This connection's number.",
  'INFO',
  "    This connection's line of CLIENT LIST.",
  'KILL <ip:port>',
  '    Close the connection from that address.',
  'KILL <option> <value> [<option> <value> [...]]',
  '    Close the connections that match all options, on the members that admin-scope or ID names:',
  '    ID <id> [<id> ...], ADDR <ip:port>, LADDR <ip:port>, IP <ip>, USER <name>, NAME <name>,',
  '    TYPE (NORMAL|MASTER|REPLICA|PUBSUB), DB <number>, FLAGS <letters>, CAPA <letters>,',
  '    LIB-NAME <name>, LIB-VER <version>, and each of these with NOT- before it;',
  '    MAXAGE <seconds>, IDLE <seconds>: at least so old or idle; SKIPME (YES|NO), default YES.',
  'LIST [<option> <value> [...]]',
  '    The connections, a line each. Takes the options of KILL; SKIPME is NO by default.',
  'MAINT_NOTIFICATIONS (ON|OFF) [MOVING-ENDPOINT-TYPE <type>]',
  '    Whether this connection is told to move to another node before a clean stop. Needs RESP3.',
  '    Types: INTERNAL-IP, INTERNAL-FQDN, EXTERNAL-IP, EXTERNAL-FQDN, or NONE for no address.',
  'NO-EVICT (ON|OFF)',
  '    Keep this connection when client memory is short.',
  'NO-TOUCH (ON|OFF)',
  '    Commands of this connection leave the access clocks of keys alone.',
  'PAUSE <milliseconds> [WRITE|ALL] [NODE]',
  '    Let clients, or only their writes, wait: on the members that admin-scope names, or on this NODE.',
  'REPLY (ON|OFF|SKIP)',
  '    Whether this connection gets replies.',
  'SETINFO (LIB-NAME|LIB-VER) <value>',
  '    What the library of this client is.',
  'SETNAME <name>',
  '    Name this connection.',
  'TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> [...]]',
  '         [OPTIN] [OPTOUT] [NOLOOP]',
  '    Client-side caching.',
  'TRACKINGINFO',
  '    The state of client-side caching.',
  'UNBLOCK <id> [TIMEOUT|ERROR]',
  '    Wake a client that waits in a blocking command.',
  'UNPAUSE',
  '    End CLIENT PAUSE, of this node and of all members.',
];

/** Follows Redis 7.2, but only if the client has set any. */
function libraryFields({ library: { name, version } }: ClientInfo): string {
  return name === '' && version === '' ? '' : ` lib-name=${name} lib-ver=${version}`;
}

function redis8Fields({ library, ioThread, traffic, commandsDone }: ClientInfo): string {
  return (
    ` lib-name=${library.name} lib-ver=${library.version} io-thread=${ioThread}` +
    ` tot-net-in=${traffic.inputBytes} tot-net-out=${traffic.outputBytes} tot-cmds=${commandsDone}` +
    ` read-events=${traffic.reads} avg-pipeline-len-sum=${traffic.commands} avg-pipeline-len-cnt=${traffic.pipelines}`
  );
}

/** Returns a line of CLIENT LIST, without its line feed. Some clients refuse fields that they do not know. */
export function clientLine(client: ClientInfo, hasRedis8Forms: boolean): string {
  return (
    `id=${client.id} addr=${client.addr} laddr=${client.laddr} fd=${client.fd} name=${client.name}` +
    ` age=${client.ageSeconds} idle=${client.idleSeconds} flags=${client.flags === '' ? 'N' : client.flags} db=${client.db}` +
    ` sub=${client.channels} psub=${client.patterns} ssub=${client.shardChannels} multi=${client.multi}` +
    (hasRedis8Forms ? ` watch=${client.watch}` : '') +
    ` qbuf=${client.queryBufferBytes} qbuf-free=${client.queryBufferFreeBytes}` +
    ` argv-mem=${client.argvBytes} multi-mem=${client.multiBytes} rbs=0 rbp=0 obl=${client.outputBufferBytes}` +
    ` oll=${client.outputListLength} omem=${client.outputListBytes}` +
    // Replies never refer to stored values.
    (hasRedis8Forms ? ' omem-shared=0 omem-unshared=0' : '') +
    ` tot-mem=${client.totalBytes} events=r` +
    ` cmd=${client.lastCommand === '' ? 'NULL' : client.lastCommand} user=${client.user} redir=${client.redirect} resp=${client.protocol}` +
    (hasRedis8Forms ? redis8Fields(client) : libraryFields(client)) +
    (client.capabilities === '' ? '' : ` capa=${client.capabilities}`)
  );
}

/** Replies an error if it returns undefined. */
function switchOrReply(context: CommandContext, i: number): boolean | undefined {
  if (context.args.is(i, 'ON')) return true;
  if (context.args.is(i, 'OFF')) return false;
  context.reply.error(Errors.syntax);
  return undefined;
}

/** Returns whether CLIENT LIST has Redis's form with ids alone, which lists them in the given order. */
function hasOnlyIds(args: Args): boolean {
  if (args.count < 4 || !args.is(2, 'ID')) return false;
  for (let i = 4; i < args.count; i++) if (isFilterName(args.latin1(i))) return false;
  return true;
}

const replyLines = (reply: Reply, lines: readonly ClientLine[]): void =>
  reply.verbatim(lines.map(({ text }) => `${text}\n`).join(''), 'txt');

const replyCount = (reply: Reply, result: number | string): void =>
  typeof result === 'string' ? reply.error(result) : reply.integer(result);

function list(context: CommandContext): void {
  const { args, hasRedis8Forms, reply, server, session } = context;
  if (hasOnlyIds(args)) return listByIds(context);
  const filter = parseClientFilters(context, 'list');
  if (typeof filter === 'string') return reply.error(filter);
  server.clients.list(session, reply, filter, hasRedis8Forms, replyLines);
}

function listByIds(context: CommandContext): void {
  const { args, hasRedis8Forms, reply, server, session } = context;
  const ids: number[] = [];
  for (let i = 3; i < args.count; i++) {
    const id = integerOrReply(context, i, 'ERR Invalid client ID');
    if (id === undefined) return;
    ids.push(Number(id));
  }
  server.clients.list(session, reply, [{ name: 'ID', value: ids, isNegated: false }], hasRedis8Forms, (to, lines) => {
    const byId = new Map(lines.map((line) => [line.id, line]));
    replyLines(
      to,
      ids.flatMap((id) => byId.get(id) ?? []),
    );
  });
}

function kill(context: CommandContext): void {
  const { args, reply, server, session } = context;
  if (args.count === 3)
    return server.clients.kill(
      session,
      reply,
      [{ name: 'ADDR', value: args.latin1(2), isNegated: false }],
      (to, killed) => {
        if (typeof killed === 'string') to.error(killed);
        else if (killed === 0) to.error('ERR No such client');
        else to.ok();
      },
    );
  const filter = parseClientFilters(context, 'kill');
  if (typeof filter === 'string') return reply.error(filter);
  server.clients.kill(session, reply, filter, replyCount);
}

/** Ignores unknown capabilities, as Valkey does. */
function capa({ args, reply, session }: CommandContext): void {
  for (let i = 2; i < args.count; i++) if (args.is(i, 'REDIRECT')) session.capabilities = CAPA_REDIRECT;
  reply.ok();
}

function maintNotifications(context: CommandContext): void {
  const { args, reply, session } = context;
  const hasType = args.count === 5 && args.is(3, 'MOVING-ENDPOINT-TYPE');
  if (args.count > 3 && !hasType) return reply.error(Errors.syntax);
  const on = switchOrReply(context, 2);
  if (on === undefined) return;
  const endpointType = hasType ? ENDPOINT_TYPES.find((type) => args.is(4, type.toUpperCase())) : 'internal-ip';
  if (endpointType === undefined)
    return reply.error(`ERR moving-endpoint-type must be one of ${ENDPOINT_TYPES.join(', ')}`);
  if (on && session.protocol !== 3) return reply.error('ERR maintenance notifications need RESP3: send HELLO 3 first');
  session.maintenance = on ? { endpointType, db: session.db } : undefined;
  reply.ok();
}

/** Returns what CLIENT PAUSE asks for, or its error. */
export function pauseRequestOf(args: Args, wallMs: number): PauseRequest | string {
  const isOfNode = args.count > 3 && args.is(args.count - 1, 'NODE');
  const count = args.count - Number(isOfNode);
  if (count > 4) return wrongFormError(args);
  const mode = count === 4 && args.is(3, 'WRITE') ? 'write' : 'all';
  if (count === 4 && mode === 'all' && !args.is(3, 'ALL')) return 'ERR CLIENT PAUSE mode must be WRITE or ALL';
  const timeoutMs = args.integer64(2);
  if (timeoutMs === undefined) return 'ERR timeout is not an integer or out of range';
  if (timeoutMs < 0n) return 'ERR timeout is negative';
  if (timeoutMs + BigInt(Math.floor(wallMs)) >= 2n ** 63n) return 'ERR timeout is out of range';
  return { mode, durationMs: Math.min(Number(timeoutMs), Number.MAX_SAFE_INTEGER), isOfNode };
}

function pause({ args, reply, server, session }: CommandContext): void {
  const request = pauseRequestOf(args, server.wallMs());
  if (typeof request === 'string') reply.error(request);
  else server.pause.begin(session, reply, request);
}

function replyMode({ args, reply, session }: CommandContext): void {
  if (args.is(2, 'ON')) {
    session.replyMode = 'on';
    reply.ok();
  } else if (args.is(2, 'OFF')) {
    session.replyMode = 'off';
  } else if (args.is(2, 'SKIP')) {
    if (session.replyMode !== 'off') session.replyMode = 'skip-next';
  } else {
    reply.error(Errors.syntax);
  }
}

function unblock(context: CommandContext): void {
  const { args, reply, server, session } = context;
  if (args.count > 4) return replyWrongForm(context);
  if (args.count === 4 && !args.is(3, 'TIMEOUT') && !args.is(3, 'ERROR')) {
    return reply.error('ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR');
  }
  const id = integerOrReply(context, 2);
  if (id === undefined) return;
  server.clients.unblock(session, reply, Number(id), args.count === 4 && args.is(3, 'ERROR'), replyCount);
}

function getName({ reply, session }: CommandContext): void {
  if (session.name === '') reply.null();
  else reply.bulkText(session.name);
}

function setName(context: CommandContext): void {
  const name = clientNameOrReply(context, 2);
  if (name === undefined) return;
  context.session.name = name;
  context.reply.ok();
}

function setInfo({ args, reply, session }: CommandContext): void {
  const isName = args.is(2, 'LIB-NAME');
  if (!isName && !args.is(2, 'LIB-VER')) return reply.error(`ERR Unrecognized option '${args.latin1(2)}'`);
  if (args.length(3) > CLIENT_NAME_BYTES_MAX)
    return reply.error(`ERR ${isName ? 'lib-name' : 'lib-ver'} has at most ${CLIENT_NAME_BYTES_MAX} bytes`);
  const value = args.latin1(3);
  if (!/^[!-~]*$/.test(value))
    return reply.error(`ERR ${isName ? 'lib-name' : 'lib-ver'} cannot contain spaces, newlines or special characters.`);
  session.library[isName ? 'name' : 'version'] = value;
  reply.ok();
}

function setSwitch(set: (session: SessionApi, on: boolean) => void): (context: CommandContext) => void {
  return (context) => {
    const on = switchOrReply(context, 2);
    if (on === undefined) return;
    set(context.session, on);
    context.reply.ok();
  };
}

const flags: readonly CommandFlag[] = ['noscript', 'loading', 'stale'];
const adminFlags: readonly CommandFlag[] = ['admin', 'noscript', 'loading', 'stale'];
const TYPE = 'TYPE (NORMAL|MASTER|REPLICA|PUBSUB)';
const ANY_TYPE = 'TYPE (NORMAL|MASTER|PRIMARY|SLAVE|REPLICA|PUBSUB)';
const ID = 'ID client-id:int...';
const ORIGIN = ['USER username', 'ADDR address', 'LADDR address'];
const TRAITS = ['FLAGS flags', 'LIB-NAME name', 'LIB-VER version', 'DB db:int', 'CAPA capa', 'IP ip'];
const SHARED = [...ORIGIN, 'SKIPME (YES|NO)', 'MAXAGE maxage:int', 'NAME name', 'IDLE idle:int', ...TRAITS];
const negatedFilters = (type: string): string[] =>
  [type, ID, ...ORIGIN, 'NAME name', ...TRAITS].map((filter) => `NOT-${filter}`);
const KILL_FILTERS = [ID, ANY_TYPE, ...SHARED, ...negatedFilters(ANY_TYPE)];
const LIST_FILTERS = [TYPE, ID, ...SHARED, ...negatedFilters(TYPE)];
const perClient = 'O(N) where N is the number of client connections';

const command = family({ group: 'connection', categories: ['connection'] });

export const clientCommands: readonly CommandSpec[] = [
  command('client', {
    arity: -2,
    categories: [],
    since: '2.4.0',
    summary: 'Commands about client connections',
    complexity: 'Depends on subcommand.',
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: replyUnknownSubcommand,
    subcommands: [
      ...trackingCommands,
      command('capa', {
        usage: 'capability...',
        arity: -3,
        flags: [...flags, 'allow_busy'],
        since: '8.0.0',
        summary: 'Notes what the client can do',
        ahead: true,
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: capa,
      }),
      command('getname', {
        arity: 2,
        flags,
        since: '2.6.9',
        summary: "The connection's name",
        ahead: true,
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: getName,
      }),
      command('help', {
        arity: 2,
        flags: ['loading', 'stale'],
        since: '5.0.0',
        summary: 'The subcommands of CLIENT',
        ahead: true,
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: ({ reply }) => replyHelp(reply, 'client', HELP),
      }),
      command('id', {
        arity: 2,
        flags,
        since: '5.0.0',
        summary: "The connection's number",
        ahead: true,
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: ({ reply, session }) => reply.integer(session.clientId),
      }),
      command('info', {
        arity: 2,
        flags,
        since: '6.2.0',
        summary: "The connection's line of CLIENT LIST",
        ahead: true,
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: ({ hasRedis8Forms, reply, session }) =>
          reply.verbatim(`${clientLine(session.info, hasRedis8Forms)}\n`, 'txt'),
      }),
      command('kill', {
        usage: `(address|(${KILL_FILTERS.join('|')})...)`,
        arity: -3,
        flags: adminFlags,
        since: '2.4.0',
        summary: 'Closes connections',
        complexity: perClient,
        ahead: false,
        outsideLog: { concerns: 'cluster', catchesUp: true },
        handler: kill,
      }),
      command('list', {
        usage: LIST_FILTERS.map((filter) => `[${filter}]`).join(' '),
        arity: -2,
        flags: adminFlags,
        since: '2.4.0',
        summary: 'Lists connections',
        complexity: perClient,
        ahead: false,
        outsideLog: { concerns: 'cluster', catchesUp: true },
        handler: list,
      }),
      command('maint_notifications', {
        usage: '(ON|OFF) [MOVING-ENDPOINT-TYPE type]',
        arity: -3,
        flags,
        since: '8.0.0',
        summary: 'Whether the connection is told to move before a clean stop',
        ahead: true,
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: maintNotifications,
      }),
      command('no-evict', {
        usage: '(ON|OFF)',
        arity: 3,
        flags: adminFlags,
        since: '7.0.0',
        summary: 'Keeps the connection when client memory is short',
        ahead: true,
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: setSwitch((session, on) => (session.noEvict = on)),
      }),
      command('no-touch', {
        usage: '(ON|OFF)',
        arity: 3,
        flags,
        since: '7.2.0',
        summary: "The connection's commands leave the access clocks of keys alone",
        ahead: true,
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: setSwitch((session, on) => (session.noTouch = on)),
      }),
      command('pause', {
        usage: 'timeout:int [WRITE|ALL] [NODE]',
        arity: -3,
        flags: adminFlags,
        since: '3.0.0',
        summary: 'Lets clients wait for some time',
        ahead: false,
        outsideLog: { concerns: 'node', catchesUp: true },
        handler: pause,
      }),
      command('reply', {
        usage: '(ON|OFF|SKIP)',
        arity: 3,
        flags,
        since: '3.2.0',
        summary: 'Whether the connection gets replies',
        ahead: true,
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: replyMode,
      }),
      command('setinfo', {
        usage: '(LIB-NAME libname|LIB-VER libver)',
        arity: 4,
        flags,
        since: '7.2.0',
        summary: "What the client's library is",
        ahead: true,
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: setInfo,
      }),
      command('setname', {
        usage: 'connection-name',
        arity: 3,
        flags,
        since: '2.6.9',
        summary: 'Names the connection',
        ahead: true,
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: setName,
      }),
      command('unblock', {
        usage: 'client-id:int [TIMEOUT|ERROR]',
        arity: -3,
        flags: adminFlags,
        since: '5.0.0',
        summary: 'Wakes a client that waits in a blocking command',
        complexity: 'O(log N) where N is the number of client connections',
        ahead: false,
        outsideLog: { concerns: 'cluster', catchesUp: true },
        handler: unblock,
      }),
      command('unpause', {
        arity: 2,
        flags: adminFlags,
        since: '6.2.0',
        summary: 'Ends CLIENT PAUSE',
        complexity: 'O(N) Where N is the number of paused clients',
        ahead: false,
        outsideLog: { concerns: 'node', catchesUp: true },
        handler: ({ reply, server, session }) => server.pause.end(session, reply),
      }),
    ],
  }),
];
