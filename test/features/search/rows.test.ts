// Commands that answer with rows: FT.AGGREGATE, its cursors, and FT.HYBRID.
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { HeldBytes } from '../../../src/features/search/server/query/ranking.ts';
import { errorWith } from '../../lib/error-with.ts';
import { after, type Asker, vectorOf } from './asker.ts';

const CREATE = 'FT.CREATE i SCHEMA n NUMERIC t TAG';
const filled = (count: number): Asker =>
  after([CREATE, ['EVAL', `for i = 1, ${count} do redis.call('HSET', i, 'n', i, 't', 'brand' .. i % 3) end`, 0]]);

test('ids of 19 digits stay exact', () => {
  const [low, high] = ['1234567890123456788', '1234567890123456789'];
  const asker = after([CREATE, `HSET a n ${high}`, `HSET b n ${low}`]);
  for (const steps of ['LOAD 1 @n SORTBY 1 @n', 'GROUPBY 1 @n'])
    expect(asker.ask(`FT.AGGREGATE i * ${steps}`)).toEqual([2, ['n', low], ['n', high]]);
  expect(asker.ask('FT.AGGREGATE i * GROUPBY 0 REDUCE MAX 1 @n AS n')).toEqual([1, ['n', high]]);
  expect(asker.ask(`FT.AGGREGATE i * FILTER @n==${low}`)).toEqual([1, ['n', low]]);
  // Arithmetic uses doubles, as in Redis.
  expect(asker.ask('FT.AGGREGATE i * APPLY @n*1 AS n LIMIT 0 1')).toEqual([2, ['n', '1234567890123456768']]);
});

test('a large number is one group, however it is written', () => {
  const asker = after([CREATE, 'HSET a n 1.2345678901234568e18', 'HSET b n 1234567890123456768']);
  expect(asker.ask('FT.AGGREGATE i * GROUPBY 1 @n')).toEqual([1, ['n', '1234567890123456768']]);
});

test('a sum does not depend on the order of the documents', () => {
  const asker = after([CREATE, 'HSET a n 1e30', 'HSET b n 1', 'HSET c n -1e30']);
  expect(asker.ask('FT.AGGREGATE i * GROUPBY 0 REDUCE SUM 1 @n AS n')).toEqual([1, ['n', '1']]);
});

test.each([
  ['GROUPBY 1 @t REDUCE COUNT 0 AS count LIMIT 0 1', [3, ['t', 'brand0', 'count', '2000']]],
  ['SORTBY 2 @n DESC MAX 1', [6000, ['n', '6000']]],
])('%s holds a few bytes a document, and gives them back', (steps, reply) => {
  const asker = filled(6000);
  const added = vi.spyOn(HeldBytes.prototype, 'add');
  onTestFinished(() => added.mockRestore());
  expect(asker.ask(`FT.AGGREGATE i * ${steps}`)).toEqual(reply);
  let [held, most] = [0, 0];
  for (const [bytes] of added.mock.calls) most = Math.max(most, (held += bytes));
  expect(held).toBe(0);
  expect(most).toBeLessThan(16 * 6000);
});

test.each([
  ['LIMIT 0 3 SORTBY 2 @n DESC', [30, 29, 28]],
  ['LIMIT 18 20 SORTBY 2 @n DESC', [12, 11, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1]],
  ['LIMIT 0 4 FILTER @n%2==1 SORTBY 2 @n DESC', [29, 27]],
  ['GROUPBY 1 @n LIMIT 0 2 SORTBY 2 @n DESC', [30, 29]],
  ['LIMIT 0 2 GROUPBY 1 @n SORTBY 2 @n DESC', [10, 1]],
  ['LIMIT 0 2 APPLY @n*2 AS n SORTBY 2 @n DESC', [20, 2]],
  ['SORTBY 2 @n ASC LIMIT 0 3 SORTBY 2 @n DESC', [3, 2, 1]],
])('a SORTBY sorts before a LIMIT of the same step: %s', (steps, numbers) => {
  const [, ...rows] = filled(30).ask(`FT.AGGREGATE i * ${steps}`) as unknown[];
  expect(rows).toEqual(numbers.map((n) => ['n', String(n)]));
});

test('FT.TAGVALS lists the first 4,096 bytes of longer tags, once', () => {
  const start = 'x'.repeat(4096);
  expect(after([CREATE, `HSET a t ${start}a,${start}b,y`]).ask('FT.TAGVALS i t')).toEqual([start, 'y']);
});

test("a document's vector is rounded to its field's type", () => {
  const create = 'FT.CREATE i ON JSON SCHEMA $.v AS v VECTOR FLAT 6 TYPE FLOAT16 DIM 1 DISTANCE_METRIC L2';
  const asker = after([create, 'JSON.SET k $ {"v":[2048.5]}']);
  const half2048 = '\x00\x68';
  expect(asker.keys('i', '@v:[VECTOR_RANGE 0 $q]', 'PARAMS', 2, 'q', half2048)).toEqual(['k']);
});

describe('a cursor', () => {
  const opened = (asker: Asker): number =>
    (asker.ask('FT.AGGREGATE i * LOAD 1 @n WITHCURSOR COUNT 2 MAXIDLE 500') as number[])[1]!;

  test('shows the moment of its search, and ends with its rows', () => {
    const asker = filled(5);
    const id = opened(asker);
    asker.ask('DEL 3 5');
    expect(asker.ask(`FT.CURSOR READ i ${id}`)).toEqual([[5, ['n', '3'], ['n', '4']], id]);
    expect(asker.ask(`FT.CURSOR READ i ${id}`)).toEqual([[5, ['n', '5']], 0]);
    expect(asker.ask(`FT.CURSOR READ i ${id}`)).toEqual(errorWith('Cursor not found'));
  });

  test('ends with its index, even if an equal one follows', () => {
    const asker = filled(5);
    const id = opened(asker);
    after(['FLUSHALL', CREATE], asker.node);
    expect(asker.ask(`FT.CURSOR READ i ${id}`)).toEqual(errorWith('not found'));
    asker.node.clock.pass(200);
    expect(JSON.stringify(asker.ask('FT.INFO i'))).toContain('"global_total",0');
  });

  test('ends when it is deleted or idle, and belongs to its index', () => {
    const asker = filled(5);
    const [deleted, idle] = [opened(asker), opened(asker)];
    after([`FT.CURSOR DEL i ${deleted}`, 'FT.CREATE other PREFIX 1 other: SCHEMA n NUMERIC'], asker.node);
    for (const cursor of [`i ${deleted}`, `other ${idle}`])
      expect(asker.ask(`FT.CURSOR READ ${cursor}`)).toEqual(errorWith('not found'));
    asker.node.clock.pass(1000);
    expect(asker.ask(`FT.CURSOR READ i ${idle}`)).toEqual(errorWith('not found'));
  });
});

describe('FT.HYBRID', () => {
  function hybrid(options: string): unknown {
    const asker = after([
      'FT.CREATE i SCHEMA t TEXT v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2',
      ['HSET', 'a', 't', 'dog dog', 'v', vectorOf(3)],
      ['HSET', 'b', 't', 'dog cat', 'v', vectorOf(0)],
      ['HSET', 'c', 't', 'cat', 'v', vectorOf(1)],
    ]);
    return asker.ask(
      ...`FT.HYBRID i SEARCH dog SCORER DISMAX VSIM ${options}`.split(' '),
      'PARAMS',
      2,
      'q',
      vectorOf(0),
    );
  }

  test.each([
    ['KNN 2 K 2 COMBINE RRF 2 CONSTANT 0', { b: 1.5, a: 1, c: 0.5 }],
    ['COMBINE RRF 4 CONSTANT 1 WINDOW 1', { a: 0.5, b: 0.5 }],
    ['COMBINE LINEAR 4 ALPHA 1 BETA 10', { b: 11, c: 5, a: 3 }],
    ['COMBINE LINEAR 4 ALPHA 1 BETA 10 LIMIT 0 2 SORTBY 2 @__score ASC', { a: 3, c: 5 }],
    ['RANGE 2 RADIUS 2 FILTER -dog COMBINE LINEAR 4 ALPHA 1 BETA 10 LIMIT 0 2', { c: 5, a: 2 }],
  ])('%s', (options, scores) => {
    const rows = Object.entries(scores).map(([key, score]) => ['__key', key, '__score', String(score)]);
    expect((hybrid(`@v $q ${options}`) as unknown[])[3]).toEqual(rows);
  });

  test.each([
    ['@t $q', 'Expected a VECTOR field'],
    ['@v $other', "No such parameter 'other'"],
    ['@v $q COMBINE LINEAR 2 ALPHA 1', 'together'],
    ['@v short', 'vector'],
    ['@v $q KNN 0', 'argument K'],
  ])('%s gets "%s"', (options, error) => expect(hybrid(options)).toEqual(errorWith(error)));
});
