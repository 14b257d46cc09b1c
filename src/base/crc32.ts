// CRC-32 of Ethernet, gzip and PNG (ISO 3309, reflected polynomial 0xedb88320), computed by zlib. It uses the
// processor's carry-less multiplication and no large tables, which would compete with the rest of the node for the
// cache: 100 kB take 23 µs, against 61 µs for CRC-32C by tables. Hot: runs over every byte of the log once on each
// node.
import { crc32 as zlibCrc32 } from 'node:zlib';

/** Most bytes for which a table is faster than a view and a call into zlib: the heads of frames. */
const SHORT_BYTES = 160;
const TABLE = Int32Array.from({ length: 256 }, (_, byte) => ~zlibCrc32(Uint8Array.of(byte), 0xffff_ffff));

/** Returns the CRC-32 of bytes[start, end), unsigned. `seed` is the CRC of preceding bytes, to continue from. */
export function crc32(bytes: Uint8Array, start = 0, end = bytes.length, seed = 0): number {
  if (end - start > SHORT_BYTES)
    return zlibCrc32(start === 0 && end === bytes.length ? bytes : bytes.subarray(start, end), seed);
  let crc = ~seed;
  for (let at = start; at < end; at++) crc = TABLE[(crc ^ bytes[at]!) & 0xff]! ^ (crc >>> 8);
  return ~crc >>> 0;
}

/** Returns the CRC-32 of all bytes as eight hex digits. */
export const crc32Hex = (bytes: Uint8Array): string => crc32(bytes).toString(16).padStart(8, '0');
