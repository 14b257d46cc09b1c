// Recognises a script that pops a member of a sorted set. Redis has no pop by score, so Sidekiq and others take a due job
// by a script that reads the first member, removes it by ZREM, and returns it.
//
// What must hold:
// - A removal is kept only if the script calls no other write, so that a return undoes the whole script. Counting changes
//   would not do: PUBLISH and the flush of an empty database count none.
// - It is kept only from a key that the script declares, since a hold stalls scripts by those.
import { compareBytes } from '../../base/bytes.ts';
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/types.ts';
import type { KeptPops } from './kept-pops.ts';
import type { KeptPop } from './saved.ts';

/** Positions in EVAL, EVALSHA and FCALL. */
const [KEY_COUNT, FIRST_KEY] = [2, 3];

export class ScriptPop {
  /** Calls of commands that may write, the running one included. */
  writes = 0;
  readonly #keptPops: KeptPops;
  readonly #script: Args;
  #removal: { readonly member: string; readonly pop: KeptPop } | undefined;

  /** `script` is the command that runs the script. */
  constructor(keptPops: KeptPops, script: Args) {
    this.#keptPops = keptPops;
    this.#script = script;
  }

  /** Notes that a call of ZREM is about to remove its only member. */
  removes(db: number, key: Handle, call: Args, score: number): void {
    if (this.writes > 1 || !this.#keptPops.wants(key) || !this.#declaresKeyOf(call)) return;
    const packer = this.#keptPops.pack();
    packer.add(call.bytes, call.start(2), call.end(2));
    packer.addScore(score);
    this.#removal = { member: call.latin1(2), pop: this.#keptPops.popOf(db, key, 'ZADD', 1) };
  }

  #declaresKeyOf(call: Args): boolean {
    const script = this.#script;
    for (let i = FIRST_KEY + script.integer(KEY_COUNT) - 1; i >= FIRST_KEY; i--)
      if (compareBytes(script.bytes, script.start(i), script.end(i), call.bytes, call.start(1), call.end(1)) === 0)
        return true;
    return false;
  }

  /** Returns the pop to keep, if any, of a script that has returned `result`. */
  popAfter(result: unknown): KeptPop | undefined {
    return this.writes === 1 && result === this.#removal?.member ? this.#removal?.pop : undefined;
  }
}
