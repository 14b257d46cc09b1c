// Runs clients and faults, and checks all promises. Time and processes are real, so a seed repeats what is tried, not
// what happens.
import { setTimeout as pause } from 'node:timers/promises';
import { errorText } from '../../base/errors.ts';
import { Prng } from '../../base/prng.ts';
import { Bank } from './bank.ts';
import { Changes } from './changes.ts';
import { ChaosClient, type Outcome } from './client.ts';
import { Expiry } from './expiry.ts';
import { FAULTS, killLeader, type FaultName } from './faults.ts';
import type { HistoryFile } from './history-file.ts';
import { Inventory } from './inventory.ts';
import { append, counter, hash, leaderboard, register, set, transactions } from './key-workloads.ts';
import { NotDone } from './member-faults.ts';
import { ChaosNodes, type Cluster } from './nodes.ts';
import { Once } from './once.ts';
import { Queue } from './queue.ts';
import { ChaosShards } from './shards.ts';
import type { Finding, Notes, Workload } from './workload.ts';

export const WORKLOADS = {
  register,
  counter,
  append,
  bank: (notes) => new Bank(notes),
  queue: (notes) => new Queue(notes),
  once: (notes) => new Once(notes),
  set,
  hash,
  leaderboard,
  transactions,
  inventory: (notes) => new Inventory(notes),
  expiry: (notes) => new Expiry(notes),
  changes: (notes) => new Changes(notes),
} as const satisfies Readonly<Record<string, (notes: Notes) => Workload>>;

export type WorkloadName = keyof typeof WORKLOADS;
export const WORKLOAD_NAMES = Object.keys(WORKLOADS) as readonly WorkloadName[];

const CLIENTS = 10;
const THINK_MS_MAX = 10;
const BETWEEN_FAULTS_MS = { min: 500, max: 4000 };
/** Time after a fault within which the cluster must serve again. */
const RECOVERY_MS_MAX = 30_000;
const LOOK_MS = 20;
const TICK_MS = 1000;
const FINDINGS_MAX = 100;

export interface RunOptions {
  readonly seed: number;
  readonly durationMs: number;
  readonly faults: readonly FaultName[];
  readonly workloads: readonly WorkloadName[];
}

export class ChaosRun implements Notes {
  readonly #options: RunOptions;
  readonly #nodes: Cluster | ChaosShards;
  readonly #history: HistoryFile;
  readonly startedMs = performance.now();
  readonly findings: Finding[] = [];
  readonly counts = { answered: 0, refused: 0, unknown: 0, wrong: 0, undecided: 0 };
  readonly faults = new Map<FaultName, number>();
  /** Moves of slots that have ended well. */
  moves = 0;
  /** Longest time without an answer to any command. */
  longestGapMs = 0;
  #lastAnswerMs = performance.now();
  /** Sending time of the newest answered command, by shard. */
  readonly #answeredMs = new Map<number, number>();
  /** No more steps begin. */
  #isOver = false;

  constructor(options: RunOptions, nodes: Cluster | ChaosShards, history: HistoryFile) {
    this.#options = options;
    this.#nodes = nodes;
    this.#history = history;
  }

  get elapsedMs(): number {
    return performance.now() - this.startedMs;
  }

  async run(): Promise<void> {
    const { seed, workloads: names } = this.#options;
    const workloads: readonly Workload[] = names.map((name) => WORKLOADS[name](this));
    let gaveUp = false;
    const witness = new ChaosClient(0, this.#nodes.serving, new Prng(seed, 0), () => gaveUp);
    for (const workload of workloads) await workload.prepare?.(witness);
    const clients = Array.from({ length: CLIENTS }, (_, i) => this.#client(i + 1, workloads));
    // A client's error stops the faults, and is thrown at the end.
    const working = Promise.all(clients).finally(() => (this.#isOver = true));
    working.catch(() => undefined);
    let isCalm = false;
    const moving = this.#moveSlots(new Prng(seed, CLIENTS + 2), () => isCalm);
    await this.#faults(new Prng(seed, CLIENTS + 1));
    isCalm = true;
    await moving;
    // Count ticks, not time: no answer arrives while histories are judged.
    let [answered, silentTicks] = [this.counts.answered, 0];
    const timer = setInterval(() => {
      silentTicks = this.counts.answered > answered ? 0 : silentTicks + 1;
      answered = this.counts.answered;
      if (silentTicks * TICK_MS < RECOVERY_MS_MAX) return;
      gaveUp = true;
      witness.close();
    }, TICK_MS);
    this.#isOver = true;
    try {
      await working;
      for (const workload of workloads) await workload.finish(witness);
    } catch (thrown) {
      if (!gaveUp) throw thrown;
      this.violated({
        workload: 'all',
        text: `no answer within ${RECOVERY_MS_MAX / 1000} s after the last fault ended`,
      });
    } finally {
      clearInterval(timer);
      witness.close();
    }
  }

  async #client(id: number, workloads: readonly Workload[]): Promise<void> {
    const random = new Prng(this.#options.seed, id);
    const client = new ChaosClient(id, this.#nodes.serving, random, () => this.#isOver);
    while (!this.#isOver) {
      await random.pick(workloads).act(client, random);
      await pause(random.below(THINK_MS_MAX));
    }
    client.close();
  }

  /** Moves slots until `isCalm`, then demands that the last move ends. */
  async #moveSlots(random: Prng, isCalm: () => boolean): Promise<void> {
    const shards = this.#nodes;
    if (!(shards instanceof ChaosShards)) return;
    await shards.keepMoving(random, isCalm, (move, error) => {
      if (error === undefined) this.moves++;
      this.#history.write({ move, at: this.#history.at(performance.now()), ...(error === undefined ? {} : { error }) });
    });
    await shards.settle().catch((thrown: unknown) => this.violated({ workload: 'all', text: errorText(thrown) }));
  }

  async #faults(random: Prng): Promise<void> {
    const { durationMs, faults } = this.#options;
    while (!this.#isOver && this.elapsedMs < durationMs) {
      await pause(Math.min(random.between(BETWEEN_FAULTS_MS.min, BETWEEN_FAULTS_MS.max), durationMs - this.elapsedMs));
      if (faults.length === 0 || this.elapsedMs >= durationMs) continue;
      const name = random.pick(faults);
      const groups = this.#nodes instanceof ChaosShards ? this.#nodes.groups : [this.#nodes];
      const shard = groups.length === 1 ? 0 : random.below(groups.length);
      const group = groups[shard]!;
      const nameOf = (node: number): string => this.#nodes.nameOf(shard * group.members.length + node);
      const leader = await group.leader();
      let beginMs = performance.now();
      let victims: readonly number[] = [];
      try {
        const begins = (nodes: readonly number[]): void => {
          victims = nodes;
          beginMs = performance.now();
        };
        await (group instanceof ChaosNodes ? FAULTS[name](group, random, begins) : killLeader(group, random, begins));
      } catch (thrown) {
        this.#history.write({ fault: name, error: errorText(thrown) });
        if (thrown instanceof NotDone) return this.violated({ workload: 'all', text: `${name}: ${thrown.message}` });
        continue;
      }
      if (victims.length === 0) continue;
      this.faults.set(name, (this.faults.get(name) ?? 0) + 1);
      const endMs = performance.now();
      this.#history.write({
        fault: name,
        nodes: victims.map(nameOf),
        ...(leader === undefined ? {} : { leader: nameOf(leader) }),
        from: this.#history.at(beginMs),
        to: this.#history.at(endMs),
      });
      if (!(await this.#servesAfter(shard, endMs)))
        return this.violated({
          workload: 'all',
          text: `${RECOVERY_MS_MAX / 1000} s after ${name} ended, the cluster still does not serve`,
        });
    }
  }

  /** Returns whether the shard answers a command sent after this time. */
  async #servesAfter(shard: number, ms: number): Promise<boolean> {
    while ((this.#answeredMs.get(shard) ?? 0) < ms) {
      if (performance.now() - ms > RECOVERY_MS_MAX) return false;
      await pause(LOOK_MS);
    }
    return true;
  }

  // --- Notes

  command(
    workload: string,
    { id }: { readonly id: number },
    words: readonly string[],
    { kind, calledMs, returnedMs, node, reply, error }: Outcome,
  ): void {
    this.counts[kind]++;
    if (kind === 'answered') {
      this.longestGapMs = Math.max(this.longestGapMs, returnedMs - this.#lastAnswerMs);
      this.#lastAnswerMs = returnedMs;
      const { shard = 0 } = this.#nodes.members[node]!;
      this.#answeredMs.set(shard, Math.max(this.#answeredMs.get(shard) ?? 0, calledMs));
    }
    const history = this.#history;
    history.write({
      workload,
      client: id,
      node: this.#nodes.nameOf(node),
      from: history.at(calledMs),
      to: history.at(returnedMs),
      command: words,
      ...(error === undefined ? { reply } : { [kind]: error }),
    });
  }

  violated(finding: Finding): void {
    if (this.findings.length < FINDINGS_MAX) this.findings.push(finding);
    this.#history.write({
      violated: finding.text,
      workload: finding.workload,
      ...(finding.calls === undefined
        ? {}
        : { calls: this.#history.callsOf(finding.calls, (node) => this.#nodes.nameOf(node)) }),
    });
  }

  undecided(): void {
    this.counts.undecided++;
  }
}
