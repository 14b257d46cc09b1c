// Old logs must replay alike, and releases share clusters. So at each machine version that has scripts, generated calls
// must have the outcomes that they had in RECORDED_COMMIT: replies, steps and bytes of the budget, digests, and the bytes,
// encodings, deadlines and versions of the keys. recorded.json has checksums of those outcomes.
//
// After a change to the generators, RECORD_OUTCOMES=1 writes that file again, from a build of that commit.
// Tier: ci
import fs from 'node:fs';
import { describe, expect, test } from 'vitest';
import { RECORDED_COMMIT } from '../../../old/recording.ts';
import { expectSameLines, NODES, PLAIN, recordedBuild, VERSIONS } from './comparison.ts';
import { planOf, RECORDED_VERSION, type Step } from './plan.ts';
import { checksumOf, THIS_BUILD, traceOf } from './trace.ts';

const FILE = new URL('recorded.json', import.meta.url);
const ROUNDS_PER_TYPE = 2;
const STEPS_PER_CHECKSUM = 100;

/** Indexes in NODES. Either pair has a tier and slow snapshots. */
const PAIRS = [
  [0, 3],
  [1, 2],
];
/** Each run has a seed of its own, so that together they reach more cases. */
const RUNS = VERSIONS.flatMap((version) =>
  (version === RECORDED_VERSION ? PAIRS.flat() : PAIRS[version % 2]!).map((i) => {
    const [node, local] = NODES[i]!;
    return { name: `machine version ${version}, ${node}`, version, local, seed: 10 * version + i };
  }),
);

type Recorded = Record<string, { readonly plan: string; readonly outcomes: string }>;

const planChecksum = (steps: readonly Step[]): string => checksumOf([JSON.stringify(steps)]);
const checksumsOf = (lines: readonly string[]): string[] =>
  Array.from({ length: Math.ceil(lines.length / STEPS_PER_CHECKSUM) }, (_, i) =>
    checksumOf(lines.slice(i * STEPS_PER_CHECKSUM, (i + 1) * STEPS_PER_CHECKSUM)),
  );

if (process.env['RECORD_OUTCOMES'] === '1') {
  const build = await recordedBuild();
  if (build === undefined) throw new Error(`the git history lacks ${RECORDED_COMMIT}`);
  const lines = RUNS.map(({ name, version, seed }) => {
    const steps = planOf(seed, ROUNDS_PER_TYPE);
    const outcomes = checksumsOf(traceOf(build, version, steps, PLAIN)).join(' ');
    return `  "${name}": ${JSON.stringify({ plan: planChecksum(steps), outcomes })}`;
  });
  fs.writeFileSync(FILE, `{\n${lines.join(',\n')}\n}\n`);
}

describe('calls in scripts have their recorded outcomes', () => {
  const recorded = JSON.parse(fs.readFileSync(FILE, 'utf8')) as Recorded;

  test.each(RUNS.map((run) => [run.name, run] as const))('%s', async (name, { version, local, seed }) => {
    const steps = planOf(seed, ROUNDS_PER_TYPE);
    const { plan, outcomes } = recorded[name]!;
    expect(planChecksum(steps), 'the generators have changed: run this file with RECORD_OUTCOMES=1').toBe(plan);
    const own = traceOf(THIS_BUILD, version, steps, local);
    const checksums = checksumsOf(own);
    // Only the earlier build can say which step differs, and how.
    const build = checksums.join(' ') === outcomes ? undefined : await recordedBuild();
    if (build !== undefined) expectSameLines(steps, own, traceOf(build, version, steps, PLAIN), name);
    expect(checksums, `checksums of ${STEPS_PER_CHECKSUM} steps each`).toEqual(outcomes.split(' '));
  });
});
