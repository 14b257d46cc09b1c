// Inquiry that puts each matching document into its group during the sweep, and drops its row. A document may change
// before the end, and no MIN can forget a value. So it keeps a reference to the group and the reducers' inputs, and the
// reducers take those at the end.
import type { Ordinal } from '../index/store.ts';
import type { Work } from '../pace.ts';
import type { Collector } from '../query/sweep.ts';
import type { Query } from '../query/tree.ts';
import type { Inquiry, Part, Site } from '../question.ts';
import { Matching } from '../select.ts';
import type { Row } from './expression.ts';
import { bytesOf, type Value } from './functions.ts';
import { type Group, type Grouping, Groups, type SavedGroup } from './groups.ts';
import type { Plan } from './request.ts';
import { RowReader } from './rows.ts';
import type { RowStep } from './steps.ts';

const PAGE_SHIFT = 6;
const PAGE_MASK = (1 << PAGE_SHIFT) - 1;

/** For each ordinal: its group, or the group's values if they have a list, or undefined; and then the inputs. */
type Page = Array<Group | Value | undefined>;

export class Tally implements Inquiry<Part<SavedGroup>>, Collector {
  readonly #site: Site;
  readonly #matching: Matching;
  readonly #reader: RowReader;
  readonly #groups: Groups;
  /** Columns that reducers read. */
  readonly #inputs: readonly number[];
  readonly #width: number;
  readonly #pages = new Map<number, Page>();
  #heldBytes = 0;

  /** No reducer may need the order of the rows. */
  constructor(site: Site, plan: Plan, query: Query, steps: readonly RowStep[], grouping: Grouping) {
    this.#site = site;
    this.#matching = new Matching(site, query, plan.needsScores, this);
    this.#reader = new RowReader(site, plan, steps);
    this.#groups = new Groups(grouping, { pace: site.pace, hold: this.#hold });
    this.#inputs = [...new Set(grouping.reducers.map(({ column }) => column))].filter((column) => column >= 0);
    this.#width = 1 + this.#inputs.length;
  }

  readonly #hold = (bytes: number): void => {
    this.#heldBytes += bytes;
    this.#site.held.add(bytes);
  };

  add(ordinal: Ordinal, score: number): boolean {
    const row = this.#reader.begin(ordinal, score, this.#matching.compiler);
    if (row === undefined) return false;
    const page = this.#pages.get(ordinal >>> PAGE_SHIFT) ?? this.#addPage(ordinal >>> PAGE_SHIFT);
    const at = (ordinal & PAGE_MASK) * this.#width;
    const values = this.#groups.valuesOf(row);
    page[at] = values.some(Array.isArray) ? values : this.#groups.of(values);
    for (let i = 1; i < this.#width; i++) page[at + i] = row[this.#inputs[i - 1]!];
    this.#hold(this.#bytesAt(page, at));
    return true;
  }

  drop(ordinal: Ordinal): void {
    const page = this.#pages.get(ordinal >>> PAGE_SHIFT)!;
    const at = (ordinal & PAGE_MASK) * this.#width;
    this.#hold(-this.#bytesAt(page, at));
    page.fill(undefined, at, at + this.#width);
  }

  #addPage(number: number): Page {
    const page: Page = new Array<undefined>(this.#width << PAGE_SHIFT);
    this.#hold(64 + 8 * page.length);
    this.#pages.set(number, page);
    return page;
  }

  #bytesAt(page: Page, at: number): number {
    let bytes = 0;
    for (let i = Array.isArray(page[at]) ? 0 : 1; i < this.#width; i++) bytes += bytesOf(page[at + i] as Value);
    return bytes;
  }

  isCurrent(): boolean {
    return this.#matching.isCurrent();
  }

  refresh(): Work {
    return this.#matching.refresh();
  }

  end(): Work<Part<SavedGroup>> {
    this.#matching.close();
    return this.#reduce();
  }

  *#reduce(): Work<Part<SavedGroup>> {
    const groups = this.#groups;
    const row: Row = [];
    for (const page of this.#pages.values())
      for (let at = 0; at < page.length; at += this.#width) {
        const group = page[at];
        if (group === undefined) continue;
        for (let i = 1; i < this.#width; i++) row[this.#inputs[i - 1]!] = page[at + i] as Value;
        if (Array.isArray(group)) yield* groups.add(group as Value[], row);
        else if (groups.join(group as Group, row)) yield;
      }
    return { total: this.#matching.total, items: yield* groups.save() };
  }

  close(): void {
    this.#matching.close();
    this.#pages.clear();
    this.#hold(-this.#heldBytes);
  }
}
