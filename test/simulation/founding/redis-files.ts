// Volumes that come with Redis's files, and an operator who moves them away once a node asks for that.
//   beside Redis   no cluster begins empty while a founder's volume has such files
// Nobody moves the files otherwise, so a rejoin that they stopped in silence would fail the check of liveness.
import type { Prng } from '../../../src/base/prng.ts';
import type { NewMember } from '../../../src/log/founding/start-options.ts';
import type { Scheduler } from '../scheduler.ts';
import { Violation } from '../trace.ts';

const TEXT = 'Redis has left its data';
const OPERATOR_MS_MAX = 1000;

export class RedisFiles {
  readonly counts = { 'files of Redis moved': 0, 'rejoins beside Redis': 0, 'restores beside Redis': 0 };
  readonly #scheduler: Scheduler;
  readonly #prng: Prng;
  /** Chance that a new volume has the files. */
  readonly #chance: number;
  /** Whether each volume has the files, by its incarnation. They never appear later. */
  readonly #volumes = new Map<string, boolean>();
  #isOperatorCalled = false;

  constructor(scheduler: Scheduler, prng: Prng, isWanted: boolean | undefined) {
    this.#scheduler = scheduler;
    this.#prng = prng;
    this.#chance = (isWanted ?? prng.chance(0.2)) ? 0.4 : 0;
  }

  mounted(incarnation: string): void {
    if (!this.#volumes.has(incarnation)) this.#volumes.set(incarnation, this.#prng.chance(this.#chance));
  }

  textFor(incarnation: string): string {
    return this.#volumes.get(incarnation) === true ? TEXT : '';
  }

  waits(reason: string): void {
    if (!reason.includes(TEXT) || this.#isOperatorCalled) return;
    this.#isOperatorCalled = true;
    this.#scheduler.after(this.#prng.unit() * OPERATOR_MS_MAX, () => {
      this.#isOperatorCalled = false;
      for (const [incarnation, hasFiles] of this.#volumes) {
        if (hasFiles) this.counts['files of Redis moved']++;
        this.#volumes.set(incarnation, false);
      }
    });
  }

  creates({ way, founding }: NewMember, incarnation: string): void {
    if (this.textFor(incarnation) !== '') {
      if (way === 'rejoins') this.counts['rejoins beside Redis']++;
      if (founding?.backup !== undefined) this.counts['restores beside Redis']++;
    }
    if (founding === undefined || founding.backup !== undefined) return;
    const holder = founding.founders.find((founder) => this.textFor(founder.incarnation) !== '');
    if (holder !== undefined)
      throw new Violation('beside Redis', `${founding.clusterId} begins empty beside the files on ${holder.name}`);
  }
}
