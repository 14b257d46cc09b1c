// Ranges by member in a sorted set whose scores differ. Redis leaves their result unspecified, but all nodes must have
// the same one, whatever the shape of their trees.
import { describe, expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { type Argument, Harness } from './harness.ts';

/** Enough for a tree of three levels. */
const PLAYERS = 3000;
const [MIN, MAX] = ['[player:1', '(player:5'];

const USES: readonly Argument[][] = [
  ['ZLEXCOUNT', 'board', MIN, MAX],
  ['ZRANGEBYLEX', 'board', MIN, MAX],
  ['ZREVRANGEBYLEX', 'board', MAX, MIN, 'LIMIT', 1, 9],
  ['ZRANGE', 'board', MIN, MAX, 'BYLEX'],
  ['ZRANGESTORE', 'copy', 'board', MIN, MAX, 'BYLEX'],
  ['ZREMRANGEBYLEX', 'board', MIN, MAX],
  ['EVAL', "return redis.call('ZLEXCOUNT', KEYS[1], ARGV[1], ARGV[2])", 1, 'board', MIN, MAX],
];

/** Returns two nodes with the same sorted set: one got its members at random, the other in order, as in a load. */
function boards(scoreOf: (random: Prng, player: number) => number | string): Harness[] {
  const random = new Prng(1);
  const pairs = Array.from({ length: PLAYERS }, (_, i) => [scoreOf(random, i), `player:${i}`] as const);
  const inOrder = pairs.toSorted(([a, first], [b, second]) => Number(a) - Number(b) || (first < second ? -1 : 1));
  return [pairs, inOrder].map((order) => {
    const node = new Harness();
    node.runList(['ZADD', 'board', ...order.flat()]);
    return node;
  });
}

const anyScore = (random: Prng): number => random.below(100_000);

describe('with unequal scores', () => {
  test.each(USES)('%s does not depend on the shape of the tree', (...args) => {
    const [grown, loaded] = boards(anyScore).map((node) => ({
      reply: node.runList(args),
      digest: node.keyspace.digest(),
    }));
    expect(loaded).toEqual(grown);
  });

  test('members that are in order are found as with equal scores', () => {
    const node = new Harness();
    const names = Array.from({ length: PLAYERS }, (_, i) => `m${String(i).padStart(4, '0')}`);
    node.runList(['ZADD', 'z', ...names.flatMap((name, i) => [i >> 3, name])]);
    for (const [i, name] of names.entries()) {
      const counts = [`(${name}`, `[${name}`, `(${name}!`].map((max) => node.run('ZLEXCOUNT', 'z', '-', max));
      expect(counts, name).toEqual([i, i + 1, i + 1]);
    }
    expect(node.run('ZRANGEBYLEX', 'z', '(m0998', '[m1000')).toEqual(['m0999', 'm1000']);
  });

  test('the results never change, since logs replay by them', () => {
    expect(boards(anyScore).map((node) => node.runList(USES[0]!))).toEqual([2719, 2719]);
  });
});

test('with equal scores, 0 and -0 among them, a range has the members between its ends', () => {
  const wanted = Array.from({ length: PLAYERS }, (_, i) => `player:${i}`)
    .filter((name) => name >= MIN.slice(1) && name < MAX.slice(1))
    .sort();
  for (const node of boards((_, player) => (player % 2 === 0 ? '0' : '-0')))
    expect(node.run('ZRANGEBYLEX', 'board', MIN, MAX)).toEqual(wanted);
});
