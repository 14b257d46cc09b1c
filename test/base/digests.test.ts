import { describe, expect, test } from 'vitest';
import { Crc64 } from '../../src/base/crc64.ts';
import { Prng } from '../../src/base/prng.ts';
import { sha1Hex, sha256Hex } from '../../src/base/sha.ts';
import { freshSeed } from '../lib/seeds.ts';

/** Bit by bit, on one number: the definition. */
function slowCrc64(bytes: Uint8Array): string {
  let crc = 0n;
  for (const byte of bytes) {
    crc ^= BigInt(byte);
    for (let k = 0; k < 8; k++) crc = crc & 1n ? (crc >> 1n) ^ 0x95ac9329ac4bc9b5n : crc >> 1n;
  }
  return crc.toString(16).padStart(16, '0');
}

function randomBytes(random: Prng, length: number): Uint8Array {
  return Uint8Array.from({ length }, () => random.below(256));
}

describe('CRC-64', () => {
  test('has the check value that Redis names', () => {
    const crc = new Crc64();
    crc.update(Buffer.from('123456789'));
    expect(crc.text()).toBe('e9c6d914c4b8d9ca');
  });

  test('is the slow one, at every alignment, whole and in parts', () => {
    const seed = freshSeed();
    const random = new Prng(seed);
    for (let i = 0; i < 300; i++) {
      const bytes = randomBytes(random, random.below(100));
      const start = random.below(bytes.length + 1);
      const end = random.between(start, bytes.length);
      const cut = random.between(start, end);
      const crc = new Crc64();
      crc.update(bytes, start, cut);
      crc.update(bytes, cut, end);
      const written = new Uint8Array(10);
      crc.write(written, 1);
      expect(crc.text(), `seed ${seed}`).toBe(slowCrc64(bytes.subarray(start, end)));
      expect(Buffer.from(written.subarray(1, 9)).reverse().toString('hex')).toBe(crc.text());
      expect(crc.matches(written, 1)).toBe(true);
      written[1 + random.below(8)]! ^= 1 << random.below(8);
      expect(crc.matches(written, 1)).toBe(false);
    }
  });
});

test('SHA-1 and SHA-256 take a character as one byte, not as UTF-8', () => {
  expect(sha1Hex('a\xff')).toBe('1de18dd18a63a86bc893b3f46166aeae1a855b45');
  expect(sha256Hex('a\xff')).toBe('8dd06b5ab6b594257e41b7d8dd440a4062eddc67fdab5c13b4dc300176896f6e');
});
