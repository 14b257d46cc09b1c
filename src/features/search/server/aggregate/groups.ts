// Groups of GROUPBY, with the states of their reducers.
import type { Work } from '../pace.ts';
import type { Surroundings } from '../question.ts';
import type { Row } from './expression.ts';
import { bytesOf, type Value } from './functions.ts';
import { identityOf, type Reducer, type Reduction } from './reducers.ts';

/** Heap of a group without its values, and of each reducer's state. */
const [GROUP_BYTES, REDUCTION_BYTES] = [200, 80];
/** Most values of a state in one item, which is sent and merged without a pause. */
const SAVED_VALUES_MAX = 1024;

export interface Grouping {
  readonly columns: readonly number[];
  readonly reducers: readonly Reducer[];
}

export interface Group {
  readonly values: readonly Value[];
  readonly reductions: readonly Reduction[];
  /** No row has joined it: its documents have changed since they were found. */
  isEmpty: boolean;
}

/** A group's values, and the saved values of each reducer from one position on. */
export type SavedGroup = readonly [values: readonly Value[], from: number, states: ReadonlyArray<readonly Value[]>];

/** Returns the combination with this number, of one item from each list. */
function combination(lists: readonly (readonly Value[])[], number: number): Value[] {
  let rest = number;
  return lists.map((list) => {
    const item = list[rest % list.length]!;
    rest = Math.floor(rest / list.length);
    return item;
  });
}

export class Groups {
  readonly #grouping: Grouping;
  readonly #surroundings: Surroundings;
  readonly #groups = new Map<string, Group>();

  constructor(grouping: Grouping, surroundings: Surroundings) {
    this.#grouping = grouping;
    this.#surroundings = surroundings;
  }

  valuesOf(row: Row): Value[] {
    return this.#grouping.columns.map((column) => row[column] ?? null);
  }

  /** Returns the group with these values, none of which is a list. */
  of(values: readonly Value[]): Group {
    const { hold, pace } = this.#surroundings;
    const { reducers } = this.#grouping;
    const identity = values.length === 1 ? identityOf(values[0]!) : JSON.stringify(values.map(identityOf));
    pace.spend(15 + identity.length);
    let group = this.#groups.get(identity);
    if (group === undefined) {
      hold(GROUP_BYTES + identity.length + REDUCTION_BYTES * reducers.length);
      this.#groups.set(
        identity,
        (group = { values, reductions: reducers.map((reducer) => reducer.begin(hold)), isEmpty: true }),
      );
    }
    return group;
  }

  /** Returns whether the slice is over. */
  join(group: Group, row: Row): boolean {
    const { reducers } = this.#grouping;
    let bytes = 16;
    group.isEmpty = false;
    for (let i = 0; i < reducers.length; i++) {
      const { column } = reducers[i]!;
      group.reductions[i]!.add(row);
      if (column >= 0) bytes += bytesOf(row[column]);
    }
    return this.#surroundings.pace.spend(bytes >>> 2);
  }

  /** A row joins a group for each item of a list among its values. */
  *add(values: readonly Value[], row: Row): Work {
    const lists = values.map((value) => (Array.isArray(value) ? (value as Value[]) : [value]));
    const count = lists.reduce((product, { length }) => product * length, 1);
    for (let i = 0; i < count; i++) if (this.join(this.of(combination(lists, i)), row)) yield;
    if (this.#surroundings.pace.spend(10)) yield;
  }

  *save(): Work<SavedGroup[]> {
    const saved: SavedGroup[] = [];
    for (const { isEmpty, reductions, values } of this.#groups.values()) {
      if (isEmpty) continue;
      const states = reductions.map((reduction) => reduction.save!());
      for (let from = 0; from === 0 || states.some(({ length }) => length > from); from += SAVED_VALUES_MAX) {
        saved.push([values, from, states.map((state) => state.slice(from, from + SAVED_VALUES_MAX))]);
        if (this.#surroundings.pace.spend(20 * (1 + states.length))) yield;
      }
    }
    return saved;
  }

  *merge(saved: readonly SavedGroup[]): Work {
    for (const [values, from, states] of saved) {
      const { reductions } = this.of(values);
      for (const [i, state] of states.entries()) {
        state.forEach((value, k) => reductions[i]!.merge!(value, from + k));
        if (this.#surroundings.pace.spend(bytesOf(state) >>> 1)) yield;
      }
      if (this.#surroundings.pace.isDue) yield;
    }
  }

  /** Returns a row for each group: its values, then the results of the reducers. */
  *rows(): Work<Row[]> {
    const { hold, pace } = this.#surroundings;
    const rows: Row[] = [];
    for (const { reductions, values } of this.#groups.values()) {
      const row = [...values];
      for (const reduction of reductions) row.push(yield* reduction.result(pace));
      hold(bytesOf(row));
      rows.push(row);
      if (pace.spend(10 * row.length)) yield;
    }
    return rows;
  }
}
