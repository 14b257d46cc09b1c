// Runs one seed of a primary and its standby, with switchovers all the time, and in some runs also forced failovers.
// link.ts is the network between them; role-checker.ts and clients.ts have the rules that hold at every step.
//
// Once the faults stop:
// - A replaced primary is fenced without help, and a switchover that has begun ends.
// - One more switchover succeeds, also during a pause of clients.
// - Every node of the standby gets the data of the primary.
// - No job is lost, unless by a forced failover (clusters/jobs.ts).
import { Prng } from '../../../src/base/prng.ts';
import type { Client } from '../clusters/client.ts';
import { Clusters } from '../clusters/clusters.ts';
import type { RunOptions } from '../simulator.ts';
import { StandbyClient, type StandbyWorld } from './clients.ts';
import { type Habits, Operator } from './operator.ts';
import { type PairOptions, RegionPair, sumOf } from './region-pair.ts';
import { checkOnce } from './role-checker.ts';

/** Those who use one pair. */
export interface Crew {
  readonly pair: RegionPair;
  readonly operator: Operator;
  readonly clients: readonly Client<StandbyWorld>[];
}

const NO_WAITS: Pick<Habits, 'mayAttach' | 'mayPromote'> = { mayAttach: () => true, mayPromote: () => true };

/** Common part of the runs with one pair, and with one for each shard. */
export abstract class PairsSimulator extends Clusters {
  protected readonly pairs: RegionPair[] = [];

  protected addPair(options: Pick<PairOptions, 'names' | 'prefix' | 'seed'> & Partial<PairOptions>): void {
    const { jobs, options: run } = this;
    const add: PairOptions['add'] = (...args) => this.add(...args);
    this.pairs.push(new RegionPair({ world: this, without: run.without ?? [], jobs, add, ...options }));
  }

  protected get counts(): Readonly<Record<string, number>> {
    return sumOf(this.pairs.map(({ counts }) => counts));
  }

  protected get stateText(): string {
    return this.pairs.map(({ stateText }) => stateText).join('; ');
  }

  /** `seed` and `name` tell the crews of a run apart. */
  protected startCrew(pair: RegionPair, seed: number, name: string, habits: CrewHabits, waits = NO_WAITS): Crew {
    const { prng, count, thinkMs, gapMs, linkGapMs, forces } = habits;
    const clients = Array.from(
      { length: count },
      (_, i) => new StandbyClient(pair, `${name}c${i}`, new Prng(seed, 101 + i)),
    );
    const operator = new Operator(pair, `${name}operator`, new Prng(seed, 100));
    for (const client of clients) client.start(client.work(thinkMs));
    const workers = this.startWorkers((worker, own) => new StandbyClient(pair, name + worker, own));
    const beforeForce = (): void => {
      if (prng.chance(0.5)) pair.link.cut(prng.unit() * 1000);
    };
    operator.start(operator.operate({ ...waits, gapMs, forceShare: forces ? 0.35 : 0, beforeForce }));
    pair.link.start(linkGapMs);
    return { pair, operator, clients: [...clients, ...workers] };
  }

  protected drawHabits(): CrewHabits & { readonly lastsMs: number } {
    const { seed, chaosMs, forces, workload } = this.options;
    const prng = new Prng(seed, 53);
    const [lastsMs, thinkMs, count] = [2500 + prng.unit() * 3000, 5 + prng.below(25), 3 + prng.below(4)];
    const [gapMs, linkGapMs, drawnForces] = [30 + prng.below(250), 400 + prng.below(3000), prng.chance(0.5)];
    return {
      ...{ prng, thinkMs, gapMs, linkGapMs },
      ...{ lastsMs: chaosMs ?? lastsMs, count: workload?.clients ?? count, forces: forces ?? drawnForces },
    };
  }

  /** Ends the faults, and checks each pair. */
  protected settle(crews: readonly Crew[]): void {
    this.heal();
    for (const { pair } of crews) pair.link.heal();
    this.await('the operator has an answer', () => crews.every(({ operator }) => !operator.isBusy));
    // An order whose reply the operator gave up on may still take effect, and undo the last switchover.
    this.await('no order is under way', () => crews.every(({ pair }) => !pair.hasWritesUnderWay));
    for (const crew of crews) this.#settleOne(crew);
    const tags = this.pairs.map(({ eras }) => eras.at(-1)!.tag);
    this.checkJobs(
      tags,
      this.pairs.map(({ primary }) => primary!.machine),
    );
    this.await('the standby has caught up', () => this.pairs.every(({ hasCaughtUp }) => hasCaughtUp));
    for (const { logs } of this.pairs) for (const log of logs) checkOnce(log);
  }

  #settleOne({ pair, operator, clients }: Crew): void {
    this.await('a replaced primary is fenced', () => pair.isUndisputed, 'fence');
    this.await('one region takes writes', () => pair.primary !== undefined);
    this.await('the clients have their answers', () => clients.every(({ isBusy }) => !isBusy));
    this.duringPause([...pair.clusters.values()], () => {
      operator.start(operator.switchOver(pair.logs.find(({ role }) => role !== 'primary')!));
      this.await('one more switchover succeeds', () => !operator.isBusy);
    });
    operator.start(operator.readAll());
    this.await('every key is read', () => !operator.isBusy);
    for (const { ledger, isOver } of pair.eras) ledger.check(!isOver);
  }
}

interface CrewHabits {
  readonly prng: Prng;
  /** Number of clients. */
  readonly count: number;
  readonly thinkMs: number;
  /** Mean times between promotions, and between faults of the link. */
  readonly gapMs: number;
  readonly linkGapMs: number;
  readonly forces: boolean;
}

export class StandbySimulator extends PairsSimulator {
  constructor(options: RunOptions) {
    super(options);
    this.addPair({ names: ['east', 'west'], prefix: '', seed: options.seed });
  }

  protected play(): void {
    const habits = this.drawHabits();
    for (const cluster of this.clusters.values()) cluster.begin();
    const crew = this.startCrew(this.pairs[0]!, this.options.seed, '', habits);
    this.documents?.start();
    while (this.scheduler.step(habits.lastsMs));
    this.settle([crew]);
  }
}
