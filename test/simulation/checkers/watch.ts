// Checks WATCH both ways against the model: no EXEC runs after a change of a watched key, and no nil comes without one.
//
// A WATCH takes effect at a position that the checker knows only within bounds: no earlier than anything answered
// before it was sent, and no later than the newest commit when its reply arrives. So an EXEC must not run after a
// change beyond the upper bound, and a nil needs a change beyond the lower one.
import { Violation } from '../trace.ts';
import type { Model } from './model.ts';

export interface WatchBounds {
  readonly keys: readonly string[];
  readonly low: number;
  readonly high: number;
}

/** Checks an EXEC that has run at `position` or later. The model must not have its commands yet. */
export function checkRun(model: Model, exec: string, watch: WatchBounds | undefined, position: number): void {
  const changed = watch?.keys.find((key) => model.hasChanged(key, watch.high, position));
  if (changed !== undefined)
    throw new Violation('WATCH', `${exec} ran at ${position}, but ${changed} has changed since ${watch!.high}`);
}

export function checkNil(model: Model, exec: string, watch: WatchBounds | undefined): void {
  if (watch?.keys.some((key) => model.hasChanged(key, watch.low, model.position)) === true) return;
  throw new Violation('WATCH', `${exec} got nil, but no key of ${JSON.stringify(watch)} has changed`);
}
