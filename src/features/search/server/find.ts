// Runs a search on this node's index, and makes its page of results.
import { ByteWriter } from '../../../base/byte-writer.ts';
import { MiB } from '../../../base/limits.ts';
import { shortestText } from '../../../base/shortest-double.ts';
import type { ByteSpan } from '../../../store/keyspace/types.ts';
import { SearchError } from '../machine/words.ts';
import { eachValue, numberText, storedValue, textOf } from './content.ts';
import type { Index } from './index/index.ts';
import { NO_BYTES, type Ordinal } from './index/store.ts';
import { lowered, rankOfText, TERM_BYTES_MAX } from './index/text.ts';
import type { Work } from './pace.ts';
import { Compiler, hasWords } from './query/matchers.ts';
import { compareRanked, type Entry, type HeldBytes, type Ranked, Ranking } from './query/ranking.ts';
import { type Collector, Sweep } from './query/sweep.ts';
import type { Query } from './query/tree.ts';
import type { Property, SearchRequest } from './request.ts';

export const PAGE_BYTES_MAX = 512 * MiB;
/** Documents that are kept beyond the wanted ones, in case some of those change before the search ends. */
const SPARE_MIN = 16;

/** Place of a search. */
export interface Site {
  readonly index: Index;
  readonly held: HeldBytes;
  /** Returns whether this shard serves the key; undefined: it serves all. */
  readonly serves: ((key: ByteSpan) => boolean) | undefined;
}

export interface Hit extends Ranked {
  /** Distance for KNN, otherwise 0. */
  readonly distance: number;
  readonly score: number;
  /** Value for WITHSORTKEYS; '': there is none. */
  readonly sortKey: string;
  /** Names and values in turn, each behind its length in four bytes. */
  readonly content: Uint8Array;
}

export interface Page {
  readonly total: number;
  readonly hits: readonly Hit[];
}

/** Puts a matching document into a ranking. */
export type Offer<Payload> = (ranking: Ranking<Payload>, ordinal: Ordinal, score: number, compiler: Compiler) => void;

interface Selection<Payload> {
  readonly query: Query;
  readonly needsScores: boolean;
  /** Number of best documents that must be known. */
  readonly wanted: number;
  readonly isDescending: boolean;
  readonly offer: Offer<Payload>;
}

/**
 * Ranks the documents that match, and calls `finish` at the moment for which that holds. If too many of the best have
 * changed by then, it begins again and keeps more.
 */
export function* select<Payload, Result>(
  { held, index, serves }: Site,
  { query, needsScores, wanted, isDescending, offer }: Selection<Payload>,
  finish: (ranking: Ranking<Payload>, total: number, compiler: Compiler) => Work<Result>,
): Work<Result> {
  for (let spare = SPARE_MIN; ; spare *= 8) {
    const compiler = new Compiler(index, needsScores && hasWords(query.condition));
    const ranking = new Ranking<Payload>(index, wanted + spare, isDescending, held);
    try {
      for (const nearness of query.distances.values()) compiler.measureOf(nearness);
      const vectors = query.nearest && compiler.measureOf(query.nearest.nearness).field;
      const { needsScores: hasScores } = compiler.judging;
      const collector: Collector = {
        add: (ordinal, score) => {
          if (vectors?.fingerprintOf(ordinal) === 0 || serves?.(index.keys.spanOf(ordinal)) === false) return false;
          if (wanted > 0) offer(ranking, ordinal, (hasScores ? score : 1) * index.schema.score, compiler);
          return true;
        },
        drop: (ordinal) => ranking.drop(ordinal),
      };
      const sweep = new Sweep(index, compiler, yield* compiler.compile(query.condition), collector);
      yield* sweep.run();
      compiler.sets.close();
      if (ranking.hasFirst(wanted)) return yield* finish(ranking, sweep.total, compiler);
    } finally {
      compiler.sets.close();
      ranking.close();
    }
  }
}

/** Ranks by distance, and reads a vector in full only if its bound does not exclude it. */
export function byDistance(query: Query): Offer<number> {
  let measure: ReturnType<Compiler['measureOf']> | undefined;
  let units = 0;
  return (ranking, ordinal, score, compiler) => {
    if (measure === undefined) units = (measure = compiler.measureOf(query.nearest!.nearness)).field.boundUnits;
    const { field, vector } = measure;
    compiler.judging.pace.spend(units);
    if (field.bound(ordinal, vector) <= ranking.rankMax)
      ranking.offer(ordinal, field.distance(ordinal, vector), '', score);
  };
}

/** Returns undefined if the document has no vector. */
export function distanceOf(
  ordinal: Ordinal,
  { nearness }: Property & { kind: 'distance' },
  compiler: Compiler,
): number | undefined {
  const { field, vector } = compiler.measureOf(nearness);
  return field.fingerprintOf(ordinal) === 0 ? undefined : field.distance(ordinal, vector);
}

/** Returns what a document is sorted by: a field's first value. Redis ignores the case only in a SORTABLE field. */
function sortValueOf(index: Index, ordinal: Ordinal, sort: Property, compiler: Compiler): number | string | undefined {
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
function rankOf(value: number | string | undefined, isDescending: boolean): number {
  if (value === undefined) return Infinity;
  const rank = typeof value === 'string' ? rankOfText(value) : value;
  return Math.min(Number.MAX_VALUE, isDescending ? -rank : rank);
}

const textIn = (value: number | string | undefined): string => (typeof value === 'string' ? value : '');

const content = new ByteWriter();

function contentOf(
  index: Index,
  ordinal: Ordinal,
  request: SearchRequest,
  compiler: Compiler,
  roomBytes: number,
): Uint8Array {
  const { givesArrays, hasRest, properties } = request;
  const key = index.keyOf(ordinal);
  content.clear();
  const put = (name: string, value: ByteSpan | string): void => {
    const length = typeof value === 'string' ? value.length : value.end - value.start;
    if (content.length + name.length + length > roomBytes)
      throw new SearchError(`ERR the results of a search may have ${PAGE_BYTES_MAX / MiB} MiB: ask for fewer`);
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
        : storedValue(index, key, property.source, givesArrays);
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

/** `isPart`: another node merges the pages of all shards, so it gets all hits that may belong on its own. */
export function* find(site: Site, request: SearchRequest, isPart: boolean): Work<Page> {
  const { index } = site;
  const { count, isDescending, offset, query, sort } = request;
  const { nearest } = query;
  if (count === 0 && query.condition.kind === 'all' && nearest === undefined && site.serves === undefined)
    return { total: index.size, hits: [] };
  const bySort: Offer<number> = (ranking, ordinal, score, compiler) => {
    const value = sort === undefined ? -score : sortValueOf(index, ordinal, sort, compiler);
    ranking.offer(ordinal, rankOf(value, isDescending), textIn(value), score);
  };
  const wanted = count === 0 ? 0 : (nearest?.count ?? offset + count);
  const needsScores = request.withScores || (sort === undefined && nearest === undefined && count > 0);
  const selection = nearest
    ? { query, needsScores, wanted, isDescending: false, offer: byDistance(query) }
    : { query, needsScores, wanted, isDescending, offer: bySort };
  // eslint-disable-next-line require-yield -- The page must be that of one moment, so it is made without a pause.
  return yield* select(site, selection, function* (ranking, total, compiler): Work<Page> {
    const placeOf = (
      entry: Entry<number>,
    ): Entry<number> & { distance: number; value: number | string | undefined } => {
      const value = sort && sortValueOf(index, entry.ordinal, sort, compiler);
      const place = sort && { rank: rankOf(value, isDescending), text: textIn(value) };
      return { ...entry, ...place, value, distance: nearest ? entry.rank : 0 };
    };
    let placed = (isPart || nearest ? ranking.slice(0, wanted) : ranking.slice(offset, count)).map(placeOf);
    if (nearest && !isPart)
      placed = placed.sort((a, b) => compareRanked(a, b, isDescending)).slice(offset, offset + count);
    let roomBytes = PAGE_BYTES_MAX;
    const hits = placed.map(({ distance, key, ordinal, payload: score, rank, text, value }): Hit => {
      const bytes = request.hasContent ? contentOf(index, ordinal, request, compiler, roomBytes) : NO_BYTES;
      roomBytes -= bytes.length;
      const sortKey = value === undefined ? '' : typeof value === 'number' ? `#${shortestText(value)}` : `$${value}`;
      return { key, rank, text, distance, score, sortKey, content: bytes };
    });
    return { total: Math.min(total, nearest?.count ?? total), hits };
  });
}
