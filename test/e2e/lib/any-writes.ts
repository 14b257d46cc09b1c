// Random writes whose results redis-server 7.0 can hold. It refuses the newer commands among them, but replicates from
// a node that runs them.
import { RARE, WRITES, type Make, type Situation } from '../../snapshots/any-command.ts';

/** Matches the commands of hash field TTLs and modules, which redis-server 7.0 lacks. Scripts call them too. */
const OF_LATER_REDIS = /\b(BF|FT|JSON|H(GET|SET)EX|HGETDEL|HP?(EXPIRE|EXPIREAT|PERSIST))\b/i;
const makes: readonly Make[] = Object.entries(WRITES)
  .filter(([name]) => !/^(holdfast|acl|memcached)/.test(name))
  .map(([, make]) => make);
const rare = new Set([...RARE].map((name) => WRITES[name]));

function anyWrite(at: Situation): (string | number)[] {
  for (;;) {
    const make = at.random.pick(makes);
    if (rare.has(make) && !at.random.chance(0.02)) continue;
    const args = make(at).map((arg) => (arg instanceof Uint8Array ? Buffer.from(arg).toString('latin1') : arg));
    if (args.some((arg) => OF_LATER_REDIS.test(String(arg)))) continue;
    // Whether a zero keeps its sign depends on the encoding.
    return args.map((arg) => (arg === '-0' ? '0' : arg));
  }
}

/** Returns commands for one connection. Blocking commands appear only in transactions, where they do not block. */
export function anyWrites(at: Situation): (string | number)[][] {
  const commands = Array.from({ length: at.random.between(1, 5) }, () => anyWrite(at));
  const mayWait = commands.some((args) => /^B[LRZ].*(POP|MOVE)/.test(String(args[0])) || args.includes('BLOCK'));
  return mayWait || at.random.chance(0.2) ? [['MULTI'], ...commands, ['EXEC']] : commands;
}

/**
 * Matches commands whose outcome in Redis is not deterministic, so that even its own replicas differ. SORT with BY
 * leaves the order of equal elements open. ZREMRANGEBYLEX over members with different scores depends on the random
 * levels of a skip list. PFCOUNT caches its result in the value, which is not a write here. Redis 8.8
 * does not tell replicas when DELREF drops only references to entries that were deleted before. The last digit of
 * a STOREDIST depends on the C library.
 */
const UNSETTLED =
  /\bSORT\b.*\bBY\b|\b(PFCOUNT|STOREDIST)\b|\bZREMRANGEBYLEX\b(?! \S+ - \+)|\bX(DELEX|ACKDEL)\b.*\bDELREF\b/is;

/**
 * Returns the result of `anyWrites`, or no commands if their outcome is not deterministic. For tests that compare the
 * data with a redis-server's.
 */
export function settledWrites(at: Situation): (string | number)[][] {
  const commands = anyWrites(at);
  return commands.some((args) => UNSETTLED.test(args.join(' '))) ? [] : commands;
}
