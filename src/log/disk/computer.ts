// Facts outside the data directory that tell whether the file `applying` still has all its unsynced writes
// (apply-marks.ts). A page cache can be lost without a reboot: a file system is shut down and mounted again, or a page
// fails to be written and is dropped. A directory can also be exchanged for an older copy.
//
// No file in the directory can tell that. Take a node whose files are all on disk, with a pop that is not yet
// committed. If it is killed now, the pop must go back. If it first answers the pop and then loses its page cache, the
// pop must not, and the disk holds the same bytes. So the evidence is kept where nothing is ever written back:
// - The memo is a copy of the furthest mark in shared memory. It is either current or gone.
// - The mount names the file and the mounting of its file system. It stands in where the memo is gone, as in a
//   container that was started again with a /dev/shm of its own.
//
// Layout of /dev/shm/holdfast-UID: SLOTS slots of 64 bytes, most of them holes. All nodes of a user share the file, so
// that it stays below 2 MiB however many directories come and go. A directory uses slot `key` modulo SLOTS, and may
// find that another has taken it. A slot begins with a memo of four little-endian float64:
//  0    key: the first 48 bits of the SHA-256 of the directory's incarnation
//  1    token: the one in `applying`
//  2–3  furthest: index and record
// Valid: the slot has the reader's key. Every write replaces a whole memo.
import { createHash, randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { basename } from 'node:path';
import { createFile } from '../../platform/create.ts';

const BOOT_ID = '/proc/sys/kernel/random/boot_id';
const SHARED_MEMORY = '/dev/shm';
const TMPFS_MAGIC = 0x0102_1994;
const SLOTS = 32_768;
const SLOT_BYTES = 64;
export const MEMO_BYTES = 32;
/** File systems that get a new folder in /sys/fs whenever they are mounted anew, but not for a bind mount. */
const LISTED_FILE_SYSTEMS = ['ext4', 'xfs'];

/** Facts about the computer, as one start of a node finds them. */
export interface Computer {
  /** The kernel's boot id; zeros if it has none. */
  readonly boot: Uint8Array;
  /** Text that changes when the file is copied or its file system is mounted anew; undefined if none is known. */
  readonly mount: string | undefined;
  readonly key: number;
  /** Content of the directory's slot; empty if there is no shared memory. */
  readonly memo: Uint8Array;
  /** Random number below 2^48. */
  readonly newToken: number;
  readonly writeMemo: (memo: Uint8Array) => void;
}

/** Place of a directory's memo; can be posted to another thread. */
export interface MemoSlot {
  readonly fd: number;
  readonly at: number;
}

export const hash48 = (text: string): number => createHash('sha256').update(text).digest().readUIntLE(0, 6);

export function memoWriter(slot: MemoSlot | undefined): (memo: Uint8Array) => void {
  return slot === undefined ? () => undefined : (memo) => void fs.writeSync(slot.fd, memo, 0, MEMO_BYTES, slot.at);
}

function bootId(): Uint8Array {
  try {
    return Buffer.from(fs.readFileSync(BOOT_ID, 'latin1').replaceAll('-', '').slice(0, 32), 'hex');
  } catch {
    // Systems other than Linux have no boot id: every start then counts as one after a reboot.
    return new Uint8Array(16);
  }
}

/** Names an open file and its mounting. The kernel gives each new folder in /sys an inode number that none has had. */
function mountOf(fd: number): string | undefined {
  const { dev, ino, birthtimeNs } = fs.fstatSync(fd, { bigint: true });
  const major = (dev >> 8n) & 0xfffn;
  const minor = (dev & 0xffn) | ((dev >> 12n) & 0xfff00n);
  try {
    const device = basename(fs.readlinkSync(`/sys/dev/block/${major}:${minor}`));
    const folder = LISTED_FILE_SYSTEMS.map((type) => `/sys/fs/${type}/${device}`).find((one) => fs.existsSync(one));
    return folder && `${fs.statSync(folder, { bigint: true }).ino} ${ino} ${birthtimeNs}`;
  } catch {
    // The file is on no block device, or this process may not read /sys.
    return undefined;
  }
}

/** Returns undefined if `folder` is not memory, has no room, or has a file of that name that others could write. */
function openSlot(folder: string, key: number): MemoSlot | undefined {
  const uid = process.geteuid?.();
  const { O_RDWR, O_CREAT, O_NOFOLLOW } = fs.constants;
  let fd: number | undefined;
  try {
    if (fs.statfsSync(folder).type !== TMPFS_MAGIC) return undefined;
    fd = createFile(`${folder}/holdfast-${uid}`, O_RDWR | O_CREAT | O_NOFOLLOW);
    const stat = fs.fstatSync(fd);
    if (stat.isFile() && stat.uid === uid && stat.nlink === 1 && (stat.mode & 0o022) === 0) {
      const at = (key % SLOTS) * SLOT_BYTES;
      // Writing behind the memo allocates the slot's page, so that no later write lacks room.
      fs.writeSync(fd, new Uint8Array(1), 0, 1, at + MEMO_BYTES);
      return { fd, at };
    }
  } catch {
    // A node runs without a memo too, and says at its next start if it has missed one.
  }
  if (fd !== undefined) fs.closeSync(fd);
  return undefined;
}

/** Gathers the facts for the open file `applying`. Tests pass a `sharedMemory` of their own. */
export function openComputer(
  fd: number,
  incarnation: string,
  sharedMemory = SHARED_MEMORY,
): { readonly computer: Computer; readonly slot: MemoSlot | undefined } {
  const key = hash48(incarnation);
  const slot = openSlot(sharedMemory, key);
  const memo = new Uint8Array(slot === undefined ? 0 : MEMO_BYTES);
  if (slot !== undefined) fs.readSync(slot.fd, memo, 0, MEMO_BYTES, slot.at);
  const newToken = randomBytes(6).readUIntLE(0, 6);
  return { computer: { boot: bootId(), mount: mountOf(fd), key, memo, newToken, writeMemo: memoWriter(slot) }, slot };
}
