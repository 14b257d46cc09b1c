// Exact search is exact only if no bound from a vector's bytes exceeds the true distance.
import { expect, onTestFinished, test, vi } from 'vitest';
import { VectorField } from '../../../src/features/search/server/index/vector-field.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { type Vector, VectorTrial } from './vector-trial.ts';

const CASES = (['L2', 'IP', 'COSINE'] as const).flatMap((metric) =>
  [1, 3, 33, 32_768].map((dimensions) => ({ metric, dimensions })),
);

test.each(CASES)('no bound exceeds its distance: %j', (options) => {
  const seed = freshSeed();
  const trial = new VectorTrial({ ...options, seed });
  const { random } = trial;
  // Equal sizes round without an error, so only the margins protect their bounds.
  const draw = (): Vector => {
    const [factor, isEven] = [random.pick([1, 1, 1e-60, 1e60]) * random.unit(), random.chance(0.5)];
    return trial.noise().map((each) => factor * (isEven ? Math.sign(each) : each));
  };
  expect(trial.found(draw())).toEqual([]);
  const { vectors } = trial.add(options.dimensions > 100 ? 3 : 40, draw);
  const spy = vi.spyOn(VectorField.prototype, 'bound');
  onTestFinished(() => spy.mockRestore());
  for (const vector of vectors.values()) trial.found(vector);
  const { calls, contexts, results } = spy.mock;
  const held = calls.filter(
    ([ordinal, query], i) => results[i]!.value <= (contexts[i] as VectorField).distance(ordinal, query),
  );
  expect(held.length, `seed ${seed}`).toBe(vectors.size ** 2);
});
