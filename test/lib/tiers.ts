// Sorts the tests into three tiers: `quick` (npm test), `ci` (.ci/run, after `quick`) and `all` (only npm run test:all).
//
// A file's tier is the first of these that applies:
// 1. the tier that a line `// Tier: NAME` in the file names;
// 2. `all` for test/ecosystem;
// 3. `ci` for test/e2e, so an end-to-end file leaves CI only if its author says so;
// 4. `ci` for a unit file that test/times.json records with more than QUICK_SECONDS_MAX;
// 5. `quick`.
//
// A single test leaves the first two tiers by one of the TAGS.
import fs from 'node:fs';
import path from 'node:path';

const ROOT = path.join(import.meta.dirname, '../..');
const TIERS = ['quick', 'ci', 'all'] as const;
const QUICK_SECONDS_MAX = 2;

export type Tier = (typeof TIERS)[number];

export const TAGS = [
  { name: 'timed', description: 'asserts a duration, which a busy machine can exceed' },
  { name: 'long', description: 'takes long, and a shorter test of the same kind runs in CI' },
];

/** The tier that this run is limited to. Undefined in test:all, and for files that are run by name. */
export const ONLY_TIER = parseTier(process.env['TEST_TIER'], 'TEST_TIER');

/** False in the first two tiers. A test that guards data runs there too, and skips only its assertion of a duration. */
export const ASSERTS_DURATIONS = ONLY_TIER === undefined || ONLY_TIER === 'all';

function parseTier(name: string | undefined, place: string): Tier | undefined {
  const tier = TIERS.find((each) => each === name);
  if (name !== undefined && tier === undefined)
    throw new Error(`${place}: the tier must be one of ${TIERS.join(', ')}, not '${name}'`);
  return tier;
}

/** Returns the recorded seconds of the slower files, by their paths from the root. */
export const recordedTimes = (): Record<string, number> =>
  JSON.parse(fs.readFileSync(path.join(ROOT, 'test/times.json'), 'utf8')) as Record<string, number>;

/** Returns all tests and helpers, as paths from the root. test/programs has other projects' tests in its node_modules. */
export function typeScriptFiles(folder = 'test'): string[] {
  return fs.readdirSync(path.join(ROOT, folder), { withFileTypes: true }).flatMap((entry) => {
    const file = path.join(folder, entry.name);
    if (entry.isDirectory()) return entry.name === 'node_modules' ? [] : typeScriptFiles(file);
    return file.endsWith('.ts') ? [file] : [];
  });
}

/** Returns all test files, as paths from the root. */
export const testFiles = (): string[] => typeScriptFiles().filter((file) => file.endsWith('.test.ts'));

export function tierOf(file: string, text: string, seconds = 0): Tier {
  const named = parseTier(/^\/\/ Tier: *(\S*)/m.exec(text)?.[1], file);
  if (named !== undefined) return named;
  if (file.startsWith('test/ecosystem/')) return 'all';
  return file.startsWith('test/e2e/') || seconds > QUICK_SECONDS_MAX ? 'ci' : 'quick';
}

/** Returns the files that belong to another tier than this one. */
export function filesOutside(tier: Tier): string[] {
  const times = recordedTimes();
  return testFiles().filter(
    (file) => tierOf(file, fs.readFileSync(path.join(ROOT, file), 'utf8'), times[file]) !== tier,
  );
}
