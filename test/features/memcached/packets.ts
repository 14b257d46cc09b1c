// Packets of memcached's binary protocol, as latin1 text.

export interface Parts {
  readonly extras?: string;
  readonly key?: string;
  readonly value?: string;
  readonly opaque?: number;
  readonly cas?: bigint;
}

export interface Received extends Required<Parts> {
  readonly opcode: number;
  readonly status: number;
}

/** Returns big-endian numbers: 32 bits for a number, 64 for a bigint. */
export const numbers = (...values: ReadonlyArray<number | bigint>): string =>
  values
    .map((value) => Buffer.from(value.toString(16).padStart(typeof value === 'number' ? 8 : 16, '0'), 'hex'))
    .map((bytes) => bytes.toString('latin1'))
    .join('');

export function packet(
  opcode: number,
  { extras = '', key = '', value = '', opaque = 0, cas = 0n }: Parts = {},
): string {
  const head = String.fromCharCode(0x80, opcode, key.length >>> 8, key.length & 0xff, extras.length, 0, 0, 0);
  return head + numbers(extras.length + key.length + value.length, opaque, cas) + extras + key + value;
}

export function responses(text: string): Received[] {
  const bytes = Buffer.from(text, 'latin1');
  const all: Received[] = [];
  for (let at = 0; at < bytes.length;) {
    if (bytes[at] !== 0x81)
      throw new Error(`byte ${at} begins no response: ${JSON.stringify(text.slice(at, at + 80))}`);
    const keyAt = at + 24 + bytes.readUInt8(at + 4);
    const valueAt = keyAt + bytes.readUInt16BE(at + 2);
    const end = at + 24 + bytes.readUInt32BE(at + 8);
    all.push({
      opcode: bytes.readUInt8(at + 1),
      status: bytes.readUInt16BE(at + 6),
      opaque: bytes.readUInt32BE(at + 12),
      cas: bytes.readBigUInt64BE(at + 16),
      extras: text.slice(at + 24, keyAt),
      key: text.slice(keyAt, valueAt),
      value: text.slice(valueAt, end),
    });
    at = end;
  }
  return all;
}
