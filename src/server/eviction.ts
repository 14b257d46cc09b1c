// Keeps memory near `maxmemory`: judges writes that may need more, and has keys evicted. The leader chooses them by
// reading the keyspace; a log record deletes them on every node. A feature may add an instance that counts
// and evicts only the keys of one database. Another refuses writes above the memory
// ceiling, and never evicts.
//
// Invariants:
// - Eviction keeps pace with the writes. A write waits while those under way, and those whose room is still being made,
//   would exceed the limit by more than `slackBytes`. It waits only while something under way can make room.
// - A limit far below the memory in use stops no client: memory then may not rise, and falls as fast as possible.
// - A write is refused only where Redis refuses it: above the limit, if the policy finds no key to evict.
import { copyBytes } from '../base/bytes.ts';
import type { Clock } from '../base/interfaces/clock.ts';
import type { Entropy } from '../base/interfaces/entropy.ts';
import { BATCH_TARGET_BYTES, KiB, MiB } from '../base/limits.ts';
import { positionKeyOf } from '../commands/keys/importing.ts';
import { isFlushKey } from '../commands/string/items.ts';
import type { Engine } from '../engine/engine.ts';
import { RecordKind, type RecordBuilder } from '../engine/machine/record-codec.ts';
import type { Database, Handle } from '../store/keyspace/database.ts';
import type { Keyspace } from '../store/keyspace/keyspace.ts';
import { submitKeys, type NamedKey } from './info/key-records.ts';

/** Limits in force at any time. */
export interface MemoryLimit {
  /** 0: no limit. */
  readonly maxmemory: number;
  readonly maxmemoryPolicy: string;
  readonly maxmemorySamples: number;
  /** Database that the limit is for; undefined: all. */
  readonly database?: number;
  /** The limit also counts `Engine.vacantBytes`. */
  readonly countsVacant?: true;
}

interface Candidate {
  readonly db: Database;
  readonly key: Handle;
  readonly score: number;
}

/** Time for choosing keys in one turn, and keys between two looks at the clock. */
const SLICE_MS = 1;
/** Smallest limit that leaves room for any data. */
const LIMIT_BYTES_MIN = 1024;
const KEYS_PER_SAMPLE = 16;
/** Best candidates kept, from which victims are taken, like Redis's EVPOOL_SIZE. */
const CANDIDATES_MAX = 16;
/** Consecutive draws of keys already chosen, after which none is left to evict. */
const MISSES_MAX = 64;
/** Size from which a command counts before it is applied: Redis would have it in its query buffer. */
const LARGE_COMMAND_BYTES = 32 * KiB;

/**
 * Share of the segments that keys and values may fill. The rest is for fragmentation, perhaps worse on other nodes, and
 * for writes under way, which may need far more than their own size.
 */
export const SEGMENTS_FILL_MAX = 0.75;

/** Least growth that a full cache admits before its evictions have caught up. Its writes' bounds are far too high. */
const CACHE_ROOM_BYTES_MIN = 4 * MiB;

/** Returns by how much the writes under way may exceed the limit. */
const slackBytes = (limitBytes: number): number => Math.max(BATCH_TARGET_BYTES, limitBytes / 64);

export class Eviction {
  readonly #engine: Engine;
  readonly #entropy: Entropy;
  readonly #clock: Clock;
  readonly #limit: MemoryLimit;
  /** Called when waiting writes may have room. */
  readonly #onRoom: () => void;
  /** Keys whose eviction is under way, and their memory. */
  readonly #leaving = new Set<Handle>();
  #leavingBytes = 0;
  /** Keys are being chosen, turn by turn. */
  #running = false;
  #scheduled = false;
  /** While running: the limit, or the lowest use since the start if that is higher. */
  #ceilingBytes = 0;
  /** Room for a large command, beyond what the limit needs. */
  #wantedBytes = 0;

  constructor(engine: Engine, entropy: Entropy, clock: Clock, limit: MemoryLimit, onRoom: () => void) {
    this.#engine = engine;
    this.#entropy = entropy;
    this.#clock = clock;
    this.#limit = limit;
    this.#onRoom = onRoom;
  }

  /** Returns whether the limit counts the keys of this database. */
  covers(database: number): boolean {
    return (this.#limit.database ?? database) === database;
  }

  /** Database that the limit is for; undefined: all. */
  get database(): number | undefined {
    return this.#limit.database;
  }

  /** Memory that writes may take now, on the leader; Infinity without a limit. */
  get roomBytes(): number {
    const { maxmemory: bytes, maxmemoryPolicy: policy } = this.#limit;
    if (bytes === 0) return Infinity;
    const heldBytes = this.#heldBytes;
    // Above the limit, a run of evictions is under way unless the policy finds no key. Redis admits a write at the limit.
    if (policy === 'noeviction' || (heldBytes > bytes && !this.#running)) return Math.max(0, bytes + 1 - heldBytes);
    const ceilingBytes = this.#running ? this.#ceilingBytes : bytes;
    return Math.max(0, ceilingBytes + Math.max(CACHE_ROOM_BYTES_MIN, slackBytes(bytes)) - heldBytes);
  }

  /** Has keys evicted until this much less memory is used than now. Returns false if the policy cannot do that. */
  evicts(lackingBytes: number): boolean {
    const { maxmemory: bytes } = this.#limit;
    const neededBytes = bytes - this.#heldBytes - this.#leavingBytes + lackingBytes;
    return bytes > 0 && !this.isFull(Math.max(neededBytes, LARGE_COMMAND_BYTES));
  }

  /** Returns whether there is a limit whose policy goes by the keys' access clocks. */
  get choosesByUse(): boolean {
    const { maxmemory: bytes, maxmemoryPolicy: policy } = this.#limit;
    return bytes > 0 && (policy.endsWith('lru') || policy.endsWith('lfu'));
  }

  /** Returns whether the key is among those from which the policy chooses. */
  mayEvict(db: Database, key: Handle): boolean {
    if (!this.covers(db.number)) return false;
    return !this.#limit.maxmemoryPolicy.startsWith('volatile') || this.#engine.machine.keyspace.expiryMs(key) >= 0;
  }

  /** Memory after the evictions under way. */
  get #heldBytes(): number {
    const { derivedBytes, machine, vacantBytes } = this.#engine;
    const { keyspace } = machine;
    const { countsVacant, database } = this.#limit;
    const indexBytes = countsVacant ? derivedBytes : derivedBytes - vacantBytes;
    if (database === undefined) return keyspace.usedBytes - keyspace.pendingFreeBytes + indexBytes - this.#leavingBytes;
    return (database < keyspace.databases ? keyspace.database(database).keyBytes : 0) - this.#leavingBytes;
  }

  /**
   * Returns whether to refuse every write that may need memory, whatever `maxmemory` says: a node without free segments
   * ends.
   */
  get segmentsAreFull(): boolean {
    return this.#segmentsHold(this.#engine.machine.keyspace.pendingFreeBytes);
  }

  get #segmentsAreShort(): boolean {
    return this.#segmentsHold(0);
  }

  /** Returns whether the segments are too full even without these bytes. */
  #segmentsHold(leavingBytes: number): boolean {
    const { segmentUsedBytes, segmentBytesMax } = this.#engine.machine.keyspace;
    return segmentUsedBytes - leavingBytes > SEGMENTS_FILL_MAX * segmentBytesMax;
  }

  /** Returns whether to refuse a write of this size: there is no room and no key to evict. */
  isFull(commandBytes: number): boolean {
    const { maxmemory: bytes } = this.#limit;
    if (bytes === 0) return false;
    const needed = commandBytes >= LARGE_COMMAND_BYTES ? commandBytes : 0;
    if (bytes >= LIMIT_BYTES_MIN && this.#heldBytes + needed <= bytes) return false;
    if (this.#limit.maxmemoryPolicy === 'noeviction' || needed > bytes) return true;
    // Only the leader chooses keys, and it refuses the write if it finds none.
    return this.#engine.isLeader && !this.#makeRoom(needed);
  }

  /** Returns whether a write must wait for others or for evictions. `onRoom` tells when to ask again. */
  mustWait(commandBytes: number): boolean {
    // Memory that waits to be freed will make room.
    if (this.#segmentsAreShort) return !this.segmentsAreFull;
    const { maxmemory: bytes } = this.#limit;
    if (bytes === 0) return false;
    const comingBytes = this.#engine.unappliedBytes();
    if (comingBytes === 0 && !this.#running) return false;
    const heldBytes = this.#heldBytes;
    const ceilingBytes = this.#running ? this.#ceilingBytes : Math.max(bytes, heldBytes);
    const needed = commandBytes >= LARGE_COMMAND_BYTES ? commandBytes : 0;
    return heldBytes + comingBytes + needed > ceilingBytes + slackBytes(bytes);
  }

  /**
   * Evicts for memory that no write has asked for: after a lowered limit, or a command that needed more than its size.
   */
  evictIfNeeded(): void {
    const { maxmemory: bytes, maxmemoryPolicy: policy } = this.#limit;
    if (bytes > 0 && policy !== 'noeviction' && this.#heldBytes > bytes) this.#makeRoom(0);
  }

  /** Returns whether freeing memory is urgent. */
  get isPressed(): boolean {
    const { maxmemory: bytes, database } = this.#limit;
    return (
      this.#segmentsAreShort || (bytes > 0 && database === undefined && this.#engine.machine.keyspace.usedBytes > bytes)
    );
  }

  /** Evicts keys until there is room. Returns false if none can be evicted. */
  #makeRoom(needed: number): boolean {
    this.#wantedBytes = Math.max(this.#wantedBytes, needed);
    if (this.#running) return true;
    this.#running = true;
    this.#ceilingBytes = Infinity;
    return this.#run();
  }

  /** Runs a slice and schedules the next. Returns false if none can be evicted. */
  #run(): boolean {
    const { maxmemory: bytes, maxmemoryPolicy: policy } = this.#limit;
    const engine = this.#engine;
    const heldBytes = this.#heldBytes;
    this.#ceilingBytes = Math.max(bytes, Math.min(this.#ceilingBytes, heldBytes));
    const excess = heldBytes + this.#wantedBytes - bytes;
    // A standby deletes only what its primary deletes.
    const decides = engine.isLeader && engine.machine.role.writeRefusal === undefined;
    const may = decides && !engine.logQuota.isFull && bytes > 0 && policy !== 'noeviction';
    if (may && excess > 0) {
      if (this.#slice(excess)) {
        this.#schedule();
        return true;
      }
      // The evictions under way may suffice; applying them continues the run.
      if (this.#leaving.size > 0) return true;
    }
    this.#running = false;
    this.#wantedBytes = 0;
    return !may || excess <= 0;
  }

  #schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#clock.endOfTurn(() => {
      this.#scheduled = false;
      if (this.#running) this.#run();
      this.#onRoom();
    });
  }

  /** Chooses keys with `excess` bytes, or as many as time allows. Returns false if it finds none. */
  #slice(excess: number): boolean {
    const { keyspace } = this.#engine.machine;
    const untilMs = this.#clock.monotonicMs() + SLICE_MS;
    const candidates: Candidate[] = [];
    const chosen: NamedKey[] = [];
    const handles: Handle[] = [];
    let freed = 0;
    let keyBytes = 0;
    while (freed < excess && keyBytes < BATCH_TARGET_BYTES) {
      if (handles.length % KEYS_PER_SAMPLE === KEYS_PER_SAMPLE - 1 && this.#clock.monotonicMs() >= untilMs) break;
      const victim = this.#victim(keyspace, candidates);
      if (victim === undefined) break;
      handles.push(victim.key);
      this.#leaving.add(victim.key);
      freed += keyspace.memoryUsage(victim.key);
      const { bytes, start, end } = keyspace.keySpan(victim.key);
      chosen.push({ db: victim.db.number, key: copyBytes(bytes, start, end) });
      keyBytes += end - start;
    }
    if (handles.length === 0) return false;
    this.#leavingBytes += freed;
    submitKeys(this.#engine, RecordKind.evict, chosen, fillEvict, () => {
      for (const handle of handles) this.#leaving.delete(handle);
      this.#leavingBytes -= freed;
      if (this.#running) this.#schedule();
    });
    return true;
  }

  /** Returns the best candidate among new and earlier samples. */
  #victim(keyspace: Keyspace, candidates: Candidate[]): Candidate | undefined {
    const { maxmemoryPolicy: policy, maxmemorySamples: samples } = this.#limit;
    const onlyVolatile = policy.startsWith('volatile');
    let total = 0;
    for (let i = 0; i < keyspace.databases; i++) total += this.#sizeOf(keyspace.database(i), onlyVolatile);
    if (total === 0) return undefined;
    // An import that has lost its position can't go on.
    const position = positionKeyOf(keyspace);
    const isRandom = policy.endsWith('random');
    const wanted = isRandom ? 1 : Math.max(samples, CANDIDATES_MAX - candidates.length);
    for (let scanned = 0, misses = 0; scanned < wanted && misses < MISSES_MAX;) {
      const { db, key } = this.#any(keyspace, onlyVolatile, this.#entropy.uint32() % total);
      if (
        this.#leaving.has(key) ||
        isFlushKey(keyspace, db, key) ||
        key === position ||
        this.#engine.machine.slots.isClosedKey(this.#engine.machine.keyspace, key) ||
        candidates.some((candidate) => candidate.key === key)
      ) {
        misses++;
        continue;
      }
      scanned++;
      insert(candidates, { db, key, score: isRandom ? 0 : evictionScore(keyspace, key, policy) });
    }
    return candidates.pop();
  }

  #any(keyspace: Keyspace, onlyVolatile: boolean, place: number): { db: Database; key: Handle } {
    let position = place;
    let number = 0;
    while (position >= this.#sizeOf(keyspace.database(number), onlyVolatile))
      position -= this.#sizeOf(keyspace.database(number++), onlyVolatile);
    const db = keyspace.database(number);
    return { db, key: onlyVolatile ? db.volatileAt(position) : db.at(position) };
  }

  /** Returns how many keys of the database may be evicted. */
  #sizeOf(db: Database, onlyVolatile: boolean): number {
    return !this.covers(db.number) ? 0 : onlyVolatile ? db.volatileSize : db.size;
  }
}

/** Keeps the best candidate last, and drops the worst if there are too many. */
function insert(candidates: Candidate[], candidate: Candidate): void {
  let at = candidates.length;
  while (at > 0 && candidates[at - 1]!.score > candidate.score) at--;
  candidates.splice(at, 0, candidate);
  if (candidates.length > CANDIDATES_MAX) candidates.shift();
}

/** Returns a score: higher ones are evicted first. */
function evictionScore(keyspace: Keyspace, key: Handle, policy: string): number {
  if (policy.endsWith('lru')) return keyspace.idleMs(key);
  if (policy.endsWith('lfu')) return 255 - keyspace.lfuFrequency(key);
  return -keyspace.expiryMs(key);
}

function fillEvict(builder: RecordBuilder, keys: readonly NamedKey[]): void {
  builder.uint32(keys.length);
  for (const { key } of keys) {
    builder.uint32(key.length);
    builder.put(key, 0, key.length);
  }
}
