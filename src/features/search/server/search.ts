// FT.SEARCH and FT.INFO as questions: how their hits travel between shards, and become one page.
import type { Schema } from '../machine/schema.ts';
import type { IndexCursors } from './cursors.ts';
import { find, type Hit, type Page } from './find.ts';
import { Highlighter } from './highlight.ts';
import type { Index } from './index/index.ts';
import { type Pace, ready, type Work } from './pace.ts';
import { compare, compareRanked } from './query/ranking.ts';
import { itemsOf, type Packing, type Question, totalOf } from './question.ts';
import { replyInfo, replyPage } from './replies.ts';
import { type SearchRequest, searchRequestOf } from './request.ts';
import { sorted } from './sorted.ts';

/** Search by which FT.INFO counts the documents. */
export const COUNT_ALL = ['*', 'LIMIT', '0', '0'];
const HIT_UNITS = 200;

/** Each hit is a JSON array and its content. */
const HITS: Packing<Hit> = {
  *pack(hits, { pace }) {
    const texts: Uint8Array[] = [];
    for (const { content, distance, key, rank, score, sortKey, text } of hits) {
      // JSON has no infinite numbers.
      const head = JSON.stringify([key, text, sortKey, String(rank), String(distance), String(score)]);
      texts.push(Buffer.from(head, 'latin1'), content);
      if (pace.spend(HIT_UNITS)) yield;
    }
    return texts;
  },
  *unpack(texts, { pace }) {
    const hits: Hit[] = [];
    for (let i = 0; i + 1 < texts.length; i += 2) {
      const [key = '', text = '', sortKey = '', ...numbers] = JSON.parse(texts[i]!.toString('latin1')) as string[];
      const [rank = NaN, distance = NaN, score = NaN] = numbers.map(Number);
      hits.push({ key, text, sortKey, rank, distance, score, content: texts[i + 1]! });
      if (pace.spend(HIT_UNITS)) yield;
    }
    return hits;
  },
};

function* merged(parts: readonly Page[], request: SearchRequest, pace: Pace): Work<Page> {
  const { count, isDescending, offset } = request;
  const { nearest } = request.query;
  let hits = itemsOf(parts);
  if (nearest !== undefined) {
    hits = yield* sorted(hits, (a, b) => compare(a.distance, b.distance) || compare(a.key, b.key), pace);
    hits = hits.slice(0, nearest.count);
  }
  hits = yield* sorted(hits, (a, b) => compareRanked(a, b, isDescending), pace);
  return { total: Math.min(totalOf(parts), nearest?.count ?? Infinity), items: hits.slice(offset, offset + count) };
}

/** `args` begin with the query. Throws a SearchError. */
export function searchQuestion(args: readonly string[], schema: Schema): Question<Hit> {
  const request = searchRequestOf(args, schema);
  let hasShards = false;
  return {
    timeoutMs: request.timeoutMs,
    packing: HITS,
    inquire(site) {
      hasShards = site.serves !== undefined;
      return find(site, request);
    },
    *answer(parts, surroundings) {
      const { items, total } = hasShards ? yield* merged(parts, request, surroundings.pace) : parts[0]!;
      const isPlain = request.highlight === undefined && request.summary === undefined;
      const hits = isPlain ? items : yield* new Highlighter(request, schema, surroundings).all(items);
      return (reply) => replyPage(reply, request, { total, items: hits });
    },
  };
}

export function infoQuestion(name: string, schema: Schema, cursors: IndexCursors): Question<Hit> {
  const request = searchRequestOf(COUNT_ALL, schema);
  let own: Index | undefined;
  return {
    timeoutMs: request.timeoutMs,
    packing: HITS,
    inquire(site) {
      own = site.index;
      return find(site, request);
    },
    answer: (parts) => ready((reply) => replyInfo(reply, name, own!, totalOf(parts), cursors.counts())),
  };
}
