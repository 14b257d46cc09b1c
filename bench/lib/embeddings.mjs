// Synthetic unit vectors that stand in for embeddings, and their true neighbours.
import { Random } from './load.mjs';

export const DIMENSIONS = 768;
export const NEAREST = 10;
const CLUSTERS = 200;
const [TOPICS, TOPIC_DIMENSIONS] = [4096, 48];

/** @typedef {(noise: () => number, random: Random) => (into: Float32Array) => void} Shape */

/**
 * @param {number} count
 * @param {number} length
 * @param {() => number} noise
 */
const noiseVectors = (count, length, noise) =>
  Array.from({ length: count }, () => Float32Array.from({ length }, noise));

/**
 * @param {Float32Array} sum
 * @param {Float32Array} vector
 * @param {number} factor
 */
function addTo(sum, vector, factor) {
  for (let i = 0; i < sum.length; i++)
    sum[i] = /** @type {number} */ (sum[i]) + factor * /** @type {number} */ (vector[i]);
}

/** @type {Record<string, Shape>} */
export const SHAPES = {
  /** Separate clusters, with as much noise as centre. */
  clusters(noise, random) {
    const centres = noiseVectors(CLUSTERS, DIMENSIONS, noise);
    return (into) => {
      const centre = /** @type {Float32Array} */ (centres[random.below(CLUSTERS)]);
      for (let i = 0; i < DIMENSIONS; i++) into[i] = /** @type {number} */ (centre[i]) + noise();
    };
  },
  /** Overlapping topics in a smaller space whose axes have falling variances, with a fifth of the energy as noise. */
  topics(noise, random) {
    const axes = noiseVectors(TOPIC_DIMENSIONS, DIMENSIONS, noise);
    const topics = noiseVectors(TOPICS, TOPIC_DIMENSIONS, noise);
    const noiseSize = Math.sqrt(axes.reduce((sum, _, a) => sum + 2 / (a + 4), 0) / 4);
    return (into) => {
      const topic = /** @type {Float32Array} */ (topics[random.below(TOPICS)]);
      for (let i = 0; i < DIMENSIONS; i++) into[i] = noiseSize * noise();
      axes.forEach((axis, a) => addTo(into, axis, (Number(topic[a]) + noise()) / Math.sqrt(a + 4)));
    };
  },
};

/**
 * @param {Float32Array} all
 * @param {number} at
 * @param {Float32Array} query
 */
function dot(all, at, query) {
  let sum = 0;
  for (let i = 0; i < query.length; i++) sum += /** @type {number} */ (all[at + i]) * /** @type {number} */ (query[i]);
  return sum;
}

/**
 * @param {Shape} shape
 * @param {number} count
 */
export function makeVectors(shape, count) {
  const random = new Random(7);
  const draw = shape(() => (random.below(2001) + random.below(2001) + random.below(2001)) / 1000 - 3, random);
  const [all, vector] = [new Float32Array(count * DIMENSIONS), new Float32Array(DIMENSIONS)];
  for (let at = 0; at < all.length; at += DIMENSIONS) {
    draw(vector);
    addTo(all.subarray(at, at + DIMENSIONS), vector, 1 / Math.sqrt(dot(vector, 0, vector)));
  }
  return all;
}

/**
 * Returns the places of those among the first `count` vectors that are nearest to the one at `place`.
 * @param {Float32Array} all
 * @param {number} count
 * @param {number} place
 */
export function plainSearch(all, count, place) {
  const query = all.subarray(place * DIMENSIONS, (place + 1) * DIMENSIONS);
  /** @type {Array<{ i: number, product: number }>} */
  let best = [];
  for (let i = 0; i < count; i++) {
    const product = dot(all, i * DIMENSIONS, query);
    if (product > (best[NEAREST - 1]?.product ?? -Infinity))
      best = [...best, { i, product }].sort((a, b) => b.product - a.product).slice(0, NEAREST);
  }
  return best.map(({ i }) => i);
}
