// Reducers of GROUPBY. Each takes the rows of a group one by one, and keeps no more than its result needs.
import { SearchError, shown, ArgReader } from '../../machine/arg-reader.ts';
import { type Pace, ready, type Work } from '../pace.ts';
import { compare } from '../query/ranking.ts';
import type { Surroundings } from '../question.ts';
import { sorted } from '../sorted.ts';
import { ExactSum } from './exact-sum.ts';
import type { Row } from './expression.ts';
import { isNumeric, toExact, toNumber, toText, type Value } from './functions.ts';
import { compareRows, type SortKey } from './order.ts';

/** State of a reducer for one group. */
export interface Reduction {
  add(row: Row): void;
  /** Returns the state, for `merge` on another shard. A reducer that needs the order of the rows may lack both. */
  save?(): readonly Value[];
  /** Takes a saved value, which stood at this position. */
  merge?(value: Value, position: number): void;
  result(pace: Pace): Work<Value>;
}

export interface Reducer {
  /** Column that it reduces; −1: none. */
  readonly column: number;
  readonly needsOrder: boolean;
  begin(hold: Hold): Reduction;
}

type Hold = Surroundings['hold'];

/** A large double would otherwise print other digits than the equal bigint. */
const inFull = (value: number | bigint): number | bigint =>
  Number.isInteger(value) && !Number.isSafeInteger(value) ? BigInt(value) : value;

export const identityOf = (value: Value): string =>
  isNumeric(value) ? `n${inFull(value)}` : value === null ? '' : `t${toText(value)}`;

class Count implements Reduction {
  #count = 0;

  add(): void {
    this.#count++;
  }

  save(): Value[] {
    return [this.#count];
  }

  merge(count: Value): void {
    this.#count += count as number;
  }

  result(): Work<Value> {
    return ready(this.#count);
  }
}

/** Takes the values of a column, and each item of a list. */
abstract class OfValues implements Reduction {
  protected readonly name: string;
  protected readonly hold: Hold;
  readonly #column: number;

  constructor(name: string, column: number, hold: Hold) {
    this.name = name;
    this.hold = hold;
    this.#column = column;
  }

  protected abstract take(value: Value): void;
  abstract save(): readonly Value[];
  abstract result(pace: Pace): Work<Value>;

  add(row: Row): void {
    const value = row[this.#column] ?? null;
    if (Array.isArray(value)) for (const item of value as Value[]) this.take(item);
    else if (value !== null) this.take(value);
  }

  merge(value: Value, _position: number): void {
    this.take(value);
  }
}

/** SUM and AVG. */
class Sum extends OfValues {
  readonly #sum = new ExactSum();
  #count = 0;

  protected take(value: Value): void {
    const number = toNumber(value);
    if (Number.isNaN(number)) return;
    this.#sum.add(number);
    this.#count++;
  }

  save(): Value[] {
    return [this.#count, ...this.#sum.terms];
  }

  override merge(value: Value, position: number): void {
    if (position === 0) this.#count += value as number;
    else this.#sum.add(value as number);
  }

  result(): Work<Value> {
    return ready(this.#sum.value / (this.name === 'AVG' ? this.#count : 1));
  }
}

/** MIN and MAX. */
class Extreme extends OfValues {
  #extreme: number | bigint = this.name === 'MIN' ? Infinity : -Infinity;

  protected take(value: Value): void {
    const number = toExact(value);
    if (this.name === 'MIN' ? number < this.#extreme : number > this.#extreme) this.#extreme = number;
  }

  save(): Value[] {
    return [this.#extreme];
  }

  result(): Work<Value> {
    return ready(this.#extreme);
  }
}

/** TOLIST, COUNT_DISTINCT and COUNT_DISTINCTISH. */
class Distinct extends OfValues {
  readonly #values = new Map<string, Value>();

  protected take(value: Value): void {
    const identity = identityOf(value);
    if (!this.#values.has(identity)) this.hold(64);
    this.#values.set(identity, value);
  }

  save(): Value[] {
    return [...this.#values.values()];
  }

  result(): Work<Value> {
    return ready(this.name === 'TOLIST' ? this.save() : this.#values.size);
  }
}

/** Keeps all numbers. */
abstract class OfNumbers extends OfValues {
  protected readonly numbers: number[] = [];

  protected take(value: Value): void {
    const number = toNumber(value);
    if (Number.isNaN(number)) return;
    this.hold(8);
    this.numbers.push(number);
  }

  save(): Value[] {
    return this.numbers;
  }
}

class Deviation extends OfNumbers {
  *#sumOf(termOf: (number: number) => number, pace: Pace): Work<number> {
    const sum = new ExactSum();
    for (const number of this.numbers) {
      sum.add(termOf(number));
      if (pace.spend(4)) yield;
    }
    return sum.value;
  }

  *result(pace: Pace): Work<Value> {
    const { length } = this.numbers;
    if (length < 2) return 0;
    const mean = (yield* this.#sumOf((number) => number, pace)) / length;
    return Math.sqrt((yield* this.#sumOf((number) => (number - mean) * (number - mean), pace)) / (length - 1));
  }
}

class Quantile extends OfNumbers {
  readonly #share: number;

  constructor(column: number, hold: Hold, share: number) {
    super('QUANTILE', column, hold);
    this.#share = share;
  }

  *result(pace: Pace): Work<Value> {
    const numbers = yield* sorted(this.numbers, compare, pace);
    return numbers[Math.max(0, Math.ceil(this.#share * numbers.length) - 1)] ?? NaN;
  }
}

function firstValue(column: number, keys: readonly SortKey[]): Reduction {
  let first: Row | undefined;
  return {
    add: (row) => void (first = first === undefined || compareRows(row, first, keys) < 0 ? row : first),
    result: () => ready(first![column] ?? null),
  };
}

const OF_COLUMN = new Map(
  Object.entries({
    SUM: Sum,
    AVG: Sum,
    MIN: Extreme,
    MAX: Extreme,
    STDDEV: Deviation,
    TOLIST: Distinct,
    COUNT_DISTINCT: Distinct,
    COUNT_DISTINCTISH: Distinct,
  }),
);

function reducerFrom(name: string, args: ArgReader, columnOf: (name: string) => number): Reducer {
  if (name === 'COUNT') return { column: -1, needsOrder: false, begin: () => new Count() };
  const column = columnOf(args.next(name));
  const Kind = OF_COLUMN.get(name);
  if (Kind !== undefined)
    return { column, needsOrder: name === 'TOLIST', begin: (hold) => new Kind(name, column, hold) };
  if (name === 'QUANTILE') {
    const share = args.number(name, 0, 1);
    return { column, needsOrder: false, begin: (hold) => new Quantile(column, hold, share) };
  }
  if (name !== 'FIRST_VALUE') throw new SearchError(`ERR No such reducer ${shown(name)}`);
  const keys = args.takes('BY')
    ? [{ column: columnOf(args.next('BY')), isDescending: args.takesOneOf(['ASC', 'DESC']) === 'DESC' }]
    : [];
  return { column, needsOrder: true, begin: () => firstValue(column, keys) };
}

/** `name` is in upper case. Throws a SearchError. */
export function reducerOf(name: string, given: readonly string[], columnOf: (name: string) => number): Reducer {
  const args = new ArgReader(given);
  const reducer = reducerFrom(name, args, columnOf);
  if (!args.isOver) throw args.unknown();
  return reducer;
}
