// cjson, cmsgpack, struct and bit in scripts, beside a live redis-server: written cases, and values and bytes made at
// random.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { besideBoth, eachSeed } from '../beside-redis.ts';
import { AS_REDIS_8 } from '../dialects.ts';
import { OneNode } from '../one-node.ts';

type Arg = string | number | Uint8Array;

/** What `tell` in the scripts makes of a value: a text that shows types and numbers in full; tables by sorted keys. */
const TELL = `
local function tell(v)
  if v ~= v then return 'nan' end -- JavaScript has one NaN, without a sign
  if type(v) == 'number' then return string.format('%.17g', v) end
  if type(v) == 'string' then return string.format('%q', v) end
  if type(v) ~= 'table' then return tostring(v) end
  local parts = {}
  for k, w in pairs(v) do parts[#parts + 1] = tell(k) .. '=' .. tell(w) end
  table.sort(parts)
  return '{' .. table.concat(parts, ',') .. '}'
end
local function all(...)
  local parts = {}
  for i = 1, select('#', ...) do parts[i] = tell((select(i, ...))) end
  return table.concat(parts, ' ')
end
`;

const CASES: Readonly<Record<string, readonly string[]>> = {
  'arrays that a metatable marks': [
    ...['', 'true', 'false', '"on"', '"x"', '1, 2'].map((given) => `cjson.decode_array_with_array_mt(${given})`),
    ...[
      'cjson.encode(cjson.decode("[[],{},[1,[]]]"))',
      'getmetatable(cjson.decode("[]")), getmetatable(cjson.decode("{}"))',
      'rawset(getmetatable(cjson.decode("[]")), "x", 1)',
      'cjson.encode(setmetatable(cjson.decode("[]"), nil))',
      'cjson.encode(cjson.new().decode("[]"))',
    ].map((use) => `cjson.decode_array_with_array_mt(true), ${use}`),
    ...['true', 'false', '0'].map((tag) => `cjson.encode(setmetatable({}, {__is_cjson_array=${tag}}))`),
    'cjson.encode(setmetatable({1, a=2}, {__is_cjson_array=true}))',
    'cjson.encode(setmetatable({1, nil, 3}, {__is_cjson_array=true}))',
  ],
  'cjson.encode': [
    'cjson.encode({a="x/y\\127\\1\\8\\9\\10\\12\\13\\"\\\\\\200"})',
    'cjson.encode({})',
    'cjson.encode({{}, {1}})',
    'cjson.encode({1, nil, 3})',
    'cjson.encode({[1]=1, [100]=1})',
    'cjson.encode({[1.5]=1})',
    'cjson.encode({[10]=1})',
    'cjson.encode({[11]=1})',
    'cjson.encode({[0]=1})',
    'cjson.encode({[true]=1})',
    'cjson.encode(nil)',
    'cjson.encode()',
    'cjson.encode(1, 2)',
    'cjson.encode("a")',
    'cjson.encode(print)',
    'cjson.encode({type})',
    'cjson.encode(cjson.null)',
    'cjson.encode(0/0)',
    'cjson.encode(1/0)',
    'cjson.encode({1/3, 1e300, -0.0, 2^53, 0.1, 1e-7, 123456789012345678})',
    'cjson.encode({true, false})',
    '(function() local t = {} for i = 1, 1001 do t = {t} end return cjson.encode(t) end)()',
    '(function() local t = {} for i = 1, 999 do t = {t} end return #cjson.encode(t) end)()',
  ],
  'cjson.decode': [
    'cjson.decode("[1,2,null]")',
    'cjson.decode("[1,2,null]")[3] == cjson.null',
    'cjson.decode(\'{"a":{"b":[1,2,{}]},"c":""}\')',
    'cjson.decode("")',
    'cjson.decode(" 1 ")',
    'cjson.decode("1 2")',
    'cjson.decode("[1,]")',
    'cjson.decode("[1")',
    'cjson.decode("{")',
    'cjson.decode("{1:2}")',
    'cjson.decode(\'{"a"}\')',
    'cjson.decode(\'{"a":}\')',
    'cjson.decode(\'{"a":1\')',
    'cjson.decode(\'{"a":1,}\')',
    'cjson.decode("tru")',
    'cjson.decode("true")',
    'cjson.decode("nul")',
    'cjson.decode("@")',
    'cjson.decode("]")',
    'cjson.decode("[1}")',
    'cjson.decode("[[1],[2]")',
    'cjson.decode("0x1p4")',
    'cjson.decode("-inf")',
    'cjson.decode("012.e1")',
    'cjson.decode("+1")',
    'cjson.decode("-")',
    'cjson.decode("- 1")',
    'cjson.decode(".5")',
    'cjson.decode("-.5")',
    'cjson.decode("1e5")',
    'cjson.decode("1e")',
    'cjson.decode("0x")',
    'cjson.decode("1.5.5")',
    'cjson.decode("Infinity")',
    'cjson.decode("infinite")',
    'cjson.decode("9007199254740993")',
    'cjson.decode([["\\u00e9\\u20ac\\ud83d\\ude00\\n\\t\\/"]])',
    'cjson.decode([["\\ud83d"]])',
    'cjson.decode([["\\ude00"]])',
    'cjson.decode([["\\u12"]])',
    'cjson.decode([["\\x"]])',
    'cjson.decode([["abc]])',
    'cjson.decode([["a\\]])',
    'cjson.decode("\\"a\\0b\\"")',
    'cjson.decode("1\\0b")',
    'cjson.decode("\\0001")',
    'cjson.decode("\\"\\n\\"")',
    'cjson.decode()',
    'cjson.decode(nil)',
    'cjson.decode({})',
    'cjson.decode(5)',
    'cjson.decode("1", 2)',
    'cjson.decode(string.rep("[", 1001))',
    'cjson.decode(string.rep("[", 1000))',
    'cjson.decode(\'{"a":1,"a":2}\')',
    'cjson.decode(\'{"1":1}\')',
  ],
  'settings of cjson': [
    'cjson.encode_number_precision()',
    'cjson.encode_number_precision(15)',
    'cjson.encode_number_precision(0)',
    '(function() cjson.encode_number_precision(3) return cjson.encode(1/3) end)()',
    'cjson.encode_number_precision(1, 2)',
    'cjson.encode_sparse_array()',
    '(function() cjson.encode_sparse_array(true) return cjson.encode({[1]=1,[100]=2}) end)()',
    'cjson.encode_sparse_array(true, 1, 2)',
    'cjson.encode_sparse_array("on")',
    'cjson.encode_sparse_array("no")',
    'cjson.encode_sparse_array(1)',
    'cjson.encode_sparse_array(true, -1)',
    'cjson.encode_max_depth()',
    '(function() cjson.encode_max_depth(2) return cjson.encode({{{}}}) end)()',
    'cjson.decode_max_depth()',
    '(function() cjson.decode_max_depth(2) return cjson.decode("[[[]]]") end)()',
    'cjson.decode_max_depth(0)',
    'cjson.encode_invalid_numbers()',
    '(function() cjson.encode_invalid_numbers(true) return cjson.encode({1/0, -1/0, 0/0}) end)()',
    '(function() cjson.encode_invalid_numbers("null") return cjson.encode({1/0, 0/0}) end)()',
    'cjson.encode_invalid_numbers("null")',
    'cjson.decode_invalid_numbers()',
    '(function() cjson.decode_invalid_numbers(false) return cjson.decode("0x5") end)()',
    '(function() cjson.decode_invalid_numbers(false) return cjson.decode("inf") end)()',
    '(function() cjson.decode_invalid_numbers(false) return cjson.decode("[01]") end)()',
    '(function() cjson.decode_invalid_numbers(false) return cjson.decode("-1.5e3") end)()',
    'cjson.encode_keep_buffer()',
    'cjson.encode_keep_buffer(false)',
    'cjson._VERSION',
    'cjson._NAME',
    'type(cjson.null)',
    'tostring(cjson.null)',
    '(function() local other = cjson.new() other.encode_number_precision(2) return cjson.encode(1/3) .. other.encode(1/3) end)()',
  ],
  cmsgpack: [
    'cmsgpack.pack(1, -1, 127, 128, 255, 256, 65535, 65536, 4294967295, 4294967296, -32, -33, -128, -129, -32768, -32769, -2147483648, -2147483649, 2^53, -2^53, 2^62, 2^63, -2^63, 2^64)',
    'cmsgpack.pack(1.5, 0.1, 1e300, 1/0, -1/0, 0/0, -0.0, 2^-149)',
    'cmsgpack.pack("", ("a"):rep(31), ("a"):rep(32), ("a"):rep(255), ("a"):rep(256))',
    '#cmsgpack.pack(("a"):rep(65536))',
    'cmsgpack.pack(nil, true, false, cjson.null, type)',
    'cmsgpack.pack({}, {1, 2, 3}, {a=1}, {[2]=1}, {[1.5]=1}, {1, nil, 3})',
    'cmsgpack.pack()',
    '(function() local t = {} t[1] = t return cmsgpack.pack(t) end)()',
    '(function() local t = {} for i = 1, 16 do t[i] = i end return cmsgpack.pack(t) end)()',
    '(function() local t = {} for i = 1, 70000 do t[i] = 1 end return #cmsgpack.pack(t) end)()',
    'cmsgpack.unpack("")',
    'cmsgpack.unpack("\\1\\2\\3")',
    'cmsgpack.unpack("\\193")',
    'cmsgpack.unpack("\\204")',
    'cmsgpack.unpack("\\162a")',
    'cmsgpack.unpack("\\130\\1\\2\\161a\\161b")',
    'cmsgpack.unpack("\\130\\192\\1")',
    'cmsgpack.unpack("\\146\\1")',
    'cmsgpack.unpack()',
    'cmsgpack.unpack({})',
    'cmsgpack.unpack("\\207\\255\\255\\255\\255\\255\\255\\255\\255")',
    'cmsgpack.unpack("\\211\\255\\255\\255\\255\\255\\255\\255\\255")',
    'cmsgpack.unpack("\\207\\0\\32\\0\\0\\0\\0\\0\\1")',
    'cmsgpack.unpack("\\202\\63\\192\\0\\0\\203\\63\\248\\0\\0\\0\\0\\0\\0")',
    'cmsgpack.unpack_one("\\1\\2\\3")',
    'cmsgpack.unpack_one("\\1\\2\\3", 1)',
    'cmsgpack.unpack_one("\\1\\2\\3", 2)',
    'cmsgpack.unpack_one("\\1\\2\\3", 3)',
    'cmsgpack.unpack_one("\\1\\2\\3", 4)',
    'cmsgpack.unpack_one("\\1\\2\\3", -1)',
    'cmsgpack.unpack_limit("\\1\\2\\3", 2)',
    'cmsgpack.unpack_limit("\\1\\2\\3", 5)',
    'cmsgpack.unpack_limit("\\1\\2\\3", 1, 1)',
    'cmsgpack.unpack_limit("\\1\\2\\3", 0)',
    'cmsgpack.unpack_limit("\\1\\2\\3", 0, 1)',
    'cmsgpack.unpack_limit("\\1\\2\\3", -1)',
    'cmsgpack.unpack_limit("a")',
    '#{cmsgpack.unpack(("\\1"):rep(7000))}',
    'cmsgpack._NAME',
    'cmsgpack._VERSION',
    'cmsgpack._COPYRIGHT',
    'cmsgpack._DESCRIPTION',
  ],
  struct: [
    'struct.pack("bBhHiIlLT", -1, 255, -2, 65535, -3, 4294967295, -4, 5, 6)',
    'struct.pack(">bBhHiIlLT", -1, 255, -2, 65535, -3, 4294967295, -4, 5, 6)',
    'struct.pack("fd", 1.5, 0.1)',
    'struct.pack(">fd", 1.5, 0.1)',
    'struct.pack("s", "abc")',
    'struct.pack("c0", "abc")',
    'struct.pack("c2", "abc")',
    'struct.pack("c4", "abc")',
    'struct.pack("x")',
    'struct.pack("!bi", 1, 2)',
    'struct.pack("!4bd", 1, 2)',
    'struct.pack("!3b", 1)',
    'struct.pack("i3", 70000)',
    'struct.pack("i16", -2)',
    'struct.pack("I33", 1)',
    'struct.pack("i99999999999", 1)',
    'struct.pack("y", 1)',
    'struct.pack("i")',
    'struct.pack("i", "a")',
    'struct.pack("i", "7")',
    'struct.pack()',
    'struct.pack("L", 2^63)',
    'struct.pack("L", 2^64)',
    'struct.pack("l", -2^63)',
    'struct.pack("l", -1e300)',
    'struct.pack("l", 1.9)',
    'struct.pack("l", -1.9)',
    'struct.pack("d", 0/0)',
    'struct.pack("b b", 1, 2)',
    'struct.unpack("bBhH", "\\255\\255\\254\\255\\254\\255")',
    'struct.unpack("i", "\\1\\0\\0")',
    'struct.unpack("i", "\\1\\0\\0\\128")',
    'struct.unpack("I", "\\1\\0\\0\\128")',
    'struct.unpack(">i", "\\1\\0\\0\\128")',
    'struct.unpack("s", "abc\\0def")',
    'struct.unpack("s", "abc")',
    'struct.unpack("bc0", "\\2abc")',
    'struct.unpack("c0", "abc")',
    'struct.unpack("bc0", "\\9abc")',
    'struct.unpack("c2", "abc")',
    'struct.unpack("b", "abc", 3)',
    'struct.unpack("b", "abc", 4)',
    'struct.unpack("b", "abc", 0)',
    'struct.unpack("b", "abc", -1)',
    'struct.unpack("x b", "abc")',
    'struct.unpack("fd", struct.pack("fd", 1.5, 0.1))',
    'struct.unpack("i16", ("\\255"):rep(16))',
    'struct.unpack("l", ("\\255"):rep(8))',
    'struct.unpack("L", ("\\255"):rep(8))',
    'struct.unpack("!bi", "\\1\\0\\0\\0\\2\\0\\0\\0")',
    'struct.size("bBhHiIlLT")',
    'struct.size("!bi")',
    'struct.size("s")',
    'struct.size("c0")',
    'struct.size("c7")',
    'struct.size("y")',
    'struct.size("@")',
    'struct.size()',
  ],
  bit: [
    'bit.tobit(0xffffffff)',
    'bit.tobit(2^32 + 1)',
    'bit.tobit(-2^31 - 1)',
    'bit.tobit(1.5)',
    'bit.tobit(2.5)',
    'bit.tobit(-1.5)',
    'bit.tobit(2^51)',
    'bit.tobit(1e300)',
    'bit.tobit(0/0)',
    'bit.bnot(0)',
    'bit.bnot("7")',
    'bit.bnot("x")',
    'bit.bnot()',
    'bit.bnot({})',
    'bit.band(0x12345678, 0xff)',
    'bit.band(7, 3, 1)',
    'bit.band(7)',
    'bit.bor(1, 2, 4, 8)',
    'bit.bxor(0xa5a5f0f0, 0xaa55ff00)',
    'bit.lshift(1, 31)',
    'bit.lshift(1, 32)',
    'bit.lshift(1, -1)',
    'bit.rshift(-256, 8)',
    'bit.arshift(-256, 8)',
    'bit.rol(0x12345678, 12)',
    'bit.ror(0x12345678, 12)',
    'bit.rol(0x12345678, 0)',
    'bit.ror(0x12345678, 0)',
    'bit.bswap(0x12345678)',
    'bit.bswap(0x78563412)',
    'bit.tohex(1)',
    'bit.tohex(-1)',
    'bit.tohex(-1, -8)',
    'bit.tohex(0x87654321, 4)',
    'bit.tohex(0x87654321, -4)',
    'bit.tohex(1, 0)',
    'bit.tohex(1, 99)',
  ],
};

/** A literal of Lua. */
function literal(random: Prng, depth: number): string {
  const kinds = depth > 0 ? 9 : 7;
  switch (random.below(kinds)) {
    case 0:
      return String(random.between(-200, 200));
    case 1:
      return String(random.pick([1, -1]) * 2 ** random.below(70) + random.below(3));
    case 2:
      return String((random.unit() - 0.5) * 10 ** random.between(-10, 30));
    case 3:
      return random.pick(['true', 'false', 'cjson.null']);
    case 7:
      return `{${Array.from({ length: random.below(20) }, () => literal(random, depth - 1)).join(',')}}`;
    case 8:
      // One field: the order of several is not Redis's.
      return `{[${random.pick(['"key"', '"a/b"', '2.5', '-1', '30'])}]=${literal(random, depth - 1)}}`;
    default:
      return `"${Array.from({ length: random.pick([0, 3, 40, 300]) }, () => `\\${String(random.below(256)).padStart(3, '0')}`).join('')}"`;
  }
}

besideBoth('libraries of scripts', [], (oracle, dialect) => {
  const seeds = dialect === AS_REDIS_8 ? 3 : 1;
  let node: OneNode;
  let same: (script: string, ...args: readonly Arg[]) => Promise<void>;

  beforeAll(async () => {
    node = await OneNode.startAs(dialect);
    const holdfast = node.connect();
    same = async (script, ...args) => {
      const command: Arg[] = ['EVAL', script, 0, ...args];
      const [[ours], [theirs]] = await Promise.all([holdfast.wire([command]), oracle().wire([command])]);
      expect.soft(ours, script.replace(TELL, '')).toBe(theirs);
    };
  });
  afterAll(() => node.stop());

  describe('written cases', () => {
    // Redis 7.0 lacks the marks of arrays, which both reply forms have.
    const cases = Object.entries(CASES).filter(
      ([name]) => dialect === AS_REDIS_8 || name !== 'arrays that a metatable marks',
    );

    test.each(cases)('%s', async (_, expressions) => {
      for (const expression of expressions) {
        await same(`${TELL}return all(${expression})`);
        // In Redis what a script sets of cjson holds for all that follow; this makes Lua anew there.
        if (expression.includes('cjson.')) await oracle().one('SCRIPT', 'FLUSH');
      }
    });
  });

  describe('values at random', () => {
    eachSeed([], seeds, async (seed) => {
      const random = new Prng(seed);
      for (let i = 0; i < 150; i++) {
        const value = literal(random, 3);
        await same(`local v = ${value} return {pcall(cjson.encode, v)}`);
        await same(
          `${TELL}local v = ${value} local ok, text = pcall(cjson.encode, v) return ok and all(pcall(cjson.decode, text))`,
        );
        await same(
          `${TELL}local v = ${value} local text = cmsgpack.pack(v, 1) return {text, all(cmsgpack.unpack(text))}`,
        );
      }
    });
  });

  describe('bytes at random', () => {
    eachSeed([3213027187, 2561308786], seeds, async (seed) => {
      const random = new Prng(seed);
      const signs = [
        '{',
        '}',
        '[',
        ']',
        ',',
        ':',
        '"',
        '"a"',
        '1',
        '-',
        '0',
        '.',
        'e',
        'true',
        'null',
        ' ',
        '\\',
        'u12',
        'inf',
        '0x1',
      ];
      for (let i = 0; i < 300; i++) {
        const bytes = Uint8Array.from({ length: random.below(30) }, () =>
          random.pick([random.below(256), random.below(20), 0x81, 0x92, 0xa1]),
        );
        await same(`${TELL}return all(pcall(cmsgpack.unpack, ARGV[1]))`, bytes);
        await same(
          `${TELL}return all(pcall(cjson.decode, ARGV[1]))`,
          Array.from({ length: random.below(9) }, () => random.pick(signs)).join(''),
        );
        const format = Array.from({ length: random.between(1, 5) }, () =>
          random.pick([...'<>! bBhHlLiIfdsxc', 'c3', 'i3', 'I7', '!4', 'c0']),
        ).join('');
        await same(`${TELL}return all(pcall(struct.unpack, ARGV[1], ARGV[2]))`, format, bytes);
        await same(
          `return {pcall(struct.pack, ARGV[1], ${[1, 2, 3, 4, 5].map(() => random.pick(['ARGV[2]', String(random.between(-1e9, 1e9)), '1.5'])).join()})}`,
          format,
          'text',
        );
      }
    });
  });
});
