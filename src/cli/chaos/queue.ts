// Workload that pushes jobs to one list and moves them to another. In the end each acknowledged job is in one of them,
// once.
import type { Prng } from '../../base/prng.ts';
import type { Caller } from './client.ts';
import type { Answer } from './models.ts';
import { ask, insist, type Notes, type Workload } from './workload.ts';

const WAITING = '{queue}:waiting';
const TAKEN = '{queue}:taken';
const WAIT_SECONDS = '0.2';

export class Queue implements Workload {
  readonly name = 'queue';
  readonly #notes: Notes;
  readonly #acknowledged = new Set<string>();
  readonly #unknown = new Set<string>();
  #jobs = 0;

  constructor(notes: Notes) {
    this.#notes = notes;
  }

  async act(client: Caller, random: Prng): Promise<void> {
    if (random.chance(0.5)) {
      await ask(this.#notes, this.name, client, 'BLMOVE', WAITING, TAKEN, 'LEFT', 'RIGHT', WAIT_SECONDS);
      return;
    }
    const job = `job:${++this.#jobs}`;
    const outcome = await ask(this.#notes, this.name, client, 'RPUSH', WAITING, job);
    if (outcome?.kind === 'answered') this.#acknowledged.add(job);
    if (outcome?.kind === 'unknown') this.#unknown.add(job);
  }

  async finish(client: Caller): Promise<void> {
    const found = new Map<string, number>();
    for (const list of [WAITING, TAKEN]) {
      const { reply } = await insist(this.#notes, this.name, client, 'LRANGE', list, '0', '-1');
      for (const job of reply as readonly Answer[]) found.set(String(job), (found.get(String(job)) ?? 0) + 1);
    }
    const violated = (what: string, jobs: readonly string[]): void => {
      if (jobs.length > 0)
        this.#notes.violated({
          workload: this.name,
          text: `jobs ${what}: ${jobs.length} (${jobs.slice(0, 10).join(', ')})`,
        });
    };
    violated(
      'acknowledged and lost',
      [...this.#acknowledged].filter((job) => !found.has(job)),
    );
    violated(
      'stored more than once',
      [...found].filter(([, times]) => times > 1).map(([job]) => job),
    );
    violated(
      'refused but stored',
      [...found.keys()].filter((job) => !this.#acknowledged.has(job) && !this.#unknown.has(job)),
    );
  }
}
