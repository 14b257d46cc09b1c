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
//    …   …   if the head has `hasItems`, a fourth section: keys stored by memcached's clients, each with three numbers:
//            flags, cas, marks (src/store/keyspace/item.ts)
//    …   …   the entries of HOLDFAST ONCE (src/features/once/machine/ids.ts), span after span, as the head lists them;
//            then those of a copy that is being staged
//   end−8  8  CRC-64 of all bytes before it
// A key is its position in the dense order, minus that of the section's previous key: at least 1, since the first of a
// database counts from −1. A 0 and the number of a database come before its keys.
//
// Valid: all lengths add up, the CRC matches, and the version is known.
//
// Encodings of hashes and sorted sets are not included: the RDB types distinguish packed from large ones.
import { assert } from '../base/assert.ts';
import { configurationAtFrom, type ConfigurationAt } from '../base/configuration.ts';
import { Crc64 } from '../base/crc64.ts';
import { OperationalError } from '../base/errors.ts';
import { DATABASES_MAX } from '../base/limits.ts';
import type { UsersRecord } from '../commands/acl/users.ts';
import { publishedFrom, type PublishedRecord } from '../commands/holdfast/publishing.ts';
import type { FunctionLibrary } from '../commands/scripting/function-libraries.ts';
import type { ScriptRecord } from '../commands/scripting/known-scripts.ts';
import type { ScriptingRecord } from '../commands/scripting/state.ts';
import { isStamp, type Stamp } from '../commands/stamps.ts';
import type { MachineState } from '../engine/machine/machine.ts';
import type { Waiter } from '../engine/machine/waiters.ts';
import { areWholeEntries, type OnceRecord } from '../features/once/machine/ids.ts';
import { isOwnershipRecord, type OwnershipRecord } from '../features/shards/machine/record.ts';
import { type FollowState, isFollowState, isHashKey } from '../features/standby/machine/state.ts';
import type { Digest } from '../store/keyspace/types.ts';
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
      if (varints.ended) return false;
      const step = varints.take();
      if (step !== 0) {
        this.position += step;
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
    if (!isWhole) throw sidecarFault('a list of keys ends too early');
    return true;
  }
}

export interface Sidecar extends SidecarHead {
  readonly enlarged: Uint8Array;
  readonly keyVersions: Uint8Array;
  readonly absentVersions: Uint8Array;
  readonly items: Uint8Array;
}

export function encodeSidecar(sidecar: Sidecar): Uint8Array<ArrayBuffer> {
  const hasItems = sidecar.items.length > 0;
  const head = Buffer.from(JSON.stringify({ ...headOf(sidecar), ...(hasItems ? { hasItems } : {}) }), 'utf8');
  const sections = [sidecar.enlarged, sidecar.keyVersions, sidecar.absentVersions];
  if (hasItems) sections.push(sidecar.items);
  const { once } = sidecar.state;
  const spans = [...(once?.spans ?? []), ...(once?.staged?.spans ?? [])];
  const onceBytes = spans.reduce((sum, { entries }) => sum + entries.length, 0);
  const size =
    HEAD_AT + head.length + sections.reduce((sum, section) => sum + 4 + section.length, 0) + onceBytes + CRC_BYTES;
  const bytes = new Uint8Array(size);
  const view = new DataView(bytes.buffer);
  bytes.set(Buffer.from(MAGIC, 'latin1'));
  view.setUint32(8, SIDECAR_VERSION, true);
  view.setUint32(12, head.length, true);
  bytes.set(head, HEAD_AT);
  let at = HEAD_AT + head.length;
  for (const section of sections) {
    view.setUint32(at, section.length, true);
    bytes.set(section, at + 4);
    at += 4 + section.length;
  }
  for (const { entries } of spans) {
    bytes.set(entries, at);
    at += entries.length;
  }
  const crc = new Crc64();
  crc.update(bytes, 0, at);
  crc.write(bytes, at);
  return bytes;
}

/** Decodes a sidecar. Throws OperationalError if it is damaged, or of an unknown version. */
export function decodeSidecar(bytes: Uint8Array): Sidecar {
  const end = bytes.length - CRC_BYTES;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  if (end < HEAD_AT || Buffer.from(bytes.subarray(0, 8)).toString('latin1') !== MAGIC)
    throw sidecarFault('it is not a state file');
  const crc = new Crc64();
  crc.update(bytes, 0, end);
  if (!crc.matches(bytes, end)) throw sidecarFault('its checksum does not match its bytes');
  const version = view.getUint32(8, true);
  if (version !== SIDECAR_VERSION)
    throw sidecarFault(`it has version ${version}, and this release reads ${SIDECAR_VERSION}`);
  let at = HEAD_AT + view.getUint32(12, true);
  if (at > end) throw sidecarFault('its header is longer than the file');
  const head = parseHead(Buffer.from(bytes.subarray(HEAD_AT, at)).toString('utf8'));
  const section = (): Uint8Array => {
    if (at + 4 > end || at + 4 + view.getUint32(at, true) > end)
      throw sidecarFault('a section is longer than the file');
    const start = at + 4;
    at = start + view.getUint32(at, true);
    return bytes.subarray(start, at);
  };
  const sections = { enlarged: section(), keyVersions: section(), absentVersions: section() };
  const items = head.hasItems === true ? section() : new Uint8Array(0);
  return { ...headFrom(head, onceFrom(head.once, bytes.subarray(at, end))), ...sections, items };
}

/** Ids of HOLDFAST ONCE in the head: the length of each span's entries. */
interface OnceHead extends Omit<OnceRecord, 'spans' | 'staged'> {
  readonly spans: ReadonlyArray<{ readonly number: number; readonly length: number }>;
  readonly staged?: OnceHead;
}

function onceHeadOf({ spans, staged, ...rest }: OnceRecord): OnceHead {
  const lengths = spans.map(({ number, entries }) => ({ number, length: entries.length }));
  return { ...rest, spans: lengths, ...(staged && { staged: onceHeadOf(staged) }) };
}

/** Returns the ids of HOLDFAST ONCE, which are all of `bytes`. */
function onceFrom(head: OnceHead | undefined, bytes: Uint8Array): OnceRecord | undefined {
  const damaged = (): OperationalError => sidecarFault('its ids of HOLDFAST ONCE are damaged');
  if (head === undefined) {
    if (bytes.length > 0) throw sidecarFault('it has extra bytes');
    return undefined;
  }
  if (!(Number.isSafeInteger(head?.forgottenBeforeMs) && Array.isArray(head.spans))) throw damaged();
  const { staged: stagedHead, ...once } = head;
  const { hashKey, lackedBeforeMs = 0 } = once;
  if ((hashKey !== undefined && !isHashKey(hashKey)) || !Number.isSafeInteger(lackedBeforeMs)) throw damaged();
  let at = 0;
  const spans = once.spans.map(({ number, length }) => {
    const entries = bytes.subarray(at, (at += length));
    if (!Number.isSafeInteger(number) || entries.length !== length || !areWholeEntries(entries)) throw damaged();
    return { number, entries };
  });
  const staged = onceFrom(stagedHead, bytes.subarray(at));
  return { ...once, spans, ...(staged && { staged }) };
}

interface Head {
  readonly index: number;
  readonly term: number;
  readonly timeMs: number;
  readonly checkpoint: { readonly index: number; readonly digest: Digest };
  readonly databases: number;
  readonly hashKey: string;
  readonly settings: ReadonlyArray<readonly [string, number]>;
  /** Last published snapshot; missing if there was none. */
  readonly published?: PublishedRecord;
  /** Waiting clients, if any. Commands in base64. */
  readonly waiters?: ReadonlyArray<Omit<Waiter, 'command'> & { readonly command: string }>;
  /** Times of the last changes of users, libraries and settings, if any. */
  readonly stamps?: readonly Stamp[];
  /** Scripts and function libraries, if any. Sources in base64. */
  readonly scripts?: readonly ScriptRecord[];
  readonly libraries?: readonly FunctionLibrary[];
  /** ACL users, if an ACL command has changed any. Names and rules in base64. */
  readonly users?: UsersRecord;
  /** Ids of HOLDFAST ONCE, if there ever were any. */
  readonly once?: OnceHead;
  /** Slots, if the cluster is a shard. */
  readonly ownership?: OwnershipRecord;
  /** Role towards other clusters, if it ever had one. */
  readonly following?: FollowState;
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
  const {
    index,
    term,
    timeMs,
    machineVersion,
    checkpoint,
    databases,
    settings,
    published,
    waiters,
    scripting,
    users,
    once,
    configuration,
  } = state;
  return {
    index,
    term,
    timeMs,
    checkpoint: { index: checkpoint.index, digest: { low: checkpoint.digest.low, high: checkpoint.digest.high } },
    databases,
    hashKey: Buffer.from(state.hashKey).toString('hex'),
    settings,
    ...(published === undefined ? {} : { published }),
    ...(waiters.length === 0
      ? {}
      : { waiters: waiters.map((waiter) => ({ ...waiter, command: Buffer.from(waiter.command).toString('base64') })) }),
    ...(state.stamps.length === 0 ? {} : { stamps: state.stamps }),
    ...(scripting.scripts.length === 0 ? {} : { scripts: scripting.scripts.map(toBase64) }),
    ...(scripting.libraries.length === 0 ? {} : { libraries: scripting.libraries.map(toBase64) }),
    ...(users === undefined ? {} : { users: recoded(users, 'latin1', 'base64') }),
    ...(once === undefined ? {} : { once: onceHeadOf(once) }),
    ...(state.ownership === undefined ? {} : { ownership: state.ownership }),
    ...(state.following === undefined ? {} : { following: state.following }),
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
    throw sidecarFault('its header is not JSON');
  }
}

function headFrom(head: Head, once: OnceRecord | undefined): SidecarHead {
  const { index, term, timeMs, checkpoint, databases, settings, machineVersion, digest, rdbBytes, rdbChecksum } = head;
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
  const hashKey = new Uint8Array(Buffer.from(String(head.hashKey), 'hex'));
  if (!numbers.every(Number.isSafeInteger) || hashKey.length !== 16 || !Array.isArray(settings))
    throw sidecarFault('its header lacks a field');
  if (!(databases >= 1 && databases <= DATABASES_MAX) || !(settings as readonly unknown[]).every(isSetting))
    throw sidecarFault('its header has an invalid value');
  const published = publishedFrom(head.published);
  if (head.published !== undefined && published === undefined)
    throw sidecarFault('its record of the previous snapshot is damaged');
  const configuration = configurationAtFrom(head.configuration);
  if (head.configuration !== undefined && configuration === undefined)
    throw sidecarFault('its list of members is damaged');
  const waiters = (head.waiters ?? []).map((waiter) => ({
    ...waiter,
    command: new Uint8Array(Buffer.from(waiter.command, 'base64')),
  }));
  if (!waiters.every(isWaiter)) throw sidecarFault('its list of blocked clients is damaged');
  const { ownership } = head;
  if (ownership !== undefined && !isOwnershipRecord(ownership)) throw sidecarFault('its list of slots is damaged');
  if (head.following !== undefined && !isFollowState(head.following))
    throw sidecarFault('its role towards other clusters is damaged');
  const scripting = scriptingFrom(head);
  const users = usersFrom(head.users);
  const { stamps = [] } = head;
  if (!Array.isArray(stamps) || !stamps.every(isStamp)) throw sidecarFault('its times of changes are damaged');
  const state = {
    index,
    term,
    timeMs,
    machineVersion,
    checkpoint,
    databases,
    hashKey,
    settings,
    published,
    waiters,
    stamps,
    scripting,
    users,
    once,
    ownership,
    configuration,
    following: head.following,
  };
  return { state, digest, rdbBytes, rdbChecksum };
}

const toBase64 = <T extends { readonly source: string }>(sourced: T): T => ({
  ...sourced,
  source: Buffer.from(sourced.source, 'latin1').toString('base64'),
});
const fromBase64 = <T extends { readonly source: string }>(sourced: T): T => ({
  ...sourced,
  source: Buffer.from(sourced.source, 'base64').toString('latin1'),
});

function scriptingFrom({ scripts = [], libraries = [] }: Head): ScriptingRecord {
  const isSourced = ({ sha, source }: { readonly sha: unknown; readonly source: unknown }): boolean =>
    typeof sha === 'string' && typeof source === 'string';
  const isLibrary = ({ name, functions }: FunctionLibrary): boolean =>
    typeof name === 'string' && Array.isArray(functions) && functions.length > 0;
  if (!scripts.every(isSourced) || !libraries.every((library) => isSourced(library) && isLibrary(library)))
    throw sidecarFault('its list of scripts is damaged');
  return { scripts: scripts.map(fromBase64), libraries: libraries.map(fromBase64) };
}

function recoded({ last, users }: UsersRecord, from: 'latin1' | 'base64', to: 'latin1' | 'base64'): UsersRecord {
  const recode = (text: string): string => Buffer.from(text, from).toString(to);
  return {
    last,
    users: users.map(({ name, number, rules }) => ({ name: recode(name), number, rules: recode(rules) })),
  };
}

function usersFrom(record: UsersRecord | undefined): UsersRecord | undefined {
  if (record === undefined) return undefined;
  const isUser = ({ name, number, rules }: UsersRecord['users'][number]): boolean =>
    typeof name === 'string' && Number.isSafeInteger(number) && typeof rules === 'string';
  if (!Number.isSafeInteger(record.last) || !Array.isArray(record.users) || !record.users.every(isUser))
    throw sidecarFault('its list of users is damaged');
  return recoded(record, 'base64', 'latin1');
}

function isWaiter({
  node,
  boot,
  session,
  sequence,
  protocol,
  db,
  type,
  command,
  keys,
  group,
  claimMs,
}: Waiter): boolean {
  const hasKeys =
    Array.isArray(keys) &&
    keys.length > 0 &&
    keys.every(([place, key]) => Number.isSafeInteger(place) && typeof key === 'string');
  if (group !== undefined && typeof group !== 'string') return false;
  if (claimMs !== undefined && !Number.isSafeInteger(claimMs)) return false;
  return (
    [node, boot, session, sequence, db, type].every(Number.isSafeInteger) &&
    (protocol === 2 || protocol === 3) &&
    command.length > 0 &&
    hasKeys
  );
}

function isSetting(value: unknown): boolean {
  return Array.isArray(value) && value.length === 2 && typeof value[0] === 'string' && Number.isSafeInteger(value[1]);
}

export function sidecarFault(what: string): OperationalError {
  return new OperationalError('SNAPSHOT', `the state file of the snapshot cannot be used: ${what}`);
}
