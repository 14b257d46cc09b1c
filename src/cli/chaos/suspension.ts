// Suspends a node as a hypervisor suspends a virtual machine: its process stops, and so does its monotonic clock
// (src/cli/stopped-clocks.ts). Its wall clock goes on.
//
// A folder has a file for each process that was suspended, named by its id, with the sum of those times in milliseconds.
import type { ChildProcess } from 'node:child_process';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { MAIN } from '../../node/parent.ts';
import { createDirectory, writeFile } from '../../platform/create.ts';
import { removeWhole } from '../../platform/remove-whole.ts';
import { CLOCKS_VARIABLE, withPreload } from './stall.ts';

const PRELOAD = new URL('stopped-clocks.js', pathToFileURL(MAIN));

export class Suspensions {
  readonly #folder: string;
  /** Contents of the files, by their paths. */
  readonly #suspendedMs = new Map<string, number>();

  constructor(folder: string) {
    this.#folder = path.resolve(folder);
  }

  /** Returns `env` with the variables that a node needs at its start to be suspended later. */
  prepared(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
    return { ...withPreload(env, PRELOAD), [CLOCKS_VARIABLE]: this.#folder };
  }

  /** Keeps the node suspended until `meanwhile` has ended, which must take a tenth of a second or more. */
  async suspend(node: ChildProcess, meanwhile: () => Promise<unknown>): Promise<void> {
    const file = path.join(this.#folder, String(node.pid));
    createDirectory(this.#folder, { recursive: true });
    const fromMs = performance.now();
    node.kill('SIGSTOP');
    try {
      await meanwhile();
      const sumMs = (this.#suspendedMs.get(file) ?? 0) + performance.now() - fromMs;
      this.#suspendedMs.set(file, sumMs);
      writeFile(file, String(sumMs));
    } finally {
      node.kill('SIGCONT');
    }
  }

  /** Call after the nodes have ended. */
  close(): void {
    removeWhole(this.#folder);
  }
}
