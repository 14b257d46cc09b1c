// Old behaviours of keys, strings, hashes, lists, sets, sorted sets and places.
import type { Behaviours } from '../behaviour.ts';

export const OF_TYPES = {
  lexRangeByTreeShape: {
    last: 12,
    was: 'A range by name in a large sorted set of several scores depends on the shape of its tree.',
  },
} satisfies Behaviours;
