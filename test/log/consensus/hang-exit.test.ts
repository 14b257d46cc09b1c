// The decision that a node which hangs in a disk call ends itself. sickness.test.ts has the leader's report.
import { expect, test } from 'vitest';
import { HANGING_PARTS, HangExit, type HangingPart, type Sign } from '../../../src/log/consensus/hang-exit.ts';

const TICK_MS = 500;
const HUNG = (): Sign => ({ progress: -1, isWaiting: true });

class Watch {
  readonly permits: (() => void)[] = [];
  readonly #exit = new HangExit({ limitMs: 30_000, tickMs: TICK_MS, ask: (permit) => this.permits.push(permit) });
  #ticks = 0;

  /** Lets time pass in which the other parts get on. Returns the first decision to end. */
  pass(ms: number, sign: (tick: number) => Sign, part: HangingPart = 'engine-thread'): HangingPart | undefined {
    for (let left = ms; left > 0; left -= TICK_MS) {
      const well = { progress: ++this.#ticks, isWaiting: false };
      const signs = {
        'log-sync': well,
        'consensus-thread': well,
        'engine-thread': well,
        'tier-call': well,
        [part]: sign(this.#ticks),
      };
      const hangs = this.#exit.tick(signs);
      if (hangs !== undefined) return hangs;
    }
    return undefined;
  }
}

test.each(HANGING_PARTS)('[hang-in-ticks] a node whose %s hangs asks after sixty ticks, and ends', (part) => {
  const watch = new Watch();
  watch.pass(30_000, HUNG, part);
  expect(watch.permits).toHaveLength(0);
  expect(watch.pass(TICK_MS, HUNG, part)).toBeUndefined();
  watch.permits[0]!();
  expect(watch.pass(TICK_MS, HUNG, part)).toBe(part);
});

test('[leader-permits] without a report the node stays, and asks every two seconds', () => {
  const watch = new Watch();
  expect(watch.pass(50_000, HUNG)).toBeUndefined();
  expect(watch.permits).toHaveLength(10);
});

test.each<[string, (tick: number) => Sign]>([
  ['calls of 25 seconds each', (tick) => ({ progress: Math.floor(tick / 50), isWaiting: true })],
  ['a long computation', () => ({ progress: 0, isWaiting: false })],
])('[one-call] ten minutes of %s are no hang', (_, sign) => {
  const watch = new Watch();
  expect(watch.pass(600_000, sign)).toBeUndefined();
  expect(watch.permits).toHaveLength(0);
});

test('[still-hung] a report counts only for the call that it was asked for', () => {
  const watch = new Watch();
  watch.pass(31_000, HUNG);
  watch.permits[0]!();
  expect(watch.pass(60_000, () => ({ progress: -2, isWaiting: true }))).toBeUndefined();
});
