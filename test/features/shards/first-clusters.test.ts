// holdfast shards restore --at chooses a set of shards by itself only if the store shows which set is the present one.
import { expect, test } from 'vitest';
import type { StoredCluster } from '../../../src/base/cluster-record.ts';
import { firstClusters } from '../../../src/features/shards/cli/restore-at.ts';
import { archived } from '../../log/founding/answers.ts';

const A = archived('a', 1, 10, { shard: 'a' });
const COPY = archived('copy', 20, 30, { shard: 'a', copyOf: 'a' });
const otherShard = (modifiedMs: number): StoredCluster => archived('b', 5, modifiedMs, { shard: 'b' });
const firstOf = (...stored: StoredCluster[]): string | undefined => firstClusters(stored, 'the store')[0]?.id;

test('a shard that a restore has left out does not lead back to the set before that restore', () => {
  expect(() => firstOf(A, COPY, otherShard(10))).toThrow('several sets of shards');
  expect(firstOf(A, { ...COPY, isDisowned: true }, otherShard(12))).toBe('b');
});

test('a shard that has gone on beside a copy knows whether that has replaced its original', () => {
  expect(firstOf(A, COPY, otherShard(25))).toBe('b');
});
