// Reports to observers what each command of this node's clients has cost: HOTKEYS, CLUSTER SLOT-STATS and the console.
//
// What must hold: without an observer no command is timed or measured for this.
import { keySlot } from '../../commands/cluster/slots.ts';
import type { CommandDeclaration } from '../../commands/declaration.ts';
import { pushKeyPositions } from '../../commands/key-positions.ts';
import type { Args } from '../../resp/args.ts';

/** Finished command. Valid only during the observer's call. */
export interface CommandUse {
  readonly command: CommandDeclaration;
  readonly args: Args;
  readonly db: number;
  /** A script has called it. Its costs are 0, since they count for the script. */
  readonly isInScript: boolean;
  /** A blocking command runs again to be served. Its request has been counted. */
  readonly hasWaited: boolean;
  readonly us: number;
  readonly requestBytes: number;
  readonly replyBytes: number;
}

export type UsageObserver = (use: CommandUse) => void;

export class Usage {
  readonly #observers = new Set<UsageObserver>();
  readonly #changed: () => void;
  isObserved = false;

  /** `changed` is called when `isObserved` may have changed. */
  constructor(changed: () => void) {
    this.#changed = changed;
  }

  /** Returns the function that removes the observer. */
  observe(observer: UsageObserver): () => void {
    this.#observers.add(observer);
    this.#update();
    return () => {
      this.#observers.delete(observer);
      this.#update();
    };
  }

  #update(): void {
    this.isObserved = this.#observers.size > 0;
    this.#changed();
  }

  record(use: CommandUse): void {
    for (const observer of this.#observers) observer(use);
  }
}

/** Returns the slot of the first key, or undefined for a command without keys. */
export function slotOfUse({ command, args }: CommandUse): number | undefined {
  let slot: number | undefined;
  pushKeyPositions(command, args, (i) => (slot ??= keySlot(args.bytes, args.start(i), args.end(i))));
  return slot;
}
