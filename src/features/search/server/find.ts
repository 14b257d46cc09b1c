// Runs a search on this node's index, and makes its page of results.
import { ByteWriter } from '../../../base/byte-writer.ts';
import { shortestText } from '../../../base/shortest-double.ts';
import type { ByteSpan } from '../../../store/keyspace/types.ts';
import { eachValue, numberText, storedValue, textOf } from './content.ts';
import type { Index } from './index/index.ts';
import { NO_BYTES, type Ordinal } from './index/store.ts';
import { lowered, rankOfText, TERM_BYTES_MAX } from './index/text.ts';
import { documentMeter } from './index/values.ts';
import { ready } from './pace.ts';
import type { Compiler } from './query/matchers.ts';
import { compareRanked, type Entry, ENTRY_BYTES, type Ranked, type Ranking } from './query/ranking.ts';
import { type Inquiry, instantly, type Part, type Site } from './question.ts';
import type { Property, SearchRequest } from './request.ts';
import { type Ahead, byDistance, distanceOf, type Offer, Readings, Selecting } from './select.ts';

export interface Hit extends Ranked {
  /** Distance for KNN, otherwise 0. */
  readonly distance: number;
  readonly score: number;
  /** Value for WITHSORTKEYS; '': there is none. */
  readonly sortKey: string;
  /** Names and values in turn, each behind its length in four bytes. */
  readonly content: Uint8Array;
}

export type Page = Part<Hit>;

type SortValue = number | string | undefined;

/** Entry with its place in the order of the page. */
interface Placed extends Ranked {
  readonly entry: Entry<number>;
  readonly value: SortValue;
}

/** Returns what a document is sorted by: a field's first value. Redis ignores the case only in a SORTABLE field. */
function sortValueOf(index: Index, ordinal: Ordinal, sort: Property, compiler: Compiler): SortValue {
  if (sort.kind === 'distance') return distanceOf(ordinal, sort, compiler);
  const field = index.fields.get(sort.field!.name)!;
  const { flags, type } = field.schema;
  if (type === 'NUMERIC') return field.open(ordinal) === 0 ? undefined : field.doubles[field.unit]!;
  const span = storedValue(index, index.keyOf(ordinal), sort.source);
  index.store.pace.spend(50);
  if (span === undefined) return undefined;
  const text = textOf({ ...span, end: Math.min(span.end, span.start + TERM_BYTES_MAX) });
  return flags.has('SORTABLE') && !flags.has('UNF') ? lowered(text) : text;
}

/** Documents without a value come last in both directions. */
function rankOf(value: SortValue, isDescending: boolean): number {
  if (value === undefined) return Infinity;
  const rank = typeof value === 'string' ? rankOfText(value) : value;
  return Math.min(Number.MAX_VALUE, isDescending ? -rank : rank);
}

const textIn = (value: SortValue): string => (typeof value === 'string' ? value : '');

const content = new ByteWriter();

function contentOf(
  index: Index,
  ordinal: Ordinal,
  request: SearchRequest,
  compiler: Compiler,
  hold: (bytes: number) => void,
): Uint8Array {
  const { givesArrays, hasRest, properties } = request;
  const key = index.keyOf(ordinal);
  const meter = documentMeter(index.store.pace);
  content.clear();
  const put = (name: string, value: ByteSpan | string): void => {
    const length = typeof value === 'string' ? value.length : value.end - value.start;
    hold(8 + name.length + length);
    index.store.pace.spend(10 + length / 32);
    content.uint32(name.length);
    content.latin1(name);
    content.uint32(length);
    if (typeof value === 'string') content.latin1(value);
    else content.put(value.bytes, value.start, value.end);
  };
  for (const property of properties) {
    const value =
      property.kind === 'distance'
        ? distanceOf(ordinal, property, compiler)
        : storedValue(index, key, property.source, givesArrays, meter);
    if (value !== undefined) put(property.name, typeof value === 'number' ? numberText(value) : value);
  }
  if (hasRest)
    eachValue(
      index,
      key,
      givesArrays,
      (name, value) => void (properties.some((each) => each.name === name) || put(name, value)),
    );
  return Buffer.from(content.view());
}

/** With shards, the asked node merges the pages of all, so it gets all hits that may belong on its own. */
export function find(site: Site, request: SearchRequest): Inquiry<Page> {
  const { index } = site;
  const isPart = site.serves !== undefined;
  const { count, isDescending, offset, query, sort } = request;
  const { nearest } = query;
  if (count === 0 && query.condition.kind === 'all' && nearest === undefined && !isPart)
    return instantly(() => ready({ total: index.size, items: [] }));
  const bySort: Offer<number> = (ranking, ordinal, score, compiler) => {
    if (sort === undefined) return ranking.offer(ordinal, -score, '', score);
    const value = sortValueOf(index, ordinal, sort, compiler);
    ranking.offer(ordinal, rankOf(value, isDescending), textIn(value), score);
  };
  const wanted = count === 0 ? 0 : (nearest?.count ?? offset + count);
  const needsScores = request.withScores || (sort === undefined && nearest === undefined && count > 0);
  const contents = new Readings<number, Uint8Array>(site.held, ({ ordinal }, compiler, hold) =>
    contentOf(index, ordinal, request, compiler, hold),
  );
  const sortValues = new Readings<number, SortValue>(site.held, ({ ordinal }, compiler, hold) => {
    const value = sortValueOf(index, ordinal, sort!, compiler);
    hold(ENTRY_BYTES + textIn(value).length);
    return value;
  });
  const readsSortValues = sort !== undefined && (nearest !== undefined || request.withSortKeys);
  // Neighbours are ranked by distance, so any of them may belong on the page.
  const from = isPart || nearest ? 0 : offset;
  const pageOf = (ranking: Ranking<number>, compiler: Compiler): Placed[] => {
    const placed = ranking.slice(from, wanted - from).map((entry): Placed => {
      const { key, rank, text } = entry;
      if (!readsSortValues) return { entry, key, rank, text, value: undefined };
      const value = sortValues.of(entry, compiler);
      return { entry, key, rank: rankOf(value, isDescending), text: textIn(value), value };
    });
    if (isPart || !nearest) return placed;
    return placed.sort((a, b) => compareRanked(a, b, isDescending)).slice(offset, offset + count);
  };
  const ahead: Array<Ahead<number>> = [];
  if (readsSortValues) ahead.push({ readings: sortValues, entriesOf: (ranking) => ranking.between(from, wanted) });
  if (request.hasContent)
    ahead.push({
      readings: contents,
      entriesOf: (ranking, compiler) =>
        nearest ? pageOf(ranking, compiler).map(({ entry }) => entry) : ranking.between(from, wanted),
    });
  const selection = nearest
    ? { ahead, query, needsScores, wanted, isDescending: false, offer: byDistance(query) }
    : { ahead, query, needsScores, wanted, isDescending, offer: bySort, isByScore: sort === undefined };
  // The page must be that of one moment, so it is made without a pause.
  return new Selecting(site, selection, (ranking, total, compiler) => {
    const hits = pageOf(ranking, compiler).map(({ entry, key, rank, text, value }): Hit => {
      const sortKey = value === undefined ? '' : typeof value === 'number' ? `#${shortestText(value)}` : `$${value}`;
      const distance = nearest ? entry.rank : 0;
      const shown = request.hasContent ? contents.of(entry, compiler) : NO_BYTES;
      return { key, rank, text, distance, score: entry.payload, sortKey, content: shown };
    });
    site.hold(contents.close());
    return ready({ total: Math.min(total, nearest?.count ?? total), items: hits });
  });
}
