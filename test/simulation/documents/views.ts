// Ways to ask about the documents that match a query, each with the answer that a plain scan gives.
import type { Answer } from '../../../src/cli/chaos/models.ts';
import {
  type Documents,
  fieldsOfPairs,
  type Page,
  pageOf,
  type Query,
  scan,
  searchArgs,
} from '../../../src/features/search/cli/scan.ts';

export interface View {
  readonly commandOf: (index: string, query: Query) => string[];
  readonly read: (query: Query, reply: Answer) => Page;
  /** All documents pass the query's filter. */
  readonly scan: (query: Query, documents: Documents) => Page;
}

export const HITS: View = {
  commandOf: (index, query) => ['FT.SEARCH', index, ...searchArgs(query)],
  read: pageOf,
  scan,
};

const GROUPING = 'GROUPBY 1 @tag REDUCE COUNT 0 AS count REDUCE SUM 1 @n AS sum REDUCE MIN 1 @n AS least DIALECT 2';

export const FACETS: View = {
  commandOf: (index, { filter }) => ['FT.AGGREGATE', index, filter.text, ...GROUPING.split(' ')],
  read(_query, reply) {
    const [total, ...rows] = reply as readonly [number, ...Answer[][]];
    return { total, hits: rows.map((row) => Object.values(fieldsOfPairs(row)).join()).sort() };
  },
  scan(_query, documents) {
    const all = Array.from(documents, ([, fields]) => fields);
    const hits = Array.from(new Set(all.map(({ tag }) => tag)), (tag) => {
      const group = all.filter((fields) => fields['tag'] === tag);
      const numbers = group.flatMap(({ n }) => (n === undefined ? [] : Number(n))).sort((a, b) => a - b);
      return [tag ?? 'null', group.length, numbers.reduce((sum, n) => sum + n, 0), numbers[0] ?? 'inf'].join();
    });
    return { total: hits.length, hits: hits.sort() };
  },
};
