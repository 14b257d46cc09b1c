// Simulated operator of shards on the second day: adds, removes, restores and loses shards while slots move. It waits for
// what the commands of `holdfast shards` wait for, and reads the shards' logs where those would ask.
import type { Prng } from '../../../src/base/prng.ts';
import { SlotSet } from '../../../src/base/slot-set.ts';
import { disputedName, NOBODY } from '../../../src/features/shards/machine/lines.ts';
import { ownershipOf } from '../../../src/features/shards/machine/part.ts';
import type { OwnershipRecord } from '../../../src/features/shards/machine/record.ts';
import { Ownership } from '../../../src/features/shards/machine/state.ts';
import type { Arg } from '../../../src/server/links/connection.ts';
import type { Routine } from '../clusters/caller.ts';
import { Client } from '../clusters/client.ts';
import type { Ledger } from '../clusters/ledger.ts';
import type { Shard, ShardSimulator } from './shard-simulator.ts';

const POLL_MS = 50;
/** Clusters in one run, since each costs as much as a run of one. */
const CLUSTERS_MAX = 8;

/** States of all shards at one moment. */
type Backup = ReadonlyArray<{ readonly record: OwnershipRecord; readonly timeMs: number }>;

export class SecondDay extends Client<ShardSimulator> {
  readonly #backups: Backup[] = [];
  readonly counts = {
    joins: 0,
    removals: 0,
    trials: 0,
    replacements: 0,
    forced: 0,
    forgotten: 0,
    'restores of all': 0,
  };
  protected readonly tags = [];

  constructor(world: ShardSimulator, prng: Prng) {
    super(world, 'operator', prng);
  }

  protected ledgerOf(): Ledger {
    return this.world.ledger;
  }

  protected clusterOf(id: string): string {
    return id;
  }

  protected refused(): void {}

  protected override isRefusal(): boolean {
    return true;
  }

  *operate(): Routine {
    const harmless = [this.#join, this.#remove, this.#trial];
    const steps = this.world.losesData
      ? [...harmless, this.#replace, this.#replace, this.#forget, this.#restoreAll]
      : harmless;
    yield* this.#agreed();
    while (!this.world.isCalm && this.world.all.size < CLUSTERS_MAX) {
      this.#backups.push(this.#shards.map(({ log }) => ({ record: ownershipOf(log).record!, timeMs: log.timeMs })));
      yield* this.sleep(this.prng.unit() * 600);
      if (this.world.isCalm) break;
      yield* this.prng.pick(steps).call(this);
      yield* this.#agreed();
    }
  }

  /** Gives the slots that no shard has to one of them. */
  *takeOrphans(): Routine {
    for (const { orphans } = this.world; !orphans.without(this.world.opened).isEmpty;) {
      yield* this.#send(this.#shards[0]!, 'TAKESLOTS', orphans.text);
      yield* this.sleep(POLL_MS);
    }
  }

  get #shards(): Shard[] {
    return [...this.world.production.values()];
  }

  *#send({ id }: Shard, ...args: readonly Arg[]): Routine<boolean> {
    return (yield* this.ask(id, [['HOLDFAST', ...args]])).fate === 'done';
  }

  *#until(condition: () => boolean): Routine {
    while (!condition()) yield* this.sleep(POLL_MS);
  }

  *#agreed(): Routine {
    yield* this.#until(() =>
      this.#shards.every((shard) => {
        const { name, log } = shard;
        const { lines } = ownershipOf(this.#shards[0]!.log).roster;
        return (
          rosterIdOf(shard) !== undefined &&
          ownershipOf(log).roster.holderOf(name) === rosterIdOf(shard) &&
          disputedName(ownershipOf(log).roster.lines, lines) === undefined
        );
      }),
    );
  }

  /** Its name may be taken, or may have been removed; it may claim slots that others have. */
  *#join(): Routine {
    const name = this.prng.pick(['A', 'C', 'D', 'E']);
    const firstSlots = this.prng.chance(0.5) ? SlotSet.NONE : SlotSet.ofText('0-9000');
    const shard = this.world.start({ name, firstSlots, seeds: [this.prng.pick(this.#shards)] });
    this.counts.joins++;
    if (!this.world.production.has('F') && this.prng.chance(0.3)) {
      // A second newcomer, which the first may hear of before any other shard.
      const second = this.world.start({ name: 'F', firstSlots, seeds: [shard, this.prng.pick(this.#shards)] });
      this.world.promote(second);
    }
    if (!this.world.production.has(name)) return this.world.promote(shard);
    yield* this.#until(() => ownershipOf(shard.log).standing === 'replaced');
    this.world.destroy(shard);
  }

  *#remove(): Routine {
    const [shard, heir] = this.prng.shuffle(this.#shards);
    if (shard === undefined || heir === undefined || this.#shards.length < 3) return;
    const ownership = ownershipOf(shard.log);
    while (ownership.standing !== 'removed') {
      if (ownership.owned.isEmpty) yield* this.#send(shard, 'REMOVESHARD', shard.name);
      else yield* this.#send(shard, 'MOVESLOTS', heir.name, ownership.owned.without(ordered(ownership)).text);
      yield* this.sleep(POLL_MS);
    }
    this.counts.removals++;
    this.world.production.delete(shard.name);
    yield* this.#until(() => this.#shards.every(({ log }) => ownershipOf(log).roster.holderOf(shard.name) === NOBODY));
    if (this.prng.chance(0.5)) this.world.destroy(shard);
  }

  #copy({ record, timeMs }: Backup[number], seeds: readonly Shard[], names?: readonly string[]): Shard {
    const ownership = new Ownership();
    ownership.restore(record);
    ownership.restored(timeMs, { names });
    return this.world.start({ name: record.name, restored: ownership.record!, seeds });
  }

  /** Starts copies of some or all shards beside the running ones, with seeds to those, to each other, or to nobody. */
  *#trial(): Routine {
    const backup = this.prng.pick(this.#backups);
    const copies: Shard[] = [];
    for (const state of this.prng.shuffle([...backup]).slice(0, this.prng.pick([1, 2, backup.length])))
      copies.push(
        this.#copy(
          state,
          [...this.#shards, ...copies].filter(() => this.prng.chance(0.5)),
        ),
      );
    this.counts.trials++;
    yield* this.sleep(this.prng.unit() * 1000);
  }

  /** Two copies may get the order at once. A forced order may find the old cluster dead, or running. */
  *#replace(): Routine {
    const old = this.prng.pick(this.#shards);
    const others = this.#shards.filter((shard) => shard !== old);
    const states = this.#backups.flat().filter(({ record }) => record.name === old.name);
    const isForced = this.prng.chance(0.4);
    const copies = Array.from({ length: !isForced && this.prng.chance(0.3) ? 2 : 1 }, () =>
      this.#copy(this.prng.pick(states), [this.prng.pick(others)]),
    );
    if (isForced && this.prng.chance(0.5)) this.world.destroy(old);
    old.isForcedOut = isForced;
    this.counts[isForced ? 'forced' : 'replacements']++;
    for (const copy of copies) copy.isWanted = true;
    const hasPlace = ({ log }: Shard): boolean => ownershipOf(log).standing === undefined;
    while (!copies.some(hasPlace)) {
      for (const copy of copies)
        yield* this.#send(copy, 'REPLACESHARD', rosterIdOf(old)!, ...(isForced ? ['FORCE'] : []));
      yield* this.sleep(POLL_MS);
    }
    this.world.promote(copies.find(hasPlace)!);
  }

  *#forget(): Routine {
    const [lost, other] = this.prng.shuffle(this.#shards);
    if (lost === undefined || other === undefined || this.#shards.length < 3) return;
    if (this.prng.chance(0.7)) this.world.destroy(lost);
    lost.isForcedOut = true;
    this.world.production.delete(lost.name);
    this.counts.forgotten++;
    while (!(yield* this.#send(other, 'REMOVESHARD', lost.name, 'FORCE'))) yield* this.sleep(POLL_MS);
  }

  *#restoreAll(): Routine {
    for (const shard of this.world.all.values()) this.world.destroy(shard);
    this.world.production.clear();
    const backup = this.prng.pick(this.#backups);
    const names = backup.map(({ record }) => record.name);
    this.#backups.length = 0;
    this.counts['restores of all']++;
    for (const state of backup) {
      const copy = this.#copy(state, this.#shards.slice(-1), this.prng.chance(0.5) ? names : undefined);
      this.world.promote(copy);
    }
    yield* this.#agreed();
  }
}

const rosterIdOf = ({ log }: Shard): string | undefined => ownershipOf(log).roster.id;

const ordered = ({ orders }: Ownership): SlotSet => orders.reduce((all, { slots }) => all.with(slots), SlotSet.NONE);
