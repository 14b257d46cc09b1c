// Compares a trace with that of the release whose outcomes every later one must keep.
import { expect } from 'vitest';
import { olderBuild } from '../../../e2e/lib/older-build.ts';
import { loadBuild } from '../../../old/build.ts';
import { RECORDED_COMMIT } from '../../../old/recording.ts';
import { RECORDED_VERSION, type Step } from './plan.ts';
import { type Build, type Circumstances, MODULES } from './trace.ts';

export const SCRIPTS_SINCE = 3;
export const VERSIONS = Array.from({ length: RECORDED_VERSION - SCRIPTS_SINCE + 1 }, (_, i) => SCRIPTS_SINCE + i);

export const PLAIN: Circumstances = { hasTier: false, isSnapshotSlow: false };
export const NODES: ReadonlyArray<readonly [name: string, local: Circumstances]> = [
  ['in memory', PLAIN],
  ['with a tier', { hasTier: true, isSnapshotSlow: false }],
  ['during snapshots', { hasTier: false, isSnapshotSlow: true }],
  ['with a tier during snapshots', { hasTier: true, isSnapshotSlow: true }],
];

/** Returns undefined if the git history lacks the commit. */
export async function recordedBuild(): Promise<Build | undefined> {
  const main = olderBuild(RECORDED_COMMIT);
  return main === undefined ? undefined : loadBuild<Build>(main, MODULES);
}

/** Fails at the first step whose outcome differs, and names its command. */
export function expectSameLines(
  steps: readonly Step[],
  own: readonly string[],
  wanted: readonly string[],
  run: string,
): void {
  const at = own.findIndex((line, i) => line !== wanted[i]);
  if (at < 0) return;
  const command = steps[at]!.command.slice(0, 60).map((arg) => JSON.stringify(String(arg).slice(0, 70)));
  expect(own[at], `${run}, step ${at}: ${command.join(' ')}`).toBe(wanted[at]);
}
