// Bloom filters of one keyspace: creates and opens them, and does for them what every type provides.
import { KiB } from '../../../base/limits.ts';
import type { Database } from '../../../store/keyspace/database.ts';
import type { KeyspaceContext } from '../../../store/keyspace/keyspace-context.ts';
import type { Records } from '../../../store/keyspace/record.ts';
import { type ByteSpan, Encoding, encodingName, type Handle, ValueType } from '../../../store/keyspace/types.ts';
import { DIGEST_BATCH_BYTES, EVACUATE_FROM_START, type ValueKind } from '../../../store/keyspace/value-kinds.ts';
import type { TypeValues, ValueDigest, ValueOutput } from '../../../store/keyspace/value-type.ts';
import type { Memory } from '../../../store/memory/allocator.ts';
import { RdbType } from '../../../store/rdb/format.ts';
import { Chain, ROOT_BYTES } from './chain.ts';
import { headerOf } from './header.ts';
import { writeFilter } from './rdb.ts';

/** Bytes that take about as long to move as an element of another type. */
const ELEMENT_BYTES = 1 * KiB;
/** Memory of the journal's copies of all bits, which it keeps in small pieces, against that of the bits. */
const PIECES_FACTOR = 1.25;

function chainKind(memory: Memory): ValueKind {
  // Removed filters are freed while a command has another one open, so these are not the commands' Chain.
  const [chain, source] = [new Chain(memory), new Chain(memory)];
  return {
    rootBytes: ROOT_BYTES,
    smallBytes: (words, root) => Math.ceil(PIECES_FACTOR * chain.open(words, root).bytes),
    *digestElements(words, root, sum) {
      for (let i = 0; i < chain.open(words, root).length; i++)
        for (let from = 0, { bytes } = chain.subFilter(i); from < bytes; from += DIGEST_BATCH_BYTES) {
          chain.open(words, root).digestAnew(i, from, Math.min(bytes, from + DIGEST_BATCH_BYTES), sum);
          yield DIGEST_BATCH_BYTES;
        }
    },
    copy: (sourceWords, sourceRoot, words, root) =>
      chain.open(words, root).copyFrom(source.open(sourceWords, sourceRoot)),
    freeSome(words, root, budget) {
      let left = budget;
      for (chain.open(words, root); chain.length > 0 && left > 0; left--) chain.freeLast();
      return chain.length > 0 ? 0 : Math.max(1, left);
    },
    evacuate(words, root, cursor, budget) {
      chain.open(words, root);
      let left = budget;
      for (let i = cursor === EVACUATE_FROM_START ? 0 : cursor; i < chain.length; i++) {
        left -= 1 + chain.evacuate(i) / ELEMENT_BYTES;
        if (left <= 0 && i + 1 < chain.length) return i + 1;
      }
      return 0;
    },
  };
}

export class BloomFilters implements TypeValues {
  readonly partsOfElement = 1;
  readonly bytesPerStep = 16;
  readonly addedBy = undefined;
  readonly #records: Records;
  readonly #chain: Chain;

  constructor({ memory, records }: KeyspaceContext) {
    this.#records = records;
    this.#chain = new Chain(memory);
    records.kinds.register(ValueType.bloom, Encoding.raw, chainKind(memory));
  }

  /** Returns the filter of `h`, in an object that the next call reuses. */
  open(h: Handle): Chain {
    return this.#chain.open(this.#records.rootWords(h), this.#records.rootAt(h));
  }

  /** Creates a key, which must be absent. The caller fills its chain and ends the change. */
  create(db: Database, { bytes, start, end }: ByteSpan): Handle {
    return db.create(bytes, start, end, ValueType.bloom, Encoding.raw, 0, 0);
  }

  encodingName(): string {
    return encodingName(Encoding.raw);
  }

  count(h: Handle): number {
    return this.#records.rootCount(h);
  }

  /** Yields the bits of each sub-filter. */
  *elements(h: Handle): Iterable<ByteSpan> {
    for (let i = 0; i < this.count(h); i++) yield this.open(h).bitsOf(i);
  }

  /** Yields what BF.SCANDUMP replies, in smaller chunks. A chunk's cursor is 1 + the position of its end. */
  *parts(h: Handle, partBytes: number): Iterable<readonly [cursor: number, chunk: Uint8Array]> {
    let cursor = 1;
    yield [cursor, headerOf(this.open(h).shape)];
    for (let i = 0; i < this.count(h); i++)
      for (let at = 0, { bytes: length } = this.open(h).subFilter(i); at < length; at += partBytes) {
        const { bytes, start, end } = this.open(h).bitsOf(i, at, Math.min(length, at + partBytes));
        yield [(cursor += end - start), bytes.slice(start, end)];
      }
  }

  digest(h: Handle, digest: ValueDigest): void {
    const header = headerOf(this.open(h).shape);
    digest.mix(header, 0, header.length);
    for (const { bytes, start, end } of this.elements(h)) digest.mix(bytes, start, end);
  }

  rdbType(): number {
    return RdbType.module;
  }

  write(h: Handle, at: number, output: ValueOutput): number {
    return writeFilter(this.open(h), at, output);
  }

  isEnlarged(): boolean {
    return false;
  }

  enlarge(): void {
    // A filter has one form only.
  }

  adopt(db: Database, key: ByteSpan, from: TypeValues, h: Handle): void {
    const copy = this.create(db, key);
    this.open(copy).copyFrom((from as BloomFilters).open(h));
    db.endChange(copy);
  }
}
