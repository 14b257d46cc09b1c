// Inquiries that copy rows from the matching documents, in an order that is the same on every node.
import type { Meter } from '../../../json/machine/meter.ts';
import type { Handle } from '../../../../store/keyspace/types.ts';
import { eachValue, storedValue, textOf } from '../content.ts';
import type { Ordinal } from '../index/store.ts';
import { rankOfText } from '../index/text.ts';
import { documentMeter } from '../index/values.ts';
import { type Pace, ready, type Work } from '../pace.ts';
import type { Compiler } from '../query/matchers.ts';
import { compare } from '../query/ranking.ts';
import type { Query } from '../query/tree.ts';
import type { Inquiry, Part, Site } from '../question.ts';
import { type Ahead, distanceOf, type Offer, Readings, Selecting } from '../select.ts';
import { sorted } from '../sorted.ts';
import type { Row } from './expression.ts';
import { bytesOf, toExact, type Value } from './functions.ts';
import { type SortKey, sortText } from './order.ts';
import type { Loaded, Plan } from './request.ts';
import { passes, rowBytesOf, type RowStep } from './steps.ts';

/** Row behind its place in a ranking. */
export type RankedRow = readonly [rank: number, text: string, key: string, row: Row];

/** Orders the rows of several shards. */
export const inOrder = (rows: RankedRow[], pace: Pace): Work<RankedRow[]> =>
  sorted(rows, (a, b) => compare(a[0], b[0]) || compare(a[1], b[1]) || compare(a[2], b[2]), pace);

/** Reads a document's row in two halves, since most rows are dropped or reduced before the second is needed. */
export class RowReader {
  readonly #site: Site;
  readonly #plan: Plan;
  readonly #steps: readonly RowStep[];
  readonly #used: Array<[number, Loaded]>;
  readonly #others: Array<[number, Loaded]>;
  /** Present document: its key once that is looked up, its meter, and the heap of its values so far. */
  #key: Handle = 0;
  #meter: Meter | undefined;
  #bytes = 0;

  constructor(site: Site, plan: Plan, steps: readonly RowStep[]) {
    this.#site = site;
    this.#plan = plan;
    this.#steps = steps;
    this.#used = [...plan.loaded].filter(([column]) => plan.used.has(column));
    this.#others = [...plan.loaded].filter(([column]) => !plan.used.has(column));
  }

  /** Reads the columns that steps use, and runs the first steps. Returns undefined if they drop the row. */
  begin(ordinal: Ordinal, score: number, compiler: Compiler): Row | undefined {
    const row: Row = [];
    this.#key = this.#bytes = 0;
    this.#meter = undefined;
    for (const [column, what] of this.#used) row[column] = this.#counted(this.#valueOf(what, ordinal, score, compiler));
    for (const step of this.#steps) if (!passes(row, step, this.#site.pace)) return undefined;
    return row;
  }

  /** Reads the other columns of the row that was begun last. */
  complete(row: Row, ordinal: Ordinal, score: number, compiler: Compiler): Row {
    const { index } = this.#site;
    const { givesArrays, restColumn } = this.#plan;
    for (const [column, what] of this.#others)
      row[column] = this.#counted(this.#valueOf(what, ordinal, score, compiler));
    if (restColumn >= 0) {
      const rest: string[] = (row[restColumn] = []);
      eachValue(index, this.#key || index.keyOf(ordinal), givesArrays, (name, value) =>
        rest.push(this.#counted(name), this.#counted(textOf(value))),
      );
    }
    // An array that has grown has room for many more values.
    return row.slice();
  }

  #valueOf(what: Loaded, ordinal: Ordinal, score: number, compiler: Compiler): Value | undefined {
    const { index, pace } = this.#site;
    if (what.kind === 'distance') return distanceOf(ordinal, what, compiler);
    if (what.kind !== 'stored') return what.kind === 'key' ? index.keys.nameOf(ordinal) : score;
    this.#key ||= index.keyOf(ordinal);
    this.#meter ??= documentMeter(pace);
    const span = storedValue(index, this.#key, what.source, this.#plan.givesArrays, this.#meter);
    const text = span && textOf(span);
    const number = text !== undefined && what.field?.type === 'NUMERIC' ? toExact(text) : NaN;
    return Number.isNaN(number) ? text : number;
  }

  #counted<Read extends Value | undefined>(value: Read): Read {
    const bytes = bytesOf(value);
    this.#site.held.check((this.#bytes += bytes));
    this.#site.pace.spend(30 + (bytes >>> 4));
    return value;
  }
}

/** Gives the rows of the best documents, by a rank that does not depend on their rows. */
export function bestRows(
  site: Site,
  plan: Plan,
  selection: { query: Query; needsScores: boolean; wanted: number; offer: Offer<number>; isByScore?: boolean },
): Inquiry<Part<RankedRow>> {
  const { wanted } = selection;
  const reader = new RowReader(site, plan, []);
  const readings = new Readings<number, Row>(site.held, ({ ordinal, payload }, compiler, hold) => {
    const row = reader.complete(reader.begin(ordinal, payload, compiler)!, ordinal, payload, compiler);
    hold(rowBytesOf(row));
    return row;
  });
  const ahead: Array<Ahead<number>> = [{ readings, entriesOf: (ranking) => ranking.between(0, wanted) }];
  return new Selecting(site, { ...selection, ahead, isDescending: false }, (ranking, total, compiler) => {
    const items = ranking
      .slice(0, wanted)
      .map((entry): RankedRow => [entry.rank, entry.text, entry.key, readings.of(entry, compiler)]);
    site.hold(readings.close());
    return ready({ total, items });
  });
}

/** Gives the first `wanted` rows that pass `steps`: in the order of `keys`, and then of the documents' keys. */
export function firstRows(
  site: Site,
  plan: Plan,
  { keys, query, steps, wanted }: { query: Query; steps: readonly RowStep[]; keys: readonly SortKey[]; wanted: number },
): Inquiry<Part<RankedRow>> {
  const { held, hold, index, pace } = site;
  const reader = new RowReader(site, plan, steps);
  const offer: Offer<Row> = (ranking, ordinal, score, compiler) => {
    const begun = reader.begin(ordinal, score, compiler);
    if (begun === undefined) return false;
    held.check(keys.reduce((bytes, { column }) => bytes + bytesOf(begun[column]), 0));
    const text = sortText(begun, keys);
    const rank = rankOfText(text || index.keys.nameOf(ordinal));
    pace.spend(20 + text.length);
    if (!ranking.wants(ordinal, rank, text)) return undefined;
    const row = reader.complete(begun, ordinal, score, compiler);
    return ranking.offer(ordinal, rank, text, row, rowBytesOf(row));
  };
  // With no row wanted, FILTER must still decide which ones count.
  const selection = {
    query,
    needsScores: plan.needsScores,
    wanted: Math.max(wanted, Math.sign(steps.length)),
    isDescending: false,
    offer,
  };
  return new Selecting(site, selection, function* (ranking, total): Work<Part<RankedRow>> {
    const items: RankedRow[] = [];
    let heldBytes = 0;
    for (const { bytes, key, payload, rank, text } of ranking.between(0, wanted)) {
      items.push([rank, text, key, payload]);
      heldBytes += bytes;
      if (pace.spend(8)) yield;
    }
    ranking.close();
    hold(heldBytes);
    return { total, items };
  });
}
