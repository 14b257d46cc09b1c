// Adds the clients that check that a follower keeps the order of one server: long pipelines (pipeliner.ts), probes of
// the rules of order (probes.ts), and questions to all members (questions.ts).
import { Prng } from '../../../src/base/prng.ts';
import type { RunOptions, Simulator } from '../simulator.ts';
import { Pipeliner } from './pipeliner.ts';
import { Prober } from './prober.ts';
import { Probes } from './probes.ts';
import { Questions } from './questions.ts';

const PIPELINERS = 2;
const SEEDS_SHARE = 0.25;

export class Order {
  readonly enabled: boolean;
  readonly counts: Record<string, number> = {};
  readonly #sim: Simulator;
  readonly #prng: Prng;

  constructor(sim: Simulator, { bugs, documents, faults, oddMember, order, part, script, seed }: RunOptions) {
    this.#sim = sim;
    this.#prng = new Prng(seed, 1091);
    const isOrdinary = (bugs ?? part ?? script ?? faults ?? oddMember ?? documents) === undefined;
    // Always draw, so that a seed does the same with the option as when it has chosen it.
    const isDrawn = this.#prng.chance(SEEDS_SHARE);
    this.enabled = order ?? (isOrdinary && isDrawn);
  }

  start(): void {
    if (!this.enabled) return;
    const count = (name: string): void => void (this.counts[name] = (this.counts[name] ?? 0) + 1);
    const clients = { sim: this.#sim, prng: this.#prng, count };
    for (let i = 0; i < PIPELINERS; i++) new Pipeliner(clients).start();
    const prober = new Prober(clients);
    const probes = new Probes(clients, prober);
    prober.repeat(() => probes.any());
    new Questions(clients).start();
  }
}
