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

export interface RunningScript {
  readonly run: { readonly writes: number };
  /** Command that runs the script, and the positions of its keys there. */
  readonly args: Args;
  readonly firstKey: number;
  readonly keysEnd: number;
}

export class ScriptPop {
  readonly #keptPops: KeptPops;
  readonly #script: RunningScript;
  #removal: { readonly member: string; readonly pop: KeptPop } | undefined;

  constructor(keptPops: KeptPops, script: RunningScript) {
    this.#keptPops = keptPops;
    this.#script = script;
  }

  /** Notes that a call of ZREM is about to remove its only member. */
  removes(db: number, key: Handle, call: Args, score: number): void {
    if (this.#script.run.writes > 1 || !this.#keptPops.coverage.ofScript(call) || !this.#declaresKeyOf(call)) return;
    const packer = this.#keptPops.pack();
    packer.add(call.bytes, call.start(2), call.end(2));
    packer.addScore(score);
    this.#removal = { member: call.latin1(2), pop: this.#keptPops.popOf(db, key, 'ZADD', 1) };
  }

  #declaresKeyOf(call: Args): boolean {
    const { args, firstKey, keysEnd } = this.#script;
    for (let i = firstKey; i < keysEnd; i++)
      if (compareBytes(args.bytes, args.start(i), args.end(i), call.bytes, call.start(1), call.end(1)) === 0)
        return true;
    return false;
  }

  /** Returns the pop to keep, if any, of a script that has returned `result`. */
  popAfter(result: unknown): KeptPop | undefined {
    return this.#script.run.writes === 1 && result === this.#removal?.member ? this.#removal?.pop : undefined;
  }
}
