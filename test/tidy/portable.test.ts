// Keeps the tests passing on other people's machines: a test that uses more than Node.js and POSIX must say so.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterEach, describe, expect, test, type TestContext, vi } from 'vitest';
import { has, type Need, needs } from '../lib/needs.ts';
import { tempDir } from '../lib/temp-dir.ts';
import { chooseTempRoot, FREE_BYTES_MIN } from '../lib/temp-root.ts';
import { typeScriptFiles } from '../lib/tiers.ts';

const ROOT = path.join(import.meta.dirname, '../..');

/** Code that shows a need, also by calling a helper that has it. */
const SIGNS: Readonly<Partial<Record<Need, RegExp>>> = {
  procfs: /['"`]\/proc\b|\brssKb\(|\bMeasuredServer\b/,
  O_DIRECT: /\bO_DIRECT\b|\bDirectWriter\b|\balignedFor\b/,
  'loopback range': /\b127\.0\.0\.[2-9]\b|\bSECOND_HOST\b/,
  flock: /['"`]flock[ '"`]/,
  prlimit: /['"`]prlimit[ '"`]/,
  ss: /\(\s*'ss',/,
};

/** Files that show a need, and rightly do not ask for it. */
const EXEMPT: Readonly<Record<string, readonly string[]>> = {
  'names /dev/shm': ['test/lib/temp-root.ts'],
  'reads process.platform': ['test/lib/needs.ts'],
  // The tests that call these helpers ask for it, and the test of the second copy mocks the files.
  'needs procfs': [
    'test/cli/second-copy.test.ts',
    'test/e2e/lib/measured-server.ts',
    'test/e2e/lib/node-process.ts',
    'test/e2e/lib/process-status.ts',
    'test/lib/needs.ts',
  ],
  'needs O_DIRECT': ['test/e2e/lib/as-macos.ts', 'test/lib/needs.ts', 'test/lib/temp-root.ts'],
  'needs flock': ['test/lib/needs.ts'],
  'needs prlimit': ['test/lib/needs.ts'],
  // No socket is opened.
  'needs loopback range': ['test/platform/names/known-addresses.test.ts'],
};

function faultsOf(text: string): string[] {
  const code = text.replaceAll(/^ *(\/\/|\/?\*).*/gm, '');
  const asked = code.match(/\b(needs\(context,|has\()[^)]*\)/g)?.join() ?? '';
  return [
    ...(code.includes('/dev/shm') ? ['names /dev/shm'] : []),
    // `runIf` and `skipIf` give no reason.
    ...(/\b(process|os)\.platform\b/.test(code) ? ['reads process.platform'] : []),
    ...Object.entries(SIGNS)
      .filter(([need, sign]) => sign.test(code) && !asked.includes(`'${need}'`))
      .map(([need]) => `needs ${need}`),
  ];
}

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

test('tests take directories from tempDir, and ask test/lib/needs.ts for what only some machines have', () => {
  const found = typeScriptFiles()
    .filter((file) => path.join(ROOT, file) !== import.meta.filename)
    .flatMap((file) => faultsOf(fs.readFileSync(path.join(ROOT, file), 'utf8')).map((fault) => `${file} ${fault}`));
  const exempt = Object.entries(EXEMPT).flatMap(([fault, files]) => files.map((file) => `${file} ${fault}`));
  expect(found.sort()).toEqual(exempt.sort());
});

test.each([
  ["mkdtempSync('/dev/shm/x-');", ['names /dev/shm']],
  ["test.runIf(process.platform === 'linux')", ['reads process.platform']],
  ["spawnSync('flock', [dir]);", ['needs flock']],
  ["needs(context, 'perl'); execSync(`flock ${dir} true`);", ['needs flock']],
  ["needs(context, 'perl', 'flock'); spawnSync('flock', [dir]);", []],
  ['readFileSync(`/proc/${pid}/status`);', ['needs procfs']],
  ["if (has('procfs')) node.rssKb();", []],
  ['// A comment may name /dev/shm and O_DIRECT.', []],
])('the code %s has the faults %j', (code, faults) => {
  expect(faultsOf(code)).toEqual(faults);
});

test('a missing program skips the test, and is named', () => {
  const dir = tempDir();
  fs.writeFileSync(path.join(dir, 'perl'), '');
  vi.stubEnv('PATH', dir);
  const skip = vi.fn();
  needs({ skip: skip as unknown as TestContext['skip'] }, 'perl', 'flock');
  expect(skip.mock.calls).toEqual([['flock is not installed']]);
  expect([has('perl'), has('flock')]).toEqual([true, false]);
});

describe('the directory in memory', () => {
  const onDisk = fs.realpathSync(os.tmpdir());
  const refusal = (code: string): Error => Object.assign(new Error(code), { code });

  function withFree(bytes: number): string {
    const dir = tempDir();
    vi.spyOn(fs, 'statfsSync').mockReturnValue({ ...fs.statfsSync(dir), bsize: 1, bavail: bytes });
    return dir;
  }

  test('is used if it can do everything, and keeps no trace of the probes', (context) => {
    needs(context, 'O_DIRECT', 'executable files');
    const dir = withFree(FREE_BYTES_MIN);
    expect([chooseTempRoot(dir), fs.readdirSync(dir)]).toEqual([dir, []]);
  });

  test('is not used if it is missing or small', () => {
    expect(chooseTempRoot(path.join(tempDir(), 'none'))).toBe(onDisk);
    expect(chooseTempRoot(withFree(FREE_BYTES_MIN - 1))).toBe(onDisk);
  });

  test('is not used without O_DIRECT', () => {
    const dir = withFree(FREE_BYTES_MIN);
    const { openSync } = fs;
    vi.spyOn(fs, 'openSync').mockImplementation((file, flags, mode) => {
      if (typeof flags === 'number' && flags & fs.constants.O_DIRECT) throw refusal('EINVAL');
      return openSync(file, flags, mode);
    });
    expect(chooseTempRoot(dir)).toBe(onDisk);
  });

  test('is not used if it runs no programs', () => {
    const dir = withFree(FREE_BYTES_MIN);
    vi.spyOn(fs, 'accessSync').mockImplementation(() => {
      throw refusal('EACCES');
    });
    expect(chooseTempRoot(dir)).toBe(onDisk);
  });
});
