// Two ways to keep a view honest. It is refreshed all the time and tells when that fails, or it says when it was read.
import { pause } from './api.js';
import { h, put } from './dom.js';

/** Time after which an answer is overdue. With a poll's interval, it must stay below five seconds. */
export const LATE_MS = 2500;

/** Repeats a refresh while the tab is visible, and knows whether it is overdue. */
export class Poll {
  /** Start of the oldest refresh since the last one that succeeded. @type {number | undefined} */
  #sinceMs;
  #hasFailed = false;

  /** @param {number} everyMs @param {() => Promise<boolean>} refresh returns false if it failed */
  async run(everyMs, refresh) {
    for (;;) {
      if (!document.hidden) {
        this.#sinceMs ??= performance.now();
        this.#hasFailed = !(await refresh());
        if (!this.#hasFailed) this.#sinceMs = undefined;
      }
      await pause(everyMs);
    }
  }

  /** Time without an answer, in whole seconds and at least one; 0 while the view is current. */
  get overdueSeconds() {
    const ms = this.#sinceMs === undefined ? 0 : performance.now() - this.#sinceMs;
    return this.#hasFailed || ms > LATE_MS ? Math.max(1, Math.floor(ms / 1000)) : 0;
  }
}

/** Returns a label with the time at which a view was read, and a function that sets it to now. */
export function readAt() {
  const node = h('small.read-at');
  return { node, renew: () => void put(node, `as of ${new Date().toLocaleTimeString()}`) };
}

/**
 * Serves a view that is read only on request. `node` has the time of the last reading and a button for the next, and
 * `load` reads it.
 * @param {import('./app.js').App} app @param {() => Promise<unknown>} read
 */
export function refresher(app, read) {
  const time = readAt();
  const load = async () => {
    await read();
    time.renew();
  };
  return {
    load,
    node: h('div.actions', time.node, h('button.small', { onclick: () => app.attempt(load) }, 'Refresh')),
  };
}
