// Writes data of Redis's modules in RDB format, without the code under test. Bytes are held as latin1.
import { Crc64 } from '../../src/base/crc64.ts';

export type Item = number | string | { readonly double: number };

const LETTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';

export const bytesOf = ({ buffer }: ArrayBufferView): string => Buffer.from(buffer).toString('latin1');
const bigEndian = (view: ArrayBufferView): string => [...bytesOf(view)].reverse().join('');
const lengthOf = (length: number): string =>
  length < 64 ? String.fromCharCode(length) : `\x80${bigEndian(Uint32Array.of(length))}`;

function itemOf(item: Item): string {
  if (typeof item === 'object') return `\x04${bytesOf(Float64Array.of(item.double))}`;
  return typeof item === 'number' ? `\x02${lengthOf(item)}` : `\x05${lengthOf(item.length)}${item}`;
}

/** Returns the module's id, the items, and their end. */
export function moduleData(name: string, version: number, items: readonly Item[]): string {
  const id = [...name].reduce((all, letter) => (all << 6n) | BigInt(LETTERS.indexOf(letter)), 0n);
  return `\x81${bigEndian(BigUint64Array.of((id << 10n) | BigInt(version)))}${items.map(itemOf).join('')}\0`;
}

/** Returns a payload for RESTORE, of RDB version 10. */
export function modulePayload(name: string, version: number, items: readonly Item[]): string {
  const payload = Buffer.from(`\x07${moduleData(name, version, items)}\n${'\0'.repeat(9)}`, 'latin1');
  const crc = new Crc64();
  crc.update(payload, 0, payload.length - 8);
  crc.write(payload, payload.length - 8);
  return payload.toString('latin1');
}
