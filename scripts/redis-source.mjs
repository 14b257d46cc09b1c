// Fetches Redis's test suite from the source package in Debian experimental. apt gets a list of sources and a state
// folder of its own, so this needs no root and changes nothing on the machine.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';

export const SUITE_VERSION = '8.6.3';
const SHA_256 = '58d0d1eb49a1ea6c2179659707fec171b1e2e2b8d5157ed2ec59d1d66ad5a654';
const ARCHIVE = `redis_${SUITE_VERSION}.orig.tar.gz`;
const CACHE = path.join(os.homedir(), '.cache', 'holdfast');
const KEYRING = '/usr/share/keyrings/debian-archive-keyring.gpg';

/**
 * Downloads the source package into an empty folder, from the mirror that the machine's apt uses.
 * @param {string} dir
 */
function download(dir) {
  /** @param {string[]} words */
  const apt = (words) => execFileSync('apt-get', words, { cwd: dir, encoding: 'utf8', stdio: 'pipe' });
  const [mirror = ''] = apt(['indextargets', '--format', '$(REPO_URI)', 'Label: Debian']).split('\n');
  if (mirror === '') throw new Error('apt knows no mirror of Debian; it may need apt-get update');
  fs.mkdirSync(path.join(dir, 'lists/partial'), { recursive: true });
  fs.writeFileSync(path.join(dir, 'sources.list'), `deb-src [signed-by=${KEYRING}] ${mirror} experimental main\n`);
  // The machine's hooks would clean or refresh its own caches.
  fs.writeFileSync(
    path.join(dir, 'apt.conf'),
    `Dir::Etc::SourceList "${dir}/sources.list";
Dir::Etc::SourceParts "/dev/null";
Dir::State::Lists "${dir}/lists";
Dir::Cache "${dir}";
#clear APT::Update;
`,
  );
  apt(['-c', 'apt.conf', 'update', '--error-on=any']);
  apt(['-c', 'apt.conf', 'source', '--download-only', '--only-source', 'redis']);
  if (!fs.existsSync(path.join(dir, ARCHIVE))) throw new Error('Debian experimental has another version now');
}

/** @param {string} archive */
function verify(archive) {
  const found = createHash('sha256').update(fs.readFileSync(archive)).digest('hex');
  if (found !== SHA_256) throw new Error(`${archive} has the SHA-256 ${found}, not ${SHA_256}`);
}

/** Returns the archive's path in the cache, and downloads it first if it is not there. */
function cachedArchive() {
  const archive = path.join(CACHE, ARCHIVE);
  if (fs.existsSync(archive)) return archive;
  fs.mkdirSync(CACHE, { recursive: true });
  const dir = fs.mkdtempSync(path.join(CACHE, 'apt-'));
  try {
    download(dir);
    verify(path.join(dir, ARCHIVE));
    fs.renameSync(path.join(dir, ARCHIVE), archive);
    return archive;
  } catch (cause) {
    throw new Error(`cannot get Debian's ${ARCHIVE}; put a copy into ${CACHE}. ${String(cause)}`, { cause });
  } finally {
    fs.rmSync(dir, { recursive: true });
  }
}

/**
 * Unpacks the suite as the folder `tests` in `dir`.
 * @param {string} dir
 */
export function unpackSuite(dir) {
  const archive = cachedArchive();
  verify(archive);
  execFileSync('tar', ['-xzf', archive, '-C', dir, '--strip-components=1', `redis-${SUITE_VERSION}/tests`]);
}
