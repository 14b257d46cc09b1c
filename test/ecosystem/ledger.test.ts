// A small sample of `npm run ledger` (test/ledger). Most of its time goes by in the libraries' default timers.
// Tier: all
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, test } from 'vitest';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { tempDir } from '../e2e/lib/cluster.ts';
import { findLibrary } from '../ledger/crew.ts';
import { LIBRARIES } from '../ledger/libraries.ts';
import type { FaultName } from '../ledger/options.ts';
import { runPlan } from '../ledger/run.ts';
import { redisVersion } from '../ledger/sides.ts';
import { PROGRAMS } from './lib/programs.ts';

const SIZES = { jobs: 200, backlog: 2000, producers: 12, workers: 3 };
const RUN_MS_MAX = 900_000;
const COMMAND = path.join(import.meta.dirname, '../../scripts/ledger.mjs');

describe.for(LIBRARIES)('the ledger of $name', (library) => {
  const faults: FaultName[] = ['none', library.name === 'bullmq' ? 'killed-leader' : 'rolling-restart'];

  test.for(faults)('passes with the fault %s', { timeout: RUN_MS_MAX }, async (fault, context) => {
    const found = findLibrary(library);
    if ('missing' in found) context.skip(`npm run test:ecosystem installs ${library.name}: ${found.missing}`);
    const dir = tempDir();
    const { problems } = await runPlan({ library, side: 'holdfast', fault, sizes: SIZES }, path.join(dir, 'run'));
    expect(problems, `the evidence is in ${dir}`).toEqual([]);
    removeWhole(dir);
  });
});

// A busy worker of RQ exits when its connection breaks, on both sides. The verdict excuses only that reason.
test.for([
  { name: 'celery', workers: 'busy', mayExit: false },
  { name: 'rq', workers: 'idle', mayExit: false },
  { name: 'rq-simple', workers: 'busy', mayExit: true },
])(
  '$workers workers of $name bear 30 s without a majority under close-when-unavailable like a redis-server that is down',
  { timeout: RUN_MS_MAX },
  async ({ name, workers, mayExit }, context) => {
    const library = LIBRARIES.find((each) => each.name === name)!;
    if ('missing' in findLibrary(library) || redisVersion() === undefined)
      context.skip(`npm run test:ecosystem installs redis-server and ${name}`);
    const dir = tempDir();
    const sizes = { ...SIZES, jobs: 30, producers: 3 };
    for (const side of ['closing', 'redis'] as const) {
      const plan = { library, side, fault: 'no-majority', sizes, isIdle: workers === 'idle' } as const;
      const { problems, fates, exits } = await runPlan(plan, path.join(dir, side));
      const counts = `${fates.done.length} done, ${fates.parked.length} parked, ${fates.excused.length} dropped`;
      console.log(`${name} on ${side}: ${counts}, ${exits.excused + exits.failed} exits of workers`);
      expect(problems, `the evidence is in ${dir}`).toEqual([]);
      if (!mayExit) expect(exits.excused, `the evidence is in ${dir}`).toBe(0);
    }
    removeWhole(dir);
  },
);

const ledger = (...args: string[]): Promise<{ stdout: string }> =>
  promisify(execFile)(process.execPath, [COMMAND, ...args]);

test('the command prints a row for each run, and keeps its ledger', async (context) => {
  if (redisVersion() === undefined || !fs.existsSync(path.join(PROGRAMS, 'node_modules')))
    context.skip('npm run test:ecosystem installs redis-server and the libraries');
  const dir = tempDir();
  const sizes = ['--jobs', '20', '--backlog', '50', '--producers', '2', '--workers', '1'];
  const { stdout } = await ledger(
    '--libraries',
    'bull',
    '--sides',
    'redis',
    '--faults',
    'none',
    '--dir',
    dir,
    ...sizes,
  );
  expect(stdout).toMatch(/^bull +redis +none +passed +20 /m);
  expect(fs.readFileSync(path.join(dir, 'bull-redis-none/ledger.txt'), 'utf8').match(/ done /g)).toHaveLength(20);
  removeWhole(dir);
});

test('the command exits with 2 for a bad option', async () => {
  const stderr = expect.stringContaining('--jobs takes a whole number') as string;
  await expect(ledger('--jobs', 'many')).rejects.toMatchObject({ code: 2, stderr });
});
