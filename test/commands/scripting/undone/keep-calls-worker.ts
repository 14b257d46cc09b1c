// Thread of keep-calls.test.ts, which bundles this file and turns each call like `memory.keep(…)` into
// `memory.atCall(N).keep(…)`.
import { parentPort } from 'node:worker_threads';
import { Memory } from '../../../../src/store/memory/allocator.ts';
import { episodeOf } from './episodes.ts';
import { runOnMachines } from './machines.ts';

export interface Order {
  /** Number of the call that is left out; -1: none. */
  readonly disabled: number;
  readonly seed: number;
  readonly hasAllHistories: boolean;
}

export interface Outcome {
  readonly hasFault: boolean;
  /** Times that each call was reached while a pin or the journal watched. */
  readonly reached: ReadonlyArray<number | undefined>;
}

let disabled = -1;
let reached: number[] = [];

/** Returns a stand-in whose methods run while neither pins nor the journal watch. */
const unwatched = (memory: Memory): Memory =>
  new Proxy(memory, {
    get:
      (_, method: 'keep') =>
      (...args: Parameters<Memory['keep']>) => {
        const { keeper, journal } = memory;
        memory.keeper = memory.journal = undefined;
        const result: unknown = memory[method](...args); // at most 3: block and range
        Object.assign(memory, { keeper, journal });
        return result;
      },
  });

function atCall(this: Memory, call: number): Memory {
  if (this.keeper === undefined && this.journal === undefined) return this;
  reached[call] = (reached[call] ?? 0) + 1;
  return call === disabled ? unwatched(this) : this;
}

Object.assign(Memory.prototype, { atCall });
parentPort!.on('message', (order: Order) => {
  ({ disabled } = order);
  reached = [];
  const hasFault = runOnMachines(order.seed, episodeOf(order.seed), order) !== undefined;
  parentPort!.postMessage({ hasFault, reached } satisfies Outcome);
});
