// Gives the objects of a store the modification times of a copy: new ones, in the opposite order. StatefulSet does so
// whenever it starts a stopped cluster, so that no test of a recovery can rest on those times.
// test/e2e/year/recoveries-in-place.test.ts runs the same tests with the times as they were written.
import fs from 'node:fs';
import { filesBelow, unlessGone } from '../../../src/platform/changing-files.ts';

export const storeTimes = { areKept: false };

export class StoreCopies {
  /** Time at which each file was written, and the time that it was given last. */
  readonly #known = new Map<string, { readonly writtenMs: number; readonly givenMs: number }>();

  renewTimes(store: string): void {
    if (storeTimes.areKept || fs.statSync(store, { throwIfNoEntry: false })?.isDirectory() !== true) return;
    const files = filesBelow(store).flatMap((file) => {
      // The snapshotter of a killed node may still be ending.
      const stats = fs.statSync(file, { throwIfNoEntry: false });
      if (stats === undefined) return [];
      const known = this.#known.get(file);
      return { file, writtenMs: known?.givenMs === stats.mtimeMs ? known.writtenMs : stats.mtimeMs };
    });
    const nowMs = Date.now();
    for (const [i, { file, writtenMs }] of files.sort((a, b) => a.writtenMs - b.writtenMs).entries()) {
      const time = new Date(nowMs - 2 * i);
      unlessGone(() => {
        fs.utimesSync(file, time, time);
        this.#known.set(file, { writtenMs, givenMs: fs.statSync(file).mtimeMs });
      });
    }
  }
}
