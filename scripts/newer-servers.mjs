// Redis 8, Valkey 9, Kvrocks, redis-py 7, Celery 5.6, arq, helm and actionlint, which tests and benches run. Debian has
// none of them, so they come from conda-forge where micromamba is installed. A test that misses one says that it was
// skipped.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';

function newerServer(name, version) {
  const prefix = path.join(os.homedir(), '.cache', 'holdfast', `${name}-${version}`);
  return { name, version, prefix, program: path.join(prefix, 'bin', name), cli: path.join(prefix, 'bin', 'redis-cli') };
}

export const REDIS_8 = newerServer('redis-server', '8.8.0');
export const VALKEY_9 = newerServer('valkey-server', '9.1.0');
export const KVROCKS = newerServer('kvrocks', '2.14.0');
const redisPy = newerServer('redis-py', '7.4.0');
/** Pure Python, installed without an interpreter: put `prefix` into PYTHONPATH. */
export const REDIS_PY_7 = { ...redisPy, program: path.join(redisPy.prefix, 'redis', '__init__.py') };
/** Packages that arq and Celery get in their own environments. arq does not start on Python 3.14. */
const PYTHON_CLIENT = ['python=3.13', 'redis-py=5.3.0'];
export const ARQ = { ...newerServer('arq', '0.26.1'), beside: PYTHON_CLIENT };
/** The workers of Debian's Celery 5.2 can stop taking jobs after a restart of Redis. */
export const CELERY_5_6 = { ...newerServer('celery', '5.6.3'), beside: PYTHON_CLIENT };
const redisvl = newerServer('redisvl', '0.16.0');
/** Python with all that the suites of redisvl and redis-py import. */
export const REDISVL = {
  ...redisvl,
  program: path.join(redisvl.prefix, 'bin', 'python'),
  beside: ['python=3.12', 'redis-py=7.1.0', 'pytest=9', 'pytest-asyncio', 'pytest-timeout', 'pyjwt', 'mock', 'ujson'],
};
const helm = newerServer('kubernetes-helm', '4.2.0');
export const HELM = { ...helm, program: path.join(helm.prefix, 'bin', 'helm') };
export const ACTIONLINT = newerServer('actionlint', '1.7.12');

/** Returns why a test must skip this server, or undefined if it is installed. */
export function whyMissing({ name, version, program }) {
  return fs.existsSync(program) ? undefined : `${name} ${version} is not installed (it needs micromamba)`;
}

export function ensureNewerServers(servers = [REDIS_8, VALKEY_9, HELM, ACTIONLINT]) {
  for (const server of servers) {
    if (whyMissing(server) === undefined) continue;
    const { name, version, prefix, beside = [] } = server;
    console.error(`holdfast: installing ${name} ${version} from conda-forge into ${prefix}`);
    const alone = server === REDIS_PY_7 ? ['--no-deps'] : [];
    const packages = [`${name}=${version}`, ...beside];
    const { error, stderr } = spawnSync(
      'micromamba',
      ['create', '--yes', '--quiet', ...alone, '--prefix', prefix, '--channel', 'conda-forge', ...packages],
      { encoding: 'utf8' },
    );
    if (whyMissing(server) !== undefined)
      console.error(
        `holdfast: could not install ${name}, so its tests are skipped: ${error?.message ?? stderr.trim()}`,
      );
  }
}
