// Client-side caching (CLIENT TRACKING): the keys that this node's clients may have cached, and the messages that
// invalidate them.
//
// What must hold:
// - A client is notified of a key's change before it gets anything that was read after the change. Both happen on its
//   own node, in that order.
// - A key leaves the table only after all clients that have read it were notified that it is invalid.
// - The table is bounded in keys (tracking-table-max-keys) and in bytes, however long the keys are and however many
//   clients have read them.
// - A client with prefixes learns only of keys that its user may read.
// Names of keys are latin1 and without their database, as in Redis.
import { MiB, TRACKING_TABLE_BYTES_MAX } from '../../base/limits.ts';
import type { Tracked, TrackingChoice, TrackingApi } from '../../commands/api.ts';
import { sessionOf } from '../sessions/client-ids.ts';
import { SessionMode, type HasModes } from '../sessions/session-modes.ts';
import type { Frames } from './frames.ts';

export interface TrackingSession extends HasModes {
  readonly id: number;
  readonly protocol: 2 | 3;
}

/** User who may read only some keys. */
export interface KeyRights {
  mayReadKey(key: string): boolean;
}

export interface TrackingHost<S> {
  /** Returns the same object for all clients of a user; undefined if the user may read all keys. */
  keyRightsOf(client: S): KeyRights | undefined;
  client(id: number): S | undefined;
  isSubscribed(client: S): boolean;
  push(client: S, frame: Uint8Array): void;
  /** Returns tracking-table-max-keys; 0: no limit. */
  keysMax(): number;
}

interface State extends Tracked {
  caches: boolean;
  isBroken: boolean;
  readonly bytes: number;
}

interface Prefix<S> {
  readonly clients: Set<S>;
  /** Keys changed since the last message, each with the client of this node that changed it, or 0. */
  readonly changed: Map<string, number>;
  bytes: number;
}

/** Approximate memory of a key in the table beside its name, and of each further client that has read it. */
const KEY_BYTES = 96;
const READER_BYTES = 32;
/** Number of a key's readers above which closed connections are removed, if it is also twice the number of clients. */
const READERS_KEPT = 16;
/** Limit for a record's changed keys that are sent together. */
const CHANGED_BYTES_MAX = 16 * MiB;
/** Memory of each prefix beside its text, and of each changed key beside its name. */
const PREFIX_BYTES = 500;
const CHANGED_BYTES = 64;

export class Tracking<S extends TrackingSession> implements TrackingApi<S> {
  readonly #host: TrackingHost<S>;
  readonly #states = new Map<S, State>();
  /** Ids of the clients that have read each key, oldest key first. */
  readonly #readers = new Map<string, number | Set<number>>();
  readonly #prefixes = new Map<string, Prefix<S>>();
  readonly #prefixLengths = new Map<number, number>();
  readonly #changed = new Set<Prefix<S>>();
  /** Number of pairs of a key and a client in `#readers`. */
  items = 0;
  /** Length of all names in `#readers`. */
  #nameBytes = 0;
  readonly #bytesMax: number;

  constructor(host: TrackingHost<S>, bytesMax = TRACKING_TABLE_BYTES_MAX) {
    this.#host = host;
    this.#bytesMax = bytesMax;
  }

  get clients(): number {
    return this.#states.size;
  }

  get keys(): number {
    return this.#readers.size;
  }

  get prefixes(): number {
    return this.#prefixes.size;
  }

  of(client: S): Tracked | undefined {
    return this.#states.get(client);
  }

  start(client: S, choice: TrackingChoice): void {
    const prefixes = choice.isBroadcast ? [...(this.#states.get(client)?.prefixes ?? []), ...choice.prefixes] : [];
    if (choice.isBroadcast && prefixes.length === 0) prefixes.push('');
    const bytes = prefixes.reduce((sum, { length }) => sum + length + PREFIX_BYTES, 0);
    this.#states.set(client, { ...choice, prefixes, caches: false, isBroken: false, bytes });
    client.modes |= SessionMode.tracking;
    for (const text of prefixes) {
      const known = this.#prefixes.get(text);
      if (known !== undefined) {
        known.clients.add(client);
        continue;
      }
      this.#prefixes.set(text, { clients: new Set([client]), changed: new Map(), bytes: 0 });
      this.#prefixLengths.set(text.length, (this.#prefixLengths.get(text.length) ?? 0) + 1);
    }
  }

  #forgetPrefix(text: string, prefix: Prefix<S>): void {
    this.#prefixes.delete(text);
    this.#changed.delete(prefix);
    const others = this.#prefixLengths.get(text.length)! - 1;
    if (others === 0) this.#prefixLengths.delete(text.length);
    else this.#prefixLengths.set(text.length, others);
  }

  bytesOf(client: S): number {
    return this.#states.get(client)?.bytes ?? 0;
  }

  stop(client: S): void {
    const state = this.#states.get(client);
    if (state === undefined) return;
    this.#states.delete(client);
    client.modes &= ~SessionMode.tracking;
    for (const text of state.prefixes) {
      const prefix = this.#prefixes.get(text);
      prefix?.clients.delete(client);
      if (prefix?.clients.size === 0) this.#forgetPrefix(text, prefix);
    }
    if (this.#states.size > 0) return;
    // Changes are no longer reported, so the table would become stale.
    this.#forgetAll();
  }

  choose(client: S, caches: boolean): void {
    const state = this.#states.get(client);
    if (state !== undefined) state.caches = caches;
  }

  read(client: S, keys: readonly string[], isAlone: boolean): void {
    const state = this.#states.get(client);
    if (state === undefined || state.isBroadcast) return;
    // Reads in a transaction or script always count: invalidating a key that is not cached does no harm.
    if (isAlone && ((state.isOptIn && !state.caches) || (state.isOptOut && state.caches))) return;
    for (const key of keys) {
      this.#remember(key, client.id);
      // One read may name more keys than fit into memory.
      if (this.#bytes > this.#bytesMax) this.trim();
    }
    this.trim();
  }

  /** Invalidates the oldest keys beyond the limits. */
  trim(): void {
    const keysMax = this.#host.keysMax() || Infinity;
    if (this.#readers.size <= keysMax && this.#bytes <= this.#bytesMax) return;
    for (const key of this.#readers.keys()) {
      this.#invalidate(key, 0);
      if (this.#readers.size <= keysMax && this.#bytes <= this.#bytesMax) break;
    }
  }

  get #bytes(): number {
    return this.#nameBytes + KEY_BYTES * this.#readers.size + READER_BYTES * this.items;
  }

  #remember(key: string, id: number): void {
    const readers = this.#readers.get(key);
    if (readers === id || (readers instanceof Set && readers.has(id))) return;
    this.items++;
    if (readers === undefined) {
      this.#readers.set(key, id);
      this.#nameBytes += key.length;
    } else if (readers instanceof Set) {
      readers.add(id);
      if (readers.size > Math.max(READERS_KEPT, 2 * this.#states.size)) this.#forgetGone(readers);
    } else this.#readers.set(key, new Set([readers, id]));
  }

  /** Removes closed connections from the readers of a key that never changes. */
  #forgetGone(readers: Set<number>): void {
    const before = readers.size;
    for (const id of readers) if (this.#host.client(id) === undefined) readers.delete(id);
    this.items -= before - readers.size;
  }

  #forgetAll(): void {
    this.#readers.clear();
    this.#nameBytes = 0;
    this.items = 0;
  }

  /** Invalidates a key. `by` is the client of this node that changed it, or 0. */
  changed(key: string, by: number): void {
    for (const length of this.#prefixLengths.keys()) {
      const prefix = length > key.length ? undefined : this.#prefixes.get(key.slice(0, length));
      if (prefix === undefined) continue;
      if (!prefix.changed.has(key)) prefix.bytes += key.length + CHANGED_BYTES;
      prefix.changed.set(key, by);
      this.#changed.add(prefix);
      if (prefix.bytes > CHANGED_BYTES_MAX) this.#invalidatePrefix(prefix);
    }
    this.#invalidate(key, by);
  }

  #invalidate(key: string, by: number): void {
    const readers = this.#readers.get(key);
    if (readers === undefined) return;
    this.#readers.delete(key);
    this.#nameBytes -= key.length;
    const ids = readers instanceof Set ? readers : [readers];
    for (const id of ids) {
      this.items--;
      const client = this.#host.client(id);
      const state = client === undefined ? undefined : this.#states.get(client);
      if (state === undefined || state.isBroadcast || (state.isNoLoop && id === by)) continue;
      this.#send(client!, state, new Invalidation([key]));
    }
  }

  /** Notifies the clients with prefixes of what the record has changed. */
  recordEnded(): void {
    if (this.#changed.size > 0) for (const prefix of this.#changed) this.#invalidatePrefix(prefix);
  }

  #invalidatePrefix(prefix: Prefix<S>): void {
    const { changed, clients } = prefix;
    const keys = [...changed.keys()];
    const authors = new Set(changed.values());
    const byRights = new Map<KeyRights | undefined, { keys: string[]; all: Invalidation }>();
    for (const client of clients) {
      const state = this.#states.get(client)!;
      const readable = byRights.getOrInsertComputed(this.#host.keyRightsOf(client), (rights) => {
        const allowed = rights === undefined ? keys : keys.filter((key) => rights.mayReadKey(key));
        return { keys: allowed, all: new Invalidation(allowed) };
      });
      if (!state.isNoLoop || !authors.has(client.id)) {
        if (readable.keys.length > 0) this.#send(client, state, readable.all);
        continue;
      }
      const others = readable.keys.filter((key) => changed.get(key) !== client.id);
      if (others.length > 0) this.#send(client, state, new Invalidation(others));
    }
    changed.clear();
    prefix.bytes = 0;
    this.#changed.delete(prefix);
  }

  invalidateAll(): void {
    this.#forgetAll();
    const all = new Invalidation(undefined);
    for (const [client, state] of this.#states) this.#send(client, state, all);
  }

  #send(client: S, state: State, invalidation: Invalidation): void {
    const target = state.redirect === 0 ? client : this.#host.client(sessionOf(state.redirect));
    if (target === undefined) {
      state.isBroken = true;
      if (client.protocol === 3)
        this.#host.push(client, Buffer.from(`>2\r\n$21\r\ntracking-redir-broken\r\n:${state.redirect}\r\n`));
    } else if (target.protocol === 3) {
      this.#host.push(target, invalidation.of(3));
    } else if (target !== client && this.#host.isSubscribed(target)) {
      this.#host.push(target, invalidation.of(2));
    }
  }
}

/** Invalidates these keys, or all if undefined. Encoded once for all clients. */
class Invalidation implements Frames {
  readonly #keys: readonly string[] | undefined;
  readonly #made: (Uint8Array | undefined)[] = [];

  constructor(keys: readonly string[] | undefined) {
    this.#keys = keys;
  }

  of(protocol: 2 | 3): Uint8Array {
    return (this.#made[protocol] ??=
      protocol === 3
        ? this.#frame('>2\r\n$10\r\ninvalidate\r\n', '_\r\n')
        : this.#frame('*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n', '$-1\r\n'));
  }

  #frame(head: string, none: string): Uint8Array {
    const keys = this.#keys;
    const list =
      keys === undefined ? none : `*${keys.length}\r\n${keys.map((key) => `$${key.length}\r\n${key}\r\n`).join('')}`;
    return Buffer.from(head + list, 'latin1');
  }
}
