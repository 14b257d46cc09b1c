// Network between shards. Commands and replies are lost, and commands are doubled or delivered long after their sender
// has given up. A member's host is "NAME.CLUSTER", and the host "CLUSTER" leads to any member, as a seed's name may.
import { addressOf } from '../../../src/base/endpoint.ts';
import type { Prng } from '../../../src/base/prng.ts';
import type { Dial, Arg } from '../../../src/server/links/connection.ts';
import type { World } from '../clusters/caller.ts';
import { Connection } from '../clusters/connection.ts';
import type { Life } from '../node.ts';
import type { Simulator } from '../simulator.ts';
import { commandText, LinkConnection, type Loss } from './link-connection.ts';

const LATE_MS_MAX = 3000;
const HANG_CHANCE = 0.1;

/** Returns the id of the cluster that an address belongs to. */
export const clusterAt = (address: string): string => addressOf(address).host.split('.').at(-1)!;

/** Logins belong to their connection. Any other command may be sent twice. */
const mayRepeat = ([, name]: readonly Arg[]): boolean => name !== 'SHARDLOGIN';

export class Links {
  readonly counts = { 'late commands': 0 };
  readonly #world: World;
  readonly #prng: Prng;
  readonly #isSound: boolean;
  /** Chance of each fault for a command. */
  readonly #troubleChance: number;
  readonly #silenceMsMax: number;
  /** No command passes until this time. */
  #cutUntilMs = 0;
  /** OPENs that hang in the network, by attempt. Each arrives at about the time of the REFUSE that follows it. */
  readonly #hanging = new Map<string, () => void>();

  constructor(world: World, prng: Prng, isSound: boolean) {
    this.#isSound = isSound;
    this.#world = world;
    this.#prng = prng;
    this.#troubleChance = prng.pick([0, 0.01, 0.05]);
    this.#silenceMsMax = prng.between(400, 1200);
  }

  dialOf(dialler: Life): Dial {
    return (address, { silenceMsMax }) => {
      const to = this.#world.clusters.get(clusterAt(address))!;
      const lossOf = (args: readonly Arg[]): Loss => this.#lossOf(dialler, to, args);
      const ends = { dialler, address, life: this.#lifeAt(to, address), silenceMsMax: this.#silenceMsMax, lossOf };
      const connection = new LinkConnection(ends, this.#prng);
      connection.limitSilence(silenceMsMax);
      return connection;
    };
  }

  #lifeAt({ members, nodes }: Simulator, address: string): Life | undefined {
    const { host } = addressOf(address);
    const node = host.includes('.')
      ? nodes.find(({ id }) => members.hostOf(id) === host)
      : this.#prng.pick(nodes.filter(({ id, hasData }) => hasData && members.isMember(id)));
    return node?.life?.serves === true ? node.life : undefined;
  }

  #strikes(chance = this.#troubleChance): boolean {
    return !this.#isSound && !this.#world.isCalm && this.#prng.chance(chance);
  }

  #lossOf(from: Life, to: Simulator, args: readonly Arg[]): Loss {
    const { isCalm, scheduler } = this.#world;
    const prng = this.#prng;
    const deliverLate = (): void => this.#deliverLate(to, args);
    const step = args[1] === 'HANDOVER' ? args[2] : undefined;
    const attempt = step === undefined ? '' : args.slice(3, 6).join(' ');
    if (step === 'OPEN' && (this.#hanging.has(attempt) || this.#strikes(HANG_CHANCE))) {
      this.#hanging.set(attempt, deliverLate);
      // It also comes during later attempts, just when they have as many steps.
      this.#hanging.set([args[3], args[4], args[6]].join(), deliverLate);
      from.engine.requests.transfer(0, () => undefined);
      return 'request';
    }
    if (step === 'REFUSE' || args[1] === 'RECEIVE') {
      const hanging = this.#hanging.get(step === 'REFUSE' ? attempt : [args[2], args[3], args[5]].join());
      if (hanging !== undefined) scheduler.after(prng.unit() * prng.pick([1, 10, 10, 2000]), hanging);
    }
    if (step === 'OPEN') from.node.sim.faults.point(from.node, 'OPEN is on its way');
    if (step === 'OPEN' && this.#strikes()) this.#cutUntilMs = scheduler.nowMs + prng.unit() * 2 * LATE_MS_MAX;
    const isLost = (!isCalm && scheduler.nowMs < this.#cutUntilMs) || this.#strikes();
    if (mayRepeat(args) && (isLost ? prng.chance(0.3) : this.#strikes()))
      scheduler.after(prng.unit() * LATE_MS_MAX, deliverLate);
    return isLost ? 'request' : this.#strikes() ? 'reply' : undefined;
  }

  /** Delivers a command on a connection of its own, whose reply nobody waits for. */
  #deliverLate(to: Simulator, args: readonly Arg[]): void {
    this.counts['late commands']++;
    const connection = Connection.to(to, this.#prng, 0.7, true);
    connection?.ask([args], (replies) => {
      connection.close();
      this.#world.trace(`late: ${commandText(args)} ← ${String(replies?.[0]).slice(0, 80)}`);
    });
  }
}
