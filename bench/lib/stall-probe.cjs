// Preloaded into a server under test through NODE_OPTIONS. A 5 ms timer in every thread records each late round, with
// the CPU that the thread last ran on and the time that it queued for one. A round's stall is its duration minus 5 ms.
// Writes lines of JSON to the file named by HOLDFAST_STALL_PROBE; times are ms of the monotonic clock.
const fs = require('node:fs');
const { threadId } = require('node:worker_threads');

const EVERY_MS = 5;
const NOTED_MS = 8;
const NS_PER_MS = 1e6;
/** Index of the processor field in /proc/…/stat, counted from the state, which follows the name. */
const FIELD_PROCESSOR = 36;

const file = process.env.HOLDFAST_STALL_PROBE;
if (file !== undefined) {
  const out = fs.openSync(file, 'a');
  const scheduled = fs.openSync('/proc/thread-self/schedstat');
  const stat = fs.openSync('/proc/thread-self/stat');
  const buffer = Buffer.alloc(1024);
  const nowMs = () => {
    const [seconds, nanoseconds] = process.hrtime();
    return seconds * 1000 + nanoseconds / NS_PER_MS;
  };
  const look = () => {
    const text = buffer.latin1Slice(0, fs.readSync(scheduled, buffer, 0, buffer.length, 0));
    return { atMs: nowMs(), queuedMs: text.split(' ', 2)[1] / NS_PER_MS };
  };
  const processor = () => {
    const text = buffer.latin1Slice(0, fs.readSync(stat, buffer, 0, buffer.length, 0));
    return Number(text.slice(text.lastIndexOf(')') + 2).split(' ')[FIELD_PROCESSOR]);
  };
  let last = look();
  setInterval(() => {
    const now = look();
    const wallMs = now.atMs - last.atMs;
    if (wallMs > EVERY_MS + NOTED_MS) {
      const round = {
        pid: process.pid,
        threadId,
        processor: processor(),
        fromMs: last.atMs,
        toMs: now.atMs,
        queuedMs: now.queuedMs - last.queuedMs,
      };
      fs.writeSync(out, `${JSON.stringify(round)}\n`);
    }
    last = now;
  }, EVERY_MS).unref();
}
