// Comparison of ranges of bytes, and copies that outlive their source. `.slice` on bytes of unknown type is no substitute
// for those: a Buffer passes for a Uint8Array everywhere, but its `slice` returns a view.

/** Returns a new buffer with arbitrary contents, of which the caller must write every byte. */
export function arbitraryBytes(length: number): Uint8Array<ArrayBuffer> {
  return new Uint8Array(Buffer.allocUnsafeSlow(length).buffer);
}

/** Returns a copy of bytes[start, end) in a buffer of its own. */
export function copyBytes(bytes: Uint8Array, start = 0, end = bytes.length): Uint8Array<ArrayBuffer> {
  const copy = arbitraryBytes(end - start);
  copy.set(start === 0 && end === bytes.length ? bytes : bytes.subarray(start, end));
  return copy;
}

/** Returns a copy for a short life. A small one is several times cheaper, but keeps a buffer of Node's pool alive. */
export function pooledCopy(bytes: Uint8Array, start: number, end: number): Uint8Array {
  const copy = Buffer.allocUnsafe(end - start);
  copy.set(bytes.subarray(start, end));
  return copy;
}

/** Compares like memcmp, then by length. */
export function compareBytes(
  a: Uint8Array,
  aStart: number,
  aEnd: number,
  b: Uint8Array,
  bStart: number,
  bEnd: number,
): number {
  const length = Math.min(aEnd - aStart, bEnd - bStart);
  for (let i = 0; i < length; i++) {
    const difference = a[aStart + i]! - b[bStart + i]!;
    if (difference !== 0) return difference;
  }
  return aEnd - aStart - (bEnd - bStart);
}
