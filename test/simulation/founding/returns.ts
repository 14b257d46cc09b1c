// Brings lost volumes back: at random moments, and aimed at the moment of a replacement.
// Any volume may come back at any time, also one from before a restore.
import type { Prng } from '../../../src/base/prng.ts';
import type { FoundingSimulator } from './founding-simulator.ts';
import type { Pod } from './pod.ts';

/** Time in which a follower sends its acknowledgement, and time in which the leader receives it. */
const SENT_MS = 0.3;
const RECEIVED_MS = 5;

export class Returns {
  readonly #sim: FoundingSimulator;
  readonly #prng: Prng;
  readonly #aimChance: number;

  constructor(sim: FoundingSimulator, prng: Prng, aimChance: number) {
    this.#sim = sim;
    this.#prng = prng;
    this.#aimChance = aimChance;
  }

  /** Gives the pod one of its lost volumes, most often the last. */
  strike(pod: Pod): void {
    const { lost } = pod;
    if (lost.length > 0) pod.takeBack(this.#prng.chance(0.6) ? lost.at(-1)! : this.#prng.pick(lost));
  }

  /** Gives some pods their volumes of one cluster, with or without the directory that its founding had promised. */
  strikeSeveral(): void {
    const prng = this.#prng;
    const clusters = [...this.#sim.ledger.clusters.values()];
    if (clusters.length === 0) return;
    const { clusterId, founders } = prng.pick(clusters).founding;
    for (const pod of this.#sim.present) {
      const volume = pod.lost.findLast(({ directory, incarnation }) =>
        directory === undefined
          ? founders.some((founder) => founder.incarnation === incarnation)
          : directory.clusterId === clusterId,
      );
      if (volume !== undefined && prng.chance(0.6)) pod.takeBack(volume);
    }
  }

  /**
   * Ends a follower that has acknowledged the replacement of member `id`, before it learns of the commit. The leader
   * takes a write. Then the old volume returns, and meets that follower while the leader is cut off.
   */
  replacementStored(follower: Pod, id: number): void {
    const sim = this.#sim;
    const { scheduler } = sim;
    const inCluster = sim.pods.filter(({ directory }) => directory?.clusterId === follower.directory?.clusterId);
    const replaced = inCluster.find(({ directory }) => directory?.id === id);
    const leader = inCluster.find(({ process }) => process?.consensus?.raft.role === 'leader');
    if (replaced === undefined || leader === undefined || [replaced, leader].includes(follower)) return;
    if (!this.#prng.chance(this.#aimChance) || !sim.strikes()) return;
    const awayMs = 200 + this.#prng.unit() * 1500;
    scheduler.after(SENT_MS, () => follower.kill());
    scheduler.after(RECEIVED_MS, () => sim.isolate(follower, awayMs));
    scheduler.after(awayMs / 2, () => sim.write(leader));
    scheduler.after(awayMs, () => {
      if (!sim.strikes()) return;
      sim.isolate(leader, 2000 + this.#prng.unit() * 6000);
      this.strike(replaced);
    });
  }
}
