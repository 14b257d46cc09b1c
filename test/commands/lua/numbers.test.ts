import { describe, expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import {
  formatExponential,
  formatFixed,
  formatGeneral,
  numberToString,
  stringToInteger,
  stringToNumber,
} from '../../../src/commands/lua/numbers.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { luaMissing, runLua } from './lua51.ts';

const TIES = [
  0.5,
  1.5,
  2.5,
  0.125,
  0.375,
  12345678901234.5,
  12345678901235.5,
  1.5e22,
  123456789012345,
  123456789012355,
  2 ** 53,
  5e-324,
  1.7976931348623157e308,
  1e21,
  1e-5,
  0.0001,
  100,
  0,
  -0,
  1e14,
  99999999999999.5,
];
const TEXTS = [
  '0x10',
  ' 12 ',
  '1e',
  '.5',
  '5.',
  '.',
  '',
  ' ',
  '1e5x',
  '0x',
  '0x.8',
  '0x1p4',
  '0x1.8p-1',
  '-0x1F',
  '+7',
  '- 7',
  'inf',
  '-Infinity',
  'nan',
  'infx',
  '1\u00002',
  '1_000',
  '٣',
  '1e400',
  '1e-400',
  '0b1',
  '00012',
  '0x1p-1074',
  '0x1.8p-1074',
  '1 2',
  '\t3\n',
  '3\v',
  '\u00a03',
];

function someNumbers(random: Prng, count: number): number[] {
  const bits = new DataView(new ArrayBuffer(8));
  return Array.from({ length: count }, (_, i) => {
    if (i % 4 === 0) return (random.below(2 ** 30) - 2 ** 29) / 2 ** random.below(12);
    if (i % 4 === 1) return Number(`${random.below(100000)}.${random.below(100000)}`);
    bits.setUint32(0, random.below(2 ** 32));
    bits.setUint32(4, random.below(2 ** 32));
    const value = bits.getFloat64(0);
    return Number.isFinite(value) ? value : 1;
  });
}

describe.skipIf(luaMissing !== undefined)(
  `numbers as lua5.1 writes and reads them${luaMissing === undefined ? '' : ` (skipped: ${luaMissing})`}`,
  () => {
    test('to text', () => {
      const seed = freshSeed();
      const numbers = [...TIES, ...TIES.map((x) => -x), ...someNumbers(new Prng(seed), 4000)];
      const ours = numbers.map((x) =>
        [
          numberToString(x),
          formatGeneral(x, 17, false),
          formatGeneral(x, 3, true),
          formatFixed(x, 2, false),
          formatFixed(x, 0, false),
          formatExponential(x, 5, false),
          formatExponential(x, 0, true),
          formatFixed(x, 20, false),
        ].join(' '),
      );
      const program =
        'for line in io.lines() do local x = tonumber(line) print(tostring(x), (string.format("%.17g %#.3g %.2f %.0f %.5e %#.0e %.20f", x, x, x, x, x, x, x))) end';
      const exact = numbers.map((x) => (Object.is(x, -0) ? '-0' : String(x)));
      const theirs = runLua(program, `${exact.join('\n')}\n`)
        .trimEnd()
        .replaceAll('\t', ' ')
        .split('\n');
      expect(theirs).toHaveLength(numbers.length);
      for (const [i, text] of theirs.entries()) expect(ours[i], `seed ${seed}: ${exact[i]}`).toBe(text);
    });

    test('from text', () => {
      const texts = TEXTS.filter((text) => !/[^\0-\xff]/.test(text));
      const list = texts.map(
        (text) => `"${[...text].map((c) => `\\${String(c.charCodeAt(0)).padStart(3, '0')}`).join('')}"`,
      );
      const theirs = runLua(
        `for _, s in ipairs{${list.join(',')}} do local x = tonumber(s) print(x and string.format("%.17g", x)) end`,
      )
        .trimEnd()
        .split('\n');
      for (const [i, text] of texts.entries()) {
        const x = stringToNumber(text);
        const ours = x === undefined ? 'nil' : formatGeneral(x, 17, false);
        expect(ours.replace('-nan', 'nan'), JSON.stringify(text)).toBe(theirs[i]!.replace('-nan', 'nan'));
      }
    });
  },
);

test('long texts are read in one go, whatever makes them no number at their end', () => {
  const length = 1_000_000;
  for (const part of ['1', ' ', '0', '.', 'f', '0x1']) {
    const text = part.repeat(length / part.length);
    expect(stringToNumber(`${text}x`), part).toBeUndefined();
    expect(stringToNumber(`0x${text}x`), part).toBeUndefined();
    expect(stringToInteger(`${text}!`, 16), part).toBeUndefined();
  }
  expect(stringToNumber(`1${'0'.repeat(length)}`)).toBe(Infinity);
  expect(stringToNumber(`0x1${'0'.repeat(300)}p-1200`)).toBe(Infinity);
  expect(stringToNumber(`0x0.${'0'.repeat(length)}1`)).toBe(0);
  expect(stringToNumber('0x80000000000004000000000000001')).toBe(2 ** 115 + 2 ** 63);
});
