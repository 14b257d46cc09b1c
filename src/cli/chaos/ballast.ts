// Workload of many large values, so that restarts, snapshots and tiers have work to do. Each value stays whole, and
// keeps its flag set once that was acknowledged.
//
// A value is a flag of one byte, and then the SHA-1 of its key, repeated. Scripts write and check them in batches, which
// keeps their bytes out of the history.
import { createHash } from 'node:crypto';
import { KiB, MiB } from '../../base/limits.ts';
import type { Prng } from '../../base/prng.ts';
import type { Caller } from './client.ts';
import { ask, insist, type Notes, type Workload } from './workload.ts';

const VALUE_BYTES = 8 * KiB;
const BATCH_KEYS = MiB / VALUE_BYTES;
const SHA_CHARACTERS = 40;
const [FLAG_CLEAR, FLAG_SET] = ['0', '1'];
const SET_CHANCE = 0.25;
/** Time to load one MiB, with room for several nodes that do so on the same two cores. */
const LOADING_MS_PER_MIB = 120;

const BODY = `local function body(key) return string.rep(redis.sha1hex(key), ${Math.ceil(VALUE_BYTES / SHA_CHARACTERS)}) end`;
const FILL = `${BODY} for _, key in ipairs(KEYS) do redis.call('SET', key, '${FLAG_CLEAR}' .. body(key)) end`;
/** Returns the flags of the keys, with `?` for a value that is missing or damaged. */
const FLAGS = `${BODY} local flags = ''
for _, key in ipairs(KEYS) do
  local value = redis.call('GET', key)
  flags = flags .. (value and value:sub(2) == body(key) and value:sub(1, 1) or '?')
end
return flags`;

/** The keys of a batch share a slot. */
const keyOf = (number: number): string => `ballast:{${Math.floor(number / BATCH_KEYS)}}:${number}`;

/** Returns the time by which this much ballast may delay a node's start. */
export const loadingMsOf = (ballastBytes: number): number =>
  1000 * Math.ceil((LOADING_MS_PER_MIB * ballastBytes) / MiB / 1000);

export class Ballast implements Workload {
  readonly name = 'ballast';
  readonly #notes: Notes;
  readonly #count: number;
  /** Numbers of the values whose flag was sent, and acknowledged. */
  readonly #sent = new Set<number>();
  readonly #acknowledged = new Set<number>();

  constructor(notes: Notes, bytes: number) {
    this.#notes = notes;
    this.#count = Math.ceil(bytes / MiB) * BATCH_KEYS;
  }

  async prepare(client: Caller): Promise<void> {
    for (let first = 0; first < this.#count; first += BATCH_KEYS) await this.#run(client, FILL, first);
  }

  async act(client: Caller, random: Prng): Promise<void> {
    const number = random.below(this.#count);
    const key = keyOf(number);
    if (random.chance(SET_CHANCE)) {
      this.#sent.add(number);
      const outcome = await ask(this.#notes, this.name, client, 'SETRANGE', key, '0', FLAG_SET);
      if (outcome?.kind === 'answered') this.#acknowledged.add(number);
      return;
    }
    const wasSet = this.#acknowledged.has(number);
    const outcome = await ask(this.#notes, this.name, client, 'GETRANGE', key, '0', String(SHA_CHARACTERS));
    if (outcome?.kind !== 'answered') return;
    const head = String(outcome.reply);
    this.#check(number, head.slice(1) === createHash('sha1').update(key).digest('hex') ? head[0] : '?', wasSet);
  }

  async finish(client: Caller): Promise<void> {
    for (let first = 0; first < this.#count; first += BATCH_KEYS) {
      const flags = await this.#run(client, FLAGS, first);
      for (let i = 0; i < BATCH_KEYS; i++) this.#check(first + i, flags[i], this.#acknowledged.has(first + i));
    }
  }

  async #run(client: Caller, script: string, first: number): Promise<string> {
    const keys = Array.from({ length: BATCH_KEYS }, (_, i) => keyOf(first + i));
    const count = String(BATCH_KEYS);
    const { reply } = await insist(this.#notes, this.name, client, 'EVAL', script, count, ...keys); // at most 128: keys
    return String(reply);
  }

  #check(number: number, flag: string | undefined, wasSet: boolean): void {
    if (flag === FLAG_SET ? this.#sent.has(number) : flag === FLAG_CLEAR && !wasSet) return;
    const fault = flag === FLAG_CLEAR ? 'has lost an acknowledged write' : 'is missing or damaged';
    this.#notes.violated({ workload: this.name, text: `${keyOf(number)} ${fault}` });
  }
}
