// Writes to a socket's file descriptor, past Node's stream. The stream's queue, request object and callback cost more
// than the system call itself, and nearly always the kernel takes everything at once.
import { writeSync, writevSync } from 'node:fs';
import type { Socket } from 'node:net';

const NO_BYTES = new Uint8Array(0);

/** Returns the socket's file descriptor; −1 where Node.js shows none, as on Windows. */
export function descriptorOf(socket: Socket): number {
  return (socket as unknown as { _handle?: { fd?: number } | null })._handle?.fd ?? -1;
}

interface Handle {
  readonly writeQueueSize?: number;
  /** TCP handle below a TLS handle, whose own count does not fall until a write is complete. */
  readonly _parent?: Handle;
}

/** Returns the bytes of the current write that the kernel has not taken yet. */
export function sendingBytesOf(socket: Socket): number {
  const handle = (socket as unknown as { _handle?: Handle | null })._handle;
  return (handle?._parent ?? handle)?.writeQueueSize ?? 0;
}

/** Returns true if TLS stands between the stream and its descriptor. */
export const isEncrypted = (socket: Socket): boolean => (socket as { encrypted?: boolean }).encrypted === true;

/**
 * Writes bytes[0, end) and returns how many the kernel took. The stream must be open and empty. The caller gives it the
 * rest, and the stream then waits for room or reports the broken connection.
 */
export function writeDirectly(fd: number, bytes: Uint8Array, end: number): number {
  try {
    return writeSync(fd, bytes, 0, end);
  } catch {
    return 0;
  }
}

/**
 * Returns the error of an empty write, which shows that the peer has reset an open TCP connection. A TLS stream would
 * drop that error.
 */
export function resetOf(fd: number): Error | undefined {
  try {
    if (fd >= 0) writeSync(fd, NO_BYTES);
    return undefined;
  } catch (thrown) {
    return /^(?:EPIPE|ECONNRESET)$/.test(String((thrown as NodeJS.ErrnoException).code))
      ? (thrown as Error)
      : undefined;
  }
}

/** Writes several buffers in one system call, like `writeDirectly`. */
export function writeAllDirectly(fd: number, buffers: readonly Uint8Array[]): number {
  if (buffers.length === 1) return writeDirectly(fd, buffers[0]!, buffers[0]!.length);
  try {
    return writevSync(fd, buffers);
  } catch {
    return 0;
  }
}
