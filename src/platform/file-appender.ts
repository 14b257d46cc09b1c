// Appends lines to files on a thread of its own. The caller waits for each line, but gives up on a disk that hangs, which
// a call of its own could not do. A process that exits waits for these lines as for those of its log (log-output.ts).
import { MessageChannel, receiveMessageOnPort, type MessagePort } from 'node:worker_threads';
import { errorText } from '../base/errors.ts';
import { type Access, creationMode } from './create.ts';
import { startSmallThread, Total } from './line-writer.ts';
import { logThreadData } from './log-output.ts';

/** Takes the text of the error, or undefined once the line is in the file. */
export type Appended = (error: string | undefined) => void;

/** The program is text, so that the thread starts without reading a file. */
const PROGRAM = `
const { appendFileSync } = require('node:fs');
const { port, mode, ended, totals } = require('node:worker_threads').workerData;

let error;
port.on('message', ([path, line]) => {
  Atomics.add(totals, ${Total.writing}, 1);
  try {
    // After a failure, the file may end in a part of a line.
    appendFileSync(path, error === undefined ? line : '\\n' + line, { mode });
    error = undefined;
  } catch (thrown) {
    error = thrown.message;
  }
  port.postMessage(error);
  for (const index of [${Total.writing}, ${Total.queued}]) {
    Atomics.sub(totals, index, 1);
    Atomics.notify(totals, index);
  }
  Atomics.add(ended, 0, 1);
  Atomics.notify(ended, 0);
});
`;

export class FileAppender {
  readonly #mode: number;
  readonly #totals = logThreadData().logTotals;
  /** Number of appends that the thread has ended. */
  readonly #ended = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  #begun = 0;
  readonly #waiting: { readonly length: number; readonly done: Appended }[] = [];
  #port: MessagePort | undefined;
  /** Characters of the lines that are not written yet. */
  waitingLength = 0;

  /** Starts the thread at once, since descriptors may have run out by the first line. `access` is for new files. */
  constructor(access: Access) {
    this.#mode = creationMode(access);
    this.#tryToStart();
  }

  /** Waits up to `waitMs` for the line, unless earlier lines are still waiting. `done` is called in any case. */
  append(path: string, line: string, waitMs: number, done: Appended): void {
    this.#takeOutcomes();
    const failure = this.#tryToStart();
    if (this.#port === undefined) return done(failure);
    this.waitingLength += line.length;
    Atomics.add(this.#totals, Total.queued, 1);
    this.#port.postMessage([path, line]);
    const begun = (this.#begun = (this.#begun + 1) | 0);
    if (this.#waiting.push({ length: line.length, done }) > 1) return;
    const untilMs = performance.now() + waitMs;
    for (let ended; (ended = Atomics.load(this.#ended, 0)) !== begun && performance.now() < untilMs;)
      Atomics.wait(this.#ended, 0, ended, untilMs - performance.now());
    this.#takeOutcomes();
  }

  #takeOutcomes(): void {
    for (let got; (got = this.#port && receiveMessageOnPort(this.#port));) this.#end(got.message as string | undefined);
  }

  #end(error: string | undefined): void {
    const { length, done } = this.#waiting.shift()!;
    this.waitingLength -= length;
    done(error);
  }

  /** Returns why there is no thread, if so. The next line tries again, and reports that. */
  #tryToStart(): string | undefined {
    try {
      this.#port ??= this.#start();
      return undefined;
    } catch (thrown) {
      return errorText(thrown);
    }
  }

  #start(): MessagePort {
    const { port1: port, port2: far } = new MessageChannel();
    const data = { port: far, mode: this.#mode, ended: this.#ended, totals: this.#totals };
    startSmallThread(PROGRAM, data, [far]).on('error', (error: Error) => this.#loseThread(error));
    port.on('message', (error: string | undefined) => this.#end(error));
    port.unref();
    return port;
  }

  /** Fails the lines of a thread that has ended during its start. */
  #loseThread({ message }: Error): void {
    this.#takeOutcomes();
    this.#port = undefined;
    this.#begun = Atomics.load(this.#ended, 0);
    Atomics.sub(this.#totals, Total.queued, this.#waiting.length);
    while (this.#waiting.length > 0) this.#end(message);
  }
}
