// Builds an earlier commit from the git history, with the libraries of that commit's own lock file. The build is cached
// in the temporary directory; making it needs the npm registry, or npm's cache.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import type { TestContext } from 'vitest';
import { stripFolder } from '../../lib/native-sources.ts';

const root = fileURLToPath(new URL('../../..', import.meta.url));

/** Release 0.17.1, the only earlier one that runs beside this build. */
export const PREVIOUS_RELEASE_COMMIT = '33d953c8';

/**
 * Returns the main module of that commit's build, or undefined if the history lacks the commit (a shallow clone, a
 * source archive).
 */
export function olderBuild(commit: string): string | undefined {
  const dir = path.join(os.tmpdir(), `holdfast-build-locked-${commit}`);
  const main = path.join(dir, 'dist/cli/main.js');
  if (fs.existsSync(main)) return main;
  const sources = sourcesOf(commit);
  if (sources === undefined) return undefined;
  // Build under a temporary name, because two test runs may build at once.
  const making = fs.mkdtempSync(`${dir}-`);
  try {
    execFileSync('tar', ['-x', '-C', making], { input: sources });
    // The package's own `prepare` script would need the development dependencies.
    execFileSync('npm', ['ci', '--omit=dev', '--ignore-scripts', '--prefer-offline', '--no-audit'], {
      cwd: making,
      stdio: 'pipe',
    });
    stripFolder(path.join(making, 'src'), path.join(making, 'dist'));
    if (!fs.existsSync(main)) fs.renameSync(making, dir);
  } finally {
    fs.rmSync(making, { recursive: true, force: true });
  }
  return main;
}

/** Returns the main module of the previous release, or skips the test. */
export const previousRelease = (context: TestContext): string =>
  olderBuild(PREVIOUS_RELEASE_COMMIT) ?? context.skip(`the git history has no ${PREVIOUS_RELEASE_COMMIT}`);

function sourcesOf(commit: string): Buffer | undefined {
  try {
    return execFileSync('git', ['archive', commit, 'src', 'scripts', 'package.json', 'package-lock.json'], {
      cwd: root,
      maxBuffer: 64 * 1024 * 1024,
      stdio: ['ignore', 'pipe', 'ignore'],
    });
  } catch {
    return undefined;
  }
}
