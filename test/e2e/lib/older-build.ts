// The build of an earlier commit, made from the git history with the dependencies that are installed, and kept in the
// temporary directory: for tests in which releases meet.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { stripFolder } from '../../lib/native-sources.ts';

const root = fileURLToPath(new URL('../../..', import.meta.url));

/** The last one that runs machine version 1 only. */
export const FIRST_VERSION_COMMIT = 'f45cf4e8';

/**
 * The main module of that commit's build, or undefined where the history does not reach there (a shallow clone, a
 * source archive).
 */
export function olderBuild(commit: string): string | undefined {
  const dir = path.join(os.tmpdir(), `holdfast-build-${commit}`);
  const main = path.join(dir, 'dist/cli/main.js');
  if (!fs.existsSync(main)) {
    const sources = sourcesOf(commit);
    if (sources === undefined) return undefined;
    // Under another name until it is whole: two test runs may make it at once.
    const making = fs.mkdtempSync(`${dir}-`);
    execFileSync('tar', ['-x', '-C', making], { input: sources });
    stripFolder(path.join(making, 'src'), path.join(making, 'dist'));
    if (fs.existsSync(main)) fs.rmSync(making, { recursive: true });
    else fs.renameSync(making, dir);
  }
  linkModules(dir);
  return main;
}

function sourcesOf(commit: string): Buffer | undefined {
  try {
    return execFileSync('git', ['archive', commit, 'src', 'scripts', 'package.json'], {
      cwd: root,
      maxBuffer: 64 * 1024 * 1024,
      stdio: ['ignore', 'pipe', 'ignore'],
    });
  } catch {
    return undefined;
  }
}

/** To those of this checkout, which may not be the one that made the build. */
function linkModules(dir: string): void {
  const link = path.join(dir, 'node_modules');
  const target = path.join(root, 'node_modules');
  if (fs.existsSync(path.join(link, 'msgpackr'))) return;
  fs.rmSync(link, { force: true });
  fs.symlinkSync(target, link);
}
