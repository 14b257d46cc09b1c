// Takes the time for which a node was suspended off its monotonic clock, as a hypervisor may. `holdfast chaos` preloads
// this module into every thread of its nodes (chaos/suspension.ts). A node that is started in any other way does not
// load it, and pays nothing.
//
// The clock of libuv runs on, so plain timers fire when the node wakes. Those of NodeClock look at this clock, and wait.
import fs from 'node:fs';
import path from 'node:path';
import { performance } from 'node:perf_hooks';
import { CLOCKS_VARIABLE } from './chaos/stall.ts';

/** Time after which the file is read again. Suspensions are longer, so a thread that wakes reads it first. */
const READ_EVERY_MS = 50;

const { existsSync, readFileSync } = fs;
const file = path.join(process.env[CLOCKS_VARIABLE]!, String(process.pid));
const realNow = performance.now.bind(performance);
const realNanoseconds = process.hrtime.bigint.bind(process.hrtime);
let readAtMs = -Infinity;
let suspendedMs = 0;
let lastMs = -Infinity;

/** Never goes back, though a thread may run for a moment after the signal that stops it. */
function stoppedNow(realMs: number): number {
  if (realMs - readAtMs >= READ_EVERY_MS) {
    readAtMs = realMs;
    if (existsSync(file)) suspendedMs = Number(readFileSync(file, 'latin1'));
  }
  return (lastMs = Math.max(lastMs, realMs - suspendedMs));
}

function bigint(): bigint {
  const realMs = realNow();
  return realNanoseconds() - BigInt(Math.round(1e6 * (realMs - stoppedNow(realMs))));
}

function hrtime([seconds, nanoseconds]: [number, number] = [0, 0]): [number, number] {
  const passed = bigint() - BigInt(seconds) * 1_000_000_000n - BigInt(nanoseconds);
  return [Number(passed / 1_000_000_000n), Number(passed % 1_000_000_000n)];
}

performance.now = () => stoppedNow(realNow());
process.hrtime = Object.assign(hrtime, { bigint });
