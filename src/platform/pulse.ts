// Words by which a thread shows a watching one that it gets on: its event loop turns, or its blocking disk calls return.
// The watching thread can halt it by the same words.

export const PULSE_MS = 250;
const COUNT = 0;
const IS_HALTED = 1;
const WORDS = 2;

/** Words of this thread. A thread that is not watched keeps some that are not shared. */
let own: Int32Array = new Int32Array(WORDS);

export const newPulse = (): Int32Array => new Int32Array(new SharedArrayBuffer(WORDS * Int32Array.BYTES_PER_ELEMENT));

export const countOf = (words: Int32Array): number => Atomics.load(words, COUNT);

/** Makes the thread stand still for good, from its next pulse on. */
export const halt = (words: Int32Array): void => void Atomics.store(words, IS_HALTED, 1);

/** Counts a blocking disk call that has returned. Needed where one turn of the event loop may make many. */
export function pulse(): void {
  own[COUNT]!++;
}

export function startPulse(words: Int32Array, beforeHalt?: () => void): void {
  own = words;
  setInterval(() => {
    if (Atomics.load(words, IS_HALTED) === 0) return pulse();
    beforeHalt?.();
    Atomics.wait(words, IS_HALTED, 1);
  }, PULSE_MS).unref();
}
