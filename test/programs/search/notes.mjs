// The numbered notes that every use writes, one in each round, and their embeddings.
import { assert } from '../lib.mjs';

export const ROUNDS = 20;
export const ALL = Array.from({ length: ROUNDS }, (_, n) => n);
/** Uses that delete notes call this in each round. It returns the note to delete, if any. */
export const deletedIn = (n) => (n % 5 === 4 ? n - 1 : undefined);
export const KEPT = ALL.filter((n) => deletedIn(n + 1) !== n);

export const textOf = (n) => `note ${n} about ${n % 2 === 0 ? 'running dogs' : 'sleeping cats'}`;
export const numberOf = (text) => Number(/-?[\d.]+/.exec(text)[0]);
export const ascending = (numbers) => numbers.toSorted((a, b) => a - b);
/** Sorts notes as a search for `textOf(target)` must. The target must not lie midway between two of them. */
export const nearest = (notes, target) => notes.toSorted((a, b) => Math.abs(a - target) - Math.abs(b - target));

export const DIMENSIONS = 4;
const RADIANS_PER_NOTE = 0.05;
export const cosineOf = (a, b) => Math.cos((a - b) * RADIANS_PER_NOTE);

/** Stand-in for a model: it turns the number in a text into an angle, so that notes are as near as their numbers. */
export const embeddings = {
  async embedQuery(text) {
    const angle = numberOf(text) * RADIANS_PER_NOTE;
    return [0.6 * Math.cos(angle), 0.6 * Math.sin(angle), 0.8 * Math.cos(angle), 0.8 * Math.sin(angle)];
  },
  embedDocuments: (texts) => Promise.all(texts.map((text) => embeddings.embedQuery(text))),
};

export const assertClose = (actual, expected) =>
  assert.ok(Math.abs(actual - expected) < 1e-5, `${actual} is not close to ${expected}`);
