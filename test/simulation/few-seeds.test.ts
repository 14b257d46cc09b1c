// A first sample of the simulation. Its seeds are fixed in `npm test`, and fresh in `npm run test:all`.
// Tier: quick
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { Edit } from '../../scripts/simulation.mjs';
import { freshSeed } from '../lib/seeds.ts';
import { mustHold, simulation } from './must-hold.ts';

const SEEDS = 3;
const { SEEDED_BUGS } = simulation;

test(`a cluster keeps its promises under the faults of ${SEEDS} seeds`, () => {
  const runs = Array.from({ length: SEEDS }, () => mustHold({ seed: freshSeed(2 ** 40) }));
  expect(runs.some(({ counts }) => (counts['acknowledged'] ?? 0) > 0)).toBe(true);
});

test('the text that each seeded bug replaces stands once in its file', () => {
  const count = ({ file, from }: Edit): number =>
    readFileSync(new URL(`../../${file}`, import.meta.url), 'utf8').split(from).length - 1;
  expect(SEEDED_BUGS.flatMap(({ edits = [] }) => edits).filter((edit) => count(edit) !== 1)).toEqual([]);
});
