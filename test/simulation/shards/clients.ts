// Simulated cluster clients, and the operator who orders moves. Each asks the shard that it takes for the slot's, and
// learns from MOVED.
import { slotOfName } from '../../../src/commands/cluster/slots.ts';
import type { Commands, Outcome, Steps, World } from '../clusters/caller.ts';
import { Client } from '../clusters/client.ts';
import type { Ledger } from '../clusters/ledger.ts';

export interface ShardWorld extends World {
  readonly tags: readonly string[];
  readonly ledger: Ledger;
  /** Returns the name of the shard that has this address; undefined for a node's own loopback address. */
  shardAt(address: string): string | undefined;
}

export class ShardClient extends Client<ShardWorld> {
  /** Shard that each tag is taken to be in. */
  readonly #map = new Map<string, string>();

  protected get tags(): readonly string[] {
    return this.world.tags;
  }

  protected ledgerOf(): Ledger {
    return this.world.ledger;
  }

  protected clusterOf(tag: string): string {
    const shard = this.#map.get(tag) ?? this.prng.pick([...this.world.clusters.keys()]);
    this.#map.set(tag, shard);
    return shard;
  }

  protected refused(tag: string, error: string): void {
    const [code, , address = ''] = error.split(' ');
    const goneTo = code === '-MOVED' ? this.world.shardAt(address) : undefined;
    if (goneTo === undefined) return;
    if (this.world.clusters.has(goneTo)) this.#map.set(tag, goneTo);
    else this.#map.delete(tag);
  }

  /** Cluster clients look for a slot anew when no node of its shard takes a connection: the shard may be gone. */
  protected override *ask(tag: string, commands: Commands, goesOn = false): Steps<Outcome> {
    const outcome = yield* super.ask(tag, commands, goesOn);
    if (outcome.fate === 'refused' && outcome.error === undefined) this.#map.delete(tag);
    return outcome;
  }

  /** Orders moves of one or two tags, whatever is under way, and cancels some. */
  *operate(gapMs: number): Steps {
    while (!this.world.isCalm) {
      yield* this.sleep(this.prng.unit() * 2 * gapMs);
      const [tag, other] = this.prng.shuffle([...this.tags]) as [string, string];
      if ((yield* this.ask(tag, [['EXISTS', tag]])).fate !== 'done') continue;
      const slots = [tag, ...(this.prng.chance(0.3) ? [other] : [])].map(slotOfName).join();
      const order = this.prng.chance(0.1) ? ['CANCEL'] : [this.#otherShard(tag), slots];
      yield* this.ask(tag, [['HOLDFAST', 'MOVESLOTS', ...order]]);
    }
  }

  #otherShard(tag: string): string {
    const own = this.clusterOf(tag);
    return this.prng.pick([...this.world.clusters.keys()].filter((name) => name !== own));
  }

  /** Has the tag's slot moved to a shard that does not have it now. */
  *moveOnce(tag: string): Steps {
    yield* this.insist(tag, [['EXISTS', tag]]);
    const to = this.#otherShard(tag);
    while (this.clusterOf(tag) !== to) {
      yield* this.ask(tag, [['HOLDFAST', 'MOVESLOTS', to, slotOfName(tag)]]);
      yield* this.sleep(100);
      yield* this.insist(tag, [['EXISTS', tag]]);
    }
  }
}
