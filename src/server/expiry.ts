// Has expired keys deleted through the log: those that reads meet, and those that nobody reads. The leader looks for
// the latter by random samples, as Redis does. A read waits for the deletion only if the key is not expired by the
// log's time yet; otherwise it is already gone for all nodes.
//
// Invariants:
// - Only a log record deletes a key. It names the deadline that was seen: a key with a new one stays.
// - The search continues while samples are rich in expired keys, and takes the share of the leader's time that `effort`
//   sets.
import { copyBytes } from '../base/bytes.ts';
import type { Clock } from '../base/interfaces/clock.ts';
import type { Entropy } from '../base/interfaces/entropy.ts';
import { BATCH_TARGET_BYTES } from '../base/limits.ts';
import { Errors, isUncertainError } from '../commands/errors.ts';
import { isImporting } from '../commands/keys/importing.ts';
import type { Engine } from '../engine/engine.ts';
import { RecordKind, type RecordBuilder } from '../engine/machine/record-codec.ts';
import type { Handle } from '../store/keyspace/database.ts';
import type { Keyspace } from '../store/keyspace/keyspace.ts';
import { submitKeys, type NamedKey } from './info/key-records.ts';

/** Key that is past its deadline, or has an expired part. */
export interface ExpiredKey extends NamedKey {
  /** 0: none. */
  readonly deadlineMs: number;
}

/** Time for searching in one turn, and keys that it may find. */
const SLICE_MS = 1;
const SLICE_KEYS_MAX = 4096;
/** Deletions under way at which the search pauses. */
const LEAVING_MAX = 16 * SLICE_KEYS_MAX;
/** Factor for the cost of a slice: logging and deleting its finds takes about as long again. */
const SLICE_COST = 2;
/** Keys checked for expired parts between two looks at the clock. */
const KEYS_PER_CLOCK_CHECK = 512;

/**
 * Returns how hard to search. Samples are ten times Redis's: one of twenty keys is often poor by chance, which ends the
 * search until the next call.
 */
function effortOf(effort: number): {
  readonly sampleKeys: number;
  readonly stalePercentMax: number;
  readonly timePercentMax: number;
} {
  return { sampleKeys: 200 + 50 * (effort - 1), stalePercentMax: 11 - effort, timePercentMax: 25 + 2 * (effort - 1) };
}

export class Expiry {
  readonly #engine: Engine;
  readonly #entropy: Entropy;
  readonly #clock: Clock;
  readonly #effort: () => number;
  /** Set by DEBUG SET-ACTIVE-EXPIRE. */
  active = true;
  /** Expired keys that this node's search has found and had deleted, for INFO. */
  foundKeys = 0;
  /** The next slice is scheduled. */
  #rests = false;
  /** Database to begin with. */
  #next = 0;
  /** Position in the search of all keys for expired parts, which no table lists. */
  #walk: { database: number; position: number } | undefined;
  /** Keys whose deletion is under way. They stay in the keyspace until it is applied. */
  readonly #leaving = new Set<Handle>();
  /** Keys that reads of this turn found expired by the log's time. */
  #met: { readonly handle: Handle; readonly key: ExpiredKey }[] = [];

  constructor(engine: Engine, entropy: Entropy, clock: Clock, effort: () => number) {
    this.#engine = engine;
    this.#entropy = entropy;
    this.#clock = clock;
    this.#effort = effort;
  }

  /** Searches for expired keys, and goes on by itself while there are many. */
  findExpired(): void {
    const engine = this.#engine;
    if (!this.active || this.#rests || this.#leaving.size >= LEAVING_MAX) return;
    if (!engine.isLeader || engine.logQuota.isFull) return;
    const startedMs = this.#clock.monotonicMs();
    const nowMs = engine.logClock.nowMs();
    const handles: Handle[] = [];
    const keys: ExpiredKey[] = [];
    const { keyspace } = engine.machine;
    if (this.#isLeftToSource(keyspace, nowMs)) return;
    const hasMany = this.#slice(keyspace, nowMs, startedMs + SLICE_MS, handles, keys);
    // A hash that goes with its fields counts as those.
    const found = keys.filter(({ deadlineMs }) => deadlineMs < nowMs).length;
    const isRich = this.#findExpiredParts(keyspace, nowMs, startedMs + 2 * SLICE_MS, handles, keys) || hasMany;
    this.expire(keys, nowMs, (error) => {
      if (error === undefined) this.foundKeys += found;
      for (const handle of handles) this.#leaving.delete(handle);
    });
    if (!isRich) return;
    // Time beyond the slices went to other processes and doesn't count.
    const spentMs = SLICE_COST * Math.min(this.#clock.monotonicMs() - startedMs, 2 * SLICE_MS);
    this.#rests = true;
    this.#clock.after((spentMs * 100) / effortOf(this.#effort()).timePercentMax - spentMs / SLICE_COST, () => {
      this.#rests = false;
      this.findExpired();
    });
  }

  /** Returns whether another server says when a key is deleted: the primary, or the source of an import. */
  #isLeftToSource(keyspace: Keyspace, nowMs: number): boolean {
    return this.#engine.machine.role.writeRefusal !== undefined || isImporting(keyspace, nowMs);
  }

  #skips(key: Handle): boolean {
    return this.#leaving.has(key) || this.#engine.machine.slots.isClosedKey(this.#engine.machine.keyspace, key);
  }

  /** Returns true if it ended early although many keys had expired. */
  #slice(keyspace: Keyspace, nowMs: number, untilMs: number, handles: Handle[], keys: ExpiredKey[]): boolean {
    const { sampleKeys, stalePercentMax } = effortOf(this.#effort());
    let bytes = 0;
    for (let visited = 0; visited < keyspace.databases; visited++) {
      const number = this.#next % keyspace.databases;
      const db = keyspace.database(number);
      const size = db.volatileSize;
      const sample = Math.min(sampleKeys, size);
      for (let stale = size; stale * 100 > sample * stalePercentMax;) {
        if (keys.length >= SLICE_KEYS_MAX || bytes >= BATCH_TARGET_BYTES || this.#clock.monotonicMs() >= untilMs)
          return true;
        stale = 0;
        for (let i = 0; i < sample; i++) {
          // Few keys are checked one by one. Of many, each is picked at random: neighbours were often written together.
          const key = db.volatileAt(sample === size ? i : this.#entropy.uint32() % size);
          if (!db.isExpired(key, nowMs) || this.#skips(key)) continue;
          this.#leaving.add(key);
          handles.push(key);
          const expired = expiredKey(keyspace, number, key);
          bytes += expired.key.length;
          keys.push(expired);
          stale++;
        }
      }
      this.#next = (number + 1) % keyspace.databases;
    }
    return false;
  }

  /** Continues the search for expired parts. Returns whether it found any. */
  #findExpiredParts(
    keyspace: Keyspace,
    nowMs: number,
    untilMs: number,
    handles: Handle[],
    keys: ExpiredKey[],
  ): boolean {
    if (this.#walk === undefined) {
      if (!keyspace.mayHaveRunOut) return false;
      // Parts that get a deadline from now on set the flag again.
      keyspace.mayHaveRunOut = false;
      this.#walk = { database: 0, position: Infinity };
    }
    const walk = this.#walk;
    const before = keys.length;
    while (walk.database < keyspace.databases) {
      const db = keyspace.database(walk.database);
      walk.position = Math.min(walk.position, db.size);
      for (let left = KEYS_PER_CLOCK_CHECK; left > 0 && walk.position > 0; left--) {
        const key = db.at(--walk.position);
        if (!keyspace.hasRunOut(key, Infinity)) continue;
        keyspace.mayHaveRunOut = true;
        if (!keyspace.hasRunOut(key, nowMs) || this.#skips(key)) continue;
        this.#leaving.add(key);
        handles.push(key);
        keys.push(expiredKey(keyspace, walk.database, key));
      }
      if (walk.position === 0) {
        walk.database++;
        walk.position = Infinity;
      }
      if (keys.length >= SLICE_KEYS_MAX || this.#clock.monotonicMs() >= untilMs) return keys.length > before;
    }
    this.#walk = undefined;
    return keys.length > before;
  }

  /** Notes a key that a read found expired by the log's time. The leader deletes all of them at the end of the turn. */
  meet(keyspace: Keyspace, number: number, key: Handle): void {
    const engine = this.#engine;
    if (this.#skips(key) || this.#leaving.size >= LEAVING_MAX || this.#met.length >= SLICE_KEYS_MAX) return;
    if (!engine.isLeader || engine.logQuota.isFull || this.#isLeftToSource(keyspace, engine.logClock.nowMs())) return;
    this.#leaving.add(key);
    this.#met.push({ handle: key, key: expiredKey(keyspace, number, key) });
    if (this.#met.length > 1) return;
    this.#clock.endOfTurn(() => {
      const met = this.#met;
      this.#met = [];
      this.expire(
        met.map(({ key: expired }) => expired),
        engine.logClock.nowMs(),
        () => {
          for (const { handle } of met) this.#leaving.delete(handle);
        },
      );
    });
  }

  /** `done` gets the error for a command that waits. That command has not run, even if the deletion is uncertain. */
  expire(keys: readonly ExpiredKey[], seenAtMs: number, done: (error: string | undefined) => void): void {
    submitKeys(
      this.#engine,
      RecordKind.expire,
      keys,
      (builder, list) => fillExpire(builder, list, seenAtMs),
      (error) => done(isUncertainError(error) ? Errors.clusterDown : error),
    );
  }
}

export function expiredKey(keyspace: Keyspace, number: number, key: Handle): ExpiredKey {
  const deadlineMs = Math.max(0, keyspace.expiryMs(key));
  const span = keyspace.keySpan(key);
  return { db: number, key: copyBytes(span.bytes, span.start, span.end), deadlineMs };
}

function fillExpire(builder: RecordBuilder, keys: readonly ExpiredKey[], seenAtMs: number): void {
  builder.uint53(seenAtMs);
  builder.uint32(keys.length);
  for (const { key, deadlineMs } of keys) {
    builder.uint53(deadlineMs);
    builder.uint32(key.length);
    builder.put(key, 0, key.length);
  }
}
