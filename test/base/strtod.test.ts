// Numbers of any length are read as C reads them, and as quickly as their bytes are looked at.
import { expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { exactStrtod, strtod } from '../../src/base/strtod.ts';

/** Longer than any text that is read as a whole. */
const LONG = 100_000;

function read(text: string, how = strtod): number {
  // Bytes before and behind it, which are not part of it.
  const bytes = Buffer.from(`9${text}9`, 'latin1');
  return how(bytes, 1, bytes.length - 1);
}

test.each([
  ['1.5', 1.5],
  ['-.5e1', -5],
  ['+5.', 5],
  ['1E-3', 0.001],
  ['-0', -0],
  ['inf', Infinity],
  ['-Infinity', -Infinity],
  ['1e400', Infinity],
  ['1e-400', 0],
  ['0x1p3', 8],
  ['-0X.8', -0.5],
  ['0x1.8p-1074', 2 ** -1073],
])('%s', (text, value) => {
  expect(read(text)).toBe(value);
});

test.each([
  '',
  '.',
  '+',
  'e5',
  '1e',
  '1e+',
  '1.2.3',
  '1x',
  ' 1',
  '1 ',
  'nan',
  '0x',
  '0x.',
  '0xg',
  '0x1p',
  'infinit',
  '--1',
])('no number: "%s"', (text) => {
  expect(read(text)).toBeNaN();
});

test('a number that does not fit in a double is not exact', () => {
  for (const text of ['1e400', '-1e400', '1e-400', '0x1p5000', '0x1p-5000']) expect(read(text, exactStrtod)).toBeNaN();
  for (const text of ['0', '-0.00e-999', '0x0p9']) expect(read(text, exactStrtod)).toBeCloseTo(0);
  expect(read('-inf', exactStrtod)).toBe(-Infinity);
});

test('a long text has the value of the same number written shortly', () => {
  const random = new Prng(20261224);
  for (let i = 0; i < 500; i++) {
    const sign = random.pick(['', '-', '+']);
    const digits = String(random.below(2 ** 31)) + String(random.below(2 ** 31));
    const exponent = random.between(-300, 300);
    const short = Number(`${sign}${digits}e${exponent}`);
    const zeros = '0'.repeat(random.between(400, 1000));
    const point = random.between(0, digits.length);
    expect(read(`${sign}${zeros}${digits}e${exponent}`)).toBe(short);
    expect(read(`${sign}${digits}${zeros}e${exponent - zeros.length}`)).toBe(short);
    expect(read(`${sign}.${zeros}${digits}e${exponent + zeros.length + digits.length}`)).toBe(short);
    expect(
      read(`${sign}${digits.slice(0, point)}.${digits.slice(point)}${zeros}E${exponent + digits.length - point}`),
    ).toBe(short);
  }
});

test('a digit far behind decides what lies in the middle of two doubles', () => {
  const middle = (2n ** 53n + 1n).toString();
  expect(read(`${middle}.${'0'.repeat(LONG)}`)).toBe(2 ** 53);
  expect(read(`${middle}.${'0'.repeat(LONG)}1`)).toBe(2 ** 53 + 2);
});

test('long texts that are no numbers, or too great', () => {
  const digits = '1'.repeat(LONG);
  for (const text of [
    `${digits}x`,
    `${digits}e`,
    `${digits}.1.`,
    `x${digits}`,
    `-${'.'.repeat(LONG)}`,
    '.'.repeat(LONG),
    `0x${digits}g`,
  ])
    expect(read(text)).toBeNaN();
  expect(read(digits)).toBe(Infinity);
  expect(read(digits, exactStrtod)).toBeNaN();
  expect(read(`0x${digits}`)).toBe(Infinity);
  expect(read(`${digits}e-${LONG}`)).toBeCloseTo(0.1111, 4);
  expect(read(`1e${digits}`)).toBe(Infinity);
  expect(read(`1e-${digits}`)).toBe(0);
  expect(read(`0.${digits}`, exactStrtod)).toBe(1 / 9);
});
