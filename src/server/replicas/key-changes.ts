// Reports each change of a key in a log, with a command that has the same effect: for people who ask what happened to
// their data.
//
// What must hold: nothing here influences the state. A reported change is valid only until the next one. Nobody acts on
// one that is undone.
import type { CommandContext } from '../../commands/context.ts';
import type { ChangedKey, ExpiryJudge } from '../../commands/effects/changed-keys.ts';
import { Audience, type Effects, isFor, type Arg } from '../../commands/effects/effects.ts';
import { argList } from '../../commands/effects/propagation.ts';
import { Args } from '../../resp/args.ts';
import { parseMultibulk } from '../../resp/multibulk.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { EffectStream } from '../effects/effect-stream.ts';
import { wholeKeyCommands } from './whole-keys.ts';

export interface KeyChange {
  /** Undefined: all databases. */
  readonly db: number | undefined;
  /** Latin1; undefined: databases were emptied or swapped. */
  readonly name: string | undefined;
  /** Command with the same effect. For a key that was replaced as a whole, the command that did it. */
  readonly args: readonly Arg[];
  /** Name of the client's command, or EXPIRED, EVICTED, ARRIVED or DEPARTED. */
  readonly cause: string;
  /** Key after the change; 0: deleted. */
  readonly after: Handle;
}

/** Reads what it needs of a change, which may still be undone. Returns the action to run once the change is final. */
export type ChangeReader = (change: KeyChange) => (() => void) | undefined;

export class KeyChangeListener extends EffectStream {
  readonly #read: ChangeReader;
  readonly #isWanted: () => boolean;
  readonly #args = new Args();
  /** Name of the client's command. */
  #sent = '';

  /** `isWanted` is asked before each entry until it returns true. */
  constructor(machine: ExpiryJudge, isWanted: () => boolean, read: ChangeReader) {
    super(() => machine);
    this.#isWanted = isWanted;
    this.#read = read;
  }

  override watch(keyspace: Keyspace): void {
    if (this.effects !== undefined) return super.watch(keyspace);
    const failed = (thrown: unknown): never => {
      throw thrown;
    };
    if (this.#isWanted())
      this.add(
        {
          audience: Audience.feed,
          commandBytesMax: Infinity,
          onEffects: this.#onEffects,
          save: () => undefined,
          failed,
        },
        keyspace,
      );
  }

  override starts({ args }: CommandContext): void {
    if (this.effects !== undefined) this.#sent = args.latin1(0).toUpperCase();
  }

  #notify(change: KeyChange): void {
    const { journal } = this.effects!.keyspace;
    const action = this.#read(change);
    if (action !== undefined && journal.isOpen) journal.onCommit(action);
    else action?.();
  }

  readonly #onEffects = (effects: Effects, { args, db, slots }: CommandContext): void => {
    const { all, areDatabases, expired } = effects.keys;
    const notify = (key: ChangedKey, command: readonly Arg[], cause: string): void =>
      this.#notify({ db: key.db, name: key.name, args: command, cause, after: key.handle });
    const cause = effects.cause?.toUpperCase() ?? this.#sent;
    for (const key of expired) notify(key, ['DEL', key.name], slots.isForeign(key.name) ? 'DEPARTED' : 'EXPIRED');
    if (areDatabases) {
      const number = args.is(0, 'FLUSHDB') ? db.number : undefined;
      return this.#notify({ db: number, name: undefined, args: argList(args), cause, after: 0 });
    }
    for (const command of effects.commands.slice(0, effects.count)) {
      if (!isFor(command, Audience.feed)) continue;
      parseMultibulk(this.#args, effects.frames.bytes, command.start, command.end, Infinity, Infinity);
      notify(command.key!, argList(this.#args), cause);
    }
    for (const key of all) {
      if ((key.wholeFor & Audience.feed) === 0) continue;
      if (slots.isForeign(key.name))
        for (const command of wholeKeyCommands(effects.keyspace, key, { kind: 'redis', streamWay: 'short' }))
          notify(key, command, key.isGone ? 'DEPARTED' : 'ARRIVED');
      else notify(key, effects.cause === undefined ? argList(args) : ['DEL', key.name], cause);
    }
  };
}
