// Reads the facts of this process for INFO, the metrics and the console.
import os from 'node:os';
import { performance } from 'node:perf_hooks';
import { droppedLogLines } from '../platform/log-output.ts';
import { residentBytes } from '../platform/resident-bytes.ts';
import type { ProcessFacts } from '../server/info/process-facts.ts';

/** Time for which a reading serves. It opens files of /proc, and thousands of clients may send INFO in a second. */
const READING_MS = 5;

export function processFactsReader(): () => ProcessFacts {
  const lasting = {
    pid: process.pid,
    os: `${os.type()} ${os.release()} ${os.machine()}`,
    executable: process.execPath,
    nodeVersion: process.version,
  };
  let last: { readonly facts: ProcessFacts; readonly atMs: number } | undefined;
  return () => {
    const atMs = performance.now();
    if (last !== undefined && atMs - last.atMs < READING_MS) return last.facts;
    const cpu = process.cpuUsage();
    const facts = {
      ...lasting,
      rssBytes: residentBytes(),
      systemBytes: os.totalmem(),
      userCpuSeconds: cpu.user / 1e6,
      systemCpuSeconds: cpu.system / 1e6,
      busySeconds: performance.eventLoopUtilization().active / 1000,
      droppedLogLines: droppedLogLines(),
    };
    last = { facts, atMs };
    return facts;
  };
}
