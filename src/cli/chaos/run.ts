// Runs clients and faults, and checks all promises. Time and processes are real, so a seed repeats what is tried, not
// what happens.
import { setTimeout as pause } from 'node:timers/promises';
import { assert } from '../../base/assert.ts';
import { errorText } from '../../base/errors.ts';
import { Prng } from '../../base/prng.ts';
import { Changes, type ChangeStreams } from '../../features/changes/cli/chaos-workload.ts';
import { Once } from '../../features/once/cli/chaos-workload.ts';
import { Searches } from '../../features/search/cli/chaos-workload.ts';
import { ChaosShards } from '../../features/shards/cli/chaos.ts';
import { ChaosPair } from '../../features/standby/cli/chaos.ts';
import { Ballast, loadingMsOf } from './ballast.ts';
import { Bank } from './bank.ts';
import { ChaosClient, type Outcome } from './client.ts';
import { Expiry } from './expiry.ts';
import { FAULTS, killLeader, type FaultName } from './faults.ts';
import { Findings } from './findings.ts';
import type { HistoryFile, ServiceLine } from './history-file.ts';
import { Inventory } from './inventory.ts';
import { append, counter, hash, leaderboard, register, set, transactions } from './key-workloads.ts';
import { disturbLinks, isLinkFault, type LinkFaultName } from './link-faults.ts';
import { NotDone } from './member-faults.ts';
import { ChaosNodes, type Cluster } from './nodes.ts';
import { Queue } from './queue.ts';
import { isSickFault, sicken, type SickFaultName } from './sick-faults.ts';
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
  changes: (notes, streams?) => new Changes(notes, streams),
  search: (notes) => new Searches(notes),
} as const satisfies Readonly<Record<string, (notes: Notes, streams?: ChangeStreams) => Workload>>;

export type WorkloadName = keyof typeof WORKLOADS;
export const WORKLOAD_NAMES = Object.keys(WORKLOADS) as readonly WorkloadName[];

const CLIENTS = 10;
const THINK_MS_MAX = 10;
const BETWEEN_FAULTS_MS = { min: 500, max: 4000 };
/** Time after a fault within which the cluster must serve again, beyond the time for loading the ballast. */
const RECOVERY_MS_MAX = 30_000;
const POLL_MS = 20;
const TICK_MS = 1000;

export type AnyFaultName = FaultName | LinkFaultName | SickFaultName;
/** System under test: one cluster, several shards, or a primary with its standby. */
export type Tested = Cluster | ChaosShards | ChaosPair;

/** Fault that has ended. `shard` must serve again after it. */
interface Struck {
  readonly shard: number;
  readonly leader: number | undefined;
  /** Empty if the fault did not apply to this cluster. */
  readonly victims: readonly number[];
  readonly fromMs: number;
  readonly toMs: number;
  readonly service?: ServiceLine;
}

export interface RunOptions {
  readonly seed: number;
  readonly durationMs: number;
  readonly faults: readonly AnyFaultName[];
  readonly workloads: readonly WorkloadName[];
  /** 0: none. */
  readonly ballastBytes: number;
}

export class ChaosRun implements Notes {
  readonly #options: RunOptions;
  readonly #nodes: Tested;
  readonly #history: HistoryFile;
  #recoveryMsMax = RECOVERY_MS_MAX;
  /** Start of the run's duration; undefined while the workloads prepare, which may take seconds. */
  #startedMs: number | undefined;
  readonly findings = new Findings();
  readonly counts = { answered: 0, refused: 0, unknown: 0, wrong: 0, undecided: 0 };
  readonly faults = new Map<AnyFaultName, number>();
  /** Service during each fault of a sick node. */
  readonly services: ServiceLine[] = [];
  /** Moves of slots that have ended well. */
  moves = 0;
  switchovers = 0;
  /** Longest time without an answer to any command. */
  longestGapMs = 0;
  #lastAnswerMs = performance.now();
  /** Sending time of the newest answered command, by shard. */
  readonly #answeredMs = new Map<number, number>();
  /** No more steps begin. */
  #isOver = false;

  constructor(options: RunOptions, nodes: Tested, history: HistoryFile) {
    this.#options = options;
    this.#nodes = nodes;
    this.#history = history;
    this.#allowLoading(loadingMsOf(options.ballastBytes));
  }

  /** Gives the nodes this much more time for each start from now on. */
  #allowLoading(ms: number): void {
    const nodes = this.#nodes;
    this.#recoveryMsMax += ms;
    for (const group of 'groups' in nodes ? nodes.groups : [nodes])
      if (group instanceof ChaosNodes) group.loadingMs += ms;
  }

  get elapsedMs(): number {
    return this.#startedMs === undefined ? 0 : performance.now() - this.#startedMs;
  }

  async run(): Promise<void> {
    const { ballastBytes, seed, workloads: names } = this.#options;
    const pair = this.#nodes instanceof ChaosPair ? this.#nodes : undefined;
    let gaveUp = false;
    const consumers = (pair?.groups ?? []).map((_, cluster) => {
      const id = CLIENTS + 3 + cluster;
      return new ChaosClient(id, pair!.servingIn(cluster), new Prng(seed, id), () => gaveUp);
    });
    const streams = pair && { callers: consumers, caughtUp: () => this.#demand(pair.caughtUp()) };
    const workloads: Workload[] = names.map((name) => WORKLOADS[name](this, streams));
    if (ballastBytes > 0) workloads.unshift(new Ballast(this, ballastBytes));
    const witness = new ChaosClient(0, this.#nodes.serving, new Prng(seed, 0), () => gaveUp);
    for (const workload of workloads) await workload.prepare?.(witness);
    this.#startedMs = performance.now();
    const clients = Array.from({ length: CLIENTS }, (_, i) => this.#client(i + 1, workloads));
    // A client's error stops the faults, and is thrown at the end.
    const working = Promise.all(clients).finally(() => (this.#isOver = true));
    working.catch(() => undefined);
    let isCalm = false;
    const random = new Prng(seed, CLIENTS + 2);
    const moving = pair ? this.#switchOver(pair, random, () => isCalm) : this.#moveSlots(random, () => isCalm);
    await this.#faults(new Prng(seed, CLIENTS + 1));
    isCalm = true;
    await moving;
    // Count ticks, not time: no answer arrives while histories are judged.
    let [answered, silentTicks] = [this.counts.answered, 0];
    const timer = setInterval(() => {
      silentTicks = this.counts.answered > answered ? 0 : silentTicks + 1;
      answered = this.counts.answered;
      if (silentTicks * TICK_MS < this.#recoveryMsMax) return;
      gaveUp = true;
      for (const client of [witness, ...consumers]) client.close();
    }, TICK_MS);
    this.#isOver = true;
    try {
      await working;
      for (const workload of workloads) await workload.finish(witness);
    } catch (thrown) {
      if (!gaveUp) throw thrown;
      this.violated({
        workload: 'all',
        text: `no answer within ${this.#recoveryMsMax / 1000} s after the last fault ended`,
      });
    } finally {
      clearInterval(timer);
      for (const client of [witness, ...consumers]) client.close();
    }
    if (pair !== undefined) await this.#demand(pair.equalData());
  }

  /** Counts the failure of a task as a violation. */
  #demand(task: Promise<void>): Promise<void> {
    return task.catch((thrown: unknown) => this.violated({ workload: 'all', text: errorText(thrown) }));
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
    await this.#demand(shards.settle());
  }

  /** Has the clusters switch over until `isCalm`, and then demands one more switchover. */
  async #switchOver(pair: ChaosPair, random: Prng, isCalm: () => boolean): Promise<void> {
    const ended = (switchover: string, error?: string): void => {
      if (error === undefined) this.switchovers++;
      this.#history.write({ switchover, at: this.#history.at(performance.now()), error });
    };
    await pair.keepSwitching(random, isCalm, ended);
    await this.#demand(pair.settle(ended));
  }

  /** Picks the cluster that a fault strikes, and runs the fault. Nodes are numbered through all clusters. */
  async #strike(name: AnyFaultName, random: Prng): Promise<Struck> {
    const nodes = this.#nodes;
    if (isSickFault(name)) {
      assert(nodes instanceof ChaosNodes, 'only a run with one cluster of its own makes nodes sick');
      const { node, ...outcome } = await sicken(nodes, name, this.faults.get(name) ?? 0);
      return { shard: 0, victims: [node], ...outcome };
    }
    const shardOf = (group: number): number => (nodes instanceof ChaosPair ? nodes.shardOf(group) : group);
    let fromMs = performance.now();
    if (isLinkFault(name)) {
      assert('groups' in nodes, 'only a run with several clusters has faults of the link');
      const shard = shardOf(random.below(nodes.groups.length));
      await disturbLinks(nodes.groups, name, random);
      return { shard, leader: undefined, victims: [...nodes.members.keys()], fromMs, toMs: performance.now() };
    }
    const groups = 'groups' in nodes ? nodes.groups : [nodes];
    const place = groups.length === 1 ? 0 : random.below(groups.length);
    const group = groups[place]!;
    const first = groups.slice(0, place).flatMap(({ members }) => members).length;
    const leader = await group.leader();
    let victims: readonly number[] = [];
    const begins = (struck: readonly number[]): void => {
      victims = struck.map((node) => first + node);
      fromMs = performance.now();
    };
    await (group instanceof ChaosNodes ? FAULTS[name](group, random, begins) : killLeader(group, random, begins));
    return {
      shard: shardOf(place),
      leader: leader === undefined ? undefined : first + leader,
      victims,
      fromMs,
      toMs: performance.now(),
    };
  }

  #record(name: AnyFaultName, { leader, victims, fromMs, toMs, service }: Struck): void {
    const nameOf = (node: number): string => this.#nodes.nameOf(node);
    this.faults.set(name, (this.faults.get(name) ?? 0) + 1);
    this.#history.write({
      fault: name,
      nodes: victims.map(nameOf),
      ...(leader === undefined ? {} : { leader: nameOf(leader) }),
      from: this.#history.at(fromMs),
      to: this.#history.at(toMs),
      service,
    });
    if (service === undefined) return;
    this.services.push(service);
    if (service.verdict !== 'broken') return;
    const victim = `${victims[0] === leader ? 'the leader' : 'the follower'} ${nameOf(victims[0]!)}`;
    this.violated({ workload: 'service', text: `during ${name} of ${victim}, ${service.breaches.join('; ')}` });
  }

  async #faults(random: Prng): Promise<void> {
    const { durationMs, faults } = this.#options;
    while (!this.#isOver && this.elapsedMs < durationMs) {
      await pause(Math.min(random.between(BETWEEN_FAULTS_MS.min, BETWEEN_FAULTS_MS.max), durationMs - this.elapsedMs));
      if (faults.length === 0 || this.elapsedMs >= durationMs) continue;
      const name = random.pick(faults);
      let struck: Struck;
      try {
        struck = await this.#strike(name, random);
      } catch (thrown) {
        this.#history.write({ fault: name, error: errorText(thrown) });
        if (thrown instanceof NotDone) return this.violated({ workload: 'all', text: `${name}: ${thrown.message}` });
        continue;
      }
      if (struck.victims.length === 0) continue;
      this.#record(name, struck);
      // A node that starts may have to replay the overload's writes.
      if (name === 'overload') this.#allowLoading(1000 * Math.ceil((struck.toMs - struck.fromMs) / 1000));
      if (!(await this.#servesAfter(struck.shard, performance.now())))
        return this.violated({
          workload: 'all',
          text: `${this.#recoveryMsMax / 1000} s after ${name} ended, the cluster still does not serve`,
        });
      try {
        if (this.#nodes instanceof ChaosPair) await this.#nodes.caughtUp();
      } catch (thrown) {
        return this.violated({ workload: 'all', text: `after ${name}: ${errorText(thrown)}` });
      }
    }
  }

  /** Returns whether the shard answers a command sent after this time. */
  async #servesAfter(shard: number, ms: number): Promise<boolean> {
    while ((this.#answeredMs.get(shard) ?? 0) < ms) {
      if (performance.now() - ms > this.#recoveryMsMax) return false;
      await pause(POLL_MS);
    }
    return true;
  }

  // --- Notes

  get movesSlots(): boolean {
    return this.#nodes instanceof ChaosShards;
  }

  command(
    workload: string,
    { id }: { readonly id: number },
    args: readonly string[],
    { kind, calledMs, returnedMs, node, reply, error }: Outcome,
  ): void {
    this.counts[kind]++;
    // A standby answers its consumer of the change stream also while no cluster takes writes.
    if (kind === 'answered' && id <= CLIENTS) {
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
      command: args,
      ...(error === undefined ? { reply } : { [kind]: error }),
    });
  }

  violated(finding: Finding): void {
    this.findings.add(finding);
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
