// RDB form of a Bloom filter: a value of the module type MBbloom-- in version 4, as RedisBloom writes it from 2.2 on.
// After the module's id, each item has its kind (ModuleItem) in front:
//
//   items, sub-filters, options, expansion
//   for each sub-filter: capacity, error rate, hashes, bits per item, bits, bitsLog2, the bits as a string, items
//   the item that ends a module's value
//
// A value is valid if its items add up, shape.ts accepts every part, and it is within SIZE_BYTES_MAX.
import { must } from '../../../base/assert.ts';
import { copyBytes } from '../../../base/bytes.ts';
import { REPLICATED_SETTING_RANGES } from '../../../base/replicated-settings.ts';
import { StringSpan } from '../../../base/string-span.ts';
import type { Database } from '../../../store/keyspace/database.ts';
import type { ByteSpan, Handle } from '../../../store/keyspace/types.ts';
import { ValueError, type ValueInput, type ValueOutput, type ValueReader } from '../../../store/keyspace/value-type.ts';
import { COPY_BYTES, ModuleItem } from '../../../store/rdb/format.ts';
import type { Chain } from './chain.ts';
import { isValidHead, isValidSubFilter, sizeOf, type SubFilter, sumOf } from './shape.ts';

/** A 64-bit length: the type's name in nine letters of 6 bits, and its version in 10 bits. */
export const MODULE_ID = Uint8Array.of(0x81, 0x30, 0x16, 0xe5, 0xa2, 0x89, 0xbe, 0xf8, 0x04);

/** Largest filter that is loaded: what commands can make under the highest proto-max-bulk-len. */
const SIZE_BYTES_MAX = REPLICATED_SETTING_RANGES['proto-max-bulk-len'].max;
const TWO_32 = 0x1_0000_0000;
const DAMAGED = 'a Bloom filter that is damaged';

function putUnsigned(output: ValueOutput, value: number): void {
  output.length(ModuleItem.unsigned);
  output.wideLength(Math.floor(value / TWO_32), value >>> 0);
}

function putDouble(output: ValueOutput, value: number): void {
  output.length(ModuleItem.double);
  output.double(value);
}

/** Does what TypeValues.write does. `at` counts the bytes of the bits of all sub-filters. */
export function writeFilter(chain: Chain, at: number, output: ValueOutput): number {
  if (at === 0) {
    output.bytes(MODULE_ID, 0, MODULE_ID.length);
    for (const value of [sumOf(chain.shape.subFilters, 'items'), chain.length, chain.options, chain.expansion])
      putUnsigned(output, value);
  }
  const first = must(chain.find(at), 'a filter is written on from within its bits');
  let before = at - first.offset;
  for (let i = first.subFilter, offset = first.offset; i < chain.length; i++, offset = 0) {
    if (before > at && output.isFull) return before;
    const subFilter = chain.subFilter(i);
    if (offset === 0) putSubFilterHead(output, subFilter);
    const reached = Math.min(subFilter.bytes, offset + COPY_BYTES);
    const { bytes, start, end } = chain.bitsOf(i, offset, reached);
    output.bytes(bytes, start, end);
    if (reached < subFilter.bytes) return before + reached;
    putUnsigned(output, subFilter.items);
    before += subFilter.bytes;
  }
  output.length(ModuleItem.end);
  return 0;
}

function putSubFilterHead(output: ValueOutput, subFilter: SubFilter): void {
  putUnsigned(output, subFilter.capacity);
  putDouble(output, subFilter.errorRate);
  putUnsigned(output, subFilter.hashes);
  putDouble(output, subFilter.bitsPerItem);
  putUnsigned(output, subFilter.bytes * 8);
  putUnsigned(output, subFilter.bitsLog2);
  output.length(ModuleItem.string);
  output.length(subFilter.bytes);
}

function expectItem(input: ValueInput, kind: number): void {
  if (input.length() !== kind) throw new ValueError(DAMAGED);
}

function takeUnsigned(input: ValueInput): number {
  expectItem(input, ModuleItem.unsigned);
  return input.length();
}

function takeDouble(input: ValueInput): number {
  expectItem(input, ModuleItem.double);
  return input.double();
}

/** Part of BloomFilters (filters.ts) that a reader uses. */
interface Filters {
  create(db: Database, key: ByteSpan): Handle;
  open(h: Handle): Chain;
}

/** Reads a filter from behind its module's id: the head, then a sub-filter at a time. */
export class FilterReader implements ValueReader {
  readonly #filters: Filters;
  readonly #bits = new StringSpan();
  #db: Database | undefined;
  #key: Uint8Array = new Uint8Array(0);
  /** 0 until the head is read. */
  #handle: Handle = 0;
  /** Sub-filters and items that the head has announced and that have not come yet. */
  #subFiltersLeft = 0;
  #itemsLeft = 0;

  constructor(filters: Filters) {
    this.#filters = filters;
  }

  begin(db: Database, key: ByteSpan): void {
    this.#db = db;
    this.#key = copyBytes(key.bytes, key.start, key.end);
    this.#handle = 0;
  }

  read(input: ValueInput): boolean {
    if (this.#handle === 0) this.#readHead(input);
    else if (this.#subFiltersLeft > 0) this.#readSubFilter(input);
    else {
      expectItem(input, ModuleItem.end);
      if (this.#itemsLeft !== 0) throw new ValueError(DAMAGED);
      return true;
    }
    return false;
  }

  end(): Handle {
    this.#db!.endChange(this.#handle);
    return this.#handle;
  }

  #readHead(input: ValueInput): void {
    this.#itemsLeft = takeUnsigned(input);
    this.#subFiltersLeft = takeUnsigned(input);
    const options = takeUnsigned(input);
    const expansion = takeUnsigned(input);
    if (!isValidHead(options, expansion, this.#subFiltersLeft))
      throw new ValueError(`${DAMAGED}, or that has the 32-bit hashes of RedisBloom 1.0`);
    this.#handle = this.#filters.create(this.#db!, { bytes: this.#key, start: 0, end: this.#key.length });
    this.#filters.open(this.#handle).begin(options, expansion);
  }

  #readSubFilter(input: ValueInput): void {
    const chain = this.#filters.open(this.#handle);
    const capacity = takeUnsigned(input);
    const errorRate = takeDouble(input);
    const hashes = takeUnsigned(input);
    const bitsPerItem = takeDouble(input);
    const bits = takeUnsigned(input);
    const bitsLog2 = takeUnsigned(input);
    if (sizeOf(chain.length + 1, chain.bytes + bits / 8) > SIZE_BYTES_MAX)
      throw new ValueError(`a Bloom filter of more than ${SIZE_BYTES_MAX} bytes`);
    expectItem(input, ModuleItem.string);
    input.string(this.#bits);
    const items = takeUnsigned(input);
    const subFilter = { capacity, items, errorRate, bitsPerItem, hashes, bytes: this.#bits.length, bitsLog2 };
    if (!isValidSubFilter(subFilter, bits)) throw new ValueError(DAMAGED);
    chain.append(subFilter);
    chain.overwrite(chain.length - 1, 0, this.#bits);
    this.#subFiltersLeft--;
    this.#itemsLeft -= items;
  }
}
