// The short codec for heads of Raft messages agrees with msgpackr, which older releases use for them.
import { Packr } from 'msgpackr';
import { expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { packPlain, unpackPlain } from '../../../src/log/consensus/plain-list.ts';

const packr = new Packr({ useRecords: false });
const EDGES = [false, true, 0, 63, 64, 127, 128, 255, 256, 65_535, 65_536, 2 ** 31, 2 ** 32 - 1];

test('writes the bytes of msgpackr, and reads them', () => {
  const bytes = Uint8Array.from(packr.pack(EDGES));
  expect(packPlain(EDGES)).toEqual(bytes);
  expect(unpackPlain(bytes)).toEqual(EDGES);
});

test.each([2 ** 32, -1, 0.5, NaN])('leaves a list with %d to msgpackr', (value) => {
  expect(packPlain([1, value])).toBeUndefined();
  expect(unpackPlain(packr.pack([1, value]))).toBeUndefined();
});

test('reads no list that is cut short, or has bytes behind it', () => {
  const bytes = packPlain(EDGES)!;
  for (let end = 0; end < bytes.length; end++) expect(unpackPlain(bytes.subarray(0, end))).toBeUndefined();
  expect(unpackPlain(Uint8Array.of(...bytes, 0))).toBeUndefined();
});

test('reads damaged bytes like msgpackr, or not at all', () => {
  const prng = new Prng(1);
  let read = 0;
  for (let i = 0; i < 2000; i++) {
    const bytes = Uint8Array.from(packPlain(EDGES)!);
    bytes[prng.below(bytes.length)] = prng.below(256);
    const list = unpackPlain(bytes);
    if (list === undefined) continue;
    read++;
    expect(list).toEqual(packr.unpack(bytes));
  }
  expect(read).toBeGreaterThan(500);
});

test('a list that is too long for the short form is left to the general codec', () => {
  expect(packPlain(Array.from({ length: 16 }, () => 1))).toBeUndefined();
});
