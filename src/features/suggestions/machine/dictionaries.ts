// Dictionaries of one keyspace: creates and opens them, and does for them what every type provides.
import { shortestText } from '../../../base/shortest-double.ts';
import { strtod } from '../../../base/strtod.ts';
import { copyOf } from '../../../commands/parts/part.ts';
import { ZsetTree } from '../../../commands/zset/tree.ts';
import type { Database } from '../../../store/keyspace/database.ts';
import type { KeyspaceContext } from '../../../store/keyspace/keyspace-context.ts';
import type { Records } from '../../../store/keyspace/record.ts';
import { type ByteSpan, Encoding, encodingName, extendedType, type Handle } from '../../../store/keyspace/types.ts';
import type { TypeValues, ValueDigest, ValueOutput } from '../../../store/keyspace/value-type.ts';
import { RdbType } from '../../../store/rdb/format.ts';
import { Dictionary, PAYLOAD_BYTES_MAX, type Suggestion, textIn } from './dictionary.ts';
import { writeDictionary } from './rdb.ts';

export const SUGGESTIONS_TYPE = extendedType(1);

/** Weight of a suggestion in a part beyond its bytes: it takes several times as long to add as a field of a hash. */
const SUGGESTION_BYTES = 256;

const spanOf = (text: string): ByteSpan => ({ bytes: Buffer.from(text, 'latin1'), start: 0, end: text.length });

export class Dictionaries implements TypeValues {
  /** An element is a text, its weight and its payload. */
  readonly partsOfElement = 3;
  readonly elementBytes = 48;
  readonly addedBy = undefined;
  readonly #records: Records;
  readonly #dictionary: Dictionary;

  constructor({ hasher, memory, records }: KeyspaceContext) {
    this.#records = records;
    this.#dictionary = new Dictionary(new ZsetTree(memory, hasher));
    // Removed dictionaries are freed while a command has another one open, so they get a tree of their own.
    records.kinds.register(SUGGESTIONS_TYPE, Encoding.raw, new ZsetTree(memory, hasher));
  }

  /** Returns the dictionary of `h`, in an object that the next call reuses. */
  open(h: Handle): Dictionary {
    return this.#dictionary.open(this.#records.rootWords(h), this.#records.rootAt(h));
  }

  /** Begins a change of `h`; if that is 0, of a new key. The caller must leave it with a suggestion. */
  begin(db: Database, { bytes, start, end }: ByteSpan, h: Handle): Handle {
    if (h === 0) return db.create(bytes, start, end, SUGGESTIONS_TYPE, Encoding.raw, 0, 0);
    db.beginChange(h);
    return h;
  }

  /** Adds at least one suggestion to `h`, or to a new key. Returns the key. */
  putAll(db: Database, key: ByteSpan, h: Handle, suggestions: Iterable<Suggestion>): Handle {
    const changed = this.begin(db, key, h);
    const dictionary = this.open(changed);
    for (const suggestion of suggestions) dictionary.put(suggestion);
    db.endChange(changed);
    return changed;
  }

  encodingName(): string {
    return encodingName(Encoding.raw);
  }

  count(h: Handle): number {
    return this.#records.rootCount(h);
  }

  *elements(h: Handle): Iterable<ByteSpan> {
    for (const { text, weight, payload } of this.open(h).from(0))
      yield* [spanOf(text), spanOf(shortestText(weight)), payload];
  }

  *parts(h: Handle, partBytes: number): Iterable<ReadonlyArray<string | Uint8Array>> {
    for (let position = 0; position < this.count(h);) {
      const args: Array<string | Uint8Array> = [];
      let bytes = 0;
      for (const { text, weight, payload } of this.open(h).from(position)) {
        args.push(Buffer.from(text, 'latin1'), shortestText(weight), copyOf(payload));
        position++;
        bytes += SUGGESTION_BYTES + text.length + payload.end - payload.start;
        if (bytes >= partBytes) break;
      }
      yield args;
    }
  }

  addPart(db: Database, key: ByteSpan, h: Handle, count: number, argAt: (i: number) => ByteSpan): boolean {
    if (count === 0 || count % this.partsOfElement !== 0) return false;
    for (let i = 0, changed = h; i < count; i += this.partsOfElement) {
      const [text, { bytes, start, end }, payload] = [textIn(argAt(i)), argAt(i + 1), argAt(i + 2)];
      const weight = strtod(bytes, start, end);
      if (text === undefined || Number.isNaN(weight) || payload.end - payload.start > PAYLOAD_BYTES_MAX) return false;
      changed = this.putAll(db, key, changed, [{ text, weight, payload }]);
    }
    return true;
  }

  digest(h: Handle, digest: ValueDigest): void {
    for (const { bytes, start, end } of this.elements(h)) digest.mix(bytes, start, end);
  }

  rdbType(): number {
    return RdbType.module;
  }

  write(h: Handle, at: number, output: ValueOutput): number {
    return writeDictionary(this.open(h), this.count(h), at, output);
  }

  isEnlarged(): boolean {
    return false;
  }

  enlarge(): void {
    // A dictionary has one form only.
  }

  adopt(db: Database, key: ByteSpan, from: TypeValues, h: Handle): void {
    const adopted = this.begin(db, key, 0);
    const dictionary = this.open(adopted);
    // The source has each text once, which spares a search of every tier for an older entry.
    for (const suggestion of (from as Dictionaries).open(h).from(0)) dictionary.put(suggestion, 0);
    db.endChange(adopted);
  }
}
