// Operator of two regions: makes one a standby of the other, orders switchovers and forced failovers, and makes a
// fenced region a standby again. It sees the committed logs, but its orders take the way of any client's, so they may
// be lost or late.
import type { Arg } from '../../../src/server/links/connection.ts';
import type { Routine } from '../clusters/caller.ts';
import { StandbyClient } from './clients.ts';
import type { RegionLog } from './region-log.ts';

const POLL_MS = 30;
/** Errors of HOLDFAST FOLLOW and PROMOTE when the link is down, or the roles have changed meanwhile. */
const UNTIMELY =
  /is lost: |answered HOLDFAST FOLLOWING|is no primary|only with FORCE|only a part of its copy|has keys|has changed meanwhile/;
/** The same for shards that are still starting, or moving slots. */
const UNSETTLED =
  /does not serve as shard|has not joined|is moving slots|the same names|another shard of this|is a shard below|no address|no leader that/;

/** Returns whether the region has yielded, or has a part of a copy. Both are brief, and orders then are the hardest. */
const isInBetween = ({ state: { role } }: RegionLog): boolean =>
  role.kind === 'yielded' || (role.kind === 'follower' && role.isPartial);

export interface Habits {
  /** Returns true once the standby is to be attached. */
  mayAttach(): boolean;
  /** Returns true once the first promotion may be ordered. */
  mayPromote(): boolean;
  /** Mean time between promotions. */
  readonly gapMs: number;
  /** Share of promotions by force. */
  readonly forceShare: number;
  /** Called before a standby is promoted by force, to cause the outage that would be the reason. */
  beforeForce(primary: RegionLog): void;
}

export class Operator extends StandbyClient {
  protected override isRefusal(error: string): boolean {
    return super.isRefusal(error) || UNTIMELY.test(error) || UNSETTLED.test(error);
  }

  #otherThan(region: RegionLog): RegionLog {
    return this.world.logs.find((each) => each !== region)!;
  }

  *#order(region: RegionLog, args: readonly Arg[]): Routine {
    yield* this.askCluster(region.name, [['HOLDFAST', ...args]]);
  }

  /** Names one member of the other region, whose others are then learned, or all. They may be of another shard. */
  *#becomeStandby(region: RegionLog, mayDelete: boolean): Routine {
    const { name } = this.#otherThan(region);
    const neighbour = this.world.neighbourOf(name);
    const { witnesses, members } = neighbour && this.prng.chance(0.5) ? neighbour : this.world.clusters.get(name)!;
    const addresses = members.configuration.members
      .filter(({ id }) => witnesses.hasData(id))
      .map(({ host, clientPort }) => `${host}:${clientPort}`);
    const named = this.prng.chance(0.5) ? addresses.join() : this.prng.pick(addresses);
    yield* this.#order(region, ['FOLLOW', named, ...(mayDelete ? ['FLUSH'] : [])]);
  }

  /** Makes the region a standby of the other. */
  *attach(standby: RegionLog, mayDelete: boolean): Routine {
    for (const { epoch } = standby.state; standby.role === 'primary' && standby.state.epoch === epoch;) {
      yield* this.#becomeStandby(standby, mayDelete);
      yield* this.sleep(POLL_MS);
    }
  }

  *detach(standby: RegionLog): Routine {
    while (standby.role !== 'primary') {
      yield* this.#order(standby, ['PROMOTE', 'DETACH']);
      yield* this.sleep(POLL_MS);
    }
  }

  *operate(habits: Habits): Routine {
    const { logs } = this.world;
    while (!habits.mayAttach()) yield* this.sleep(POLL_MS);
    yield* this.attach(logs[1]!, false);
    while (!habits.mayPromote() && !this.world.isCalm) yield* this.sleep(POLL_MS);
    while (!this.world.isCalm) {
      const untilMs = this.nowMs + this.prng.unit() * 2 * habits.gapMs;
      while (this.nowMs < untilMs && !(logs.some(isInBetween) && this.prng.chance(0.3))) yield* this.sleep(POLL_MS);
      const others = logs.filter(({ role }) => role !== 'primary');
      if (others.length > 0 && !this.world.isCalm) yield* this.#actOn(this.prng.pick(others), habits);
    }
  }

  *#actOn(region: RegionLog, habits: Habits): Routine {
    const { role } = region.state;
    // A standby without any copy would be promoted without a fence, and the regions would part for good.
    const hasCopy = role.kind !== 'follower' || role.position !== undefined || role.isPartial;
    if (role.kind === 'fenced' && this.prng.chance(0.9)) yield* this.#becomeStandby(region, true);
    else if (hasCopy && this.prng.chance(habits.forceShare)) {
      if (role.kind === 'follower') habits.beforeForce(this.#otherThan(region));
      yield* this.sleep(this.prng.unit() * 100);
      yield* this.#order(region, ['PROMOTE', 'FORCE']);
    } else if (role.kind !== 'fenced' && this.prng.chance(0.1)) yield* this.#becomeStandby(region, false);
    else yield* this.#order(region, ['PROMOTE', 'TIMEOUT', this.prng.pick([30, 300, 30_000, 30_000])]);
  }

  /** Makes a fenced region a standby, and then has it take over. */
  *switchOver(standby: RegionLog): Routine {
    while (standby.role !== 'primary') {
      if (standby.role === 'fenced') yield* this.#becomeStandby(standby, true);
      else yield* this.#order(standby, ['PROMOTE']);
      yield* this.sleep(5 * POLL_MS);
    }
  }
}
