// Commands that client libraries send by themselves. test/ecosystem runs the libraries.
import { expect, test } from 'vitest';
import { Asker } from './asker.ts';

test("FT.AGGREGATE takes redis-py's SCORER TFIDF, unless it would have to give such scores", () => {
  const asker = new Asker();
  asker.ask('FT.CREATE notes SCHEMA text TEXT');
  asker.ask('HSET note text dog');
  const aggregate = (options: string): unknown => asker.ask(`FT.AGGREGATE notes dog ${options}`);
  const refusal = { error: expect.stringContaining('Bad arguments for SCORER') as string };

  expect(aggregate('SCORER TFIDF DIALECT 2 GROUPBY 1 @text REDUCE COUNT 0 AS count')).toEqual([
    1,
    ['text', 'dog', 'count', '1'],
  ]);
  expect(aggregate('SCORER BM25 ADDSCORES')).toEqual([1, ['__score', expect.any(String)]]);
  expect(aggregate('SCORER TFIDF ADDSCORES')).toEqual(refusal);
  expect(aggregate('SCORER TFIDF LOAD 1 @__score')).toEqual(refusal);
  expect(aggregate('SCORER other')).toEqual(refusal);
});
