// Makes an episode from a seed and the episode's number. The generator knows nothing of a server's state, so every part
// of an episode is an episode too. A step whose connection turns out to be blocked is skipped when it is played.
import { Prng } from '../../../../src/base/prng.ts';
import { closes, mayBeOvertakenByWrite, PASSWORDS } from './allowed.ts';
import { CONNECTIONS, mayBlock, nameOf, parseCommands, type Command, type Episode, type Step } from './episode.ts';

/**
 * Moves are separated by commas or lines, and a move that is listed twice is drawn twice as often. In a move, `{a/b}`
 * is one of the choices, `#` is 0 or 1, `%n` is a number that rises, `%other` is another connection, and `%near` is the
 * other connection on the same node.
 */
interface Theme {
  readonly moves: string;
  /** Commands that the first step sends. */
  readonly opening?: string;
  /** Keeps the theme apart from others, with one move in each step. */
  readonly isAlone?: boolean;
}

const EVENTS = `PSUBSCRIBE __keyspace@0__:*, SUBSCRIBE __keyevent@0__:{set/del/rpush/lpop}, SET s# %n, DEL s#`;

export const THEMES: Readonly<Record<string, Theme>> = {
  strings: {
    moves: `SET s# %n, SET s# %n {NX/XX/GET}, INCR s#, APPEND s# 1, GET s#, GET s#, MGET s0 s1, MSET s0 %n s1 %n
      GETDEL s#, {DEL/UNLINK/EXISTS/TYPE/STRLEN/PERSIST/EXPIRETIME} s#, EXPIREAT s# {4102444800/1}, RENAME s0 s1
      COPY s1 s0 REPLACE, DBSIZE, KEYS s*, LPUSH s# %n, GET, NOSUCH s#`,
  },
  collections: {
    moves: `HSET h# f# %n, HINCRBY h# f# 2, {HGET/HDEL} h# f#, HGETALL h#, {SADD/SREM/SISMEMBER} t# m#, SMEMBERS t#
      SUNIONSTORE t0 t0 t1, ZADD z# %n m#, ZINCRBY z# 1.5 m# | ZREVRANK z# m#, ZRANGE z# 0 -1 WITHSCORES, ZSCORE z# m#
      ZPOPMIN z#, RPUSH l# %n, LPOP l#, LRANGE l# 0 -1, DEL {h/t/z/l}#`,
  },
  databases: {
    moves: `SELECT #, SELECT #, SET s# %n, SET s# %n, GET s#, MOVE s# #, FLUSHDB, DBSIZE, INFO keyspace, INFO keyspace
      MEMORY STATS, EXPIREAT s# 4102444800, DEL s#, OBJECT ENCODING s#`,
  },
  transactions: {
    moves: `WATCH s#, WATCH s#, WATCH s0 s1 | GET s0, UNWATCH, SET s# %n, SET s# %n NX, DEL s#, MULTI | EXEC
      MULTI | INCR s# | GET s# | EXEC, MULTI | GET s0 | GET s1 | EXEC, MULTI | SET s# %n | DISCARD
      MULTI | SET s# %n | NOSUCH | EXEC, MULTI | LPOP s# | INCR s# | EXEC, MULTI | BLPOP l# 0 | EXEC, EXEC`,
  },
  pops: {
    moves: `{BLPOP/BRPOP} l# 0, BLPOP l0 l1 0, BLMOVE l0 l1 LEFT RIGHT 0, BLMPOP 0 1 l# LEFT COUNT 2, BZPOPMIN z# 0
      BLPOP l# 0.001, RPUSH l# %n, RPUSH l# %n, RPUSH l# %n more, ZADD z# %n m#, LPOP l#, LRANGE l# 0 -1, DEL l#
      MULTI | RPUSH l0 %n | DEL l0 | EXEC, MULTI | RPUSH l# %n | LLEN l# | EXEC, EVAL @pusher 1 l# %n`,
  },
  streams: {
    moves: `XREAD BLOCK 0 STREAMS x# $, XREAD BLOCK 0 STREAMS x# $, XREAD COUNT 2 STREAMS x# 0, XADD x# %n f v
      XADD x# MAXLEN 1 %n f v, XADD x0 %n f v | DEL x0, MULTI | XADD x0 %n f v | XADD x0 %n f v | EXEC, DEL x#
      XRANGE x# - +, XREAD BLOCK 1 STREAMS x# $`,
  },
  groups: {
    opening: 'XGROUP CREATE x0 g $ MKSTREAM',
    moves: `XGROUP CREATE x0 g $ MKSTREAM, XREADGROUP GROUP g w# BLOCK 0 STREAMS x0 >, XADD x0 %n f v, XADD x0 %n f v
      XREADGROUP GROUP g w# COUNT 1 STREAMS x0 {>/0}, XPENDING x0 g, {XLEN/XLEN/DEL} x0`,
  },
  // Redis runs the rest of a woken client's pipeline after all of the waker's, which no client can rely on.
  'commands behind a blocked one': {
    isAlone: true,
    moves: `GET s# | BLPOP l# 0 | GET s#, GET s# | XREAD BLOCK 0 STREAMS x0 $ | MGET s0 s1, SET s# %n, SET s# %n
      RPUSH l# %n, XADD x0 %n f v, CLIENT UNBLOCK @id%other`,
  },
  scripts: {
    moves: `SCRIPT LOAD @{reader/writer}, SCRIPT FLUSH, SCRIPT EXISTS @reader-sha @writer-sha, EVAL @reader 1 s#
      EVAL @writer 1 s# %n, {EVALSHA/EVALSHA_RO} @reader-sha 1 s#, EVALSHA @writer-sha 1 s# %n, EVAL_RO @readonly 1 s#
      SCRIPT EXISTS @readonly-sha, MULTI | EVALSHA @writer-sha 1 s# 1 | GET s# | EXEC`,
  },
  functions: {
    moves: `FUNCTION LOAD REPLACE @library{1/2}, FUNCTION LOAD @library{1/2}, FUNCTION DELETE lib, FUNCTION FLUSH
      FUNCTION LIST, FUNCTION STATS, FCALL bump 1 s#, {FCALL/FCALL_RO} peek 1 s#, FCALL_RO bump 1 s#`,
  },
  channels: {
    moves: `SUBSCRIBE news#, SUBSCRIBE news0 news1, PSUBSCRIBE {news*/other*}, SSUBSCRIBE news#, UNSUBSCRIBE news#
      {UNSUBSCRIBE/PUNSUBSCRIBE/SUNSUBSCRIBE}, PUBLISH news# direct%n, PUBLISH news# direct%n, SPUBLISH news# direct%n
      PUBSUB {NUMSUB/SHARDNUMSUB} news0 news1, PUBSUB {CHANNELS/SHARDCHANNELS}, PUBSUB NUMPAT, PING`,
  },
  'messages through the log': {
    moves: `SUBSCRIBE news#, SUBSCRIBE news#, UNSUBSCRIBE news#, UNSUBSCRIBE, PUBLISH news# direct%n, PING
      EVAL @publisher 1 s# news# logged%n, MULTI | INCR s# | PUBLISH news# logged%n | EXEC
      MULTI | PUBLISH news# logged%n | EXEC, MULTI | INCR s# | PUBSUB NUMSUB news# | EXEC`,
  },
  notifications: {
    opening: 'CONFIG SET notify-keyspace-events KEA',
    moves: `${EVENTS}, PUNSUBSCRIBE, UNSUBSCRIBE, INCR s#, RPUSH l# %n, LPOP l#, RENAME s0 s1, PING
      CONFIG SET notify-keyspace-events {KEA/KEA/K$/Egl/KEAn}`,
  },
  misses: {
    opening: 'CONFIG SET notify-keyspace-events KEAm',
    moves: `${EVENTS}, SUBSCRIBE __keyevent@0__:keymiss, GET s#, GET s#, EXISTS s#, MGET s0 s1`,
  },
  tracking: {
    moves: `HELLO 3 | CLIENT TRACKING ON, HELLO 3 | CLIENT TRACKING ON {NOLOOP/OPTIN/OPTOUT}, CLIENT TRACKING OFF
      HELLO 3 | CLIENT TRACKING ON BCAST PREFIX s, CLIENT CACHING {YES/NO} | GET s#, GET s#, GET s#, MGET s0 s1
      SET s# %n, SET s# %n, {INCR/DEL} s#, {FLUSHDB/PING/PING}, CLIENT TRACKINGINFO, CLIENT TRACKING ON`,
  },
  redirection: {
    moves: `CLIENT TRACKING ON REDIRECT @id%near, CLIENT TRACKING ON REDIRECT @id%near, SUBSCRIBE __redis__:invalidate
      GET s#, GET s#, SET s# %n, SET s# %n, PING`,
    isAlone: true,
  },
  settings: {
    moves: `CONFIG SET maxmemory-samples {3/4/6/7}, CONFIG GET maxmemory-samples, CONFIG GET maxmemory-samples
      CONFIG SET hash-max-listpack-entries {1/128}, CONFIG GET hash-max-listpack-entries, HSET h# f# %n | HLEN h#
      CONFIG SET maxmemory-samples none, CONFIG GET notify-keyspace-events`,
  },
  users: {
    opening: 'ACL SETUSER app on >secret +@all ~* &*',
    moves: `ACL SETUSER app reset on >secret +@all ~* &*, ACL SETUSER app {-get/+get/-set/-publish/off/on}
      ACL SETUSER app resetkeys ~s0 ~[lxz]*, ACL SETUSER app {resetchannels/allchannels}, ACL DELUSER app, AUTH app secret
      AUTH app {secret/wrong}, HELLO {2/3} AUTH app secret, GET s#, SET s# %n, PUBLISH news# direct%n, SUBSCRIBE news#
      ACL {USERS/WHOAMI}, ACL GETUSER app, ACL DRYRUN app GET s#, CLIENT KILL USER app`,
  },
  password: {
    isAlone: true,
    moves: `CONFIG SET requirepass ${PASSWORDS}, CONFIG GET requirepass, AUTH {one/two}, AUTH default {one/two}
      RESET, RESET | GET s#, AUTH {one/two} | GET s#, SET s# %n, GET s#`,
  },
  clients: {
    moves: `CLIENT LIST, CLIENT LIST, CLIENT LIST ID @id%other, CLIENT LIST TYPE {pubsub/normal}, CLIENT SETNAME name%n
      CLIENT KILL ID @id%other, CLIENT KILL ADDR @addr%other, CLIENT KILL TYPE pubsub, CLIENT UNBLOCK @id%other
      CLIENT UNBLOCK @id%other {ERROR/TIMEOUT}, BLPOP l# 0, XREAD BLOCK 0 STREAMS x# $, RPUSH l# %n, LRANGE l# 0 -1
      SUBSCRIBE news#, PUBSUB NUMSUB news#`,
  },
  leaving: {
    moves: `SUBSCRIBE news#, SUBSCRIBE news#, QUIT, RESET, HELLO {2/3}, PUBLISH news# direct%n, PUBSUB NUMSUB news#
      MULTI | PUBLISH news# logged%n | EXEC, SET s# %n | QUIT, MULTI | SET s# %n | RESET, GET s#, CLIENT GETNAME`,
  },
  'one node': {
    moves: `ROLE, SLOWLOG LEN, ACL LOG, INFO clients, WAIT 0 0, CONFIG {GET slowlog-max-len/SET slowlog-max-len %n}
      SET s# %n, GET s#, ECHO %n, PING`,
  },
};

/** Returns the random choices of one episode. */
function chooser(seed: number, number: number) {
  const random = new Prng(seed, number);
  const below = (bound: number): number => random.below(bound);
  const pick = <T>(choices: readonly T[]): T => random.pick(choices);
  let rising = 0;
  const move = (theme: Theme, connection: number): Command[] =>
    parseCommands(
      pick(theme.moves.split(/[,\n]/))
        .replace(/\{([^{}]*)\}/g, (_, choices: string) => pick(choices.split('/')))
        .replace(/#/g, () => String(below(2)))
        .replace(/%near/g, String((connection + 3) % CONNECTIONS))
        .replace(/%n/g, () => String(++rising))
        .replace(/%other/g, () => String((connection + 1 + below(CONNECTIONS - 1)) % CONNECTIONS)),
    );
  return { below, pick, move };
}

/**
 * Redis 8.8.0 has effects within a pipeline that no client can want. It sends no reply to a failed login while it has
 * other replies to send. It drops the output that the pipeline has caused for a client which it closes. It sends
 * broadcast invalidations by the modes that the connection has at the end of the pipeline.
 */
const beginsPipeline = (command: Command): boolean => ['AUTH', 'HELLO'].includes(nameOf(command)) || closes(command);
const endsPipeline = (command: Command): boolean => mayBlock(command) || command[0] === 'QUIT' || closes(command);

export function generate(seed: number, number: number): Episode {
  const { below, pick, move } = chooser(seed, number);
  const all = Object.values(THEMES);
  // Every theme has its turn. An episode mixes few of them, so that its commands meet on the same keys and channels.
  const first = all[number % all.length] as Theme;
  const mixable = all.filter((theme) => theme.isAlone !== true);
  const themes = [first, ...Array.from({ length: first.isAlone === true ? 0 : below(3) }, () => pick(mixable))];
  const movesMax = first.isAlone === true ? 1 : pick([1, 1, 3, 6]);
  const showsWrites = themes.some(({ moves }) => /BLPOP|BLOCK|__key/.test(moves));
  const isComplete = (commands: readonly Command[]): boolean =>
    commands.some(endsPipeline) || (showsWrites && mayBeOvertakenByWrite(commands.at(-1) ?? []));

  const steps: Step[] = [];
  for (const { opening } of themes)
    if (opening !== undefined) steps.push({ connection: below(CONNECTIONS), commands: parseCommands(opening) });
  for (let connection = 0; connection < CONNECTIONS; connection++)
    if (below(3) > 0) steps.push({ connection, commands: [['HELLO', '3']] });
  for (let left = 20 + below(30); left > 0; left--) {
    const connection = below(CONNECTIONS);
    let commands: Command[] = [];
    for (let moves = 1 + below(movesMax); moves > 0 && !isComplete(commands); moves--) {
      const next = move(pick(themes), connection);
      if (commands.length === 0 || !next.some(beginsPipeline)) commands = commands.concat(next);
    }
    steps.push({ connection, commands });
  }
  return steps;
}
