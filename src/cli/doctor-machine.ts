// Collects facts about this machine for `holdfast doctor`: the data directory, its disk, and a process's limits. Most
// come from Linux; unknown ones are undefined. Changes nothing: the file that tests the disk is unlinked first.
import { execFileSync, spawn } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { freeBytesOf } from '../base/disk-reserve.ts';
import { errorText } from '../base/errors.ts';
import { KiB } from '../base/limits.ts';
import { DAMAGED } from '../log/disk/data-dir.ts';
import { DATA_FILE_HEADER_BYTES, dataFileKeyId } from '../log/disk/data-files.ts';
import { REMOVED } from '../log/disk/empty-dir.ts';
import { type DataDirIdentity, identityPath, readIdentity } from '../log/disk/identity-file.ts';
import { isKeyError, type LogKeys } from '../log/disk/log-keys.ts';
import { openSegment, segmentPlaces } from '../log/disk/wal-segment.ts';
import { filesBelow, unlessGone } from '../platform/changing-files.ts';
import { groupLimits } from '../platform/control-group.ts';
import { createFileAside, creationMode } from '../platform/create.ts';
import { helperEnvironment } from '../platform/helper-environment.ts';
import { machineBytes } from '../platform/machine-bytes.ts';
import { openFilesMax } from '../platform/open-files.ts';
import { ENCRYPTED_HEADER_BYTES, objectKeyId } from '../snapshots/stores/encrypted-store.ts';

export interface DirectoryFacts {
  readonly dir: string;
  /** Nearest existing directory. */
  readonly place: string;
  readonly isWritable: boolean;
  /** Identity, or what is wrong with it; undefined: none. */
  readonly identity: DataDirIdentity | string | undefined;
  readonly hasLog: boolean;
  /** True if holdfast restore has left its files there. */
  readonly hasRestore: boolean;
  /** User that runs the node, as far as the owners of the directory and its files tell. */
  readonly user: number;
  /** Files of the node that this user may not read and write. */
  readonly foreign: readonly string[];
  /** The node's user, if that is not the user who runs this. */
  readonly otherUser: number | undefined;
  /** Logs set aside as damaged. */
  readonly setAside: readonly string[];
  /** Folders with the files of a member that was removed or replaced. */
  readonly removed: readonly string[];
  readonly logBytes: number;
  readonly fileSystem: number;
  /** Infinity if the file system tells no size. */
  readonly freeBytes: number;
  readonly totalBytes: number;
  /** Process that runs the node. */
  readonly holder: number | undefined;
}

/** Milliseconds in ascending order, or the reason why none were measured. */
export type SyncTimes = readonly number[] | string;

export interface SystemFacts {
  readonly nodeVersion: string;
  readonly openFiles: number;
  readonly memoryBytes: number;
  /** Limit of the control group; 0: none below the machine's memory. */
  readonly groupBytes: number;
  readonly cpus: number;
  /** `always`, `madvise` or `never`. */
  readonly hugePages: string | undefined;
  /** Value of vm.overcommit_memory. */
  readonly overcommit: number | undefined;
  readonly swappedBytes: number | undefined;
  /** Kernel's own answer; undefined: unknown. */
  readonly isClockSynchronised: boolean | undefined;
}

/** Files of a node. A mounted disk has others, such as lost+found. */
const NODE_FILES: ReadonlySet<string> = new Set(['identity.json', 'identity.copy.json', 'log', 'objects', 'restore']);
const ROOT = 0;
const GROUP_READS_AND_WRITES = 0o060;
const SYNCS = 15;
const SYNC_BUDGET_MS = 1500;
const SYNC_BYTES = 4 * KiB;
/** Number of adjtimex(2), which only reads if asked to change nothing. */
const ADJTIMEX: Readonly<Record<string, number>> = { x64: 159, arm64: 171 };
const STATUS_AT = 40;
const STA_UNSYNC = 0x40;

function textOf(file: string): string | undefined {
  try {
    return fs.readFileSync(file, 'utf8').trim();
  } catch {
    return undefined;
  }
}

export function directoryFacts(given: string): DirectoryFacts {
  const dir = path.resolve(given);
  let place = dir;
  while (!fs.existsSync(place)) place = path.dirname(place);
  const disk = fs.statfsSync(place);
  const names = place === dir ? namesIn(dir) : [];
  const own = process.getuid?.() ?? ROOT;
  const files = names.filter((name) => NODE_FILES.has(name)).flatMap((name) => nodeFileOf(dir, name) ?? []);
  return {
    dir,
    place,
    isWritable: isWritable(place),
    identity: identityIn(dir),
    hasLog: names.includes('log'),
    hasRestore: names.includes('restore'),
    ...ownershipOf(own, place === dir ? fs.statSync(dir).uid : own, files),
    setAside: names.filter((name) => name.startsWith(DAMAGED)),
    removed: names.filter((name) => name.startsWith(REMOVED)),
    logBytes: namesIn(path.join(dir, 'log')).reduce(
      (sum, name) => sum + (fs.statSync(path.join(dir, 'log', name), { throwIfNoEntry: false })?.size ?? 0),
      0,
    ),
    fileSystem: disk.type,
    freeBytes: freeBytesOf(disk),
    totalBytes: disk.blocks * disk.bsize,
    holder: holderOf(dir),
  };
}

export interface NodeFile {
  readonly name: string;
  readonly uid: number;
  readonly mode: number;
  /** The user who runs this may read and write it. */
  readonly isUsable: boolean;
}

/**
 * Finds the node's user, and the files that it cannot use. A directory of root says nothing about that user: a volume
 * often belongs to root, and lets the node in by its group.
 */
export function ownershipOf(
  own: number,
  directoryOwner: number,
  files: readonly NodeFile[],
): Pick<DirectoryFacts, 'user' | 'foreign' | 'otherUser'> {
  const owners = files.map(({ uid }) => uid);
  const likeliestFirst =
    own === ROOT ? [directoryOwner, ...owners] : owners.includes(own) ? [own] : [directoryOwner, own];
  const user = likeliestFirst.find((uid) => uid !== ROOT) ?? ROOT;
  const mayUse = ({ uid, mode, isUsable }: NodeFile): boolean =>
    user === own ? isUsable : uid === user || (mode & GROUP_READS_AND_WRITES) === GROUP_READS_AND_WRITES;
  const foreign = files.filter((file) => !mayUse(file)).map(({ name }) => name);
  return { user, foreign, otherUser: user === own ? undefined : user };
}

/** Returns undefined for a file that has just gone. */
function nodeFileOf(dir: string, name: string): NodeFile | undefined {
  const file = path.join(dir, name);
  const stat = fs.lstatSync(file, { throwIfNoEntry: false });
  return (
    stat && { name, uid: stat.uid, mode: stat.mode, isUsable: mayAccess(file, fs.constants.R_OK | fs.constants.W_OK) }
  );
}

export interface KeyFacts {
  /** Key of each log segment, those of logs set aside first; undefined: not encrypted. */
  readonly ids: readonly (string | undefined)[];
  /** Keys of snapshots and archive in the directory. */
  readonly fileIds: readonly string[];
  /** Key for new segments. */
  readonly currentId: string | undefined;
  /** Reason why the available keys don't suffice. */
  readonly error: string | undefined;
}

export function keyFacts(dir: string, keys: LogKeys): KeyFacts {
  const ids: (string | undefined)[] = [];
  let error: string | undefined;
  const attempt = <T>(work: () => T): T | undefined => {
    try {
      return work();
    } catch (thrown) {
      // Other faults are for the node to report, and a segment may just have been removed.
      if (isKeyError(thrown)) error ??= errorText(thrown);
      return undefined;
    }
  };
  const currentId = attempt(() => keys.currentId);
  const logs = [
    ...namesIn(dir)
      .filter((name) => name.startsWith(DAMAGED))
      .map((name) => path.join(dir, name, 'log')),
    path.join(dir, 'log'),
  ];
  for (const log of logs.filter((one) => fs.existsSync(one))) {
    for (const place of segmentPlaces(log)) {
      const segment = attempt(() => openSegment(log, place, 'anybody', keys));
      if (segment === undefined) continue;
      fs.closeSync(segment.fd);
      ids.push(segment.form.keyId);
    }
  }
  const fileIds = [...new Set(['objects', 'fetched'].flatMap((name) => keyIdsBelow(path.join(dir, name))))];
  const missing = fileIds.find((id) => attempt(() => keys.has(id)) !== true);
  if (missing !== undefined)
    error ??=
      `snapshots in ${dir} are encrypted with key ${JSON.stringify(missing)}, which is missing; set ` +
      'object-store-key-file to the file that has it';
  return { ids, fileIds, currentId, error };
}

function keyIdsBelow(dir: string): string[] {
  if (!fs.existsSync(dir)) return [];
  const header = Buffer.alloc(Math.max(ENCRYPTED_HEADER_BYTES, DATA_FILE_HEADER_BYTES));
  return filesBelow(dir).flatMap((file) => {
    const fd = unlessGone(() => fs.openSync(file, 'r'));
    if (fd === undefined) return [];
    const start = header.subarray(0, fs.readSync(fd, header, 0, header.length, 0));
    fs.closeSync(fd);
    return objectKeyId(start) ?? dataFileKeyId(start.subarray(0, DATA_FILE_HEADER_BYTES)) ?? [];
  });
}

/** Returns none if the directory is unreadable, which `isWritable` and `identity` report. */
function namesIn(dir: string): string[] {
  try {
    return fs.readdirSync(dir);
  } catch {
    return [];
  }
}

function mayAccess(file: string, mode: number): boolean {
  try {
    fs.accessSync(file, mode);
    return true;
  } catch {
    return false;
  }
}

export const isWritable = (place: string): boolean =>
  mayAccess(place, fs.constants.R_OK | fs.constants.W_OK | fs.constants.X_OK) && fs.statSync(place).isDirectory();

function identityIn(dir: string): DirectoryFacts['identity'] {
  try {
    return readIdentity(dir);
  } catch (thrown) {
    return fs.existsSync(identityPath(dir)) ? errorText(thrown) : undefined;
  }
}

/** Checks that the process named in LOCK has the directory open: its number may be reused. */
function holderOf(dir: string): number | undefined {
  const pid = Number(textOf(path.join(dir, 'LOCK')) ?? NaN);
  if (!Number.isSafeInteger(pid) || pid <= 0) return undefined;
  const real = fs.realpathSync(dir);
  const isOpen = namesIn(`/proc/${pid}/fd`).some((fd) => {
    try {
      return fs.readlinkSync(`/proc/${pid}/fd/${fd}`) === real;
    } catch {
      return false;
    }
  });
  return isOpen ? pid : undefined;
}

export const HUNG_SECONDS = 10;
const SYNC_ONCE = `
  const name = path.join(process.argv[1], '.doctor-' + process.pid);
  const fd = fs.openSync(name, 'wx', ${creationMode()});
  fs.unlinkSync(name);
  fs.writeSync(fd, 'x');
  fs.fsyncSync(fd);`;

/**
 * Returns whether one synced write takes over HUNG_SECONDS. Another process makes it, and is left behind: a process with
 * a thread inside a frozen file system cannot exit.
 */
export function hangs(place: string): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => resolve(true), 1000 * HUNG_SECONDS);
    spawn(process.execPath, ['-e', SYNC_ONCE, '--', place], { stdio: 'ignore', env: helperEnvironment() })
      .on('error', reject)
      .on('exit', () => resolve(false))
      .on('close', () => clearTimeout(timer));
  });
}

/** Measures small writes into existing space, like the log's. */
export async function syncTimes(place: string): Promise<SyncTimes> {
  const name = path.join(place, `.doctor-${process.pid}`);
  let file: fs.promises.FileHandle | undefined;
  try {
    file = await createFileAside(name, 'wx+');
    await fs.promises.unlink(name);
    await file.write(Buffer.alloc(SYNCS * SYNC_BYTES));
    await file.sync();
    const times: number[] = [];
    const startedMs = performance.now();
    for (let i = 0; i < SYNCS && performance.now() - startedMs < SYNC_BUDGET_MS; i++) {
      const beforeMs = performance.now();
      await file.write(Buffer.alloc(SYNC_BYTES, i + 1), 0, SYNC_BYTES, i * SYNC_BYTES);
      await file.datasync();
      times.push(performance.now() - beforeMs);
    }
    return times.sort((a, b) => a - b);
  } catch (thrown) {
    return errorText(thrown);
  } finally {
    await file?.close();
  }
}

/** `pid`: the running node's, whose limits are then returned instead of this process's. */
export function systemFacts(pid: number | undefined): SystemFacts {
  const { memoryBytes, cpus } = groupLimits(pid ?? 'self');
  const overcommit = textOf('/proc/sys/vm/overcommit_memory');
  const swapped = pid === undefined ? undefined : /^VmSwap:\s+(\d+) kB/m.exec(textOf(`/proc/${pid}/status`) ?? '')?.[1];
  return {
    nodeVersion: process.versions.node,
    openFiles: openFilesMax(),
    memoryBytes: Math.min(memoryBytes, pid === undefined ? machineBytes() : os.totalmem()),
    groupBytes: memoryBytes < os.totalmem() ? memoryBytes : 0,
    cpus: Math.min(cpus, os.availableParallelism()),
    hugePages: /\[(\w+)\]/.exec(textOf('/sys/kernel/mm/transparent_hugepage/enabled') ?? '')?.[1],
    overcommit: overcommit === undefined ? undefined : Number(overcommit),
    swappedBytes: swapped === undefined ? undefined : Number(swapped) * KiB,
    isClockSynchronised: isClockSynchronised(),
  };
}

/**
 * Asks through Perl, since Node has no such call. The lock on the data directory may need Perl too (directory-lock.ts).
 */
function isClockSynchronised(): boolean | undefined {
  const call = process.platform === 'linux' ? ADJTIMEX[process.arch] : undefined;
  if (call === undefined) return undefined;
  const script = `my $t = "\\0" x 256; exit 1 if syscall(${call}, $t) < 0; print unpack("x${STATUS_AT} i", $t)`;
  try {
    const status = execFileSync('perl', ['-e', script], {
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'ignore'],
      timeout: 2000,
      env: helperEnvironment(),
    });
    return (Number(status) & STA_UNSYNC) === 0;
  } catch {
    // Perl is missing, or a container forbids it.
    return undefined;
  }
}
