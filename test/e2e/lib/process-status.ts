// Reads a process's memory from procfs.
import fs from 'node:fs';
import { KiB } from '../../../src/base/limits.ts';

/** Returns a size from /proc/PID/status, such as VmHWM, the peak of resident memory. */
export function statusBytes(pid: number, field: string): number {
  const status = fs.readFileSync(`/proc/${pid}/status`, 'latin1');
  return Number(new RegExp(`^${field}:\\s+(\\d+) kB`, 'm').exec(status)![1]) * KiB;
}
