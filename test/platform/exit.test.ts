import { execFileSync, spawnSync } from 'node:child_process';
import path from 'node:path';
import { expect, test } from 'vitest';
import { importInWorker } from '../lib/native-sources.ts';
import { tempDir } from '../lib/temp-dir.ts';

test('a process exits with its code, after its exit handlers, while a call to a file hangs', () => {
  const pipe = path.join(tempDir(), 'pipe');
  execFileSync('mkfifo', [pipe]);
  const program = `
    const { exitDespiteHungCalls } = await ${importInWorker('src/platform/exit.ts')};
    const fs = await import('node:fs');
    process.on('exit', () => fs.writeSync(1, 'flushed'));
    void fs.promises.open(process.argv[1]);
    exitDespiteHungCalls(3);`;
  const options = { encoding: 'utf8', timeout: 30_000, killSignal: 'SIGKILL' } as const;
  const ended = spawnSync(process.execPath, ['--input-type=module', '-e', program, pipe], options);
  expect(ended).toMatchObject({ status: 3, stdout: 'flushed', stderr: '' });
});
