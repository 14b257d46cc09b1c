// Limit of open files and sockets of this process, and the errors at that limit.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { helperEnvironment } from './helper-environment.ts';

/** Returns the soft limit, which Node.js has raised to the hard one. Infinity if it is unlimited or unknown. */
export function openFilesMax(): number {
  const text = softLimitText();
  return /^\d+$/.test(text) ? Number(text) : Infinity;
}

function softLimitText(): string {
  try {
    return /^Max open files +(\S+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1] ?? '';
  } catch {
    // Systems other than Linux: a shell inherits this process's limits.
  }
  try {
    return execFileSync('/bin/sh', ['-c', 'ulimit -n'], {
      encoding: 'utf8',
      env: helperEnvironment(),
      stdio: ['ignore', 'pipe', 'ignore'],
    }).trim();
  } catch {
    return '';
  }
}

/** Returns true if the process or system has no free descriptor, which may soon change. */
export function isOutOfDescriptors(thrown: unknown): boolean {
  const code = thrown instanceof Error ? (thrown as NodeJS.ErrnoException).code : undefined;
  return code === 'EMFILE' || code === 'ENFILE';
}
