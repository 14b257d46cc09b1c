// Gives some lives a tier, on which every value goes cold before each command. Its disk is slow, fills up, loses writes
// and returns wrong bytes. The other checks then show that no client can tell, and that a bad read ends one node only.
import { Prng } from '../../src/base/prng.ts';
import type { MachineDefinition } from '../../src/engine/machine/definition.ts';
import type { Tier } from '../../src/store/tier/tier.ts';
import { eagerTier, MemoryDisk } from '../store/tier/memory-disk.ts';
import type { Life } from './node.ts';
import type { Simulator } from './simulator.ts';

/** Share of the lives that have a tier. */
const LIVES_SHARE = 0.7;
/** Longest time between two faults of a disk, and longest fault. */
const GAP_MS_MAX = 5000;
const FAULT_MS_MAX = 1000;
const RESTART_MS_MAX = 700;
const FAULTS = ['full', 'full', 'write error', 'lost writes', 'read error', 'damage'] as const;

export class Tiers {
  readonly enabled: boolean;
  /** Time that each call to a node's disk takes in addition, by the node's id. */
  readonly extraMs = new Map<number, () => number>();
  readonly #sim: Simulator;
  readonly #areAlike: boolean;
  readonly #all: Tier[] = [];
  readonly #failed = new WeakSet<Life>();
  readonly #own = { 'tier faults': 0, 'ends by a tier': 0 };

  /** With `areAlike`, every life has a tier, and all disks are sound and equally fast. */
  constructor(sim: Simulator, enabled: boolean, areAlike: boolean) {
    this.#sim = sim;
    this.#areAlike = areAlike;
    this.enabled = enabled;
  }

  get counts(): Record<string, number> {
    const sum = (name: keyof Tier['counts']): number => this.#all.reduce((all, { counts }) => all + counts[name], 0);
    return {
      ...this.#own,
      'values cooled': sum('cooled'),
      'values fetched': sum('fetched'),
      'values read at once': sum('readAtOnce'),
      'bytes compacted': sum('movedBytes'),
    };
  }

  definitionOf(life: Life): MachineDefinition {
    const prng = new Prng(this.#sim.seed, 8900 + life.node.id * 100_000 + life.number);
    const { definition } = this.#sim.origin;
    if (!this.enabled || !life.node.hasData || !(this.#areAlike || prng.chance(LIVES_SHARE))) return definition;
    // With extents this small, most values are on the disk, and many lie in several pieces.
    const disk = new MemoryDisk(this.#areAlike ? 512 : prng.pick([512, 512, 2048]));
    const meanMs = this.#areAlike ? 0.1 : prng.pick([0.1, 1, 10]);
    const extraMs = (): number => this.extraMs.get(life.node.id)?.() ?? 0;
    disk.later = (complete) => void life.engineThread.post(2 * meanMs * prng.unit() + extraMs(), complete);
    disk.exit = (reason) => this.#exit(life, reason, prng);
    if (!this.#areAlike) this.#strikeLater(life, disk, prng);
    const tier = eagerTier(disk);
    this.#all.push(tier);
    // The server would take the memory from its directives, and refuse writes at the disk's ceiling.
    Object.defineProperty(tier, 'memoryBytes', { get: () => 1 << 20, set: () => undefined });
    tier.capacityBytes = (fileBytes) => (life.machine.isApplying ? fileBytes + disk.roomBytes() : 2 ** 40);
    return { ...definition, tier };
  }

  /** Returns whether the tier has ended this life, whose last event may still throw. */
  hasEnded(life: Life): boolean {
    return this.#failed.has(life);
  }

  #strikeLater(life: Life, disk: MemoryDisk, prng: Prng): void {
    const { scheduler, workload } = this.#sim;
    scheduler.after(prng.unit() * GAP_MS_MAX, () => {
      if (life.node.life !== life || workload.stopped) return;
      const fault = prng.pick(FAULTS);
      this.#sim.note(`fault: the tier of node ${life.node.id}: ${fault}`);
      this.#own['tier faults']++;
      if (fault === 'full') disk.bytesMax = disk.usedBytes;
      else disk.fault = fault;
      scheduler.after(prng.unit() * FAULT_MS_MAX, () => {
        Object.assign(disk, { bytesMax: Infinity, fault: undefined });
        this.#strikeLater(life, disk, prng);
      });
    });
  }

  #exit(life: Life, reason: string, prng: Prng): void {
    const { node } = life;
    if (node.life !== life) return;
    this.#sim.note(`the tier ends node ${node.id}: ${reason}`);
    this.#own['ends by a tier']++;
    this.#failed.add(life);
    life.blameNone();
    node.ended(life);
    this.#sim.scheduler.after(prng.unit() * RESTART_MS_MAX, () => node.start());
  }
}
