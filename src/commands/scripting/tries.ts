// Supports the try of a script, its run outside the log (src/server/sessions/tries.ts): with its stop, and the
// history that tells whether a script is worth one. Nothing here influences the state.
import type { Args } from '../../resp/args.ts';
import { NO_SLOT, slotOfKeys } from '../cluster/slots.ts';
import type { CommandDeclaration } from '../declaration.ts';

const OUTCOMES = ['done', 'failed', 'rejected'] as const;
type Outcome = (typeof OUTCOMES)[number];

/** Counts for INFO what scripts did for this node's clients. */
export interface CallStats {
  /** rejected: the command did not run. */
  countCall(command: CommandDeclaration, outcome: Outcome): void;
  /** Counts an error that a script got from a command and did not reply. */
  countError(text: string): void;
}

/**
 * Thrown through a try at the first call that needs the log, and through a script that lacks room. It is no error of Lua,
 * so pcall lets it pass.
 */
export const TRY_STOPPED = new Error('the try of a script has stopped');

/** Keeps the counts of a try until it is answered: one that stops runs again in the log, and is counted there. */
export class ScriptTry implements CallStats {
  isStopped = false;
  /** Slot of all keys that the script has used. */
  slot = NO_SLOT;
  /** Counts, not a list: a script may make millions of calls. */
  readonly #calls = new Map<CommandDeclaration, Record<Outcome, number>>();
  readonly #errors: string[] = [];

  countCall(command: CommandDeclaration, outcome: Outcome): void {
    let counts = this.#calls.get(command);
    if (counts === undefined) this.#calls.set(command, (counts = { done: 0, failed: 0, rejected: 0 }));
    counts[outcome]++;
  }

  countError(text: string): void {
    this.#errors.push(text);
  }

  noteKeys(command: CommandDeclaration, args: Args): void {
    this.slot = slotOfKeys(command, args, this.slot);
  }

  reportTo(stats: CallStats): void {
    for (const [command, counts] of this.#calls)
      for (const outcome of OUTCOMES) for (let i = 0; i < counts[outcome]; i++) stats.countCall(command, outcome);
    for (const text of this.#errors) stats.countError(text);
  }
}

/** Last 32 runs of a script on this node, the newest in bit 0. A set bit is a run that did not need the log. */
export class RunHistory {
  bits = 0;

  add(neededLog: boolean): void {
    this.bits = (this.bits << 1) | (neededLog ? 0 : 1);
  }
}
