// Keeps the sum of a long script or transaction near to what it really holds (room.ts). Each write adds its bound, also
// if it only replaces what an earlier one has made. But the journal frees such blocks at once, so all writes to a key
// together hold no more than its value takes. Here the bounds are added up for each key, and lowered to that size.
//
// What must hold:
// - Every figure follows from logical sizes, and so is the same on every node.
// - Bytes are given back only while their key is followed: in one level of the journal, and until a write may have
//   taken them to another key.
// - The time for measuring a value is in proportion to the bounds of the writes to it.
import { keyId } from '../../base/key-id.ts';
import { writeLatin1 } from '../../base/latin1.ts';
import { KiB } from '../../base/limits.ts';
import { Args } from '../../resp/args.ts';
import type { Database } from '../../store/keyspace/database.ts';
import type { Handle } from '../../store/keyspace/types.ts';
import type { CommandDeclaration } from '../declaration.ts';
import { targetsOf } from '../key-positions.ts';
import { Gauge, type Scene } from './gauge.ts';
import { copyBytes, indexedBytes } from './values.ts';

/** Most keys that are followed, and their longest name. The writes to other keys count with their bounds. */
const KEYS_MAX = 16_384;
const NAME_BYTES_MAX = 512;
/** Bounds after which the written keys are looked at again. */
const RECOUNT_BYTES = 64 * KiB;
/** Bounds that pay for measuring one element of a rooted value. */
const BYTES_PER_ELEMENT = 8;
/** Factors by which a value that has been changed may take more than its copy: spare room, and half-empty nodes. */
const PACKED_FACTOR = 1.25;
const ROOTED_FACTOR = 2;

interface KeySum {
  readonly db: Database;
  readonly name: string;
  /** True if the key began with a rooted value. The journal holds that whole if it is removed, with all that was added. */
  readonly isOlder: boolean;
  /** Share of the key in the record's sum. */
  chargedBytes: number;
  /** Most new memory in the present value, and in an older one that was removed. */
  liveBytes: number;
  heldBytes: number;
  /** Bounds that must still come before the value is measured again. */
  dueBytes: number;
}

const FIRST_KEY: readonly number[] = [1];

/** Returns whether a write has only its first argument as a key. That saves reading the flags of its keys. */
const hasOneKey = ({ keys, keysCountedAt, keysFrom }: CommandDeclaration): boolean =>
  keys.first === 1 && keys.last === 1 && keysFrom === undefined && keysCountedAt === undefined;

/** Returns whether a write may put data under a key of another database. */
const leavesDatabase = ({ name }: CommandDeclaration, { count }: Args): boolean =>
  name === 'move' || (name === 'copy' && count > 4);

export class KeySums {
  readonly #sums = new Map<string, KeySum>();
  /** Keys that were written since the last recount, and the bounds of those writes. */
  readonly #written = new Set<KeySum>();
  #writtenBytes = 0;
  /** `Journal.epoch` in which the keys are followed. */
  #epoch = -1;
  readonly #gauge = new Gauge();
  /** Name of the key that is measured, as argument 0. */
  readonly #args = new Args();
  readonly #name = new Uint8Array(NAME_BYTES_MAX);

  #clear(): void {
    this.#sums.clear();
    this.#written.clear();
    this.#writtenBytes = 0;
  }

  /** Notes a write that is about to run, and has added `bytes` to the sum. `recount` must have come before. */
  add({ db, keyspace }: Scene, spec: CommandDeclaration, args: Args, bytes: number): void {
    if (leavesDatabase(spec, args)) return this.#clear();
    this.#writtenBytes += bytes;
    const targets = hasOneKey(spec) ? FIRST_KEY : targetsOf(spec, args);
    const mayMove = targets.length > 1 && spec.grows !== 'never';
    for (const i of targets) {
      if (args.length(i) > NAME_BYTES_MAX) continue;
      const name = args.latin1(i);
      const id = keyId(db.number, name);
      let sum = this.#sums.get(id);
      if (sum === undefined && bytes > 0 && targets.length === 1) {
        const key = db.findAhead(args.bytes, args.start(i), args.end(i));
        const isOlder = key !== 0 && keyspace.packedLength(key) === undefined;
        this.#sums.set(id, (sum = { db, name, isOlder, chargedBytes: 0, liveBytes: 0, heldBytes: 0, dueBytes: 0 }));
      }
      if (sum === undefined) continue;
      if (mayMove) {
        this.#sums.delete(id);
        this.#written.delete(sum);
        continue;
      }
      this.#written.add(sum);
      if (targets.length > 1) continue;
      sum.chargedBytes += bytes;
      sum.liveBytes += bytes;
      sum.dueBytes -= bytes;
    }
  }

  /** Returns the bytes by which the sum has become too high. Runs between two writes. */
  recount(scene: Scene): number {
    const { epoch } = scene.keyspace.journal;
    if (epoch !== this.#epoch) this.#clear();
    this.#epoch = epoch;
    if (this.#writtenBytes < RECOUNT_BYTES && this.#sums.size < KEYS_MAX) return 0;
    let bytes = 0;
    for (const sum of this.#written) bytes += this.#lower(scene, sum);
    this.#written.clear();
    this.#writtenBytes = 0;
    if (this.#sums.size >= KEYS_MAX) this.#clear();
    return bytes;
  }

  /** Lowers a key's share to the size of its value, if that is worth measuring. Returns the difference. */
  #lower(scene: Scene, sum: KeySum): number {
    const { chargedBytes, db, liveBytes, name } = sum;
    writeLatin1(name, this.#name, 0);
    const key = db.find(this.#name, 0, name.length);
    let sizeBytes = 0;
    if (key !== 0) {
      const leastBytes = scene.keyspace.packedLength(key) ?? BYTES_PER_ELEMENT * db.countBound(key);
      if (sum.dueBytes > 0 || liveBytes <= leastBytes) return 0;
      sizeBytes = this.#sizeOf(scene, sum, key);
    }
    sum.dueBytes = sizeBytes / 2;
    if (sum.isOlder) sum.heldBytes = Math.max(sum.heldBytes, liveBytes);
    sum.liveBytes = Math.min(liveBytes, sizeBytes);
    sum.chargedBytes = Math.min(chargedBytes, sum.liveBytes + sum.heldBytes);
    return chargedBytes - sum.chargedBytes;
  }

  /** Returns the most memory of a key with its value and its entries in indexes. */
  #sizeOf(scene: Scene, { db, name }: KeySum, key: Handle): number {
    const factor = scene.keyspace.packedLength(key) === undefined ? ROOTED_FACTOR : PACKED_FACTOR;
    const grows = (gauge: Gauge): number => factor * copyBytes(gauge, key) + indexedBytes(gauge, 0, key, db);
    this.#args.reset(this.#name);
    this.#args.push(0, name.length);
    return this.#gauge.measure({ grows }, scene, this.#args);
  }
}
