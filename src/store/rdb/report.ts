import type { ReplicatedSettings } from '../../base/replicated-settings.ts';
import type { Old } from '../../old/old.ts';
import type { Database } from '../keyspace/database.ts';
import type { LeftOut } from './left-out.ts';

/** Item that a module has saved; text is latin1. */
export type ModuleDatum = number | string;

/** Taker of the data of one module type that belong to no key. */
export interface ModuleDataTaker {
  readonly name: string;
  take(version: number, items: readonly ModuleDatum[]): void;
}

export interface RdbReadOptions {
  /**
   * Thresholds by which values choose their forms, as when Redis loads a file. Without them values keep the forms of
   * the file, which must then be Holdfast's own.
   */
  readonly settings?: ReplicatedSettings;
  /** Behaviours of the log entry that reads the file, if one does. */
  readonly old?: Old;
  /** Time before which keys with a deadline are left out. Without it all keys are loaded. */
  readonly nowMs?: number;
  /**
   * The caller adds up the file's CRC and compares it with the report's before it uses anything. It also adds up the
   * strings' part of the database digests (strings.ts).
   */
  readonly isSummedElsewhere?: boolean;
  /** Leaves out unsupported data and reports them. Without it the first such key is an error. */
  readonly leavesOut?: boolean;
  /** Ignores bytes after the file's end, as redis-server does. Without it they are an error. */
  readonly mayBeFollowed?: boolean;
  /** Databases by their numbers in the file. Default: the visible ones. */
  readonly databases?: readonly Database[];
  /**
   * Calls `take` between two keys whenever the keyspace uses more than `bytes`. It must empty the keyspace. Without
   * `keepsValues`, only the digests of the values are of use.
   */
  readonly batches?: { readonly bytes: number; readonly keepsValues?: boolean; take(): void } | undefined;
  /** Takes the values of the AUX fields with its name, and may load other databases meanwhile. */
  readonly lastFields?: { readonly name: string; take(value: Uint8Array): void };
  readonly moduleData?: ModuleDataTaker | undefined;
}

export interface RdbReport {
  readonly version: number;
  readonly bytes: number;
  readonly keys: number;
  /** Keys left out because they had expired. */
  readonly expiredKeys: number;
  /** Collections without elements, which old versions of Redis sometimes wrote. Left out. */
  readonly emptyKeys: number;
  /** Unsupported keys and fields. Left out. */
  readonly leftOut: readonly LeftOut[];
  /** Sources of function libraries, as latin1; '' for those in the form of Redis 7.0's release candidates. */
  readonly functionLibraries: readonly string[];
  /** Module data that belong to no key, and had no taker. Left out. */
  readonly moduleItems: number;
  /** Some keys had the mark of BLESS. They were loaded without it. */
  readonly hasBlessedKeys: boolean;
  readonly aux: ReadonlyMap<string, string>;
  /** CRC at the end of the file in hexadecimal; undefined if the writer left it out. */
  readonly checksum: string | undefined;
  /** False if the file has no CRC, or if the caller compares it. */
  readonly checked: boolean;
}
