// DEBUG, for tests of clients and of Holdfast, if enable-debug-command allows it. SLEEP stalls only its own connection,
// since no client may stop the engine.
import { encodingName } from '../../store/keyspace/types.ts';
import type { ServerApi, SessionApi } from '../api.ts';
import { replyHelp } from '../connection/commands.ts';
import type { CommandContext } from '../context.ts';
import { noEvents } from '../effects/events.ts';
import { changesNoKey } from '../effects/propagation.ts';
import { Errors } from '../errors.ts';
import { redis8EncodingName } from '../keys/encoding-names.ts';
import { family, type CommandSpec } from '../spec.ts';
import { DatasetDigest } from './debug-digest.ts';

const HELP = [
  'DIGEST',
  '    A digest of all keys, their values and whether they expire, the same that Redis gives.',
  'DIGEST-VALUE <key> [<key> ...]',
  '    The same of the values of keys, one each, whatever the key and the encoding.',
  'ERROR <string>',
  '    Answer with this error.',
  'LOADAOF, RELOAD [MERGE] [NOFLUSH] [NOSAVE]',
  '    Write every value as a snapshot has it, read it again, and compare. The data stay as they are.',
  'OBJECT <key>',
  '    Where and how the value of <key> is kept.',
  'PAUSE-CRON <0|1>',
  '    Whether this node leaves undone what it otherwise does some times a second.',
  'PROTOCOL <type>',
  '    Answer with a value of this type: string, integer, double, bignum, null, array,',
  '    set, map, attrib, push, verbatim, true or false.',
  'QUICKLIST-PACKED-THRESHOLD <size>',
  '    Changes nothing: long elements of a list stand among the others.',
  'RECORD <THROW|LOOP|HEAP> [<node> [<word>]]',
  '    Write a command that ends every node that applies it, or only this one. Once refused it is not taken again, but with another word it is.',
  'RECORD DIFFER <node> <key>',
  '    Write a command that deletes the key on that node alone, so that its data differ from those of the other members.',
  'SET-ACTIVE-EXPIRE <0|1>',
  '    Whether this node, while it leads, looks for expired keys that nobody reads.',
  'SET-DISABLE-DENY-SCRIPTS <0|1>',
  '    Changes nothing: scripts may always call DEBUG PROTOCOL and SLEEP, and no other DEBUG.',
  'SLEEP <seconds>',
  '    Answer after so long. Decimals allowed; only this connection waits.',
];

const NOT_ALLOWED =
  'ERR DEBUG command not allowed. If the enable-debug-command option is set to "local", you can run it from a local connection, otherwise you need to set this option in the configuration file, and then restart the server.';

const RECORD_FAULTS: readonly string[] = ['throw', 'loop', 'heap', 'differ'];

const command = family({ group: 'server', since: '1.0.0' });

/** DEBUG RECORD is a write: it ends every node, or the named one, that applies it, or makes its data differ. */
const record = command('debug', {
  arity: -3,
  flags: ['write', 'admin', 'noscript'],
  summary: 'Ends the nodes that apply it',
  forLog: (args, server, _users, session) => {
    if (!isAllowed(server, session)) return NOT_ALLOWED;
    const kind = args.latin1(2).toLowerCase();
    const [node, tag] = [3, 4].map((i) => (i < args.count ? args.latin1(i) : ''));
    if (kind === 'differ' && (args.count !== 5 || node === ''))
      return 'ERR DEBUG RECORD DIFFER takes the name of a node, and a key';
    return RECORD_FAULTS.includes(kind) && args.count <= 5
      ? ['DEBUG', 'RECORD', kind, node!, tag!]
      : `ERR DEBUG RECORD takes one of ${RECORD_FAULTS.join(', ').toUpperCase()}, and the name of a node`;
  },
  grows: 'never',
  propagates: changesNoKey,
  events: noEvents,
  handler: ({ args, db, reply, debugFault }) => {
    const differs = debugFault?.(args.latin1(2), args.latin1(3)) === true;
    const key = differs ? db.find(args.bytes, args.start(4), args.end(4)) : 0;
    if (key !== 0) db.remove(key);
    reply.ok();
  },
});

function isAllowed(server: ServerApi, session: SessionApi): boolean {
  const [directive] = server.config.get(['enable-debug-command']);
  const value = directive?.[1] ?? 'no';
  if (value === 'yes') return true;
  const { addr } = session.info;
  const local = addr.startsWith('127.') || addr.startsWith('[::1]:') || addr.startsWith('/');
  return value === 'local' && local;
}

function sleep(context: CommandContext): void {
  const { args, reply, server, session } = context;
  const seconds = parseFloat(args.latin1(2));
  if (!(seconds > 0)) return reply.ok();
  // Inside EXEC the reply comes at once, and the connection sleeps afterwards.
  const { inExec } = session;
  if (inExec) reply.ok();
  const ended = server.watching.holdsUp(context);
  session.defer((finish) => {
    server.after(seconds * 1000, () => {
      if (!inExec) session.deferredReply.ok();
      ended();
      finish();
    });
  });
}

function setActiveExpire({ args, reply, server }: CommandContext): void {
  server.debug.setActiveExpire(parseInt(args.latin1(2), 10) !== 0);
  reply.ok();
}

function pauseCron({ args, reply, server }: CommandContext): void {
  server.debug.pauseCron(parseInt(args.latin1(2), 10) !== 0);
  reply.ok();
}

/** Replies the same values as Redis. */
export function debugProtocol(context: CommandContext): void {
  const { args, reply } = context;
  switch (args.latin1(2).toLowerCase()) {
    case 'string':
      return reply.bulkText('Hello World');
    case 'integer':
      return reply.integer(12345);
    case 'double':
      return reply.double(3.141, context);
    case 'null':
      return reply.null();
    case 'array':
      reply.array(3);
      for (let i = 0; i < 3; i++) reply.integer(i);
      return;
    case 'set':
      reply.set(3);
      for (let i = 0; i < 3; i++) reply.integer(i);
      return;
    case 'map':
      reply.map(3);
      for (let i = 0; i < 3; i++) {
        reply.integer(i);
        reply.boolean(i === 1);
      }
      return;
    case 'attrib':
      if (reply.protocol === 3) {
        reply.attribute(1);
        reply.bulkText('key-popularity');
        reply.array(2);
        reply.bulkText('key:123');
        reply.integer(90);
      }
      return reply.bulkText('Some real reply following the attribute');
    case 'push':
      // RESP2 has no push messages.
      if (reply.protocol < 3) return reply.error('ERR RESP2 is not supported by this command');
      reply.push(2);
      reply.bulkText('server-cpu-usage');
      reply.integer(42);
      // A push is not a reply, so a client still waits for one.
      return reply.bulkText('Some real reply following the push reply');
    case 'true':
      return reply.boolean(true);
    case 'false':
      return reply.boolean(false);
    case 'verbatim':
      return reply.verbatim('This is a verbatim\nstring', 'txt');
    case 'bignum':
      return reply.bigNumber('1234567999999999999999999999999999999');
    default:
      return reply.error(
        'ERR Wrong protocol type name. Please use one of the following: string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false',
      );
  }
}

/** The address is the record's handle. */
function object(context: CommandContext): void {
  const { keyspace, reply } = context;
  const key = context.lookupPeek(2);
  if (key === 0) return reply.error(Errors.noSuchKey);
  const encoding = context.hasRedis8Forms ? redis8EncodingName(context, key) : encodingName(keyspace.encoding(key));
  const idleSeconds = keyspace.policy === 'lfu' ? 0 : Math.floor(keyspace.idleMs(key) / 1000);
  reply.simple(
    `Value at:0x${key.toString(16)} refcount:1 encoding:${encoding} ` +
      `memory:${keyspace.memoryUsage(key)} lru:${keyspace.accessClock(key)} lru_seconds_idle:${idleSeconds}`,
  );
}

function checkValues({ reply, server }: CommandContext): void {
  const error = server.debug.valuesError();
  if (error === undefined) reply.ok();
  else reply.error(`ERR ${error}`);
}

/**
 * Checks all values, where Redis saves and loads its file. The options matter only for a load that Redis refuses,
 * because the data already exist.
 */
function reload(context: CommandContext): void {
  const { args, keyspace, reply, scripting } = context;
  const given = new Set<string>();
  for (let i = 2; i < args.count; i++) given.add(args.latin1(i).toUpperCase());
  for (const option of given) {
    if (!['MERGE', 'NOFLUSH', 'NOSAVE'].includes(option))
      return reply.error('ERR DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options.');
  }
  const isThere =
    (scripting?.libraries.size ?? 0) > 0 ||
    Array.from({ length: keyspace.databases }, (_, i) => keyspace.database(i).size).some((size) => size > 0);
  if (given.has('NOFLUSH') && !given.has('MERGE') && isThere)
    return reply.error('ERR Error trying to load the RDB dump');
  checkValues(context);
}

function digestValues(context: CommandContext): void {
  const { args, db, keyspace, reply } = context;
  const digest = new DatasetDigest(keyspace, context);
  reply.array(args.count - 2);
  for (let i = 2; i < args.count; i++) reply.simple(digest.value(db.find(args.bytes, args.start(i), args.end(i))));
}

function debug(context: CommandContext): void {
  const { args, reply } = context;
  if (!isAllowed(context.server, context.session)) return reply.error(NOT_ALLOWED);
  if (args.count === 2 && args.is(1, 'HELP')) return replyHelp(reply, 'debug', HELP);
  if (args.count === 2 && args.is(1, 'DIGEST')) return reply.simple(new DatasetDigest(context.keyspace, context).all());
  if (args.count === 2 && args.is(1, 'LOADAOF')) return checkValues(context);
  if (args.count >= 2 && args.is(1, 'RELOAD')) return reload(context);
  if (args.count >= 2 && args.is(1, 'DIGEST-VALUE')) return digestValues(context);
  if (args.count === 3) {
    if (args.is(1, 'SLEEP')) return sleep(context);
    if (args.is(1, 'SET-ACTIVE-EXPIRE')) return setActiveExpire(context);
    if (args.is(1, 'PAUSE-CRON')) return pauseCron(context);
    if (args.is(1, 'SET-DISABLE-DENY-SCRIPTS') || args.is(1, 'QUICKLIST-PACKED-THRESHOLD')) return reply.ok();
    if (args.is(1, 'PROTOCOL')) return debugProtocol(context);
    if (args.is(1, 'OBJECT')) return object(context);
    if (args.is(1, 'ERROR')) {
      const text = args.latin1(2);
      return reply.error(text === '' ? Errors.syntax : text);
    }
  }
  reply.error(
    `ERR unknown subcommand or wrong number of arguments for '${args.latin1(1).slice(0, 128)}'. Try DEBUG HELP.`,
  );
}

export const debugCommands: readonly CommandSpec[] = [
  command('debug', {
    usage: 'subcommand [arg...]',
    arity: -2,
    flags: ['admin', 'noscript', 'loading', 'stale'],
    summary: 'Helps for tests',
    complexity: 'Depends on subcommand.',
    instead: { when: (args) => args.is(1, 'RECORD') && args.count > 2, spec: record },
    outsideLog: { concerns: 'node', catchesUp: false },
    handler: debug,
  }),
];
