// Keeps versions (versions.ts) from growing so old that their index wraps, and they look new. It runs inside apply, a
// few keys for each entry, so it keeps pace with the log on every machine: also in a replay, or without idle time.
//
// What must hold, with `span` as in versions.ts:
// - A lap begins every `span` entries, and ends before the next. It visits all buckets, and each key that was there at
//   its start and has not changed since.
// - A visit leaves a version at most `span` entries old. So none is ever older than 3 × span.
// - A visit changes only versions that are settled, and leaves them settled. So no outcome depends on how far a node's
//   lap has got, which differs from node to node.
import type { KeyTable } from './key-table.ts';
import type { Versions } from './versions.ts';

export class VersionSweep {
  readonly #versions: Versions;
  readonly #tables: readonly KeyTable[];
  /** Tables that the lap has not finished, each with the number of its positions that are left. */
  #left: { readonly table: KeyTable; positions: number }[] = [];
  #keysPerEntry = 0;
  #nextLapIndex = 0;

  /** `tables`: all databases, the hidden ones too. */
  constructor(versions: Versions, tables: readonly KeyTable[]) {
    this.#versions = versions;
    this.#tables = tables;
  }

  /** Does the share of one entry. Must be called for every entry, outside a change. */
  advance(index: number): void {
    if (index >= this.#nextLapIndex) this.#beginLap(index);
    for (let keys = this.#keysPerEntry; keys > 0 && this.#left.length > 0;) {
      const cursor = this.#left.at(-1)!;
      // The lap goes from the last key to the first, since a removal moves a key only to a lower position.
      cursor.positions = Math.min(cursor.positions, cursor.table.size);
      if (cursor.positions === 0) this.#left.pop();
      else {
        cursor.table.renewVersion(--cursor.positions, index);
        keys--;
      }
    }
  }

  #beginLap(index: number): void {
    const { span } = this.#versions;
    this.#versions.renewBuckets(index);
    this.#left = this.#tables.filter(({ size }) => size > 0).map((table) => ({ table, positions: table.size }));
    this.#keysPerEntry = Math.ceil(this.#left.reduce((sum, { positions }) => sum + positions, 0) / span);
    this.#nextLapIndex = index + span;
  }
}
