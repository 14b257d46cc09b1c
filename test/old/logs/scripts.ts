import type { Command, LogWriter, OldLog } from '../log.ts';

const FEW_STEPS = [['script-steps-max', 20_000]] as const;
const FEW_BYTES = [['script-bytes-max', 1 << 20]] as const;

const evaluate = (log: LogWriter, script: string, ...args: Command): string => log.run('EVAL', script, 0, ...args);
const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

/** Shows a price as the number of times that the budget pays for `code`. */
function repeat(log: LogWriter, code: string, ...args: Command): void {
  log.run('SET', 'turns', 0);
  evaluate(log, `while true do ${code} redis.call('INCR', 'turns') end`, ...args);
  log.run('INCRBY', 'turns', 0);
}

const repeatCall = (log: LogWriter, ...command: Command): void => repeat(log, 'redis.pcall(unpack(ARGV))', ...command);

/** Gives each record few units of work, since a whole budget takes seconds to spend. */
function narrowWork({ machine }: LogWriter): void {
  const ignore = (): void => undefined;
  machine.listener = {
    watch: ignore,
    publish: ignore,
    ran: ignore,
    recordEnded: ignore,
    missed: ignore,
    effects: undefined,
    starts: ({ work }) => void (work.unitsMax = 2000),
  };
}

const library = (name: string, code: string): string => `#!lua name=${name}\n${code}`;
const LONG_COMMENT = `--${'-'.repeat(2000)}`;

export const LOGS: readonly OldLog[] = [
  {
    name: "Lua's globals",
    pins: ['scriptsSeeRedis7', 'luaLacksOs', 'cjsonLacksArrayTags'],
    write(log) {
      const versions = "return {redis.REDIS_VERSION, redis.REDIS_VERSION_NUM, redis.call('INFO')}";
      evaluate(log, versions);
      log.run('FUNCTION', 'LOAD', library('l', `redis.register_function('f', function() ${versions} end)`));
      log.run('FCALL', 'f', 0);
      evaluate(log, 'return type(os.clock())');
      evaluate(log, 'return {type(cjson.decode_array_with_array_mt), type(cjson.new().decode_array_with_array_mt)}');
      evaluate(log, 'return cjson.encode(setmetatable({}, {__is_cjson_array = true}))');
      evaluate(
        log,
        "local names = {} for name in pairs(_G) do names[#names + 1] = name end return table.concat(names, ' ')",
      );
    },
  },
  {
    name: 'a library that chooses its functions by the version keeps them when the log is raised',
    pins: [],
    write(log) {
      const name = "redis.REDIS_VERSION_NUM < 0x080000 and 'old' or 'new'";
      const facts =
        'local t = pcall(function() return os.clock() end) and os.clock() return {redis.REDIS_VERSION, tostring(t)}';
      log.run('FUNCTION', 'LOAD', library('l', `redis.register_function(${name}, function() ${facts} end)`));
      log.raise(17);
      log.run('FCALL', 'old', 0);
      log.run('FCALL', 'new', 0);
      log.exec([
        ['FCALL', 'old', 0],
        ['EVAL', 'return tostring(os.clock())', 0],
      ]);
    },
  },
  {
    name: 'commands that a script may call',
    pins: [
      'zrankLacksWithScore',
      'getKeysNeedsArguments',
      'noBlockingInScripts',
      'noMemoryUsageInScripts',
      'scriptsSeeNoChannels',
    ],
    write(log) {
      log.run('ZADD', 'z', 1, 'a');
      for (const name of ['ZRANK', 'ZREVRANK']) log.call(name, 'z', 'a', 'WITHSCORE');
      for (const name of ['GETKEYS', 'GETKEYSANDFLAGS']) log.call('COMMAND', name, 'GET');
      for (const name of ['BLPOP', 'BRPOP', 'BZPOPMIN', 'BZPOPMAX']) log.call(name, 'none', 0);
      log.call('BRPOPLPUSH', 'none', 'to', 0);
      log.call('BLMOVE', 'none', 'to', 'LEFT', 'LEFT', 0);
      log.call('BLMPOP', 0, 1, 'none', 'LEFT');
      log.call('WAIT', 1, 0);
      log.call('XREAD', 'BLOCK', 0, 'STREAMS', 'none', '$');
      log.call('XREADGROUP', 'GROUP', 'g', 'c', 'BLOCK', 0, 'STREAMS', 'none', '>');
      log.call('MEMORY', 'USAGE', 'z');
      log.call('PUBSUB', 'CHANNELS');
    },
  },
  {
    name: 'scripts ask for the figures of a node',
    pins: ['scriptsSeeFalseFigures'],
    write(log) {
      log.run('SET', 'k', 1);
      for (const key of ['k', 'none']) log.call('OBJECT', 'IDLETIME', key);
      for (const name of ['GET', 'LEN']) log.call('SLOWLOG', name);
      log.call('COMMANDLOG', 'GET', 1, 'slow');
      log.call('COMMANDLOG', 'LEN', 'slow');
    },
  },
  {
    name: 'commands that redis.acl_check_cmd knows',
    pins: [],
    write(log) {
      for (const command of ['DEBUG RECORD none', 'PUBLISH c m', 'DELEX k', 'MEMCACHED FLUSH 0', 'JSON.GET k'])
        evaluate(log, 'return redis.acl_check_cmd(unpack(ARGV))', ...command.split(' '));
    },
  },
  {
    name: 'a large number as an increment',
    pins: ['incrementsWithExponent'],
    write(log) {
      evaluate(log, "return redis.pcall('INCRBY', 'n', 1e17)");
      evaluate(log, "return redis.pcall('HINCRBY', 'h', 'f', -tonumber('0'))");
    },
  },
  {
    name: "a script's ZSCAN of a large sorted set",
    pins: ['wholeZscanInScripts'],
    write(log) {
      log.run('ZADD', 'z', ...range(200).flatMap((i) => [i, `m${i}`]));
      log.call('ZSCAN', 'z', 0, 'COUNT', 3);
      log.call('ZSCAN', 'z', 7, 'MATCH', 'm1?', 'NOSCORES');
    },
  },
  {
    name: 'prices of Lua',
    pins: ['roughLuaPrices'],
    settings: FEW_STEPS,
    write(log) {
      repeat(log, 'local same = ARGV[1] == ARGV[2]', 'x'.repeat(5000), 'x'.repeat(5000));
      const deepest = 'local n, f = 0 f = function() n = n + 1 table.sort({1, 2}, f) end pcall(f) return n';
      evaluate(log, deepest);
      // The node has compiled this script for the prices before the raise.
      log.raise(4);
      evaluate(log, deepest);
    },
  },
  {
    name: 'prices of calls',
    pins: ['flatCallPrices', 'paddingIsFree'],
    settings: FEW_STEPS,
    write(log) {
      log.run('RPUSH', 'l', ...range(100));
      log.run('SET', 's', 'x'.repeat(3000));
      log.run('GEOADD', 'g', ...range(30).flatMap((i) => [i, i, i]));
      repeatCall(log, 'LREM', 'l', 1, 'none');
      repeatCall(log, 'KEYS', 'none');
      repeatCall(log, 'SET', 's', 'v', 'IFDEQ', '0'.repeat(16));
      repeatCall(log, 'GEOSEARCH', 'g', 'BYPOLYGON', 3, 0, 0, 0, 1, 1, 0);
      repeat(log, "redis.call('SETRANGE', 'p', 4000, 'x') redis.call('DEL', 'p')");
    },
  },
  {
    name: 'bytes of scripts',
    pins: ['callArgumentsKeepBytes', 'scriptsShareBytes'],
    settings: FEW_BYTES,
    write(log) {
      evaluate(log, "local v = ('v'):rep(100000) for i = 1, 20 do redis.call('EXISTS', v) end return 1");
      const holds = ['EVAL', "return #('x'):rep(700000)", 0];
      log.exec([holds, holds]);
    },
  },
  {
    name: 'replies that a script drops',
    pins: ['droppedRepliesCount'],
    settings: FEW_BYTES,
    write(log) {
      evaluate(log, "redis.call('SET', 'v', ('v'):rep(5000))");
      evaluate(log, "local n = 0 for i = 1, 500 do n = n + #redis.call('GET', 'v') end return n");
    },
  },
  {
    name: 'a read with much working memory',
    pins: ['sharedReadsTakeAnyMemory'],
    settings: FEW_BYTES,
    write(log) {
      const script = "return redis.call('SORT_RO', 'l', 'BY', 'w*', 'ALPHA')";
      log.exec([
        ['RPUSH', 'l', 1, 2],
        ['SETBIT', 'w1', 33 * 8 * 2 ** 20, 1],
        ['EVAL', script, 0],
        ['DEL', 'w1'],
      ]);
    },
  },
  {
    name: 'steps after a write',
    pins: ['budgetsStayAfterWrite', 'silentCuts'],
    settings: FEW_STEPS,
    write(log) {
      const long = 'for i = 1, 22000 do end return 1';
      evaluate(log, `redis.call('INCR', 'n') ${long}`);
      log.exec([
        ['INCR', 'n'],
        ['EVAL', long, 0],
      ]);
      evaluate(log, "redis.call('INCR', 'n') while true do end");
    },
  },
  {
    name: 'scripts that fail after a write',
    pins: ['failedScriptsKeepWrites'],
    settings: FEW_STEPS,
    showsEffects: true,
    write(log) {
      evaluate(log, "redis.call('SET', 'stock', 9) redis.call('DECRBY', 'balance', '4.99')");
      evaluate(log, "redis.call('INCR', 'stock') return redis.error_reply('SOLD out')");
      log.exec([
        ['INCR', 'stock'],
        ['EVAL', 'while true do end', 0],
        ['INCR', 'stock'],
      ]);
      log.call('GET', 'stock');
    },
  },
  {
    name: 'code that another cluster or server has compiled',
    pins: ['stepsCompileScripts', 'importedLibrariesShareBudget'],
    settings: [['script-steps-max', 1000]],
    write(log) {
      log.command(['SCRIPT', 'LOAD', `return 1 ${LONG_COMMENT}`], { session: 0 });
      log.exec([
        ['HOLDFAST', 'IMPORTED'],
        ['FUNCTION', 'LOAD', library('l', `redis.register_function('f', function() end) ${LONG_COMMENT}`)],
      ]);
    },
  },
  {
    name: 'work on a Bloom filter',
    pins: ['unlimitedWork', 'budgetsStayAfterWrite', 'silentCuts'],
    write(log) {
      narrowWork(log);
      log.run('BF.RESERVE', 'b', 0.01, 10_000);
      evaluate(
        log,
        "local added = redis.pcall('BF.MADD', 'b', unpack(ARGV)) return {#added, added[#added]}",
        ...range(2000),
      );
    },
  },
  {
    name: 'prices of JSON',
    pins: ['dearJsonBytes', 'jsonReadsPayForBytes'],
    settings: FEW_STEPS,
    write(log) {
      repeatCall(log, 'JSON.SET', 'j', '$', JSON.stringify({ a: 'x'.repeat(2000), b: [1, 2] }));
      repeatCall(log, 'JSON.OBJKEYS', 'j');
      repeatCall(log, 'JSON.DEBUG', 'FIELDS', 'j');
      log.run('JSON.SET', 'j', '$', '{"a":{"b":1,"bb":2},"c":[],"a":{"b":3,"c":4,"b":5}}');
      log.call('JSON.GET', 'j');
    },
  },
];
