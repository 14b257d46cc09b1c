// Thread that writes log lines for a thread that must not wait for them (log-output.ts).
//
// A write in libuv's pool would not do: it waits behind hung calls of other disks, and only the event loop learns of
// its end, so a thread that is about to exit could not wait for it.
import { type MessagePort, Worker } from 'node:worker_threads';

/** Indexes of the counters that all threads of a process share. */
export const Total = {
  /** Lines in all queues. */
  queued: 0,
  dropped: 1,
  /** Writers that are inside a system call. */
  writing: 2,
  /** 1 once the process exits: writers then begin no further call. */
  isClosed: 3,
} as const;

/** Indexes of the counters that a thread shares with its writer. A line is queued until its write has returned. */
export const Queue = {
  lines: 0,
  bytes: 1,
  /** Dropped lines that no log line has reported yet. */
  unreported: 2,
  /** 1 if the last write failed. */
  isFailing: 3,
} as const;

/** Pause before a writer tries a full pipe again. */
const RETRY_MS = 10;

export const newCounters = (indexes: object): Int32Array =>
  new Int32Array(new SharedArrayBuffer(Object.keys(indexes).length * Int32Array.BYTES_PER_ELEMENT));

/** The program is text, so that the thread starts without reading a file. */
const PROGRAM = `
const { writeSync } = require('node:fs');
const { parentPort, workerData: { fd, totals, queue } } = require('node:worker_threads');

function writeSome(bytes, at) {
  Atomics.add(totals, ${Total.writing}, 1);
  try {
    return Atomics.load(totals, ${Total.isClosed}) === 1 ? 0 : writeSync(fd, bytes, at);
  } catch (error) {
    if (error.code === 'EAGAIN') return 0;
    throw error;
  } finally {
    Atomics.sub(totals, ${Total.writing}, 1);
    Atomics.notify(totals, ${Total.writing});
  }
}

const pause = new Int32Array(new SharedArrayBuffer(4));
parentPort.on('message', (bytes) => {
  try {
    for (let at = 0; (at += writeSome(bytes, at)) < bytes.length; ) Atomics.wait(pause, 0, 0, ${RETRY_MS});
    Atomics.store(queue, ${Queue.isFailing}, 0);
  } catch {
    Atomics.store(queue, ${Queue.isFailing}, 1);
    Atomics.add(queue, ${Queue.unreported}, 1);
    Atomics.add(totals, ${Total.dropped}, 1);
  }
  Atomics.sub(queue, ${Queue.bytes}, bytes.length);
  Atomics.sub(queue, ${Queue.lines}, 1);
  Atomics.sub(totals, ${Total.queued}, 1);
  Atomics.notify(queue, ${Queue.lines});
  Atomics.notify(totals, ${Total.queued});
});
`;

/** Starts a writer, which takes each line as a message of bytes. */
export const startWriter = (fd: number, totals: Int32Array, queue: Int32Array): Worker =>
  startSmallThread(PROGRAM, { fd, totals, queue });

/** Starts a thread that runs this text, takes little memory, and does not keep the process alive. */
export function startSmallThread(program: string, workerData: object, transferList: MessagePort[] = []): Worker {
  const thread = new Worker(program, {
    eval: true,
    workerData,
    transferList,
    // The thread needs none of the modules that the process preloads.
    execArgv: [],
    env: {},
    resourceLimits: { maxYoungGenerationSizeMb: 1 },
  });
  thread.unref();
  return thread;
}
