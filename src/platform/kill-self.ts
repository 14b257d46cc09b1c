// Ends this process from any thread, without help from the others. `process.exit` would wait for each of them.
import * as fs from 'node:fs';
import { setFlagsFromString } from 'node:v8';
import { runInThisContext } from 'node:vm';

const DESCRIPTORS = '/proc/self/fd';
const STDERR = 2;

export function killSelf(): void {
  process.kill(process.pid, 'SIGKILL');
  if (process.pid !== 1) return;
  // Linux drops the signals that a container's first process sends to itself, and a worker has no process.abort. Only a
  // trap of the processor gets through.
  setFlagsFromString('--allow-natives-syntax');
  runInThisContext('%AbortJS("the first process of a container cannot send itself SIGKILL")');
}

/**
 * Closes all sockets of the process, and then ends it. A thread inside a frozen file system outlives a kill, and keeps
 * every descriptor open until the thaw: clients would wait for replies, and new ones could still connect. Files stay
 * open, so the data directory stays locked for as long as that thread may write.
 */
export function closeSocketsAndKillSelf(): void {
  try {
    for (const fd of openDescriptors()) if (isSocket(fd)) replaceByNull(fd);
  } finally {
    killSelf();
  }
}

function openDescriptors(): number[] {
  if (!fs.existsSync(DESCRIPTORS)) return [];
  // The order puts the listening sockets, which were opened first, before most of their connections.
  return fs
    .readdirSync(DESCRIPTORS)
    .map(Number)
    .filter((fd) => fd > STDERR)
    .sort((a, b) => a - b);
}

/** Reads the link, since fstat could wait for a hung file system. */
function isSocket(fd: number): boolean {
  try {
    return fs.readlinkSync(`${DESCRIPTORS}/${fd}`).startsWith('socket:');
  } catch {
    // The descriptor's owner has closed it since the listing.
    return false;
  }
}

/** Keeps the number taken: its owner may still write to it, and must not reach a file that is opened meanwhile. */
function replaceByNull(fd: number): void {
  try {
    fs.closeSync(fd);
    while (fs.openSync('/dev/null', 'r+') < fd);
  } catch {
    // The owner has closed the socket first, or another thread has taken the last free number. Other sockets remain.
  }
}
