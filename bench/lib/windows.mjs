// Measures a continuous load in windows: the clients' latency and the server's longest stalls while something else
// happens. Also provides a process that only burns CPU, as a control.
import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { Histogram } from './histogram.mjs';
import { fixed } from './results.mjs';

/** Stall fields, of which a window keeps the maximum. */
const STALLS = {
  engineMs: 'engineStallMsMax',
  engineOwnMs: 'engineOwnMsMax',
  consensusMs: 'consensusStallMsMax',
  consensusOwnMs: 'consensusOwnMsMax',
  machineMs: 'machineMsMax',
};

/** Measures one window of the load, with the server's longest stalls in it. */
export async function windowOf(server, load, run) {
  await server.resetStalls?.();
  const { window, result } = await load.during(run);
  return { window, result, stalls: await server.stalls?.() };
}

/**
 * Burns `cores` of CPU in slices of `sliceMs`, at priority `nice`, and resolves to the CPU seconds that it got. The
 * process's memory grows at a constant rate to `bytes`, all of it in use. `cpus` is a list for taskset.
 */
export function burn(cores, seconds, { nice = 0, sliceMs = 5, bytes = 0, cpus = '' }) {
  const options = JSON.stringify({ cores, seconds, nice, sliceMs, bytes });
  const burner = [process.execPath, fileURLToPath(new URL('./burn.mjs', import.meta.url)), options];
  const [command, ...args] = cpus === '' ? burner : ['taskset', '--cpu-list', cpus, ...burner];
  const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  let text = '';
  child.stdout.on('data', (data) => (text += data));
  return new Promise((resolve, reject) =>
    child
      .once('error', reject)
      .once('close', (code) =>
        code === 0 ? resolve(Number(text)) : reject(new Error(`the burner ended with ${code}`)),
      ),
  );
}

/** Sums the windows of a kind, over all rounds. */
export class Windows {
  #kinds = new Map();

  /** Adds a window. `cores` is the CPU that a process next to the server used during it. */
  add(kind, { window, result, stalls = {} }, cores) {
    let sum = this.#kinds.get(kind);
    if (sum === undefined)
      this.#kinds.set(
        kind,
        (sum = { waits: new Histogram(), late: new Histogram(), seconds: 0, cpuSeconds: undefined, longest: {} }),
      );
    sum.waits.add(window.waits);
    sum.late.add(window.late);
    sum.seconds += window.seconds;
    if (cores !== undefined) sum.cpuSeconds = (sum.cpuSeconds ?? 0) + cores * window.seconds;
    const note = (field, ms) => {
      if (ms !== undefined) sum.longest[field] = Math.max(sum.longest[field] ?? 0, ms);
    };
    for (const [name, field] of Object.entries(STALLS)) note(field, stalls[name]);
    note('forkMsMax', result?.forkMs);
  }

  rows(server, order) {
    return order
      .filter((kind) => this.#kinds.has(kind))
      .map((kind) => {
        const { waits, late, seconds, cpuSeconds, longest } = this.#kinds.get(kind);
        return {
          server,
          window: kind,
          seconds,
          requests: waits.count,
          ...waits.summary(),
          lateP999: late.percentile(0.999),
          ...(cpuSeconds === undefined ? {} : { coresBeside: cpuSeconds / seconds }),
          ...longest,
        };
      });
  }
}

const COLUMNS = {
  seconds: (row) => fixed(row.seconds, 1),
  p50: (row) => fixed(row.p50),
  p99: (row) => fixed(row.p99),
  'p99.9': (row) => fixed(row.p999),
  max: (row) => fixed(row.max, 1),
  'engine stall': (row) => fixed(row.engineStallMsMax, 1),
  own: (row) => fixed(row.engineOwnMsMax, 1),
  'consensus stall': (row) => fixed(row.consensusStallMsMax, 1),
  'own ': (row) => fixed(row.consensusOwnMsMax, 1),
  machine: (row) => fixed(row.machineMsMax, 1),
  fork: (row) => fixed(row.forkMsMax, 1),
  'cores beside': (row) => fixed(row.coresBeside),
  'sent late p99.9': (row) => fixed(row.lateP999),
};

/** Returns the header and rows for `printTable`. Columns that no row has are left out. */
export function windowTable(rows) {
  const names = Object.keys(COLUMNS).filter((name) => rows.some((row) => COLUMNS[name](row) !== undefined));
  return [
    ['server', 'window', ...names.map((name) => name.trim())],
    rows.map((row) => [row.server, row.window, ...names.map((name) => COLUMNS[name](row))]),
  ];
}
