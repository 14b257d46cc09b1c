// Writes all data as an RDB file, in slices between which commands go on. Keys are written from the end of their
// database's dense order to its beginning, each as it is at that moment.
//
// What must hold: the follower gets each key once, in the file or by commands after it. A key is `known` once it is in
// the file, or at once if it was created after the dump began. Changes of known keys are sent after the file. Changes
// of other keys are not, since the file will have them.
import { putForValkey, VALKEY_DATED } from '../../commands/hash/dated.ts';
import { hashesOf, isDatedHash } from '../../commands/hash/values.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import type { KeyChanges } from '../../store/keyspace/keyspace-context.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import { CHUNK_BYTES, Opcode, VALKEY_WRITTEN } from '../../store/rdb/format.ts';
import { RdbOutput } from '../../store/rdb/output.ts';
import { ValueWriter } from '../../store/rdb/value-writer.ts';
import { putDatabase, putHead, putKey, putKeyHead, type RdbWriteOptions } from '../../store/rdb/writer.ts';

interface Progress {
  /** Number of the database when the dump began: a SWAPDB is sent after the file. */
  readonly number: number;
  /** Keys at positions below this are not known, except those in `moved`. */
  left: number;
  /** Known keys that were moved below `left` when others were deleted. */
  readonly moved: Set<string>;
}

interface DumpOptions extends Pick<RdbWriteOptions, 'aux' | 'functions'> {
  readonly hasKeys: boolean;
  /** Uses Valkey's own form for hashes whose fields have deadlines, for Valkey from 9 on. */
  readonly isForValkey?: boolean;
  /** Keeps all state of streams, for a backup. A replica may be as old as Redis 7.0, so it gets their plain form. */
  readonly isComplete?: boolean;
}

export class Dump implements KeyChanges {
  readonly #keyspace: Keyspace;
  readonly #output = new RdbOutput(CHUNK_BYTES);
  readonly #values: ValueWriter;
  readonly #isForValkey: boolean;
  /** Indexed by the databases' current numbers. */
  readonly #progress: Progress[];
  /** Number in the file of the database whose keys were written last. */
  #selected = -1;
  #isEnded = false;
  /** Hashes with field deadlines in Redis's form, which no redis-server before 7.4 and no Valkey reads. */
  datedHashes = 0;
  /** Bloom filters, which only a redis-server with the module RedisBloom reads. */
  bloomFilters = 0;

  constructor(keyspace: Keyspace, options: DumpOptions) {
    this.#isForValkey = options.isForValkey === true;
    this.#keyspace = keyspace;
    this.#values = new ValueWriter(keyspace, this.#output, options.isComplete !== true);
    this.#progress = Array.from({ length: keyspace.databases }, (_, number) => ({
      number,
      left: options.hasKeys ? keyspace.database(number).size : 0,
      moved: new Set<string>(),
    }));
    putHead(this.#output, options, this.#isForValkey ? VALKEY_WRITTEN : undefined);
  }

  /** Returns a full chunk, if there is one. All must be taken before `writeSome`. */
  take(): Uint8Array | undefined {
    return this.#output.ready.shift();
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  /**
   * Writes up to `keys` keys, fewer if a chunk becomes full, or ends the file. Values are written whole, since they may
   * change before the next call.
   */
  writeSome(keys: number): void {
    const number = this.#progress.findIndex(({ left }) => left > 0);
    if (number < 0) {
      this.#output.byte(Opcode.end);
      this.#output.end();
      this.#isEnded = true;
      return;
    }
    const database = this.#keyspace.database(number);
    const progress = this.#progress[number]!;
    if (this.#selected !== progress.number) {
      this.#selected = progress.number;
      putDatabase(this.#output, progress.number, database);
    }
    for (let n = 0; n < keys && progress.left > 0 && !this.#output.isFull; n++) {
      const h = database.at(--progress.left);
      if (progress.moved.size > 0 && progress.moved.delete(this.#keyspace.keyText(h))) continue;
      const isDated = isDatedHash(this.#keyspace, h);
      if (isDated && this.#isForValkey) {
        putKeyHead(this.#keyspace, this.#output, VALKEY_DATED, h);
        putForValkey(hashesOf(this.#keyspace), h, this.#output);
        continue;
      }
      if (isDated) this.datedHashes++;
      if (this.#keyspace.type(h) === ValueType.bloom) this.bloomFilters++;
      putKey(this.#keyspace, this.#output, this.#values, h);
      while (!this.#values.isDone) this.#values.more();
    }
  }

  isKnown(db: number, h: Handle): boolean {
    const { left, moved } = this.#progress[db]!;
    return this.#keyspace.position(h) >= left || (moved.size > 0 && moved.has(this.#keyspace.keyText(h)));
  }

  // --- KeyChanges

  added(): void {}

  changed(): void {}

  /** The last key of the order will move to the removed key's position. */
  removed(db: number, h: Handle): void {
    const keyspace = this.#keyspace;
    const progress = this.#progress[db]!;
    const place = keyspace.position(h);
    if (place >= progress.left) return;
    if (progress.moved.size > 0) progress.moved.delete(keyspace.keyText(h));
    const database = keyspace.database(db);
    const last = database.size - 1;
    if (last < progress.left) progress.left = last;
    else progress.moved.add(keyspace.keyText(database.at(last)));
  }

  cleared(db: number): void {
    const progress = this.#progress[db]!;
    progress.left = 0;
    progress.moved.clear();
  }

  swapped(a: number, b: number): void {
    [this.#progress[a], this.#progress[b]] = [this.#progress[b]!, this.#progress[a]!];
  }
}
