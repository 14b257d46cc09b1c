// Violations of a run, as its verdict lists them. The history has them all.
import type { Finding } from './workload.ts';

/** The limit is for each workload: one that is judged at every step would crowd out those judged at the end. */
const SHOWN_MAX = 10;

export class Findings {
  readonly #byWorkload = new Map<string, { readonly shown: string[]; more: number }>();
  count = 0;

  add({ workload, text }: Finding): void {
    this.count++;
    const found = this.#byWorkload.get(workload) ?? { shown: [], more: 0 };
    this.#byWorkload.set(workload, found);
    if (found.shown.length < SHOWN_MAX) found.shown.push(text);
    else found.more++;
  }

  lines(): string[] {
    return [...this.#byWorkload].flatMap(([workload, { shown, more }]) => [
      ...shown.map((text) => `VIOLATED ${workload}: ${text}`),
      ...(more === 0 ? [] : [`and ${more} more of ${workload}, in the history`]),
    ]);
  }
}
