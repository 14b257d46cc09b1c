// The plan of holdfast shards spread.
import { expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { type Place, planSpread } from '../../src/features/shards/cli/spread-plan.ts';
import type { ShardReport } from '../../src/features/shards/server/report.ts';

/** Makes shards whose members run on the hosts of these letters. The first member leads. */
const reportsOf = (...shards: readonly string[]): ShardReport[] =>
  shards.map((hosts, shard) => ({
    ...{ name: `s${shard}`, clusterId: '', reporter: 1, leader: 1, term: 1, index: 1 },
    ...{ slots: [], items: '', keys: 0, usedBytes: 0 },
    members: hosts.split('').map((host, i) => ({
      ...{ id: i + 1, name: `n${i + 1}`, host, role: 'voter', health: 'online', matchIndex: 0, silentMs: 0 },
      ...{ plainPort: 7000 + 10 * shard + i, tlsPort: 0, peerPort: 17_000 + 10 * shard + i },
    })),
  }));

test('a new machine gets its share, from followers', () => {
  const actions = planSpread(reportsOf('abc', 'bca', 'cab', 'abc'), ['d']);
  expect(actions.map(({ to }) => to.host)).toEqual(['d', 'd', 'd']);
  expect(actions.map(({ from }) => from.host).sort()).toEqual(['a', 'b', 'c']);
  expect(actions.filter(({ from }) => from.name === 'n1')).toEqual([]);
  expect(planSpread(reportsOf('abc', 'abc'), [])).toEqual([]);
});

test('a witness keeps its name and its machine to itself', () => {
  const place = { name: 'n3', host: 'c', plainPort: 7002, tlsPort: 0, peerPort: 17_002 };
  expect(planSpread(reportsOf('aa'), ['c', 'd'], [{ shard: 's0', place }])).toMatchObject([
    { to: { name: 'n4', host: 'd' } },
  ]);
});

test('any layout ends even, with the members of a shard apart and no name or port used twice', () => {
  for (let seed = 0; seed < 300; seed++) {
    const random = new Prng(seed);
    const hosts = 'abcdefg'.slice(0, random.between(3, 7)).split('');
    const shards = Array.from({ length: random.between(1, 6) }, () => [1, 2, 3].map(() => random.pick(hosts)).join(''));
    const reports = reportsOf(...shards); // at most 6: shards
    const now = new Map<string, readonly Place[]>(reports.map(({ name, members }) => [name, members]));
    for (const { shard, from, to } of planSpread(reports, hosts)) {
      const members = now.get(shard)!;
      expect(members).toContainEqual(from);
      expect(members.map(({ name }) => name)).not.toContain(to.name);
      expect([...now.values()].flat().filter((one) => one.host === to.host && one.plainPort === to.plainPort)).toEqual(
        [],
      );
      now.set(shard, [...members.filter(({ name }) => name !== from.name), to]);
    }
    const counts = hosts.map((host) => [...now.values()].flat().filter((one) => one.host === host).length);
    expect(
      counts.toSorted((a, b) => b - a)[0]! - counts.toSorted((a, b) => a - b)[0]!,
      `seed ${seed}`,
    ).toBeLessThanOrEqual(1);
    for (const members of now.values()) expect(new Set(members.map(({ host }) => host)).size, `seed ${seed}`).toBe(3);
  }
});
