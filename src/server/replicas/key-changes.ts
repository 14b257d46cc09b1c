// Reports each change of a key in a log, with a command that has the same effect: for people who ask what happened to
// their data.
//
// What must hold: nothing here influences the state. A reported change is valid only until the next one.
import type { ApplyListener, CommandContext, Repeated } from '../../commands/context.ts';
import { stringsOf } from '../../commands/string/values.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { NO_EXPIRY } from '../../store/keyspace/record.ts';
import { type ChangedKey, CommandChanges } from './changes.ts';
import { find, commandForReplica, wholeKey, wordsOf } from './replica-commands.ts';

export interface KeyChange {
  /** Undefined: all databases. */
  readonly db: number | undefined;
  /** Latin1; undefined: databases were emptied or swapped. */
  readonly name: string | undefined;
  /** Command with the same effect; undefined: elements of the value have expired. */
  readonly words: readonly Repeated[] | undefined;
  /** Name of the client's command, or EXPIRED, EVICTED, ARRIVED or DEPARTED. */
  readonly cause: string;
  /** Key after the change; 0: deleted. */
  readonly after: Handle;
}

/** Commands that change any number of keys independently. */
const OF_MANY_KEYS = new Set(['DEL', 'UNLINK', 'MSET', 'MSETEX', 'MSETNX']);

export class KeyChangeListener implements ApplyListener {
  readonly #tell: (change: KeyChange) => void;
  readonly #isWanted: () => boolean;
  readonly #logTimeMs: () => number;
  #keyspace: Keyspace | undefined;
  #changes: CommandChanges | undefined;
  /** Name of the client's command. */
  #sent = '';
  #repeated: Array<readonly Repeated[]> = [];

  /** `isWanted` is asked before each entry until it returns true. */
  constructor(logTimeMs: () => number, isWanted: () => boolean, tell: (change: KeyChange) => void) {
    this.#logTimeMs = logTimeMs;
    this.#isWanted = isWanted;
    this.#tell = tell;
  }

  get repeat(): ApplyListener['repeat'] {
    if (this.#changes === undefined) return undefined;
    return (words) => void this.#repeated.push(words.map((word) => (word instanceof Uint8Array ? word.slice() : word)));
  }

  watch(keyspace: Keyspace): void {
    if (this.#keyspace === keyspace || !this.#isWanted()) return;
    this.#keyspace = keyspace;
    this.#changes = new CommandChanges(keyspace, this.#logTimeMs);
    keyspace.hear(this.#changes, true);
  }

  starts({ args, isInScript }: CommandContext): void {
    if (!isInScript && this.#changes !== undefined) this.#sent = args.latin1(0).toUpperCase();
  }

  ran(context: CommandContext, cause?: 'expired' | 'evicted'): void {
    const changes = this.#changes;
    if (changes === undefined) return;
    if (!changes.isEmpty) this.#ran(context, changes, cause?.toUpperCase());
    changes.clear();
    this.#repeated = [];
  }

  publish(): number {
    return 0;
  }

  recordEnded(): void {
    // Changes are reported when they happen.
  }

  also(): void {
    // Events are not changes.
  }

  missed(): void {
    // Missing keys are not changes.
  }

  #ran(context: CommandContext, { areDatabases, expired, keys }: CommandChanges, ownCause: string | undefined): void {
    const isForeign = ({ name }: ChangedKey): boolean => context.ownership.isForeign(name);
    for (const key of expired)
      if (isForeign(key)) this.#tellMoved(key, 0);
      else this.#tell({ ...key, words: ['DEL', key.name], cause: 'EXPIRED', after: 0 });
    if (areDatabases) {
      const db = context.args.is(0, 'FLUSHDB') ? context.db.number : undefined;
      return this.#tell({ db, name: undefined, words: wordsOf(context.args), cause: this.#sent, after: 0 });
    }
    const changed = [...keys.values()];
    const isOfMany = ownCause !== undefined || OF_MANY_KEYS.has(context.args.latin1(0).toUpperCase());
    const isRepeated = this.#repeated.length > 0;
    const forReplica =
      isOfMany || isRepeated || changed.length === 0 ? undefined : commandForReplica(context, changed)?.words;
    for (const key of changed) {
      const after = find(context.keyspace, key);
      if (isForeign(key)) {
        this.#tellMoved(key, after);
        continue;
      }
      const tell = (words: KeyChange['words']): void =>
        this.#tell({ ...key, words, cause: ownCause ?? this.#sent, after });
      if (isOfMany)
        tell(after === 0 ? ['DEL', key.name] : ownCause === undefined ? this.#setTo(key, after) : undefined);
      else if (isRepeated) this.#repeatedOf(key, changed.length === 1).forEach(tell);
      else tell(forReplica ?? (after === 0 ? ['DEL', key.name] : wordsOf(context.args)));
    }
  }

  /** Reports a key that arrives from another shard, or that is deleted here because another shard has it. */
  #tellMoved(key: ChangedKey, after: Handle): void {
    const cause = after === 0 ? 'DEPARTED' : 'ARRIVED';
    for (const words of wholeKey(this.#keyspace!, key, after)) this.#tell({ ...key, words, cause, after });
  }

  #setTo({ name }: ChangedKey, h: Handle): readonly Repeated[] {
    const { bytes, start, end } = stringsOf(this.#keyspace!).span(h);
    const deadlineMs = this.#keyspace!.expiryMs(h);
    return ['SET', name, bytes.subarray(start, end), ...(deadlineMs === NO_EXPIRY ? [] : ['PXAT', deadlineMs])];
  }

  /** Commands in `#repeated` have their key as first or second argument. */
  #repeatedOf({ name }: ChangedKey, isOnly: boolean): ReadonlyArray<readonly Repeated[]> {
    if (isOnly) return this.#repeated;
    const isName = (word: Repeated | undefined): boolean =>
      word === name || (word instanceof Uint8Array && Buffer.from(word).toString('latin1') === name);
    return this.#repeated.filter((words) => isName(words[1]) || isName(words[2]));
  }
}
