// Times of the last change of each user, library of functions, replicated setting and definition: machine state. All
// shards have these items in common, and of two versions of an item the later wins
// (src/features/shards/server/common-items.ts). A cluster keeps the times before it is a shard, since it may become one.
//
// What must hold:
// - An item's time only rises, so a change wins over what it replaced, however the shards' clocks differ.
// - A deleted item keeps its time, so that a shard that was down does not bring it back. Each kind keeps its newest
//   deletions within DELETED_BYTES_MAX, so no flood of libraries makes the machine forget a deleted user.
// - There is at most one origin, and it gives way only to an earlier one.
import { MiB } from '../base/limits.ts';
import type { Old } from '../old/old.ts';
import { type MachinePart, type PartSource, type SavedParts, sidecarError } from './machine-part.ts';

/** Latest time of a seed: an item that came from the files, and that no command has changed. */
export const SEED_MS = 1;
export const DELETED_BYTES_MAX = 2 * MiB;
/** Memory of a stamp without its name. */
const STAMP_BYTES = 200;

/** line: the line for another item in the members' configurations (src/engine/machine/line-edits.ts). */
export const ITEM_KINDS = ['user', 'library', 'setting', 'definition', 'line'] as const;
export type ItemKind = (typeof ITEM_KINDS)[number];

export const lineName = (kind: ItemKind, name: string): string => `${kind} ${name}`;

/**
 * origin: the shard whose files gave this one the items that no command has changed, and the time at which that shard
 * began to serve.
 */
const STAMP_KINDS = [...ITEM_KINDS, 'origin'] as const;
type StampKind = (typeof STAMP_KINDS)[number];

/** Shard that began to serve at this time. */
export type Origin = Pick<Stamp, 'name' | 'timeMs'>;

export const isEarlier = (origin: Origin, other: Origin | undefined): boolean =>
  other === undefined || origin.timeMs < other.timeMs || (origin.timeMs === other.timeMs && origin.name < other.name);

export interface Stamp {
  readonly kind: StampKind;
  /** Bytes as latin1. */
  readonly name: string;
  readonly timeMs: number;
  readonly isDeleted: boolean;
  /** The change came from another shard, and no client has made it here yet. */
  readonly isTaken: boolean;
  /** Newest edits of a line, as text (src/engine/machine/line-edits.ts). */
  readonly edit?: string | undefined;
}

/** Stamps of one kind by name, in the order of their last change. */
class KindStamps {
  readonly live = new Map<string, Stamp>();
  readonly deleted = new Map<string, Stamp>();
  #deletedBytes = 0;

  put(stamp: Stamp): void {
    this.live.delete(stamp.name);
    this.#forget(stamp.name);
    // Copies the name: a slice would keep a library's whole source in memory.
    const name = Buffer.from(stamp.name, 'latin1').toString('latin1');
    (stamp.isDeleted ? this.deleted : this.live).set(name, { ...stamp, name });
    if (stamp.isDeleted) this.#deletedBytes += STAMP_BYTES + name.length;
    for (const oldest of this.deleted.keys()) {
      if (this.#deletedBytes <= DELETED_BYTES_MAX || this.deleted.size === 1) break;
      this.#forget(oldest);
    }
  }

  #forget(name: string): void {
    if (this.deleted.delete(name)) this.#deletedBytes -= STAMP_BYTES + name.length;
  }
}

const noStamps = (): Record<StampKind, KindStamps> => ({
  user: new KindStamps(),
  library: new KindStamps(),
  setting: new KindStamps(),
  definition: new KindStamps(),
  line: new KindStamps(),
  origin: new KindStamps(),
});

export class Stamps implements Iterable<Stamp>, MachinePart {
  #kinds = noStamps();
  /** Number that rises with each change on this node. Apply does not depend on it. */
  changes = 0;
  /** Called inside apply with each new stamp. It must not influence the state. */
  onPut: ((stamp: Stamp) => void) | undefined;

  *[Symbol.iterator](): Iterator<Stamp> {
    for (const kind of STAMP_KINDS) {
      yield* this.#kinds[kind].live.values();
      yield* this.#kinds[kind].deleted.values();
    }
  }

  find(kind: ItemKind, name: string): Stamp | undefined {
    const { live, deleted } = this.#kinds[kind];
    return live.get(name) ?? deleted.get(name);
  }

  get origin(): Stamp | undefined {
    const [origin] = this.#kinds.origin.live.values();
    return origin;
  }

  offerOrigin(origin: Origin, isTaken: boolean): void {
    if (!isEarlier(origin, this.origin)) return;
    this.#kinds.origin = new KindStamps();
    this.put({ kind: 'origin', name: origin.name, timeMs: origin.timeMs, isDeleted: false, isTaken });
  }

  /** Notes a change by a client of this shard. */
  changed(
    { logTimeMs, old }: { readonly logTimeMs: number; readonly old: Old },
    kind: ItemKind,
    name: string,
    isDeleted = false,
  ): void {
    if (!old.changesLeaveNoStamps) this.put({ ...this.next(logTimeMs, kind, name), isDeleted });
  }

  /** Returns the stamp for a change that this shard makes now. */
  next(logTimeMs: number, kind: ItemKind, name: string): Stamp {
    const timeMs = Math.max(logTimeMs, (this.find(kind, name)?.timeMs ?? 0) + 1);
    return { kind, name, timeMs, isDeleted: false, isTaken: false };
  }

  /**
   * Notes a value from this shard's files that an upgrade has put in force. The shards have exchanged their seeds by
   * then, so it gets a time that wins over any seed, and loses to any command.
   */
  seededLate(kind: ItemKind, name: string): void {
    if (this.origin !== undefined) this.put({ kind, name, timeMs: SEED_MS + 1, isDeleted: false, isTaken: false });
  }

  put(stamp: Stamp): void {
    this.#kinds[stamp.kind].put(stamp);
    this.changes++;
    this.onPut?.(stamp);
  }

  /** Takes the stamps that a primary has. With `areAll` the others are dropped. */
  adopt(stamps: readonly Stamp[], areAll: boolean): void {
    if (areAll) this.#kinds = noStamps();
    this.changes++;
    for (const stamp of stamps) {
      if (stamp.kind === 'origin') this.#kinds.origin = new KindStamps();
      this.put(stamp);
    }
  }

  save(): SavedParts {
    const stamps = [...this];
    return { fields: stamps.length === 0 ? {} : { stamps } };
  }

  load({ fields: { stamps = [] } }: PartSource): void {
    if (!Array.isArray(stamps) || !stamps.every(isStamp)) throw sidecarError('its times of changes are damaged');
    this.adopt(stamps, true);
  }

  get digestText(): string {
    let text = '';
    for (const { kind, name, timeMs, isDeleted, isTaken, edit } of this)
      text += `stamp=${kind},${name},${timeMs},${isDeleted},${isTaken}${edit === undefined ? '' : `,${edit}`};`;
    return text;
  }
}

function isStamp(value: unknown): value is Stamp {
  const { kind, name, timeMs, isDeleted, isTaken, edit = '' } = Object(value) as Record<string, unknown>;
  return (
    STAMP_KINDS.some((known) => known === kind) &&
    typeof name === 'string' &&
    Number.isSafeInteger(timeMs) &&
    typeof isDeleted === 'boolean' &&
    typeof isTaken === 'boolean' &&
    typeof edit === 'string'
  );
}
