// Interface of a value type for code that handles every type alike: TYPE, OBJECT, DEBUG DIGEST, snapshots and DUMP.
// Each type implements it in its type.ts: Redis's own in a folder of `src/commands`, the others in their feature. The core
// knows a feature's type by this interface alone.
import type { ReplicatedSettings } from '../../base/replicated-settings.ts';
import type { Old } from '../../old/old.ts';
import type { Stub } from '../tier/stubs.ts';
import type { Database } from './database.ts';
import type { KeyspaceContext } from './keyspace-context.ts';
import type { ByteSpan, Handle, ValueType } from './types.ts';

export interface ValueTypeDefinition<Values extends TypeValues = TypeValues> {
  /** Number from ValueType, or `extendedType(n)`. It is part of the digest: never change it. */
  readonly type: ValueType;
  /** Name for TYPE. */
  readonly name: string;
  /** RDB types of these values, as `typeIn` returns them. */
  readonly rdbTypes: readonly number[];
  /** Most bytes in RDB for one byte of a packed value, if more than 1. The memory ceiling leaves room for them. */
  readonly rdbBytesPerByte?: number;
  readonly footprint: Footprint;
  /** Set if a module provides this type in Redis. */
  readonly module?: RedisModule;
  /** Write, in upper case, that adds each of `TypeValues.parts`. ACL rules about it hold for HOLDFAST PART too. */
  readonly partCommand?: string;
  /** Creates the values of this type for one keyspace, and registers their kinds (value-kinds.ts). */
  open(internals: KeyspaceContext): Values;
  reader(values: Values, options: ReadOptions): ValueReader | ValueLoader;
}

/** Most memory of a value for each part of its RDB form. COPY and RESTORE are bounded by it (src/commands/growth). */
export interface Footprint {
  /** Memory for each string besides its bytes, and for each other part. */
  readonly stringBytes: number;
  readonly numberBytes: number;
  /** Memory for each byte of a string. */
  readonly bytesPerByte: number;
  /** Memory of the largest value, if the type has such a limit. */
  readonly bytesMax?: number;
}

/** Facts about the module that provides a type in Redis. */
export interface RedisModule {
  /** Id with which the module's values begin in RDB. Readers start behind it. */
  readonly id: Uint8Array;
  /** Ids of versions that are read but never written. */
  readonly otherIds?: readonly Uint8Array[];
  /** False if Redis refuses COPY of such a value. Replicas then get the copy whole. */
  readonly hasCopy: boolean;
  /** False if Redis's DEBUG DIGEST covers only the type of such a value. */
  readonly hasDigest: boolean;
  /** Words for the log line about a replica that can't load the values: their name, and the server that can. */
  readonly plural: string;
  readonly neededServer: string;
  /** Field of that line with the number of values. */
  readonly countField: string;
}

/** Returns the ids by which a reader knows a type's values. */
export function moduleIdsOf({ module }: ValueTypeDefinition, old: Old): Uint8Array[] {
  if (module === undefined) return [];
  return old.restoreLacksOtherModuleIds ? [module.id] : [module.id, ...(module.otherIds ?? [])];
}

/**
 * Form in which a value is written. Each leaves out more than the one before it.
 * stored: as the value lies in memory. For Holdfast, which reads it back with the same layout.
 * portable: without ambiguous entries (store/memory/ambiguous-entries.ts), except in a stream, which can't avoid them.
 * plain: also without the state that Redis 7.0 does not know, if the type can do without it.
 * without-entries: a stream also has no entries; commands must add them.
 */
export type RdbForm = 'stored' | 'portable' | 'plain' | 'without-entries';

/** Values of one type in one keyspace. */
export interface TypeValues {
  /** Returns the name for OBJECT ENCODING. */
  encodingName(h: Handle): string;
  /** True if Redis shares one object between all such values, for OBJECT REFCOUNT. */
  isShared?(h: Handle): boolean;
  count(h: Handle): number;
  /**
   * Yields the elements in order, `partsOfElement` spans for each. A span is valid until the next; the keyspace must
   * not change meanwhile.
   */
  elements(h: Handle): Iterable<ByteSpan>;
  /** Returns the value as people read it, if its elements are in a form of their own. */
  text?(h: Handle): Uint8Array;
  /** Parts of each element; 0 if the number varies. */
  readonly partsOfElement: number;
  /** Set if elements are many and alike: the memory of one beyond its parts, for MEMORY USAGE in scripts. */
  readonly elementBytes?: number;
  /** Set if elements are few and long: the bytes for which a script pays a step when it goes through a value. */
  readonly bytesPerStep?: number;
  /**
   * Cuts a large value of a type with `partCommand`: yields that command's arguments behind the key, copied, with about
   * `partBytes` each time. The value must be a valid one after each part. It may be pinned, so no handle but `h` outlasts
   * a yield. A feature's type without this travels whole.
   */
  parts?(h: Handle, partBytes: number): Iterable<ReadonlyArray<string | number | Uint8Array>>;
  /**
   * Adds the `count` words of a part, if `partCommand` itself can't take them. `h` is the value so far, or 0. Returns
   * false if they are no part.
   */
  addPart?(db: Database, key: ByteSpan, h: Handle, count: number, argAt: (i: number) => ByteSpan): boolean;
  /**
   * Command that adds elements at the end: its arguments are the key and the elements' parts. undefined: there is none,
   * and values are sent whole, by RESTORE.
   */
  readonly addedBy: string | undefined;
  /** True if `addedBy` replaces the key's value by its one element, and accepts the deadline as PXAT after it. */
  readonly isSetWhole?: true;
  /** True if `addedBy` could not reproduce this value, which is then sent whole too. */
  isSentWhole?(h: Handle): boolean;
  /** Adds the value to the digest, as Redis's DEBUG DIGEST does. */
  digest(h: Handle, digest: ValueDigest): void;

  /** Returns the RDB type that `write` gives the value. `form` is `stored` by default, here and there. */
  rdbType(h: Handle, form?: RdbForm): number;
  /**
   * Writes some of the value in RDB format, from `at` on (0 at first). A slice ends at the latest when `output` is
   * full, but may overfill it by a few MiB. Returns where to go on, or 0 at the end.
   */
  write(h: Handle, at: number, output: ValueOutput, form?: RdbForm): number;
  /**
   * Set if a value goes to the tier block by block. Visits the blocks that `write` needs from `at` on, until `visit`
   * returns false; a hot block has the stub 0. Returns the `at` of the next block, or Infinity if there is none.
   */
  visitBlocks?(h: Handle, at: number, visit: (stub: Stub, bytes: number) => boolean): number;
  /**
   * True if a reader with `isExact` would give the value another form. `enlarge` must then be called on the value that
   * was read.
   */
  isEnlarged(h: Handle): boolean;
  enlarge(db: Database, h: Handle): void;

  /** Deletes up to `max` elements whose deadline has passed, and the key if none is left. Returns how many. */
  dropRunOut?(db: Database, h: Handle, nowMs: number, max: number, listener?: ExpiryListener): number;
  /**
   * Creates a key, which must be absent, as a copy of another keyspace's value, in the form that the settings ask for.
   * For RESTORE.
   */
  adopt(db: Database, key: ByteSpan, from: TypeValues, h: Handle, settings: ReplicatedSettings, old: Old): void;
}

/** Listener for the elements that `dropRunOut` deletes, so that their deletion can be propagated. */
export interface ExpiryListener {
  /** Reports a hash's field that is about to go. The span is valid only during the call. */
  field(name: ByteSpan): void;
  /** Reports the number of a stream's oldest receipts that have gone. */
  receipts(count: number): void;
}

export interface ValueDigest {
  /** Returns the text by which a score counts. */
  scoreText(score: number): string;
  /** Adds bytes; the order of calls matters. */
  mix(bytes: Uint8Array, start: number, end: number): void;
  /** Adds an element; the order of calls does not matter. */
  add(bytes: Uint8Array, start: number, end: number): void;
  /** Adds an element of two parts, which may have a deadline; the order of calls does not matter. */
  addPair(
    a: Uint8Array,
    aStart: number,
    aEnd: number,
    b: Uint8Array,
    bStart: number,
    bEnd: number,
    hasDeadline?: boolean,
  ): void;
}

export interface ValueOutput {
  readonly isFull: boolean;
  byte(value: number): void;
  length(value: number): void;
  /** Writes a string that is a 32-bit integer. */
  integer(value: number): void;
  string(bytes: Uint8Array, start: number, end: number): void;
  /**
   * Writes a long string from its byte `at` on, until it ends or the output is full. Returns where to go on, or 0 at
   * the end.
   */
  stringFrom(at: number, bytes: Uint8Array, start: number, end: number): number;
  bytes(bytes: Uint8Array, start: number, end: number): void;
  double(value: number): void;
  /** Writes a length as 64 bits. */
  wideLength(high: number, low: number): void;
  /** Writes an integer below 2^53 as eight bytes. */
  uint64(value: number): void;
}

export interface ReadOptions {
  /**
   * True: values keep the form in which they were written. False: they take the form that Redis gives them when it
   * loads.
   */
  readonly isExact: boolean;
  readonly settings: ReplicatedSettings;
  /** Time before which deadlines have passed: elements with such a deadline are dropped; undefined keeps all. */
  readonly nowMs: number | undefined;
  /** Behaviours of the log entry that reads the value; `TODAY` outside a log. */
  readonly old: Old;
  /** Only the value's digest is needed, so a reader may drop the parts that it has added to it. */
  readonly isOnlyChecked?: boolean;
  /** Names of fields that hashes of the file share, by the number of their template. Filled while the file is read. */
  readonly templates?: ReadonlyMap<number, readonly ByteSpan[]>;
}

/** First RDB type number that means something else in Valkey than in Redis. */
const VALKEY_TYPES_FROM = 22;
/** Added to a Valkey type's number, to tell it from Redis's. */
export const VALKEY_TYPE = 0x100;

/** Returns one number for a type in a file of Redis or Valkey. */
export function typeIn(isValkey: boolean, rdbType: number): number {
  return isValkey && rdbType >= VALKEY_TYPES_FROM ? VALKEY_TYPE | rdbType : rdbType;
}

/**
 * Source of values. A string is valid until the next one is read into the same span. Every function throws if the file
 * ends, or if the bytes have not arrived yet.
 */
export interface ValueInput {
  /** Begins another part within one `read`: what was read before stays read if the input throws. */
  begin(): void;
  byte(): number;
  length(): number;
  /** Reads eight bytes as a signed integer; not exact beyond 2^53. */
  int64(): number;
  double(): number;
  string(span: ByteSpan): void;
  /** Reads a string that should be a listpack. Short backlens become long ones. */
  listpack(span: ByteSpan): void;
  /** Reads bytes that have no length of their own. */
  bytes(length: number, span: ByteSpan): void;
  /** Reads a 64-bit length into two words, the high one first. */
  wideLength(words: Uint32Array, at: number): void;
}

export interface ValueReader {
  /**
   * Begins the value of a key that is absent. The object `key` is valid until the first part has been read. `moduleId`
   * is one of the objects in the type's RedisModule.
   */
  begin(db: Database, key: ByteSpan, rdbType: number, moduleId?: Uint8Array): void;
  /**
   * Reads the next part. If `input` throws, nothing was read, and the call can be repeated. Returns true once the value
   * is complete.
   */
  read(input: ValueInput): boolean;
  /** Returns the key's handle, or 0 if the value is empty and no key was made. */
  end(): Handle;
  /** Takes a note (VALUE_NOTE in store/rdb/format.ts) that follows the value of this key. */
  note?(h: Handle, note: ByteSpan): void;
}

/** Reader of values that come in one piece, for keys that are created many at a time. */
export interface ValueLoader {
  /** Reads the next value, or throws as a ValueReader does. */
  take(input: ValueInput): void;
  /** Gives the value to a key that should be new. KeyTable.settle must follow; see Database.loadString. */
  load(db: Database, key: ByteSpan, expiryMs: number, isDigestedElsewhere: boolean): void;
}

/** Error for bytes that are no valid value; the file's reader adds the position. */
export class ValueError extends Error {}
