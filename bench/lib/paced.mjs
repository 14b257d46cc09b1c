// An open-loop load generator: it sends at a fixed rate, whether or not the server answers. A wait is measured from
// when the command was due, so a stalled server is charged for every command that was due meanwhile.
//
// Commands are due in groups, one group every millisecond. This process's own lateness is included in the waits, and
// also reported separately.
import { Worker } from 'node:worker_threads';
import { Histogram } from './histogram.mjs';
import { nowMs, Random } from './load.mjs';
import { Connection } from './resp.mjs';

const GROUP_MS = 1;
/**
 * Limit on commands without a reply. Above it the server cannot sustain the rate, and the waits would only reflect the
 * length of the run.
 */
const UNANSWERED_MAX = 500_000;
const ANSWERS_MS_MAX = 60_000;

/** Source of the pacing thread. Node's timers fire up to a millisecond late; Atomics.wait does not. */
const PACER = `
  const { parentPort, workerData: { cell, groupMs } } = require('node:worker_threads');
  const startMs = performance.now();
  for (let group = 1; Atomics.load(cell, 0) === 0; ) {
    const leftMs = startMs + group * groupMs - performance.now();
    if (leftMs > 0) Atomics.wait(cell, 0, 0, leftMs);
    parentPort.postMessage(0);
    group = Math.floor((performance.now() - startMs) / groupMs) + 1;
  }
`;

export class PacedLoad {
  #connections;
  #pacer;
  #cell = new Int32Array(new SharedArrayBuffer(4));
  #perMs;
  #command;
  #random = new Random(4711);
  #startMs = 0;
  #sent = 0;
  #answered = 0;
  #window = newWindow();
  #failed;
  #fail;

  /** Starts the load. `command(random)` returns a command as RESP. */
  static async start({ port, clients, perSecond, command }) {
    const connections = await Promise.all(Array.from({ length: clients }, () => Connection.open(port)));
    return new PacedLoad(connections, perSecond, command);
  }

  constructor(connections, perSecond, command) {
    this.#connections = connections;
    this.#perMs = perSecond / 1000;
    this.#command = command;
    this.#failed = new Promise((resolve, reject) => (this.#fail = reject));
    this.#failed.catch(() => {});
    for (const connection of connections) {
      connection.waiting = [];
      connection.onFailure = this.#fail;
      connection.onReply = () => this.#reply(connection.waiting.shift());
    }
    this.#startMs = nowMs();
    this.#pacer = new Worker(PACER, { eval: true, workerData: { cell: this.#cell, groupMs: GROUP_MS } });
    this.#pacer.on('message', () => this.#send());
    this.#pacer.on('error', this.#fail);
  }

  #reply({ dueMs, window }) {
    this.#answered++;
    window.waits.record(nowMs() - dueMs);
  }

  #send() {
    const now = nowMs();
    const window = this.#window;
    const due = Math.floor(Math.floor((now - this.#startMs) / GROUP_MS) * GROUP_MS * this.#perMs);
    while (this.#sent < due) {
      const dueMs = this.#startMs + Math.ceil((this.#sent + 1) / this.#perMs / GROUP_MS) * GROUP_MS;
      window.late.record(now - dueMs);
      const connection = this.#connections[this.#sent++ % this.#connections.length];
      connection.waiting.push({ dueMs, window });
      connection.send(this.#command(this.#random));
    }
    if (this.#sent - this.#answered > UNANSWERED_MAX)
      this.#fail(new Error(`${UNANSWERED_MAX} commands wait for replies: this rate is not held`));
  }

  /**
   * Counts the commands sent while `run` runs in a new window. Resolves to the window and the result of `run`.
   * @param {() => Promise<unknown>} run
   */
  async during(run) {
    const window = (this.#window = newWindow());
    const startMs = nowMs();
    const running = run();
    // If the load fails first, the outcome of `run` is irrelevant.
    running.catch(() => {});
    const result = await Promise.race([running, this.#failed]);
    window.seconds = (nowMs() - startMs) / 1000;
    this.#window = newWindow();
    await this.#allAnswered(window);
    return { window, result };
  }

  /** Waits for the replies to all commands of the window: a wait belongs to the window in which its command was due. */
  async #allAnswered(window) {
    const deadline = nowMs() + ANSWERS_MS_MAX;
    while (window.waits.count < window.late.count) {
      if (nowMs() > deadline) throw new Error('a command had no reply for a minute');
      await Promise.race([new Promise((resolve) => setTimeout(resolve, 10)), this.#failed]);
    }
  }

  async stop() {
    Atomics.store(this.#cell, 0, 1);
    Atomics.notify(this.#cell, 0);
    await this.#pacer.terminate();
    for (const connection of this.#connections) connection.close();
  }
}

function newWindow() {
  return { waits: new Histogram(), late: new Histogram(), seconds: 0 };
}
