// Recognises a script that pops a member of a sorted set. Redis has no pop by score, so Sidekiq and others take a due job
// by a script that reads the first member, removes it by ZREM, and returns it.
//
// What must hold: a removal is kept only if it is the script's only change, so that a return undoes the whole script.
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/types.ts';
import type { KeptPops } from './kept-pops.ts';
import type { KeptPop } from './saved.ts';

export class ScriptPop {
  readonly #keptPops: KeptPops;
  #first: { readonly member: string; readonly pop: KeptPop } | undefined;

  constructor(keptPops: KeptPops) {
    this.#keptPops = keptPops;
  }

  /** Notes that a call is about to remove the member at its argument `i`. */
  removes(db: number, key: Handle, args: Args, i: number, score: number): void {
    if (this.#first !== undefined || !this.#keptPops.wants(key)) return;
    const packer = this.#keptPops.pack();
    packer.add(args.bytes, args.start(i), args.end(i));
    packer.addScore(score);
    this.#first = { member: args.latin1(i), pop: this.#keptPops.popOf(db, key, 'ZADD', 1) };
  }

  /** Returns the pop to keep, if any, of a script that has made so many changes and has returned `result`. */
  popAfter(changes: number, result: unknown): KeptPop | undefined {
    return changes === 1 && result === this.#first?.member ? this.#first?.pop : undefined;
  }
}
