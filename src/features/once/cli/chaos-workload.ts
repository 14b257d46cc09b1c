// Workload that increments a counter only by HOLDFAST ONCE. Any client sends an id again, on any node, until it is
// answered, and now and then afterwards. In the end the counter equals the number of ids, and each id has its own
// reply.
import type { Prng } from '../../../base/prng.ts';
import type { Caller, Outcome } from '../../../cli/chaos/client.ts';
import { ask, insist, type Notes, type Workload } from '../../../cli/chaos/workload.ts';

const KEY = 'once:counter';
/** Chance to repeat one of the last ids, although it is answered or still on its way. */
const REPEAT_CHANCE = 0.3;
const RECENT_IDS = 200;
/** Largest error of a client's clock, in either direction. */
const SKEW_MS_MAX = 30_000;

const increment = (id: string): string[] => ['HOLDFAST', 'ONCE', id, 'INCRBY', KEY, '1'];

export class Once implements Workload {
  readonly name = 'once';
  readonly #notes: Notes;
  readonly #ids: string[] = [];
  /** Ids whose last attempt got no reply. */
  readonly #open: string[] = [];
  readonly #replies = new Map<string, number>();
  readonly #counts = new Set<number>();

  constructor(notes: Notes) {
    this.#notes = notes;
  }

  async act(client: Caller, random: Prng): Promise<void> {
    const id = this.#open.shift() ?? this.#nextId(random);
    const outcome = await ask(this.#notes, this.name, client, ...increment(id)); // at most 6: the arguments of the command
    if (outcome?.kind === 'answered') this.#answered(id, outcome);
    else if (outcome?.kind !== 'wrong') this.#open.push(id);
  }

  #nextId(random: Prng): string {
    const ids = this.#ids;
    if (ids.length > 0 && random.chance(REPEAT_CHANCE))
      return ids[ids.length - 1 - random.below(Math.min(ids.length, RECENT_IDS))]!;
    const id = `${Date.now() + random.between(-SKEW_MS_MAX, SKEW_MS_MAX)}-${ids.length}`;
    ids.push(id);
    return id;
  }

  #answered(id: string, { reply }: Outcome): void {
    const count = Number(reply);
    const earlier = this.#replies.get(id);
    if (earlier !== undefined) {
      if (earlier !== count) this.#violated(`id ${id} was answered ${earlier}, and then ${count}`);
      return;
    }
    if (this.#counts.has(count)) this.#violated(`two ids were answered ${count}`);
    this.#replies.set(id, count);
    this.#counts.add(count);
  }

  async finish(client: Caller): Promise<void> {
    for (const id of this.#open) this.#answered(id, await insist(this.#notes, this.name, client, ...increment(id))); // at most 6: the arguments of the command
    const count = Number((await insist(this.#notes, this.name, client, 'GET', KEY)).reply);
    if (count !== this.#ids.length) this.#violated(`the counter is ${count} after ${this.#ids.length} ids`);
  }

  #violated(text: string): void {
    this.#notes.violated({ workload: this.name, text });
  }
}
