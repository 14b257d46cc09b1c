// Commands that client libraries send by themselves. test/ecosystem runs the libraries.
import { expect, test } from 'vitest';
import { Asker } from './asker.ts';

test.each([
  [['FT.DROPINDEX', 'i', ''], 1],
  [['FT.DROP', 'i', 'KEEPDOCS'], 1],
  [['FT.DROP', 'i', ''], 0],
  [['FT.DROP', 'i'], 0],
])('older releases of redis-py drop an index by %j', (args, keys) => {
  const asker = new Asker();
  asker.ask('FT.CREATE i SCHEMA text TEXT');
  asker.ask('HSET note text dog');
  expect([asker.ask(...args), asker.ask('FT._LIST'), asker.ask('DBSIZE')]).toEqual(['OK', [], keys]);
});

test('FT.INFO has what redisvl has given, and no stopwords that it has not', () => {
  const asker = new Asker();
  asker.ask('FT.CREATE none STOPWORDS 0 SCHEMA text TEXT');
  asker.ask(
    'FT.CREATE i SCHEMA v VECTOR SVS-VAMANA 10 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 COMPRESSION lvq4x8 EPSILON 0.5',
  );
  expect(asker.ask('FT.INFO none')).toContain('stopwords_list');
  expect(asker.ask('FT.INFO i')).not.toContain('stopwords_list');
  expect(JSON.stringify(asker.ask('FT.INFO i'))).toMatch(/"SVS-VAMANA".*"compression","LVQ4x8","epsilon","0.5"/);
});

test('a field with NOINDEX matches nothing, and still sorts', () => {
  const asker = new Asker();
  asker.ask('FT.CREATE i SCHEMA text TEXT NOINDEX SORTABLE n NUMERIC NOINDEX SORTABLE');
  asker.ask('HSET a text dog n 2');
  asker.ask('HSET b text dog n 1');
  expect([asker.keys('i', '@text:dog | @n:[0 9]'), asker.keys('i', '*', 'SORTBY', 'n')]).toEqual([[], ['b', 'a']]);
});
