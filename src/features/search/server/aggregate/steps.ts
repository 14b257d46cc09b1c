// Steps of FT.AGGREGATE, as they run on rows that were copied from the documents.
import type { Pace, Work } from '../pace.ts';
import type { Surroundings } from '../question.ts';
import { sorted } from '../sorted.ts';
import type { Expression, Row } from './expression.ts';
import { bytesOf, isTrue } from './functions.ts';
import { type Grouping, Groups } from './groups.ts';
import { compareRows, type SortKey } from './order.ts';

/** APPLY, or without a column FILTER. */
export interface RowStep {
  readonly kind: 'row';
  readonly expression: Expression;
  /** Length of the expression's text. */
  readonly size: number;
  readonly column: number | undefined;
}

export type AggregateStep =
  | RowStep
  | ({ readonly kind: 'group' } & Grouping)
  | { readonly kind: 'sort'; readonly keys: readonly SortKey[] }
  | { readonly kind: 'limit'; readonly offset: number; readonly count: number };

export interface Table {
  /** Names of the columns. The one for LOAD * has none. */
  readonly columns: ReadonlyArray<string | undefined>;
  readonly rows: Row[];
  /** Number of rows before the limits at the end. */
  readonly total: number;
}

/** Returns the heap that a row takes. */
export const rowBytesOf = (row: Row): number => row.reduce<number>((sum, value) => sum + bytesOf(value), 32);

/** Returns false if the step drops the row. */
export function passes(row: Row, { column, expression, size }: RowStep, pace: Pace): boolean {
  const value = expression(row);
  if (column !== undefined) row[column] = value;
  pace.spend((size * rowBytesOf(row)) / 32);
  return column !== undefined || isTrue(value);
}

function* rowsAfter(step: AggregateStep, rows: Row[], surroundings: Surroundings): Work<Row[]> {
  const { hold, pace } = surroundings;
  switch (step.kind) {
    case 'row': {
      const kept: Row[] = [];
      for (const row of rows) {
        if (passes(row, step, pace)) kept.push(row);
        if (step.column !== undefined) hold(bytesOf(row[step.column]));
        if (pace.isDue) yield;
      }
      return kept;
    }
    case 'group': {
      const groups = new Groups(step, surroundings);
      for (const row of rows) yield* groups.add(groups.valuesOf(row), row);
      return yield* groups.rows();
    }
    case 'sort':
      return yield* sorted(rows, (a, b) => compareRows(a, b, step.keys), pace);
    case 'limit':
      if (pace.spend(Math.min(rows.length, step.count))) yield;
      return rows.slice(step.offset, step.offset + step.count);
  }
}

/** The table has the names of the columns behind the last step already. */
export function* tableAfter(steps: readonly AggregateStep[], table: Table, surroundings: Surroundings): Work<Table> {
  let { rows, total } = table;
  for (const step of steps) {
    rows = yield* rowsAfter(step, rows, surroundings);
    if (step.kind !== 'limit') total = rows.length;
  }
  return { columns: table.columns, rows, total };
}
