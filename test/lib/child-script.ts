// Runs a script over the real sources in a process of its own, for tests that need a second process or one to kill.
import { spawn } from 'node:child_process';
import { nativeUrl, stripTypes } from './native-sources.ts';

export interface ChildScript {
  readonly pid: number;
  /** Resolves once that many lines of stdout came; rejects if the process ends first. */
  lines(count: number): Promise<void>;
  wholeLines(): string[];
  kill(signal: NodeJS.Signals): Promise<void>;
  exited(): Promise<{ code: number | null; stderr: string }>;
}

/** `source` imports './src/….ts' as if it stood in the repository's root. `openFilesMax`: as `ulimit -n` sets it. */
export function startScript(source: string, args: readonly string[], openFilesMax?: number): ChildScript {
  const code = stripTypes(
    'script.ts',
    source.replaceAll(/(?<=from )'\.\/(src\/[^']+)'/g, (_, file: string) => JSON.stringify(nativeUrl(file))),
  );
  const limited = openFilesMax === undefined ? [] : ['/bin/sh', '-c', `ulimit -n ${openFilesMax} && exec "$0" "$@"`];
  const [command = '', ...rest] = [...limited, process.execPath, '--input-type=module', '-e', code, 'script', ...args];
  const child = spawn(command, rest, { stdio: ['ignore', 'pipe', 'pipe'] });
  let stdout = '';
  let stderr = '';
  let ended = false;
  const wake: (() => void)[] = [];
  const changed = (): void => wake.splice(0).forEach((f) => f());
  child.stdout.on('data', (data: Buffer) => {
    stdout += data.toString();
    changed();
  });
  child.stderr.on('data', (data: Buffer) => {
    stderr += data.toString();
  });
  child.on('close', () => {
    ended = true;
    changed();
  });
  const wholeLines = (): string[] => stdout.split('\n').slice(0, -1);
  const until = async (condition: () => boolean): Promise<void> => {
    while (!condition()) {
      if (ended) throw new Error(`the script ended early, code ${child.exitCode}: ${stderr}`);
      await new Promise<void>((resolve) => wake.push(resolve));
    }
  };
  const end = async (): Promise<void> => {
    while (!ended) await new Promise<void>((resolve) => wake.push(resolve));
  };
  return {
    pid: child.pid ?? 0,
    lines: (count) => until(() => wholeLines().length >= count),
    wholeLines,
    kill: async (signal) => {
      child.kill(signal);
      await end();
    },
    exited: async () => {
      await end();
      return { code: child.exitCode, stderr };
    },
  };
}
