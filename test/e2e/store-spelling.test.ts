// A store such as `~/backups` or `nas:/export/b`, which is a folder below the working directory, wherever it is named.
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { tempDir } from './lib/cluster.ts';
import { doctorSaysIn } from './lib/doctor.ts';
import { HoldfastProcess, runHoldfast } from './lib/node-process.ts';
import { freePort } from './lib/ports.ts';

const WARNING = 'the object store is a folder below the working directory';

function folder(): string {
  const dir = fs.realpathSync(tempDir());
  onTestFinished(() => removeWhole(dir));
  return dir;
}

function launch(cwd: string, args: readonly string[], variables = {}): HoldfastProcess {
  const run = new HoldfastProcess(args, { cwd, env: { ...process.env, ...variables } });
  onTestFinished(() => stop(run));
  return run;
}

async function stop(run: HoldfastProcess): Promise<void> {
  run.kill('SIGTERM');
  await run.exited;
}

const nodeArgs = async (): Promise<string[]> => ['--bind', '127.0.0.1', '--port', String(await freePort())];

test.for([
  ['start FILE', 'holdfast.conf:2: object-store'],
  ['serve FILE', 'holdfast.conf:2: object-store'],
  ['init FILE', 'holdfast.conf:2: object-store'],
  ['init FILE --join 127.0.0.1:1', 'holdfast.conf:2: object-store'],
  ['snapshotter FILE --cluster-id 0123456789abcdef', 'holdfast.conf:2: object-store'],
  ['snapshot list FILE', 'holdfast.conf:2: object-store'],
  ['start', 'HOLDFAST_OBJECT_STORE: object-store'],
  ['start --object-store nas:/export/b', 'command line: object-store'],
  ['local --nodes 1 --object-store nas:/export/b', 'command line: object-store'],
  ['snapshot verify --store ~/backups', 'command line: --store'],
  ['restore --store ~/backups --at -1m --dir new', 'command line: --store'],
  ['snapshot copy --store . --to nas:/export/b', 'command line: --to'],
] as const)('holdfast %s refuses a missing folder, and names the place', async ([line, place]) => {
  const cwd = folder();
  fs.writeFileSync(path.join(cwd, 'holdfast.conf'), 'snapshotter yes\nobject-store ~/backups\n');
  const args = line.replace('FILE', 'holdfast.conf').split(' ');
  if (args[0] === 'local') args.push('--dir', folder(), '--port', String(await freePort()));
  else if (/^(start|serve|snapshotter)\b/.test(line)) args.push(...(await nodeArgs()));
  const run = launch(cwd, args, line === 'start' ? { HOLDFAST_OBJECT_STORE: '~/backups' } : {});
  await run.says(/is the folder .*, which does not exist/);
  expect([(await run.exited).code, run.output]).toEqual([1, expect.stringContaining(place)]);
  expect(fs.readdirSync(cwd)).toEqual(['holdfast.conf']);
});

test('a node that has such a folder warns and starts, also while the folder is away', async () => {
  const cwd = folder();
  const store = path.join(cwd, '~/backups');
  const directives = [...(await nodeArgs()), '--dir', 'data', '--object-store', '~/backups'];
  const startsWithWarning = async (): Promise<void> => {
    const node = launch(cwd, ['start', ...directives]);
    await node.says(/snapshotter started/);
    expect(node.output.split(WARNING)).toHaveLength(2);
    await stop(node);
  };
  await doctorSaysIn(cwd, directives, /problem +object store.* which does not exist: only a shell expands ~/i);

  fs.mkdirSync(store, { recursive: true });
  await startsWithWarning();
  await doctorSaysIn(cwd, directives, /note +object store.* only a shell expands ~/i);
  const listing = await runHoldfast(['snapshot', 'list', ...directives], undefined, undefined, cwd);
  expect([listing.exit.code, listing.output]).toEqual([0, expect.stringMatching(/^warning: .* is the folder /m)]);

  fs.renameSync(store, path.join(cwd, 'away'));
  await startsWithWarning();
  expect(fs.existsSync(store)).toBe(false);
});

test("a witness starts with the other members' object-store, since it uses none", async () => {
  const cwd = folder();
  const ports = [await freePort(), await freePort(), await freePort()];
  const peers = ports.map((port, i) => `n${i + 1}=127.0.0.1:${port}`).join(',');
  const member = ['--node-id', 'n1', '--peers', peers, '--member-data', 'no', '--object-store', '~/backups'];
  await launch(cwd, ['start', ...(await nodeArgs()), ...member]).says(/wait/);
});
