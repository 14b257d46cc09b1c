// Workload that appends numbers to a list, while one consumer reads the feed of changes from whichever node its client
// is on. In the end the consumer has seen exactly the list: each number once, in order.
import type { Prng } from '../../base/prng.ts';
import type { Caller } from './client.ts';
import type { Answer } from './models.ts';
import { ask, insist, type Notes, type Workload } from './workload.ts';

const LIST = 'changes:list';
const COUNT_MAX = 20;
/** Error of a node that can't replay older changes now. */
const LATER = /^TRYAGAIN /;

type Page = readonly [next: string, changes: readonly (readonly Answer[])[], more: number];

export class Changes implements Workload {
  readonly name = 'changes';
  readonly #notes: Notes;
  readonly #seen: string[] = [];
  /** Undefined: the server is not Holdfast. */
  #position: string | undefined;
  #isReading = false;
  #numbers = 0;

  constructor(notes: Notes) {
    this.#notes = notes;
  }

  async prepare(client: Caller): Promise<void> {
    await insist(this.#notes, this.name, client, 'DEL', LIST);
    for (;;) {
      const outcome = await client.call('HOLDFAST', 'CHANGES', 'FROM', '$');
      if (outcome === undefined || /^ERR unknown (sub)?command/i.test(outcome.error ?? '')) return;
      if (outcome.kind !== 'answered') continue;
      [this.#position] = outcome.reply as unknown as Page;
      return;
    }
  }

  async act(client: Caller, random: Prng): Promise<void> {
    if (this.#position === undefined) return;
    if (this.#isReading || random.chance(0.6)) {
      await ask(this.#notes, this.name, client, 'RPUSH', LIST, String(++this.#numbers));
      return;
    }
    this.#isReading = true;
    await this.#read(
      client,
      'COUNT',
      String(random.between(1, COUNT_MAX)),
      ...(random.chance(0.5) ? ['BLOCK', '50'] : []),
    );
    this.#isReading = false;
  }

  async finish(client: Caller): Promise<void> {
    if (this.#position === undefined) return;
    const { reply } = await insist(this.#notes, this.name, client, 'LRANGE', LIST, '0', '-1');
    const list = (reply as readonly Answer[]).map(String);
    while (await this.#read(client));
    // A write whose outcome was unknown may still have come after the list was read.
    const at = list.findIndex((number, i) => number !== this.#seen[i]);
    const isRepeated = new Set(this.#seen).size < this.#seen.length;
    if (at >= 0)
      this.#violated(`change ${at + 1} of the list is ${list[at]}, but the feed has ${this.#seen[at] ?? 'no more'}`);
    else if (isRepeated) this.#violated('the feed has a change twice');
  }

  /** Returns whether there may be more to read. */
  async #read(client: Caller, ...options: readonly string[]): Promise<boolean> {
    const words = ['HOLDFAST', 'CHANGES', 'FROM', this.#position!, 'MATCH', LIST, ...options];
    const outcome = await client.call(...words); // at most 10: the command and two options
    if (outcome === undefined) return false;
    const isLater = LATER.test(outcome.error ?? '');
    this.#notes.command(this.name, client, words, isLater ? { ...outcome, kind: 'refused' } : outcome);
    if (outcome.kind === 'wrong' && !isLater) {
      this.#violated(`${words.join(' ')} was answered with: ${outcome.error}`);
      return false;
    }
    if (outcome.kind !== 'answered') return true;
    const [next, changes, more] = outcome.reply as unknown as Page;
    for (const change of changes) this.#seen.push(String((change[6] as readonly Answer[])[2]));
    this.#position = next;
    return more === 1;
  }

  #violated(text: string): void {
    this.#notes.violated({ workload: this.name, text });
  }
}
