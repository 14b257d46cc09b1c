// Order of rows in SORTBY.
import type { Row } from './expression.ts';
import { compareValues, isNumeric, toText, type Value } from './functions.ts';

export interface SortKey {
  readonly column: number;
  readonly isDescending: boolean;
}

/** Rows without a value come last in both directions. */
export function compareRows(a: Row, b: Row, keys: readonly SortKey[]): number {
  for (const { column, isDescending } of keys) {
    const [x = null, y = null] = [a[column], b[column]];
    const order = Number(x === null) - Number(y === null) || compareValues(x, y) * (isDescending ? -1 : 1);
    if (order !== 0) return order;
  }
  return 0;
}

/** Writes a number so that its bytes have the order of the numbers. */
function putOrdered(value: number, bytes: Buffer, at: number): void {
  bytes.writeDoubleBE(value + 0, at);
  if (value < 0) for (let i = at; i < at + 8; i++) bytes[i]! ^= 0xff;
  else bytes[at]! ^= 0x80;
}

const numberBytes = Buffer.alloc(17);

/** Returns a byte for the kind of a value, and then bytes that begin those of no other value. */
function orderedBytes(value: Value): Buffer {
  if (!isNumeric(value)) return Buffer.from(`\x03${toText(value).replaceAll('\0', '\0\x01')}\0\0`, 'latin1');
  const rounded = Number(value);
  if (Number.isNaN(rounded)) return Buffer.of(1);
  numberBytes[0] = 2;
  putOrdered(rounded, numberBytes, 1);
  putOrdered(typeof value === 'bigint' ? Number(value - BigInt(rounded)) : 0, numberBytes, 9);
  return numberBytes;
}

/** Returns a text that orders rows as `compareRows` does, so that a ranking can keep the best. */
export function sortText(row: Row, keys: readonly SortKey[]): string {
  let text = '';
  for (const { column, isDescending } of keys) {
    const value = row[column] ?? null;
    if (value === null) text += '\xff';
    else {
      const bytes = orderedBytes(value);
      if (isDescending) for (let i = 0; i < bytes.length; i++) bytes[i]! ^= 0xff;
      text += bytes.toString('latin1');
    }
  }
  return text;
}
