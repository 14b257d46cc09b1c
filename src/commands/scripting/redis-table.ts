// Table `redis`. Its errors are tables, as in Redis 7.0.
import { sha1Hex } from '../../base/sha.ts';
import { withoutEnd } from '../../base/trim-end.ts';
import { stringArgument } from '../lua/arguments.ts';
import { stringToNumber } from '../lua/numbers.ts';
import type { LuaState } from '../lua/state.ts';
import {
  FIELD_BYTES,
  LuaError,
  type LuaFunction,
  LuaTable,
  type LuaValue,
  NOTHING,
  TABLE_BYTES,
} from '../lua/values.ts';
import { raised } from './raised.ts';
import { registerFunction } from './registrations.ts';
import { ScriptRun } from './run.ts';
import { errorTable } from './value-reply.ts';

const LOG_LEVELS = { LOG_DEBUG: 0, LOG_VERBOSE: 1, LOG_NOTICE: 2, LOG_WARNING: 3 } as const;
const REPLICATION = { REPL_NONE: 0, REPL_AOF: 1, REPL_SLAVE: 2, REPL_REPLICA: 2, REPL_ALL: 3 } as const;

function runOf(state: LuaState, what: string): ScriptRun {
  if (state instanceof ScriptRun) return state;
  throw raised(`${what} can only be called inside a script invocation`);
}

const call: LuaFunction = (state, ...values) => {
  const run = runOf(state, 'redis.call/pcall');
  const value = run.calls.call(run, values);
  if (run.failed) throw new LuaError(value);
  return value;
};

const pcall: LuaFunction = (state, ...values) => {
  const run = runOf(state, 'redis.call/pcall');
  return run.calls.call(run, values);
};

/** Makes an error of a code and a message. */
function errorReply(text: string): LuaTable {
  const bare = text.startsWith('-') ? text.slice(1) : text;
  const trimmed = withoutEnd(bare, '\r\n');
  return errorTable(bare.includes(' ') ? trimmed : `ERR ${trimmed}`);
}

function oneString(make: (text: string) => LuaTable): LuaFunction {
  return (state, ...args) => {
    const [text] = args;
    state.budget.hold(TABLE_BYTES + 2 * FIELD_BYTES);
    if (typeof text === 'string') state.budget.read(text);
    return args.length === 1 && typeof text === 'string'
      ? make(text)
      : errorTable('ERR wrong number or type of arguments');
  };
}

const SHA_STEPS = 50;
const SHA_BYTES = 96;

const sha1hex: LuaFunction = (state, ...args) => {
  if (args.length !== 1) throw raised('wrong number of arguments');
  const [value] = args;
  const text = typeof value === 'string' || typeof value === 'number' ? stringArgument(state, args, 0) : '';
  state.budget.spend(SHA_STEPS + (text.length >>> 3));
  state.budget.work(text.length >>> 1);
  state.budget.hold(SHA_BYTES);
  return sha1Hex(text);
};

/** Converts a value to an integer like C; strings count too. */
function wholeOr(otherwise: number, value: LuaValue): number {
  const number = typeof value === 'string' ? stringToNumber(value) : value;
  return typeof number === 'number' ? Math.trunc(number) : otherwise;
}

/** Writes nothing: scripts run on every node, and again when a log is replayed. */
const log: LuaFunction = (state, ...args) => {
  if (args.length < 2) throw raised('redis.log() requires two arguments or more.');
  const level = wholeOr(NaN, args[0]);
  if (Number.isNaN(level)) throw raised('First argument must be a number (log level).');
  if (level < LOG_LEVELS.LOG_DEBUG || level > LOG_LEVELS.LOG_WARNING)
    throw raised(state instanceof ScriptRun && state.hasRedis8Forms ? 'Invalid log level.' : 'Invalid debug level.');
  return NOTHING;
};

const setresp: LuaFunction = (state, ...args) => {
  const run = runOf(state, 'redis.setresp');
  if (args.length !== 1) throw raised('redis.setresp() requires one argument.');
  const version = wholeOr(0, args[0]);
  if (version !== 2 && version !== 3) throw raised('RESP version must be 2 or 3.');
  run.protocol = version;
  return NOTHING;
};

/** Changes nothing: the log has the script itself. */
const setRepl: LuaFunction = (state, ...args) => {
  const { hasRedis8Forms } = runOf(state, 'redis.set_repl');
  if (args.length !== 1)
    throw raised(`redis.set_repl() requires ${hasRedis8Forms ? 'one argument' : 'two arguments'}.`);
  const flags = wholeOr(0, args[0]);
  if ((flags & ~REPLICATION.REPL_ALL) !== 0)
    throw raised('Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.');
  return NOTHING;
};

const aclCheck: LuaFunction = (state, ...values) => {
  const run = runOf(state, 'redis.acl_check_cmd');
  const found = run.calls.find(run, values);
  if (typeof found === 'string') throw new LuaError(errorTable(found));
  if (found === undefined) throw raised('Invalid command passed to redis.acl_check_cmd()');
  // Redis 7.0 answers for a command without its values, and scripts may rely on that.
  if (run.hasRedis8Forms && !run.calls.fitsArity(found)) throw raised('Wrong number of args for redis.acl_check_cmd()');
  return run.calls.mayRun(found);
};

/** Returns the fields that every kind of `redis` table begins with. */
function shared(redisVersion: string): Record<string, LuaValue> {
  const number = redisVersion.split('.').reduce((sum, part) => (sum << 8) | Number(part), 0);
  return { log, ...LOG_LEVELS, REDIS_VERSION: redisVersion, REDIS_VERSION_NUM: number };
}

const inRuns = {
  ...REPLICATION,
  call,
  pcall,
  sha1hex,
  setresp,
  error_reply: oneString(errorReply),
  status_reply: oneString((text) => LuaTable.of({ ok: text })),
  set_repl: setRepl,
  acl_check_cmd: aclCheck,
} as const;

/** For scripts. There is no debugger. */
export const scriptTable = (redisVersion: string): LuaTable =>
  LuaTable.of({
    ...shared(redisVersion),
    ...inRuns,
    breakpoint: () => false,
    debug: () => NOTHING,
    replicate_commands: () => true,
  }).freeze();

/** For running functions. */
export const functionTable = (redisVersion: string): LuaTable =>
  LuaTable.of({ ...shared(redisVersion), ...inRuns }).freeze();

/** For a library's top level. */
export const loadingTable = (redisVersion: string): LuaTable =>
  LuaTable.of({ ...shared(redisVersion), register_function: registerFunction });
