// Simulated cluster clients, and the operator who orders moves. Each asks the shard that it takes for the slot's, and
// learns from MOVED.
import { slotOfName } from '../../../src/commands/cluster/slots.ts';
import type { Commands, Outcome, Routine, World } from '../clusters/caller.ts';
import { Client } from '../clusters/client.ts';
import { Connection } from '../clusters/connection.ts';
import type { Ledger } from '../clusters/ledger.ts';
import type { Simulator } from '../simulator.ts';

/** Share of the moves during which keys expire, their number, and the time for which they are watched. */
const EXPIRING_SHARE = 0.5;
const EXPIRING_KEYS = 8;
const WATCH_MS = 200;

export interface ShardWorld extends World {
  readonly tags: readonly string[];
  readonly ledger: Ledger;
  /** Returns the name of the shard that has this address; undefined for a node's own loopback address. */
  shardAt(address: string): string | undefined;
  /** Returns whether the slot was not open in that shard at some time since `sinceMs`. */
  wasClosed(shard: string, slot: number, sinceMs: number): boolean;
}

export class ShardClient extends Client<ShardWorld> {
  /** Shard that each tag is taken to be in. */
  readonly #map = new Map<string, string>();
  #wantsFollower = false;

  protected override connect(cluster: Simulator, leaderShare: number): Connection | undefined {
    const nodes = this.#wantsFollower ? cluster.nodes.filter(({ life }) => life?.engine.isLeader === false) : [];
    return Connection.to({ nodes }, this.prng, 0) ?? super.connect(cluster, leaderShare);
  }

  protected get tags(): readonly string[] {
    return this.world.tags;
  }

  protected ledgerOf(): Ledger {
    return this.world.ledger;
  }

  protected override mayHaveAborted(shard: string, key: string, sinceMs: number): boolean {
    return this.world.wasClosed(shard, slotOfName(key), sinceMs);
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
  protected override *ask(tag: string, commands: Commands, goesOn = false): Routine<Outcome> {
    const outcome = yield* super.ask(tag, commands, goesOn);
    if (outcome.fate === 'refused' && outcome.error === undefined) this.#map.delete(tag);
    return outcome;
  }

  /** Orders moves of one or two tags, whatever is under way, and cancels some. */
  *operate(gapMs: number): Routine {
    while (!this.world.isCalm) {
      yield* this.sleep(this.prng.unit() * 2 * gapMs);
      const [tag, other] = this.prng.shuffle([...this.tags]) as [string, string];
      if ((yield* this.ask(tag, [['EXISTS', tag]])).fate !== 'done') continue;
      const expiring = this.prng.chance(EXPIRING_SHARE) ? yield* this.#writeExpiring(tag) : [];
      const slots = [tag, ...(this.prng.chance(0.3) ? [other] : [])].map(slotOfName).join();
      const order = this.prng.chance(0.1) ? ['CANCEL'] : [this.#otherShard(tag), slots];
      const { fate } = yield* this.ask(tag, [['HOLDFAST', 'MOVESLOTS', ...order]]);
      if (fate === 'done' && expiring.length > 0) yield* this.#readAcrossMove(tag, expiring);
    }
  }

  /**
   * Writes keys that expire just before the next move, and during it. A follower shows a key as gone without deleting it,
   * if a later entry has passed its deadline. Such a key moves with its slot.
   */
  *#writeExpiring(tag: string): Routine<string[]> {
    const keys = Array.from({ length: EXPIRING_KEYS }, () => `${tag}k${this.value()}`);
    const writes = keys.map((key, i) => ['SET', key, 1, 'PX', 2 ** i]);
    const { fate } = yield* this.ask(tag, [['MULTI'], ...writes, ['EXEC']]);
    for (const key of keys) this.world.ledger.written.set(key, { fate, expires: true, goneMs: Infinity });
    yield* this.sleep(this.prng.unit() * 10);
    return keys;
  }

  /** Reads keys until another shard has answered for them. Its clock may be behind, and must not bring any back. */
  *#readAcrossMove(tag: string, keys: readonly string[]): Routine {
    this.hangUp();
    this.#wantsFollower = true;
    const [giver, untilMs] = [this.clusterOf(tag), this.nowMs + WATCH_MS];
    for (let isMoved = false; !isMoved && this.nowMs < untilMs; yield* this.sleep(this.prng.unit() * 40)) {
      isMoved = this.clusterOf(tag) !== giver;
      yield* this.read(tag, keys, false);
    }
    this.#wantsFollower = false;
  }

  #otherShard(tag: string): string {
    const own = this.clusterOf(tag);
    return this.prng.pick([...this.world.clusters.keys()].filter((name) => name !== own));
  }

  /** Has the tag's slot moved to a shard that does not have it now. */
  *moveOnce(tag: string): Routine {
    yield* this.insist(tag, [['EXISTS', tag]]);
    const to = this.#otherShard(tag);
    while (this.clusterOf(tag) !== to) {
      yield* this.ask(tag, [['HOLDFAST', 'MOVESLOTS', to, slotOfName(tag)]]);
      yield* this.sleep(100);
      yield* this.insist(tag, [['EXISTS', tag]]);
    }
  }
}
