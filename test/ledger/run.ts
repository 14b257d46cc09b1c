// A run of the ledger: one library on one side, with one fault or none. Its directory gets the ledger, each process's
// output, and jobs.txt with the history of each job that was not simply done. The servers' data stay if the run fails.
import fs from 'node:fs';
import path from 'node:path';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { RespClient } from '../e2e/lib/resp.ts';
import { pause } from '../e2e/lib/until.ts';
import { Crew } from './crew.ts';
import { entryLine, Ledger } from './entries.ts';
import { FAULTS, loseNodes, LOSSES, type Scene, type SingleFault } from './faults.ts';
import { type Job, makeJobs, periodSeconds } from './jobs.ts';
import type { Library } from './libraries.ts';
import type { FaultName, SideName, Sizes } from './options.ts';
import { dataDirOf, demandAlive, makeSide, type Side } from './sides.ts';
import { Backlog, storedJobs } from './stored.ts';
import { type Evidence, judge, type Verdict } from './verdict.ts';

const POLL_MS = 100;
const AUDIT_EVERY_MS = 2000;
/** Longest wait for progress while jobs wait. Bull and BullMQ take up to 90 s to find a stalled job. */
const QUIET_MS_MAX = 180_000;
/** Wait beyond the longest delay before a job that waits in no queue is given up: a worker may still have it. */
const SETTLE_MS = 25_000;
/** Time after its last job by which a worker has stored the result, and waits for the next job. */
const IDLE_MS = 5000;
/** Share of the remaining jobs that is offered at each poll during a fault, so that they never run out. */
const FLOW_SHARE = 1 / 1200;

export interface Plan {
  readonly library: Library;
  readonly side: SideName;
  readonly fault: FaultName;
  readonly sizes: Sizes;
  /** Runs the fault while all workers wait for a job, and offers none meanwhile. */
  readonly isIdle?: boolean;
}

class Run {
  readonly #plan: Plan;
  readonly #side: Side;
  readonly #ledger: Ledger;
  readonly #crew: Crew;
  readonly #jobs: readonly Job[];
  /** Number of jobs that were handed to the producers. */
  #offered = 0;

  constructor(plan: Plan, side: Side, ledger: Ledger) {
    this.#plan = plan;
    this.#side = side;
    this.#ledger = ledger;
    const ports = side.servers.map(({ port }) => port);
    this.#crew = new Crew(plan.library, ledger, ports, periodSeconds(plan.sizes.jobs));
    this.#jobs = makeJobs(plan.sizes.jobs);
  }

  async gather(): Promise<Evidence> {
    const { library, side, fault, sizes } = this.#plan;
    const { ready, entries } = this.#ledger;
    await this.#side.start();
    await this.#crew.seed();
    const backlog = await this.#withClient((client) => Backlog.fill(client, library, sizes.backlog));
    try {
      // The backlog's time does not count as a time without progress.
      this.#ledger.resetQuiet();
      this.#crew.start(sizes.producers, sizes.workers);
      if (!(await this.#until(() => ready.size === sizes.workers)))
        throw new Error(`only ${ready.size} of ${sizes.workers} workers have started`);
      if (fault === 'lost-nodes') await loseNodes(this.#scene, (loss) => this.#offerBurst(loss));
      else if (fault !== 'none') await this.#strike(fault);
      this.#offerUpTo(sizes.jobs);
      await this.#drain();
    } finally {
      await this.#crew.end();
    }
    const stored = await this.#withClient((client) => storedJobs(client, library));
    const backlogMissing = await this.#withClient((client) => backlog.countMissing(client));
    this.#ledger.read();
    const hasReliablePops = side !== 'redis' && library.pops !== undefined;
    const rules = { workers: sizes.workers, pops: library.pops, hasReliablePops };
    return { jobs: this.#jobs, entries, stored, backlogMissing, ...rules };
  }

  async #withClient<T>(use: (client: RespClient) => Promise<T>): Promise<T> {
    const client = await RespClient.connect((await this.#side.leader()).port);
    return use(client).finally(() => client.close());
  }

  #offerUpTo(count: number): void {
    this.#crew.offer(this.#jobs.slice(this.#offered, count));
    this.#offered = count;
  }

  /** Follows the ledger until the condition holds. Returns false if the run makes no progress instead. */
  async #until(condition: () => boolean | Promise<boolean>): Promise<boolean> {
    for (;;) {
      demandAlive(this.#side.servers);
      this.#crew.supervise();
      this.#ledger.read();
      if (await condition()) return true;
      if (this.#ledger.quietMs > QUIET_MS_MAX) return false;
      await pause(POLL_MS);
    }
  }

  /**
   * Lets the workers catch up with a third of the jobs, and runs the fault while further jobs flow. The fault then
   * meets busy workers and blocked ones, and jobs that are delayed or wait for a retry.
   */
  async #strike(fault: SingleFault): Promise<void> {
    const ledger = this.#ledger;
    const { length } = this.#jobs;
    const third = Math.ceil(length / 3);
    this.#offerUpTo(third);
    if (this.#plan.isIdle === true) {
      await this.#until(() => ledger.done.size === third && ledger.quietMs > IDLE_MS);
      return this.#runFault(fault);
    }
    const prompt = this.#jobs.slice(0, third).filter(({ isDelayed, failsOnce }) => !isDelayed && !failsOnce);
    await this.#until(() => prompt.filter(({ name }) => ledger.done.has(name)).length >= 0.9 * prompt.length);
    let left = length - third;
    const flow = setInterval(() => {
      left *= 1 - FLOW_SHARE;
      this.#offerUpTo(length - Math.floor(left));
    }, POLL_MS);
    try {
      await this.#until(() => ledger.acknowledged.size > third);
      await this.#runFault(fault);
    } finally {
      clearInterval(flow);
    }
  }

  get #scene(): Scene {
    return { side: this.#side, ledger: this.#ledger, onWhole: () => this.#crew.supervise() };
  }

  #runFault(fault: SingleFault): Promise<void> {
    this.#ledger.note('ledger', 'fault', fault);
    return FAULTS[fault](this.#scene);
  }

  /** Offers one loss's share of the jobs at once, and waits until the workers are in the middle of it. */
  async #offerBurst(loss: number): Promise<void> {
    const ledger = this.#ledger;
    const count = Math.ceil((this.#jobs.length * (loss + 1)) / (LOSSES + 1));
    const burst = this.#jobs.slice(this.#offered, count);
    this.#crew.forgetExits();
    this.#offerUpTo(count);
    await this.#until(() => burst.filter(({ name }) => ledger.done.has(name)).length >= Math.floor(burst.length / 4));
  }

  /** Waits until more time would not change the verdict. */
  async #drain(): Promise<void> {
    const { library, fault, sizes } = this.#plan;
    const settleMs = SETTLE_MS + 1000 * periodSeconds(sizes.jobs);
    const ledger = this.#ledger;
    await this.#until(async () => {
      if (ledger.acknowledged.size < this.#jobs.length) return false;
      const isDone = this.#jobs.every(({ name }) => ledger.done.has(name));
      if (isDone && fault !== 'none') return true;
      if (!isDone && ledger.quietMs < settleMs) return false;
      const stored = await this.#withClient((client) => storedJobs(client, library));
      const isOver = stored.every(({ name, isParked }) => fault !== 'none' && (isParked || ledger.done.has(name)));
      if (!isOver) await pause(AUDIT_EVERY_MS);
      return isOver;
    });
  }
}

function describeJobs({ entries, stored }: Evidence, { fates }: Verdict): string {
  const texts = new Map<string, string>();
  for (const [fate, names] of Object.entries(fates))
    if (fate !== 'done') for (const name of names) texts.set(name, `${texts.get(name) ?? `${name}:`} ${fate}`);
  const append = (name: string, line: string): void => {
    if (texts.has(name)) texts.set(name, `${texts.get(name)}\n  ${line}`);
  };
  for (const entry of entries) append(entry.job, entryLine(entry));
  for (const { name, key } of stored) append(name, `at the end in ${JSON.stringify(key)}`);
  const course = entries.filter(({ job, event }) => job === '-' && event !== 'ready').map(entryLine);
  return [...course, ...texts.values(), ''].join('\n');
}

/** Runs a plan in `dir`, which must not exist. Throws if the run cannot reach a verdict. */
export async function runPlan(plan: Plan, dir: string): Promise<Verdict> {
  fs.mkdirSync(dir);
  const ledger = new Ledger(path.join(dir, 'ledger.txt'));
  const side = await makeSide(plan.side, dir);
  const evidence = await new Run(plan, side, ledger).gather().finally(() => side.end());
  const verdict = judge(evidence);
  fs.writeFileSync(path.join(dir, 'jobs.txt'), describeJobs(evidence, verdict));
  if (verdict.problems.length === 0) removeWhole(dataDirOf(dir));
  return verdict;
}
