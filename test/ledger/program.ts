// A process of the ledger with its children, and its output in a file.
import { spawn, type ChildProcess } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import type { Command } from './libraries.ts';

export const PROGRAMS = path.join(import.meta.dirname, '../programs/ledger');
export const ENVIRONMENT = { ...process.env, PYTHONDONTWRITEBYTECODE: '1', PYTHONUNBUFFERED: '1' };

/**
 * Gives a program a process group of its own. `detached` would also give it a session, and Linux divides the cores
 * among sessions: twenty workers would then leave the nodes a twentieth.
 */
const IN_OWN_GROUP = ['-e', 'setpgrp; exec { $ARGV[0] } @ARGV or die "$ARGV[0]: $!\\n"'];

const running = new Set<Program>();
process.on('exit', () => {
  for (const program of running) void program.kill();
});

export class Program {
  readonly #child: ChildProcess;
  /** Resolves with the exit code, the signal, or the reason why the program could not start. */
  readonly ended: Promise<string>;
  end: string | undefined;

  constructor(command: Command, logFile: string, variables: Readonly<Record<string, string>> = {}) {
    const log = fs.openSync(logFile, 'a');
    const env = { ...ENVIRONMENT, ...variables };
    this.#child = spawn('perl', [...IN_OWN_GROUP, ...command], { cwd: PROGRAMS, env, stdio: ['pipe', log, log] });
    fs.closeSync(log);
    running.add(this);
    this.#child.stdin?.on('error', (error) => fs.appendFileSync(logFile, `writing to stdin: ${error.message}\n`));
    this.ended = new Promise<string>((resolve) => {
      this.#child.once('error', (error) => resolve(error.message));
      this.#child.once('exit', (code, signal) => resolve(signal ?? `code ${code}`));
    }).then((end) => {
      this.#killGroup();
      running.delete(this);
      return (this.end = end);
    });
  }

  write(text: string): void {
    this.#child.stdin?.write(text);
  }

  stop(): Promise<string> {
    this.#child.kill('SIGTERM');
    return this.ended;
  }

  kill(): Promise<string> {
    // The group does not exist in the first moment.
    if (this.#child.kill('SIGKILL')) this.#killGroup();
    return this.ended;
  }

  #killGroup(): void {
    if (this.#child.pid === undefined) return;
    try {
      process.kill(-this.#child.pid, 'SIGKILL');
    } catch (thrown) {
      if ((thrown as NodeJS.ErrnoException).code !== 'ESRCH') throw thrown;
    }
  }
}
