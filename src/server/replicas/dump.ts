// Writes all data as an RDB file, in slices between which commands go on. Each key is written as it is at that moment;
// its later changes are sent after the file.
import { putForValkey, VALKEY_DATED } from '../../commands/hash/dated.ts';
import { hashesOf, isDatedHash } from '../../commands/hash/values.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import type { RedisModule } from '../../store/keyspace/value-type.ts';
import { CHUNK_BYTES, Opcode, VALKEY_WRITTEN } from '../../store/rdb/format.ts';
import { RdbOutput } from '../../store/rdb/output.ts';
import { ValueWriter } from '../../store/rdb/value-writer.ts';
import { putDatabase, putHead, putKey, putKeyHead, type RdbWriteOptions } from '../../store/rdb/writer.ts';
import { KeyWalk } from './key-walk.ts';

interface DumpOptions extends Pick<RdbWriteOptions, 'aux' | 'functions'> {
  readonly hasKeys: boolean;
  /** Uses Valkey's own form for hashes whose fields have deadlines, for Valkey from 9 on. */
  readonly isForValkey?: boolean;
  /** Keeps all state of streams, for a backup. A replica may be as old as Redis 7.0, so it gets their plain form. */
  readonly isComplete?: boolean;
}

export class Dump extends KeyWalk {
  readonly #keyspace: Keyspace;
  readonly #output = new RdbOutput(CHUNK_BYTES);
  readonly #values: ValueWriter;
  readonly #isForValkey: boolean;
  /** Number in the file of the database whose keys were written last. */
  #selected = -1;
  #isEnded = false;
  /** Hashes with field deadlines in Redis's form, which no redis-server before 7.4 and no Valkey reads. */
  datedHashes = 0;
  /** Numbers of values that only a redis-server with their module reads. */
  readonly moduleValues = new Map<RedisModule, number>();

  constructor(keyspace: Keyspace, options: DumpOptions) {
    super(keyspace, options.hasKeys);
    this.#isForValkey = options.isForValkey === true;
    this.#keyspace = keyspace;
    this.#values = new ValueWriter(keyspace, this.#output, options.isComplete !== true);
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
    const number = this.nextDatabase();
    if (number < 0) {
      this.#output.byte(Opcode.end);
      this.#output.end();
      this.#isEnded = true;
      return;
    }
    // A SWAPDB is sent after the file.
    const inFile = this.firstNumberOf(number);
    if (this.#selected !== inFile) {
      this.#selected = inFile;
      putDatabase(this.#output, inFile, this.#keyspace.database(number));
    }
    for (let n = 0; n < keys && !this.#output.isFull; n++) {
      const h = this.nextKey(number);
      if (h === 0) return;
      const isDated = isDatedHash(this.#keyspace, h);
      if (isDated && this.#isForValkey) {
        putKeyHead(this.#keyspace, this.#output, VALKEY_DATED, h);
        putForValkey(hashesOf(this.#keyspace), h, this.#output);
        continue;
      }
      if (isDated) this.datedHashes++;
      const { module } = this.#keyspace.definition(h);
      if (module !== undefined) this.moduleValues.set(module, (this.moduleValues.get(module) ?? 0) + 1);
      putKey(this.#keyspace, this.#output, this.#values, h);
      while (!this.#values.isDone) this.#values.more();
    }
  }
}
