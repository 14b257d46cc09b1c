// Times of the last change of each user, library of functions and replicated setting: machine state, from version 6 on.
// All shards have these items in common, and of two versions of an item the later wins
// (src/server/shards/common-items.ts). A cluster keeps the times before it is a shard, since it may become one.
//
// What must hold:
// - An item's time only rises, so a change wins over what it replaced, however the shards' clocks differ.
// - A deleted item keeps its time, so that a shard that was down does not bring it back.

export const STAMPS_SINCE = 6;
/** Most items with a time. Beyond it, the items that were deleted first are forgotten. */
const STAMPS_MAX = 50_000;

export const ITEM_KINDS = ['user', 'library', 'setting'] as const;
export type ItemKind = (typeof ITEM_KINDS)[number];

export interface Stamp {
  readonly kind: ItemKind;
  /** Bytes as latin1. */
  readonly name: string;
  readonly timeMs: number;
  readonly isDeleted: boolean;
  /** The change came from another shard, and no client has made it here yet. */
  readonly isTaken: boolean;
}

export class Stamps implements Iterable<Stamp> {
  /** Stamps by kind and name, in the order of their last change. */
  #stamps = new Map<string, Stamp>();
  /** Number that rises with each change on this node. Apply does not depend on it. */
  changes = 0;

  [Symbol.iterator](): Iterator<Stamp> {
    return this.#stamps.values();
  }

  find(kind: ItemKind, name: string): Stamp | undefined {
    return this.#stamps.get(`${kind} ${name}`);
  }

  /** Notes a change by a client of this shard. */
  changed(
    { logTimeMs, machineVersion }: { readonly logTimeMs: number; readonly machineVersion: number },
    kind: ItemKind,
    name: string,
    isDeleted = false,
  ): void {
    if (machineVersion < STAMPS_SINCE) return;
    const timeMs = Math.max(logTimeMs, (this.find(kind, name)?.timeMs ?? 0) + 1);
    this.put({ kind, name, timeMs, isDeleted, isTaken: false });
  }

  put(stamp: Stamp): void {
    const key = `${stamp.kind} ${stamp.name}`;
    this.#stamps.delete(key);
    this.#stamps.set(key, stamp);
    this.changes++;
    if (this.#stamps.size <= STAMPS_MAX) return;
    for (const [oldest, { isDeleted }] of this.#stamps) if (isDeleted) return void this.#stamps.delete(oldest);
  }

  restore(stamps: readonly Stamp[]): void {
    this.#stamps = new Map(stamps.map((stamp) => [`${stamp.kind} ${stamp.name}`, stamp]));
    this.changes++;
  }

  /** For the digest. */
  get text(): string {
    let text = '';
    for (const [key, { timeMs, isDeleted, isTaken }] of this.#stamps)
      text += `stamp=${key},${timeMs},${isDeleted},${isTaken};`;
    return text;
  }
}

export function isStamp(value: unknown): value is Stamp {
  const { kind, name, timeMs, isDeleted, isTaken } = Object(value) as Record<string, unknown>;
  return (
    ITEM_KINDS.some((known) => known === kind) &&
    typeof name === 'string' &&
    Number.isSafeInteger(timeMs) &&
    typeof isDeleted === 'boolean' &&
    typeof isTaken === 'boolean'
  );
}
