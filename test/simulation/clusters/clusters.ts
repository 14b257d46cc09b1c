// Common part of the simulations of several clusters: shards, and a primary with its standby. Each is a whole simulated
// cluster with faults of its own. They share only the scheduler and the trace.
import { Prng } from '../../../src/base/prng.ts';
import type { Machine } from '../../../src/engine/machine/machine.ts';
import { Documents } from '../documents/documents.ts';
import { Scheduler } from '../scheduler.ts';
import { type ClusterPart, type RunOptions, type RunResult, Simulator } from '../simulator.ts';
import { Trace, Violation } from '../trace.ts';
import type { World } from './caller.ts';
import type { Client } from './client.ts';
import { Jobs, JOBS_PATTERN } from './jobs.ts';

const HEAL_LIMIT_MS = 60_000;
const LONG_PAUSE_MS = 10 * HEAL_LIMIT_MS;
/** Share of the runs with workers. Their kept pops delay moves and switchovers, so such a run has fewer of those. */
const JOBS_SHARE = 0.3;

export abstract class Clusters {
  readonly scheduler = new Scheduler();
  readonly clusters = new Map<string, Simulator>();
  /** True once faults have ended, and clients are to begin nothing new. */
  isCalm = false;
  protected readonly options: RunOptions;
  /** Present if the run has documents and searches; `play` starts them. */
  protected readonly documents: Documents | undefined;
  /** Present if the run has workers under `reliable-pops`. */
  protected readonly jobs: Jobs | undefined;
  readonly #events = new Trace();

  constructor(options: RunOptions) {
    this.options = options;
    this.documents = options.documents === true ? new Documents(this, options) : undefined;
    const isPlain = options.documents !== true && options.bugs === undefined;
    const hasJobs = options.jobs ?? (isPlain && new Prng(options.seed, 60).chance(JOBS_SHARE));
    this.jobs = hasJobs ? new Jobs() : undefined;
  }

  /** Runs faults, heals them, and checks the end. Throws at a violation. */
  protected abstract play(): void;
  protected abstract get counts(): Readonly<Record<string, number>>;
  /** State for the message of a run that makes no progress. */
  protected abstract get stateText(): string;

  /** Adds a cluster without clients of its own. The run's options override those that were `drawn`. */
  protected add(
    name: string,
    drawn: Omit<RunOptions, 'seed'>,
    part: Omit<ClusterPart, 'scheduler' | 'trace'>,
  ): Simulator {
    const { options, scheduler } = this;
    const isAlone = (options.nodes ?? drawn.nodes) === 1;
    const trace = (text: string): void => {
      if (text.includes('internal error')) throw new Violation('machine', text);
      this.trace(`${name} ${text}`);
    };
    const cluster = new Simulator({
      ...drawn,
      ...options,
      ...(isAlone ? { faults: ['crash', 'shutdown', 'pause', 'stall-engine'], membership: false, logOnly: false } : {}),
      seed: options.seed * 4 + this.clusters.size,
      settings: { replicas: 0, replicated: this.jobs === undefined ? [] : [['reliable-pops', JOBS_PATTERN]] },
      fatalRecords: false,
      consumer: false,
      workload: { clients: 0 },
      part: { ...(this.documents?.watched(name, part) ?? part), scheduler, trace },
    });
    this.clusters.set(name, cluster);
    return cluster;
  }

  trace(text: string): void {
    this.#events.add(this.scheduler.nowMs, text);
    this.options.onTrace?.(`${this.scheduler.nowMs.toFixed(3).padStart(11)} ${text}`);
  }

  run(): RunResult {
    let failure: Error | undefined;
    try {
      this.play();
      this.documents?.finish((what, condition) => this.await(what, condition));
    } catch (thrown) {
      failure = thrown instanceof Error ? thrown : new Error(String(thrown));
      this.trace(`--- FAILED: ${failure.message}`);
    }
    const clusters = [...this.clusters.values()];
    const sum = (count: (one: Simulator) => number): number => clusters.reduce((all, one) => all + count(one), 0);
    return {
      seed: this.options.seed,
      nodes: sum(({ nodes }) => nodes.length),
      steps: this.scheduler.steps,
      simulatedMs: this.scheduler.nowMs,
      entries: sum(({ checker }) => checker.committed.length),
      traceHash: this.#events.hash,
      counts: {
        ...this.counts,
        ...this.documents?.checker.counts,
        ...this.jobs?.counts,
        ...(this.options.pauses === undefined ? {} : { pauses: sum(({ pauses }) => pauses.counts.pauses) }),
        leaders: sum(({ checker }) => checker.leadersElected),
        'snapshots loaded': sum(({ snapshots }) => snapshots.counts.starts + snapshots.counts.installs),
        'live snapshots': sum(({ snapshots }) => snapshots.live.counts['live snapshots']),
      },
      faults: sum(({ faults }) => faults.struck) + (this.counts['link faults'] ?? 0),
      failure,
      tail: this.#events.tail(),
    };
  }

  /** Starts the run's workers, if it has any, and returns them. */
  protected startWorkers<W extends World>(make: (name: string, prng: Prng) => Client<W>): Client<W>[] {
    const { jobs, options } = this;
    if (jobs === undefined) return [];
    const prng = new Prng(options.seed, 61);
    const thinkMs = prng.pick([5, 30, 150]);
    return Array.from({ length: prng.between(2, 5) }, (_, i) => {
      const worker = make(`w${i}`, new Prng(options.seed, 200 + i));
      worker.start(worker.workOnJobs(jobs, thinkMs));
      return worker;
    });
  }

  /** Checks the jobs of these tags. `owners` tail the logs of the clusters that have their queues. */
  protected checkJobs(tags: readonly string[], owners: readonly Machine[]): void {
    if (this.jobs === undefined) return;
    const isOver = ({ keptPops }: Machine): boolean => keptPops.size === 0 && keptPops.hold === undefined;
    this.await('no pop is kept or held back', () => owners.every(isOver), 'hold');
    this.jobs.check(tags, owners);
  }

  /** Runs `work`. In a run with pauses, the writes of those clusters that have an operator are paused meanwhile. */
  protected duringPause(clusters: readonly Simulator[], work: () => void): void {
    if (this.options.pauses === undefined) return work();
    const orderAll = (...command: readonly string[]): void => {
      const tests = clusters.map(({ pauses }) => pauses.insist(...command));
      this.await(`${command.join(' ')} is answered`, () => tests.every((isDone) => isDone()), 'pause');
    };
    // A pause of all commands would become as long as the new one.
    this.await('every pause has ended', () => clusters.every(({ pauses }) => pauses.isOver), 'pause');
    orderAll('CLIENT', 'PAUSE', String(LONG_PAUSE_MS), 'WRITE');
    work();
    orderAll('CLIENT', 'UNPAUSE');
  }

  protected heal(): void {
    this.isCalm = true;
    for (const cluster of this.clusters.values()) cluster.heal();
  }

  /** Runs until `condition` holds. Taking too long violates `rule`. */
  protected await(what: string | (() => string), condition: () => boolean, rule = 'liveness'): void {
    const deadlineMs = this.scheduler.nowMs + HEAL_LIMIT_MS;
    while (!condition()) {
      if (this.scheduler.nowMs >= deadlineMs) {
        const text = typeof what === 'string' ? what : what();
        throw new Violation(rule, `after ${HEAL_LIMIT_MS} ms without faults: ${text}; ${this.stateText}`);
      }
      const untilMs = this.scheduler.nowMs + 20;
      while (this.scheduler.step(untilMs));
    }
  }
}
