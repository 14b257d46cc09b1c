// The files of an import warn of a shard that is missing among them, and of nothing else.
import { expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { shareOfSlots, type SlotRange, slotRangesWhere } from '../../../src/base/slot-ranges.ts';
import { SlotSet } from '../../../src/base/slot-set.ts';
import { missingSlots } from '../../../src/cli/migration/file-targets.ts';
import { keySlot } from '../../../src/commands/cluster/slots.ts';
import { freshSeed } from '../../lib/seeds.ts';

function slotsOf(count: number, keyOf: (i: number) => string): SlotSet {
  const keys = Array.from({ length: count }, (_, i) => Buffer.from(keyOf(i)));
  const slots = new Set(keys.map((key) => keySlot(key, 0, key.length)));
  return SlotSet.of(slotRangesWhere((slot) => slots.has(slot)));
}

test.each<[string, number, number, SlotRange[]]>([
  ['the first of 3 shards', 300, 2, [shareOfSlots(0, 3)]],
  ['the last of 3 shards', 300, 2, [shareOfSlots(2, 3)]],
  ['one of 20 shards', 2000, 19, [shareOfSlots(7, 20)]],
  ['one of 400 shards', 50_000, 399, [shareOfSlots(7, 400)]],
  ['a shard with two ranges', 2000, 3, [shareOfSlots(1, 8), shareOfSlots(5, 8)]],
  ['both other shards', 1000, 1, [shareOfSlots(0, 3), shareOfSlots(2, 3)]],
  ['the only other shard', 1000, 1, [shareOfSlots(1, 2)]],
])('%s of a cluster with %d keys is missed', (_, keys, files, ranges) => {
  const lost = SlotSet.of(ranges);
  const named = missingSlots(slotsOf(keys, (i) => `user:${i}`).without(lost), files);
  expect(named).toHaveLength(ranges.length);
  expect(lost.without(SlotSet.of(named)).isEmpty).toBe(true);
});

test('few keys, few hash tags and numbered keys of one server raise no alarm', () => {
  for (const keys of [0, 1, 2, 10, 100, 300, 1800]) {
    // The length of the text behind the number decides which slots CRC-16 favours.
    for (let length = 0; length < 24; length++)
      expect(
        missingSlots(
          slotsOf(keys, (i) => `user:${i}${'x'.repeat(length)}`),
          1,
        ),
        `${keys} ${length}`,
      ).toEqual([]);
  }
  for (const files of [1, 3])
    expect(
      missingSlots(
        slotsOf(20_000, (i) => `{tenant${i % 7}}:${i}`),
        files,
      ),
    ).toEqual([]);
});

test('a whole backup of random keys raises no alarm', () => {
  const seed = freshSeed();
  const random = new Prng(seed);
  for (let keys = 1; keys < 200_000; keys *= 3)
    expect(
      missingSlots(
        slotsOf(keys, () => String(random.below(2 ** 30))),
        3,
      ),
      `seed ${seed}`,
    ).toEqual([]);
});
