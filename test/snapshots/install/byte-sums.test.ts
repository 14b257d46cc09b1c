// Checksums of what passes: the same on this thread and on one of their own, in whatever chunks the bytes come; and
// what is heard of a thread that fails.
import { createHash } from 'node:crypto';
import { Worker } from 'node:worker_threads';
import { afterEach, describe, expect, test } from 'vitest';
import { Crc64 } from '../../../src/base/crc64.ts';
import type { ByteSums, Sums } from '../../../src/base/interfaces/byte-sums.ts';
import { Prng } from '../../../src/base/prng.ts';
import { LocalSums } from '../../../src/snapshots/install/byte-sums.ts';
import { type SumsThreadData, ThreadSums } from '../../../src/snapshots/install/sums-thread.ts';
import { RdbStrings } from '../../../src/store/rdb/strings.ts';
import { importInWorker } from '../../lib/native-sources.ts';
import { freshSeed } from '../../lib/seeds.ts';

const started: ThreadSums[] = [];
afterEach(() => {
  for (const sums of started.splice(0)) sums.close();
});

function onThread(code: string, wantsHash = true): ThreadSums {
  const sums = new ThreadSums((data: SumsThreadData) => new Worker(code, { eval: true, workerData: data }), wantsHash);
  started.push(sums);
  return sums;
}

const REAL = `void ${importInWorker('src/node/snapshot-sums-thread.ts')}`;
const here = (): LocalSums => new LocalSums(new RdbStrings());

function expected(bytes: Uint8Array): Sums {
  const crc = new Crc64();
  crc.update(bytes, 0, Math.max(0, bytes.length - 8));
  const strings = new RdbStrings();
  strings.feed(bytes);
  return {
    strings: strings.sums(),
    bytes: bytes.length,
    sha256: createHash('sha256').update(bytes).digest('hex'),
    crc64: crc.text(),
  };
}

function randomBytes(random: Prng, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  for (let i = 0; i < length; i++) bytes[i] = random.below(256);
  return bytes;
}

/** In chunks, each spoilt once it was taken: sums that look at it later show. */
async function sumOf(sums: ByteSums, bytes: Uint8Array, chunkBytes: () => number): Promise<Sums> {
  for (let at = 0; at < bytes.length;) {
    const chunk = bytes.slice(at, at + chunkBytes());
    at += chunk.length;
    await sums.add(chunk);
    chunk.fill(0xaa);
  }
  return sums.finish();
}

describe('sums', () => {
  test('on this thread, of few bytes and in any chunks', async () => {
    const seed = freshSeed();
    const random = new Prng(seed);
    for (let length = 0; length < 30; length++) {
      const bytes = randomBytes(random, length);
      expect(await sumOf(here(), bytes, () => 1), `seed ${seed}`).toEqual(expected(bytes));
      expect(await sumOf(here(), bytes, () => random.between(1, 12)), `seed ${seed}`).toEqual(expected(bytes));
    }
  });

  test('on a thread, of more than its ring holds at once, in chunks that fit no slot', async () => {
    const seed = freshSeed();
    const random = new Prng(seed);
    const bytes = randomBytes(random, 9_000_000);
    expect(await sumOf(onThread(REAL), bytes, () => random.between(1, 700_000)), `seed ${seed}`).toEqual(
      expected(bytes),
    );
    expect(await sumOf(onThread(REAL), bytes, () => bytes.length)).toEqual(expected(bytes));
    expect(await sumOf(onThread(REAL), new Uint8Array(0), () => 1)).toEqual(expected(new Uint8Array(0)));
  });

  test('have no SHA-256 if none is wanted', async () => {
    const bytes = randomBytes(new Prng(3), 1000);
    expect(await sumOf(onThread(REAL, false), bytes, () => 99)).toEqual({ ...expected(bytes), sha256: undefined });
  });

  test('stay apart when two are computed at a time', async () => {
    const random = new Prng(3);
    const files = [randomBytes(random, 3_000_000), randomBytes(random, 3_000_000)];
    const sums = await Promise.all(files.map((bytes) => sumOf(onThread(REAL), bytes, () => 65_537)));
    expect(sums).toEqual(files.map(expected));
  });
});

describe('a thread that fails', () => {
  test('is heard of by whoever adds', async () => {
    const sums = onThread(
      `require('node:worker_threads').parentPort.once('message', () => { throw new Error('broken in here'); })`,
    );
    await expect(sumOf(sums, new Uint8Array(50_000_000), () => 100_000)).rejects.toThrow('broken in here');
  });

  test('is heard of by whoever waits for the sums', async () => {
    const code = `require('node:worker_threads').parentPort.on('message', (request) => { if (request === undefined) process.exit(3); })`;
    await expect(sumOf(onThread(code), new Uint8Array(10), () => 1)).rejects.toThrow('exited with code 3');
  });

  test('before it has begun is heard of too', async () => {
    await expect(sumOf(onThread(''), new Uint8Array(10_000_000), () => 100_000)).rejects.toThrow('exited with code 0');
  });

  test('is not one that was closed: nothing waits for that', async () => {
    const sums = onThread(REAL);
    await sums.add(new Uint8Array(1000));
    sums.close();
    sums.close();
    await expect(sums.add(new Uint8Array(1))).rejects.toThrow('is closed');
  });
});
