// Commands that scripts may call. Scripts run on every node, so replies must follow from the machine's state and the
// record alone. All writes qualify; reads are listed here, or declare `repliesAlike`. Commands about the node
// itself reply a constant or are refused.
import { runWithoutBlock } from '../../old/bodies/script-calls.ts';
import type { OldName } from '../../old/old.ts';
import { pong } from '../connection/commands.ts';
import type { CommandContext } from '../context.ts';
import { replyTime } from '../record-clock.ts';
import { waitAofInScript, waitInScript } from '../server/admin.ts';
import { withoutEntries } from '../server/command-log.ts';
import { debugProtocol } from '../server/debug.ts';
import { memoryUsage } from '../server/memory.ts';
import { redisVersionInScripts } from '../server/redis-version.ts';
import type { CommandSpec, Handler } from '../spec.ts';
import type { CommandTable } from '../table.ts';
import { isUndoable } from '../undo.ts';
import { padsString, priced, runPadding } from './call-prices.ts';

/** Reads that reply the same on every node. */
const SAME_EVERYWHERE: ReadonlySet<string> = new Set([
  ...['get', 'mget', 'getrange', 'substr', 'strlen', 'lcs', 'getbit', 'bitcount', 'bitpos', 'bitfield_ro', 'pfcount'],
  ...[
    'hexists',
    'hget',
    'hgetall',
    'hkeys',
    'hlen',
    'hmget',
    'hstrlen',
    'hvals',
    'hrandfield',
    'hscan',
    'httl',
    'hpttl',
    'hexpiretime',
    'hpexpiretime',
  ],
  'digest',
  ...['llen', 'lindex', 'lrange', 'lpos'],
  ...[
    'sismember',
    'smismember',
    'scard',
    'smembers',
    'srandmember',
    'sscan',
    'sunion',
    'sinter',
    'sdiff',
    'sintercard',
  ],
  ...[
    'zcard',
    'zscore',
    'zmscore',
    'zrank',
    'zrevrank',
    'zrange',
    'zrangebylex',
    'zrangebyscore',
    'zrevrange',
    'zrevrangebylex',
  ],
  ...['zrevrangebyscore', 'zcount', 'zlexcount', 'zrandmember', 'zscan', 'zunion', 'zinter', 'zintercard', 'zdiff'],
  ...[
    'geodist',
    'geohash',
    'geopos',
    'georadius_ro',
    'georadiusbymember_ro',
    'geosearch',
    'georadius',
    'georadiusbymember',
  ],
  ...['xlen', 'xrange', 'xrevrange', 'xread', 'xpending', 'xinfo|stream', 'xinfo|groups', 'xinfo|consumers'],
  ...[
    'exists',
    'touch',
    'type',
    'ttl',
    'pttl',
    'expiretime',
    'pexpiretime',
    'keys',
    'randomkey',
    'scan',
    'dbsize',
    'dump',
    'sort_ro',
    'sort',
  ],
  ...['object|encoding', 'object|refcount'],
]);

export const repliesAlikeEverywhere = (read: CommandSpec, fullName: string): boolean =>
  read.repliesAlike === true || SAME_EVERYWHERE.has(fullName);

/** Returns why not every node can run a client's command and make its reply; undefined if all can. */
export function whyNotAlike(spec: CommandSpec, fullName: string): string | undefined {
  if (spec.group === 'memcached') return 'it is for clients of memcached-port';
  switch (spec.class) {
    case 'write':
      return spec.flags.includes('admin') || spec.forLog !== undefined ? 'it is for operators' : undefined;
    case 'read':
      // Outside scripts, a cursor follows the layout of a node's own tables.
      return repliesAlikeEverywhere(spec, fullName) && !spec.name.endsWith('scan')
        ? undefined
        : 'its reply depends on the node';
    case 'session':
      return 'it depends on the connection or the node';
  }
}

/** Replies the same moment to all calls of a script, as Redis does. */
function time(context: CommandContext): void {
  replyTime(context.reply, (context.scriptTimeUs ||= context.clock.nowUs(context)));
}

/** Holds until the script ends. */
function select(context: CommandContext): void {
  const { args, reply, keyspace } = context;
  const number = args.integer(1);
  if (args.integer64(1) === undefined) return reply.error('ERR value is not an integer or out of range');
  if (!(number >= 0 && number < keyspace.databases)) return reply.error('ERR DB index is out of range');
  context.db = keyspace.database(number);
  reply.ok();
}

/** Allows what is the same on all nodes. */
function debug(context: CommandContext): void {
  const { args, reply } = context;
  if (args.count === 3 && args.is(1, 'PROTOCOL')) debugProtocol(context);
  // A script's clock stands still.
  else if (args.count === 3 && args.is(1, 'SLEEP')) reply.ok();
  else reply.error('ERR This Redis command is not allowed from script');
}

/** Refuses, since an empty list would be false, and each node has other subscribers. */
function channels({ old, reply }: CommandContext): void {
  if (old.scriptsSeeNoChannels) reply.array(0);
  else reply.error('ERR This Redis command is not allowed from script');
}

/** Refuses a command whose reply differs between the nodes that run the script. Old logs get `constant` instead. */
function ofEachNode(constant: Handler): Handler {
  return (context) => {
    if (context.old.scriptsSeeFalseFigures) constant(context);
    else
      context.reply.error('ERR This Redis command is not allowed from script, since each node has figures of its own');
  };
}

/** Replacements for commands about the node itself. */
const IN_PLACE: Readonly<Record<string, Handler>> = {
  time,
  select,
  debug,
  ping: pong,
  wait: waitInScript,
  waitaof: waitAofInScript,
  lastsave: ({ reply, publishing }) => reply.integer(Math.floor((publishing.newest?.timeMs ?? 0) / 1000)),
  info: ({ old, reply }) => reply.verbatim(`# Server\r\nredis_version:${redisVersionInScripts(old)}\r\n`, 'txt'),
  'memory|usage': memoryUsage,
  'object|idletime': ofEachNode((context) =>
    context.lookupPeek(2) === 0 ? context.reply.null() : context.reply.integer(0),
  ),
  'slowlog|get': ofEachNode(({ reply }) => reply.array(0)),
  'slowlog|len': ofEachNode(({ reply }) => reply.integer(0)),
  'commandlog|get': ofEachNode(withoutEntries.get),
  'commandlog|len': ofEachNode(withoutEntries.len),
  'pubsub|channels': channels,
};

/** Blocking commands that scripts may call, whatever the flags say. None of them waits in a script. */
const BLOCKING: ReadonlySet<string> = new Set([
  'blpop',
  'brpop',
  'brpoplpush',
  'blmove',
  'bzpopmin',
  'bzpopmax',
  'wait',
]);

function refusedByOf(name: string): OldName | undefined {
  if (BLOCKING.has(name)) return 'noBlockingInScripts';
  return name === 'memory|usage' ? 'noMemoryUsageInScripts' : undefined;
}

/** Session commands that use only their arguments. */
const ARGUMENTS_ONLY: ReadonlySet<string> = new Set(['echo']);

export interface Callable {
  /** Plain handler, and one that also counts what it visits (call-prices.ts). */
  readonly handler: Handler;
  readonly pricedHandler: Handler;
  readonly mayWrite: boolean;
  readonly needsMemory: boolean;
  /** False for a command that makes the script's writes so far final. */
  readonly isUndoable: boolean;
  /** Old behaviour under which scripts may not call the command. */
  readonly refusedBy: OldName | undefined;
}

export class CallableCommands {
  readonly #table: CommandTable;
  readonly #callable = new Map<CommandSpec, Callable | undefined>();

  constructor(table: CommandTable) {
    this.#table = table;
  }

  /** Returns undefined if scripts may not call the command. */
  find(spec: CommandSpec): Callable | undefined {
    const known = this.#callable.get(spec);
    if (known !== undefined || this.#callable.has(spec)) return known;
    const handler = this.#handlerOf(spec);
    const { flags } = spec;
    const mayWrite = spec.class === 'write' || flags.includes('write');
    const callable = handler && {
      handler,
      pricedHandler: priced(spec, handler, mayWrite),
      mayWrite,
      needsMemory: flags.includes('denyoom'),
      isUndoable: Object.hasOwn(IN_PLACE, this.#table.fullName(spec)) || !mayWrite || isUndoable(spec),
      refusedBy: refusedByOf(this.#table.fullName(spec)),
    };
    this.#callable.set(spec, callable);
    return callable;
  }

  #handlerOf(spec: CommandSpec): Handler | undefined {
    const name = this.#table.fullName(spec);
    const inPlace = Object.hasOwn(IN_PLACE, name) ? IN_PLACE[name] : undefined;
    if (inPlace !== undefined) return inPlace;
    if (spec.flags.includes('noscript') && !BLOCKING.has(name)) return undefined;
    const follows =
      spec.class === 'write' || (spec.class === 'read' ? repliesAlikeEverywhere(spec, name) : ARGUMENTS_ONLY.has(name));
    if (!follows) return undefined;
    const { handler } = spec;
    if (padsString(spec)) return (context) => runPadding(context, handler);
    if (name !== 'xread' && name !== 'xreadgroup') return handler;
    return (context) => (context.old.noBlockingInScripts ? runWithoutBlock(context, handler) : handler(context));
  }
}
