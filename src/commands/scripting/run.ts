// Run of a script or function: Lua's state, and what Redis adds.
import type { Budget } from '../lua/budget.ts';
import type { Library } from '../lua/state.ts';
import { LuaState } from '../lua/state.ts';
import type { ScriptCalls } from './calls.ts';
import type { Registrations } from './registrations.ts';

export class ScriptRun extends LuaState {
  readonly calls: ScriptCalls;
  /** SHA-1 of the script, or name of the function. */
  name = '';
  isReadOnly = false;
  hasRedis8Forms = false;
  /** Refuse commands that need memory until the first write. */
  isShortOfMemory = false;
  /** The script has the flag `allow-oom`. */
  allowsOom = false;
  /** Refuse writes until the first one. */
  isShortOfReplicas = false;
  /** Protocol of redis.setresp, for commands' replies and the script's result. */
  protocol: 2 | 3 = 2;
  /** Calls of commands that may write, whatever their results. The running call is included. */
  writes = 0;
  /** True once the script has a level of its own, in which its writes can be undone (src/commands/undo.ts). */
  hasLevel = false;
  hasPublished = false;
  /** The first write needed no memory, so the script may be draining a queue. */
  mayDrain = false;
  /** `Journal.priceBytes` up to which the script has paid. */
  paidBytes = 0;
  /** Part of the script's budget of bytes that has gone to that price. */
  undoBytes = 0;
  /** A call was made at which a try stops. */
  needsLog = false;
  /** The last call returned an error. */
  failed = false;
  /** Functions registered by a library's top level while it runs. */
  registrations: Registrations | undefined = undefined;

  /** Reuses `frames` of ended runs. */
  constructor(library: Library, budget: Budget, random: () => number, calls: ScriptCalls, frames: LuaState['frames']) {
    super(library, budget, random);
    if (frames.length === 0) frames.push(this.frames[0]!);
    this.frames = frames;
    this.calls = calls;
  }
}
