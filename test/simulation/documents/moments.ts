// Applies the committed log of one cluster record by record, and remembers each state of its documents. It reads them
// from the keyspace of a machine that has no server, and so no index.
import { ByteWriter } from '../../../src/base/byte-writer.ts';
import { entryIndex, entryTerm, entryTimeMs } from '../../../src/base/entry.ts';
import { slotOfName } from '../../../src/commands/cluster/slots.ts';
import { hashesOf } from '../../../src/commands/hash/values.ts';
import { NO_CLIENTS } from '../../../src/engine/machine/apply-sink.ts';
import { JSON_TYPE } from '../../../src/features/json/machine/documents.ts';
import { UNMETERED } from '../../../src/features/json/machine/meter.ts';
import { Printer } from '../../../src/features/json/machine/print.ts';
import { type Fields, fieldsOfJson, type Format } from '../../../src/features/search/cli/scan.ts';
import type { Keyspace } from '../../../src/store/keyspace/keyspace.ts';
import { type Handle, ValueType } from '../../../src/store/keyspace/types.ts';
import { logMachine } from '../clusters/log-machine.ts';
import { textOf } from '../standby/contents.ts';

/** Prefixes of documents' keys. A hash tag follows. */
export const PREFIXES = ['doc:', 'old:'];
export const TAGS = ['{a}', '{b}', '{c}', '{d}'];

export const tagOf = (key: string): string => key.slice(key.indexOf('{'), key.indexOf('}') + 1);

interface Stored {
  readonly version: number;
  readonly format: Format;
  /** Deadlines are Infinity if there is none. */
  readonly deadlineMs: number;
  readonly fields: ReadonlyArray<readonly [name: string, value: string, deadlineMs: number]>;
}

export interface Moment {
  /** Simulated time of the commit that led to it. */
  readonly sinceMs: number;
  /** Log time, which decides what has expired. */
  readonly timeMs: number;
  readonly stored: ReadonlyMap<string, Stored>;
  readonly definitions: ReadonlyMap<string, string>;
  /** Hash tags whose slots are open. */
  readonly tags: readonly string[];
  /** False without shards, and until a shard's log has its slots. All slots count as open then. */
  readonly isShard: boolean;
}

/** Returns the documents of a format that have not expired. */
export function documentsAt({ stored, timeMs }: Moment, wanted: Format): Array<readonly [string, Fields]> {
  return [...stored].flatMap(([key, { format, deadlineMs, fields }]) => {
    const left = fields.filter(([, , untilMs]) => untilMs >= timeMs);
    const exists = format === wanted && deadlineMs >= timeMs && (format === 'JSON' || left.length > 0);
    return exists ? [[key, Object.fromEntries(left.map(([name, value]) => [name, value]))] as const] : [];
  });
}

function read(keyspace: Keyspace, h: Handle): Stored {
  const deadlineOf = (ms: number): number => (ms > 0 ? ms : Infinity);
  const head = { version: keyspace.keyVersion(h), deadlineMs: deadlineOf(keyspace.expiryMs(h)) };
  if (keyspace.type(h) === JSON_TYPE) {
    const [packed] = keyspace.values(JSON_TYPE).elements(h);
    const text = new ByteWriter();
    new Printer(text, UNMETERED).value(packed!.bytes, packed!.start);
    const fields = Object.entries(fieldsOfJson(Buffer.from(text.view()).toString()));
    return { ...head, format: 'JSON', fields: fields.map(([name, value]) => [name, value, Infinity]) };
  }
  const hashes = hashesOf(keyspace);
  const fields: Array<Stored['fields'][number]> = [];
  for (hashes.walk(h); hashes.next();)
    fields.push([textOf(hashes.field()), textOf(hashes.value()), deadlineOf(hashes.deadline())]);
  return { ...head, format: 'HASH', fields };
}

export class Moments {
  readonly #machine = logMachine();
  readonly #all: Moment[] = [
    { sinceMs: -1, timeMs: 0, stored: new Map(), definitions: new Map(), tags: [], isShard: false },
  ];

  get now(): Moment {
    return this.#all.at(-1)!;
  }

  /** Returns the moment that was the newest just before `fromMs`, and all later ones. */
  since(fromMs: number): Moment[] {
    return this.#all.slice(this.#all.findLastIndex(({ sinceMs }) => sinceMs < fromMs));
  }

  /** Returns the entry's moments. Its time counts before its first record does. */
  commit(entry: Uint8Array, nowMs: number): Moment[] {
    const machine = this.#machine;
    const first = this.#all.length;
    machine.begin(entry.slice(), entryIndex(entry), entryTerm(entry), entryTimeMs(entry));
    this.#all.push({ ...this.now, sinceMs: nowMs, timeMs: machine.timeMs });
    for (let isDone = false; !isDone;) {
      isDone = machine.proceed(NO_CLIENTS, 1);
      if (!machine.bootstrapped) continue;
      const tags = TAGS.filter((tag) => machine.slots.isOpen(slotOfName(tag)));
      this.#all.push({
        ...this.now,
        stored: this.#scan(),
        definitions: new Map(machine.definitions.texts),
        tags,
        isShard: machine.slots.isPartial,
      });
    }
    return this.#all.slice(first);
  }

  #scan(): Map<string, Stored> {
    const { keyspace } = this.#machine;
    const db = keyspace.database(0);
    const stored = new Map<string, Stored>();
    for (let position = 0; position < db.size; position++) {
      const h = db.at(position);
      const key = keyspace.keyText(h);
      const type = keyspace.type(h);
      if (!PREFIXES.some((prefix) => key.startsWith(prefix)) || (type !== JSON_TYPE && type !== ValueType.hash))
        continue;
      const known = this.now.stored.get(key);
      stored.set(key, known?.version === keyspace.keyVersion(h) ? known : read(keyspace, h));
    }
    return stored;
  }
}
