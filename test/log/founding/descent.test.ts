// The line of clusters in an object store. Founders are written as characters, as `incarnations` takes them.
import { describe, expect, test } from 'vitest';
import { placeAfter, type StoredCluster } from '../../../src/base/cluster-record.ts';
import { begun } from '../../../src/base/job.ts';
import type { Moment } from '../../../src/base/moment.ts';
import * as rules from '../../../src/log/founding/descent.ts';
import { timeText } from '../../../src/platform/terminal.ts';
import { archived, copied, incarnation, incarnations, recorded, spanIn, withoutBackup } from './answers.ts';

type Stored = readonly StoredCluster[];

/** Returns a decision on records of an older release, and checks that a copy with today's records gives the same. */
function onBoth<Result>(
  stored: Stored,
  decide: (all: Stored, same: (one: StoredCluster) => StoredCluster) => Result,
): Result {
  const copy = copied(stored);
  const ids = (result: Result): unknown =>
    JSON.stringify(result, (_, value: { id?: string } | undefined) => value?.id ?? value);
  const result = decide(stored, (one) => one);
  expect(ids(decide(copy, (one) => copy[stored.indexOf(one)]!)), 'on a copy').toBe(ids(result));
  return result;
}

const descentOf: typeof rules.descentOf = (stored, empty) => onBoth(stored, (all) => rules.descentOf(all, empty));
const wasReplaced: typeof rules.wasReplaced = (id, stored, empty) =>
  onBoth(stored, (all) => rules.wasReplaced(id, all, empty));
const isAbandoned: typeof rules.isAbandoned = (cluster, stored, empty) =>
  onBoth(stored, (all, same) => rules.isAbandoned(same(cluster), all, empty));
const foundedAfter: typeof rules.foundedAfter = (own, first, stored, empty) =>
  onBoth(stored, (all, same) => rules.foundedAfter(same(own), first, all, empty));

const A = archived('a', 10, 20, { founders: 'abc' });
/** Cluster a, whose archive has grown after all other clusters in these tests were recorded. */
const A_WENT_ON = archived('a', 10, 99, { founders: 'abc' });
const AFTER_A = { founders: 'def', predecessor: 'a' };
const ORDERED = { ...AFTER_A, isOrdered: true };

describe('[none-overlooked] a founding counts as interrupted only if it cannot have had a majority', () => {
  test.each([
    ['abc', '', false],
    ['abc', 'a', false],
    ['abc', 'axy', false],
    ['abc', 'ab', true],
    ['abc', 'abc', true],
    ['abcd', 'a', false],
    ['abcd', 'ab', true],
    ['abcde', 'ab', false],
    ['abcde', 'abc', true],
    ['a', '', false],
    ['a', 'a', true],
  ])('the founders are %s, and "%s" are still empty: %s', (founders, empty, abandoned) => {
    const cluster = recorded('x', 10, { founders });
    expect(isAbandoned(cluster, [cluster], incarnations(empty))).toBe(abandoned);
  });

  test.each([
    ['has archived something', withoutBackup(A)],
    ['names no founders', recorded('a', 10)],
  ])('a cluster that %s is never abandoned', (_, cluster) => {
    expect(isAbandoned(cluster, [cluster, archived('b', 30, 40, { founders: 'abc' })], incarnations('abc'))).toBe(
      false,
    );
  });

  test.each([
    ['most founders are in a later founding', recorded('y', 11, { founders: 'abz' }), true],
    ['most founders are in an earlier cluster with data', archived('y', 5, 6, { founders: 'abz' }), true],
    ['most founders are in an earlier founding', recorded('y', 9, { founders: 'abz' }), false],
    ['most founders are in a founding of the same time', recorded('y', 10, { founders: 'abz' }), false],
    ['a minority is in a later cluster', archived('y', 11, 12, { founders: 'ayz' }), false],
    ['a later cluster names no founders', archived('y', 11, 12), false],
  ])('%s', (_, other, abandoned) => {
    const cluster = recorded('x', 10, { founders: 'abc' });
    expect(isAbandoned(cluster, [cluster, other], [])).toBe(abandoned);
  });

  test.each([
    ['an order is called off if the old cluster has gone on', ORDERED, archived('a', 10, 31), true],
    ['an order stands if the old archive ends at its record', ORDERED, archived('a', 10, 30), false],
    ['an order stands if only another cluster has gone on', ORDERED, archived('other', 10, 31), false],
    ['a founding without an order stands although the old cluster has gone on', AFTER_A, archived('a', 10, 31), false],
  ])('%s', (_, fields, old, abandoned) => {
    const cluster = recorded('b', 30, fields);
    expect(isAbandoned(cluster, [old, cluster], [])).toBe(abandoned);
  });
});

describe('[none-overlooked] the line of descent', () => {
  /** Returns "LAST from SOURCE", or the ids between which an operator must choose. */
  function lineOf(stored: readonly StoredCluster[], empty = ''): string {
    const descent = descentOf(stored, incarnations(empty));
    if (descent.kind === 'one') return `${descent.last.id} from ${descent.source?.id ?? 'nothing'}`;
    return descent.kind === 'none' ? 'none' : `several: ${descent.ids.toSorted().join(' ')}`;
  }
  const B = archived('b', 30, 40, AFTER_A);
  const B_RECORD = recorded('b', 30, AFTER_A);
  const AFTER_B = { founders: 'ghi', predecessor: 'b' };
  const C_RECORD = recorded('c', 50, AFTER_B);
  const C = archived('c', 50, 60, AFTER_B);
  const B_FIRST = recorded('b', 30, { founders: 'def' });

  test.each<[string, StoredCluster[], string]>([
    ['segments that cannot be restored are not passed over', [B_FIRST, withoutBackup(C)], 'c from c'],
    ['a line without data has no source', [B_FIRST, C_RECORD], 'c from nothing'],
    ['the backup before it is the source', [A, B_RECORD, C_RECORD], 'c from a'],
    ['a backup after it stands for the one before', [A, B_RECORD, C], 'c from c'],
    ['a cluster that went on is a line of its own', [A_WENT_ON, B_RECORD, C], 'several: a c'],
  ])('whether or not a predecessor turns out to be abandoned, %s', (_, stored, line) => {
    expect([lineOf(stored), lineOf(stored, 'de')]).toEqual([line, line]);
  });

  test('an order that was called off links no clusters', () => {
    expect(lineOf([archived('a', 10, 40), recorded('b', 30, ORDERED), C])).toBe('several: a c');
  });

  test.each<[string, StoredCluster[], string]>([
    ['an empty store has no line', [], 'none'],
    ['a cluster that has archived nothing counts', [recorded('a', 10, { founders: 'abc' })], 'a from nothing'],
    ['a first cluster with only some segments is not passed over', [withoutBackup(A)], 'a from a'],
    ['a backup without a record counts', [{ ...A, record: undefined }], 'a from a'],
    ['the line ends at the cluster that nothing has replaced', [A, B, archived('c', 50, 60, AFTER_B)], 'c from c'],
    ['a successor stands for an archive that ends at its record', [archived('a', 10, 30), B], 'b from b'],
    ['unrelated clusters are several', [A, archived('b', 30, 40)], 'several: a b'],
    ['an unrelated record counts beside a backup', [A, recorded('b', 30, { founders: 'def' })], 'several: a b'],
    ['two restores of a cluster are several', [A, B, archived('c', 50, 60, { predecessor: 'a' })], 'several: b c'],
    ['a cluster that went on after a restore is a line of its own', [A_WENT_ON, B], 'several: a b'],
    [
      'a cluster that went on beside an operator’s restore is too',
      [A_WENT_ON, recorded('b', 30, { predecessor: 'a' })],
      'several: a b',
    ],
    [
      'records in a circle have no end',
      [archived('a', 30, 20, { predecessor: 'b' }), archived('b', 30, 20, AFTER_A)],
      'several: ',
    ],
    ['a cluster does not continue itself', [archived('a', 30, 20, { predecessor: 'a' })], 'a from a'],
    ['a successor without a backup began with the one before', [A, B_RECORD], 'b from a'],
    ['several successors without a backup are passed', [A, withoutBackup(B), C_RECORD], 'c from a'],
    ['the newest backup of the line is the source', [A, B, C_RECORD], 'c from b'],
    ['a line may have no backup at all', [recorded('a', 10, { founders: 'abc' }), B_RECORD], 'b from nothing'],
    ['a successor is not taken for empty if the backup before it is gone', [B_RECORD], 'b from b'],
    ['an operator’s restore is never undone', [A, recorded('b', 30, { predecessor: 'a' })], 'b from b'],
    ['a recovery order is never undone', [A, recorded('b', 30, ORDERED), C_RECORD], 'c from b'],
    ['an order that was called off leaves the old cluster', [A_WENT_ON, recorded('b', 30, ORDERED)], 'a from a'],
    ['a successor without a backup stands for a grown archive', [A_WENT_ON, B_RECORD], 'b from a'],
    ['two successors without a backup do so too', [A_WENT_ON, B_RECORD, C_RECORD], 'c from a'],
    [
      'a restore after the growth continues the line',
      [A_WENT_ON, B_RECORD, archived('c', 100, 110, AFTER_B)],
      'c from c',
    ],
    ['a restore before the growth does not', [A_WENT_ON, B_RECORD, archived('c', 50, 60, AFTER_B)], 'several: a c'],
  ])('%s', (_, stored, line) => {
    expect([lineOf(stored), lineOf(stored.toReversed())]).toEqual([line, line]);
  });

  test('an interrupted founding is no part of a line', () => {
    expect(lineOf([B_RECORD], 'de')).toBe('none');
    expect(lineOf([A, B_RECORD], 'de')).toBe('a from a');
  });

  test('the search for a backup ends although the records form a circle', () => {
    const circle = [recorded('a', 10, { founders: 'abc', predecessor: 'b' }), B_RECORD];
    expect(lineOf([...circle, C_RECORD])).toBe('c from a');
  });
});

describe('[order-unanimous] the store remembers that an order was carried out', () => {
  test.each<[string, StoredCluster[], string, boolean]>([
    ['an ordered successor counts by its record alone', [A, recorded('b', 30, ORDERED)], '', true],
    [
      'a successor with data counts although the old cluster went on',
      [A_WENT_ON, archived('b', 30, 40, ORDERED)],
      '',
      true,
    ],
    ['a successor without an order may be a mere copy', [A, archived('b', 30, 40, AFTER_A)], '', false],
    [
      'an order for another cluster does not count',
      [A, recorded('b', 30, { ...ORDERED, predecessor: 'z' })],
      '',
      false,
    ],
    ['an interrupted attempt does not count', [A, recorded('b', 30, ORDERED)], 'de', false],
    ['an order that was called off can be given again', [A_WENT_ON, recorded('b', 30, ORDERED)], '', false],
  ])('%s', (_, stored, empty, replaced) => {
    expect(wasReplaced('a', stored, incarnations(empty))).toBe(replaced);
  });
});

describe('[newest-founding] a cluster counts as founded later', () => {
  const own = recorded('own', 30, { founders: 'abc' });

  test.each([
    ['a later record counts', recorded('x', 31, { founders: 'def' }), true],
    ['a later record without founders counts', recorded('x', 31), true],
    ['a successor counts, whatever its time', recorded('x', 5, { founders: 'def', predecessor: 'own' }), true],
    [
      'an earlier cluster does not count, although it has grown since',
      archived('x', 29, 99, { founders: 'def' }),
      false,
    ],
    ['a record of the same time does not count', recorded('x', 30, { founders: 'def' }), false],
    ['an attempt of the same first founder does not count', recorded('x', 31, { founders: 'aef' }), false],
    ['an interrupted founding does not count', recorded('x', 31, { founders: 'd23' }), false],
  ])('%s', (_, other, counts) => {
    expect(foundedAfter(own, incarnation('a'), [own, other], incarnations('23'))).toBe(counts ? other : undefined);
  });

  test('a later order that was called off does not count', () => {
    const wentOn = archived('own', 30, 99, { founders: 'abc' });
    const calledOff = recorded('x', 31, { ...ORDERED, predecessor: 'own' });
    expect(foundedAfter(wentOn, incarnation('a'), [wentOn, calledOff], [])).toBeUndefined();
  });

  test('the own record counts if other founders have written it again', () => {
    expect(foundedAfter(own, incarnation('z'), [own], [])).toBe(own);
  });
});

describe('[archive-covers-moment] the cluster that a moment means', () => {
  const line = [A, archived('b', 30, 40, AFTER_A), archived('c', 50, 60, { predecessor: 'b' })];
  function meant(moment: Moment, stored: Stored, listed = stored): string {
    const span = (id: string, lastIndex?: number) =>
      begun<ReturnType<typeof spanIn>>((done) => done(spanIn(stored, id, lastIndex)));
    return (rules.servingAt(moment, listed.at(-1)!, listed, { span }, timeText).next().value as StoredCluster).id;
  }
  const atTime = (timeMs: number, stored = line): string =>
    onBoth(stored, (all) => meant({ kind: 'time', timeMs }, stored, all));

  test('a time means the cluster whose archive covers it, and a later one means the named cluster', () => {
    expect([10, 20, 30, 40, 50, 60, 99].map((timeMs) => atTime(timeMs)).join('')).toBe('aabbccc');
  });

  test('the named cluster comes first if a predecessor covers the time too', () => {
    expect(atTime(35, [A_WENT_ON, line[1]!])).toBe('b');
  });

  test('a time between two archives is refused with both spans', () => {
    expect(() => atTime(45)).toThrow(
      /no backup covers \S+045Z: .*cluster c reaches from \S+050Z to \S+060Z; before it, .*cluster b reaches from \S+030Z to \S+040Z\. Name/,
    );
  });

  test('a time before all archives is refused, also if the records form a circle', () => {
    expect(() => atTime(5)).toThrow(/cluster c reaches .* cluster b reaches .* cluster a reaches/);
    expect(() => atTime(5, [archived('b', 30, 40, { predecessor: 'c' }), line[2]!])).toThrow('no backup covers');
  });

  test('a cluster without a backup leaves the times of its predecessor, and no others', () => {
    const stored = [A, recorded('b', 30, ORDERED)];
    expect(atTime(15, stored)).toBe('a');
    expect(() => atTime(35, stored)).toThrow('cluster b has nothing that can be restored');
  });

  test('a predecessor does not stand in with the writes that it took after it was replaced', () => {
    const late = archived('b', 80, 90, AFTER_A);
    const stored = [A_WENT_ON, { ...late, record: { ...late.record!, predecessorIndexes: { a: 20 } } }];
    expect(meant({ kind: 'time', timeMs: 20 }, stored)).toBe('a');
    expect(() => meant({ kind: 'time', timeMs: 21 }, stored)).toThrow('no backup covers');
  });

  test('an entry means the named cluster, and so does any time if no predecessor is left', () => {
    expect([meant({ kind: 'index', index: 1 }, line), atTime(5, [line[2]!])]).toEqual(['c', 'c']);
  });
});

test('a new record has the next serial, and the last indexes back to the first backup', () => {
  const after = (predecessor: string) => ({ founders: 'def', predecessor });
  const stored = copied([
    A,
    archived('b', 30, 40, after('a')),
    withoutBackup(archived('c', 50, 60, after('b'))),
    recorded('d', 70, after('c')),
  ]);
  expect(placeAfter(stored, 'd')).toEqual({ serial: 71, predecessorIndexes: { b: 40, c: 60 } });
  expect(placeAfter(stored, 'gone')).toEqual({ serial: 71, predecessorIndexes: {} });
  expect(placeAfter([], undefined)).toEqual({ serial: 1 });
});
