// Old behaviours of streams.
import type { Behaviours } from '../behaviour.ts';

export const OF_STREAMS = {
  consumersLackActiveTime: {
    last: 4,
    was: 'A consumer counts as active whenever it is seen, also after RESTORE, and XINFO shows no active time.',
  },
  emptyAttemptIgnoresConsumer: {
    last: 4,
    was: 'An attempt to read or claim that gets no entry neither creates its consumer nor counts as seeing it.',
  },
  deliveriesHave48Bits: {
    last: 4,
    was: 'The number of deliveries of a pending entry stops at 2^48 − 1.',
  },
  deletedEntriesWakeReader: {
    last: 4,
    was: 'A waiting XREADGROUP gets an empty reply if entries were added and deleted again in one record.',
  },
  readLacksPlusId: {
    last: 4,
    was: 'XREAD and XREADGROUP refuse + as an invalid id.',
  },
  xreadgroupLacksClaim: {
    last: 4,
    was: 'The option CLAIM of XREADGROUP is a syntax error.',
  },
  trimLacksReferencePolicy: {
    last: 4,
    was: 'XADD and XTRIM do not know the options KEEPREF, DELREF and ACKED.',
  },
  xaddLacksIdempotence: {
    last: 4,
    was: 'XADD takes the options IDMP and IDMPAUTO for invalid ids.',
  },
  importedClaimTimeIsCapped: {
    last: 6,
    was: 'An imported XCLAIM replaces a delivery time that is ahead of log time with log time.',
  },
  entriesReadMissesRemoved: {
    last: 8,
    was: "A group's count of read entries misses those that were trimmed or deleted before it read them.",
  },
  entriesReadMayExceedAdded: {
    last: 8,
    was: 'XGROUP stores an ENTRIESREAD that is higher than the number of entries ever added.',
  },
  lagCountsTrimmed: {
    last: 8,
    was: "A group's lag includes unread entries that were trimmed, or that an empty stream once had.",
  },
  lostStreamUnblocksReader: {
    last: 8,
    was: 'A waiting XREADGROUP whose stream is deleted or replaced gets UNBLOCKED, not NOGROUP or WRONGTYPE.',
  },
  xsetidGoesBelowDeletedId: {
    last: 8,
    was: 'XSETID takes an id below the highest deleted one.',
  },
  deletedEntriesStayAboveLastId: {
    last: 8,
    was: 'XSETID and XADD keep deleted entries above the last id, so a trim by id can miss the entries added behind them.',
  },
  xinfoCountsTreeNodes: {
    last: 12,
    was: 'XINFO STREAM gives the real number of nodes in the tree of blocks, which depends on its history.',
  },
} satisfies Behaviours;
