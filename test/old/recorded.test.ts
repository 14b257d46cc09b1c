// Small logs (logs/) have, at every machine version, the replies and digests that an earlier release gave them
// (recorded/). And they are enough: each old behaviour, turned off or kept one version longer, changes one of them.
//
// After adding a log: RECORD_OLD_LOGS=AREA npx vitest run test/old -t AREA. It runs that release, never this build.
// Tier: ci
import fs from 'node:fs';
import { beforeAll, describe, expect, test } from 'vitest';
import { MACHINE_VERSION } from '../../src/base/machine-version.ts';
import type { Behaviours } from '../../src/old/behaviour.ts';
import { BEHAVIOURS, type Old, oldAt, type OldName } from '../../src/old/old.ts';
import { olderBuild } from '../e2e/lib/older-build.ts';
import { loadBuild, THIS_BUILD } from './build.ts';
import type { OldLog } from './log.ts';
import { RECORDED_COMMIT, recordingOf, stepsOf } from './recording.ts';

const folder = (name: string): URL => new URL(`${name}/`, import.meta.url);
const areasIn = (url: URL): string[] => fs.readdirSync(url).map((file) => file.replace(/\.\w+$/, ''));

const AREAS = await Promise.all(
  areasIn(folder('logs')).map(async (area) => {
    const { LOGS } = (await import(`./logs/${area}.ts`)) as { LOGS: readonly OldLog[] };
    return [area, LOGS] as const;
  }),
);

describe.each(AREAS.filter(([, logs]) => logs.length > 0))('%s', (area, logs) => {
  const file = new URL(`${area}.txt`, folder('recorded'));
  const recorded = (): string[] => fs.readFileSync(file, 'utf8').split(/\n(?=# )/);

  beforeAll(async () => {
    if (process.env['RECORD_OLD_LOGS'] !== area) return;
    const release = await loadBuild(olderBuild(RECORDED_COMMIT)!);
    fs.writeFileSync(file, logs.map((log) => recordingOf(release, log)).join('\n'));
  }, 600_000);

  test('no recorded log has gone', () => {
    expect(logs.map(({ name }) => `# ${name}`)).toEqual(recorded().map((text) => text.split('\n')[0]));
  });

  describe.each(logs.map((log, i) => [log.name, log, i] as const))('%s', (_name, log, i) => {
    test('has the recorded replies and digests at each version', () => {
      expect(recordingOf(THIS_BUILD, log)).toBe(recorded()[i]);
    });

    test.each(log.pins)('has other ones if %s ends a version earlier, or later', (name: OldName) => {
      const { last } = BEHAVIOURS[name];
      for (const version of [last, last + 1]) {
        const turned = (old: Old): Old => (old.version === version ? { ...old, [name]: !old[name] } : old);
        const steps = stepsOf(THIS_BUILD, log, version);
        expect(stepsOf(THIS_BUILD, log, version, turned), `at version ${version}`).not.toEqual(steps);
      }
    });
  });
});

test('a log pins each old behaviour', () => {
  const pinned = new Set<string>(AREAS.flatMap(([, logs]) => logs.flatMap(({ pins }) => pins)));
  expect(Object.keys(BEHAVIOURS).filter((name) => !pinned.has(name))).toEqual([]);
});

test('no two tables have the same name for a behaviour', async () => {
  const names: string[] = [];
  for (const area of areasIn(folder('../../src/old/behaviours'))) {
    const tables = (await import(`../../src/old/behaviours/${area}.ts`)) as Record<string, Behaviours>;
    names.push(...Object.values(tables).flatMap((table) => Object.keys(table)));
  }
  expect(names.sort()).toEqual(Object.keys(BEHAVIOURS).sort());
});

test("today's version has no old behaviour, and lacks no command", () => {
  expect(Object.entries(oldAt(MACHINE_VERSION)).filter(([, value]) => value === true)).toEqual([]);
});
