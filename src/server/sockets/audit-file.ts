// Audit log: a file with one line of JSON per event.
//
// What must hold:
// - A line is in the file before its event takes effect, and is one line of printable characters, whatever clients have
//   sent.
// - The file is opened for each line: if it was moved or deleted, the next line creates a new one.
// - If it can't be written, the node continues, and its own log says so, and how many lines are missing.
import { appendFileSync, closeSync, openSync, statSync } from 'node:fs';
import { errorText } from '../../base/errors.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import type { Logger } from '../../base/interfaces/logger.ts';

/** Mode for operators, and for log collectors in the file's group. */
const MODE = 0o640;

/** Returns why the file can't be written; undefined if it can. */
export function auditFileError(file: string): string | undefined {
  try {
    // Opening a pipe would block until somebody reads it.
    if (statSync(file, { throwIfNoEntry: false })?.isFIFO() === true) return `${file} is a pipe`;
    closeSync(openSync(file, 'a', MODE));
    return undefined;
  } catch (thrown) {
    return `${file} cannot be written: ${errorText(thrown)}`;
  }
}

export class AuditFile {
  /** Path of the file; empty: no audit log. */
  path = '';
  readonly #clock: Clock;
  readonly #node: string;
  /** Lines lost since the last successful write. */
  #lost = 0;

  constructor(node: string, clock: Clock) {
    this.#node = node;
    this.#clock = clock;
  }

  write(event: object, logger: Logger): void {
    if (this.path === '') return;
    const line = auditLine({ time: new Date(this.#clock.wallMs()).toISOString(), node: this.#node, ...event });
    try {
      // Begin a new line: the last write may have been cut short.
      appendFileSync(this.path, this.#lost > 0 ? `\n${line}` : line, { mode: MODE });
    } catch (thrown) {
      if (this.#lost++ === 0)
        logger.error(
          { file: this.path, error: errorText(thrown) },
          'the audit log cannot be written: events are lost until it can',
        );
      return;
    }
    if (this.#lost === 0) return;
    logger.warn({ file: this.path, missing: this.#lost }, 'the audit log can be written again');
    this.#lost = 0;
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
