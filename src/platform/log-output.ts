// Writes log lines without blocking. A pipe, socket or terminal that has room takes a line at once. All other lines,
// and so all lines for a file, go through a bounded queue to a writer thread (line-writer.ts).
//
// What must hold:
// - The lines of a thread stay in order: a thread has one queue for a destination, and writes directly only while that
//   queue is empty.
// - A line is dropped whole, and is counted.
// - A process that exits waits for the queues of all its threads, but only for FLUSH_MS.
import * as fs from 'node:fs';
import { isMainThread, workerData, type Worker } from 'node:worker_threads';
import { createFile } from './create.ts';
import { newCounters, Queue, startWriter, Total } from './line-writer.ts';

/** Limit of one queue. Errors may fill it to twice that, so that the reason for an exit still finds room. */
export const QUEUE_BYTES_MAX = 1024 * 1024;
/** Longest wait for a line that enters an empty queue. A healthy disk has the line by then, so a kill can't lose it. */
const HANDOVER_MS = 2;
const FLUSH_MS = 2000;
/** Longest wait at an exit for a write that has begun. */
const LAST_WRITE_MS = 500;
/** Interval at which a thread with queued or dropped lines checks whether the destination takes lines again. */
const POLL_MS = 100;

const STDOUT = 1;
const STDERR = 2;

/** Part of every worker thread's `workerData`. */
export interface LogThreadData {
  readonly logTotals: Int32Array;
}

const totals = (workerData as Partial<LogThreadData> | null)?.logTotals ?? newCounters(Total);
/** This thread's outputs, by `logfile`. */
const outputs = new Map<string, LogOutput>();
let stderr: LogOutput | undefined;

export function logThreadData(): LogThreadData {
  finishAtExit();
  return { logTotals: totals };
}

/** Returns how many lines the threads of this process have dropped. */
export const droppedLogLines = (): number => Atomics.load(totals, Total.dropped) >>> 0;

/** Waits until all threads' lines are written, for at most FLUSH_MS. An exit does this by itself, a kill does not. */
export function flushLog(): void {
  waitForZero(totals, Total.queued, FLUSH_MS);
}

/** Returns this thread's output for a file, or for stdout if the path is empty. Throws if the file can't be opened. */
export function logOutputOf(logfile: string): LogOutput {
  let output = outputs.get(logfile);
  if (output === undefined) {
    output = new LogOutput(logfile === '' ? STDOUT : createFile(logfile, 'a', 'group'));
    outputs.set(logfile, output);
  }
  return output;
}

/** Writes to stderr without blocking. */
export function writeToStderr(text: string): void {
  (stderr ??= new LogOutput(STDERR)).write(text);
}

/** Writes to stdout without blocking. */
export const writeToStdout = (text: string): void => logOutputOf('').write(text);

/**
 * Sets O_NONBLOCK again on a stdout or stderr that is a pipe or socket. Node.js sets it at first, but clears it when it
 * starts a child that inherits them. Without the flag, lines need a writer thread.
 */
export function unblockStdio(): void {
  if (!isMainThread) return;
  for (const stream of [process.stdout, process.stderr]) {
    if (!stream.isTTY) (stream as { _handle?: { setBlocking?(blocks: boolean): void } })._handle?.setBlocking?.(false);
  }
}

export class LogOutput {
  /** Logs the number of dropped lines, once the destination takes lines again. */
  onDropped: (lines: number) => void = () => {};
  readonly #destination: Destination;
  readonly #queue = newCounters(Queue);
  #writer: Worker | undefined;
  #timer: NodeJS.Timeout | undefined;
  #bytesMax = QUEUE_BYTES_MAX;

  constructor(fd: number) {
    this.#destination = destinationOf(fd);
    finishAtExit();
    // The writer starts early: the first line may be the one that says that descriptors have run out.
    if (!this.#destination.isNonBlocking()) this.#startWriter();
  }

  write(line: string): void {
    this.#reportDropped();
    const bytes = Buffer.from(line);
    const queuedBytes = Atomics.load(this.#queue, Queue.bytes);
    if (queuedBytes >= this.#bytesMax) return this.#drop(1);
    const done = queuedBytes === 0 && this.#destination.isNonBlocking() ? this.#writeDirectly(bytes) : 0;
    if (done === bytes.length) return;
    this.#enqueue(bytes.subarray(done));
    if (queuedBytes === 0) waitForZero(this.#queue, Queue.lines, HANDOVER_MS);
  }

  /** Lets the lines that `log` writes use the room that is reserved for errors. */
  withReserve(log: () => void): void {
    this.#bytesMax = 2 * QUEUE_BYTES_MAX;
    try {
      log();
    } finally {
      this.#bytesMax = QUEUE_BYTES_MAX;
    }
  }

  /** Returns how many bytes need no further attempt. */
  #writeDirectly(bytes: Uint8Array): number {
    try {
      const written = fs.writeSync(this.#destination.fd, bytes);
      Atomics.store(this.#queue, Queue.isFailing, 0);
      return written;
    } catch (thrown) {
      if ((thrown as NodeJS.ErrnoException).code === 'EAGAIN') return 0;
      // A log that can't be written, as when its reader is gone, loses lines, but must not end the database.
      Atomics.store(this.#queue, Queue.isFailing, 1);
      this.#drop(1);
      return bytes.length;
    }
  }

  #enqueue(bytes: Uint8Array): void {
    Atomics.add(this.#queue, Queue.bytes, bytes.length);
    Atomics.add(this.#queue, Queue.lines, 1);
    Atomics.add(totals, Total.queued, 1);
    this.#poll();
    this.#startWriter();
    // Without the copy, the message would carry the whole pool that a small Buffer is a part of.
    this.#writer?.postMessage(new Uint8Array(bytes));
  }

  #startWriter(): void {
    try {
      this.#writer ??= startWriter(this.#destination.fd, totals, this.#queue).on('error', () => this.#loseWriter());
    } catch {
      this.#loseWriter();
    }
  }

  /** Drops the queue of a writer that could not start, for lack of descriptors or threads. The next line tries again. */
  #loseWriter(): void {
    this.#writer = undefined;
    const lines = Atomics.exchange(this.#queue, Queue.lines, 0);
    Atomics.store(this.#queue, Queue.bytes, 0);
    Atomics.store(this.#queue, Queue.isFailing, 1);
    Atomics.sub(totals, Total.queued, lines);
    this.#drop(lines);
  }

  #drop(lines: number): void {
    Atomics.add(this.#queue, Queue.unreported, lines);
    Atomics.add(totals, Total.dropped, lines);
    this.#poll();
  }

  /** Makes sure that dropped lines are reported even if no further line is logged. */
  #poll(): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      const wasBusy = Atomics.load(this.#queue, Queue.lines) > 0;
      this.#reportDropped();
      if (wasBusy) this.#poll();
    }, POLL_MS).unref();
  }

  #reportDropped(): void {
    if (Atomics.load(this.#queue, Queue.isFailing) === 1) return;
    if (Atomics.load(this.#queue, Queue.bytes) > QUEUE_BYTES_MAX / 2) return;
    const lines = Atomics.exchange(this.#queue, Queue.unreported, 0);
    if (lines > 0) this.onDropped(lines);
  }
}

interface Destination {
  readonly fd: number;
  /** Returns true if a write now would fail rather than wait. */
  isNonBlocking(): boolean;
}

function destinationOf(fd: number): Destination {
  const blocking = { fd, isNonBlocking: () => false };
  const stats = fs.fstatSync(fd);
  // O_NONBLOCK has no effect on a file.
  if (stats.isFile() || stats.isBlockDevice()) return blocking;
  // Every process that has inherited a descriptor shares its O_NONBLOCK, and the start of a child clears it. So a pipe
  // or terminal is opened anew. A socket can't be, nor another user's pipe: their flag is read before each write.
  const { O_WRONLY, O_NONBLOCK, O_NOCTTY, O_RDONLY } = fs.constants;
  const own = tryOpen(`/proc/self/fd/${fd}`, O_WRONLY | O_NONBLOCK | O_NOCTTY);
  if (own !== undefined) return { fd: own, isNonBlocking: () => true };
  const info = tryOpen(`/proc/self/fdinfo/${fd}`, O_RDONLY);
  if (info === undefined) return blocking;
  const hasFlag = (): boolean => (flagsIn(info) & O_NONBLOCK) !== 0;
  const isNonBlocking = (): boolean => {
    if (hasFlag()) return true;
    unblockStdio();
    return hasFlag();
  };
  return { fd, isNonBlocking };
}

/** Returns undefined if the file can't be opened, as on a system without /proc. */
function tryOpen(path: string, flags: number): number | undefined {
  try {
    return fs.openSync(path, flags);
  } catch {
    return undefined;
  }
}

/** Returns the flags that an open file of /proc/self/fdinfo shows now; 0 if it shows none. */
function flagsIn(info: number): number {
  const bytes = Buffer.allocUnsafe(128);
  try {
    const text = bytes.toString('latin1', 0, fs.readSync(info, bytes, 0, bytes.length, 0));
    return parseInt(/^flags:\s*(\d+)/m.exec(text)?.[1] ?? '0', 8);
  } catch {
    return 0;
  }
}

/** Returns false if the counter has not reached zero in time. */
function waitForZero(counters: Int32Array, index: number, ms: number): boolean {
  const untilMs = performance.now() + ms;
  for (;;) {
    const value = Atomics.load(counters, index);
    const leftMs = untilMs - performance.now();
    if (value === 0 || leftMs <= 0) return value === 0;
    Atomics.wait(counters, index, value, leftMs);
  }
}

function finishAtExit(): void {
  if (!process.listeners('exit').includes(finish)) process.on('exit', finish);
}

function finish(): void {
  flushLog();
  if (!isMainThread) return;
  Atomics.store(totals, Total.isClosed, 1);
  // Node.js joins all threads before it exits, so only a kill ends a process whose writer hangs in a system call.
  if (!waitForZero(totals, Total.writing, LAST_WRITE_MS)) process.kill(process.pid, 'SIGKILL');
}
