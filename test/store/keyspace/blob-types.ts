// Extended types for tests, added by their definitions alone. A value is a run of bytes, packed or in a block under a root.
import { copyBytes } from '../../../src/base/bytes.ts';
import { StringSpan } from '../../../src/base/string-span.ts';
import type { Database } from '../../../src/store/keyspace/database.ts';
import { Lanes } from '../../../src/store/keyspace/digest.ts';
import type { KeyspaceContext } from '../../../src/store/keyspace/keyspace-context.ts';
import {
  type ByteSpan,
  Encoding,
  extendedType,
  type Handle,
  type ValueType,
} from '../../../src/store/keyspace/types.ts';
import {
  ROOT_COUNT,
  ROOT_DIGEST_HIGH,
  ROOT_DIGEST_LOW,
  ROOT_HEADER_WORDS,
  type ValueKind,
} from '../../../src/store/keyspace/value-kinds.ts';
import type {
  TypeValues,
  ValueDigest,
  ValueOutput,
  ValueReader,
  ValueTypeDefinition,
} from '../../../src/store/keyspace/value-type.ts';
import type { Memory } from '../../../src/store/memory/allocator.ts';
import { SEGMENT_SHIFT, UNIT_MASK } from '../../../src/store/memory/segments.ts';
import { ModuleItem, RdbType } from '../../../src/store/rdb/format.ts';

const BLOCK = ROOT_HEADER_WORDS;
const LENGTH = ROOT_HEADER_WORDS + 1;

export const spanOf = (bytes: Uint8Array): ByteSpan => ({ bytes, start: 0, end: bytes.length });

function blockOf(memory: Memory, words: Uint32Array, root: number): Uint8Array {
  const start = (words[root + BLOCK]! & UNIT_MASK) << 3;
  return memory.bytes[words[root + BLOCK]! >>> SEGMENT_SHIFT]!.subarray(start, start + words[root + LENGTH]!);
}

function attach(memory: Memory, words: Uint32Array, root: number, value: Uint8Array): void {
  words[root + BLOCK] = memory.allocate(value.length);
  words[root + LENGTH] = value.length;
  blockOf(memory, words, root).set(value);
}

function digestOf(value: Uint8Array): Lanes {
  const lanes = new Lanes();
  lanes.text(value, 0, value.length);
  return lanes;
}

const blockKind = (memory: Memory): ValueKind => ({
  rootBytes: (LENGTH + 1) * 4,
  *digestElements(words, root, sum) {
    const { low, high } = digestOf(blockOf(memory, words, root));
    sum.seed(sum.low + low, sum.high + high);
    yield words[root + LENGTH]!;
  },
  copy: (sourceWords, source, words, root) => attach(memory, words, root, blockOf(memory, sourceWords, source)),
  freeSome(words, root, budget) {
    memory.free(words[root + BLOCK]!);
    return budget;
  },
  evacuate: () => 0,
});

export class Blobs implements TypeValues {
  readonly partsOfElement = 1;
  readonly addedBy = undefined;
  readonly #internals: KeyspaceContext;
  readonly #type: ValueType;
  readonly #moduleId: Uint8Array;
  readonly #isRooted: boolean;

  constructor(internals: KeyspaceContext, type: ValueType, moduleId: Uint8Array, isRooted: boolean) {
    this.#internals = internals;
    this.#type = type;
    this.#moduleId = moduleId;
    this.#isRooted = isRooted;
    if (isRooted) internals.records.kinds.register(type, Encoding.raw, blockKind(internals.memory));
  }

  create(db: Database, { bytes, start, end }: ByteSpan, value: Uint8Array): Handle {
    if (!this.#isRooted) return db.createPacked(bytes, start, end, this.#type, Encoding.raw, value, 0, value.length);
    const h = db.create(bytes, start, end, this.#type, Encoding.raw, 0, 0);
    this.#fillRoot(h, value);
    db.endChange(h);
    return h;
  }

  replace(db: Database, h: Handle, value: Uint8Array): void {
    const { memory, records } = this.#internals;
    let next = h;
    db.beginChange(h);
    if (this.#isRooted) {
      memory.free(records.rootWords(h)[records.rootAt(h) + BLOCK]!);
      this.#fillRoot(h, value);
    } else {
      next = db.reservePacked(h, value.length);
      records.write(next, value, 0, value.length);
      next = db.trimPacked(next, value.length);
    }
    db.endChange(next);
  }

  #fillRoot(h: Handle, value: Uint8Array): void {
    const { memory, records } = this.#internals;
    const [words, root] = [records.rootWords(h), records.rootAt(h)];
    const { low, high } = digestOf(value);
    attach(memory, words, root, value);
    words[root + ROOT_COUNT] = 1;
    words[root + ROOT_DIGEST_LOW] = low;
    words[root + ROOT_DIGEST_HIGH] = high;
  }

  bytesOf(h: Handle): Uint8Array {
    const { memory, records } = this.#internals;
    if (this.#isRooted) return blockOf(memory, records.rootWords(h), records.rootAt(h));
    records.locate(h);
    return records.valueBytes.subarray(records.valueAt, records.valueAt + records.length(h));
  }

  encodingName(): string {
    return 'raw';
  }

  count(): number {
    return 1;
  }

  elements(h: Handle): Iterable<ByteSpan> {
    return [spanOf(this.bytesOf(h))];
  }

  digest(h: Handle, digest: ValueDigest): void {
    const value = this.bytesOf(h);
    digest.mix(value, 0, value.length);
  }

  rdbType(): number {
    return RdbType.module;
  }

  write(h: Handle, _at: number, output: ValueOutput): number {
    const value = this.bytesOf(h);
    output.bytes(this.#moduleId, 0, this.#moduleId.length);
    output.length(ModuleItem.string);
    output.string(value, 0, value.length);
    output.length(ModuleItem.end);
    return 0;
  }

  isEnlarged(): boolean {
    return false;
  }

  enlarge(): void {
    // A value has one form only.
  }

  adopt(db: Database, key: ByteSpan, from: TypeValues, h: Handle): void {
    this.create(db, key, (from as Blobs).bytesOf(h));
  }
}

function readerOf(blobs: Blobs): ValueReader {
  const span = new StringSpan();
  let create: (value: Uint8Array) => Handle;
  let handle = 0;
  return {
    begin(db, { bytes, start, end }) {
      const key = copyBytes(bytes, start, end);
      create = (value) => blobs.create(db, spanOf(key), value);
    },
    read(input) {
      input.length();
      input.string(span);
      input.length();
      handle = create(span.bytes.subarray(span.start, span.end));
      return true;
    },
    end: () => handle,
  };
}

/** Returns the type `blobN`. Odd numbers are rooted. */
export function blobType(number: number): ValueTypeDefinition<Blobs> {
  const type = extendedType(number);
  const id = Uint8Array.of(0x81, 1, 2, 3, 4, 5, number, 0, 1);
  return {
    type,
    name: `blob${number}`,
    rdbTypes: [],
    module: { id, hasCopy: true, hasDigest: true, plural: 'blobs', neededServer: 'a test', countField: 'blobs' },
    footprint: { stringBytes: 96, numberBytes: 8, bytesPerByte: 1 },
    open: (internals) => new Blobs(internals, type, id, number % 2 === 1),
    reader: readerOf,
  };
}
