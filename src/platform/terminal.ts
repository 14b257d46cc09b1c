// Output of the command-line tools: a progress line that is rewritten in place on a terminal, and readable sizes and
// times.
import { greatest } from '../base/extremes.ts';
import { KiB, MiB } from '../base/limits.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import { escapeControlsInLines } from '../base/quoted.ts';

const REDRAW_MS = 100;

export const print = (text: string): void => void process.stdout.write(`${text}\n`);

/**
 * Makes the stream escape the control characters of all text, so that no key, name or reply that a command prints can
 * control the terminal. Bytes pass unchanged, for output that must be exact.
 */
export function escapeControlsOn(stream: NodeJS.WritableStream): void {
  const write = stream.write.bind(stream) as (chunk: unknown, encoding?: unknown, done?: unknown) => boolean;
  stream.write = (chunk: unknown, encoding?: unknown, done?: unknown) =>
    write(typeof chunk === 'string' ? escapeControlsInLines(chunk) : chunk, encoding, done);
}

export class ProgressLine {
  readonly #stream = process.stderr;
  #shownMs = 0;
  #width = 0;

  /** Redraws the line now and then, on a terminal only. */
  show(text: () => string): void {
    const nowMs = performance.now();
    if (!this.#stream.isTTY || nowMs - this.#shownMs < REDRAW_MS) return;
    this.#shownMs = nowMs;
    const line = text().slice(0, this.#stream.columns - 1);
    this.#stream.write(`\r${line.padEnd(this.#width)}`);
    this.#width = line.length;
  }

  /** Removes the line: the next output takes its place. */
  clear(): void {
    if (this.#width > 0) this.#stream.write(`\r${' '.repeat(this.#width)}\r`);
    this.#width = 0;
    this.#shownMs = 0;
  }
}

/** Draws "[#####     ] 50% what 12.3 MB/s". */
export function bar(done: number, total: number, what: string, perSecond?: string): string {
  const part = total > 0 ? Math.min(1, done / total) : 0;
  const filled = Math.round(part * 24);
  return `[${'#'.repeat(filled)}${' '.repeat(24 - filled)}] ${String(Math.floor(part * 100)).padStart(3)}% ${what}${perSecond === undefined ? '' : `, ${perSecond}`}`;
}

export function sizeText(bytes: number): string {
  if (bytes < KiB) return `${bytes} B`;
  if (bytes < MiB) return `${(bytes / KiB).toFixed(1)} KiB`;
  return bytes < KiB * MiB ? `${(bytes / MiB).toFixed(1)} MiB` : `${(bytes / KiB / MiB).toFixed(2)} GiB`;
}

export function rateText(bytes: number, ms: number): string {
  return `${sizeText(Math.round((bytes * 1000) / Math.max(1, ms)))}/s`;
}

export function timeText(ms: number): string {
  return new Date(ms).toISOString();
}

/** `out`: for lines that stay. */
export function restoreLines(): {
  readonly line: ProgressLine;
  readonly out: (text: string) => void;
  readonly events: { readonly progress: (phase: string, done: number, total: number) => void };
} {
  const line = new ProgressLine();
  const startedMs = performance.now();
  return {
    line,
    out: (text) => {
      line.clear();
      print(text);
    },
    events: {
      progress: (phase, done, total) =>
        line.show(() => bar(done, total, `${phase} ${sizeText(done)}`, rateText(done, performance.now() - startedMs))),
    },
  };
}

/** Aligns columns. The first row is the head. */
export function tableText(rows: ReadonlyArray<readonly string[]>): string {
  const widths = (rows[0] ?? []).map((_, column) => greatest(rows.map((row) => (row[column] ?? '').length)));
  return rows
    .map((row) =>
      row
        .map((cell, column) => cell.padEnd(widths[column] ?? 0))
        .join('  ')
        .trimEnd(),
    )
    .join('\n');
}

export function warningsTo(out: (text: string) => void): Logger {
  const warn = (fields: object, message: string): void => out(`warning: ${message} ${JSON.stringify(fields)}`);
  return { debug: () => {}, info: () => {}, warn, error: warn };
}
