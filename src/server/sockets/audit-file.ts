// Audit log: a file with one line of JSON per event.
//
// What must hold:
// - A line is in the file before its event takes effect, unless the disk hangs. Lines then wait in a bounded queue, in
//   order, and the node's own log says so.
// - A line consists of printable characters, whatever clients have sent.
// - The file is opened for each line: if it was moved or deleted, the next line creates a new one.
// - If it can't be written, the node continues, and its own log says so, and how many lines are missing.
import { closeSync, statSync } from 'node:fs';
import { errorText } from '../../base/errors.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import { MiB } from '../../base/limits.ts';
import { type Access, createFile } from '../../platform/create.ts';
import { FileAppender } from '../../platform/file-appender.ts';

/** Log collectors in the file's group may read it, but only its owner may change it. */
const ACCESS: Access = 'group-reads';
/** Longest wait for a line. It is shorter than the time after which a leader with a stuck engine hands over. */
const WAIT_MS = 1000;
const WAITING_LENGTH_MAX = 8 * MiB;

/** Returns why the file can't be written; undefined if it can. */
export function auditFileError(file: string): string | undefined {
  try {
    // Opening a pipe would block until somebody reads it.
    if (statSync(file, { throwIfNoEntry: false })?.isFIFO() === true) return `${file} is a pipe`;
    closeSync(createFile(file, 'a', ACCESS));
    return undefined;
  } catch (thrown) {
    return `${file} cannot be written: ${errorText(thrown)}`;
  }
}

export class AuditFile {
  readonly #clock: Clock;
  readonly #node: string;
  readonly #waitMs: number;
  #path = '';
  #appender: FileAppender | undefined;
  /** True from a line that was not written in time until no line waits any more. */
  #isLate = false;
  /** Lines lost since that was last logged. */
  #lost = 0;

  constructor(node: string, clock: Clock, waitMs = WAIT_MS) {
    this.#waitMs = waitMs;
    this.#node = node;
    this.#clock = clock;
  }

  /** Path of the file; empty: no audit log. */
  get path(): string {
    return this.#path;
  }

  set path(path: string) {
    this.#path = path;
    if (path !== '') this.#appender ??= new FileAppender(ACCESS);
  }

  write(event: object, logger: Logger): void {
    const appender = this.#appender;
    const file = this.#path;
    if (appender === undefined || file === '') return;
    if (appender.waitingLength >= WAITING_LENGTH_MAX)
      return this.#lose('its disk hangs, and the queue is full', logger);
    const line = auditLine({ time: new Date(this.#clock.wallMs()).toISOString(), node: this.#node, ...event });
    appender.append(file, line, this.#waitMs, (error) => {
      if (error !== undefined) this.#lose(error, logger);
      if (appender.waitingLength > 0) return;
      if (error === undefined && (this.#isLate || this.#lost > 0)) {
        logger.warn({ file, missing: this.#lost }, 'the audit log can be written again');
        this.#lost = 0;
      }
      this.#isLate = false;
    });
    if (appender.waitingLength === 0 || this.#isLate) return;
    this.#isLate = true;
    logger.error({ file }, 'the disk of the audit log hangs: events wait in memory, and are lost if this node exits');
  }

  #lose(error: string, logger: Logger): void {
    if (this.#lost++ === 0)
      logger.error({ file: this.#path, error }, 'the audit log cannot be written: events are lost until it can');
  }
}

/** Escapes characters that JSON leaves alone but that control a terminal or reverse the text. */
export const auditLine = (record: object): string =>
  `${JSON.stringify(record).replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, (found) =>
    found
      .split('')
      .map((unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
      .join(''),
  )}\n`;
