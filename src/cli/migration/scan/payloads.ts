// Loads payloads of DUMP into a keyspace of this process, where their values can be compared by content.
import { randomBytes } from 'node:crypto';
import { OperationalError } from '../../../base/errors.ts';
import { plainValueOf } from '../../../commands/dump/compact-hash.ts';
import { DEFINITION } from '../../../features/all.ts';
import { Keyspace } from '../../../store/keyspace/keyspace.ts';
import { NO_EXPIRY } from '../../../store/keyspace/record.ts';
import type { Handle } from '../../../store/keyspace/types.ts';
import { typeIn } from '../../../store/keyspace/value-type.ts';
import { nameOf, RdbError } from '../../../store/rdb/error.ts';
import { CHECKSUM_BYTES, headerOf, isValkeyVersion, Opcode } from '../../../store/rdb/format.ts';
import { type LeftOut, LeftOutBook } from '../../../store/rdb/left-out.ts';
import { FOOTER_BYTES, isIntact, payloadVersion, portableVersionOf } from '../../../store/rdb/payload-footer.ts';
import { RdbReader } from '../../../store/rdb/reader.ts';
import { MISSING_TYPES } from '../../../store/rdb/walk.ts';
import { areSameValues } from '../same-values.ts';
import type { Dumped } from './key-holder.ts';

/** First byte of a length of 32 bits. */
const LENGTH_32 = 0x80;
const END = Uint8Array.of(Opcode.end, ...new Uint8Array(CHECKSUM_BYTES)); // at most 8: the bytes of an absent checksum

const versionOf = ({ payload }: Dumped): number => payloadVersion(payload, payload.length);
const typeOf = (dumped: Dumped): number => typeIn(isValkeyVersion(versionOf(dumped)), dumped.payload[0]!);

/** Types, as `typeIn` numbers them, that a reader can load or pass over. */
const KNOWN_TYPES: ReadonlySet<number> = new Set([
  ...DEFINITION.types.flatMap(({ rdbTypes }) => rdbTypes),
  ...Object.keys(MISSING_TYPES).map(Number),
]);

export const haveSameDeadline = (a: Dumped, b: Dumped): boolean =>
  (a.deadlineMs === NO_EXPIRY) === (b.deadlineMs === NO_EXPIRY) &&
  Math.abs(a.deadlineMs - b.deadlineMs) <= a.slackMs + b.slackMs;

/** True means that the values are equal. False says nothing. */
export const haveSameBytes = (a: Dumped, b: Dumped): boolean =>
  typeOf(a) === typeOf(b) &&
  Buffer.compare(a.payload.subarray(0, -FOOTER_BYTES), b.payload.subarray(0, -FOOTER_BYTES)) === 0;

function lengthOf(length: number): Buffer {
  const bytes = Buffer.allocUnsafe(5).fill(LENGTH_32);
  bytes.writeUInt32BE(length, 1);
  return bytes;
}

/** Returns what an RDB file has before a key's value. */
function headOf(key: Uint8Array, type: number, deadlineMs: number): Buffer {
  const deadline = Buffer.allocUnsafe(deadlineMs === NO_EXPIRY ? 0 : 9).fill(Opcode.expiryMs);
  if (deadlineMs !== NO_EXPIRY) deadline.writeBigInt64LE(BigInt(deadlineMs), 1);
  return Buffer.concat([deadline, Uint8Array.of(type), lengthOf(key.length), key]);
}

/** Values of one batch of keys. */
export class LoadedKeys {
  readonly keyspace: Keyspace;
  #db = 0;

  constructor(databases: number) {
    this.keyspace = new Keyspace({ databases, types: DEFINITION.types, hashKey: new Uint8Array(randomBytes(16)) });
  }

  /**
   * Replaces the last batch. The keys must differ, and come from the one server `from`. Expired keys and fields stay.
   * Returns the data that Holdfast does not support.
   */
  load(db: number, keys: ReadonlyArray<readonly [Uint8Array, Dumped]>, from: string): readonly LeftOut[] {
    this.keyspace.forgetBatch();
    this.#db = db;
    if (keys.length === 0) return [];
    // The payloads are read as one RDB file.
    const version = keys.reduce((most, [, dumped]) => Math.max(most, versionOf(dumped)), 0);
    const header = headerOf(portableVersionOf(version));
    const unknown = new LeftOutBook();
    const reader = new RdbReader(this.keyspace, { leavesOut: true });
    let [key] = keys[0]!;
    const keyName = (): string => nameOf({ bytes: key, start: 0, end: key.length });
    const unreadable = (why: string, cause?: unknown): OperationalError =>
      new OperationalError('PEER', `the DUMP of key ${keyName()} in database ${db} of ${from} can't be read: ${why}`, {
        cause,
      });
    try {
      reader.feed(Buffer.concat([Buffer.from(header), Uint8Array.of(Opcode.selectDb), lengthOf(db)]));
      for (const [name, { payload, deadlineMs }] of keys) {
        key = name;
        if (!isIntact(payload, 0, payload.length, 1)) throw unreadable('its checksum is wrong');
        const value = plainValueOf(payload);
        if (KNOWN_TYPES.has(typeIn(isValkeyVersion(version), value[0]!)))
          reader.feed(Buffer.concat([headOf(key, value[0]!, deadlineMs), value.subarray(1)]));
        else unknown.add(`values of an unknown type (number ${value[0]} in RDB version ${version})`, keyName(), db);
      }
      reader.feed(END);
      return [...reader.end().leftOut, ...unknown.all];
    } catch (thrown) {
      throw thrown instanceof RdbError ? unreadable(thrown.message, thrown) : thrown;
    }
  }

  /** Returns 0 for a key that is not in the batch, or was left out. */
  find(key: Uint8Array): Handle {
    return this.keyspace.database(this.#db).find(key, 0, key.length);
  }

  /** Returns whether both batches have the key with the same content. The key's own deadline does not count. */
  hasSameValue(key: Uint8Array, other: LoadedKeys): boolean {
    const [ours, theirs] = [this.find(key), other.find(key)];
    return ours !== 0 && theirs !== 0 && areSameValues([this.keyspace, ours], [other.keyspace, theirs]);
  }
}
