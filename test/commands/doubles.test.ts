// Digits of doubles under each of the `reply-forms`, and the sign of a score of −0.
import { describe, expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { DatasetDigest } from '../../src/commands/server/debug-digest.ts';
import { ManualNode } from '../server/manual-node.ts';
import { besideBoth, eachSeed, expectSame } from './beside-redis.ts';
import { AS_REDIS_7, AS_REDIS_8, IN_OLD_FORMS } from './dialects.ts';
import { Harness } from './harness.ts';

const range = (from: number, to: number): number[] => Array.from({ length: to - from + 1 }, (_, i) => from + i);

function anyDouble(random: Prng): number {
  if (random.chance(0.5)) return Number(`${random.between(-99_999, 99_999)}e${random.between(-12, 25)}`);
  if (random.chance(0.5)) return random.below(2 ** 31) / random.between(1, 2 ** random.below(31));
  const [value] = new Float64Array(Uint8Array.from({ length: 8 }, () => random.below(256)).buffer);
  return Number.isNaN(value) ? Infinity : value!;
}

besideBoth('doubles', [], (oracle, dialect) => {
  eachSeed([], 1, async (seed) => {
    const random = new Prng(seed);
    const scores = [
      ...range(-1074, 1023).map((exponent) => `0x1p${exponent}`),
      ...range(-323, 308).map((exponent) => `1e${exponent}`),
      ...range(1, 4000).map(() => anyDouble(random)),
      '-0',
      '-inf',
    ];
    const commands = scores.flatMap((score, i) => {
      const isTree = i % 2 === 0;
      return [
        ['ZADD', i, 'INCR', score, isTree ? 'm'.repeat(65) : 'm'],
        ['ZSCAN', i, 0],
      ];
    });
    const ours = new Harness({ dialect });
    await oracle().one('FLUSHALL');
    const theirs = await oracle().wire(commands);
    commands.forEach((command, i) => expectSame(ours.wire(...command), theirs[i]!, seed, commands, i));
    expect(`+${new DatasetDigest(ours.keyspace, ours.context).all()}\r\n`).toBe(await oracle().one('DEBUG', 'DIGEST'));
  });
});

describe.each([
  [AS_REDIS_8, '0.1', '13.361389338970184'],
  [IN_OLD_FORMS, '0.10000000000000001', '13.36138933897018433'],
])('with %o', (dialect, tenth, longitude) => {
  test('scripts, RESP3 and places have the same digits as scores', () => {
    const node = new Harness({ dialect, protocol: 3 });
    expect(node.wire('ZINCRBY', 'z', 0.1, 'm')).toBe(`,${tenth}\r\n`);
    expect(node.run('EVAL', "return redis.call('zscore', 'z', 'm')", 0)).toBe(tenth);
    expect(node.wire('EVAL', 'return {double = 0.1}', 0)).toBe(`,${tenth}\r\n`);
    node.run('GEOADD', 'g', 13.361389, 38.115556, 'm');
    expect(node.wire('GEOPOS', 'g', 'm')).toContain(`,${longitude}\r\n`);
  });
});

describe.each([
  ['many members', range(1, 200)],
  ['a long member', ['m'.repeat(65)]],
])('a sorted set with %s', (_, members) => {
  test.each([
    ['-0', IN_OLD_FORMS],
    ['0', AS_REDIS_7],
  ])('has the score %s for −0 after RESTORE or a stored search with %o', (score, dialect) => {
    const node = new Harness({ dialect });
    for (const member of members) node.run('ZADD', 'z', 1, member);
    node.run('ZADD', 'z', '-0', 'minus', '-0', 1000, '0', 'plus');
    node.run('RESTORE', 'restored', 0, node.run('DUMP', 'z') as string);
    node.run('GEOSEARCHSTORE', 'found', 'z', 'FROMMEMBER', 'plus', 'BYRADIUS', 1, 'km');
    for (const key of ['restored', 'found'])
      expect(node.run('ZMSCORE', key, 'minus', 1000, 'plus'), key).toEqual([score, score, '0']);
  });
});

test('a pop that has waited gets the shortest digits', () => {
  const node = ManualNode.leader('--reply-forms', 'redis-8');
  const waiter = node.connect();
  waiter.send('BZPOPMIN z 0');
  node.commitAll();
  node.connect().send('ZADD z 0.1 m');
  node.commitAll();
  expect(waiter.take()).toBe('*3\r\n$1\r\nz\r\n$1\r\nm\r\n$3\r\n0.1\r\n');
});
