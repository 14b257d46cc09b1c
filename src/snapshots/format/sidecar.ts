// Sidecar of a snapshot: the machine's state that has no place in the RDB file. This file owns its bytes.
//
// Layout, little-endian, version 1:
//    0   8   "HFSTATE" and a zero
//    8   4   version
//   12   4   length of the head
//   16   …   head: JSON, fields in the order of `headOf`
//    …   …   three sections, each 4 bytes of length and varints (varints.ts):
//            raw strings      keys encoded raw where a loader would choose another encoding
//            key versions     keys changed after the last checkpoint, each with two numbers: entries after the
//                             checkpoint, record number
//            absent versions  buckets changed after it: bucket number, entries after the checkpoint, record number
//    …   …   if the head has `hasItems`, a fourth section: strings that are items, each with three numbers:
//            flags, cas, state (src/store/keyspace/item.ts)
//    …   …   bytes of the machine's parts, in their order; the head has their lengths (src/commands/machine-part.ts)
//   end−8  8  CRC-64 of all bytes before it
// A key is its position in the dense order, minus that of the section's previous key: at least 1, since the first of a
// database counts from −1. A 0 and the number of a database come before its keys.
//
// A section's length has 32 bits. Only the fourth can need more, beyond about 300 million items; no valid sidecar can
// then be made, so no snapshot is published.
//
// Valid: all lengths add up, the CRC matches, and the version is known.
//
// Encodings of hashes and sorted sets are not included: the RDB types distinguish packed from large ones.
import { assert } from '../../base/assert.ts';
import { configurationAtFrom, type ConfigurationAt } from '../../base/configuration.ts';
import { Crc64 } from '../../base/crc64.ts';
import { DATABASES_MAX } from '../../base/limits.ts';
import { isTextSetting, type SettingList } from '../../base/replicated-settings.ts';
import { writeUint32 } from '../../base/uint.ts';
import { sidecarError } from '../../commands/machine-part.ts';
import type { MachineState } from '../../engine/machine/machine.ts';
import type { Digest } from '../../store/keyspace/types.ts';
import { VarintReader, VarintWriter } from './varints.ts';

const MAGIC = 'HFSTATE\0';
export const SIDECAR_VERSION = 1;
const HEAD_AT = 16;
const CRC_BYTES = 8;

export interface SidecarHead {
  readonly state: MachineState;
  /** Digest of the machine, keys included. */
  readonly digest: Digest;
  /** Length of the RDB file. */
  readonly rdbBytes: number;
  readonly rdbChecksum: string;
}

/** Keys by position, each with some numbers, sorted by database and position. */
export class KeyList {
  readonly #varints = new VarintWriter();
  #database = -1;
  #position = -1;

  add(database: number, position: number, ...numbers: readonly number[]): void {
    if (database !== this.#database) {
      assert(database > this.#database, 'databases must be in order');
      this.#varints.put(0);
      this.#varints.put(database);
      this.#database = database;
      this.#position = -1;
    }
    this.#varints.put(position - this.#position);
    this.#position = position;
    for (const number of numbers) this.#varints.put(number);
  }

  get bytes(): Uint8Array {
    return this.#varints.bytes;
  }
}

/** Reads a KeyList without allocating per key: in a busy cluster it lists every key. */
export class KeyListReader {
  readonly #varints: VarintReader;
  database = -1;
  position = -1;
  isEnded = false;
  /** Numbers of the current key; overwritten by `next`. */
  readonly numbers: number[];

  /** `count`: numbers per key. */
  constructor(bytes: Uint8Array, count: number) {
    this.#varints = new VarintReader(bytes);
    this.numbers = new Array<number>(count).fill(0);
  }

  /** Moves to the next key; returns false after the last. */
  next(): boolean {
    const varints = this.#varints;
    for (;;) {
      this.isEnded = varints.ended;
      if (this.isEnded) return false;
      const distance = varints.take();
      if (distance !== 0) {
        this.position += distance;
        break;
      }
      this.database = varints.take();
      this.position = -1;
    }
    let isWhole = !Number.isNaN(this.position) && !Number.isNaN(this.database);
    for (let i = 0; i < this.numbers.length; i++) {
      const number = varints.take();
      this.numbers[i] = number;
      isWhole &&= !Number.isNaN(number);
    }
    if (!isWhole) throw sidecarError('a list of keys ends too early');
    return true;
  }
}

export interface Sidecar extends SidecarHead {
  readonly enlarged: Uint8Array;
  readonly keyVersions: Uint8Array;
  readonly absentVersions: Uint8Array;
  readonly items: Uint8Array;
}

/** Yields the sidecar in chunks of at most `chunkBytes`, which are views of its fields. */
export function* sidecarChunks(sidecar: Sidecar, chunkBytes: number): Generator<Uint8Array, void, void> {
  const hasItems = sidecar.items.length > 0;
  const head = Buffer.from(JSON.stringify({ ...headOf(sidecar), ...(hasItems ? { hasItems } : {}) }), 'utf8');
  const sections = [head, sidecar.enlarged, sidecar.keyVersions, sidecar.absentVersions];
  if (hasItems) sections.push(sidecar.items);
  const fields: readonly Uint8Array[] = [
    Buffer.from(MAGIC, 'latin1'),
    uint32(SIDECAR_VERSION),
    ...sections.flatMap((section) => [uint32(section.length), section]),
    ...(sidecar.state.parts.bytes ?? []),
  ];
  const crc = new Crc64();
  for (const field of fields) {
    for (let at = 0; at < field.length; at += chunkBytes) {
      const chunk = field.subarray(at, at + chunkBytes);
      crc.update(chunk);
      yield chunk;
    }
  }
  const end = new Uint8Array(CRC_BYTES);
  crc.write(end, 0);
  yield end;
}

function uint32(value: number): Uint8Array {
  const bytes = new Uint8Array(4);
  writeUint32(bytes, 0, value);
  return bytes;
}

/** Returns the sidecar in a buffer of its own. */
export function encodeSidecar(sidecar: Sidecar): Uint8Array<ArrayBuffer> {
  const chunks = [...sidecarChunks(sidecar, Infinity)];
  const bytes = new Uint8Array(chunks.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const chunk of chunks) {
    bytes.set(chunk, at);
    at += chunk.length;
  }
  return bytes;
}

/** Throws OperationalError for damage or an unknown version. The parts check their own fields, when they are loaded. */
export function decodeSidecar(bytes: Uint8Array): Sidecar {
  const end = bytes.length - CRC_BYTES;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  if (end < HEAD_AT || Buffer.from(bytes.subarray(0, 8)).toString('latin1') !== MAGIC)
    throw sidecarError('it is not a state file');
  const crc = new Crc64();
  crc.update(bytes, 0, end);
  if (!crc.matches(bytes, end)) throw sidecarError('its checksum does not match its bytes');
  const version = view.getUint32(8, true);
  if (version !== SIDECAR_VERSION)
    throw sidecarError(`it has version ${version}, and this release reads ${SIDECAR_VERSION}`);
  let at = HEAD_AT + view.getUint32(12, true);
  if (at > end) throw sidecarError('its header is longer than the file');
  const head = parseHead(Buffer.from(bytes.subarray(HEAD_AT, at)).toString('utf8'));
  const section = (): Uint8Array => {
    if (at + 4 > end || at + 4 + view.getUint32(at, true) > end)
      throw sidecarError('a section is longer than the file');
    const start = at + 4;
    at = start + view.getUint32(at, true);
    return bytes.subarray(start, at);
  };
  const sections = { enlarged: section(), keyVersions: section(), absentVersions: section() };
  const items = head.hasItems === true ? section() : new Uint8Array(0);
  return { ...headFrom(head, bytes.subarray(at, end)), ...sections, items };
}

/** Fields of the head, besides those of the parts, which stand after `settings`. */
interface Head {
  readonly index: number;
  readonly term: number;
  readonly timeMs: number;
  readonly checkpoint: { readonly index: number; readonly digest: Digest };
  readonly databases: number;
  readonly hashKey: string;
  readonly settings: SettingList;
  /**
   * Settings whose value is a text, from machine version 15 on. Among the others, older releases would take them for
   * damage, and not get as far as to name the release that is needed.
   */
  readonly textSettings?: SettingList;
  /** Members, if they ever changed. */
  readonly configuration?: ConfigurationAt;
  readonly machineVersion: number;
  readonly digest: Digest;
  readonly rdbBytes: number;
  readonly rdbChecksum: string;
  /** Set if the section of items follows the others. */
  readonly hasItems?: true;
}

function headOf({ state, digest, rdbBytes, rdbChecksum }: SidecarHead): Head {
  const { index, term, timeMs, machineVersion, checkpoint, databases, settings, configuration } = state;
  const textSettings = settings.filter(([name]) => isTextSetting(name));
  return {
    index,
    term,
    timeMs,
    checkpoint: { index: checkpoint.index, digest: { low: checkpoint.digest.low, high: checkpoint.digest.high } },
    databases,
    hashKey: Buffer.from(state.hashKey).toString('hex'),
    settings: settings.filter(([name]) => !isTextSetting(name)),
    ...(textSettings.length === 0 ? {} : { textSettings }),
    ...state.parts.fields,
    ...(configuration === undefined ? {} : { configuration }),
    machineVersion,
    digest: { low: digest.low, high: digest.high },
    rdbBytes,
    rdbChecksum,
  };
}

function parseHead(text: string): Head {
  try {
    return JSON.parse(text) as Head;
  } catch {
    throw sidecarError('its header is not JSON');
  }
}

function headFrom(head: Head, partBytes: Uint8Array): SidecarHead {
  const {
    index,
    term,
    timeMs,
    checkpoint,
    databases,
    settings: integerSettings,
    textSettings = [],
    machineVersion,
    digest,
    rdbBytes,
    rdbChecksum,
    ...rest
  } = head;
  const { hashKey: hex, configuration: members, hasItems: _, ...fields } = rest;
  const numbers = [
    index,
    term,
    timeMs,
    checkpoint?.index,
    databases,
    machineVersion,
    digest?.low,
    digest?.high,
    rdbBytes,
  ];
  const hashKey = new Uint8Array(Buffer.from(String(hex), 'hex'));
  if (
    !numbers.every(Number.isSafeInteger) ||
    hashKey.length !== 16 ||
    ![integerSettings, textSettings].every(Array.isArray)
  )
    throw sidecarError('its header lacks a field');
  const settings = [...integerSettings, ...textSettings];
  if (!(databases >= 1 && databases <= DATABASES_MAX) || !settings.every(isSetting))
    throw sidecarError('its header has an invalid value');
  const configuration = configurationAtFrom(members);
  if (members !== undefined && configuration === undefined) throw sidecarError('its list of members is damaged');
  const parts = { fields, bytes: [partBytes] };
  const state = { index, term, timeMs, machineVersion, checkpoint, databases, hashKey, settings, parts, configuration };
  return { state, digest, rdbBytes, rdbChecksum };
}

function isSetting(value: unknown): boolean {
  if (!Array.isArray(value) || value.length !== 2 || typeof value[0] !== 'string') return false;
  return isTextSetting(value[0]) ? typeof value[1] === 'string' : Number.isSafeInteger(value[1]);
}
