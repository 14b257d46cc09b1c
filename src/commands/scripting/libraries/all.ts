// Libraries besides Lua's own: bit, cjson, cmsgpack, struct and os.
import type { Old } from '../../../old/old.ts';
import { argumentError, stringArgument } from '../../lua/arguments.ts';
import { withPrices } from '../../lua/libraries/priced.ts';
import type { LuaState } from '../../lua/state.ts';
import { type LuaFunction, LuaTable, type LuaValue } from '../../lua/values.ts';
import { bitFunctions } from './bit.ts';
import { decodeJson } from './json-decode.ts';
import { encodeJson, NULL } from './json-encode.ts';
import { JsonSettings, jsonSetters } from './json-settings.ts';
import { MSGPACK_FACTS, msgpackFunctions } from './msgpack.ts';
import { osFunctions } from './os.ts';
import { structFunctions } from './struct.ts';

/** Makes `cjson`, or for cjson.new() another one with its own settings. */
function jsonLibrary(hasArrayTags: boolean): LuaTable {
  /** Settings by run. Runs that never used them have the defaults. */
  const changed = new WeakMap<LuaState, JsonSettings>();
  const defaults = Object.freeze(new JsonSettings(hasArrayTags));
  const settingsOf = (state: LuaState): JsonSettings => {
    let settings = changed.get(state);
    if (settings === undefined) changed.set(state, (settings = new JsonSettings(hasArrayTags)));
    return settings;
  };
  const encode: LuaFunction = (state, ...args) => {
    if (args.length !== 1) throw argumentError(state, 0, 'expected 1 argument');
    return encodeJson(state, args[0], changed.get(state) ?? defaults);
  };
  const decode: LuaFunction = (state, ...args) => {
    if (args.length !== 1) throw argumentError(state, 0, 'expected 1 argument');
    return decodeJson(state, stringArgument(state, args, 0), changed.get(state) ?? defaults);
  };
  return LuaTable.of({
    ...withPrices({ encode, decode }),
    ...jsonSetters(settingsOf, hasArrayTags),
    new: hasArrayTags ? jsonOfRedis8 : jsonOfRedis7,
    null: NULL,
    _NAME: 'cjson',
    _VERSION: '2.1.0',
  });
}

const jsonOfRedis7 = (): LuaTable => jsonLibrary(false);
const jsonOfRedis8 = (): LuaTable => jsonLibrary(true);

/** Returns the libraries by name. They are frozen, since all runs share them. */
export const scriptLibraries = (old: Old): Record<string, LuaValue> => ({
  bit: LuaTable.of(bitFunctions).freeze(),
  cjson: jsonLibrary(!old.cjsonLacksArrayTags).freeze(),
  cmsgpack: LuaTable.of({ ...msgpackFunctions, ...MSGPACK_FACTS }).freeze(),
  struct: LuaTable.of(structFunctions).freeze(),
  os: old.luaLacksOs ? undefined : LuaTable.of(osFunctions).freeze(),
});
