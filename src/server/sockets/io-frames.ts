// Messages between the engine thread and an I/O thread, as frames in two rings (threads/frame-ring.ts).

/** Kinds of frames from the I/O thread. */
export const Event = {
  /** Connection taken. Bytes: SocketFacts as JSON. */
  connected: 1,
  data: 2,
  ended: 3,
  /** The kernel has taken all output up to a writeAndNotify. */
  taken: 4,
  /** Connection closed. Bytes: code and text of the error, if any. */
  closed: 5,
  trouble: 6,
  /** Handle lost, since this process has no free descriptor. */
  refused: 7,
  /** Data of a client that has sent more. The thread reads on only after Order.resume. */
  dataAndPause: 8,
} as const;

/** Kinds of frames to the I/O thread. */
export const Order = {
  write: 1,
  /** Writes, and asks for `taken` once the kernel has these bytes. */
  writeAndNotify: 2,
  pause: 3,
  resume: 4,
  end: 5,
  destroy: 6,
  linger: 7,
  /** Calls ClientSocket.encrypt. Bytes: `inputBytes` as a double, then the key. */
  encrypt: 8,
} as const;

export interface SocketFacts {
  readonly remoteAddr: string;
  readonly localAddr: string;
  readonly fd: number;
  readonly isUnix: boolean;
  readonly isLoopback: boolean;
}

export interface IoThreadData {
  /** Path of the pipe for handles (handle-pipe.ts). */
  readonly handles: string;
  /** Rings from the I/O thread (events) and to it (orders). */
  readonly events: SharedArrayBuffer;
  readonly orders: SharedArrayBuffer;
  /** Bytes that the kernel has taken, by slot, modulo 2^32. The words behind the slots are settings. */
  readonly taken: SharedArrayBuffer;
  readonly openFilesMax: number;
}

/** Most connections of a thread at a time. */
export const SLOTS = 1 << 17;
/** Words of `taken` with tcp-keepalive, and with the thread's part of the connections' budget in KiB. */
export const KEEP_ALIVE_AT = SLOTS;
export const BUDGET_AT = SLOTS + 1;
export const TAKEN_LENGTH = SLOTS + 2;

/**
 * Returns the number by which frames name a new connection. It is an int32, and wraps after ten days at 5,000
 * connections a second, so it passes over the numbers of those that are still open.
 */
export function nextConnectionNumber(last: number, isTaken: (number: number) => boolean): number {
  let number = last;
  do number = (number + 1) | 0;
  while (isTaken(number));
  return number;
}
