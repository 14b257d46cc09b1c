// Scripts at random: commands as any client may send them, with what scripts do around them: arithmetic, formats,
// sorting, recursion, JSON, errors that are caught and that are not.
import type { Make, Situation, Arg } from './any-command.ts';

const FRAGMENTS = [
  'n = n * 1.1 + 1 / 3 put(n, string.format("%.14g %5.2f %d", n, n, n % 1000))',
  'put(math.random(100), math.random() < 0.5)',
  'math.randomseed(n) put(math.random(1000))',
  'table.sort(list, function(a, b) return tostring(a) < tostring(b) end) put(#list, list[1])',
  'local function fib(i) return i < 2 and i or fib(i - 1) + fib(i - 2) end put(fib(12))',
  'put(cjson.encode(list), cjson.decode("[1,2.5,{}]")[2])',
  'put(#cmsgpack.pack(list), struct.pack(">d", n))',
  'put(redis.sha1hex(tostring(n)))',
  'for k, v in pairs({x = 1, y = 2, 3, 4}) do put(k, v) end',
  'put((("a,b,,c"):gsub(",", "%%")), ("key:17"):match("(%d+)"))',
  'put(pcall(error, "caught"))',
  'local co = coroutine.wrap(function(a) local b = coroutine.yield(a + 1) return b * 2 end) put(co(1), co(5))',
  'put(redis.call("TIME")[1])',
  'put(tostring({}), tostring(put) == tostring(put))',
  'if n > 4 then return redis.error_reply("MY end") end',
  'if n > 5 then error("uncaught") end',
  'redis.setresp(3)',
  'redis.call("SELECT", n > 3 and 1 or 0)',
];

const quoted = (arg: Arg): string => {
  const bytes = arg instanceof Uint8Array ? arg : Buffer.from(String(arg), 'latin1');
  return `"${Array.from(bytes, (byte) => (byte >= 0x30 && byte < 0x7b && byte !== 0x5c ? String.fromCharCode(byte) : `\\${String(byte).padStart(3, '0')}`)).join('')}"`;
};

/** The body of a script or function that calls some of these commands. */
export function anyScript(at: Situation, commands: ReadonlyArray<Make>): string {
  const { random } = at;
  const lines = [
    'local list, n = {}, 1',
    'local function put(...) for i = 1, select("#", ...) do list[#list + 1] = (select(i, ...)) or "none" end end',
  ];
  for (let i = random.between(1, 6); i > 0; i--) {
    if (random.chance(0.4)) {
      lines.push(random.pick(FRAGMENTS));
      continue;
    }
    const call = `redis.${random.pick(['pcall', 'pcall', 'pcall', 'call'])}(${random.pick(commands)(at).map(quoted).join(', ')})`;
    lines.push(random.chance(0.2) ? `for i = 1, 3 do put(${call}) end` : `put(${call})`);
  }
  // What follows a return has to stand in a block of its own.
  return `${lines.map((line) => (line.startsWith('local list') || line.startsWith('local function put') ? line : `do ${line} end`)).join('\n')}\nreturn list`;
}
