// Object store in a directory, local or mounted by several nodes. Other programs may keep their files in it.
//
// An object is the file ROOT/KEY. A put writes ROOT/…/.put-HOST-PID-RANDOM beside it, syncs and renames that, and syncs
// all directories up to the root. So a file with a key's name is complete, whenever the machine stops.
//
// What must hold:
// - Names that begin with a dot are no keys (src/base/interfaces/object-store.ts), so unfinished puts are never listed,
//   and no key leads out of the root.
// - The root is created only before the store is used, and only if the caller wants that: an unmounted volume gets no
//   objects.
// - Processes may share a root. Unfinished puts of a living process stay.
// - Only `#remove` removes a file or a folder, and only by a name of our own (src/base/store-layout.ts).
// - A store that must leave room for others on its disk stops at that limit.
import { randomBytes } from 'node:crypto';
import type { BigIntStats } from 'node:fs';
import * as fs from 'node:fs/promises';
import { hostname } from 'node:os';
import { basename, dirname, join, relative, resolve } from 'node:path';
import type { Reserve } from '../../base/disk-reserve.ts';
import { OperationalError, errorText } from '../../base/errors.ts';
import type { OperationalCode } from '../../base/errors.ts';
import { KiB, MiB } from '../../base/limits.ts';
import { severalAtOnce } from '../../base/interfaces/object-store.ts';
import type {
  ByteRange,
  ByteSource,
  GetOptions,
  ListOptions,
  ListPage,
  ObjectBody,
  ObjectInfo,
  ObjectStore,
  PutOptions,
  PutResult,
} from '../../base/interfaces/object-store.ts';
import { keyToDelete, type NameKind, type OwnName, ownName, TEMPORARY_NAME } from '../../base/store-layout.ts';
import { createDirectoryAside, createFileAside } from '../../platform/create.ts';
import { FreeSpace } from '../../platform/free-space.ts';
import { SlicedFile, syncPathAside } from '../../platform/fsync.ts';
import { ContentCheck, DAMAGED_ADVICE, SOURCE_ADVICE, assertGet, assertKey } from './object-check.ts';

const READ_BYTES = 256 * KiB;
/** Bytes of a put between two syncs. Each sync makes those of a log on the same disk wait, so there are few. */
export const SYNC_BYTES = 4 * MiB;
/** Most objects on a page. Each page reads its directories again, so pages are large. */
const PAGE_OBJECTS_MAX = 20_000;
/** Age at which another machine's unfinished puts are removed. */
const FOREIGN_LEFTOVER_MS = 24 * 3600 * 1000;
/** Most attempts to create a put's directories, since other processes remove empty ones. */
const MAKE_ATTEMPTS_MAX = 10;

const HOST = hostname();

export interface DirectoryStoreOptions {
  /** Space to leave free for a log on the same disk. */
  readonly leave?: Reserve;
  /** True if a missing root is an outage: it is not created, and requests fail until it is back. */
  readonly mustExist?: boolean;
  /** True for an operator's command: it needs no right to write, and what root puts belongs to the nodes' user. */
  readonly isGuest?: boolean;
  /** Called before each phase of a put in tests, and may throw. */
  readonly before?: (phase: PutPhase, key: string) => void;
}
export type PutPhase = 'write' | 'sync' | 'rename' | 'sync-directory';

/** Creates the root of a store, if that is missing. `root` is absolute. */
export async function createRoot(root: string): Promise<void> {
  const made = await createDirectoryAside(root, { recursive: true });
  if (made !== undefined) await syncUpwards(root, dirname(made));
}

/** Opens the store: creates a missing root, and removes leftovers of dead processes on this machine. */
export async function openDirectoryStore(path: string, options: DirectoryStoreOptions = {}): Promise<DirectoryStore> {
  const root = resolve(path);
  const store = new DirectoryStore(root, options);
  if (options.mustExist === true && !(await isThere(root))) return store;
  try {
    if (options.mustExist !== true) await createRoot(root);
    await fs.access(root, fs.constants.R_OK | fs.constants.X_OK | (options.isGuest === true ? 0 : fs.constants.W_OK));
    if (!(await fs.stat(root)).isDirectory()) throw Object.assign(new Error('not a directory'), { code: 'ENOTDIR' });
  } catch (thrown) {
    throw storeError(thrown, `object store ${root} cannot be opened`);
  }
  if (options.isGuest !== true) await store.removeLeftovers(FOREIGN_LEFTOVER_MS);
  return store;
}

export class DirectoryStore implements ObjectStore {
  readonly location: string;
  readonly #root: string;
  readonly #before: (phase: PutPhase, key: string) => void;
  readonly #leave: DirectoryStoreOptions['leave'];
  readonly #isGuest: boolean;

  constructor(root: string, { before = () => {}, leave, isGuest = false }: DirectoryStoreOptions = {}) {
    this.#root = root;
    this.location = root;
    this.#before = before;
    this.#leave = leave;
    this.#isGuest = isGuest;
  }

  async put(key: string, source: ByteSource, options: PutOptions = {}): Promise<PutResult> {
    assertKey(key);
    const path = join(this.#root, key);
    const what = `writing ${path}`;
    const temporary = join(dirname(path), `.put-${HOST}-${process.pid}-${randomBytes(8).toString('hex')}`);
    const file = await this.#create(temporary).catch((thrown: unknown) => {
      throw storeError(thrown, what);
    });
    try {
      const check = new ContentCheck(options, options.wantsHash);
      const sliced = new SlicedFile(file, 0, SYNC_BYTES);
      const space = this.#leave && new FreeSpace(this.#root, this.#leave);
      // Translate only errors of the file, not of the source.
      for await (const chunk of source) {
        check.update(chunk);
        await translated(what, async () => {
          const shortage = space?.take(chunk.length);
          if (shortage !== undefined)
            throw new OperationalError(
              'OBJECT_STORE_FULL',
              `${what}: the disk ${shortage} on the same disk; free some space, or set object-store to another disk ` +
                'or a bucket',
            );
          this.#before('write', key);
          await sliced.append(chunk);
        });
      }
      const sha256 = check.finish(`the data for ${path}`, SOURCE_ADVICE);
      const etag = await translated(what, async () => {
        if (this.#isGuest && process.geteuid?.() === 0) {
          const { uid, gid } = await fs.stat(dirname(path));
          if (uid !== 0) await file.chown(uid, gid);
        }
        this.#before('sync', key);
        await file.sync();
        const stats = await file.stat({ bigint: true });
        await file.close();
        this.#before('rename', key);
        await fs.rename(temporary, path);
        this.#before('sync-directory', key);
        await syncUpwards(dirname(path), this.#root);
        return etagOf(stats);
      });
      return { bytes: check.bytes, sha256, etag };
    } catch (thrown) {
      await file.close().catch(() => {});
      const own = ownName('temporary', relative(this.#root, temporary));
      if (own !== undefined) await this.#remove(own).catch(() => {});
      throw thrown;
    }
  }

  /** Creates a file and its directories below the root, which must exist. */
  async #create(temporary: string): Promise<fs.FileHandle> {
    for (let attempt = 1; ; attempt++) {
      try {
        await this.#refuseLinks(dirname(temporary));
        await this.#makeDirectories(dirname(temporary));
        return await createFileAside(temporary, 'wx');
      } catch (thrown) {
        if (codeOf(thrown) !== 'ENOENT' || attempt === MAKE_ATTEMPTS_MAX || !(await isThere(this.#root))) throw thrown;
      }
    }
  }

  /** Throws if the path has a symbolic link: objects behind it would not be listed. */
  async #refuseLinks(path: string): Promise<void> {
    if (path === this.#root) return;
    await this.#refuseLinks(dirname(path));
    const stats = await fs.lstat(path).catch(() => undefined);
    if (stats?.isSymbolicLink() === true)
      throw new OperationalError(
        'OBJECT_STORE_REFUSED',
        `${path} is a symbolic link; make it a directory, or mount its target there`,
      );
  }

  async #makeDirectories(path: string): Promise<void> {
    if (path === this.#root) return;
    try {
      await createDirectoryAside(path);
    } catch (thrown) {
      if (codeOf(thrown) === 'EEXIST') return;
      if (codeOf(thrown) !== 'ENOENT') throw thrown;
      await this.#makeDirectories(dirname(path));
      await createDirectoryAside(path).catch((again: unknown) => {
        if (codeOf(again) !== 'EEXIST') throw again;
      });
    }
  }

  async get(key: string, options: GetOptions = {}): Promise<ObjectBody> {
    assertGet(key, options);
    const path = join(this.#root, key);
    return translated(`reading ${path}`, async () => {
      const file = await fs.open(path, 'r').catch(async (thrown: unknown) => {
        // Objects on an unmounted volume are not missing.
        await translated(`checking ${this.#root}`, () => fs.access(this.#root));
        throw thrown;
      });
      try {
        const stats = await file.stat({ bigint: true });
        if (!stats.isFile()) throw notFound(path);
        const info = infoOf(key, stats);
        const chunks = readFile(file, path, info.bytes, options);
        return { info, [Symbol.asyncIterator]: () => chunks };
      } catch (thrown) {
        await file.close();
        throw thrown;
      }
    });
  }

  async head(key: string): Promise<ObjectInfo | undefined> {
    assertKey(key);
    const path = join(this.#root, key);
    try {
      const stats = await fs.stat(path, { bigint: true });
      return stats.isFile() ? infoOf(key, stats) : undefined;
    } catch (thrown) {
      if (isMissing(thrown) && (await isThere(this.#root))) return undefined;
      throw storeError(thrown, `checking ${path}`);
    }
  }

  async list(prefix: string, options: ListOptions = {}): Promise<ListPage> {
    const limit = Math.min(options.limit ?? PAGE_OBJECTS_MAX, PAGE_OBJECTS_MAX);
    return translated(`listing ${join(this.#root, prefix)}`, async () => {
      await fs.access(this.#root);
      const keys: string[] = [];
      let next: string | undefined;
      for await (const key of this.#keys('', prefix, options.after ?? '')) {
        if (keys.push(key) < limit) continue;
        // Don't look whether another key exists: that may take reading the folder of a log, with a week's segments.
        next = key;
        break;
      }
      const found = await severalAtOnce(keys, async (key) => {
        const stats = await fs.stat(join(this.#root, key), { bigint: true }).catch(ignoreMissing);
        return stats?.isFile() === true ? infoOf(key, stats) : undefined;
      });
      return { objects: found.filter((object) => object !== undefined), next };
    });
  }

  /** Yields keys in ascending order; skips directories without matching ones. */
  async *#keys(folder: string, prefix: string, after: string): AsyncGenerator<string> {
    const entries = await fs.readdir(join(this.#root, folder), { withFileTypes: true }).catch(ignoreMissing);
    const names: string[] = [];
    for (const entry of entries ?? []) {
      // With a slash after each directory's name, names sort like whole keys.
      const name = folder + entry.name + (entry.isDirectory() ? '/' : '');
      const matches = (name > after || (entry.isDirectory() && after.startsWith(name))) && !entry.name.startsWith('.');
      if (matches && (name.startsWith(prefix) || (entry.isDirectory() && prefix.startsWith(name)))) names.push(name);
    }
    for (const name of names.sort()) {
      if (name.endsWith('/')) yield* this.#keys(name, prefix, after);
      else yield name;
    }
  }

  async delete(key: string): Promise<void> {
    const own = keyToDelete(key);
    await translated(`deleting ${join(this.#root, key)}`, async () => {
      if (await this.#remove(own)) await this.#prune(dirname(own));
      else await fs.access(this.#root);
    });
  }

  /** Removes a file or an empty folder. Returns false if there is none. */
  async #remove(name: OwnName<NameKind>): Promise<boolean> {
    const path = join(this.#root, name);
    try {
      await (name.endsWith('/') ? fs.rmdir(path) : fs.unlink(path));
      return true;
    } catch (thrown) {
      return ignoreMissing(thrown) ?? false;
    }
  }

  /** Removes our empty folders from this one upwards, and syncs the first one that remains. */
  async #prune(folder: string): Promise<void> {
    const own = ownName('folder', `${folder}/`);
    if (own !== undefined && (await this.#remove(own).catch(() => false))) return this.#prune(dirname(folder));
    // A missing one was removed by another delete, which syncs those above.
    await syncPathAside(join(this.#root, folder)).catch(ignoreMissing);
  }

  async removeLeftovers(olderThanMs: number): Promise<number> {
    let removed = 0;
    await translated(`cleaning up ${this.#root}`, async () => {
      for await (const name of this.#temporaries('')) {
        if (!(await isLeftover(join(this.#root, name), olderThanMs))) continue;
        await this.#remove(name);
        await this.#prune(dirname(name));
        removed++;
      }
    });
    return removed;
  }

  /** Yields the unfinished puts in a folder, and in our folders below it. */
  async *#temporaries(folder: string): AsyncGenerator<OwnName<'temporary'>> {
    for (const entry of await fs.readdir(join(this.#root, folder), { withFileTypes: true }).catch(() => [])) {
      const below = entry.isDirectory() ? ownName('folder', `${folder}${entry.name}/`) : undefined;
      const file = entry.isFile() ? ownName('temporary', folder + entry.name) : undefined;
      if (below !== undefined) yield* this.#temporaries(below);
      if (file !== undefined) yield file;
    }
  }

  close(): void {}
}

/** Returns true if the put's process is dead: on this machine by its id, on others by the file's age. */
async function isLeftover(path: string, olderThanMs: number): Promise<boolean> {
  const [, host, pidText] = TEMPORARY_NAME.exec(basename(path)) ?? [];
  const stats = await fs.stat(path).catch(() => undefined);
  if (stats === undefined) return false;
  const nowMs = Date.now();
  if (host !== HOST) return nowMs - stats.mtimeMs > olderThanMs;
  const pid = Number(pidText);
  if (pid === process.pid) return stats.mtimeMs < nowMs - process.uptime() * 1000;
  try {
    process.kill(pid, 0);
    return false;
  } catch (thrown) {
    return codeOf(thrown) === 'ESRCH';
  }
}

async function* readFile(
  file: fs.FileHandle,
  path: string,
  fileBytes: number,
  options: GetOptions,
): AsyncGenerator<Uint8Array> {
  const range: ByteRange = options.range ?? { from: 0, to: fileBytes };
  const to = Math.min(range.to, fileBytes);
  const check = new ContentCheck(options, false);
  try {
    for (let at = range.from; at < to;) {
      const chunk = new Uint8Array(Math.min(READ_BYTES, to - at));
      const { bytesRead } = await translated(`reading ${path}`, () => file.read(chunk, 0, chunk.length, at));
      if (bytesRead === 0)
        throw new OperationalError(
          'OBJECT_DAMAGED',
          `${path} was truncated at ${at} of ${fileBytes} bytes while it was read; ${DAMAGED_ADVICE}`,
        );
      const filled = chunk.subarray(0, bytesRead);
      check.update(filled);
      at += bytesRead;
      yield filled;
    }
    check.finish(path, DAMAGED_ADVICE);
  } finally {
    await file.close();
  }
}

/** Syncs the directories from `path` up to `top`: another process may have created one without syncing it yet. */
async function syncUpwards(path: string, top: string): Promise<void> {
  for (let at = path; ; at = dirname(at)) {
    await syncPathAside(at);
    if (at === top || at === dirname(at)) return;
  }
}

function infoOf(key: string, stats: BigIntStats): ObjectInfo {
  const bytes = Number(stats.size);
  return { key, bytes, storedBytes: bytes, modifiedMs: Number(stats.mtimeMs), etag: etagOf(stats) };
}

const etagOf = (stats: BigIntStats): string =>
  `${stats.ino.toString(16)}-${stats.mtimeNs.toString(16)}-${stats.size.toString(16)}`;
const codeOf = (thrown: unknown): string => String((thrown as NodeJS.ErrnoException | undefined)?.code ?? '');
/** Returns true if the path is missing. ENOTDIR: a part of it is an object. */
const isMissing = (thrown: unknown): boolean => codeOf(thrown) === 'ENOENT' || codeOf(thrown) === 'ENOTDIR';
const isThere = (path: string): Promise<boolean> =>
  fs.access(path).then(
    () => true,
    () => false,
  );

/** Rethrows all errors but a missing path: another process may delete an object or prune its folder at any time. */
function ignoreMissing(thrown: unknown): undefined {
  if (!isMissing(thrown)) throw thrown;
}

function notFound(path: string): OperationalError {
  return new OperationalError(
    'OBJECT_NOT_FOUND',
    `${path} does not exist; check the directory of the object store, and whether the object was deleted`,
  );
}

async function translated<T>(what: string, f: () => Promise<T>): Promise<T> {
  try {
    return await f();
  } catch (thrown) {
    throw storeError(thrown, what);
  }
}

const KINDS: Readonly<Record<string, readonly [OperationalCode, string]>> = {
  ENOSPC: ['OBJECT_STORE_FULL', 'free space on that file system, or keep fewer snapshots'],
  EDQUOT: ['OBJECT_STORE_FULL', 'raise the quota, or keep fewer snapshots'],
  EACCES: ['OBJECT_STORE_REFUSED', 'give this user read and write access to the directory'],
  EPERM: ['OBJECT_STORE_REFUSED', 'give this user read and write access to the directory'],
  EROFS: ['OBJECT_STORE_REFUSED', 'the file system is mounted read-only; mount it for writing'],
  ENOTDIR: ['OBJECT_STORE_REFUSED', 'a part of the path is a file; choose another directory'],
  EEXIST: ['OBJECT_STORE_REFUSED', 'a part of the path is a file; choose another directory'],
  EISDIR: ['OBJECT_STORE_REFUSED', "a directory has the object's name; choose another directory"],
  ENOTEMPTY: ['OBJECT_STORE_REFUSED', "a directory has the object's name; choose another directory"],
};

function storeError(thrown: unknown, what: string): unknown {
  if (thrown instanceof OperationalError) return thrown;
  const code = codeOf(thrown);
  if (code === '') return thrown; // no error of the file system: a bug
  if (code === 'ENOENT' && what.startsWith('reading')) return notFound(what.slice('reading '.length));
  const [kind, advice] =
    KINDS[code] ??
    (['OBJECT_STORE_UNREACHABLE', 'check that the disk is healthy and the directory is mounted'] as const);
  return new OperationalError(kind, `${what}: ${errorText(thrown)}; ${advice}`, { cause: thrown });
}
