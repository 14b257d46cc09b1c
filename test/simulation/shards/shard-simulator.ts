// Runs one seed of two or three shards whose slots move all the time. Commands between shards are lost, doubled, and
// delivered long after their sender has given up.
//
// Rules, besides those of consensus and of clusters/ledger.ts:
// - After every commit in any log, no slot is open in two logs, and every slot is owned in one.
// - Once the faults stop, every move ends, a new one succeeds, and no shard keeps a key of a foreign slot.
import { entryIndex, entryTerm, entryTimeMs } from '../../../src/base/entry.ts';
import { Prng } from '../../../src/base/prng.ts';
import { shareOfSlots, SLOTS } from '../../../src/base/slot-ranges.ts';
import { SlotSet } from '../../../src/commands/ownership/slot-set.ts';
import { keySlot } from '../../../src/commands/slots.ts';
import { NO_CLIENTS } from '../../../src/engine/machine/apply-sink.ts';
import type { Machine } from '../../../src/engine/machine/machine.ts';
import type { Word } from '../../../src/server/ownership/shard-options.ts';
import { Clusters, logMachine } from '../clusters/clusters.ts';
import { Connection } from '../clusters/connection.ts';
import { Ledger } from '../clusters/ledger.ts';
import { FAULT_KINDS } from '../faults.ts';
import type { Life } from '../node.ts';
import type { ClusterPart, RunOptions } from '../simulator.ts';
import { Violation } from '../trace.ts';
import { ShardClient, type ShardWorld } from './clients.ts';

/** Largest error of a shard's clocks. Shards whose times differ by much more refuse to move slots. */
const SKEW_MS_MAX = 500;
const LATE_MS_MAX = 3000;
const HANG_CHANCE = 0.1;

export class ShardSimulator extends Clusters implements ShardWorld {
  readonly tags: readonly string[];
  readonly ledger = new Ledger();
  readonly #prng: Prng;
  /** Machines that follow the committed logs. */
  readonly #logs = new Map<string, Machine>();
  /** Chance of each fault for a command between shards. */
  readonly #troubleChance: number;
  /** No command passes between shards until this time. */
  #cutUntilMs = 0;
  /** OPENs that hang in the network, by attempt. Each arrives at about the time of the REFUSE that follows it. */
  readonly #hanging = new Map<string, () => void>();
  readonly #counts = { 'slots closed': 0, 'slots opened': 0, 'slots reopened': 0, 'late commands': 0 };

  constructor(options: RunOptions) {
    super(options);
    const prng = (this.#prng = new Prng(options.seed, 40));
    this.tags = ['{a}', '{b}', '{c}', '{d}'].slice(0, 2 + prng.below(3));
    this.#troubleChance = prng.pick([0, 0.01, 0.05]);
    const names = ['A', 'B', 'C'].slice(0, prng.chance(0.7) ? 2 : 3);
    for (const [place, name] of names.entries()) {
      const drawn = {
        nodes: prng.chance(0.8) ? 3 : 1,
        faults: FAULT_KINDS.filter((kind) => prng.chance(kind === 'crash' ? 0.8 : 0.4) && kind !== 'wall-jump'),
        faultGapMs: 300 + prng.unit() * 1500,
      };
      this.add(name, drawn, this.#part(name, names, SlotSet.of([shareOfSlots(place, names.length)])));
      this.#logs.set(name, logMachine());
    }
  }

  #part(name: string, names: readonly string[], firstSlots: SlotSet): Omit<ClusterPart, 'scheduler' | 'trace'> {
    const prng = this.#prng;
    // Small steps make a move of a few keys as long as a real one.
    const stepSize = { bytes: prng.pick([64, 4096]), keys: prng.pick([2, 8, 100]), looks: prng.pick([8, 1000]) };
    const searchesExpired = prng.chance(0.3);
    return {
      wallSkewMs: (prng.unit() * 2 - 1) * SKEW_MS_MAX,
      committed: (entry) => this.#committed(name, entry),
      serverOptions: (life) => ({
        shard: {
          name,
          firstSlots,
          link: {
            names: () => names.filter((other) => other !== name),
            ask: (to, words, done) => this.#carry(life, to, words, done),
          },
        },
      }),
      started: ({ machine: { ownership }, node, server }) => {
        if (!node.hasData) return;
        // Without the search, expired keys are still there when their slot moves.
        server.expiry.active = searchesExpired;
        server.slotKeeper!.giver.stepSize = stepSize;
        server.slots.redirect = (slot) => `MOVED ${slot} ${ownership.owned.has(slot) ? name : ownership.givenTo(slot)}`;
      },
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

  #committed(name: string, entry: Uint8Array): void {
    const machine = this.#logs.get(name)!;
    const { changes, open, owned } = machine.ownership;
    machine.apply(entry.slice(), entryIndex(entry), entryTerm(entry), entryTimeMs(entry), NO_CLIENTS);
    const now = machine.ownership;
    if (now.changes === changes) return;
    this.trace(`--- the log of ${name} has ${now.owned.text}, open ${now.open.text}`);
    if (changes > 0 && now.open.size !== open.size)
      this.#counts[
        now.open.size < open.size ? 'slots closed' : now.owned === owned ? 'slots reopened' : 'slots opened'
      ]++;
    const all = Array.from(this.#logs.values(), ({ ownership }) => ownership);
    for (const other of all) {
      const both = other === now ? SlotSet.NONE : now.open.common(other.open);
      if (!both.isEmpty) throw new Violation('one owner', `${name} and ${other.name} both let ${both.text} in`);
    }
    const had = all.reduce((slots, ownership) => slots.with(ownership.owned), SlotSet.NONE);
    if (had.size < SLOTS && all.every(({ isSharded }) => isSharded))
      throw new Violation('one owner', `no shard has ${SlotSet.ALL.without(had).text}`);
  }

  protected get counts(): Readonly<Record<string, number>> {
    return { ...this.#counts, ...this.ledger.counts };
  }

  protected get stateText(): string {
    return JSON.stringify(Array.from(this.#logs.values(), ({ ownership }) => ownership.record));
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
    const clients = Array.from(
      { length: 1 + (workload?.clients ?? count) },
      (_, i) => new ShardClient(this, `c${i}`, new Prng(seed, 100 + i)),
    );
    const operator = clients[0]!;
    for (const shard of this.clusters.values()) shard.begin();
    for (const client of clients) client.start(client === operator ? client.operate(gapMs) : client.work(thinkMs));
    while (this.scheduler.step(chaosMs ?? lastsMs));

    this.heal();
    this.await('the clients have their answers', () => clients.every(({ isBusy }) => !isBusy));
    this.await('every move has ended', () => this.#isQuiet(false));
    operator.start(operator.moveOnce(this.tags[0]!));
    this.await('one more move succeeds', () => !operator.isBusy);
    operator.start(operator.readAll());
    this.await('every key is read', () => !operator.isBusy);
    this.ledger.check();
    this.await('the keys of foreign slots are deleted', () => this.#isQuiet(true));
    for (const machine of this.#logs.values()) checkNoForeignKeys(machine);
  }

  /** `isTidy`: also no shard waits for a giver that has given up, or has keys to delete. */
  #isQuiet(isTidy: boolean): boolean {
    return [...this.#logs.values()].every(
      ({ ownership: { isSharded, move, giving, hasForeignKeys } }) =>
        isSharded && move === undefined && giving === undefined && !(isTidy && hasForeignKeys),
    );
  }
}

function checkNoForeignKeys({ keyspace, ownership }: Machine): void {
  const db = keyspace.database(0);
  for (let position = 0; position < db.size; position++) {
    const { bytes, start, end } = keyspace.keySpan(db.at(position));
    if (!ownership.owned.has(keySlot(bytes, start, end)))
      throw new Violation('strays', `${ownership.name} keeps ${keyspace.keyText(db.at(position))}`);
  }
}
