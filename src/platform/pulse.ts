// Counters by which a thread shows a watching one that it gets on: its event loop turns, or its blocking disk calls return.
// The watching thread can halt it by the same counters.

export const PULSE_MS = 250;
const CALL_NUMBERS = 2 ** 30;
const COUNT = 0;
const IS_HALTED = 1;
const OLDEST_CALL = 2;
const TURNS = 3;
const COUNTERS = 4;

/** Counters of this thread. A thread that is not watched keeps some that are not shared. */
let own: Int32Array = new Int32Array(COUNTERS);

/** Numbers of the disk calls that run beside this thread, oldest first. */
const calls = new Set<number>();
let lastCall = 0;

export const newPulse = (): Int32Array =>
  new Int32Array(new SharedArrayBuffer(COUNTERS * Int32Array.BYTES_PER_ELEMENT));

export const countOf = (counters: Int32Array): number => Atomics.load(counters, COUNT);

/** Returns a number that changes only while the thread's event loop turns. */
export const turnsOf = (counters: Int32Array): number => Atomics.load(counters, TURNS);

/** Returns the number of the oldest call that ran beside the thread at its last pulse; 0: none. */
export const oldestCallOf = (counters: Int32Array): number => Atomics.load(counters, OLDEST_CALL);

/** Notes a disk call that runs beside this thread. Returns the function to call at its end. */
export function beginCall(): () => void {
  const call = (lastCall = (lastCall % CALL_NUMBERS) + 1);
  calls.add(call);
  return () => void calls.delete(call);
}

/** Makes the thread stand still for good, from its next pulse on. */
export const halt = (counters: Int32Array): void => void Atomics.store(counters, IS_HALTED, 1);

/** Counts a blocking disk call that has returned. Needed where one turn of the event loop may make many. */
export function pulse(): void {
  own[COUNT]!++;
}

export function startPulse(counters: Int32Array, beforeHalt?: () => void): void {
  own = counters;
  setInterval(() => {
    const [oldest = 0] = calls;
    Atomics.store(counters, OLDEST_CALL, oldest);
    Atomics.add(counters, TURNS, 1);
    if (Atomics.load(counters, IS_HALTED) === 0) return pulse();
    beforeHalt?.();
    Atomics.wait(counters, IS_HALTED, 1);
  }, PULSE_MS).unref();
}
