import { execFileSync } from 'node:child_process';
import { describe, expect, test } from 'vitest';
import { Crc64 } from '../../src/base/crc64.ts';
import { Prng } from '../../src/base/prng.ts';
import { sha1Hex, sha256Hex } from '../../src/base/sha.ts';
import { importInWorker } from '../lib/native-sources.ts';
import { needs } from '../lib/needs.ts';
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

  test('is the slow one for long inputs too, also when two are summed in turn', () => {
    const seed = freshSeed();
    const random = new Prng(seed);
    const files = [0, 1].map((offset) => ({
      bytes: randomBytes(random, 40_000).subarray(offset),
      crc: new Crc64(),
      at: 0,
    }));
    while (files.some(({ bytes, at }) => at < bytes.length))
      for (const file of files) {
        const end = Math.min(file.bytes.length, file.at + random.below(random.below(4) === 0 ? 20_000 : 200));
        file.crc.update(file.bytes, file.at, end);
        file.at = end;
      }
    for (const { bytes, crc } of files) {
      const whole = new Crc64();
      whole.update(bytes);
      const expected = slowCrc64(bytes);
      expect([crc.text(), whole.text()], `seed ${seed}`).toEqual([expected, expected]);
    }
  });

  test('is the same in a process without addresses for WebAssembly', (context) => {
    needs(context, 'Linux');
    const code = `${importInWorker('src/base/crc64.ts')}.then(({ Crc64 }) => {
      const crc = new Crc64();
      crc.update(Buffer.alloc(1000, 'abc'));
      console.log(crc.text());
    })`;
    const limited = ['-c', 'ulimit -v 4000000 && exec "$@"', 'sh', process.execPath, '-e', code];
    expect(execFileSync('sh', limited, { encoding: 'utf8' }).trim()).toBe(slowCrc64(Buffer.alloc(1000, 'abc')));
  });
});

test('SHA-1 and SHA-256 take a character as one byte, not as UTF-8', () => {
  expect(sha1Hex('a\xff')).toBe('1de18dd18a63a86bc893b3f46166aeae1a855b45');
  expect(sha256Hex('a\xff')).toBe('8dd06b5ab6b594257e41b7d8dd440a4062eddc67fdab5c13b4dc300176896f6e');
});
