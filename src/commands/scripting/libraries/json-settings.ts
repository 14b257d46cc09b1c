// Settings of `cjson`, which hold for one run.
import { argumentError, integerArgument, stringArgument } from '../../lua/arguments.ts';
import type { LuaState } from '../../lua/state.ts';
import type { LuaFunction, LuaValue } from '../../lua/values.ts';

const INT_MAX = 2 ** 31 - 1;

export const PRECISION_DEFAULT = 14;
/** Field of a metatable that makes its tables arrays, even empty ones. */
export const ARRAY_TAG = '__is_cjson_array';

export class JsonSettings {
  /**
   * An array with gaps, longer than `sparseSafe` and than `sparseRatio` times its elements, becomes an object or is
   * refused.
   */
  sparseConvert = false;
  sparseRatio = 2;
  sparseSafe = 10;
  encodeDepthMax = 1000;
  decodeDepthMax = 1000;
  /** Digits of a number. */
  precision = PRECISION_DEFAULT;
  /** Treatment of NaN and infinities. */
  encodeInvalid: 'off' | 'on' | 'null' = 'off';
  /** Read numbers that JSON doesn't have. */
  decodeInvalid = true;
  keepBuffer = true;
  /** Give decoded arrays a metatable with ARRAY_MARK. */
  tagsArrays = false;
  /** False in older logs, where ARRAY_MARK means nothing. */
  readonly hasArrayTags: boolean;

  constructor(hasArrayTags: boolean) {
    this.hasArrayTags = hasArrayTags;
  }
}

type WholeSetting = 'sparseRatio' | 'sparseSafe' | 'encodeDepthMax' | 'decodeDepthMax' | 'precision';

function whole(
  state: LuaState,
  settings: JsonSettings,
  name: WholeSetting,
  args: readonly LuaValue[],
  i: number,
  min: number,
  max = INT_MAX,
): number {
  if (args[i] !== undefined) {
    const value = integerArgument(state, args, i);
    // cjson always names argument 1.
    if (value < min || value > max) throw argumentError(state, 0, `expected integer between ${min} and ${max}`);
    settings[name] = value;
  }
  return settings[name];
}

const ON_OFF = ['off', 'on'] as const;

/** Parses a keyword. A boolean means one of the first two. */
function choice<Keyword extends string>(
  state: LuaState,
  now: Keyword,
  args: readonly LuaValue[],
  i: number,
  keywords: readonly Keyword[],
): Keyword {
  const given = args[i];
  if (given === undefined) return now;
  if (typeof given === 'boolean') return keywords[given ? 1 : 0]!;
  const keyword = stringArgument(state, args, i);
  const found = keywords.find((each) => each === keyword);
  if (found === undefined) throw argumentError(state, i, `invalid option '${keyword}'`);
  return found;
}

const isOn = (state: LuaState, now: boolean, args: readonly LuaValue[], i: number): boolean =>
  choice(state, now ? 'on' : 'off', args, i, ON_OFF) === 'on';

type Setter = (settings: JsonSettings, state: LuaState, args: readonly LuaValue[]) => LuaValue | readonly LuaValue[];

/** Functions with one argument. */
const SETTERS: Readonly<Record<string, Setter>> = {
  encode_max_depth: (settings, state, args) => whole(state, settings, 'encodeDepthMax', args, 0, 1),
  decode_max_depth: (settings, state, args) => whole(state, settings, 'decodeDepthMax', args, 0, 1),
  encode_number_precision: (settings, state, args) => whole(state, settings, 'precision', args, 0, 1, 14),
  encode_keep_buffer: (settings, state, args) => (settings.keepBuffer = isOn(state, settings.keepBuffer, args, 0)),
  encode_invalid_numbers: (settings, state, args) => {
    settings.encodeInvalid = choice(state, settings.encodeInvalid, args, 0, ['off', 'on', 'null']);
    return settings.encodeInvalid === 'null' ? 'null' : settings.encodeInvalid === 'on';
  },
  decode_invalid_numbers: (settings, state, args) =>
    (settings.decodeInvalid = isOn(state, settings.decodeInvalid, args, 0)),
};

const setTagging: Setter = (settings, state, args) => (settings.tagsArrays = isOn(state, settings.tagsArrays, args, 0));

function setSparse(settings: JsonSettings, state: LuaState, args: readonly LuaValue[]): readonly LuaValue[] {
  settings.sparseConvert = isOn(state, settings.sparseConvert, args, 0);
  whole(state, settings, 'sparseRatio', args, 1, 0);
  whole(state, settings, 'sparseSafe', args, 2, 0);
  return [settings.sparseConvert, settings.sparseRatio, settings.sparseSafe];
}

/** Returns the functions that read and change settings. */
export function jsonSetters(
  settingsOf: (state: LuaState) => JsonSettings,
  hasArrayTags: boolean,
): Readonly<Record<string, LuaFunction>> {
  const setter =
    (argumentsMax: number, set: Setter): LuaFunction =>
    (state, ...args) => {
      if (args.length > argumentsMax) throw argumentError(state, argumentsMax, 'found too many arguments');
      return set(settingsOf(state), state, args);
    };
  const ofOne = Object.entries(SETTERS).map(([name, set]) => [name, setter(1, set)] as const);
  return {
    ...Object.fromEntries(ofOne),
    encode_sparse_array: setter(3, setSparse),
    ...(hasArrayTags ? { decode_array_with_array_mt: setter(1, setTagging) } : {}),
  };
}
