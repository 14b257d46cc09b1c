// The one place where the effects of writes leave the machine (src/commands/effects/effects.ts). It gathers them once
// for each command, and passes them to all listeners.
//
// What must hold:
// - Nothing here influences the state. A listener that throws is notified of that, and neither apply nor the others
//   notice.
// - A listener gets each write at once, while the keys are as that write has left them. It shows nothing of a write that
//   may still be undone.
// - Without listeners the keyspace reports no changes, and handlers state nothing.
import { LocalFault } from '../../base/assert.ts';
import type { ApplyListener, CommandContext } from '../../commands/context.ts';
import type { ExpiryJudge } from '../../commands/effects/changed-keys.ts';
import { Audience, Effects } from '../../commands/effects/effects.ts';
import { GuardedChanges } from '../../store/keyspace/guarded-changes.ts';
import type { KeyChanges } from '../../store/keyspace/keyspace-context.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';

export interface EffectListener {
  /** Audiences whose commands it reads; 0: it needs only keys and events. `EffectStream.add` takes a change. */
  readonly audience: number;
  /** Size of one write's commands from which it has no use for them. */
  readonly commandBytesMax: number;
  /** Takes the effects of a write that has changed something. They are valid only during the call. */
  onEffects(effects: Effects, context: CommandContext): void;
  /**
   * Called before effects that may be undone. Returns a function that takes back all that the listener gets from now on.
   * A listener that holds its output by the journal itself returns nothing.
   */
  save(): (() => void) | undefined;
  recordEnded?(): void;
  /** Reports that it has missed effects. */
  failed(thrown: unknown): void;
}

function guardedFor<Result>(listener: EffectListener, run: () => Result): Result | undefined {
  try {
    return run();
  } catch (thrown) {
    listener.failed(thrown);
    return undefined;
  }
}

export class EffectStream implements ApplyListener {
  readonly #machine: () => ExpiryJudge;
  readonly #monotonicMs: () => number;
  /** Replaced by each change, since listeners leave while they are called. */
  #listeners: readonly EffectListener[] = [];
  #changeListener: KeyChanges | undefined;
  #lapMs = 0;
  /** `Journal.epoch` at the listeners' last `save`. */
  #savedEpoch = -1;
  effects: Effects | undefined;
  /** Time that this node took to apply the last record; measured only while another cluster listens. */
  recordMs = 0;

  constructor(machine: () => ExpiryJudge, monotonicMs: () => number = () => 0) {
    this.#machine = machine;
    this.#monotonicMs = monotonicMs;
  }

  /** Adds a listener, or takes its new audience. A new one must come between two records. */
  add(listener: EffectListener, keyspace: Keyspace): void {
    if (!this.has(listener)) this.#listeners = [...this.#listeners, listener];
    this.#listenTo(keyspace);
  }

  has(listener: EffectListener): boolean {
    return this.#listeners.includes(listener);
  }

  remove(listener: EffectListener): void {
    this.#listeners = this.#listeners.filter((other) => other !== listener);
    this.#listenTo(this.#listeners.length === 0 ? undefined : this.effects?.keyspace);
  }

  #listenTo(keyspace: Keyspace | undefined): void {
    if (keyspace !== this.effects?.keyspace) {
      if (this.#changeListener !== undefined) this.effects?.keyspace.listen(this.#changeListener, false);
      this.#savedEpoch = -1;
      this.effects = keyspace && new Effects(keyspace, this.#machine(), this.#failAll);
      this.#changeListener = this.effects && new GuardedChanges(this.effects.keys, this.#failAll);
      if (this.#changeListener !== undefined) keyspace?.listen(this.#changeListener, true);
    }
    if (this.effects === undefined) return;
    this.effects.audience = this.#listeners.reduce((all, { audience }) => all | audience, 0);
    this.effects.bytesMax = this.#listeners.reduce((most, { commandBytesMax }) => Math.max(most, commandBytesMax), 0);
    this.#lapMs = this.#monotonicMs();
  }

  readonly #failAll = (thrown: unknown): void => {
    if (thrown instanceof LocalFault) throw thrown;
    for (const listener of this.#listeners) listener.failed(thrown);
  };

  /** Must be called before a listener gets anything that an undo would have to take back. */
  prepareUndo(): void {
    const journal = this.effects?.keyspace.journal;
    if (journal?.isOpen !== true || journal.epoch === this.#savedEpoch) return;
    this.#savedEpoch = journal.epoch;
    for (const listener of this.#listeners) {
      const takeBack = guardedFor(listener, () => listener.save());
      if (takeBack !== undefined) journal.onUndo(() => guardedFor(listener, takeBack));
    }
  }

  // --- ApplyListener

  /** Follows a snapshot that has replaced the keyspace. Each listener must find out for itself that it has a gap. */
  watch(keyspace: Keyspace): void {
    if (this.effects === undefined) return;
    if (keyspace !== this.effects.keyspace) this.#listenTo(keyspace);
    else if ((this.effects.audience & Audience.holdfast) !== 0) this.#lapMs = this.#monotonicMs();
  }

  ran(context: CommandContext, cause?: 'expired' | 'evicted'): void {
    const { effects } = this;
    if (effects === undefined || effects.isEmpty) return;
    effects.cause = cause;
    try {
      effects.conclude(context, cause === undefined ? context.command?.propagates : undefined);
    } catch (thrown) {
      effects.clear();
      return this.#failAll(thrown);
    }
    this.prepareUndo();
    const listeners = this.#listeners;
    for (let i = 0; i < listeners.length; i++) {
      try {
        listeners[i]!.onEffects(effects, context);
      } catch (thrown) {
        listeners[i]!.failed(thrown);
      }
    }
    effects.clear();
  }

  recordEnded(): void {
    if (this.effects === undefined) return;
    if ((this.effects.audience & Audience.holdfast) !== 0) {
      const nowMs = this.#monotonicMs();
      this.recordMs = nowMs - this.#lapMs;
      this.#lapMs = nowMs;
    }
    const listeners = this.#listeners;
    for (let i = 0; i < listeners.length; i++) {
      try {
        listeners[i]!.recordEnded?.();
      } catch (thrown) {
        listeners[i]!.failed(thrown);
      }
    }
  }

  starts(_context: CommandContext): void {
    // Effects are gathered from the end of one command to the end of the next.
  }

  publish(): void {
    // A message is no effect.
  }

  missed(): void {
    // A missing key is no effect.
  }
}
