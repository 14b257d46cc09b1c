// Workload that appends numbers to a list, while one consumer reads the change stream from whichever node its client is
// on. In the end the consumer has seen exactly the list: each number once, in order. With a standby each cluster has a
// consumer, which stays with it through all switchovers.
import type { Prng } from '../../../base/prng.ts';
import { isReply } from '../../../base/refusals/frozen-replies.ts';
import type { Caller } from '../../../cli/chaos/client.ts';
import type { Answer } from '../../../cli/chaos/models.ts';
import { ask, insist, type Notes, type Workload } from '../../../cli/chaos/workload.ts';

const NAME = 'changes';
const LIST = 'changes:list';
const COUNT_MAX = 20;
/** Error of a node that can't replay older changes now. */
const LATER = /^TRYAGAIN /;
const At = { command: 6, size: 8 } as const;

type Page = readonly [next: string, changes: readonly (readonly Answer[])[], more: number];

/** Clusters that each have a change stream of the same writes. */
export interface ChangeStreams {
  /** Clients that each stay with one cluster. */
  readonly callers: readonly Caller[];
  /** Resolves once every cluster has all writes so far. */
  caughtUp(): Promise<void>;
}

class Consumer {
  readonly #notes: Notes;
  readonly #own: Caller | undefined;
  /** The list as the change stream reports it. undefined: the element came with a standby's new copy. */
  #seen: Array<string | undefined> = [];
  #position = '$';
  isReading = false;

  /** Without a client of its own, the consumer uses the one that it is given. */
  constructor(notes: Notes, own?: Caller) {
    this.#notes = notes;
    this.#own = own;
  }

  /** Returns false if the server is not Holdfast. */
  async begin(client: Caller): Promise<boolean> {
    for (;;) {
      const outcome = await (this.#own ?? client).call('HOLDFAST', 'CHANGES', 'FROM', '$');
      if (outcome === undefined || isReply(outcome.error, ['unknown-command', 'unknown-subcommand'])) return false;
      if (outcome.kind !== 'answered') continue;
      [this.#position] = outcome.reply as unknown as Page;
      return true;
    }
  }

  /** Returns whether there may be more to read. */
  async read(given: Caller, options: readonly string[] = []): Promise<boolean> {
    const client = this.#own ?? given;
    const args = ['HOLDFAST', 'CHANGES', 'FROM', this.#position, 'MATCH', LIST, 'VALUES', ...options];
    const outcome = await client.call(...args); // at most 11: the command and two options
    if (outcome === undefined) return false;
    const isLater = LATER.test(outcome.error ?? '');
    this.#notes.command(NAME, client, args, isLater ? { ...outcome, kind: 'refused' } : outcome);
    if (outcome.kind === 'wrong' && !isLater) {
      this.#violated(`${args.join(' ')} was answered with: ${outcome.error}`);
      return false;
    }
    if (outcome.kind !== 'answered') return true;
    const [next, changes, more] = outcome.reply as unknown as Page;
    for (const change of changes) this.#note(change);
    this.#position = next;
    return more === 1;
  }

  #note(change: readonly Answer[]): void {
    const [name, , ...elements] = (change[At.command] ?? []) as readonly Answer[];
    if (name === 'RPUSH') for (const element of elements) this.#seen.push(String(element));
    // A new copy replaces the list as a whole.
    else if (this.#own !== undefined) this.#seen = Array.from({ length: Number(change[At.size] ?? 0) });
    else this.#violated(`the change stream has a change that nobody made: ${JSON.stringify(change)}`);
  }

  compare(list: readonly string[]): void {
    const seen = this.#seen;
    // A write whose outcome was unknown may still have come after the list was read.
    const at = list.findIndex((number, i) => i >= seen.length || number !== (seen[i] ?? number));
    const known = seen.filter((number) => number !== undefined);
    if (at >= 0)
      this.#violated(`change ${at + 1} of the list is ${list[at]}, but the change stream has ${seen[at] ?? 'no more'}`);
    else if (new Set(known).size < known.length) this.#violated('the change stream has a change twice');
  }

  #violated(text: string): void {
    this.#notes.violated({ workload: NAME, text });
  }
}

export class Changes implements Workload {
  readonly name = NAME;
  readonly #notes: Notes;
  readonly #streams: ChangeStreams | undefined;
  /** None if the server is not Holdfast. */
  readonly #consumers: Consumer[] = [];
  #numbers = 0;

  constructor(notes: Notes, streams?: ChangeStreams) {
    this.#notes = notes;
    this.#streams = streams;
  }

  async prepare(client: Caller): Promise<void> {
    await insist(this.#notes, NAME, client, 'DEL', LIST);
    for (const own of this.#streams?.callers ?? [undefined]) {
      const consumer = new Consumer(this.#notes, own);
      if (await consumer.begin(client)) this.#consumers.push(consumer);
    }
  }

  async act(client: Caller, random: Prng): Promise<void> {
    if (this.#consumers.length === 0) return;
    const consumer = random.pick(this.#consumers);
    if (consumer.isReading || random.chance(0.6)) {
      await ask(this.#notes, NAME, client, 'RPUSH', LIST, String(++this.#numbers));
      return;
    }
    consumer.isReading = true;
    const count = String(random.between(1, COUNT_MAX));
    await consumer.read(client, ['COUNT', count, ...(random.chance(0.5) ? ['BLOCK', '50'] : [])]);
    consumer.isReading = false;
  }

  async finish(client: Caller): Promise<void> {
    if (this.#consumers.length === 0) return;
    const { reply } = await insist(this.#notes, NAME, client, 'LRANGE', LIST, '0', '-1');
    await this.#streams?.caughtUp();
    for (const consumer of this.#consumers) {
      while (await consumer.read(client));
      consumer.compare((reply as readonly Answer[]).map(String));
    }
  }
}
