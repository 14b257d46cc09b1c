// Function redis.register_function, with arguments by position or by name, and Redis's error texts.
import { numberToString } from '../lua/numbers.ts';
import { type LuaFunction, LuaTable, type LuaValue, NOTHING } from '../lua/values.ts';
import type { LibraryFunction } from './function-libraries.ts';
import { raised } from './raised.ts';
import { ScriptRun } from './run.ts';
import { isScriptFlag, SCRIPT_FLAGS } from './shebang.ts';

export const NAME = /^\w+$/;
export const wrongName =
  'Library names can only contain letters, numbers, or underscores(_) and must be at least one character long';

export interface Registration extends LibraryFunction {
  readonly callback: LuaFunction;
}

export type Registrations = Map<string, Registration>;

/** Takes a number for its text, like Lua's C functions. */
function stringOf(value: LuaValue): string | undefined {
  if (typeof value === 'number') return numberToString(value);
  return typeof value === 'string' ? value : undefined;
}

function flagsOf(value: LuaValue): readonly string[] {
  if (!(value instanceof LuaTable))
    throw raised('flags argument to redis.register_function must be a table representing function flags');
  const given = new Set<string>();
  for (let i = 1; value.get(i) !== undefined; i++) {
    const flag = stringOf(value.get(i))?.toLowerCase() ?? '';
    if (!isScriptFlag(flag)) throw raised('unknown flag given');
    given.add(flag);
  }
  return SCRIPT_FLAGS.filter((flag) => given.has(flag));
}

function byName(table: LuaValue): Registration {
  if (!(table instanceof LuaTable)) {
    throw raised(
      'calling redis.register_function with a single argument is only applicable to Lua table (representing named arguments).',
    );
  }
  let name: string | undefined;
  let description: string | undefined;
  let callback: LuaFunction | undefined;
  let flags: readonly string[] = [];
  for (let position = table.after(0); position !== 0; position = table.after(position)) {
    const key = stringOf(table.keyAt(position));
    const value = table.valueAt(position);
    if (key === undefined) throw raised('named argument key given to redis.register_function is not a string');
    switch (key.toLowerCase()) {
      case 'function_name':
        name = stringOf(value);
        if (name === undefined)
          throw raised('function_name argument given to redis.register_function must be a string');
        break;
      case 'description':
        description = stringOf(value);
        if (description === undefined)
          throw raised('description argument given to redis.register_function must be a string');
        break;
      case 'callback':
        if (typeof value !== 'function')
          throw raised('callback argument given to redis.register_function must be a function');
        callback = value;
        break;
      case 'flags':
        flags = flagsOf(value);
        break;
      default:
        throw raised('unknown argument given to redis.register_function');
    }
  }
  if (name === undefined) throw raised('redis.register_function must get a function name argument');
  if (callback === undefined) throw raised('redis.register_function must get a callback argument');
  return { name, ...(description === undefined ? {} : { description }), flags, callback };
}

function byPosition(first: LuaValue, callback: LuaValue): Registration {
  const name = stringOf(first);
  if (name === undefined) throw raised('first argument to redis.register_function must be a string');
  if (typeof callback !== 'function') throw raised('second argument to redis.register_function must be a function');
  return { name, flags: [], callback };
}

export const registerFunction: LuaFunction = (state, ...args) => {
  const registrations = state instanceof ScriptRun ? state.registrations : undefined;
  if (registrations === undefined) throw raised('redis.register_function can only be called on FUNCTION LOAD command');
  if (args.length < 1 || args.length > 2) throw raised('wrong number of arguments to redis.register_function');
  const registration = args.length === 1 ? byName(args[0]) : byPosition(args[0], args[1]);
  const { name } = registration;
  if (!NAME.test(name)) throw raised(wrongName);
  if (registrations.has(name)) throw raised('Function already exists in the library');
  registrations.set(name, registration);
  return NOTHING;
};
