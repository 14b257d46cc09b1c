// Finds what is listed under the prefixes of a key, by one binary search however many prefixes there are.
import { compareWithText } from '../../../base/byte-writer.ts';
import type { ByteSpan } from '../../../store/keyspace/types.ts';

interface Entry<Item> {
  /** Latin1. */
  readonly prefix: string;
  readonly item: Item;
  /** Nearest earlier entry whose prefix begins this one. */
  readonly outer: Entry<Item> | undefined;
}

/** Drops each prefix that begins with another. */
function outermost(prefixes: readonly string[]): string[] {
  const kept: string[] = [];
  for (const prefix of prefixes.toSorted())
    if (kept.length === 0 || !prefix.startsWith(kept.at(-1)!)) kept.push(prefix);
  return kept;
}

export class Prefixes<Item> {
  readonly #entries: Entry<Item>[] = [];

  constructor(items: readonly Item[], prefixesOf: (item: Item) => readonly string[]) {
    const all = items.flatMap((item) => outermost(prefixesOf(item)).map((prefix) => ({ prefix, item })));
    for (const { prefix, item } of all.sort((a, b) => (a.prefix < b.prefix ? -1 : Number(a.prefix > b.prefix)))) {
      let outer = this.#entries.at(-1);
      while (outer !== undefined && !prefix.startsWith(outer.prefix)) outer = outer.outer;
      this.#entries.push({ prefix, item, outer });
    }
  }

  /** Calls `visit` once for each item of the key. */
  each<Argument>(
    { bytes, start, end }: ByteSpan,
    visit: (item: Item, argument: Argument) => void,
    argument: Argument,
  ): void {
    const entries = this.#entries;
    let low = 0;
    for (let high = entries.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (compareWithText(bytes, start, end, entries[middle]!.prefix) < 0) high = middle;
      else low = middle + 1;
    }
    if (low === 0) return;
    // Every prefix of the key also begins the last entry that is not behind the key.
    const last = entries[low - 1]!;
    let common = 0;
    while (
      common < last.prefix.length &&
      start + common < end &&
      bytes[start + common] === last.prefix.charCodeAt(common)
    )
      common++;
    for (let entry: Entry<Item> | undefined = last; entry !== undefined; entry = entry.outer)
      if (entry.prefix.length <= common) visit(entry.item, argument);
  }
}
