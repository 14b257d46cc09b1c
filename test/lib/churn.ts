// A second process that changes a directory, as a running node changes its log and its store.
import { startScript } from './child-script.ts';

const CHURN = `
  import fs from 'node:fs';
  const folder = process.argv[2] + '/churn';
  const pause = new Int32Array(new SharedArrayBuffer(4));
  for (;;) {
    fs.mkdirSync(folder + '/inner', { recursive: true });
    fs.writeFileSync(folder + '/inner/file.new', 'churn');
    fs.renameSync(folder + '/inner/file.new', folder + '/inner/file');
    fs.rmSync(folder, { recursive: true });
    fs.writeSync(1, '\\n');
    Atomics.wait(pause, 0, 0, 1);
  }
`;
const ROUNDS = 500;

/** Calls `check` again and again, while files and folders below `dir` are created, renamed and removed. */
export async function underChurn(dir: string, check: () => void): Promise<void> {
  const churn = startScript(CHURN, [dir]);
  const rounds = churn.lines(ROUNDS).then(() => true);
  const turn = (): Promise<boolean> => new Promise((resolve) => setImmediate(resolve, false));
  try {
    while (!(await Promise.race([rounds, turn()]))) check();
  } finally {
    await churn.kill('SIGKILL');
  }
}
