// Asks Linux what the engine thread, the first of the process, is doing. Runs on the consensus thread.
import * as fs from 'node:fs';
import { performance } from 'node:perf_hooks';
import type { EngineActivity } from '../base/interfaces/apply-marks.ts';

const THREAD = `/proc/self/task/${process.pid}`;
const NS_PER_MS = 1e6;
/** Share of the time from which the thread counts as computing. A script that reads a sound tier gets more than that. */
const COMPUTING_SHARE = 0.01;

/** Returns undefined if the system doesn't tell (macOS), or no descriptor is free. */
function readThread(name: string): string | undefined {
  try {
    return fs.readFileSync(`${THREAD}/${name}`, 'latin1');
  } catch {
    return undefined;
  }
}

/** Returns the engine thread's processor time, or undefined if that is not known. */
export function engineCpuMs(): number | undefined {
  const text = readThread('schedstat');
  return text === undefined ? undefined : parseInt(text, 10) / NS_PER_MS;
}

/** Returns a function that describes the time since its last call. If that is not known, the engine is computing. */
export function watchEngineActivity(): () => EngineActivity {
  let last = { cpuMs: 0, atMs: 0 };
  return () => {
    const cpuMs = engineCpuMs();
    if (cpuMs === undefined) return 'computing';
    const before = last;
    last = { cpuMs, atMs: performance.now() };
    if (cpuMs - before.cpuMs >= COMPUTING_SHARE * (last.atMs - before.atMs)) return 'computing';
    // The state follows the thread's name, which is in parentheses and may contain some.
    const stat = readThread('stat');
    return stat === undefined || stat[stat.lastIndexOf(')') + 2] === 'R' ? 'starved' : 'blocked';
  };
}
