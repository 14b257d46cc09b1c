// Follows the jobs of workers whose queues `reliable-pops` names, while those queues move between clusters. Once the
// faults stop:
//   hold         no pop stays kept, and every hold ends
//   lost job     an acknowledged job has reached a worker, or is in its queue; a refused one never shows
//   doubled job  jobs show again no more often than elements have returned
import type { Machine } from '../../../src/engine/machine/machine.ts';
import { Violation } from '../trace.ts';
import type { Fate } from './ledger.ts';

export const JOBS_PATTERN = '*jobs';
export const JOB_PREFIX = 'job-';

export const queuesOf = (tag: string) => ({ list: `${tag}jobs`, sortedSet: `${tag}sorted-jobs` });

function textsIn({ keyspace }: Machine, key: string): string[] {
  const h = keyspace.database(0).find(Buffer.from(key), 0, key.length);
  if (h === 0) return [];
  return Array.from(keyspace.values(keyspace.type(h)).elements(h), ({ bytes, start, end }) =>
    Buffer.from(bytes.subarray(start, end)).toString('latin1'),
  );
}

export class Jobs {
  readonly #pushed = new Map<string, { readonly tag: string; readonly fate: Fate }>();
  /** Number of times that each job has shown. */
  readonly #seen = new Map<string, number>();
  /** Machines that tail the committed logs, and whether each had a hold after its last entry. */
  readonly #logs = new Map<Machine, boolean>();
  readonly #counts = { 'jobs received': 0, holds: 0 };

  get counts(): Readonly<Record<string, number>> {
    return { ...this.#counts, 'jobs returned': this.#returned };
  }

  get #returned(): number {
    return [...this.#logs.keys()].reduce((sum, { keptPops }) => sum + keptPops.returnedElements, 0);
  }

  committed(log: Machine): void {
    const isHeld = log.keptPops.hold !== undefined;
    if (isHeld && this.#logs.get(log) !== true) this.#counts.holds++;
    this.#logs.set(log, isHeld);
  }

  pushed(tag: string, job: string, fate: Fate): void {
    this.#pushed.set(job, { tag, fate });
  }

  /** Takes the reply to a pop. */
  received(reply: unknown): void {
    this.#counts['jobs received'] += this.#see([reply].flat(3));
  }

  /** Returns the number of jobs among these values, which include keys and scores. */
  #see(values: readonly unknown[]): number {
    const jobs = values.map(String).filter((text) => text.startsWith(JOB_PREFIX));
    for (const job of jobs) this.#seen.set(job, (this.#seen.get(job) ?? 0) + 1);
    return jobs.length;
  }

  /** Checks the jobs of these tags. `owners` have the queues, each in one of them, and keep no pop. */
  check(tags: readonly string[], owners: readonly Machine[]): void {
    for (const key of tags.flatMap((tag) => Object.values(queuesOf(tag))))
      for (const owner of owners) this.#see(textsIn(owner, key));
    let repeats = 0;
    for (const [job, { tag, fate }] of this.#pushed) {
      if (!tags.includes(tag)) continue;
      const times = this.#seen.get(job) ?? 0;
      if (fate === 'done' && times === 0) throw new Violation('lost job', `${job} of ${tag} has reached no worker`);
      if (fate === 'refused' && times > 0) throw new Violation('lost job', `${job} was refused, and was in ${tag}`);
      repeats += Math.max(0, times - 1);
    }
    if (repeats > this.#returned)
      throw new Violation('doubled job', `${repeats} jobs were repeated, and only ${this.#returned} have returned`);
  }
}
