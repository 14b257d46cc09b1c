// Runs a search on this node's index, and makes its page of results.
import { ByteWriter } from '../../../base/byte-writer.ts';
import { shortestText } from '../../../base/shortest-double.ts';
import type { ByteSpan } from '../../../store/keyspace/types.ts';
import { eachValue, numberText, storedValue, textOf } from './content.ts';
import type { Index } from './index/index.ts';
import { NO_BYTES, type Ordinal } from './index/store.ts';
import { lowered, rankOfText, TERM_BYTES_MAX } from './index/text.ts';
import { documentMeter } from './index/values.ts';
import type { Work } from './pace.ts';
import { Compiler, hasWords } from './query/matchers.ts';
import { compareRanked, type Entry, ENTRY_BYTES, type HeldBytes, type Ranked, Ranking } from './query/ranking.ts';
import { type Collector, Sweep } from './query/sweep.ts';
import type { Query } from './query/tree.ts';
import type { Property, SearchRequest } from './request.ts';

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

/** Reads what results show of their documents, once for each version, and counts that as held until `close`. */
export class Readings<Payload, Read> {
  readonly #held: HeldBytes;
  readonly #read: (entry: Entry<Payload>, compiler: Compiler, hold: (bytes: number) => void) => Read;
  readonly #known = new Map<Entry<Payload>, Read>();
  #bytes = 0;

  constructor(
    held: HeldBytes,
    read: (entry: Entry<Payload>, compiler: Compiler, hold: (bytes: number) => void) => Read,
  ) {
    this.#held = held;
    this.#read = read;
  }

  of(entry: Entry<Payload>, compiler: Compiler): Read {
    if (!this.#known.has(entry)) this.#known.set(entry, this.#read(entry, compiler, this.#hold));
    return this.#known.get(entry) as Read;
  }

  readonly #hold = (bytes: number): void => {
    this.#bytes += bytes;
    this.#held.add(bytes);
  };

  /** Returns the bytes that were held. */
  close(): number {
    const bytes = this.#bytes;
    this.#hold(-bytes);
    this.#known.clear();
    return bytes;
  }
}

/** Documents that are read in slices beforehand, since the last step of a search can read only without a pause. */
export interface Ahead<Payload> {
  readonly readings: Readings<Payload, unknown>;
  readonly entriesOf: (ranking: Ranking<Payload>, compiler: Compiler) => Iterable<Entry<Payload>>;
}

interface Selection<Payload> {
  readonly query: Query;
  readonly needsScores: boolean;
  /** Number of best documents that must be known. */
  readonly wanted: number;
  readonly isDescending: boolean;
  readonly offer: Offer<Payload>;
  readonly ahead?: ReadonlyArray<Ahead<Payload>>;
}

/**
 * Ranks the documents that match, and calls `finish` at the moment for which that holds. If too many of the best have
 * changed by then, it begins again and keeps more.
 */
export function* select<Payload, Result>(
  { held, index, serves }: Site,
  { ahead = [], query, needsScores, wanted, isDescending, offer }: Selection<Payload>,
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
      yield* sweep.run(function* () {
        for (const { entriesOf, readings } of ahead)
          for (const entry of entriesOf(ranking, compiler)) {
            // The document may have changed in a pause.
            if (ranking.has(entry)) readings.of(entry, compiler);
            if (index.store.pace.spend(200)) yield* sweep.pause();
          }
      });
      compiler.sets.close();
      if (ranking.hasFirst(wanted)) return yield* finish(ranking, sweep.total, compiler);
    } finally {
      compiler.sets.close();
      ranking.close();
      for (const { readings } of ahead) readings.close();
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
    : { ahead, query, needsScores, wanted, isDescending, offer: bySort };
  // The page must be that of one moment, so it is made without a pause.
  return yield* select(site, selection, function* (ranking, total, compiler): Work<Page> {
    const hits = pageOf(ranking, compiler).map(({ entry, key, rank, text, value }): Hit => {
      const sortKey = value === undefined ? '' : typeof value === 'number' ? `#${shortestText(value)}` : `$${value}`;
      const distance = nearest ? entry.rank : 0;
      const shown = request.hasContent ? contents.of(entry, compiler) : NO_BYTES;
      return { key, rank, text, distance, score: entry.payload, sortKey, content: shown };
    });
    return { total: Math.min(total, nearest?.count ?? total), hits };
  });
}
