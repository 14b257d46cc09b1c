// Entropy of a real node: the system's generator, read 1 KiB at a time to save system calls.
import { randomFillSync } from 'node:crypto';
import type { Entropy } from '../base/interfaces/entropy.ts';

export class NodeEntropy implements Entropy {
  readonly #pool = new Uint32Array(256);
  /** Number of pool entries already used. */
  #used = this.#pool.length;

  uint32(): number {
    if (this.#used === this.#pool.length) {
      randomFillSync(this.#pool);
      this.#used = 0;
    }
    return this.#pool[this.#used++] as number;
  }
}
