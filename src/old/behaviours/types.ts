// Old behaviours of keys, strings, hashes, lists, sets, sorted sets and places.
import type { Behaviours } from '../behaviour.ts';

export const OF_TYPES = {
  // Keys.
  lateDeadlineIsLowered: {
    last: 1,
    was: 'A deadline after 2^53 − 1 ms is lowered to that moment, instead of being refused.',
  },
  swapdbFollowsSelectedData: {
    last: 2,
    was: 'After SWAPDB, the rest of a transaction works on the data that it had selected, under their new number.',
  },
  scansLackNamesOnly: {
    last: 4,
    was: 'NOVALUES and NOSCORES are syntax errors in every scan.',
  },
  importedScanHidesExpiredKeys: {
    last: 7,
    was: "SCAN in an import's transaction leaves out expired keys.",
  },

  // Strings.
  setLacksComparisons: {
    last: 4,
    was: 'IFEQ, IFNE, IFDEQ and IFDNE are syntax errors in SET.',
  },
  bitopLacksDiffAndOne: {
    last: 4,
    was: 'DIFF, DIFF1, ANDOR and ONE are syntax errors in BITOP.',
  },
  hugeOffsetsCompareEqual: {
    last: 6,
    was: 'GETRANGE and BITCOUNT take all offsets below −2^53 as equal, so a range of two such is never reversed.',
  },
  setStoresExpiredKey: {
    last: 8,
    was: 'SET with an EXAT or PXAT that has passed stores an expired key, instead of only deleting the old one.',
  },
  bitRangeIsCheckedLast: {
    last: 8,
    was: 'BITCOUNT and BITPOS check their range only after they have found a string at the key.',
  },
  casNeverWraps: {
    last: 12,
    was: "An item's cas does not wrap: it reaches the hashed values at entry 2^36, and records may share it from 2^37 on.",
  },

  // Hashes.
  fieldOptionsMustComeFirst: {
    last: 8,
    was: "HEXPIRE's family, HGETEX and HSETEX take options only before FIELDS, and none twice, as Redis 8.0 does.",
  },
  fieldArgumentsAreCheckedFirst: {
    last: 8,
    was: 'A command with FIELDS refuses wrong arguments without looking up its key or checking its type.',
  },
  hashGettersKeepExpiredFields: {
    last: 8,
    was: 'HGETEX and HGETDEL do not delete the expired fields that they name.',
  },

  // Lists.
  listsTakeLowestInteger: {
    last: 8,
    was: 'LREM takes −2^63 as its count, and LPOS as its RANK, instead of refusing it.',
  },
  lengthsAreUnlimited: {
    last: 12,
    was: 'A list or a stream grows beyond 3,000,000,000 elements.',
  },

  // Sorted sets and places.
  storedUnionIsLimited: {
    last: 1,
    was: 'ZUNIONSTORE refuses a result of more than 2^24 members.',
  },
  aggregateLacksCount: {
    last: 4,
    was: 'AGGREGATE COUNT is a syntax error in unions and intersections of sorted sets.',
  },
  geosearchLacksPolygons: {
    last: 4,
    was: 'BYPOLYGON is a syntax error in GEOSEARCH and GEOSEARCHSTORE.',
  },
  geoStoreLosesMinusZero: {
    last: 8,
    was: 'A search for places that stores a large result turns a score of −0 into 0 in the members that it stores first.',
  },
  lexRangeByTreeShape: {
    last: 12,
    was: 'A range by name in a large sorted set of several scores depends on the shape of its tree, and a script pays for no search by rank.',
  },
} satisfies Behaviours;
