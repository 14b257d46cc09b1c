// Runs a full garbage collection on demand. Nothing else frees a WebAssembly memory, and an idle thread has none for hours.
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

let collect: (() => void) | undefined;

/** Stops this thread for some tens of milliseconds. */
export function collectGarbage(): void {
  if (collect === undefined) {
    // Only contexts that are made after the flag is set have the function.
    setFlagsFromString('--expose-gc');
    collect = runInNewContext('gc') as () => void;
  }
  collect();
}
