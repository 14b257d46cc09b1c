// Creates every file and directory that Holdfast makes; test/tidy/creation.test.ts refuses any other way. Other accounts
// get no access, whatever the umask. A file or directory that exists already keeps its mode.
import fs from 'node:fs';

/**
 * Access to a new file. `owner`, the default, is for data and secrets: a group such as `users` or `staff` may hold every
 * account. The others are for logs and results of queries, which further programs read.
 */
export type Access = keyof typeof FILE_MODES;

const FILE_MODES = { owner: 0o600, 'group-reads': 0o640, group: 0o660 };
const DIRECTORY_MODE = 0o700;

/** Permission bits of accounts that are neither the owner nor in the group. */
export const OTHERS = 0o007;

/** Returns the mode to create a file with. The kernel takes the umask off it. */
export const creationMode = (access: Access = 'owner'): number => FILE_MODES[access];

/** Opens a file with flags that may create it, and returns its descriptor. */
export const createFile = (path: string, flags: fs.OpenMode, access?: Access): number =>
  fs.openSync(path, flags, creationMode(access));

/** Does what createFile does, on the thread pool. */
export const createFileAside = (path: string, flags: fs.OpenMode): Promise<fs.promises.FileHandle> =>
  fs.promises.open(path, flags, creationMode());

export interface WriteOptions extends Pick<fs.ObjectEncodingOptions, 'encoding'> {
  readonly flag?: 'w' | 'wx' | 'a';
  /** Syncs the file's bytes, but not its name in the directory. */
  readonly flush?: boolean;
  readonly access?: Access;
}

export function writeFile(path: string, data: string | Uint8Array, { access, ...options }: WriteOptions = {}): void {
  fs.writeFileSync(path, data, { ...options, mode: creationMode(access) });
}

/** Does what writeFile does, on the thread pool. */
export const writeFileAside = (
  path: string,
  data: string | Uint8Array,
  { access, ...options }: WriteOptions = {},
): Promise<void> => fs.promises.writeFile(path, data, { ...options, mode: creationMode(access) });

/** Copies a file that this module has created, whose mode the copy takes. Shares its blocks where that is possible. */
export const copyOwnFile = (from: string, to: string): void => fs.copyFileSync(from, to, fs.constants.COPYFILE_FICLONE);

/** With `recursive`, accepts an existing directory, creates missing parents too, and returns the topmost new one. */
export const createDirectory = (path: string, { recursive = false } = {}): string | undefined =>
  fs.mkdirSync(path, { recursive, mode: DIRECTORY_MODE });

/** Does what createDirectory does, on the thread pool. */
export const createDirectoryAside = (path: string, { recursive = false } = {}): Promise<string | undefined> =>
  fs.promises.mkdir(path, { recursive, mode: DIRECTORY_MODE });

/** Creates a directory that only its owner can enter, named `prefix` and six random characters. */
export const createTemporaryDirectory = (prefix: string): string => fs.mkdtempSync(prefix);
