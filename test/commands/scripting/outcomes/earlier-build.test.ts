// Does what recorded.test.ts does with fresh seeds, beside a build of the recorded commit, and also compares the effects.
// OUTCOME_SEEDS=N runs N seeds for each machine version.
// Tier: all
import { expect, test } from 'vitest';
import { oldAt } from '../../../../src/old/old.ts';
import { freshSeed } from '../../../lib/seeds.ts';
import { RECORDED_COMMIT, VERSIONS } from '../../../old/recording.ts';
import { expectSameLines, NODES, PLAIN, recordedBuild, SCRIPTS_SINCE } from './comparison.ts';
import { planOf } from './plan.ts';
import { effectsOf, THIS_BUILD, traceOf } from './trace.ts';

const SEEDS = Number(process.env['OUTCOME_SEEDS'] ?? 1);
const ROUNDS_PER_TYPE = 4;

/** Leaves out the count of changes at the versions at which no price or cut depends on it, so that it is a mere statistic. */
const outcomesOf = (lines: readonly string[], version: number): readonly string[] =>
  oldAt(version).flatCallPrices ? lines.map((line) => line.replace(/, \d+ changes;/, ';')) : lines;

test.for(VERSIONS.filter((version) => version >= SCRIPTS_SINCE))(
  'calls in scripts have the outcomes of the earlier build at machine version %i',
  { timeout: 300_000 * SEEDS },
  async (version, { skip }) => {
    const build = (await recordedBuild()) ?? skip(`the git history lacks ${RECORDED_COMMIT}`);
    for (let i = 0; i < SEEDS; i++) {
      const seed = freshSeed();
      const steps = planOf(seed, ROUNDS_PER_TYPE);
      const [node, local] = NODES[seed % NODES.length]!;
      const [own, wanted] = [traceOf(THIS_BUILD, version, steps, local), traceOf(build, version, steps, PLAIN)];
      expectSameLines(steps, outcomesOf(own, version), outcomesOf(wanted, version), `seed ${seed}, ${node}`);
      const effects = effectsOf(THIS_BUILD, version, steps);
      expect(effects.some((line) => /for [\w, ]*holdfast[\w, ]*: \d+ \*\d+\r\n\$4\r\nXADD/.test(line))).toBe(true);
      const wantedEffects = outcomesOf(effectsOf(build, version, steps), version);
      expectSameLines(steps, outcomesOf(effects, version), wantedEffects, `seed ${seed}, with listeners`);
    }
  },
);
