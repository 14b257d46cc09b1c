// Msgpack for short lists of booleans and 32-bit counts, which is what nearly every Raft message has as its head. The
// general codec makes a DataView for each buffer, and touches far more code.

const FIXARRAY = 0x90;
const [FALSE, TRUE, UINT8, UINT16, UINT32] = [0xc2, 0xc3, 0xcc, 0xcd, 0xce];
const FIXINT_END = 0x80;
const LENGTH_MAX = 15;

/** Returns undefined for more than LENGTH_MAX values, or if a number is no 32-bit count. */
export function packPlain(list: readonly (number | boolean)[]): Uint8Array | undefined {
  if (list.length > LENGTH_MAX) return undefined;
  const bytes = Buffer.allocUnsafe(1 + 5 * list.length);
  bytes[0] = FIXARRAY + list.length;
  let at = 1;
  for (const value of list) {
    if (typeof value === 'boolean') bytes[at++] = value ? TRUE : FALSE;
    else if (value >>> 0 !== value) return undefined;
    else if (value < FIXINT_END) bytes[at++] = value;
    else {
      const type = value < 0x100 ? UINT8 : value < 0x1_0000 ? UINT16 : UINT32;
      bytes[at++] = type;
      for (let shift = (8 << (type - UINT8)) - 8; shift >= 0; shift -= 8) bytes[at++] = value >>> shift;
    }
  }
  return new Uint8Array(bytes.buffer, bytes.byteOffset, at);
}

/** Returns undefined for all other bytes. */
export function unpackPlain(bytes: Uint8Array): (number | boolean)[] | undefined {
  const length = (bytes[0] ?? 0) - FIXARRAY;
  if (length < 0 || length > LENGTH_MAX) return undefined;
  const list: (number | boolean)[] = [];
  let at = 1;
  while (list.length < length && at < bytes.length) {
    const type = bytes[at++]!;
    if (type < FIXINT_END) list.push(type);
    else if (type === FALSE || type === TRUE) list.push(type === TRUE);
    else if (type < UINT8 || type > UINT32) return undefined;
    else {
      let value = 0;
      for (const end = at + (1 << (type - UINT8)); at < end; at++) value = value * 256 + bytes[at]!;
      list.push(value);
    }
  }
  return list.length === length && at === bytes.length ? list : undefined;
}
