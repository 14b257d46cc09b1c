// Inquiries that go through the documents which match a query: all of them, or to keep the best.
import { Probe } from './cells/probe.ts';
import type { Ordinal } from './index/store.ts';
import type { VectorField } from './index/vector-field.ts';
import { ready, type Work } from './pace.ts';
import { Compiler, hasTokens } from './query/matchers.ts';
import { type Entry, type HeldBytes, Ranking } from './query/ranking.ts';
import { Scorer } from './query/scorers.ts';
import { spreadFor } from './query/spread.ts';
import { type Collector, type Shortcut, Sweep } from './query/sweep.ts';
import type { Query } from './query/tree.ts';
import { type Inquiry, resultOf, type Site } from './question.ts';
import type { Property } from './request.ts';

/** Documents that are kept beyond the wanted ones, in case some of those change before the search ends. */
const SPARE_MIN = 16;
/** The same for a search in cells, which is short, and probes further for each. */
const PROBED_SPARE_MIN = 1;
/** Heap of a compiled query, and of each of its tokens and their terms. */
const [QUERY_BYTES, TERM_BYTES] = [4096, 300];

/** Gives a collector the documents of this shard that match, with their scores. Its result is their number. */
export class Matching implements Inquiry<number> {
  readonly compiler: Compiler;
  /** May be set before the first `refresh`. The result then counts only the documents that were judged. */
  shortcut: Shortcut | undefined;
  /** Returns the score below which the collector only counts a document. It may then get too high a score. */
  scoreMin = (): number => 0;
  readonly #site: Site;
  readonly #query: Query;
  readonly #needsScores: boolean;
  readonly #collector: Collector;
  #sweep: Sweep | undefined;
  #heldBytes = 0;

  constructor(site: Site, query: Query, needsScores: boolean, collector: Collector) {
    const { index } = site;
    this.compiler = new Compiler(index, new Scorer(query.scoring, index), needsScores && hasTokens(query.condition));
    this.#site = site;
    this.#query = query;
    this.#needsScores = needsScores;
    this.#collector = collector;
  }

  get total(): number {
    return this.#sweep!.total;
  }

  isCurrent(): boolean {
    return this.#sweep?.isCurrent === true;
  }

  refresh(): Work {
    return this.#sweep?.catchUp() ?? this.#begin();
  }

  *#begin(): Work {
    const { compiler } = this;
    const { held, index, serves } = this.#site;
    const [query, needsScores, collector] = [this.#query, this.#needsScores, this.#collector];
    const { needsScores: hasShares, scorer } = compiler.judging;
    for (const nearness of query.distances.values()) compiler.measureOf(nearness);
    if (needsScores && query.scoring.name === 'BM25STD.NORM') scorer.best = yield* bestScore(this.#site, query);
    const vectors = query.nearest && compiler.measureOf(query.nearest.nearness).field;
    const matcher = yield* compiler.compile(query.condition);
    const spreadOf =
      hasShares && scorer.favoursClose ? yield* spreadFor(query.condition, index, compiler.sets) : undefined;
    const scoreOf = (ordinal: Ordinal, sum: number): number => {
      const score = scorer.scoreOf(ordinal, hasShares ? sum : 1);
      return spreadOf === undefined || score === 0 || score < this.scoreMin() ? score : score / spreadOf(ordinal);
    };
    const sweep = (this.#sweep = new Sweep(index, compiler, matcher, {
      add: (ordinal, sum) =>
        vectors?.fingerprintOf(ordinal) !== 0 &&
        serves?.(index.keys.spanOf(ordinal)) !== false &&
        collector.add(ordinal, needsScores ? scoreOf(ordinal, sum) : 1),
      drop: (ordinal) => collector.drop(ordinal),
    }));
    yield* sweep.run(this.shortcut);
    // A transaction keeps any number of these.
    held.add((this.#heldBytes = QUERY_BYTES + TERM_BYTES * compiler.sets.size + sweep.bytes));
  }

  end(): Work<number> {
    this.close();
    return ready(this.total);
  }

  close(): void {
    this.#sweep?.close();
    this.compiler.sets.close();
    this.#site.held.add(-this.#heldBytes);
    this.#heldBytes = 0;
  }
}

function* bestScore(site: Site, query: Query): Work<number> {
  let best = 0;
  const collector: Collector = { add: (_ordinal, score) => (best = Math.max(best, score)) >= 0, drop: () => undefined };
  const scoring = { ...query.scoring, name: 'BM25STD' } as const;
  yield* resultOf(new Matching(site, { ...query, scoring, nearest: undefined }, true, collector));
  return best;
}

/** Puts a matching document into a ranking. Returns false if it does not count. */
export type Offer<Payload> = (
  ranking: Ranking<Payload>,
  ordinal: Ordinal,
  score: number,
  compiler: Compiler,
) => false | void;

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
  /** The rank that `offer` gives is the negated score. */
  readonly isByScore?: boolean;
  readonly ahead?: ReadonlyArray<Ahead<Payload>>;
}

/** Makes the result at the inquiry's end. The work that it returns may read the ranking, but no document. */
type Finish<Payload, Result> = (ranking: Ranking<Payload>, total: number, compiler: Compiler) => Work<Result>;

/** Ranks the documents that match. If too many of the best change meanwhile, it begins again and keeps more. */
export class Selecting<Payload, Result> implements Inquiry<Result> {
  readonly #site: Site;
  readonly #selection: Selection<Payload>;
  readonly #finish: Finish<Payload, Result>;
  #spareFactor = 1;
  #attempt: { readonly matching: Matching; readonly ranking: Ranking<Payload> } | undefined;

  constructor(site: Site, selection: Selection<Payload>, finish: Finish<Payload, Result>) {
    this.#site = site;
    this.#selection = selection;
    this.#finish = finish;
  }

  isCurrent(): boolean {
    return this.#attempt?.matching.isCurrent() === true && this.#attempt.ranking.hasFirst(this.#selection.wanted);
  }

  *refresh(): Work {
    for (; ; this.#spareFactor *= 8) {
      yield* this.#attempt?.matching.refresh() ?? this.#begin();
      if (this.isCurrent()) return;
      this.close();
    }
  }

  *#begin(): Work {
    const { held, index, pace } = this.#site;
    const { ahead = [], isDescending, needsScores, offer, query, wanted } = this.#selection;
    const { nearest } = query;
    const mayProbe = nearest?.effort !== undefined && wanted > 0;
    const cells = mayProbe ? (index.fields.get(nearest.nearness.field.name) as VectorField).trainer.cells : undefined;
    const spare = this.#spareFactor * (cells === undefined ? SPARE_MIN : PROBED_SPARE_MIN);
    const ranking = new Ranking<Payload>(index, wanted + spare, isDescending, held);
    const matching: Matching = new Matching(this.#site, query, needsScores, {
      add: (ordinal, score) => wanted === 0 || offer(ranking, ordinal, score, matching.compiler) !== false,
      drop: (ordinal) => ranking.drop(ordinal),
    });
    this.#attempt = { matching, ranking };
    if (this.#selection.isByScore === true) matching.scoreMin = () => -ranking.rankMax;
    if (mayProbe && cells !== undefined) {
      const { field, vector } = matching.compiler.measureOf(nearest.nearness);
      matching.shortcut = new Probe(cells, field, vector, nearest.effort, ranking, pace);
    }
    yield* matching.refresh();
    for (const { entriesOf, readings } of ahead)
      for (const entry of entriesOf(ranking, matching.compiler)) {
        // The document may have changed in a pause.
        if (ranking.has(entry)) readings.of(entry, matching.compiler);
        if (!pace.spend(200)) continue;
        yield;
        yield* matching.refresh();
      }
  }

  end(): Work<Result> {
    const { matching, ranking } = this.#attempt!;
    matching.close();
    return this.#finish(ranking, matching.total, matching.compiler);
  }

  close(): void {
    this.#attempt?.matching.close();
    this.#attempt?.ranking.close();
    this.#attempt = undefined;
    for (const { readings } of this.#selection.ahead ?? []) readings.close();
  }
}

/** Ranks by distance, and reads a vector in full only if its bound does not exclude it. `textOf` breaks ties. */
export function byDistance(query: Query, textOf?: (ordinal: Ordinal) => string): Offer<number> {
  let measure: ReturnType<Compiler['measureOf']> | undefined;
  let units = 0;
  return (ranking, ordinal, score, compiler) => {
    if (measure === undefined) units = (measure = compiler.measureOf(query.nearest!.nearness)).field.boundUnits;
    const { field, vector } = measure;
    compiler.judging.pace.spend(units);
    if (field.bound(ordinal, vector) <= ranking.rankMax)
      ranking.offer(ordinal, field.distance(ordinal, vector), textOf?.(ordinal) ?? '', score);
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
