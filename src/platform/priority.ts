// Lowers the priority of a process that works beside a node.
import fs from 'node:fs';
import os from 'node:os';

/**
 * Lower priority than the nodes', since clients wait for them. If nodes use all CPUs, the snapshotter still gets a
 * quarter of one: the log is cut only behind a snapshot.
 */
const NICE = 5;

export function lowerPriority(): void {
  const nice = Math.max(NICE, os.getPriority());
  // On Linux, each thread has its own priority, and new ones inherit it.
  const threads = process.platform === 'linux' ? fs.readdirSync('/proc/self/task').map(Number) : [process.pid];
  for (const thread of threads) {
    try {
      os.setPriority(thread, nice);
    } catch {
      // The thread has ended meanwhile.
    }
  }
}
