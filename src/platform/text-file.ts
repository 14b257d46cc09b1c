/** Byte order marks by encoding. */
const ENCODINGS: ReadonlyMap<string, readonly number[]> = new Map([
  ['utf-16le', [0xff, 0xfe]],
  ['utf-16be', [0xfe, 0xff]],
]);

/** Reads UTF-8 or UTF-16, with or without a byte order mark, with any line ends. */
export function savedText(bytes: Uint8Array): string {
  const encoding = [...ENCODINGS].find(([, bom]) => bom.every((byte, i) => bytes[i] === byte))?.[0] ?? 'utf-8';
  return new TextDecoder(encoding).decode(bytes).replaceAll(/\r\n?/g, '\n');
}
