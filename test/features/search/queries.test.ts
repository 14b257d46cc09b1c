// Definitions, queries and replies that the recorded answers of Redis do not cover.
import { beforeAll, describe, expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import type { ReplyValue } from '../../commands/recorded-reply.ts';
import { errorWith } from '../../lib/error-with.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { Asker, utf8, vectorOf, type Arg } from './asker.ts';

describe('queries', () => {
  let asker: Asker;
  beforeAll(() => {
    asker = new Asker();
    asker.ask('FT.CREATE i SCHEMA title TEXT WEIGHT 5 body TEXT tags TAG n NUMERIC place GEO');
    asker.ask('HSET', 'a', 'title', 'Running dogs', 'body', 'a dog runs in the park', 'tags', 'Red, big one', 'n', 1);
    asker.ask('HSET', 'b', 'body', 'dog dog dog', 'tags', 'a-b', 'n', -2.5, 'place', '13.40,52.52');
    asker.ask('HSET', 'c', 'body', utf8('ÜBER the park a cat and a dog'), 'n', 'inf', 'place', '2.35 48.85');
    asker.ask('HSET', 'unfit', 'body', 'dog', 'n', 'many');
  });

  test.each<[string, string, ...Arg[]]>([
    ['a b c', 'dog'],
    ['a', '@title:run'],
    ['', '@title:run', 'VERBATIM'],
    ['c', utf8('über')],
    ['a', '"dog runs"'],
    ['c', '(park dog)=>{$inorder: true}'],
    ['a', 'dog park', 'SLOP', 1, 'INORDER'],
    ['c', '%cut%'],
    ['a c', "w'p?r*'"],
    ['c a b', '@n:[-inf inf] ~cat'],
    ['a b', '@tags:{RED | a\\-b}'],
    ['a', '@tags:{big one}'],
    ['b', '@n<$limit', 'PARAMS', 2, 'limit', 1],
    ['b', '@place:[13.4 52.5 5 km]'],
    ['b c', '@place:[8 50 900 km]'],
    ['c b a', '*', 'SORTBY', 'body', 'DESC'],
  ])('[%s] match %s', (keys, query, ...options) => {
    expect((asker.keys('i', query, ...options) as string[]).join(' ')).toBe(keys);
  });

  test.each<[string, string, ...Arg[]]>([
    ['offset 4', '(dog'],
    ["Unknown field at offset 6 near 'none'", '@none:dog'],
    ["No such parameter 'x'", '@tags:{$x}'],
    ['512 levels', '('.repeat(100_000)],
    ['16384 words', 'w '.repeat(100_000)],
    ['EXPLAINSCORE is not supported', 'dog', 'EXPLAINSCORE'],
    ["Property 'none'", 'dog', 'SORTBY', 'none'],
  ])('a bad query gets "%s"', (error, query, ...options) => {
    expect(asker.keys('i', query, ...options)).toEqual(errorWith(error));
  });

  test('FT.INFO counts exactly, and names the document that does not fit', () => {
    const info = asker.ask('FT.INFO i') as ReplyValue[];
    const field = (name: string): unknown => info[info.indexOf(name) + 1];
    expect([field('num_docs'), field('hash_indexing_failures')]).toEqual([3, 1]);
    expect(field('Index Errors')).toEqual(expect.arrayContaining(['field n: it is no number', 'unfit']));
  });

  test('RESP3 has maps', () => {
    const other = new Asker(asker.node);
    other.ask('HELLO 3');
    other.send('FT.SEARCH i cat RETURN 3 n AS number');
    expect(other.socket.take().replaceAll('\r\n', ' ')).toBe(
      '%5 +attributes *0 +format +STRING +results *1 %3 +id $1 c +extra_attributes %1 $6 number $3 inf +values *0 ' +
        '+total_results :1 +warning *0 ',
    );
  });
});

test('libraries find their words in the errors, and the modules', () => {
  const asker = new Asker();
  expect(asker.ask('FT.SEARCH i *')).toEqual({ error: 'i: no such index' });
  for (const command of ['FT.INFO i', 'FT.DROPINDEX i'])
    expect(asker.ask(command)).toEqual({ error: 'Unknown index name' });
  asker.ask('FT.CREATE i SCHEMA a TAG');
  expect(asker.ask('FT.CREATE i SCHEMA a TAG')).toEqual({ error: 'Index already exists' });
  expect((asker.ask('MODULE LIST') as string[][]).map(([, name]) => name)).toEqual(['ReJSON', 'search']);
});

test('an added field is indexed for the old documents, and an alias goes with its index', () => {
  const asker = new Asker();
  for (const command of [
    'HSET k a 1 b 2',
    'FT.CREATE i SCHEMA a TAG',
    'FT.ALIASADD other i',
    'FT.ALTER other SCHEMA ADD b TAG',
  ])
    asker.ask(command);
  expect(asker.keys('other', '@a:{1} @b:{2}')).toEqual(['k']);
  asker.ask('FT.DROPINDEX i');
  asker.ask('FT.CREATE i SCHEMA a TAG');
  expect(asker.keys('other', '*')).toEqual(errorWith('no such index'));
});

describe.each(['L2', 'IP', 'COSINE'])('the nearest vectors by %s', (metric) => {
  const dot = (a: readonly number[], b: readonly number[]): number => a.reduce((sum, each, i) => sum + each * b[i]!, 0);
  function distance(a: readonly number[], b: readonly number[]): number {
    if (metric === 'L2') return a.reduce((sum, each, i) => sum + (each - b[i]!) * (each - b[i]!), 0);
    return metric === 'IP' ? 1 - dot(a, b) : Math.max(0, 1 - dot(a, b) / (Math.sqrt(dot(a, a)) * Math.sqrt(dot(b, b))));
  }

  // One large number makes the bytes of all others 0, and close vectors have the same bytes.
  test.each<[string, (noise: number, i: number) => number]>([
    ['spread', (noise) => noise],
    ['one large number', (noise, i) => (i === 0 ? 1000 + noise : noise)],
    ['close together', (noise, i) => i + noise / 50],
    ['tiny', (noise) => noise * 1e-20],
  ])('are exact: %s', (_name, shape) => {
    const seed = freshSeed();
    const random = new Prng(seed);
    const anyVector = (): number[] =>
      Array.from({ length: 45 }, (_, i) => Math.fround(shape(random.uint32() / 2 ** 31 - 1, i)));
    const vectors = Array.from({ length: 300 }, (_, i) => [`k${100 + i}`, anyVector()] as const);
    const asker = new Asker();
    asker.ask(`FT.CREATE i SCHEMA v VECTOR HNSW 6 TYPE FLOAT32 DIM 45 DISTANCE_METRIC ${metric}`);
    for (const [key, vector] of vectors) asker.ask('HSET', key, 'v', vectorOf(...vector));
    for (let i = 0; i < 10; i++) {
      const query = anyVector();
      const ranked = vectors.map(([key, vector]) => [key, Math.fround(distance(vector, query))] as const);
      const nearest = ranked.sort((a, b) => a[1] - b[1]).slice(0, 7);
      expect(asker.keys('i', '*=>[KNN 7 @v $q]', 'PARAMS', 2, 'q', vectorOf(...query)), `seed ${seed}`).toEqual(
        nearest.map(([key]) => key),
      );
    }
  });
});
