import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { arcSine, cosine, sine } from '../../src/base/trigonometry.ts';

const ANGLES = 100_000;

function angles(): Float64Array {
  const random = new Prng(7);
  return Float64Array.from(
    { length: ANGLES },
    (_, i) => ((random.below(2 ** 32) / 2 ** 31 - 1) * Math.PI) / (1 << (2 * (i % 12))),
  );
}

test('values that are known', () => {
  expect([sine(0), sine(Math.PI / 2), cosine(0), cosine(Math.PI), arcSine(0), arcSine(1)]).toEqual([
    0,
    1,
    1,
    -1,
    0,
    Math.PI / 2,
  ]);
  expect([sine(Math.PI / 6), cosine(Math.PI / 3), arcSine(0.5)]).toEqual([
    0.49999999999999994, 0.5000000000000001, 0.5235987755982989,
  ]);
  expect([sine(1), cosine(1), arcSine(0.1)]).toEqual([0.8414709848078965, 0.5403023058681398, 0.1001674211615598]);
  expect([sine(-1e-9), sine(Math.PI), arcSine(1e-300)]).toEqual([-1e-9, 1.2246467991473532e-16, 1e-300]);
});

test('no further from the right value than the last digit', () => {
  // What the runtime has may be off by one unit in the last place itself.
  const isClose = (angle: number): boolean => {
    const part = Math.abs(angle) / Math.PI;
    return (
      Math.abs(sine(angle) - Math.sin(angle)) <= Math.abs(Math.sin(angle)) * 2 ** -51 &&
      Math.abs(cosine(angle) - Math.cos(angle)) <= 2 ** -52 &&
      Math.abs(arcSine(part) - Math.asin(part)) <= Math.asin(part) * 2 ** -51
    );
  };
  expect(angles().find((angle) => !isClose(angle))).toBeUndefined();
});

test('the same bits on every machine and release of Node.js', () => {
  const results = new Float64Array(3 * ANGLES);
  angles().forEach((angle, i) => results.set([sine(angle), cosine(angle), arcSine(Math.abs(angle) / Math.PI)], 3 * i));
  expect(createHash('sha256').update(new Uint8Array(results.buffer)).digest('hex')).toBe(
    '8978e39e192b17b60631996c8746d187a2a040f4ca0b60852c0f786f2348e3a0',
  );
});
