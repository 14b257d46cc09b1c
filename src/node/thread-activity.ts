// Asks Linux what another thread of this process is doing. The engine thread is the first, so its id is the pid.
import * as fs from 'node:fs';
import path from 'node:path';
import { performance } from 'node:perf_hooks';
import type { EngineActivity } from '../base/interfaces/apply-marks.ts';

const NS_PER_MS = 1e6;
/** Share of the time from which the thread counts as computing. A script that reads a sound tier gets more than that. */
const COMPUTING_SHARE = 0.01;

/** Returns undefined if the system doesn't tell (macOS), or no descriptor is free. */
function readThread(threadId: number, name: string): string | undefined {
  try {
    return fs.readFileSync(`/proc/self/task/${threadId}/${name}`, 'latin1');
  } catch {
    return undefined;
  }
}

/** Returns 0, which is no thread's id, if the system doesn't tell. */
export function ownThreadId(): number {
  const link = '/proc/thread-self';
  return fs.existsSync(link) ? Number(path.basename(fs.readlinkSync(link))) : 0;
}

/** Returns a thread's processor time, or undefined if that is not known. */
export function threadCpuMs(threadId: number): number | undefined {
  const text = readThread(threadId, 'schedstat');
  return text === undefined ? undefined : parseInt(text, 10) / NS_PER_MS;
}

/** Returns a function that describes the time since its last call. If that is not known, the thread is computing. */
export function watchThreadActivity(threadId: number): () => EngineActivity {
  let last = { cpuMs: 0, atMs: 0 };
  return () => {
    const cpuMs = threadCpuMs(threadId);
    if (cpuMs === undefined) return 'computing';
    const before = last;
    last = { cpuMs, atMs: performance.now() };
    if (cpuMs - before.cpuMs >= COMPUTING_SHARE * (last.atMs - before.atMs)) return 'computing';
    // The state follows the thread's name, which is in parentheses and may contain some.
    const stat = readThread(threadId, 'stat');
    return stat === undefined || stat[stat.lastIndexOf(')') + 2] === 'R' ? 'starved' : 'blocked';
  };
}

/**
 * Returns a function for the engine thread, which gives the share of its busy time since the last call in which it had
 * a processor. In the rest it waited for one, or for a disk. Where the system doesn't tell a thread's processor time,
 * that of the whole process stands in.
 */
export function watchProcessorShare(): () => number {
  const read = (): { threadMs: number | undefined; processMs: number; busyMs: number } => {
    const { user, system } = process.cpuUsage();
    const busyMs = performance.eventLoopUtilization().active;
    return { threadMs: threadCpuMs(process.pid), processMs: (user + system) / 1000, busyMs };
  };
  let last = read();
  return () => {
    const [before, now] = [last, read()];
    last = now;
    const cpuMs =
      now.threadMs === undefined || before.threadMs === undefined
        ? now.processMs - before.processMs
        : now.threadMs - before.threadMs;
    const busyMs = now.busyMs - before.busyMs;
    return cpuMs < busyMs ? cpuMs / busyMs : 1;
  };
}
