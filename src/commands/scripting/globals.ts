// Globals of scripts and functions: Lua's own without access to the outside, and Redis's. All are frozen and shared by
// all runs.
import { must } from '../../base/assert.ts';
import type { Old } from '../../old/old.ts';
import { typeName } from '../lua/arguments.ts';
import { makeLibrary } from '../lua/libraries/all.ts';
import { baseFunctions } from '../lua/libraries/base.ts';
import { numberToString } from '../lua/numbers.ts';
import { LUA_USES, type Uses } from '../lua/passing.ts';
import type { Library } from '../lua/state.ts';
import { type LuaFunction, LuaTable } from '../lua/values.ts';
import { redisVersionInScripts } from '../server/redis-version.ts';
import { scriptLibraries } from './libraries/all.ts';
import { functionTable, loadingTable, scriptTable } from './redis-table.ts';

/** Missing in the sandbox of Redis, which has an `os` of its own. */
const LEFT_OUT = ['print', 'dofile', 'loadfile', 'newproxy', 'require', 'module', 'package', 'os', 'io', 'debug'];

/** Functions that keep none of their arguments. */
export const USES: Uses = new Map([
  ...LUA_USES,
  ...['redis', 'server'].flatMap((table) =>
    ['call', 'pcall', 'sha1hex', 'log'].map((name) => [`${table}.${name}`, 'reads'] as const),
  ),
]);

/** Raises the error for a missing global. `server` is Valkey's name for `redis`; it works, but isn't listed. */
const refuseMissing: LuaFunction = (state, globals, name) => {
  const redis = name === 'server' ? (globals as LuaTable).get('redis') : undefined;
  if (redis !== undefined) return redis;
  const shown = typeof name === 'number' ? numberToString(name) : typeof name === 'string' ? name : typeName(name);
  throw state.error(`Script attempted to access nonexistent global variable '${shown}'`);
};
const strict = LuaTable.of({ __index: refuseMissing }).freeze();

/** Makes pcall return text where Redis 7.0 raises a table, as older scripts expect. */
function unwrapping(pcall: LuaFunction): LuaFunction {
  return (state, ...args) => {
    const results = state.settle(pcall(state, ...args));
    const [ok, error] = results;
    const text = ok === false && error instanceof LuaTable ? error.get('err') : undefined;
    return typeof text === 'string' || typeof text === 'number' ? [false, text] : results;
  };
}

const sandbox = {
  ...Object.fromEntries(LEFT_OUT.map((name) => [name, undefined])),
  pcall: unwrapping(must(baseFunctions['pcall']) as LuaFunction),
};

/** Makes reading a missing global an error. */
function strictly(library: Library): Library {
  library.globals.metatable = strict;
  return library;
}

/** Handler that Redis leaves among the globals. */
const errorHandler: LuaFunction = (_, error) => error;

/** Makes reading a missing field an error. */
function strictTable(table: LuaTable): LuaTable {
  table.metatable = strict;
  return table.freeze();
}

export interface Environment {
  /** Globals for EVAL. KEYS and ARGV have their places; each run sets them. */
  readonly scriptLibrary: Library;
  /** Empty globals for a function library, which gets its names from a metatable. */
  readonly functionLibrary: Library;
  /** Metatable of a function library's globals while its top level runs: it has only `redis`. */
  readonly loadingMetatable: LuaTable;
  /** Metatable of a function library's globals once its top level has run. */
  readonly runningMetatable: LuaTable;
}

function makeEnvironment(old: Old): Environment {
  const redisVersion = redisVersionInScripts(old);
  const own = { ...sandbox, ...scriptLibraries(old) };
  const scriptLibrary = strictly(
    makeLibrary({
      ...own,
      redis: scriptTable(redisVersion),
      KEYS: new LuaTable(),
      ARGV: new LuaTable(),
      __redis__err__handler: errorHandler,
    }),
  );
  const running = strictly(makeLibrary({ ...own, redis: functionTable(redisVersion) }));
  const runningGlobals = running.globals.clone();
  runningGlobals.set('_G', runningGlobals);
  const loadingGlobals = strictTable(LuaTable.of({ redis: strictTable(loadingTable(redisVersion)) }));
  return {
    scriptLibrary,
    functionLibrary: { globals: new LuaTable().freeze(), stringMetatable: running.stringMetatable },
    loadingMetatable: LuaTable.of({ __index: loadingGlobals }).freeze(),
    runningMetatable: LuaTable.of({ __index: runningGlobals.freeze() }).freeze(),
  };
}

const environments = new WeakMap<Old, Environment>();

/** Returns the globals that scripts and functions see in a log with these behaviours. */
export function environmentOf(old: Old): Environment {
  let environment = environments.get(old);
  if (environment === undefined) environments.set(old, (environment = makeEnvironment(old)));
  return environment;
}
