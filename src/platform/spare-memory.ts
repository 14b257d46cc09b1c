// Helps a process that copies the data not to take the memory of a node on the same machine.
import fs from 'node:fs';
import os from 'node:os';
import { machineBytes } from './machine-bytes.ts';

/** Returns the memory that can be taken without swapping or exceeding the container's limit. */
export function spareBytes(): number {
  // Other systems count only unused pages as free, and keep few of them.
  if (process.platform !== 'linux') return machineBytes() / 2 - process.memoryUsage.rss();
  const limit = machineBytes();
  return limit < os.totalmem() ? Math.min(os.freemem(), limit - groupBytes()) : os.freemem();
}

/** Returns the memory of this control group, version 2 or 1, without the page cache, which the kernel gives back. */
function groupBytes(): number {
  const own = /^0::(.*)$/m.exec(textOf('/proc/self/cgroup'))?.[1] ?? '';
  for (const folder of [`/sys/fs/cgroup${own}`, '/sys/fs/cgroup', '/sys/fs/cgroup/memory']) {
    const bytes = /^(?:anon|total_rss) (\d+)$/m.exec(textOf(`${folder}/memory.stat`))?.[1];
    if (bytes !== undefined) return Number(bytes);
  }
  return process.memoryUsage.rss();
}

const textOf = (file: string): string => (fs.existsSync(file) ? fs.readFileSync(file, 'latin1') : '');

/** Asks Linux to kill this process before others when memory runs out. */
export function dieFirstWithoutMemory(): void {
  try {
    fs.writeFileSync('/proc/self/oom_score_adj', '1000', { flag: 'r+' });
  } catch {
    // Other systems, and some sandboxes, have no such setting.
  }
}
