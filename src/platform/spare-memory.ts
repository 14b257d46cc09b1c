// Helps a process that copies the data not to take the memory of a node on the same machine.
import fs from 'node:fs';
import os from 'node:os';
import { groupSpareBytes, keepingLast } from './control-group.ts';
import { machineBytes } from './machine-bytes.ts';

const inGroups = keepingLast(Infinity, groupSpareBytes);

/** Returns the memory that can be taken without swapping or exceeding the container's limit. */
export function spareBytes(): number {
  // Other systems count only unused pages as free, and keep few of them.
  if (process.platform !== 'linux') return machineBytes() / 2 - process.memoryUsage.rss();
  return Math.min(os.freemem(), inGroups());
}

/** Asks Linux to kill this process before others when memory runs out. */
export function dieFirstWithoutMemory(): void {
  try {
    fs.writeFileSync('/proc/self/oom_score_adj', '1000', { flag: 'r+' });
  } catch {
    // Other systems, and some sandboxes, have no such setting.
  }
}
