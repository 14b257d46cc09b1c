// Data directory before it has a node, as `holdfast start` keeps it:
//  incarnation     the incarnation that the node will have: 32 hex digits. It is told to the other nodes.
//  creating        says that log/ is the one that `create` is making
//  restoring/      a backup that is being restored, which becomes restore/ once the node exists
//  replaced        the incarnation of a node that has learned that its cluster has replaced this directory
//  removed-TIME/   the files of a member that its cluster has removed or replaced, kept until an operator removes them
//
// What must hold:
// - The file `incarnation` is gone before the node first runs. So while it is there, its incarnation has never voted.
// - Parts of a node are never taken for an empty directory, and never deleted: an operator may be copying them in.
import fs from 'node:fs';
import { join } from 'node:path';
import { errorText, OperationalError } from '../../base/errors.ts';
import { isWitness } from '../../base/incarnation.ts';
import { isIncarnation } from '../../base/inquiry.ts';
import { replaceSynced, syncPath } from '../../platform/fsync.ts';
import { BOOT_FILE } from './boot-file.ts';
import { type DataDirInit, initDataDir, LOG, makeDirectory, makeIncarnation } from './data-dir.ts';
import { lockDirectory } from './directory-lock.ts';
import { IDENTITY_FILES, readIdentity, refuse } from './identity-file.ts';

const INCARNATION = 'incarnation';
export const RESTORING = 'restoring';
const CREATING = 'creating';
const RESTORE = 'restore';
export const REMOVED = 'removed-';
const REPLACED = 'replaced';
/** Files of a node besides its identity. The directory may hold others, such as the configuration. */
export const PARTS = [
  LOG,
  'applying',
  BOOT_FILE,
  'objects',
  'fetched',
  RESTORE,
  'shards.json',
  'profiles.json',
  'lines.json',
  'logins.json',
  REPLACED,
];

export const hasNode = (dir: string): boolean => IDENTITY_FILES.some((name) => fs.existsSync(join(dir, name)));

/** Runs a change of the directory, and gives the system's errors its name. */
export function changing<Result>(dir: string, change: () => Result): Result {
  try {
    return change();
  } catch (thrown) {
    if (thrown instanceof OperationalError) throw thrown;
    throw refuse(`${dir} cannot be written: ${errorText(thrown)}`, thrown);
  }
}

const remove = (path: string): void => fs.rmSync(path, { recursive: true, force: true });

export const appearedText = (name: string): string =>
  `${name} has appeared in its directory: restart this node once the copy is whole`;

/** Directory without a node, locked until `create` or `release`. */
export class EmptyDir {
  readonly incarnation: string;
  readonly #dir: string;
  /** Files that must not appear. restore/ is not among them if it was there at the start. */
  readonly #foreign: readonly string[];
  #unlock: () => void;

  constructor(dir: string, hasData: boolean) {
    this.#dir = dir;
    changing(dir, () => makeDirectory(dir));
    this.#unlock = lockDirectory(dir);
    const hasRestore = fs.existsSync(join(dir, RESTORE));
    this.#foreign = [...IDENTITY_FILES, ...PARTS.filter((name) => name !== RESTORE || !hasRestore)];
    this.#undoCreate();
    const part = this.appeared;
    if (part !== undefined)
      throw refuse(
        `${dir} has ${part} but no identity.json, so it is neither a node nor empty: restore identity.json from a copy, or empty the directory`,
      );
    this.incarnation = changing(dir, () => this.#storedIncarnation(hasData));
  }

  #undoCreate(): void {
    const dir = this.#dir;
    if (!fs.existsSync(join(dir, CREATING))) return;
    changing(dir, () => {
      for (const name of [LOG, CREATING]) {
        remove(join(dir, name));
        syncPath(dir);
      }
    });
  }

  #storedIncarnation(hasData: boolean): string {
    const file = join(this.#dir, INCARNATION);
    const stored = fs.existsSync(file) ? fs.readFileSync(file, 'latin1').trim() : undefined;
    if (isIncarnation(stored) && isWitness(stored) !== hasData) return stored;
    const incarnation = makeIncarnation(hasData);
    replaceSynced(file, `${file}.new`, `${incarnation}\n`);
    return incarnation;
  }

  /** Name of a node's file that somebody has put here. */
  get appeared(): string | undefined {
    return this.#foreign.find((name) => fs.existsSync(join(this.#dir, name)));
  }

  /** Path of the files of a removed member, if there are any. */
  get removed(): string | undefined {
    const name = fs.readdirSync(this.#dir).find((one) => one.startsWith(REMOVED));
    return name && join(this.#dir, name);
  }

  /** Unlocks the directory, which is to get no node. */
  release(): void {
    this.#unlock();
  }

  /** Makes the node. `finishDirectory` must follow before it runs. */
  create(init: Omit<DataDirInit, 'incarnation'>): void {
    const dir = this.#dir;
    if (this.appeared !== undefined) throw refuse(appearedText(this.appeared));
    changing(dir, () => {
      if (init.logBase === undefined) remove(join(dir, RESTORING));
      replaceSynced(join(dir, CREATING), join(dir, `${CREATING}.new`), '');
    });
    this.#unlock();
    try {
      changing(dir, () => initDataDir(dir, { ...init, incarnation: this.incarnation }));
    } catch (thrown) {
      // One of the two identity files makes the node.
      if (hasNode(dir)) return;
      this.#unlock = lockDirectory(dir);
      this.#undoCreate();
      throw thrown;
    }
  }
}

/** Ends the making of a node, also after a crash. */
export function finishDirectory(dir: string): void {
  if (!fs.existsSync(join(dir, INCARNATION))) return;
  changing(dir, () => {
    const has = (name: string): boolean => fs.existsSync(join(dir, name));
    if (has(CREATING) && has(RESTORING) && !has(RESTORE)) fs.renameSync(join(dir, RESTORING), join(dir, RESTORE));
    for (const name of [RESTORING, CREATING, INCARNATION]) {
      syncPath(dir);
      remove(join(dir, name));
    }
    syncPath(dir);
  });
}

export function markReplaced(dir: string, incarnation: string): void {
  changing(dir, () => replaceSynced(join(dir, REPLACED), join(dir, `${REPLACED}.new`), incarnation));
}

/** Returns true if the node is marked as replaced, and has not taken a new incarnation since. */
export function wasReplaced(dir: string): boolean {
  const file = join(dir, REPLACED);
  return fs.existsSync(file) && fs.readFileSync(file, 'latin1') === readIdentity(dir).incarnation;
}

export function locked<Result>(dir: string, change: () => Result): Result {
  const unlock = lockDirectory(dir);
  try {
    return changing(dir, change);
  } finally {
    unlock();
  }
}

/** Returns the path of a new folder for the files of a node that is set aside. */
export const removedFolder = (dir: string): string =>
  join(dir, `${REMOVED}${new Date().toISOString().replaceAll(':', '')}`);

/** Moves those of the files that exist, durably. */
export function moveAll(names: readonly string[], from: string, to: string): void {
  for (const name of names) if (fs.existsSync(join(from, name))) fs.renameSync(join(from, name), join(to, name));
  syncPath(to);
  syncPath(from);
}

/** Moves the files of a removed or replaced member away, and returns where. The identity goes last, so a crash leaves a node. */
export function setRemovedAside(dir: string): string {
  const target = removedFolder(dir);
  locked(dir, () => {
    makeDirectory(target);
    for (const names of [PARTS, IDENTITY_FILES]) moveAll(names, dir, target);
  });
  return target;
}
