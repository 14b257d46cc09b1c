// Plays a provisioning that makes the directories by `holdfast init`, and runs that again for a minority whose volumes are
// lost, mostly without --rejoin. Some founders start late, and the others are often down when a directory is made again.
// ledger.ts checks that no second history begins. In the end an operator lets the new directories rejoin.
import type { Prng } from '../../../src/base/prng.ts';
import { Violation } from '../trace.ts';
import type { FoundingSimulator } from './founding-simulator.ts';
import type { Pod } from './pod.ts';

const CLUSTER_ID = 'by-init';
const STEP_MS = 50;
const STEPS = 160;

export class Inits {
  readonly counts = { 'made again': 0, 'made again beside a log': 0 };
  readonly #sim: FoundingSimulator;
  readonly #prng: Prng;
  readonly #downUntilMs = new Map<Pod, number>();

  constructor(sim: FoundingSimulator, prng: Prng) {
    this.#sim = sim;
    this.#prng = prng;
  }

  run(): void {
    const [sim, prng] = [this.#sim, this.#prng];
    const { present } = sim;
    for (const pod of present) {
      this.#init(pod, false);
      this.#keepDown(pod, 300);
    }
    if (prng.chance(0.6)) this.#keepDown(prng.pick([...present]), 2 * STEPS * STEP_MS);
    const founders = present.map(({ address, incarnation }, i) => ({
      ...address,
      id: i + 1,
      incarnation: incarnation!,
    }));
    sim.ledger.founded({ clusterId: CLUSTER_ID, founders }, false, false);
    const victims = [...new Set(Array.from({ length: (present.length - 1) / 2 }, () => prng.pick([...present])))];
    const lossAt = victims.map(() => prng.below(STEPS));
    for (let step = 0; step < STEPS; step++) {
      for (const [i, pod] of victims.entries()) if (lossAt[i] === step && sim.strikes()) this.#makeAgain(pod);
      if (prng.chance(0.04) && sim.strikes()) sim.isolate(prng.pick([...present]), prng.unit() * 1500);
      if (prng.chance(0.04) && sim.strikes()) this.#keepDown(prng.pick([...present]), 1500);
      this.#step();
    }
    this.#heal(victims);
  }

  #init(pod: Pod, rejoins: boolean): void {
    const members = this.#sim.present.map(({ address }, i) => ({ ...address, id: i + 1 }));
    pod.init({ way: rejoins ? 'rejoins' : 'founds', clusterId: CLUSTER_ID, members, isLate: false });
  }

  #keepDown(pod: Pod, forMsMax: number): void {
    pod.kill();
    this.#downUntilMs.set(pod, this.#sim.scheduler.nowMs + this.#prng.unit() * forMsMax);
  }

  #makeAgain(victim: Pod): void {
    const [sim, prng] = [this.#sim, this.#prng];
    sim.trace(`--- the directory of ${victim.address.name} is made again`);
    this.counts['made again']++;
    if (sim.ledger.counts.acknowledged > 0) this.counts['made again beside a log']++;
    victim.wipe();
    this.#init(victim, prng.chance(0.25));
    if (prng.chance(0.3)) return;
    // Those that have run go down, and those that have not come up.
    for (const pod of sim.present) this.#keepDown(pod, pod.process === undefined ? 0 : 3000);
  }

  #step(): void {
    const sim = this.#sim;
    for (const pod of sim.present) {
      if (sim.scheduler.nowMs >= (this.#downUntilMs.get(pod) ?? 0)) pod.start();
      sim.write(pod);
    }
    sim.runFor(STEP_MS);
  }

  #heal(victims: readonly Pod[]): void {
    const sim = this.#sim;
    sim.endFaults();
    this.#downUntilMs.clear();
    for (let step = 0; step < STEPS / 4; step++) this.#step();
    for (const pod of victims) {
      pod.wipe();
      this.#init(pod, true);
      pod.start();
    }
    sim.awaitWhole('the members do not rejoin');
    const { acknowledged } = sim.ledger.counts;
    for (let step = 0; step < STEPS / 4; step++) this.#step();
    if (sim.ledger.counts.acknowledged === acknowledged) throw new Violation('liveness', 'no write is taken');
  }
}
