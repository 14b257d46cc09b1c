// A resolver whose look-ups end when the test says so.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { must } from '../../../src/base/assert.ts';
import type { Answer, Query, Resolve } from '../../../src/platform/names/query.ts';

export const query = (name: string): Query => ({ name, family: 0, hints: 0 });
export const found = (address: string): Answer => ({ addresses: [{ address, family: 4 }] });
export const NO_ANSWER: Answer = { failure: { code: 'EAI_AGAIN', message: 'no name server answers' } };
export const GONE: Answer = { failure: { code: 'ENOTFOUND', message: 'no such name' } };

export class HeldResolver {
  readonly #running: { readonly name: string; readonly end: (answer: Answer) => void }[] = [];

  readonly resolve: Resolve = ({ name }) => new Promise((end) => this.#running.push({ name, end }));

  /** Returns the names that are being looked up, once all promises have had their turn. */
  async running(): Promise<string[]> {
    await nextTurn();
    return this.#running.map(({ name }) => name);
  }

  async end(name: string, answer: Answer): Promise<void> {
    const at = (await this.running()).indexOf(name);
    must(this.#running[at], `${name} must be under way`).end(answer);
    this.#running.splice(at, 1);
    await nextTurn();
  }
}
