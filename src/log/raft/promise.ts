// Promise behind the lease: the time for which a follower gives no vote after it has heard its leader. Members may have
// different timeouts, and a restart may change them, so each answer to a round names its promise, and the disk keeps it.
//
// What must hold:
// - [promise-stored-first] An answer promises no more than the disk has.
// - The stored promise is shortened only after all longer ones have run out (RaftCore.reviewPromise).
// - A lost directory's promise needs no heir. Its successor votes only after a committed entry has readmitted it, and a
//   leader that has this entry counts no answer of the lost one.
import { assert } from '../../base/assert.ts';
import { isCount } from '../../base/checks.ts';
import type { RaftConfig } from './types.ts';

export class VotePromise {
  /** Promise that this node's own timeout keeps. It is a tick shorter, since the first tick may come at once. */
  readonly ownMs: number;
  /** Ticks after the start in which a promise from before the start may still hold. */
  readonly earlierTicks: number;
  /** New value for the disk, until a Ready takes it. */
  toHand: number | undefined;
  /** Least value that the disk may have, whether or not the write under way survives. */
  #storedMs: number;
  #isWriting = false;

  constructor({ electionTicks, tickMs, storedPromiseMs }: RaftConfig) {
    assert(isCount(storedPromiseMs), () => `the stored promise is ${storedPromiseMs} ms`);
    this.ownMs = (electionTicks - 1) * tickMs;
    this.earlierTicks = storedPromiseMs === 0 ? 0 : Math.ceil(storedPromiseMs / tickMs) + 1;
    this.#storedMs = storedPromiseMs;
  }

  /** Promise for the next answer; 0: none. */
  get ms(): number {
    return Math.min(this.ownMs, this.#storedMs);
  }

  /** Stores this node's own promise if the disk has a shorter one. */
  lengthen(): void {
    if (this.#storedMs < this.ownMs) this.store(this.ownMs);
  }

  /** Asks for a write of `ms`. Does nothing while another one is under way, so the caller must repeat it. */
  store(ms: number): void {
    if (this.#isWriting || ms === this.#storedMs) return;
    this.#isWriting = true;
    this.#storedMs = Math.min(this.#storedMs, ms);
    this.toHand = ms;
  }

  stored(ms: number): void {
    this.#isWriting = false;
    this.#storedMs = ms;
  }
}
