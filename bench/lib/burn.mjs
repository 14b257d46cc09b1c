// `node burn.mjs JSON`: uses a given amount of CPU and memory for a given time. It shows what a process such as the
// snapshotter costs others merely by running. The options are those of `burn` in windows.mjs. Prints the CPU seconds
// that it got.
import fs from 'node:fs';
import os from 'node:os';
import { isMainThread, Worker, workerData } from 'node:worker_threads';

const BLOCK_BYTES = 1 << 20;

/** Memory that grows at a constant rate, with every page in use. */
class Memory {
  #blocks = [];
  #bytes;
  #at = 0;

  constructor(bytes) {
    this.#bytes = bytes;
  }

  growTo(share) {
    while (this.#blocks.length * BLOCK_BYTES < share * this.#bytes)
      this.#blocks.push(new Uint8Array(BLOCK_BYTES).fill(1));
  }

  /** Changes one byte at a pseudo-random position. */
  touch() {
    this.#at = (Math.imul(this.#at, 1664525) + 1013904223) >>> 0;
    const block = this.#blocks[(this.#at >>> 12) % this.#blocks.length];
    if (block !== undefined) block[(this.#at * 257) & (BLOCK_BYTES - 1)]++;
  }
}

function burn({ cores, startMs, seconds, sliceMs, usedBefore, bytes, cell }) {
  const memory = new Memory(bytes);
  const numbers = new Float64Array(1 << 16);
  const passedMs = () => performance.timeOrigin + performance.now() - startMs;
  for (let nowMs = passedMs(), at = 0; nowMs < seconds * 1000; nowMs = passedMs()) {
    const { user, system } = process.cpuUsage();
    if ((user + system) / 1000 - usedBefore > cores * nowMs) {
      Atomics.wait(cell, 0, 0, sliceMs);
      continue;
    }
    memory.growTo(nowMs / 1000 / seconds);
    for (const untilMs = nowMs + sliceMs; passedMs() < untilMs; memory.touch()) {
      for (let i = 0; i < 1000; i++) numbers[(at = (at * 5 + 12345) & 0xffff)] += i;
    }
  }
}

if (!isMainThread) burn(workerData);
else {
  const { nice, bytes, ...options } = JSON.parse(process.argv[2]);
  // Priority is per thread. New threads inherit it from their creator.
  for (const thread of fs.readdirSync('/proc/self/task').map(Number)) os.setPriority(thread, nice);
  const { user, system } = process.cpuUsage();
  const data = {
    ...options,
    bytes: 0,
    startMs: performance.timeOrigin + performance.now(),
    usedBefore: (user + system) / 1000,
    cell: new Int32Array(new SharedArrayBuffer(4)),
  };
  const workers = Array.from(
    { length: Math.ceil(options.cores) - 1 },
    () => new Worker(new URL(import.meta.url), { workerData: data }),
  );
  burn({ ...data, bytes });
  await Promise.all(workers.map((worker) => new Promise((resolve) => worker.once('exit', resolve))));
  const after = process.cpuUsage();
  console.log(((after.user + after.system) / 1e6 - data.usedBefore / 1000).toFixed(2));
}
