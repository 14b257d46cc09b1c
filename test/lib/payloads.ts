// Payloads of servers that the tests cannot run, made by hand from the layouts in their sources.
import { Crc64 } from '../../src/base/crc64.ts';

/** Adds the footer to a type and value in latin1. */
export function sealed(value: string, version: number): Buffer {
  const payload = Buffer.concat([Buffer.from(value, 'latin1'), Buffer.of(version, 0), Buffer.alloc(8)]);
  const crc = new Crc64();
  crc.update(payload, 0, payload.length - 8);
  crc.write(payload, payload.length - 8);
  return payload;
}

/** Returns Valkey's type 22 with the fields `token`, which has the deadline, and `user`. */
export function datedValkeyHash(deadlineMs: number): string {
  const deadline = Buffer.alloc(8);
  deadline.writeBigInt64LE(BigInt(deadlineMs));
  return `\x16\x02\x05token\x03abc${deadline.toString('latin1')}\x04user\x03ada${'\xff'.repeat(8)}`;
}

/** Redis 8.10's type 31 with the fields f1 = a and f2 = 5. */
export const COMPACT_HASH = '\x1f\x01\x02\x02f1\x02f2\x01a\xc0\x05';

/** Lengths of the texts whose listpack entries have two forms of backlen. */
export const AMBIGUOUS_LENGTHS = [16_378, 2_097_146];

/** Returns a listpack of short texts and ambiguous ones, whose backlens take these forms in turn. */
export function listpackOf(texts: readonly string[], ...forms: ('long' | 'short')[]): Buffer {
  let ambiguous = 0;
  const entries = texts.map((text) => {
    if (text.length < 64)
      return `${String.fromCharCode(0x80 | text.length)}${text}${String.fromCharCode(text.length + 1)}`;
    const head = Buffer.of(0xf0, 0, 0, 0, 0);
    head.writeUInt32LE(text.length, 1);
    const rest = '\xff'.repeat(1 + AMBIGUOUS_LENGTHS.indexOf(text.length));
    return `${head.toString('latin1')}${text}${forms[ambiguous++ % forms.length] === 'long' ? '\0\xff' : '\x7f'}${rest}`;
  });
  const bytes = Buffer.from(`\0\0\0\0${String.fromCharCode(texts.length)}\0${entries.join('')}\xff`, 'latin1');
  bytes.writeUInt32LE(bytes.length);
  return bytes;
}

/** Returns the bytes as a string of RDB, in latin1. */
export function stringOf(bytes: Buffer): string {
  const length = Buffer.of(0x80, 0, 0, 0, 0);
  length.writeUInt32BE(bytes.length, 1);
  return Buffer.concat([length, bytes]).toString('latin1');
}
