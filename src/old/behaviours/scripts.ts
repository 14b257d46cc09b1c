// Old behaviours of scripts, functions and budgets.
import type { Behaviours } from '../behaviour.ts';

export const OF_SCRIPTS = {
  // Lua's globals.
  scriptsSeeRedis7: {
    last: 4,
    was: 'Scripts and functions see version 7.0.15 of Redis, in redis.REDIS_VERSION and in INFO.',
  },
  luaLacksOs: {
    last: 8,
    was: 'Lua has no library `os`.',
  },
  cjsonLacksArrayTags: {
    last: 8,
    was: 'The library cjson lacks decode_array_with_array_mt, and ignores the mark of an array in a metatable.',
  },

  // Calls.
  zrankLacksWithScore: {
    last: 4,
    was: "A script's ZRANK or ZREVRANK with WITHSCORE is refused for its number of arguments.",
  },
  getKeysNeedsArguments: {
    last: 8,
    was: "A script's COMMAND GETKEYS of a command without arguments is refused for its arity, not as a forbidden command.",
  },
  incrementsWithExponent: {
    last: 8,
    was: "A script's INCRBY, DECRBY or HINCRBY by the number 10^17 or −0 fails, since the command gets 1e+17 or -0.",
  },
  noBlockingInScripts: {
    last: 8,
    was: 'Scripts may not call WAIT, BLPOP, BRPOP, BRPOPLPUSH, BLMOVE, BZPOPMIN or BZPOPMAX, nor read a stream with BLOCK.',
  },
  noMemoryUsageInScripts: {
    last: 8,
    was: 'Scripts may not call MEMORY USAGE.',
  },
  scriptsSeeNoChannels: {
    last: 10,
    was: "A script's PUBSUB CHANNELS replies an empty list, instead of being refused.",
  },
  scriptsSeeFalseFigures: {
    last: 17,
    was: "A script's OBJECT IDLETIME replies 0, and its SLOWLOG and COMMANDLOG are empty, instead of being refused.",
  },
  wholeZscanInScripts: {
    last: 10,
    was: "A script's ZSCAN of a large sorted set replies all members at once, sorted by their bytes.",
  },
  failedScriptsKeepWrites: {
    last: 17,
    was: 'A script that fails keeps its writes so far, so its first write lifts script-bytes-ceiling. A transaction goes on after a budget has cut one of its commands.',
  },

  // Budgets of scripts.
  roughLuaPrices: {
    last: 3,
    was: 'Lua pays nothing for the bytes that it compares, copies and matches, and only roughly for memory and stack.',
  },
  paddingIsFree: {
    last: 5,
    was: 'A script pays nothing for the zeros with which SETBIT, SETRANGE and BITFIELD pad a string.',
  },
  stepsCompileScripts: {
    last: 6,
    was: "SCRIPT LOAD in a node's own record is judged as a client's is: it compiles at the record's cost, and needs room.",
  },
  importedLibrariesShareBudget: {
    last: 6,
    was: "The libraries of an import's transaction are compiled at the cost of its one budget.",
  },
  flatCallPrices: {
    last: 10,
    was: "A script's call has a flat price, plus that of whole values for some commands, instead of paying for what it visits.",
  },
  callArgumentsKeepBytes: {
    last: 10,
    was: "The arguments of a script's calls count against its bytes, and are never given back.",
  },
  scriptsShareBytes: {
    last: 10,
    was: 'The scripts of a transaction share one budget of bytes.',
  },
  droppedRepliesCount: {
    last: 17,
    was: "The replies of a script's calls count against its bytes until it ends, also those that it can't have kept.",
  },

  // Budgets of all commands.
  sharedReadsTakeAnyMemory: {
    last: 17,
    was: "A read that runs on every node may take any working memory, and its reply all of a script's bytes.",
  },
  unlimitedWork: {
    last: 6,
    was: 'The commands of Bloom filters have no limit to their work.',
  },
  budgetsStayAfterWrite: {
    last: 10,
    was: "A record's budgets of steps and of work do not grow with its first write.",
  },
  silentCuts: {
    last: 10,
    was: 'The error of a budget that cuts a record after a write does not say that the writes stay.',
  },
  dearJsonBytes: {
    last: 10,
    was: 'JSON commands pay more for each byte that they copy, digest or parse, and for finding repeated names.',
  },
  jsonReadsPayForBytes: {
    last: 10,
    was: 'A JSON read that goes through a value pays as if each of its bytes were a value.',
  },
} satisfies Behaviours;
