// Runs one seed of two or three shards whose slots move all the time. Commands between shards are lost, doubled, and
// delivered long after their sender has given up. In most seeds shards also join, leave and are restored (second-day.ts).
//
// Rules, besides those of consensus and of clusters/ledger.ts:
// - After every commit in any log, no slot is open in two logs of one set of shards, unless an operator has used force.
//   Every slot is owned in one, unless a shard was restored or lost.
// - Once the faults stop, every move ends, every slot opens, a new one succeeds, and no shard keeps a key of a foreign slot.
import { entryIndex, entryTerm, entryTimeMs } from '../../../src/base/entry.ts';
import { Prng } from '../../../src/base/prng.ts';
import { shareOfSlots, SLOTS } from '../../../src/base/slot-ranges.ts';
import { SlotSet } from '../../../src/base/slot-set.ts';
import { keySlot } from '../../../src/commands/cluster/slots.ts';
import { NO_CLIENTS } from '../../../src/engine/machine/apply-sink.ts';
import type { Machine } from '../../../src/engine/machine/machine.ts';
import { areRelated } from '../../../src/features/shards/machine/lines.ts';
import { ownershipOf, slotsOf } from '../../../src/features/shards/machine/part.ts';
import type { OwnershipRecord } from '../../../src/features/shards/machine/record.ts';
import type { Ownership } from '../../../src/features/shards/machine/state.ts';
import { listedShards } from '../../../src/features/shards/server/listed-shards.ts';
import type { ShardReport } from '../../../src/features/shards/server/report.ts';
import type { ShardNetwork } from '../../../src/features/shards/server/slots/shard-options.ts';
import type { Word } from '../../../src/server/links/connection.ts';
import { servicesWith, keeperOf } from '../../lib/features.ts';
import { Clusters } from '../clusters/clusters.ts';
import { Connection } from '../clusters/connection.ts';
import { Ledger } from '../clusters/ledger.ts';
import { logMachine } from '../clusters/log-machine.ts';
import { FAULT_KINDS } from '../faults.ts';
import type { Life } from '../node.ts';
import type { ClusterPart, RunOptions, Simulator } from '../simulator.ts';
import { Violation } from '../trace.ts';
import { ShardClient, type ShardWorld } from './clients.ts';
import { SecondDay } from './second-day.ts';

/** Largest error of a shard's clocks. Shards whose times differ by much more refuse to move slots. */
const SKEW_MS_MAX = 500;
const LATE_MS_MAX = 3000;
const HANG_CHANCE = 0.1;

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
  /** Clusters whose addresses it knows. */
  readonly known: Set<Shard>;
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
  readonly #prng: Prng;
  /** Chance of each fault for a command between shards. */
  readonly #troubleChance: number;
  /** No command passes between shards until this time. */
  #cutUntilMs = 0;
  /** Every slot has had a shard. */
  #hasBegun = false;
  /** OPENs that hang in the network, by attempt. Each arrives at about the time of the REFUSE that follows it. */
  readonly #hanging = new Map<string, () => void>();
  readonly #counts = { 'slots closed': 0, 'slots opened': 0, 'slots reopened': 0, 'late commands': 0 };

  constructor(options: RunOptions) {
    const isSecondDay = options.documents !== true && (options.secondDay ?? new Prng(options.seed, 42).chance(0.6));
    // A destroyed cluster must not get new members.
    super(isSecondDay ? { ...options, membership: false } : options);
    const prng = (this.#prng = new Prng(options.seed, 40));
    this.#secondDay = isSecondDay ? new SecondDay(this, new Prng(options.seed, 43)) : undefined;
    this.losesData = isSecondDay && prng.chance(0.65);
    this.tags = ['{a}', '{b}', '{c}', '{d}'].slice(0, 2 + prng.below(3));
    this.#troubleChance = prng.pick([0, 0.01, 0.05]);
    const names = ['A', 'B', 'C'].slice(0, prng.chance(isSecondDay ? 0.4 : 0.7) ? 2 : 3);
    for (const [place, name] of names.entries())
      this.promote(this.start({ name, firstSlots: SlotSet.of([shareOfSlots(place, names.length)]), seeds: [] }));
    for (const shard of this.all.values()) for (const other of this.all.values()) shard.known.add(other);
  }

  start(beginning: Beginning): Shard {
    const prng = this.#prng;
    const { name, restored, seeds } = beginning;
    const id = `${name}${this.all.size}`;
    const drawn = {
      nodes: prng.chance(this.#secondDay === undefined ? 0.8 : 0.35) ? 3 : 1,
      faults: FAULT_KINDS.filter((kind) => prng.chance(kind === 'crash' ? 0.8 : 0.4) && kind !== 'wall-jump'),
      faultGapMs: 300 + prng.unit() * 1500,
    };
    const cluster = this.add(id, drawn, this.#part(id, beginning));
    const shard = { name, id, cluster, log: logMachine(), known: new Set(seeds) };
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
    const stepSize = { bytes: prng.pick([64, 4096]), keys: prng.pick([2, 8, 100]), keysExamined: prng.pick([8, 1000]) };
    const searchesExpired = prng.chance(0.3);
    return {
      wallSkewMs: (prng.unit() * 2 - 1) * SKEW_MS_MAX,
      committed: (entry) => this.#committed(this.all.get(id)!, entry),
      serverOptions: (life) => ({
        clusterId: id,
        services: servicesWith({ name, firstSlots, hasSeeds: seeds.length > 0, network: this.#network(id, life) }),
      }),
      prepare: (machine) => ownershipOf(machine).restore(restored),
      started: ({ machine, node, server }) => {
        const ownership = ownershipOf(machine);
        if (!node.hasData) return;
        // Without the search, expired keys are still there when their slot moves.
        server.expiry.active = searchesExpired;
        keeperOf(server).source.stepSize = stepSize;
        slotsOf(server.engine.machine).redirect = (slot) =>
          `MOVED ${slot} ${ownership.owned.has(slot) ? name : (this.#reportedOwner(slot) ?? ownership.givenTo(slot))}`;
      },
    };
  }

  /** Once the faults stop, reports tell every shard the owner. After a restore, `givenTo` alone can lead in a circle. */
  #reportedOwner(slot: number): string | undefined {
    return this.isCalm ? this.#states.find(({ owned }) => owned.has(slot))?.name : undefined;
  }

  /** Addresses spread as reports do: to whoever is called, and from a related cluster to its caller. */
  #network(id: string, life: Life): ShardNetwork {
    const own = (): Shard => this.all.get(id)!;
    const others = (): Shard[] => [...own().known].filter((other) => other !== own());
    const listed = (): Map<string, { readonly shard: Shard }> =>
      listedShards(
        own().name,
        ownershipOf(life.machine).roster,
        others().map((shard) => {
          const { roster, standing } = ownershipOf(shard.log);
          const report = { name: shard.name, clusterId: shard.id, lines: roster.lines, standing } as ShardReport;
          return { shard, report, lostMs: shard.isDestroyed ? 0 : undefined };
        }),
      );
    const ask = (to: Shard | undefined, words: readonly Word[], done: (reply: string) => void): void => {
      if (to === undefined) return void life.engineThread.post(1, () => done('-IOERR no address is known'));
      this.#carry(life, to.id, words, (reply) => {
        if (!reply.startsWith('-')) {
          to.known.add(own());
          if (isRelated(own(), to)) for (const other of to.known) if (isRelated(to, other)) own().known.add(other);
        }
        done(reply);
      });
    };
    return {
      names: () => [...listed().keys()],
      ask: (name, words, done) => ask(listed().get(name)?.shard, words, done),
      clusters: others,
      askCluster: (to, words, done) =>
        ask(
          others().find((other) => other.id === to.id),
          words,
          done,
        ),
      hasAllSeeds: () => false,
    };
  }

  /** Carries a command from one shard to another, and the reply back. */
  #carry(life: Life, to: string, words: readonly Word[], done: (reply: string) => void): void {
    const prng = this.#prng;
    const strikes = (): boolean => !this.isCalm && prng.chance(this.#troubleChance);
    const step = words
      .slice(1, 8)
      .filter((word) => typeof word !== 'object')
      .join(' ');
    const answer = (reply: string, delayMs: number): void => {
      life.engineThread.post(delayMs, () => done(reply));
      life.node.sim.trace(`n${life.node.id} ${step} ← ${reply.slice(0, 80)}`);
    };
    const deliver = (then: (reply: string) => void): void => {
      const connection = Connection.to(this.clusters.get(to)!, prng, 0.7, true);
      if (connection === undefined) return then('-IOERR no node runs');
      connection.ask([words], (replies) => {
        connection.close();
        then(replies === undefined ? '-IOERR the connection ended' : String(replies[0]));
      });
    };
    const deliverLate = (): void => {
      this.#counts['late commands']++;
      deliver((reply) => this.trace(`late: ${step} ← ${reply}`));
    };
    const attempt = words.slice(3, 6).join(' ');
    if (words[2] === 'OPEN' && (this.#hanging.has(attempt) || (!this.isCalm && prng.chance(HANG_CHANCE)))) {
      this.#hanging.set(attempt, deliverLate);
      // It also comes during later attempts, just when they have as many steps.
      this.#hanging.set([words[3], words[4], words[6]].join(), deliverLate);
      life.engine.requests.transfer(0, () => undefined);
      return answer('-IOERR no answer', prng.unit() * 300);
    }
    const hanging = this.#hanging.get(words[2] === 'REFUSE' ? attempt : [words[2], words[3], words[5]].join());
    if (hanging !== undefined) this.scheduler.after(prng.unit() * prng.pick([1, 10, 10, 2000]), hanging);
    if (words[2] === 'OPEN') life.node.sim.faults.point(life.node, 'OPEN is on its way');
    if (words[2] === 'OPEN' && strikes()) this.#cutUntilMs = this.scheduler.nowMs + prng.unit() * 2 * LATE_MS_MAX;
    const isLost = (!this.isCalm && this.scheduler.nowMs < this.#cutUntilMs) || strikes();
    if (isLost ? prng.chance(0.3) : strikes()) this.scheduler.after(prng.unit() * LATE_MS_MAX, deliverLate);
    if (isLost) answer('-IOERR lost', prng.unit() * 300);
    else deliver((reply) => answer(strikes() ? '-IOERR the reply is lost' : reply, prng.unit() * 2));
  }

  #committed(shard: Shard, entry: Uint8Array): void {
    const now = ownershipOf(shard.log);
    const { changes, open, owned } = now;
    shard.log.apply(entry.slice(), entryIndex(entry), entryTerm(entry), entryTimeMs(entry), NO_CLIENTS);
    if (now.changes === changes) return;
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
    return { ...this.#counts, ...this.ledger.counts, ...this.#secondDay?.counts };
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
    secondDay?.start(secondDay.operate());
    this.documents?.start();
    while (this.scheduler.step(chaosMs ?? (secondDay === undefined ? lastsMs : 2 * lastsMs)));

    this.heal();
    // Healing starts every node that is down.
    for (const shard of this.all.values()) if (shard.isDestroyed) this.destroy(shard);
    this.await('the clients have their answers', () => [...clients, secondDay].every((one) => one?.isBusy !== true));
    this.await('every move has ended', () => this.#isQuiet(false));
    secondDay?.start(secondDay.takeOrphans());
    this.await('every slot is open', () => this.opened.size === SLOTS && this.#isQuiet(false));
    for (const name of this.#served.keys()) if (!this.production.has(name)) this.#served.delete(name);
    const last = new ShardClient(world, 'last', new Prng(seed, 99));
    last.start(last.moveOnce(this.tags[0]!));
    this.await('one more move succeeds', () => !last.isBusy);
    last.start(last.readAll());
    this.await('every key is read', () => !last.isBusy);
    this.ledger.check();
    this.await('the keys of foreign slots are deleted', () => this.#isQuiet(true));
    for (const { log } of this.production.values()) checkNoForeignKeys(log);
  }

  #worldOfClients(): ShardWorld {
    const { ledger, scheduler, tags } = this;
    const world = { clusters: this.#served, ledger, scheduler, tags, trace: (text: string) => this.trace(text) };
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
