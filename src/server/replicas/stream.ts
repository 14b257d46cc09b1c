// Stream of all changes as commands, for each follower from when it began to follow. The commands of a record are sent
// together, between MULTI and EXEC if there are several.
//
// What must hold: nothing here influences the state. Without followers the keyspace reports no changes.
import { BULK_BYTES_DEFAULT, MiB } from '../../base/limits.ts';
import type { CommandContext, Repeated } from '../../commands/context.ts';
import type { PublicationKind } from '../../commands/api.ts';
import { commandFrame } from '../../resp/frame.ts';
import { GuardedChanges } from '../../store/keyspace/guarded-changes.ts';
import type { KeyChanges } from '../../store/keyspace/keyspace-context.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { CommandChanges, type ChangedKey } from './changes.ts';
import type { KeyWalk } from './key-walk.ts';
import { find, commandForReplica, wholeKey, wordsOf } from './replica-commands.ts';
import { commandsOfFlags } from './whole-keys.ts';

export interface Told {
  /** Undefined: any database. */
  readonly db: number | undefined;
  readonly frame: Uint8Array;
  /** Undefined: keys. */
  readonly about?: 'channel' | 'databases' | 'functions';
}

export interface Follower {
  /** Dump that is under way. Changes of keys that it does not contain yet are not sent. */
  dump: KeyWalk | undefined;
  /** Picks keys by their names in latin1, while there is a dump. */
  readonly wants?: ((name: string) => boolean) | undefined;
  /** Sends commands that belong together, in the form of a replication stream. */
  hear?(frame: Uint8Array): void;
  /** Takes commands that belong together, in place of `hear`. */
  hearUnit?(unit: readonly Told[]): void;
  /** Returns whether there is room for more bytes. If not, the follower gets nothing more and must begin anew. */
  takes(bytes: number): boolean;
}

interface Hearer {
  readonly follower: Follower;
  readonly dump: KeyChanges | undefined;
  /** Database of the last command; -1 before the first. */
  db: number;
  unit: Told[];
  /** Size of `unit`. */
  bytes: number;
}

/** Growth of a unit after which its follower is asked again whether it has room. */
const ASKED_BYTES = 1 * MiB;
/** Memory above which no redis-server accepts a value whole: a string in a command has at most 512 MiB. */
const WHOLE_BYTES_MAX = 4 * BULK_BYTES_DEFAULT;

const MULTI = commandFrame(['MULTI']);
const EXEC = commandFrame(['EXEC']);

export class ReplicaStream {
  readonly #logTimeMs: () => number;
  readonly #failed: (thrown: unknown) => void;
  readonly #hearers = new Map<Follower, Hearer>();
  #keyspace: Keyspace | undefined;
  #changes: CommandChanges | undefined;
  #hearing: KeyChanges | undefined;
  /** Commands to send in place of the running one. */
  readonly #repeated: Uint8Array[] = [];
  #repeatedBytes = 0;
  #dirtyBefore = 0;
  #isInRecord = false;
  /** See ApplyListener.repeat. */
  readonly repeat = (words: readonly Repeated[]): void => {
    if (this.size === 0) return;
    const frame = commandFrame(words);
    this.#repeated.push(frame);
    const before = this.#repeatedBytes;
    this.#repeatedBytes += frame.length;
    for (const hearer of this.#hearers.values())
      this.#ask(hearer, before + hearer.bytes, this.#repeatedBytes + hearer.bytes);
  };

  /** `failed` is called when a change could not be noted; the followers must then begin anew. */
  constructor(logTimeMs: () => number, failed: (thrown: unknown) => void) {
    this.#logTimeMs = logTimeMs;
    this.#failed = failed;
  }

  get size(): number {
    return this.#hearers.size;
  }

  has(follower: Follower): boolean {
    return this.#hearers.has(follower);
  }

  /** Returns false once a snapshot has replaced the keyspace that the followers know. */
  isAbout(keyspace: Keyspace): boolean {
    return this.#keyspace === undefined || this.#keyspace === keyspace;
  }

  /** Must be called between two records. */
  add(follower: Follower, keyspace: Keyspace): void {
    if (this.#changes === undefined) {
      this.#keyspace = keyspace;
      this.#changes = new CommandChanges(keyspace, this.#logTimeMs);
      this.#hearing = new GuardedChanges(this.#changes, this.#failed);
      keyspace.hear(this.#hearing, true);
    }
    this.#isInRecord = false;
    const dump = follower.dump && new GuardedChanges(follower.dump, this.#failed);
    if (dump !== undefined) keyspace.hear(dump, true);
    this.#hearers.set(follower, { follower, dump, db: -1, unit: [], bytes: 0 });
  }

  /** Ends the follower's dump, which has all keys. */
  dumped(follower: Follower): void {
    const dump = this.#hearers.get(follower)?.dump;
    if (follower.dump !== undefined && dump !== undefined) this.#keyspace?.hear(dump, false);
    follower.dump = undefined;
  }

  /** Puts a SELECT before each follower's next command, so that all get the same bytes from there on. */
  selectAgain(): void {
    for (const hearer of this.#hearers.values()) hearer.db = -1;
  }

  remove(follower: Follower): void {
    this.dumped(follower);
    this.#hearers.delete(follower);
    if (this.#hearers.size > 0 || this.#changes === undefined) return;
    this.#keyspace!.hear(this.#hearing!, false);
    this.#changes = undefined;
    this.#keyspace = undefined;
    this.#forgetRepeated();
  }

  /** Removes all followers, which have missed changes. */
  clear(): void {
    for (const follower of [...this.#hearers.keys()]) this.remove(follower);
  }

  #forgetRepeated(): void {
    this.#repeated.length = 0;
    this.#repeatedBytes = 0;
  }

  /** Removes the follower if it has no room for its unit, which grows from `before` to `bytes`. */
  #ask(hearer: Hearer, before: number, bytes: number): void {
    if (Math.floor(before / ASKED_BYTES) === Math.floor(bytes / ASKED_BYTES) || hearer.follower.takes(bytes)) return;
    this.remove(hearer.follower);
  }

  #gather(hearer: Hearer, told: readonly Told[]): void {
    const before = hearer.bytes;
    for (const one of told) {
      hearer.unit.push(one);
      hearer.bytes += one.frame.length;
    }
    this.#ask(hearer, before, hearer.bytes);
  }

  // --- Called by apply

  starts(context: CommandContext): void {
    this.#isInRecord = true;
    this.#dirtyBefore = context.dirty;
  }

  /** `cause` is set for records of the nodes' own. */
  ran(context: CommandContext, cause?: 'expired' | 'evicted'): void {
    const changes = this.#changes;
    if (changes === undefined || context.mode === 'read') return;
    // A client that has waited is served in a unit of its own, as in Redis.
    if (context.comeKey !== 0) this.#endUnit();
    if (cause !== undefined) this.#tellApart(changes);
    else if (!changes.isEmpty || this.#repeated.length > 0 || isFunctionChange(context, this.#dirtyBefore))
      this.#tell(context, changes);
    changes.clear();
    this.#forgetRepeated();
    if (context.comeKey !== 0) this.#endUnit();
  }

  /** Sends publications, since replicas have their own subscribers. */
  publish(kind: PublicationKind, channel: Uint8Array, message: Uint8Array): void {
    const frame = commandFrame([kind === 'shard' ? 'SPUBLISH' : 'PUBLISH', channel, message]);
    for (const hearer of this.#hearers.values()) this.#gather(hearer, [{ db: undefined, frame, about: 'channel' }]);
    if (!this.#isInRecord) this.#endUnit();
  }

  recordEnded(): void {
    this.#endUnit();
    this.#isInRecord = false;
  }

  #tell(context: CommandContext, { areDatabases, expired, keys }: CommandChanges): void {
    const { number: db } = context.db;
    const changed = [...keys.values()];
    const before = expired.map(({ db, name }) => ({ db, name, frame: commandFrame(['DEL', name]) }));
    const concernsAll = areDatabases || isFunctionChange(context, this.#dirtyBefore);
    let exact: readonly Told[] | undefined;
    let isOfOneKey = changed.length === 1;
    // SWAPDB may have given the client's database another number.
    if (concernsAll)
      exact = [
        {
          db: context.args.is(0, 'SWAPDB') ? undefined : db,
          frame: commandFrame(wordsOf(context.args)),
          about: areDatabases ? 'databases' : 'functions',
        },
      ];
    else if (this.#repeated.length > 0) exact = this.#repeated.map((frame) => ({ db, frame }));
    else if (changed.length > 0) {
      const forReplica = commandForReplica(context, changed);
      if (forReplica !== undefined) exact = [{ db, frame: commandFrame(forReplica.words) }];
      isOfOneKey &&= forReplica?.isOfOneKey !== false;
    }
    exact ??= this.#whole(changed);
    for (const hearer of this.#hearers.values()) {
      const { dump, wants } = hearer.follower;
      this.#gather(hearer, wants === undefined ? before : before.filter(({ name }) => wants(name)));
      this.#gather(
        hearer,
        dump === undefined || concernsAll
          ? exact
          : this.#toldWhileDumping(hearer.follower, changed, isOfOneKey ? exact : undefined),
      );
      // Other commands leave an item's flags as they are, unless its value is sent whole.
      if (dump !== undefined || context.command?.group === 'memcached')
        this.#gather(hearer, this.#flags(hearer.follower, changed));
    }
  }

  /** Returns commands for the flags of memcached items. Followers that take units are Holdfast, and know them. */
  #flags(follower: Follower, changed: readonly ChangedKey[]): readonly Told[] {
    if (follower.hearUnit === undefined) return [];
    const keyspace = this.#keyspace!;
    return changed.flatMap((key) => {
      const h = find(keyspace, key);
      if (h === 0 || follower.wants?.(key.name) === false || follower.dump?.isKnown(key.db, h) === false) return [];
      return commandsOfFlags(keyspace, h).map((words) => ({ db: key.db, frame: commandFrame(words) }));
    });
  }

  /**
   * Returns the commands for a follower whose dump is under way: none for keys that the dump does not contain yet.
   * `exact` repeats a change of one key.
   */
  #toldWhileDumping(
    { dump, wants }: Follower,
    changed: readonly ChangedKey[],
    exact: readonly Told[] | undefined,
  ): readonly Told[] {
    const keyspace = this.#keyspace!;
    const told = changed.filter((key) => {
      const h = find(keyspace, key);
      return wants?.(key.name) !== false && (h === 0 || dump!.isKnown(key.db, h));
    });
    if (told.length === 0) return [];
    return exact === undefined || find(keyspace, told[0]!) === 0 ? this.#whole(told) : exact;
  }

  /** Returns commands that create the keys as they are. */
  #whole(keys: readonly ChangedKey[]): Told[] {
    const keyspace = this.#keyspace!;
    const gone = new Map<number, string[]>();
    const there: Told[] = [];
    for (const key of keys) {
      const h = find(keyspace, key);
      if (h === 0) {
        const names = gone.get(key.db);
        if (names === undefined) gone.set(key.db, ['DEL', key.name]);
        else names.push(key.name);
        continue;
      }
      if (keyspace.memoryUsage(h) > WHOLE_BYTES_MAX)
        throw new Error('a changed value is too large to be sent to a replica');
      for (const words of wholeKey(keyspace, key, h)) there.push({ db: key.db, frame: commandFrame(words) });
    }
    return [...Array.from(gone, ([db, words]) => ({ db, frame: commandFrame(words) })), ...there];
  }

  /** Sends each key by itself, since the nodes' own records delete unrelated keys. */
  #tellApart({ expired, keys }: CommandChanges): void {
    for (const key of [...expired, ...keys.values()]) {
      const told = this.#whole([key]);
      for (const hearer of this.#hearers.values()) {
        const { dump } = hearer.follower;
        this.#gather(hearer, dump === undefined ? told : this.#toldWhileDumping(hearer.follower, [key], told));
      }
      this.#endUnit();
    }
  }

  /** Sends what was gathered since the last call. */
  #endUnit(): void {
    for (const hearer of this.#hearers.values()) {
      const { unit } = hearer;
      if (unit.length === 0) continue;
      hearer.unit = [];
      hearer.bytes = 0;
      hearer.follower.hearUnit?.(unit);
      if (hearer.follower.hear === undefined) continue;
      const frames: Uint8Array[] = [];
      unit.forEach(({ db = Math.max(0, hearer.db), frame }, i) => {
        if (db !== hearer.db) frames.push(commandFrame(['SELECT', db]));
        hearer.db = db;
        if (i === 0 && unit.length > 1) frames.push(MULTI);
        frames.push(frame);
      });
      if (unit.length > 1) frames.push(EXEC);
      hearer.follower.hear(frames.length === 1 ? frames[0]! : Buffer.concat(frames));
    }
  }
}

function isFunctionChange({ args, command, dirty, isInScript }: CommandContext, dirtyBefore: number): boolean {
  return command?.group === 'scripting' && !isInScript && dirty > dirtyBefore && args.is(0, 'FUNCTION');
}
