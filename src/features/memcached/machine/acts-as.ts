// Redis commands whose work each subcommand of MEMCACHED does, for ACL rules (`actsAs` in declaration.ts).
import { type ActsAs, always } from '../../../commands/declaration.ts';
import type { Args } from '../../../resp/args.ts';

/** Returns a test for an option that begins with one of these texts, from argument `first` on. */
const hasOption =
  (first: number, ...heads: readonly string[]) =>
  (args: Args): boolean => {
    for (let i = first; i < args.count; i++) {
      const matches = (head: string): boolean => args.length(i) >= head.length && startsWith(args, i, head);
      if (heads.some(matches)) return true;
    }
    return false;
  };

function startsWith(args: Args, i: number, head: string): boolean {
  for (let at = 0; at < head.length; at++) if (args.bytes[args.start(i) + at] !== head.charCodeAt(at)) return false;
  return true;
}

const AFTER_KEY = 3;
const AFTER_VALUE = 4;
const appends = hasOption(AFTER_VALUE, 'MA', 'MP');
const setsDeadline = hasOption(AFTER_KEY, 'T');
const increments = hasOption(AFTER_KEY, 'MI');
const decrements = hasOption(AFTER_KEY, 'MD');
const FETCH = { get: hasOption(AFTER_KEY, 'v'), expire: setsDeadline };

export const ACTS_AS = {
  read: { get: always },
  fetch: FETCH,
  vivify: { ...FETCH, set: always },
  store: { set: (args) => !appends(args), append: appends },
  count: { incr: increments, incrby: increments, decr: decrements, decrby: decrements, expire: setsDeadline },
  remove: { del: always },
  flags: { set: always },
  flush: { flushdb: always },
  stats: { info: always },
  resetstat: { 'config|resetstat': always },
} as const satisfies Record<string, ActsAs>;
