// Old behaviours of records, settings, transactions, waiting clients and effects.
import type { Behaviours } from '../behaviour.ts';

export const OF_MACHINE = {
  digestOmitsVersion: {
    last: 1,
    was: 'The digest does not cover the machine version.',
  },
  expiryIgnoresImport: {
    last: 2,
    was: "The leader's record of expired keys deletes them while an import runs.",
  },
  refusedSelectChangesDatabase: {
    last: 4,
    was: 'A SELECT in a transaction changes the database although its user may not run it.',
  },
  ownExecIgnoresErrors: {
    last: 5,
    was: "A node's own transaction runs like a client's, past a command that fails, and is no step.",
  },
  changesLeaveNoStamps: {
    last: 5,
    was: 'The machine keeps no times of the changes of users, libraries and settings.',
  },
  standbyGetsNoBookkeeping: {
    last: 6,
    was: "A standby gets no HOLDFAST EFFECT for a stream's consumers and idempotent adds.",
  },
  promotionRefusesKnownIds: {
    last: 6,
    was: 'A promoted cluster refuses all earlier ids of HOLDFAST ONCE, also those whose replies it has kept.',
  },
  leaderDeletesClosedKeys: {
    last: 7,
    was: "The leader's records expire and evict the keys of closed slots too.",
  },
  lacksPurgeEffect: {
    last: 8,
    was: 'HOLDFAST EFFECT refuses the kind PURGE.',
  },
  waiterDeletesExpiredKey: {
    last: 8,
    was: 'A waiting client that is woken by an expired key deletes it, whatever reply-forms says.',
  },
  waiterIgnoresReplyForms: {
    last: 10,
    was: 'Whether a waiting client deletes an expired key that wakes it does not depend on reply-forms.',
  },
  overwritesExpiredKey: {
    last: 10,
    was: 'A string overwrites an expired key, which is not deleted first and has no event of its expiry.',
  },
  scriptMovesNeedMemory: {
    last: 10,
    was: "At the memory limit, a script's first write is refused even if it only moves an element between lists.",
  },
  timeInWholeMilliseconds: {
    last: 10,
    was: "TIME gives the entry's log time, so the records of one millisecond get the same.",
  },
  watchMissesSwaps: {
    last: 10,
    was: "An EXEC on its way to the log can miss a SWAPDB, and a change of the cluster's slots or role.",
  },
  abortHoldsNoWatch: {
    last: 10,
    was: 'An EXEC that may have been aborted needlessly leaves no held watch for its next try.',
  },
  watchMissesWrappingEntry: {
    last: 12,
    was: 'WATCH can miss a change by the first record of an entry whose index is a multiple of 2^32.',
  },
  popsLackAuto: {
    last: 17,
    was: 'An empty reliable-pops keeps no pop, auto and none are patterns like any other, and no move is kept.',
  },
  wakesAreNotKept: {
    last: 17,
    was: 'The machine keeps the elements that it pops for a waiting client only if reliable-pops covers their key.',
  },
  waitsIgnoreMemory: {
    last: 17,
    was: 'Blocked clients may wait for a million keys, with 64 MiB of commands, however little memory the members have.',
  },
  growthIsNotCounted: {
    last: 17,
    was: 'Apply knows no grant of room, and so runs every write, however much it makes.',
  },
} satisfies Behaviours;
