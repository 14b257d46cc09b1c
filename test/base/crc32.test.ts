// CRC-32 against known values, and against the definition, bit by bit, at every length, offset and split.
import { expect, test } from 'vitest';
import { crc32 } from '../../src/base/crc32.ts';
import { Prng } from '../../src/base/prng.ts';
import { freshSeed } from '../lib/seeds.ts';

function byDefinition(bytes: Uint8Array): number {
  let crc = 0xffffffff;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0xedb88320 : crc >>> 1;
  }
  return ~crc >>> 0;
}

test('known values', () => {
  expect(crc32(new Uint8Array(0))).toBe(0);
  expect(crc32(Buffer.from('123456789'))).toBe(0xcbf43926);
  expect(crc32(Buffer.from('The quick brown fox jumps over the lazy dog'))).toBe(0x414fa339);
});

test('every length up to 300 at every offset of a word, whole and in two parts', () => {
  const seed = freshSeed();
  const prng = new Prng(seed);
  const memory = Uint8Array.from({ length: 320 }, () => prng.below(256));
  for (let length = 0; length <= 300; length++) {
    const expected = new Map<number, number>();
    for (let offset = 0; offset < 8; offset++) {
      const view = memory.subarray(offset, offset + length);
      expected.set(offset, byDefinition(view));
      expect(crc32(view), `seed ${seed}, length ${length}, offset ${offset}`).toBe(expected.get(offset));
      expect(crc32(memory, offset, offset + length)).toBe(expected.get(offset));
      const middle = offset + prng.below(length + 1);
      expect(crc32(memory, middle, offset + length, crc32(memory, offset, middle))).toBe(expected.get(offset));
    }
  }
});
