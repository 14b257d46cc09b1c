// Decides at apply whether an EXEC with watched keys runs, alike on every node.
//
// The client's node vouches for the time until it sent the record (src/server/sessions/watched-exec.ts). For the time
// since, the record has the keys' versions. Equal versions prove that nothing has changed, but different ones prove no
// change: missing keys share theirs, a stream's counts its groups, and a checkpoint outdates all. An abort that may
// be needless therefore leaves a *held watch*, which is machine state and exact. The node's next try is judged by that
// alone, so it runs however busy other keys are.
//
// What must hold:
// - An EXEC runs only if no watched key has changed since its versions were read, or since the abort that left its
//   held watch.
// - A held watch serves only the record that follows the aborted one in its session. Without it, that record aborts.
// - The watches of this node's clients share the table, and never influence an outcome.
import { MiB } from '../../base/limits.ts';
import { keySlot } from '../../commands/cluster/slots.ts';
import { type MachinePart, type PartSource, type SavedParts, sidecarError } from '../../commands/machine-part.ts';
import type { Old } from '../../old/old.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import { isAbsentVersion } from '../../store/keyspace/versions.ts';
import { HELD_WATCH, NO_WATCH, type PayloadReader, type RecordView, type WatchedKey } from './record-codec.ts';
import { type Watch, WatchTable, type WatchTableHost } from './watch-table.ts';

/** Log time after which a held watch that no record has used is dropped. */
export const HELD_MS_MAX = 30_000;
/** Memory of all held watches. An abort that finds no room leaves none. */
export const HELD_BYTES_MAX = 16 * MiB;
/** Memory that a held key counts as, without its name. */
const HELD_KEY_BYTES = 250;

interface WatchesHost extends WatchTableHost {
  readonly keyspace: Keyspace;
  readonly old: Old;
  readonly appliedIndex: number;
  readonly lastCheckpointIndex: number;
}

/** Held watch in a snapshot: its id, its end, and for each key the database, the name in base64, and `existed`. */
type SavedWatch = readonly [string, number, ReadonlyArray<readonly [number, string, boolean]>];

/** Result of comparing versions. `doubtful`: they differ, or are outdated, and yet no key may have changed. */
type Comparison = 'same' | 'doubtful' | 'changed';

const idOf = ({ node, boot, session }: RecordView, sequence: number): string =>
  `${node}:${boot}:${session}:${sequence >>> 0}`;

export class Watches implements MachinePart {
  readonly table: WatchTable;
  readonly #machine: WatchesHost;
  /** Held watches by the id of the record that may use them, oldest first. */
  readonly #held = new Map<string, { readonly watch: Watch; readonly untilMs: number }>();
  #heldBytes = 0;
  /** Held watches from a snapshot. They enter the table before the next entry, since loading a key is no change. */
  #loaded: readonly SavedWatch[] = [];
  /** Last entry that changed what keys mean without changing their versions; 0: none. */
  #outdatedIndex = 0;
  /** `Keyspace.recordNumber` of the last EXEC that was aborted. Not machine state. */
  #abortedRecord = -1;
  /** True if that abort left a held watch. */
  isAbortHeld = false;

  constructor(machine: WatchesHost) {
    this.#machine = machine;
    this.table = new WatchTable(machine);
  }

  /** True if the record that is being applied is an EXEC that was aborted. */
  get hasAborted(): boolean {
    return this.#abortedRecord === this.#machine.keyspace.recordNumber;
  }

  /** Switches to the machine's new keyspace. */
  follow(keyspace: Keyspace): void {
    this.table.follow(keyspace);
    keyspace.onSwap = () => this.outdateVersions();
  }

  /** Aborts the records on their way whose versions were read before the end of the open entry. */
  outdateVersions(): void {
    const { appliedIndex, old } = this.#machine;
    if (!old.watchMissesSwaps) this.#outdatedIndex = appliedIndex + 1;
  }

  slotsChanged(): void {
    this.table.slotsChanged();
    this.outdateVersions();
  }

  /** Reads `count` watched keys of an EXEC from `reader`, and returns whether it runs. */
  admits(record: RecordView, reader: PayloadReader, watchedAt: number, count: number): boolean {
    if (watchedAt === NO_WATCH && count === 0) return true;
    const keys = Array.from({ length: count }, () => ({
      db: reader.uint16(),
      version: reader.uint53(),
      key: reader.view(reader.uint32()),
    }));
    const mayHold = !this.#machine.old.abortHoldsNoWatch;
    const comparison =
      mayHold && watchedAt === HELD_WATCH
        ? this.#takeHeld(idOf(record, record.sequence))
        : this.#compare(keys, watchedAt);
    if (comparison === 'same') return true;
    this.#abortedRecord = this.#machine.keyspace.recordNumber;
    this.isAbortHeld = mayHold && comparison === 'doubtful' && this.#holdAfter(record, keys);
    return false;
  }

  #compare(keys: readonly WatchedKey[], watchedAt: number): Comparison {
    const { appliedIndex, keyspace, lastCheckpointIndex, old, slots, timeMs } = this.#machine;
    const { versions } = keyspace;
    const index = appliedIndex + 1;
    // A node that began from a snapshot does not know which entry up to the horizon changed a key.
    const horizon = versions.horizon(index, lastCheckpointIndex);
    const settled = (version: number): number => versions.settled(version, index, horizon);
    // A change in the entry at which versions wrap may pass for a settled one, so that entry outdates all.
    const wrapIndex = old.watchMissesWrappingEntry ? 0 : index - versions.wrapped(index);
    let isSame = watchedAt >= Math.max(horizon, wrapIndex, this.#outdatedIndex);
    for (const { db, key, version } of keys) {
      // Another cluster may have changed a key whose slot is not open here.
      if (slots.isPartial && !slots.isOpen(keySlot(key, 0, key.length))) return 'changed';
      const own = settled(keyspace.version(db, key, 0, key.length, timeMs));
      if (own === settled(version)) continue;
      if (isAbsentVersion(own) !== isAbsentVersion(version)) return 'changed';
      if (!isAbsentVersion(own) && keyspace.type(keyspace.database(db).find(key, 0, key.length)) !== ValueType.stream)
        return 'changed';
      isSame = false;
    }
    return isSame ? 'same' : 'doubtful';
  }

  /** Ends a held watch. One that is gone has most likely seen a change, so no other is held in its place. */
  #takeHeld(id: string): Comparison {
    const watch = this.#held.get(id)?.watch;
    const isUnchanged = watch?.state() === 'unchanged';
    watch?.release();
    return isUnchanged ? 'same' : 'changed';
  }

  /** Holds a watch for the session's next record. Returns false if there is no room. */
  #holdAfter(record: RecordView, keys: readonly WatchedKey[]): boolean {
    if (this.#heldBytes + bytesOf(keys) > HELD_BYTES_MAX) return false;
    // The keys are copied, since the entry's buffer is reused.
    const names = keys.map(({ db, key }) => ({ db, key: Uint8Array.from(key) }));
    this.#hold(idOf(record, record.sequence + 1), this.#machine.timeMs + HELD_MS_MAX, names);
    return true;
  }

  #hold(id: string, untilMs: number, names: ReadonlyArray<{ db: number; key: Uint8Array; existed?: boolean }>): void {
    this.#held.get(id)?.watch.release();
    const bytes = bytesOf(names);
    const watch = this.table.open(() => {
      this.#held.delete(id);
      this.#heldBytes -= bytes;
    });
    this.#held.set(id, { watch, untilMs });
    this.#heldBytes += bytes;
    for (const { db, key, existed } of names) watch.add(db, key, existed);
  }

  #clear(): void {
    for (const { watch } of this.#held.values()) watch.release();
    this.#loaded = [];
  }

  // --- MachinePart

  beforeEntry(): void {
    if (this.#held.size === 0 && this.#loaded.length === 0) return;
    for (const [id, untilMs, keys] of this.#loaded) {
      const names = keys.map(([db, key, existed]) => ({ db, key: Buffer.from(key, 'base64'), existed }));
      this.#hold(id, untilMs, names);
    }
    this.#loaded = [];
    for (const { watch, untilMs } of this.#held.values()) {
      if (untilMs >= this.#machine.timeMs) return;
      watch.release();
    }
  }

  get digestText(): string {
    const { watches } = this.save().fields;
    return watches === undefined ? '' : `watches=${JSON.stringify(watches)};`;
  }

  save(): SavedParts {
    const held = this.#loaded.concat(
      Array.from(this.#held, ([id, { watch, untilMs }]): SavedWatch => {
        const keys = watch.names.map(
          ({ db, key, existed }) => [db, Buffer.from(key).toString('base64'), existed] as const,
        );
        return [id, untilMs, keys];
      }),
    );
    const outdatedIndex = this.#outdatedIndex;
    return { fields: held.length === 0 && outdatedIndex === 0 ? {} : { watches: { outdatedIndex, held } } };
  }

  load({ fields }: PartSource): void {
    const { outdatedIndex, held } = (fields['watches'] ?? { outdatedIndex: 0, held: [] }) as {
      outdatedIndex: number;
      held: readonly SavedWatch[];
    };
    if (!Number.isSafeInteger(outdatedIndex) || !held.every((saved) => isValid(saved, this.#machine.keyspace)))
      throw sidecarError('its list of held watches is damaged');
    this.#clear();
    this.#outdatedIndex = outdatedIndex;
    this.#loaded = held;
  }

  takeOver(other: this): void {
    const { fields } = other.save();
    // The other table listens to the keyspace that this machine has taken.
    other.#clear();
    this.load({ fields, take: () => new Uint8Array(0) });
  }

  beginCluster(): void {
    this.#clear();
    this.#outdatedIndex = 0;
  }
}

function bytesOf(keys: ReadonlyArray<{ readonly key: Uint8Array }>): number {
  return keys.reduce((sum, { key }) => sum + HELD_KEY_BYTES + key.length, 0);
}

function isValid([id, untilMs, keys]: SavedWatch, { databases }: Keyspace): boolean {
  return (
    typeof id === 'string' &&
    Number.isSafeInteger(untilMs) &&
    keys.every(
      ([db, key, existed]) =>
        Number.isInteger(db) && db >= 0 && db < databases && typeof key === 'string' && typeof existed === 'boolean',
    )
  );
}
