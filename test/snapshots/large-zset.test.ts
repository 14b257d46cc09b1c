// A sorted set that is loaded in several batches, from a file with its members in any order.
import { expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { zsetsOf } from '../../src/commands/zset/values.ts';
import { FileBuilder, load } from './files.ts';

type Pair = readonly [member: string, score: number];

/** More than two batches of the table, with ties between the scores. */
const SORTED: readonly Pair[] = Array.from({ length: 140_000 }, (_, i) => [String(i).padStart(6, '0'), i >> 2]);

function fileOf(pairs: readonly Pair[]): Buffer {
  const members = Buffer.alloc(15 * pairs.length);
  for (const [i, [member, score]] of pairs.entries()) {
    members.write(`\x06${member}`, 15 * i, 'latin1');
    members.writeDoubleLE(score, 15 * i + 7);
  }
  return new FileBuilder().raw(5).string('z').length(pairs.length).raw(members).end();
}

function withSwaps(count: number): Pair[] {
  const [random, pairs] = [new Prng(1), [...SORTED]];
  for (let i = 0; i < count; i++) {
    const [a, b] = [random.below(pairs.length - 300), random.below(300)];
    [pairs[a], pairs[a + b]] = [pairs[a + b]!, pairs[a]!];
  }
  return pairs;
}

test.each([
  ['ascending, as Holdfast writes them', SORTED],
  ['descending, as Redis writes them', SORTED.toReversed()],
  ['with some out of order', withSwaps(2000)],
])('members that come %s are found by name and by rank', (_, pairs) => {
  const { keyspace } = load(fileOf(pairs), {}, 100_003);
  const { view } = zsetsOf(keyspace);
  view.open(keyspace.database(0).at(0));
  const wrong = SORTED.filter(([member, score], rank) => {
    const name = Buffer.from(member);
    if (view.scoreOf(name, 0, name.length) !== score) return true;
    view.seek(rank);
    view.load();
    return !name.equals(view.memberBytes.subarray(view.memberStart, view.memberEnd));
  });
  expect([view.size, wrong.slice(0, 3)]).toEqual([SORTED.length, []]);
  expect(keyspace.digestSlow()).toEqual(keyspace.digest());
});

test('a member that comes again in a later batch is refused', () => {
  expect(() => load(fileOf([...SORTED, ['000007', 1e9]]), {})).toThrow('a sorted set that has a member twice');
});
