// Lets the processes of the tests start from compiled code: by scripts/code-cache.cjs on Node.js 20, and by Node's own
// cache on later releases.
import { execFileSync } from 'node:child_process';
import path from 'node:path';

const ROOT = path.join(import.meta.dirname, '../../..');
const LOADER = path.join(ROOT, 'scripts/code-cache.cjs');
const HAS_OWN_CACHE = !process.version.startsWith('v20.');

/** Compiles those files of a build that have changed. */
export function cacheCode(dist: string): void {
  if (!HAS_OWN_CACHE) execFileSync(process.execPath, ['--experimental-vm-modules', '--no-lazy', LOADER, dist]);
}

/** Returns the environment in which a process and its children use the compiled code. */
export function withCodeCache(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  if (HAS_OWN_CACHE) return { ...env, NODE_COMPILE_CACHE: path.join(ROOT, 'dist-test/.code-cache') };
  const options = `--experimental-vm-modules --require ${JSON.stringify(LOADER)}`;
  return { ...env, NODE_OPTIONS: `${env['NODE_OPTIONS'] ?? ''} ${options}` };
}
