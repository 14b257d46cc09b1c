// Old behaviours of Redis 8.8.0 and Valkey 9.1.0 that later releases have mended.
import type { Behaviours } from '../behaviour.ts';

export const OF_UPSTREAM = {
  xsetidKeepsEntriesRead: {
    last: 17,
    was: 'XSETID can lower the count of added entries below what a group has read, so that its lag is negative.',
  },
  entriesAddedOverflows: {
    last: 17,
    was: 'XADD raises the count of added entries beyond 2^63 - 1, where it turns negative.',
  },
  trimKeepsEmptiedBlock: {
    last: 17,
    was: 'A trim by MINID keeps a block that it has emptied if a deleted entry in it is not below the threshold.',
  },
  ackedTrimEndsInLastBlock: {
    last: 17,
    was: 'A trim by MAXLEN and ACKED ends in the first block that it need not empty, even if it had to keep entries there.',
  },
  polygonCenterMayBePole: {
    last: 17,
    was: 'BYPOLYGON counts distances from the mean of the vertices even if that is nearer to a pole than any place.',
  },
  polygonMayExceedItsCells: {
    last: 17,
    was: "BYPOLYGON searches only the cells around the polygon's centre, and misses the members beyond them.",
  },
  setTakesNxAfterComparison: {
    last: 17,
    was: 'SET takes NX or XX after IFEQ, IFNE, IFDEQ or IFDNE.',
  },
  intersectionSpreadsNan: {
    last: 17,
    was: 'In an intersection, 0 times infinity in a later source resets a sum to 0, and is ignored by MIN and MAX.',
  },
} satisfies Behaviours;
