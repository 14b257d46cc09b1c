// Runs FT.AGGREGATE: copies the rows of the matching documents as of one moment, and then takes them through the steps.
// Rows begin in the order of their keys, or of their distances for KNN, so every node gives the same result.
import { replyLatin1 } from '../../../../commands/common/reply-forms.ts';
import type { Reply } from '../../../../resp/reply.ts';
import { numberOf } from '../../machine/words.ts';
import { eachValue, storedValue, textOf } from '../content.ts';
import { type Ahead, byDistance, distanceOf, type Offer, Readings, select, type Site } from '../find.ts';
import type { Index } from '../index/index.ts';
import type { Ordinal } from '../index/store.ts';
import { rankOfText } from '../index/text.ts';
import { documentMeter } from '../index/values.ts';
import type { Work } from '../pace.ts';
import type { Compiler } from '../query/matchers.ts';
import { replyResults } from '../replies.ts';
import type { Row } from './expression.ts';
import { bytesOf, toText, type Value } from './functions.ts';
import type { AggregateRequest, Loaded } from './request.ts';
import { ROW_BYTES } from './steps.ts';

export interface Table {
  readonly columns: AggregateRequest['columns'];
  readonly rows: readonly Row[];
  /** Number of rows before the limits at the end. */
  readonly total: number;
}

function rowOf(
  index: Index,
  request: AggregateRequest,
  ordinal: Ordinal,
  score: number,
  compiler: Compiler,
  hold: (bytes: number) => void,
): Row {
  const { givesArrays, loaded, restColumn } = request;
  const key = loaded.size > 0 || restColumn >= 0 ? index.keyOf(ordinal) : 0;
  const meter = documentMeter(index.store.pace);
  const held = <Held extends Value | undefined>(value: Held): Held => {
    hold(bytesOf(value));
    index.store.pace.spend(10 + bytesOf(value) / 16);
    return value;
  };
  const valueOf = (what: Loaded): Value | undefined => {
    if (what.kind === 'distance') return distanceOf(ordinal, what, compiler);
    if (what.kind !== 'stored') return what.kind === 'key' ? index.keys.nameOf(ordinal) : score;
    const span = storedValue(index, key, what.source, givesArrays, meter);
    const text = span && textOf(span);
    const number = text !== undefined && what.field?.type === 'NUMERIC' ? numberOf(text) : NaN;
    return Number.isNaN(number) ? text : number;
  };
  const row: Row = [];
  for (const [column, what] of loaded) row[column] = held(valueOf(what));
  if (restColumn < 0) return row;
  const rest: string[] = (row[restColumn] = []);
  eachValue(index, key, givesArrays, (name, value) => rest.push(held(name), held(textOf(value))));
  return row;
}

export function* aggregate(site: Site, request: AggregateRequest, detach: () => void): Work<Table> {
  const { held, index } = site;
  const { pace } = index.store;
  const { query } = request;
  let heldBytes = 0;
  const hold = (bytes: number): void => {
    heldBytes += bytes;
    held.add(bytes);
  };
  const needsScores = [...request.loaded.values()].some(({ kind }) => kind === 'score');
  try {
    let rows = yield* (query.nearest === undefined ? allRows : nearestRows)(site, request, needsScores, hold);
    detach();
    let total = rows.length;
    for (const step of request.steps) {
      rows = yield* step(rows, { pace, hold });
      if (step.isLimit !== true) total = rows.length;
    }
    return { columns: request.columns, rows, total };
  } finally {
    held.add(-heldBytes);
  }
}

function nearestRows(
  site: Site,
  request: AggregateRequest,
  needsScores: boolean,
  hold: (bytes: number) => void,
): Work<Row[]> {
  const { query } = request;
  const wanted = query.nearest!.count;
  const readings = new Readings<number, Row>(site.held, ({ ordinal, payload }, compiler, holdRow) =>
    rowOf(site.index, request, ordinal, payload, compiler, holdRow),
  );
  const ahead: Array<Ahead<number>> = [{ readings, entriesOf: (ranking) => ranking.between(0, wanted) }];
  const selection = { ahead, query, needsScores, wanted, isDescending: false, offer: byDistance(query) };
  return select(site, selection, function* (ranking, _total, compiler): Work<Row[]> {
    const rows = ranking.slice(0, wanted).map((entry) => readings.of(entry, compiler));
    hold(readings.close());
    return rows;
  });
}

function allRows(
  site: Site,
  request: AggregateRequest,
  needsScores: boolean,
  hold: (bytes: number) => void,
): Work<Row[]> {
  const offer: Offer<Row> = (ranking, ordinal, score, compiler) => {
    let bytes = ROW_BYTES;
    // The ranking counts the row from here on, and gives that back if its document changes.
    const row = rowOf(site.index, request, ordinal, score, compiler, (more) => site.held.check((bytes += more)));
    ranking.offer(ordinal, rankOfText(site.index.keys.nameOf(ordinal)), '', row, bytes);
  };
  const selection = { query: request.query, needsScores, wanted: Infinity, isDescending: false, offer };
  return select(site, selection, function* (ranking): Work<Row[]> {
    const rows: Row[] = [];
    let bytes = 0;
    for (const entry of ranking.between(0, Infinity)) {
      rows.push(entry.payload);
      bytes += entry.bytes;
      if (site.index.store.pace.spend(8)) yield;
    }
    ranking.close();
    hold(bytes);
    return rows;
  });
}

function replyValue(reply: Reply, value: Value): void {
  if (value === null) reply.null();
  else if (typeof value !== 'object') replyLatin1(reply, toText(value));
  else {
    reply.array(value.length);
    for (const item of value) replyValue(reply, item);
  }
}

function replyRow(reply: Reply, columns: Table['columns'], row: Row): void {
  const pairs: Value[] = [];
  for (const [column, name] of columns.entries())
    if (name !== undefined && row[column] !== undefined) pairs.push(name, row[column]);
  const rest = (row[columns.indexOf(undefined)] ?? []) as readonly string[];
  for (let i = 0; i < rest.length; i += 2) if (!columns.includes(rest[i])) pairs.push(rest[i]!, rest[i + 1]!);
  if (reply.protocol === 3) {
    reply.map(2);
    reply.simple('extra_attributes');
  }
  reply.map(pairs.length / 2);
  for (const value of pairs) replyValue(reply, value);
  if (reply.protocol !== 3) return;
  reply.simple('values');
  reply.array(0);
}

export function replyRows(reply: Reply, { columns, rows, total }: Table): void {
  const writeAll = (): void => rows.forEach((row) => replyRow(reply, columns, row));
  if (reply.protocol === 3) return replyResults(reply, total, rows.length, writeAll);
  reply.array(1 + rows.length);
  reply.integer(total);
  writeAll();
}
