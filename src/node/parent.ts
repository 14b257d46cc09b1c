// Connects a node with the process that started it: `holdfast local`, or a program with an embedded cluster
// (src/cli/embedded). Node's IPC channel closes when either ends for any reason, so a node never outlives its parent.
import { fileURLToPath } from 'node:url';
import type { DataDirInit } from '../log/disk/data-dir.ts';
import { removeWhole } from '../platform/remove-whole.ts';

/**
 * Program that runs a node, its snapshotter and every other command. Stands in the folder beside this module's, in the
 * bundle too.
 */
export const MAIN = fileURLToPath(new URL('../cli/main.js', import.meta.url));
/** Environment variable with the node's `Upbringing` as JSON. */
export const PARENT_VARIABLE = 'HOLDFAST_PARENT';

export interface Upbringing {
  /** Contents of a data directory to make first. */
  readonly create?: DataDirInit;
  /** Folder of a temporary cluster, which the node removes if the parent has ended without doing so. */
  readonly temporary?: string;
  /** True if the node starts a snapshotter for its stop. The cluster's only one runs beside a node that may stop first. */
  readonly archivesAtStop?: boolean;
}

/** Only message: the node answers linearizable reads. */
export const READY = 'ready';

/** Returns undefined without a parent. Otherwise this process ends when its parent does. */
export function watchParent(): Upbringing | undefined {
  const text = process.env[PARENT_VARIABLE];
  if (text === undefined || process.send === undefined) return undefined;
  const upbringing = JSON.parse(text) as Upbringing;
  const orphaned = (): void => {
    if (upbringing.temporary === undefined) {
      // SIGTERM stops the node cleanly, or ends a process that has not started one yet.
      process.kill(process.pid, 'SIGTERM');
      return;
    }
    removeWhole(upbringing.temporary);
    process.exit(0);
  };
  process.once('disconnect', orphaned);
  // The parent may have ended before this line.
  if (!process.connected) orphaned();
  return upbringing;
}

export function notifyReady(): void {
  if (process.env[PARENT_VARIABLE] !== undefined) process.send?.(READY);
}
