// Names in an object store that are Holdfast's own, and the only ones that it removes. Other programs may keep anything
// else in the same bucket or directory, also inside these folders.
//
//   cluster-ID/snapshots/INDEX-ATTEMPT/NAME   an object of a snapshot (src/snapshots/archive/catalog.ts)
//   cluster-ID/log/FIRST-LAST.segment         a segment of the archive
//   doctor-RANDOM                             the object with which holdfast doctor tries the store
//   FOLDER/.put-HOST-PID-RANDOM               in a directory: an unfinished put, in the root or a folder of the above
//
// A name counts only as a whole, from the root of the store. So another store below that root has none of our names.
// The records in cluster-ID/ are left out on purpose: Holdfast never deletes them, so their old versions must stay too.
//
// What must hold: a store deletes, purges and aborts only by an OwnName (test/tidy/store-removals.test.ts).
import { assert } from './assert.ts';

const CLUSTER = 'cluster-[A-Za-z0-9_-]{1,64}/';
/** Index of an entry, padded to 16 digits. A higher first digit could exceed the safe integers. */
const INDEX = '[0-8]\\d{15}';
const SNAPSHOT = `snapshots/(${INDEX})-[0-9a-f]{8,32}/`;
const FOLDER = `${CLUSTER}(?:log/|snapshots/|${SNAPSHOT})?`;

/** Key of a snapshot's object. The groups are its folder and its index. */
export const SNAPSHOT_KEY = new RegExp(
  `^(${CLUSTER}${SNAPSHOT})(?:manifest\\.json|data\\.rdb|state|scheduled|interim|copy)$`,
);
/** Key of a segment. The groups are its first and last index. */
export const SEGMENT_KEY = new RegExp(`^${CLUSTER}log/(${INDEX})-(${INDEX})\\.segment$`);
/** Name of an unfinished put, without its folder. The groups are its host and its process id. */
export const TEMPORARY_NAME = /\.put-([^/]*)-(\d+)-[0-9a-f]{16}$/;

/** Beginnings of all keys of the kind `object`, so that a listing can pass over the rest of a bucket. */
export const OWN_PREFIXES: readonly string[] = ['cluster-', 'doctor-'];

const FORMS = {
  /** Objects, with their versions and unfinished uploads. */
  object: [SNAPSHOT_KEY, SEGMENT_KEY, /^doctor-[0-9a-f]{16}$/],
  temporary: [new RegExp(`^(?:${FOLDER})?${TEMPORARY_NAME.source}`)],
  /** Folders of a directory, with a slash at the end. */
  folder: [new RegExp(`^${FOLDER}$`)],
} as const;

export type NameKind = keyof typeof FORMS;

declare const KIND: unique symbol;
/** Name below the root of a store that may be removed. Only `ownName` makes one. */
export type OwnName<Kind extends NameKind> = string & { readonly [KIND]: Kind };

/** Returns the name if it is one of our own of this kind; undefined: it is somebody else's. */
export function ownName<Kind extends NameKind>(kind: Kind, name: string): OwnName<Kind> | undefined {
  return FORMS[kind].some((form) => form.test(name)) ? (name as OwnName<Kind>) : undefined;
}

/** Checks the key that a caller wants deleted. A foreign one is a bug of that caller. */
export function keyToDelete(key: string): OwnName<'object'> {
  const own = ownName('object', key);
  assert(own !== undefined, () => `${JSON.stringify(key)} is not an object that Holdfast may delete`);
  return own;
}
