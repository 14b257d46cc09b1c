// Runs one seed of two or three shards whose slots move all the time, while users and settings change. The shards find
// and ask each other by their real code, over faulty links (links.ts). In most seeds shards also join, leave and are
// restored (second-day.ts).
//
// Rules, besides those of consensus and of clusters/ledger.ts and clusters/jobs.ts:
// - After every commit in any log, no slot is open in two logs of one set of shards, unless an operator has used force.
//   Every slot is owned in one, unless a shard was restored or lost.
// - Once the faults stop, every move ends, every slot opens, a new one succeeds, and no shard keeps a key of a foreign slot.
// - Then every node has the right map, and the same users and settings (agreement.ts), and publications arrive.
// - While the shards stay the same, their logs can be restored to any time (restores.ts).
import { entryIndex, entryTerm, entryTimeMs } from '../../../src/base/entry.ts';
import { Prng } from '../../../src/base/prng.ts';
import { shareOfSlots, SLOTS } from '../../../src/base/slot-ranges.ts';
import { SlotSet } from '../../../src/base/slot-set.ts';
import { keySlot } from '../../../src/commands/cluster/slots.ts';
import { NO_CLIENTS } from '../../../src/engine/machine/apply-sink.ts';
import type { Machine } from '../../../src/engine/machine/machine.ts';
import { areRelated } from '../../../src/features/shards/machine/lines.ts';
import { ownershipOf } from '../../../src/features/shards/machine/part.ts';
import type { OwnershipRecord } from '../../../src/features/shards/machine/record.ts';
import type { Ownership } from '../../../src/features/shards/machine/state.ts';
import { keeperOf } from '../../lib/features.ts';
import { Clusters } from '../clusters/clusters.ts';
import { Ledger } from '../clusters/ledger.ts';
import { logMachine } from '../clusters/log-machine.ts';
import { FAULT_KINDS } from '../faults.ts';
import type { ClusterPart, RunOptions, Simulator } from '../simulator.ts';
import { Violation } from '../trace.ts';
import { Administrator } from './administrator.ts';
import { itemDifference, mapDifference } from './agreement.ts';
import { ShardClient, type ShardWorld } from './clients.ts';
import { Configs } from './configs.ts';
import { clusterAt, Links } from './links.ts';
import { Publisher, Subscriber } from './publications.ts';
import { Restores } from './restores.ts';
import { SecondDay } from './second-day.ts';

/** Largest error of a shard's clocks. Shards whose times differ by much more refuse to move slots. */
const SKEW_MS_MAX = 500;
const STEP_BYTES_MAX = 4096;
/** Share of lives with a subscriber. Followers without one apply in bulk, which must be run too. */
const SUBSCRIBED_SHARE = 0.3;

/** How a cluster begins. */
interface Beginning {
  readonly name: string;
  readonly firstSlots?: SlotSet;
  /** Slot state from a backup. Its keys are not simulated. */
  readonly restored?: OwnershipRecord;
  readonly seeds: readonly Shard[];
}

/** A cluster that is a shard, or wants to be. */
export interface Shard {
  readonly name: string;
  readonly id: string;
  readonly cluster: Simulator;
  /** Machine that tails its committed log. */
  readonly log: Machine;
  /** An operator has made it a shard of production, or is trying to. */
  isWanted: boolean;
  /** An operator has taken its place by force, and accepts that it may go on serving. */
  isForcedOut: boolean;
  isDestroyed: boolean;
}

export class ShardSimulator extends Clusters {
  readonly tags: readonly string[];
  readonly ledger = new Ledger();
  /** All clusters by id, and the shards of production by name. */
  readonly all = new Map<string, Shard>();
  readonly production = new Map<string, Shard>();
  /** The operator restores or forgets shards, so clients could not tell a lost write from an intended one. */
  readonly losesData: boolean;
  /** Clusters by the names under which clients know them. */
  readonly #served = new Map<string, Simulator>();
  readonly #secondDay: SecondDay | undefined;
  readonly #restores: Restores | undefined;
  readonly #prng: Prng;
  readonly #links: Links;
  readonly #administrator: Administrator;
  /** Every slot has had a shard. */
  #hasBegun = false;
  /** Slots that a commit has opened in a shard, with the time of that commit. */
  readonly #openings: { readonly name: string; readonly slots: SlotSet; readonly atMs: number }[] = [];
  readonly #counts = { 'slots closed': 0, 'slots opened': 0, 'slots reopened': 0 };

  constructor(options: RunOptions) {
    const isSecondDay = options.documents !== true && (options.secondDay ?? new Prng(options.seed, 42).chance(0.6));
    // A destroyed cluster must not get new members.
    super(isSecondDay ? { ...options, membership: false } : options);
    const prng = (this.#prng = new Prng(options.seed, 40));
    this.#secondDay = isSecondDay ? new SecondDay(this, new Prng(options.seed, 43)) : undefined;
    this.#restores = isSecondDay ? undefined : new Restores();
    this.losesData = isSecondDay && prng.chance(0.65);
    this.tags = ['{a}', '{b}', '{c}', '{d}'].slice(0, 2 + prng.below(3));
    this.#links = new Links(this, new Prng(options.seed, 44), options.soundLinks === true);
    this.#administrator = new Administrator(this.#worldOfClients(), 'admin', new Prng(options.seed, 45));
    const names = ['A', 'B', 'C'].slice(0, prng.chance(isSecondDay ? 0.4 : 0.7) ? 2 : 3);
    for (const [place, name] of names.entries()) {
      const seeds = place === 0 ? [] : [prng.pick([...this.all.values()])];
      this.promote(this.start({ name, firstSlots: SlotSet.of([shareOfSlots(place, names.length)]), seeds }));
    }
  }

  start(beginning: Beginning): Shard {
    const prng = this.#prng;
    const { name, restored, seeds } = beginning;
    const id = `${name}${this.all.size}`;
    const drawn = {
      nodes: prng.chance(this.#secondDay === undefined ? 0.8 : 0.35) ? 3 : 1,
      faults: FAULT_KINDS.filter((kind) => prng.chance(kind === 'crash' ? 0.8 : 0.4) && kind !== 'wall-jump'),
      faultGapMs: 300 + prng.unit() * 1500,
      entryBytesMax: STEP_BYTES_MAX,
    };
    const cluster = this.add(id, drawn, this.#part(id, beginning));
    const shard = { name, id, cluster, log: logMachine() };
    ownershipOf(shard.log).restore(restored);
    this.all.set(id, { ...shard, isWanted: false, isForcedOut: false, isDestroyed: false });
    this.trace(
      `--- ${id} begins${restored === undefined ? '' : ' as a copy'}, seeds ${seeds.map((seed) => seed.id).join()}`,
    );
    cluster.begin();
    return this.all.get(id)!;
  }

  promote(shard: Shard): void {
    shard.isWanted = true;
    this.production.set(shard.name, shard);
    this.#served.set(shard.name, shard.cluster);
  }

  destroy(shard: Shard): void {
    this.trace(`--- ${shard.id} is destroyed`);
    shard.isDestroyed = true;
    for (const node of shard.cluster.nodes) node.keepDown();
  }

  /** Slots that no shard of production has. */
  get orphans(): SlotSet {
    return this.#states.reduce((left, { owned }) => left.without(owned), SlotSet.ALL);
  }

  get opened(): SlotSet {
    return this.#states.reduce((all, { open }) => all.with(open), SlotSet.NONE);
  }

  get #states(): Ownership[] {
    return Array.from(this.production.values(), ({ log }) => ownershipOf(log));
  }

  #part(
    id: string,
    { name, firstSlots = SlotSet.NONE, restored, seeds }: Beginning,
  ): Omit<ClusterPart, 'scheduler' | 'trace'> {
    const prng = this.#prng;
    // Small steps make a move of a few keys as long as a real one.
    const stepSize = {
      bytes: prng.pick([64, STEP_BYTES_MAX]),
      keys: prng.pick([2, 8, 100]),
      keysExamined: prng.pick([8, 1000]),
    };
    const searchesExpired = prng.chance(0.3);
    const seedIds = seeds.map((seed) => seed.id);
    const configs = new Configs(name, id, firstSlots, seedIds);
    return {
      domain: id,
      wallSkewMs: (prng.unit() * 2 - 1) * SKEW_MS_MAX,
      committed: (entry) => this.#committed(this.all.get(id)!, entry),
      serverOptions: (life) => ({ clusterId: id, config: configs.of(life), dial: this.#links.dialOf(life) }),
      prepare: (machine) => ownershipOf(machine).restore(restored),
      started: (life) => {
        const { node, server } = life;
        if (!node.hasData) return;
        // Without the search, expired keys are still there when their slot moves.
        server.expiry.active = searchesExpired;
        keeperOf(server).source.stepSize = stepSize;
        if (prng.chance(SUBSCRIBED_SHARE)) new Subscriber(life, this.#secondDay !== undefined);
      },
    };
  }

  #committed(shard: Shard, entry: Uint8Array): void {
    const now = ownershipOf(shard.log);
    const { changes, open, owned } = now;
    shard.log.apply(entry.slice(), entryIndex(entry), entryTerm(entry), entryTimeMs(entry), NO_CLIENTS);
    this.jobs?.committed(shard.log);
    this.#restores?.committed(shard.name, shard.log, entry);
    if (now.changes === changes) return;
    if (this.opened.size === SLOTS && this.#states.every(({ isSharded }) => isSharded)) this.#restores?.begin();
    this.#openings.push({ name: shard.name, slots: now.open.without(open), atMs: this.scheduler.nowMs });
    this.trace(
      `--- the log of ${shard.id} has ${now.owned.text}, open ${now.open.text}, ${JSON.stringify(now.roster.record)}`,
    );
    if (changes > 0 && now.open.size !== open.size)
      this.#counts[
        now.open.size < open.size ? 'slots closed' : now.owned === owned ? 'slots reopened' : 'slots opened'
      ]++;
    for (const other of this.all.values()) {
      if (other === shard || [shard, other].some(({ isDestroyed, isForcedOut }) => isDestroyed || isForcedOut))
        continue;
      const both = now.open.common(ownershipOf(other.log).open);
      if (!both.isEmpty && ((shard.isWanted && other.isWanted) || isRelated(shard, other)))
        throw new Violation('one owner', `${shard.id} and ${other.id} both let ${both.text} in`);
    }
    if (!this.losesData && this.#hasBegun && !this.orphans.isEmpty)
      throw new Violation('one owner', `no shard has ${this.orphans.text}`);
    this.#hasBegun ||= this.orphans.isEmpty;
  }

  protected get counts(): Readonly<Record<string, number>> {
    return {
      ...this.#counts,
      ...this.#links.counts,
      ...this.#administrator.counts,
      ...this.ledger.counts,
      ...this.#secondDay?.counts,
      ...this.#restores?.counts,
    };
  }

  protected get stateText(): string {
    const running = [...this.all.values()].filter(({ isDestroyed }) => !isDestroyed);
    return running.map(({ id, log }) => `\n${id} ${JSON.stringify(ownershipOf(log).record)}`).join('');
  }

  protected play(): void {
    const { seed, chaosMs, workload } = this.options;
    const prng = new Prng(seed, 41);
    const [lastsMs, thinkMs, gapMs, count] = [
      2000 + prng.unit() * 3000,
      5 + prng.below(30),
      30 + prng.below(200),
      3 + prng.below(4),
    ];
    const world = this.#worldOfClients();
    const clients = Array.from(
      { length: this.losesData ? 1 : 1 + (workload?.clients ?? count) },
      (_, i) => new ShardClient(world, `c${i}`, new Prng(seed, 100 + i)),
    );
    const operator = clients[0]!;
    const secondDay = this.#secondDay;
    for (const client of clients) client.start(client === operator ? client.operate(gapMs) : client.work(thinkMs));
    const workers = this.losesData ? [] : this.startWorkers((name, own) => new ShardClient(world, name, own));
    const [administrator, publisher] = [this.#administrator, new Publisher(world, 'news', new Prng(seed, 46))];
    administrator.start(administrator.change(prng.pick([100, 500])));
    publisher.start(publisher.publish(100));
    secondDay?.start(secondDay.operate());
    this.documents?.start();
    while (this.scheduler.step(chaosMs ?? (secondDay === undefined ? lastsMs : 2 * lastsMs)));

    this.heal();
    // Healing starts every node that is down.
    for (const shard of this.all.values()) if (shard.isDestroyed) this.destroy(shard);
    const callers = [...clients, ...workers, administrator, publisher, secondDay];
    this.await('the clients have their answers', () => callers.every((one) => one?.isBusy !== true));
    this.await('every move has ended', () => this.#isQuiet(false));
    secondDay?.start(secondDay.takeOrphans());
    this.await('every slot is open', () => this.opened.size === SLOTS && this.#isQuiet(false));
    for (const name of this.#served.keys()) if (!this.production.has(name)) this.#served.delete(name);
    const last = new ShardClient(world, 'last', new Prng(seed, 99));
    // The order to move is a write, so it would wait for a pause of the giving shard.
    const slot = keySlot(Buffer.from(this.tags[0]!), 0, this.tags[0]!.length);
    const others = [...this.production.values()].flatMap(({ cluster, log }) =>
      ownershipOf(log).open.has(slot) ? [] : cluster,
    );
    this.duringPause(others, () => {
      last.start(last.moveOnce(this.tags[0]!));
      this.await('one more move succeeds', () => !last.isBusy);
    });
    last.start(last.readAll());
    this.await('every key is read', () => !last.isBusy);
    this.ledger.check();
    this.await('the keys of foreign slots are deleted', () => this.#isQuiet(true));
    const logs = Array.from(this.production.values(), ({ log }) => log);
    for (const log of logs) checkNoForeignKeys(log);
    this.checkJobs(this.tags, logs);
    this.#restores?.check(new Prng(seed, 47));
    this.#awaitAgreement(publisher);
  }

  #awaitAgreement(publisher: Publisher): void {
    const shards = [...this.production.values()];
    const awaitNone = (rule: string, differenceOf: (all: readonly Shard[]) => string | undefined): void =>
      this.await(
        () => differenceOf(shards)!,
        () => differenceOf(shards) === undefined,
        rule,
      );
    awaitNone('map', mapDifference);
    const administrator = this.#administrator;
    administrator.start(administrator.logInEverywhere());
    publisher.start(publisher.reachEveryShard());
    this.await('a new user logs in on every shard', () => !administrator.isBusy, 'items');
    awaitNone('items', itemDifference);
    this.await('publications reach every shard', () => !publisher.isBusy, 'publications');
  }

  #worldOfClients(): ShardWorld {
    const { ledger, scheduler, tags } = this;
    const shardAt = (address: string): string | undefined => this.all.get(clusterAt(address))?.name;
    const trace = (text: string): void => this.trace(text);
    const wasClosed = (shard: string, slot: number, sinceMs: number): boolean =>
      this.#openings.some(({ name, slots, atMs }) => name === shard && atMs >= sinceMs && slots.has(slot)) ||
      [...this.all.values()].some(({ name, log }) => name === shard && !ownershipOf(log).open.has(slot));
    const world = { clusters: this.#served, ledger, scheduler, shardAt, tags, trace, wasClosed };
    return Object.defineProperty(world, 'isCalm', { get: () => this.isCalm }) as typeof world & { isCalm: boolean };
  }

  /** `isTidy`: also no shard waits for a source that has given up, or has keys to delete. */
  #isQuiet(isTidy: boolean): boolean {
    return this.#states.every(
      ({ isSharded, move, giving, unconfirmed, hasForeignKeys }) =>
        isSharded && (move ?? giving ?? unconfirmed) === undefined && !(isTidy && hasForeignKeys),
    );
  }
}

const isRelated = (one: Shard, other: Shard): boolean =>
  areRelated(ownershipOf(one.log).roster.lines, ownershipOf(other.log).roster.lines);

function checkNoForeignKeys(machine: Machine): void {
  const { keyspace } = machine;
  const ownership = ownershipOf(machine);
  const db = keyspace.database(0);
  for (let position = 0; position < db.size; position++) {
    const { bytes, start, end } = keyspace.keySpan(db.at(position));
    if (!ownership.owned.has(keySlot(bytes, start, end)))
      throw new Violation('strays', `${ownership.name} keeps ${keyspace.keyText(db.at(position))}`);
  }
}
