// First chunk of BF.SCANDUMP and BF.LOADCHUNK: a filter's shape, little-endian and without padding, as in Redis 8.
//
//   head        items 8, sub-filters 4, options 4, expansion 4
//   sub-filter  bytes 8, bits 8, items 8, error rate and bits per item (doubles), hashes 4, capacity 8, bitsLog2 1
//
// A header is valid if it has exactly its sub-filters, their items add up, and shape.ts accepts every part.
import { readUint53, writeUint53 } from '../../../base/uint.ts';
import { isValidHead, isValidSubFilter, type Shape, type SubFilter, sumOf } from './shape.ts';

const Head = { items: 0, subFilters: 8, options: 12, expansion: 16, end: 20 } as const;
const Row = {
  bytes: 0,
  bits: 8,
  items: 16,
  errorRate: 24,
  bitsPerItem: 32,
  hashes: 40,
  capacity: 44,
  bitsLog2: 52,
  end: 53,
} as const;

export function headerOf({ options, expansion, subFilters }: Shape): Uint8Array {
  const header = Buffer.alloc(Head.end + subFilters.length * Row.end);
  writeUint53(header, Head.items, sumOf(subFilters, 'items'));
  header.writeUInt32LE(subFilters.length, Head.subFilters);
  header.writeUInt32LE(options, Head.options);
  header.writeUInt32LE(expansion, Head.expansion);
  subFilters.forEach((subFilter, i) => {
    const row = header.subarray(Head.end + i * Row.end);
    writeUint53(row, Row.bytes, subFilter.bytes);
    writeUint53(row, Row.bits, subFilter.bytes * 8);
    writeUint53(row, Row.items, subFilter.items);
    row.writeDoubleLE(subFilter.errorRate, Row.errorRate);
    row.writeDoubleLE(subFilter.bitsPerItem, Row.bitsPerItem);
    row.writeUInt32LE(subFilter.hashes, Row.hashes);
    writeUint53(row, Row.capacity, subFilter.capacity);
    row.writeUInt8(subFilter.bitsLog2, Row.bitsLog2);
  });
  return header;
}

/** Returns undefined for an invalid header. */
export function shapeOf(bytes: Uint8Array): Shape | undefined {
  const header = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  if (header.length < Head.end) return undefined;
  const count = header.readUInt32LE(Head.subFilters);
  const options = header.readUInt32LE(Head.options);
  const expansion = header.readUInt32LE(Head.expansion);
  if (!isValidHead(options, expansion, count) || header.length !== Head.end + count * Row.end) return undefined;
  const subFilters: SubFilter[] = [];
  for (let i = 0; i < count; i++) {
    const row = header.subarray(Head.end + i * Row.end);
    const subFilter: SubFilter = {
      capacity: readUint53(row, Row.capacity),
      items: readUint53(row, Row.items),
      errorRate: row.readDoubleLE(Row.errorRate),
      bitsPerItem: row.readDoubleLE(Row.bitsPerItem),
      hashes: row.readUInt32LE(Row.hashes),
      bytes: readUint53(row, Row.bytes),
      bitsLog2: row.readUInt8(Row.bitsLog2),
    };
    if (!isValidSubFilter(subFilter, readUint53(row, Row.bits))) return undefined;
    subFilters.push(subFilter);
  }
  return sumOf(subFilters, 'items') === readUint53(header, Head.items) ? { options, expansion, subFilters } : undefined;
}
