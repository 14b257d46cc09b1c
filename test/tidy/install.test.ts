// Commands that start together in a checkout without node_modules, with a stand-in for npm that notes each call.
import { execFile, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { needs } from '../lib/needs.ts';
import { tempDir } from '../lib/temp-dir.ts';

const ROOT = path.join(import.meta.dirname, '../..');
const COMMANDS = 4;

/** Like npm, it writes its record before it has finished. It ends only once every command has started. */
const NPM = `#!/bin/sh
echo ci >> calls
mkdir -p node_modules && touch node_modules/.package-lock.json
[ -e refuse ] && exit 7
if [ -e interrupt ]; then
  rm interrupt && kill -INT $PPID
  until [ "$(wc -l < started)" -ge 2 ]; do sleep 0.05; done
  kill -0 $PPID && echo undone >> calls
  exit 1
fi
until [ "$(wc -l < started)" -ge "$COMMANDS" ]; do sleep 0.05; done
touch node_modules/complete
`;

const COMMAND = `
  import fs from 'node:fs';
  import { install } from './scripts/prepare.mjs';
  fs.appendFileSync('started', '\\n');
  install();
  console.log(fs.existsSync('node_modules/complete'));`;

beforeEach((context) => needs(context, 'executable files'));

function newCheckout() {
  const dir = tempDir();
  for (const name of ['scripts', 'package.json', 'package-lock.json'])
    fs.cpSync(path.join(ROOT, name), path.join(dir, name), { recursive: true });
  fs.writeFileSync(path.join(dir, 'npm'), NPM, { mode: 0o755 });
  const start = (count: number) => {
    const env = { ...process.env, PATH: `${dir}:${process.env['PATH']}`, COMMANDS: String(count) };
    const one = () => promisify(execFile)(process.execPath, ['--input-type=module', '-e', COMMAND], { cwd: dir, env });
    return Promise.all(Array.from({ length: count }, async () => (await one()).stdout.trim()));
  };
  const locks = () => fs.readdirSync(dir).filter((name) => name.startsWith('.install.lock'));
  return { dir, start, locks, calls: () => fs.readFileSync(path.join(dir, 'calls'), 'utf8') };
}

test.each([
  ['in a new checkout', false],
  ['after an installation was killed', true],
])('the first command installs and the others wait for its end, %s', async (_, wasKilled) => {
  const { dir, start, locks, calls } = newCheckout();
  if (wasKilled) {
    fs.mkdirSync(path.join(dir, 'node_modules'));
    fs.writeFileSync(path.join(dir, 'node_modules/.package-lock.json'), '');
    fs.symlinkSync(String(spawnSync('true').pid), path.join(dir, '.install.lock'));
  }
  expect(await start(COMMANDS)).toEqual(Array(COMMANDS).fill('true'));
  expect(calls()).toBe('ci\n');
  expect(locks()).toEqual([]);
});

test('an installation that fails gives its exit code, leaves no lock, and is repeated', async () => {
  const { dir, start, locks } = newCheckout();
  fs.writeFileSync(path.join(dir, 'refuse'), '');
  await expect(start(1)).rejects.toMatchObject({ code: 7 });
  expect(locks()).toEqual([]);
  fs.rmSync(path.join(dir, 'refuse'));
  expect(await start(1)).toEqual(['true']);
});

test('work is done if its holder takes it back and leaves during the question whether it is needed', async () => {
  const { exclusively } = (await import(path.join(ROOT, 'scripts/lock.mjs'))) as {
    exclusively: (file: string, isNeeded: () => boolean, work: () => void) => void;
  };
  const lock = path.join(tempDir(), 'lock');
  fs.symlinkSync(String(process.ppid), lock);
  const wait = vi.spyOn(Atomics, 'wait').mockImplementation(() => (fs.rmSync(lock), 'ok'));
  onTestFinished(() => wait.mockRestore());
  const isNeeded = (): boolean => {
    const isHalfDone = fs.readlinkSync(lock) === String(process.ppid);
    if (isHalfDone) fs.rmSync(lock);
    return !isHalfDone;
  };
  let runs = 0;
  exclusively(lock, isNeeded, () => void runs++);
  expect(runs).toBe(1);
});

test('after Ctrl-C the lock is held until npm has undone its work', async () => {
  const { dir, start, calls } = newCheckout();
  fs.writeFileSync(path.join(dir, 'interrupt'), '');
  const interrupted = start(1).catch((thrown: unknown) => thrown);
  await expect.poll(() => fs.existsSync(path.join(dir, 'interrupt'))).toBe(false);
  expect(await start(1)).toEqual(['true']);
  expect(await interrupted).toMatchObject({ code: 1 });
  expect(calls()).toBe('ci\nundone\nci\n');
});
