// Chooses the witnesses, and checks what is promised of them:
//   log-only leader   no node tells its engine of such a leader
//   log-only cut      without a shared object store, such a member keeps every entry that a member with data lacks
import { Prng } from '../../src/base/prng.ts';
import { DATA_VOTERS_MIN } from '../../src/log/consensus/membership-changes.ts';
import type { Publication } from './link.ts';
import type { SimNode } from './node.ts';
import type { Simulator } from './simulator.ts';
import { Violation } from './trace.ts';

export interface WitnessProfile {
  /** Ids of the witnesses, also of those that may be added later. */
  readonly ids: readonly number[];
  /** Whether members report that they found their snapshots in a shared object store. */
  readonly sharesStore: boolean;
}

const RUN_SHARE = 0.3;
const NONE: WitnessProfile = { ids: [], sharesStore: true };

function drawProfile(seed: number, first: readonly number[]): WitnessProfile {
  const prng = new Prng(seed, 37);
  if (!prng.chance(RUN_SHARE)) return NONE;
  const ids = prng.shuffle([...first]).slice(0, 1 + prng.below(first.length >> 1));
  return { ids: [...ids, first.length + 1 + prng.below(4)], sharesStore: prng.chance(0.5) };
}

export class Witnesses {
  readonly #sim: Simulator;
  readonly profile: WitnessProfile;
  readonly counts = { 'log-only leaders': 0, 'log-only cuts': 0 };

  /** `given`: undefined lets the seed choose. */
  constructor(sim: Simulator, first: readonly number[], given: WitnessProfile | false | undefined) {
    this.#sim = sim;
    this.profile = given === false ? NONE : (given ?? drawProfile(sim.seed, first));
  }

  get enabled(): boolean {
    return this.profile.ids.length > 0;
  }

  get sharesStore(): boolean {
    return this.profile.sharesStore;
  }

  hasData(id: number): boolean {
    return !this.profile.ids.includes(id);
  }

  /** Returns false if the operator would have to force the removal: the run may lose any one disk afterwards. */
  mayRemove(id: number): boolean {
    const left = this.#sim.members.configuration.voters.filter((voter) => voter !== id && this.hasData(voter));
    return !this.enabled || left.length >= DATA_VOTERS_MIN;
  }

  published(node: SimNode, now: Publication, before: Publication): void {
    if (!node.hasData && now.selfIsLeader && !before.selfIsLeader) this.counts['log-only leaders']++;
    if (!this.hasData(now.leaderId))
      throw new Violation('log-only leader', `node ${node.id} would send clients to node ${now.leaderId}`);
  }

  cut(id: number, baseIndex: number): void {
    if (this.hasData(id)) return;
    this.counts['log-only cuts']++;
    const { checker, members, nodes } = this.#sim;
    if (this.sharesStore || checker.diskLost || members.enabled) return;
    const behind = nodes.find(({ hasData, disk }) => hasData && disk.durable.lastIndex < baseIndex);
    if (behind !== undefined)
      throw new Violation('log-only cut', `node ${id} cuts up to ${baseIndex}, which node ${behind.id} lacks`);
  }
}
