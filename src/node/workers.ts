// Starts the worker threads of a node. All start here, so that all share the process's queue of look-ups and
// its counters of log lines.
import { Worker, type WorkerOptions } from 'node:worker_threads';
import { logThreadData } from '../platform/log-output.ts';
import { lookupThreadData } from '../platform/names/lookups.ts';

/** Finds the module of a thread. The build joins modules into files in the folders `cli` and `node`. */
const threadEntry = (name: string): URL =>
  new URL(`../node/${name}${import.meta.url.endsWith('.ts') ? '.ts' : '.js'}`, import.meta.url);

export function startThread(
  name: `${string}-thread`,
  data: object,
  { transferList = [], ...options }: Pick<WorkerOptions, 'transferList' | 'resourceLimits'> = {},
): Worker {
  const lookups = lookupThreadData();
  return new Worker(threadEntry(name), {
    ...options,
    workerData: { ...data, ...lookups, ...logThreadData() },
    transferList: [...transferList, lookups.lookupPort],
  });
}
