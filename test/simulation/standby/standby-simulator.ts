// Runs one seed of a primary and its standby, with switchovers all the time, and in some runs also forced failovers.
// link.ts is the network between them; role-checker.ts and clients.ts have the rules that hold at every step.
//
// Once the faults stop:
// - A replaced primary is fenced without help, and a switchover that has begun ends.
// - One more switchover succeeds.
// - Every node of the standby gets the data of the primary.
// - No job is lost, unless by a forced failover (clusters/jobs.ts).
import { KiB } from '../../../src/base/limits.ts';
import { Prng } from '../../../src/base/prng.ts';
import { digestText, type Machine } from '../../../src/engine/machine/machine.ts';
import type { StandbyState } from '../../../src/features/standby/machine/state.ts';
import { PAGE_BYTES } from '../../../src/server/links/steps.ts';
import type { Client } from '../clusters/client.ts';
import { Clusters } from '../clusters/clusters.ts';
import { Ledger } from '../clusters/ledger.ts';
import { FAULT_KINDS } from '../faults.ts';
import type { RunOptions } from '../simulator.ts';
import { type Era, StandbyClient, type StandbyWorld } from './clients.ts';
import { Link } from './link.ts';
import { Operator } from './operator.ts';
import { RegionLog } from './region-log.ts';
import { checkOnce, RoleChecker } from './role-checker.ts';

const NAMES = ['east', 'west'];
/** Largest error of a region's clocks. */
const SKEW_MS_MAX = 1500;
/** Backlog of two blocks, far below the least that the directive allows. */
const SMALL_BACKLOG_BYTES = 128 * KiB;

export class StandbySimulator extends Clusters implements StandbyWorld {
  readonly logs = NAMES.map((name) => new RegionLog(name));
  readonly eras: Era[] = [];
  readonly ballastBytes: number;
  readonly clientCounts = { 'standby reads': 0, 'ids retried across a promotion': 0 };
  readonly #prng: Prng;
  readonly #link: Link;
  readonly #roles: RoleChecker;
  /** Chance of a fault just when a role changes. */
  readonly #pointChance: number;

  constructor(options: RunOptions) {
    super(options);
    const prng = (this.#prng = new Prng(options.seed, 50));
    this.#link = new Link(this, NAMES, options.seed, options.without ?? []);
    this.#pointChance = prng.pick([0, 0.2, 0.5]);
    this.ballastBytes = prng.pick([0, 0, 60 * KiB, 300 * KiB]);
    const hasSmallBacklog = this.ballastBytes > 0 && prng.chance(0.8);
    for (const log of this.logs) this.#addRegion(log, hasSmallBacklog);
    const hasSnapshots = [...this.clusters.values()].some(({ snapshots }) => snapshots.enabled);
    this.#roles = new RoleChecker(hasSmallBacklog || hasSnapshots);
    this.#beginEra(false);
  }

  #addRegion(log: RegionLog, hasSmallBacklog: boolean): void {
    const prng = this.#prng;
    const drawn = {
      nodes: prng.chance(0.75) ? 3 : 1,
      faults: FAULT_KINDS.filter((kind) => prng.chance(kind === 'crash' ? 0.8 : 0.4) && kind !== 'wall-jump'),
      faultGapMs: 800 + prng.unit() * 3000,
      entryBytesMax: this.ballastBytes > 0 ? PAGE_BYTES + this.ballastBytes : 16 * KiB,
      snapshotProfile: { gapMs: (this.ballastBytes > 0 ? 700 : 200) + prng.unit() * 1000 },
      // Heartbeats would take much of the time of a run.
      timing: { tickMs: 30, heartbeatTicks: 2, electionTicks: 6 + prng.below(3) },
      network: { meanMs: 0.2 + prng.unit() * 2 },
    };
    const searchesExpired = prng.chance(0.6);
    this.add(log.name, drawn, {
      wallSkewMs: (prng.unit() * 2 - 1) * SKEW_MS_MAX,
      committed: (entry) => this.#committed(log, entry),
      serverOptions: (life) => ({ clusterId: log.name, dial: (address) => this.#link.dial(log.name, life, address) }),
      started: ({ node, server }) => {
        if (!node.hasData) return;
        server.expiry.active = searchesExpired;
        if (hasSmallBacklog)
          Object.assign(server.options.config.values, { 'standby-backlog-bytes': SMALL_BACKLOG_BYTES });
      },
    });
  }

  #beginEra(isOver: boolean): void {
    this.eras.push({ tag: `{${this.eras.length}}`, ledger: new Ledger(), isOver });
  }

  #committed(log: RegionLog, entry: Uint8Array): void {
    const other = this.logs.find((each) => each !== log)!;
    const tags = this.eras.map(({ tag }) => tag);
    log.commit(entry, this.scheduler.nowMs, tags, (before, had) => {
      if (log.role !== before.role.kind) this.#roleChanged(log, before);
      this.#roles.applied(log, other, before, had);
      if (this.eras.at(-1)!.isOver && this.#isUndisputed) this.#beginEra(false);
    });
    this.jobs?.committed(log.machine);
  }

  #roleChanged(log: RegionLog, before: StandbyState): void {
    const { role, epoch } = log.state;
    const how = role.kind === 'primary' ? ` (${role.takeover?.kind})` : '';
    this.trace(`--- ${log.name} was ${before.role.kind}, and is ${role.kind}${how} in epoch ${epoch}`);
    if (role.kind === 'primary' && role.takeover?.kind !== 'planned' && !this.eras.at(-1)!.isOver) {
      this.eras.at(-1)!.isOver = true;
      this.#beginEra(true);
    }
    if (this.isCalm || !this.#prng.chance(this.#pointChance)) return;
    const { faults, nodes } = this.#prng.pick([...this.clusters.values()]);
    const leader = nodes.find(({ life }) => life?.engine.isLeader === true);
    if (leader !== undefined && this.#prng.chance(0.4)) faults.crashSoon(leader, 'a role has changed');
    else this.scheduler.after(0, () => this.#link.strike());
  }

  /** True unless a replaced primary may still take writes. */
  get #isUndisputed(): boolean {
    return (
      this.logs.every(({ state }) => state.fencing === undefined) && this.logs.some(({ role }) => role !== 'primary')
    );
  }

  protected get counts(): Readonly<Record<string, number>> {
    const counts: Record<string, number> = { ...this.#roles.counts, ...this.#link.counts, ...this.clientCounts };
    for (const { ledger } of this.eras)
      for (const [name, count] of Object.entries(ledger.counts)) counts[name] = (counts[name] ?? 0) + count;
    return counts;
  }

  protected get stateText(): string {
    return this.logs.map(({ name, state }) => `${name} ${JSON.stringify(state)}`).join('; ');
  }

  protected play(): void {
    const { seed, chaosMs, forces, workload } = this.options;
    const prng = new Prng(seed, 53);
    const [lastsMs, thinkMs, count] = [2500 + prng.unit() * 3000, 5 + prng.below(25), 3 + prng.below(4)];
    const [gapMs, linkGapMs, drawnForces] = [30 + prng.below(250), 400 + prng.below(3000), prng.chance(0.5)];
    const clients = Array.from(
      { length: workload?.clients ?? count },
      (_, i) => new StandbyClient(this, `c${i}`, new Prng(seed, 101 + i)),
    );
    const operator = new Operator(this, 'operator', new Prng(seed, 100));
    for (const cluster of this.clusters.values()) cluster.begin();
    for (const client of clients) client.start(client.work(thinkMs));
    const workers = this.startWorkers((name, own) => new StandbyClient(this, name, own));
    const beforeForce = (): void => {
      if (prng.chance(0.5)) this.#link.cut(prng.unit() * 1000);
    };
    operator.start(operator.operate({ gapMs, forceShare: (forces ?? drawnForces) ? 0.35 : 0, beforeForce }));
    this.#link.start(linkGapMs);
    this.documents?.start();
    while (this.scheduler.step(chaosMs ?? lastsMs));

    this.heal();
    this.#link.heal();
    this.await('the operator has an answer', () => !operator.isBusy);
    // An order whose reply the operator gave up on may still take effect, and undo the last switchover.
    this.await('no order is under way', () => !this.#hasWritesUnderWay);
    this.#settle(operator, [...clients, ...workers]);
  }

  get #hasWritesUnderWay(): boolean {
    return [...this.clusters.values()].some(({ nodes }) =>
      nodes.some(
        ({ life }) =>
          life?.serves === true &&
          (life.engineThread.isStalled || life.consensusThread.isStalled || life.engine.unappliedBytes() > 0),
      ),
    );
  }

  #settle(operator: Operator, clients: readonly Client<StandbyWorld>[]): void {
    this.await('a replaced primary is fenced', () => this.#isUndisputed, 'fence');
    const primary = (): RegionLog | undefined => this.logs.find(({ role }) => role === 'primary');
    this.await('one region takes writes', () => primary() !== undefined);
    this.await('the clients have their answers', () => clients.every(({ isBusy }) => !isBusy));
    operator.start(operator.switchOver(this.logs.find(({ role }) => role !== 'primary')!));
    this.await('one more switchover succeeds', () => !operator.isBusy);
    operator.start(operator.readAll());
    this.await('every key is read', () => !operator.isBusy);
    for (const { ledger, isOver } of this.eras) ledger.check(!isOver);
    this.checkJobs([this.eras.at(-1)!.tag], [primary()!.machine]);
    this.await('the standby has caught up', () => this.#hasCaughtUp());
    for (const log of this.logs) checkOnce(log);
  }

  #hasCaughtUp(): boolean {
    const standby = this.logs.find(({ state: { role } }) => role.kind === 'follower' && role.position !== undefined);
    const primary = this.logs.find(({ role }) => role === 'primary');
    if (standby === undefined || primary === undefined || standby.state.problem !== undefined) return false;
    if (standby.data?.digest !== primary.data?.digest) return false;
    return this.logs.every(({ machine, name }) => {
      const { members, nodes } = this.clusters.get(name)!;
      const digestOf = ({ keyspace }: Machine): string => digestText(keyspace.digest());
      return nodes
        .filter(({ hasData, id }) => hasData && members.isMember(id))
        .every(({ life }) => life?.machine.bootstrapped === true && digestOf(life.machine) === digestOf(machine));
    });
  }
}
