// Documents as Redis 8.8 stores them, and its option FPHA. The scalars are examples from appendix A of RFC 8949.
import { describe, expect, test } from 'vitest';
import { MiB } from '../../../src/base/limits.ts';
import { Prng } from '../../../src/base/prng.ts';
import { narrowed, shortest, shortFloat } from '../../../src/features/json/machine/floats.ts';
import { Harness } from '../../commands/harness.ts';
import { errorWith } from '../../lib/error-with.ts';
import { modulePayload } from '../../lib/module-values.ts';

const payloadOf = (hex: string): string =>
  modulePayload('ReJSON-RL', 4, [Buffer.from(hex.replaceAll(' ', ''), 'hex').toString('latin1')]);

describe('CBOR', () => {
  test.each([
    ['85 00 1818 1903e8 1a000f4240 1bffffffffffffffff', '[0,24,1000,1000000,18446744073709551615]'],
    ['83 20 3903e7 3b7fffffffffffffff', '[-1,-1000,-9223372036854775808]'],
    ['85 f98000 f93e00 fa47c35000 fb7e37e43c8800759c f90001', '[-0.0,1.5,100000.0,1e300,5.960464477539063e-8]'],
    ['a3 6132 f4 6131 f5 60 83 f6 80 a0', '{"2":false,"1":true,"":[null,[],{}]}'],
    ['65 225c0ac3bc', '"\\"\\\\\\n\xc3\xbc"'],
    ['84 d840 41ff d848 42ff01 d845 42feff d84d 42feff', '[[255],[-1,1],[65534],[-2]]'],
    ['83 d846 44feffffff d84e 44feffffff d855 40', '[[4294967294],[-2],[]]'],
    ['82 d847 48feffffffffffffff d84f 48feffffffffffffff', '[[18446744073709551614],[-2]]'],
    ['83 d855 48cdcccc3d00004040 d856 489a9999999999b93f da00010000 42cd3d', '[[0.1,3.0],[0.1],[0.1]]'],
    ['d854 44 662e b15c', '[0.1,300.25]'],
    [`${'81'.repeat(127)}80`, '['.repeat(128) + ']'.repeat(128)],
  ])('%s is restored, and written as text', (hex, text) => {
    const node = new Harness();
    expect(node.run('RESTORE', 'k', 0, payloadOf(hex))).toBe('OK');
    expect(node.run('JSON.GET', 'k')).toBe(text);
    node.run('RESTORE', 'text', 0, modulePayload('ReJSON-RL', 3, [text]));
    expect(node.run('DUMP', 'k')).toBe(node.run('DUMP', 'text'));
  });

  test.each([
    ['nothing', ''],
    ['two values', '01 01'],
    ['a cut string', '63 6161'],
    ['a cut float', 'fb 00'],
    ['more elements than bytes', '9b ffffffffffffffff 01'],
    ['an indefinite length', '9f 01 ff'],
    ['a name that is a number', 'a1 01 01'],
    ['bytes', '41 00'],
    ['an unknown tag', 'c1 41 00'],
    ['half a number', 'd855 42 0000'],
    ['too many levels', '81'.repeat(100_000)],
    ['too many numbers', `d840 5a01000000 ${'00'.repeat(16 * MiB)}`],
  ])('with %s is refused', (_, hex) => {
    expect(new Harness().run('RESTORE', 'k', 0, payloadOf(hex))).toEqual(errorWith('Bad data format'));
  });
});

describe('FPHA', () => {
  test.each([
    ['FP64', '[1.0,3.14159265358979,-2049.0,1e-30]'],
    ['FP32', '[1.0,3.1415927,-2049.0,1e-30]'],
    ['fp16', '[1.0,3.14,-2048.0,0.0]'],
    ['BF16', '[1.0,3.14,-2048.0,1e-30]'],
  ])('%s rounds the arrays of numbers, and nothing else', (type, rounded) => {
    const around = (array: string): string => `{"n":0.123456789,"v":[${array},[]],"mixed":[0.123456789,"a"],"o":{}}`;
    const node = new Harness();
    expect(node.run('JSON.SET', 'k', '$', around('[1,3.14159265358979,-2049,1e-30]'), 'FPHA', type, 'NX')).toBe('OK');
    expect(node.run('JSON.GET', 'k')).toBe(around(rounded));
  });

  test.each([
    ['out of range for F16', '[65520] FPHA FP16'],
    ['out of range for BF16', '[-1e39] FPHA BF16'],
    ['invalid FPHA type', '[1] FPHA FP8'],
    ['syntax', '[1] FPHA'],
    ['syntax', '[1] NX XX'],
  ])('%s: %s', (error, args) => {
    expect(new Harness().runList(['JSON.SET', 'k', '$', ...args.split(' ')])).toEqual(errorWith(error));
  });

  test.each(['FP16', 'BF16'] as const)('every %s survives its text, and a tie goes to the even neighbour', (type) => {
    const wrong: number[] = [];
    for (let bits = 0; !Number.isNaN(shortFloat(bits + 1, type)); bits++) {
      const [value, next] = [shortFloat(bits, type), shortFloat(bits + 1, type)];
      const even = bits % 2 === 0 ? value : next;
      if (narrowed(shortest(value, type), type) !== value || narrowed((value + next) / 2, type) !== even)
        wrong.push(bits);
    }
    expect(wrong).toEqual([]);
  });

  test('an FP32 survives its text of at most nine digits', () => {
    const random = new Prng(1);
    const values = new Float32Array(Uint32Array.from({ length: 20_000 }, () => random.uint32()).buffer);
    const isWrong = (value: number, short: number): boolean =>
      Math.fround(short) !== value || Number(short.toPrecision(9)) !== short;
    expect([...values].filter((value) => Number.isFinite(value) && isWrong(value, shortest(value, 'FP32')))).toEqual(
      [],
    );
  });
});

test('an older log refuses both, as its release did', () => {
  const node = new Harness({ dialect: { machineVersion: 11, forms: 'redis-7' } });
  expect(node.run('RESTORE', 'k', 0, payloadOf('01'))).toEqual(errorWith('does not have yet'));
  expect(node.run('JSON.SET', 'k', '$', '[1]', 'FPHA', 'FP8')).toEqual(errorWith('syntax'));
});
