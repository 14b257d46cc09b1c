// Format of Redis's RDB files, as far as Holdfast writes and reads it: opcodes, types and encodings (rdb.h of Redis up
// to 8.12 and of Valkey up to 9.1). walk.ts has the types that Holdfast does not support.
//
//   "REDIS" and four digits, the version; "VALKEY" and three from Valkey 9 on
//   (AUX name value)…  and at any place: FUNCTION2 code, MODULE_AUX …
//   (SELECTDB number  RESIZEDB keys volatile  ([EXPIRETIME_MS 8 bytes] [IDLE length | FREQ byte] [NOEVICT] type key value)…)…
//   EOF, CRC-64 of all before it, little-endian; 0 if the writer left it out
//
// Length: 00xxxxxx; 01xxxxxx x; 0x80 and four bytes; 0x81 and eight bytes; all big-endian.
// String: its length and its bytes. Or 11xxxxxx in place of the length, before an integer of 1, 2 or 4 bytes
// (little-endian) or a compressed string.
import { assert } from '../../base/assert.ts';
import { KiB, RECORD_BYTES_MAX } from '../../base/limits.ts';

/** Header with the version's digits at its end. */
export const RDB_HEADER = /^(?:REDIS(\d{4})|VALKEY(\d{3}))$/;
export const RDB_MAGIC = 'REDIS';
export const RDB_HEADER_BYTES = 9;
/** Version that Holdfast writes; Redis 7.0 and later load it. */
export const RDB_VERSION = 10;
/**
 * Oldest version that Holdfast reads, and the first with a CRC at the end. Each version has all types of the earlier
 * ones.
 */
export const RDB_VERSION_MIN = 1;
export const RDB_CHECKSUM_VERSION = 5;
/** Latest version whose types are all known. */
export const RDB_VERSION_KNOWN = 17;
/** First version with names of fields that hashes share. */
export const TEMPLATES_VERSION = 15;
/** First version with the mark of BLESS. */
export const BLESS_VERSION = 16;
/** Valkey numbers its versions from here on, and has types of its own in them. All types of this version are known. */
export const VALKEY_VERSION_MIN = 80;
export const isValkeyVersion = (version: number): boolean => version >= VALKEY_VERSION_MIN;

/** Returns the header of a file. */
export function headerOf(version: number): string {
  const magic = isValkeyVersion(version) ? 'VALKEY' : RDB_MAGIC;
  return magic + String(version).padStart(RDB_HEADER_BYTES - magic.length, '0');
}

export const RDB_WRITTEN = headerOf(RDB_VERSION);
/** Header for a Valkey that follows. */
export const VALKEY_WRITTEN = headerOf(VALKEY_VERSION_MIN);
export const CHECKSUM_BYTES = 8;

export const Opcode = {
  /** BLESS protects the next key from eviction; Redis only. */
  noEvict: 241,
  /** Names of fields that hashes share; Redis only. */
  hashTemplate: 242,
  /** Module data about the next key; Redis only. Valkey uses the number for something else. */
  keyMeta: 243,
  slotInfo: 244,
  functionLibrary: 245,
  functionPrerelease: 246,
  moduleAux: 247,
  idle: 248,
  freq: 249,
  aux: 250,
  resizeDb: 251,
  expiryMs: 252,
  expirySeconds: 253,
  selectDb: 254,
  end: 255,
} as const;

/**
 * Name of an AUX field that follows a value, with state for which the value's type has no place. Redis and Valkey
 * ignore unknown AUX fields in a file, and all bytes behind the value in a payload.
 */
export const VALUE_NOTE = 'holdfast-note';

/** Types of strings and of all values of modules. Each other type lists its own in src/commands. */
export const RdbType = { string: 0, module: 7 } as const;

/** Forms of strings that have no length in front. */
export const StringForm = { int8: 0, int16: 1, int32: 2, lzf: 3 } as const;

export const ModuleItem = { end: 0, signed: 1, unsigned: 2, float: 3, double: 4, string: 5 } as const;

/** Approximate size of a writer's chunks; the last is shorter. */
export const CHUNK_BYTES = 256 * KiB;
/** Size of the chunks in which long values are copied. */
export const COPY_BYTES = 64 * KiB;
/** Longest string in a file: what one log record can hold. */
export const STRING_BYTES_MAX = RECORD_BYTES_MAX;
/** Highest ratio of LZF: 264 bytes from 3. */
export const LZF_RATIO_MAX = 88;

assert(COPY_BYTES * 2 <= CHUNK_BYTES, 'chunks are not much shorter than they may be');
