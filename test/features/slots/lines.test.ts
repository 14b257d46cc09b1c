// Lines of succession, and the choice of the clusters that are a node's shards.
import { expect, test } from 'vitest';
import { areRelated, disputedName, type Line, merged } from '../../../src/features/shards/machine/lines.ts';
import { Roster } from '../../../src/features/shards/machine/roster.ts';
import { listedShards } from '../../../src/features/shards/server/listed-shards.ts';
import type { ShardReport } from '../../../src/features/shards/server/report.ts';

/** Reads "a:1,2 b:3,-", where - is a removal. */
const linesOf = (text: string): Line[] =>
  text.split(' ').map((part) => ({ name: part[0]!, ids: part.slice(2).replaceAll('-', '').split(',') }));

test.each([
  ['a successor', 'a:1', 'a:1,2', 'a:1,2'],
  ['no older news', 'a:1,2', 'a:1', 'a:1,2'],
  ['a removal', 'a:1', 'a:1,-', 'a:1,-'],
  ['no removed cluster back', 'a:1,-', 'a:1', 'a:1,-'],
  ['no stranger, however long its line', 'a:1', 'a:7,8,9', 'a:1'],
  ["not a stranger's removal", 'a:1', 'a:7,-', 'a:1'],
  ['a stranger in place of a removed cluster', 'a:1,-', 'a:7', 'a:7'],
  ['new names, in order', 'b:2', 'c:3 a:1', 'a:1 b:2 c:3'],
])('a roster takes %s', (_, own, other, expected) => {
  expect(merged(linesOf(own), linesOf(other))).toEqual(linesOf(expected));
});

test('a dispute about a third name keeps two shards related, but not in agreement', () => {
  const [one, other] = [linesOf('a:1 b:2 c:3'), linesOf('a:1 b:2 c:4')];
  expect([areRelated(one, other), disputedName(one, other)]).toEqual([true, 'c']);
});

test('copies that went on together stay strangers to production, also once that has removed their shards', () => {
  expect(areRelated(linesOf('a:1,- b:2,- e:5'), linesOf('a:8 b:9'))).toBe(false);
});

function listedFor(roster: Roster, ...clusters: ReadonlyArray<Partial<ShardReport> & { isLost?: boolean }>): string[] {
  const known = clusters.map((report) => ({ report: report as ShardReport, lostMs: report.isLost ? 0 : undefined }));
  return Array.from(listedShards('a', roster, known).values(), ({ report }) => report.clusterId);
}

test('clients are sent only to the cluster on the roster, even while that is silent', () => {
  const roster = Object.assign(new Roster(), { id: '1', lines: linesOf('a:1 b:2') });
  const others = [
    { name: 'b', clusterId: 'copy' },
    { name: 'b', clusterId: '2', isLost: true },
    { name: 'e', clusterId: 'of another set', lines: linesOf('a:9 e:5') },
  ];
  expect(listedFor(roster, ...others)).toEqual(['2']);
  roster.restored({});
  expect(listedFor(roster, ...others)).toEqual([]);
});

test('without a roster, the first cluster of a name counts for as long as it answers', () => {
  const [first, second] = ['1', '2'].map((clusterId) => ({ name: 'b', clusterId }));
  expect(listedFor(new Roster(), first!, second!)).toEqual(['1']);
  expect(listedFor(new Roster(), { ...first, isLost: true }, second!)).toEqual(['2']);
  expect(listedFor(new Roster(), { ...first, isLost: true }, { ...second, standing: 'copy' })).toEqual(['1']);
});
