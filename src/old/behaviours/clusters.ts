// Old behaviours of shards and standbys.
import type { Behaviours } from '../behaviour.ts';

export const OF_CLUSTERS = {
  moveTakesNoParts: {
    last: 6,
    was: 'The receiver of a move refuses the steps that bring a large value in parts.',
  },
  moveDropsItemTrailers: {
    last: 6,
    was: 'A memcached item arrives at the receiver of a move as a plain string, without its flags and cas.',
  },
  shardHasNoRoster: {
    last: 7,
    was: 'A shard logs neither when it began nor which cluster has each name, takes no fence, and knows others by name alone.',
  },
  movesDoNotQueue: {
    last: 7,
    was: 'A shard answers BUSY to an order to move slots while it has another.',
  },
  claimsAreFinal: {
    last: 7,
    was: 'A claim of slots by HOLDFAST TAKESLOTS cannot be cancelled.',
  },
  flushTakesClosedSlots: {
    last: 7,
    was: 'FLUSHALL and FLUSHDB run in a shard that has closed slots, and delete their keys too.',
  },
  importKeepsToOneSlot: {
    last: 7,
    was: "A shard refuses an import's transaction with keys of several slots, like any other.",
  },
  shardTakesNoOrigin: {
    last: 7,
    was: 'A shard refuses the record that says whose files its users and settings came from.',
  },
  shardTakesNoDefinitions: {
    last: 9,
    was: "A shard refuses another shard's definition of an index.",
  },
  verdictForgetsOpened: {
    last: 15,
    was: 'A shard keeps only its newest verdict for each source, so a refusal hides that an earlier attempt was opened.',
  },
  shardsDoNotPair: {
    last: 15,
    was: 'A shard counts as an ordinary cluster towards a primary or a standby, and its slots can change meanwhile.',
  },
  standbyTakesShardItems: {
    last: 15,
    was: "A cluster that takes no writes still takes another shard's users, libraries and settings.",
  },
  standbyKeepsToOneSlot: {
    last: 15,
    was: "A shard judges a standby's step by the slots of its keys, like a client's transaction.",
  },
  standbyGetsNoIds: {
    last: 6,
    was: 'A standby gets no ids of HOLDFAST ONCE, and a new primary refuses every id from before its takeover.',
  },
  standbyForgetsLastWhole: {
    last: 6,
    was: 'A standby that gives up its data for a copy does not note the last entry at which they were whole.',
  },
  standbyOwesNoCopy: {
    last: 6,
    was: 'A standby that has a position goes on from there, even if it is ordered to follow its primary anew with FLUSH.',
  },
  switchoverKeepsFencing: {
    last: 6,
    was: 'A primary that yields to the cluster that it had replaced goes on trying to fence it.',
  },
  standbyTakesNoDefinitions: {
    last: 9,
    was: "A standby fails at a step with its primary's definitions of indexes.",
  },
  standbyIgnoresPrimaryTime: {
    last: 10,
    was: "A standby does not raise its counter of TIME to its primary's.",
  },
} satisfies Behaviours;
