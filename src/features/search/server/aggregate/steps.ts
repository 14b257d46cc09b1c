// Steps of FT.AGGREGATE. Each takes all rows and gives new ones, in slices.
import { SearchError, shown, Words } from '../../machine/words.ts';
import type { Pace, Work } from '../pace.ts';
import type { Expression, Row } from './expression.ts';
import { bytesOf, compareValues, isTrue, toNumber, toText, type Value } from './functions.ts';

export interface Surroundings {
  readonly pace: Pace;
  /** Counts heap that is in use until the command ends. Throws if there is too much. */
  readonly hold: (bytes: number) => void;
}

export interface Step {
  (rows: Row[], surroundings: Surroundings): Work<Row[]>;
  /** The rows that it drops still count in the reply's total. */
  readonly isLimit?: true;
}

/** Heap of a row or a group without its values. */
export const ROW_BYTES = 64;

const unitsOf = (row: Row): number => row.reduce<number>((sum, value) => sum + bytesOf(value), 0) / 16;

/** `size` is the length of the expression's text. */
export const applying = (expression: Expression, size: number, column: number): Step =>
  function* (rows, { hold, pace }) {
    for (const row of rows) {
      hold(bytesOf((row[column] = expression(row))));
      if (pace.spend(size * unitsOf(row))) yield;
    }
    return rows;
  };

export const filtering = (expression: Expression, size: number): Step =>
  function* (rows, { pace }) {
    const kept: Row[] = [];
    for (const row of rows) {
      if (isTrue(expression(row))) kept.push(row);
      if (pace.spend(size * unitsOf(row))) yield;
    }
    return kept;
  };

export function limiting(offset: number, count: number): Step {
  const step: Step = function* (rows, { pace }) {
    if (pace.spend(Math.min(rows.length, count))) yield;
    return rows.slice(offset, offset + count);
  };
  return Object.assign(step, { isLimit: true });
}

/** Merge sort, which keeps the order of equal items. */
function* sorted<Item>(items: Item[], compare: (a: Item, b: Item) => number, pace: Pace): Work<Item[]> {
  let [from, to] = [items, items.slice()];
  for (let width = 1; width < items.length; width *= 2, [from, to] = [to, from])
    for (let start = 0; start < items.length; start += 2 * width) {
      const [middle, end] = [Math.min(items.length, start + width), Math.min(items.length, start + 2 * width)];
      for (let at = start, left = start, right = middle; at < end; at++) {
        const takesLeft = right === end || (left < middle && compare(from[left]!, from[right]!) <= 0);
        to[at] = from[takesLeft ? left++ : right++]!;
        if (pace.spend(10)) yield;
      }
    }
  return from;
}

export interface SortKey {
  readonly column: number;
  readonly isDescending: boolean;
}

/** Rows without a value come last in both directions. */
function compareRows(a: Row, b: Row, keys: readonly SortKey[]): number {
  for (const { column, isDescending } of keys) {
    const [x = null, y = null] = [a[column], b[column]];
    const order = Number(x === null) - Number(y === null) || compareValues(x, y) * (isDescending ? -1 : 1);
    if (order !== 0) return order;
  }
  return 0;
}

export const sorting =
  (keys: readonly SortKey[]): Step =>
  (rows, { pace }) =>
    sorted(rows, (a, b) => compareRows(a, b, keys), pace);

/** Makes one value of a group's rows. */
export type Reducer = (rows: readonly Row[], surroundings: Surroundings) => Work<Value>;

const identityOf = (value: Value): string =>
  typeof value === 'number' ? `n${value}` : value === null ? '' : `t${toText(value)}`;

function* valuesOf(rows: readonly Row[], column: number, { pace }: Surroundings, visit: (value: Value) => void): Work {
  for (const row of rows) {
    const value = row[column] ?? null;
    if (Array.isArray(value)) (value as Value[]).forEach(visit);
    else if (value !== null) visit(value);
    if (pace.spend(bytesOf(value) / 2)) yield;
  }
}

function* numbersOf(rows: readonly Row[], column: number, surroundings: Surroundings): Work<number[]> {
  const numbers: number[] = [];
  yield* valuesOf(
    rows,
    column,
    surroundings,
    (value) => void (Number.isNaN(toNumber(value)) || numbers.push(toNumber(value))),
  );
  return numbers;
}

function* distinctOf(rows: readonly Row[], column: number, surroundings: Surroundings): Work<Value[]> {
  const distinct = new Map<string, Value>();
  yield* valuesOf(rows, column, surroundings, (value) => distinct.set(identityOf(value), value));
  return [...distinct.values()];
}

const sum = (numbers: readonly number[]): number => numbers.reduce((all, each) => all + each, 0);

function deviation(numbers: readonly number[]): number {
  const mean = sum(numbers) / numbers.length;
  return numbers.length < 2
    ? 0
    : Math.sqrt(sum(numbers.map((each) => (each - mean) * (each - mean))) / (numbers.length - 1));
}

const OF_NUMBERS: Readonly<Record<string, (numbers: readonly number[]) => number>> = {
  SUM: sum,
  AVG: (numbers) => sum(numbers) / numbers.length,
  MIN: (numbers) => numbers.reduce((least, each) => Math.min(least, each), Infinity),
  MAX: (numbers) => numbers.reduce((most, each) => Math.max(most, each), -Infinity),
  STDDEV: deviation,
};

function firstValue(words: Words, column: number, columnOf: (name: string) => number): Reducer {
  const keys = words.takes('BY')
    ? [{ column: columnOf(words.next('BY')), isDescending: words.takesOneOf(['ASC', 'DESC']) === 'DESC' }]
    : [];
  return function* (rows, { pace }) {
    let first = rows[0]!;
    for (const row of rows) {
      if (compareRows(row, first, keys) < 0) first = row;
      if (pace.spend(10)) yield;
    }
    return first[column] ?? null;
  };
}

function reducerFrom(name: string, words: Words, columnOf: (name: string) => number): Reducer {
  if (name === 'COUNT')
    return function* (rows, { pace }) {
      if (pace.spend(1)) yield;
      return rows.length;
    };
  const column = columnOf(words.next(name));
  if (Object.hasOwn(OF_NUMBERS, name))
    return function* (rows, surroundings) {
      return OF_NUMBERS[name]!(yield* numbersOf(rows, column, surroundings));
    };
  switch (name) {
    case 'TOLIST':
      return (rows, surroundings) => distinctOf(rows, column, surroundings);
    case 'COUNT_DISTINCT':
    case 'COUNT_DISTINCTISH':
      return function* (rows, surroundings) {
        return (yield* distinctOf(rows, column, surroundings)).length;
      };
    case 'FIRST_VALUE':
      return firstValue(words, column, columnOf);
    case 'QUANTILE': {
      const share = words.number(name, 0, 1);
      return function* (rows, surroundings) {
        const numbers = yield* sorted(yield* numbersOf(rows, column, surroundings), (a, b) => a - b, surroundings.pace);
        return numbers[Math.max(0, Math.ceil(share * numbers.length) - 1)] ?? NaN;
      };
    }
    default:
      throw new SearchError(`ERR No such reducer ${shown(name)}`);
  }
}

/** `name` is in upper case. Throws a SearchError. */
export function reducerOf(name: string, given: readonly string[], columnOf: (name: string) => number): Reducer {
  const words = new Words(given);
  const reducer = reducerFrom(name, words, columnOf);
  if (!words.isOver) throw words.unknown();
  return reducer;
}

/** Returns the combination with this number, of one item from each list. */
function combination(lists: readonly (readonly Value[])[], number: number): Value[] {
  let rest = number;
  return lists.map((list) => {
    const item = list[rest % list.length]!;
    rest = Math.floor(rest / list.length);
    return item;
  });
}

/** Gives a row for each group: the values of `columns`, then those of the reducers. */
export const grouping = (columns: readonly number[], reducers: readonly Reducer[]): Step =>
  function* (rows, surroundings) {
    const { hold, pace } = surroundings;
    const groups = new Map<string, { readonly row: Row; readonly members: Row[] }>();
    const join = (member: Row, row: Value[]): void => {
      const identity = JSON.stringify(row.map(identityOf));
      if (!groups.has(identity)) {
        hold(4 * ROW_BYTES + identity.length);
        groups.set(identity, { row, members: [] });
      }
      groups.get(identity)!.members.push(member);
      hold(8);
      pace.spend(30 + identity.length);
    };
    for (const member of rows) {
      // A row joins a group for each item of a list.
      const lists = columns.map((column) =>
        Array.isArray(member[column]) ? (member[column] as Value[]) : [member[column] ?? null],
      );
      const count = lists.reduce((product, { length }) => product * length, 1);
      for (let i = 0; i < count; i++) {
        join(member, combination(lists, i));
        if (pace.isDue) yield;
      }
    }
    const result: Row[] = [];
    for (const { row, members } of groups.values()) {
      for (const reducer of reducers) {
        row.push(yield* reducer(members, surroundings));
        hold(bytesOf(row.at(-1)));
      }
      result.push(row);
      if (pace.spend(10)) yield;
    }
    return result;
  };
