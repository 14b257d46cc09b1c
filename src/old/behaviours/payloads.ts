// Old behaviours of DUMP payloads.
import type { Behaviours } from '../behaviour.ts';

export const OF_PAYLOADS = {
  restoreRefusesRdb14: {
    last: 2,
    was: 'RESTORE refuses the payloads of Redis 8.8, which have RDB version 14.',
  },
  restoreRefusesStreamsAndFieldDeadlines: {
    last: 2,
    was: 'RESTORE refuses streams, and hashes whose fields have deadlines.',
  },
  restoreDropsProducers: {
    last: 4,
    was: "RESTORE drops a stream's idempotent producers, with their limits and counters.",
  },
  releasedEntriesGetConsumer: {
    last: 4,
    was: 'RESTORE gives the pending entries that XNACK has released to a consumer with an empty name.',
  },
  restoreReformsCopiedZsets: {
    last: 6,
    was: 'A sorted set from an import or another cluster takes the form that the settings ask for, not that of its payload.',
  },
  restoreLosesMinusZeros: {
    last: 8,
    was: 'RESTORE and slot moves turn a score of −0 into 0 among the first members of a large sorted set.',
  },
  restoreLacksOtherModuleIds: {
    last: 11,
    was: "RESTORE knows a module's values only in the encoding that Holdfast writes, and so refuses JSON in CBOR.",
  },
  restoreRefusesRdb15And81: {
    last: 16,
    was: 'RESTORE and FUNCTION RESTORE refuse the payloads of Redis 8.10 (RDB version 15) and Valkey 9.2 (81).',
  },
  restoreRefusesShortBacklens: {
    last: 17,
    was: 'RESTORE and slot moves refuse a listpack with a short backlen as damaged.',
  },
  dumpIsStoredForm: {
    last: 17,
    was: 'DUMP gives listpacks as they are stored, with long backlens.',
  },
  restoreRefusesRdb16And17: {
    last: 17,
    was: 'RESTORE and FUNCTION RESTORE refuse the payloads of Redis 8.12 (RDB version 17, and 16 in its previews).',
  },
  restoreNamesNoTypeOfRedis812: {
    last: 17,
    was: 'RESTORE refuses a compressed bitmap, or a set with TTLs on members, without naming the type.',
  },
} satisfies Behaviours;
