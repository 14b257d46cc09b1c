// Compares the values and deadlines at the target of an export with those in this process's mirror of the source.
//
// What must hold: the mirror does not change meanwhile, and the target has answered every command of the export.
import { MiB } from '../../base/limits.ts';
import type { Arg } from '../../client/resp-client.ts';
import type { RespValue } from '../../resp/reply-parser.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { find } from './mirror-keys.ts';
import { haveSameHistory } from './same-values.ts';
import { dumpCommands, dumpedOf, integerOf } from './scan/key-holder.ts';
import { LoadedKeys } from './scan/payloads.ts';

const BATCH_KEYS = 1000;
/** Memory of the values that are read together, unless one is larger. */
const BATCH_BYTES = 8 * MiB;

export interface MirroredKey {
  /** Latin1. */
  readonly name: string;
  readonly keyspace: Keyspace;
}

export interface ComparedServer {
  readonly address: string;
  /** Returns the replies, and the server's time after them. Throws if it refuses a command. */
  read(commands: ReadonlyArray<readonly Arg[]>): Promise<{ readonly replies: RespValue[]; readonly nowMs: number }>;
}

export class ExportComparison {
  /** Keys that were read. */
  keys = 0;
  readonly #loaded = new LoadedKeys(1);
  readonly #unknownForms: 'differ' | 'pass';

  /** `unknownForms` judges a value that the target writes in a form which this release can't read. */
  constructor(unknownForms: 'differ' | 'pass') {
    this.#unknownForms = unknownForms;
  }

  /** Yields the keys that differ at the server, batch by batch. */
  async *differing(server: ComparedServer, keys: Iterable<MirroredKey>): AsyncGenerator<readonly MirroredKey[]> {
    let [batch, bytes]: [MirroredKey[], number] = [[], 0];
    for (const key of keys) {
      batch.push(key);
      bytes += key.keyspace.memoryUsage(find(key.keyspace, key.name));
      if (batch.length < BATCH_KEYS && bytes < BATCH_BYTES) continue;
      yield await this.#compare(server, batch);
      [batch, bytes] = [[], 0];
    }
    if (batch.length > 0) yield await this.#compare(server, batch);
  }

  async #compare(server: ComparedServer, batch: readonly MirroredKey[]): Promise<readonly MirroredKey[]> {
    const loaded = this.#loaded;
    const names = batch.map(({ name }) => Buffer.from(name, 'latin1'));
    const { replies, nowMs } = await server.read(dumpCommands(names));
    const dumps = names.map((_, i) => dumpedOf(replies[2 * i]!, integerOf(replies[2 * i + 1])));
    const present = names.flatMap((name, i) => (dumps[i] === undefined ? [] : [[name, dumps[i]] as const]));
    loaded.load(0, present, server.address);
    this.keys += batch.length;
    return batch.filter(({ keyspace, name }, i) => {
      keyspace.relieve();
      const h = find(keyspace, name);
      if (dumps[i] === undefined) return !keyspace.database(0).isExpired(h, nowMs + 1);
      if (dumps[i].deadlineMs !== keyspace.expiryMs(h)) return true;
      const there = loaded.find(names[i]!);
      return there === 0
        ? this.#unknownForms === 'differ'
        : !haveSameHistory([keyspace, h], [loaded.keyspace, there], nowMs);
    });
  }
}
