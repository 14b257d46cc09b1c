// Commands of this build and their categories, for ACL rules.
import { type Old, TODAY } from '../../old/old.ts';
import type { Declarations } from '../declaration.ts';
import { aclCategoriesOf, categoriesIndexOf } from './categories.ts';

export class CommandNames {
  readonly #table: Declarations;
  /** "get", "config", "config|get". */
  readonly all: readonly string[];
  /** Commands with `actsAs`, and the commands named there. */
  readonly acting: Array<{ readonly name: string; readonly others: readonly string[] }> = [];
  readonly #byCategory = new Map<string, string[]>();
  readonly #subcommands = new Map<string, readonly string[]>();

  private constructor(table: Declarations, old: Old) {
    this.#table = table;
    const all: string[] = [];
    for (const spec of table.specs) {
      const own = [spec, ...(spec.subcommands ?? [])];
      const names = own.map((each) => table.fullName(each));
      for (const name of names) all.push(name);
      if (spec.subcommands !== undefined) this.#subcommands.set(spec.name, names.slice(1));
      own.forEach((each, i) => {
        if (each.actsAs !== undefined) this.acting.push({ name: names[i]!, others: Object.keys(each.actsAs) });
        for (const category of aclCategoriesOf(each, old))
          this.#byCategory.set(category, [...(this.#byCategory.get(category) ?? []), names[i]!]);
      });
    }
    this.all = all;
  }

  /** Instances of each table, indexed by `categoriesIndexOf`. */
  static readonly #known = new WeakMap<Declarations, CommandNames[]>();

  /** Returns the names for `old`, the behaviours of the checked records. */
  static of(table: Declarations, old: Old = TODAY): CommandNames {
    let known = this.#known.get(table);
    if (known === undefined) this.#known.set(table, (known = []));
    return (known[categoriesIndexOf(old)] ??= new CommandNames(table, old));
  }

  has(name: string): boolean {
    return this.#table.lookupName(name) !== undefined;
  }

  isContainer(name: string): boolean {
    return this.#subcommands.has(name);
  }

  inCategory(category: string): readonly string[] | undefined {
    return this.#byCategory.get(category);
  }

  /** Returns the command and its subcommands. */
  under(name: string): readonly string[] {
    return [name, ...(this.#subcommands.get(name) ?? [])];
  }
}
