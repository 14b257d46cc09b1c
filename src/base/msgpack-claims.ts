// Check of msgpack from outside, before it is decoded. A decoder allocates an array as long as its head claims before
// it has read an element, so five bytes could ask for gigabytes.

/**
 * Bytes after the first one, by type from 0xc0 on; −1: no such type. Types in the tables below are followed by a
 * length, then by so many bytes or elements.
 */
const FIXED = [0, -1, 0, 0, 0, 0, 0, 0, 0, 0, 4, 8, 1, 2, 4, 8, 1, 2, 4, 8, 2, 3, 5, 9, 17];
/** Bytes of the length, by type. */
const STRINGS: Readonly<Record<number, number>> = {
  0xc4: 1,
  0xc5: 2,
  0xc6: 4,
  0xc7: 1,
  0xc8: 2,
  0xc9: 4,
  0xd9: 1,
  0xda: 2,
  0xdb: 4,
};
const CONTAINERS: Readonly<Record<number, number>> = { 0xdc: 2, 0xdd: 4, 0xde: 2, 0xdf: 4 };

/** Returns the bytes, which are one msgpack value. Throws if it claims more elements or bytes than there are. */
export function honestMsgpack(bytes: Uint8Array): Uint8Array {
  let at = 0;
  const length = (size: number): number => {
    let value = 0;
    for (let i = 0; i < size; i++) value = value * 256 + (bytes[at++] ?? 0);
    return value;
  };
  for (let expected = 1; expected > 0; expected--) {
    const type = bytes[at++] ?? 0xc1;
    if (type < 0x80 || type >= 0xe0) continue;
    if (type < 0x90) expected += 2 * (type & 0x0f);
    else if (type < 0xa0) expected += type & 0x0f;
    else if (type < 0xc0) at += type & 0x1f;
    else if (STRINGS[type] !== undefined) at += length(STRINGS[type]) + (type >= 0xc7 && type <= 0xc9 ? 1 : 0);
    else if (CONTAINERS[type] !== undefined) expected += length(CONTAINERS[type]) * (type >= 0xde ? 2 : 1);
    else at += FIXED[type - 0xc0]!;
    if (type === 0xc1 || at + expected - 1 > bytes.length) throw new Error('a length exceeds the remaining data');
  }
  return bytes;
}
