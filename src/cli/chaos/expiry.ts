// Workload of keys with a time to live: none disappears much too early, and none that was seen expired comes back
// (docs/guarantees.md, "Time and expiry").
import type { Prng } from '../../base/prng.ts';
import type { Caller, Outcome } from './client.ts';
import { ask, insist, type Notes, type Workload } from './workload.ts';

const LIFE_MS = { min: 1500, max: 6000 };
/** Time that a wrong clock of the leader may take from a key's life, plus rounding. */
const EARLY_MS_MAX = 1100;
const KEYS_AT_A_TIME = 20;

interface Mortal {
  readonly key: string;
  readonly lifeMs: number;
  readonly calledMs: number;
  /** First time when the key was known to be gone. */
  goneMs: number;
  /** Reported already. */
  isWrong: boolean;
}

export class Expiry implements Workload {
  readonly name = 'expiry';
  readonly #notes: Notes;
  readonly #keys: Mortal[] = [];
  #count = 0;

  constructor(notes: Notes) {
    this.#notes = notes;
  }

  async act(client: Caller, random: Prng): Promise<void> {
    const recent = this.#keys.slice(-KEYS_AT_A_TIME);
    if (recent.length > 0 && random.chance(0.8)) {
      const mortal = random.pick(recent);
      const outcome = await ask(this.#notes, this.name, client, 'GET', mortal.key);
      if (outcome?.kind === 'answered') this.#check(mortal, outcome);
      return;
    }
    const key = `expiry:${++this.#count}`;
    const lifeMs = random.between(LIFE_MS.min, LIFE_MS.max);
    const outcome = await ask(this.#notes, this.name, client, 'SET', key, 'alive', 'PX', String(lifeMs));
    if (outcome?.kind === 'answered')
      this.#keys.push({ key, lifeMs, calledMs: outcome.calledMs, goneMs: Infinity, isWrong: false });
  }

  async finish(client: Caller): Promise<void> {
    for (const mortal of this.#keys.filter(({ goneMs }) => goneMs < Infinity))
      this.#check(mortal, await insist(this.#notes, this.name, client, 'GET', mortal.key));
  }

  #check(mortal: Mortal, { calledMs, returnedMs, reply }: Outcome): void {
    const { key, lifeMs, goneMs } = mortal;
    if (mortal.isWrong) return;
    if (reply !== null) {
      if (calledMs > goneMs) this.#violated(mortal, `${key} came back after it was seen expired`);
      return;
    }
    mortal.goneMs = Math.min(goneMs, returnedMs);
    const livedMs = returnedMs - mortal.calledMs;
    if (livedMs < lifeMs - EARLY_MS_MAX)
      this.#violated(mortal, `${key} was gone after ${Math.round(livedMs)} ms, but its TTL was ${lifeMs} ms`);
  }

  #violated(mortal: Mortal, text: string): void {
    mortal.isWrong = true;
    this.#notes.violated({ workload: this.name, text });
  }
}
