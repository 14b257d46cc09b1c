// Logger of a real node: pino, with an output that never blocks (log-output.ts). Each thread has its own; a line is one
// write to a descriptor opened for appending, so lines do not mix.
//
// text:  2026-11-20T15:00:00.000Z n1 WARN consensus: message key=value key="two words"
// json:  {"level":"warn","time":"2026-11-20T15:00:00.000Z","node":"n1","thread":"consensus","key":"value","msg":"message"}
//
// Each record is one line, whatever it contains: control characters and quotes are escaped as in JSON.
import { pino } from 'pino';
import { OperationalError, errorText } from '../base/errors.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import { escapeControls, escapeControlsInLines } from '../base/quoted.ts';
import { LogOutput, logOutputOf } from './log-output.ts';

/** Redis's names for `loglevel`. We have fewer levels, so verbose equals notice. */
export const LOG_LEVELS = {
  debug: 'debug',
  verbose: 'info',
  notice: 'info',
  warning: 'warn',
  nothing: 'silent',
} as const;
export type LogLevel = keyof typeof LOG_LEVELS;

export interface LoggerOptions {
  readonly level: LogLevel;
  readonly format: 'text' | 'json';
  /** Path of the log file; empty for stdout, as in Redis. */
  readonly logfile: string;
  readonly node: string;
  /** Thread or part that logs. */
  readonly thread: string;
}

/** Destination of log lines; pino writes one at a time. */
export interface LineSink {
  write(line: string): void;
}

export class PinoLogger implements Logger {
  readonly #pino: pino.Logger;
  readonly #output: LogOutput | undefined;

  constructor(options: LoggerOptions, sink: LineSink = openSink(options.logfile)) {
    const text = options.format === 'text';
    this.#pino = pino(
      {
        level: LOG_LEVELS[options.level],
        base: text ? null : { node: options.node, thread: options.thread },
        timestamp: pino.stdTimeFunctions.isoTime,
        formatters: { level: (label) => ({ level: label }) },
        serializers: { error: serializeError, err: serializeError },
        ...(text ? { nestedKey: 'fields' } : {}),
      },
      text
        ? new TextLines(options.node, options.thread, sink)
        : { write: (line) => sink.write(escapeControlsInLines(line)) },
    );
    if (!(sink instanceof LogOutput)) return;
    this.#output = sink;
    sink.onDropped = (lines) => this.warn({ lines }, 'log lines were dropped: the log output did not take them');
  }

  setLevel(level: LogLevel): void {
    this.#pino.level = LOG_LEVELS[level];
  }

  debug(fields: object, message: string): void {
    this.#pino.debug(fields, message);
  }

  info(fields: object, message: string): void {
    this.#pino.info(fields, message);
  }

  warn(fields: object, message: string): void {
    this.#pino.warn(fields, message);
  }

  error(fields: object, message: string): void {
    if (this.#output === undefined) this.#pino.error(fields, message);
    else this.#output.withReserve(() => this.#pino.error(fields, message));
  }
}

function openSink(logfile: string): LineSink {
  try {
    return logOutputOf(logfile);
  } catch (cause) {
    throw new OperationalError('CONFIG', `logfile ${logfile} cannot be written: ${errorText(cause)}`, { cause });
  }
}

/** Serializes thrown values, which need not be errors: pino's own serializer keeps the stack only for those. */
function serializeError(thrown: unknown): unknown {
  return thrown instanceof Error ? pino.stdSerializers.err(thrown) : errorText(thrown);
}

/** Turns pino's JSON lines into text. Logging is rare, so parsing them again is cheap enough. */
class TextLines implements LineSink {
  readonly #node: string;
  readonly #thread: string;
  readonly #sink: LineSink;

  constructor(node: string, thread: string, sink: LineSink) {
    this.#node = node;
    this.#thread = thread;
    this.#sink = sink;
  }

  write(line: string): void {
    const record = JSON.parse(line) as { level: string; time: string; msg?: string; fields?: Record<string, unknown> };
    let text = `${record.time} ${this.#node} ${record.level.toUpperCase()} ${this.#thread}: ${escapeControls(record.msg ?? '')}`;
    for (const [key, value] of Object.entries(record.fields ?? {}))
      text += ` ${escapeControls(key)}=${valueText(value)}`;
    this.#sink.write(`${text}\n`);
  }
}

function valueText(value: unknown): string {
  if (typeof value === 'string')
    return /^[^\s"=\\\p{Cc}]+$/u.test(value) ? value : escapeControls(JSON.stringify(value));
  return escapeControls(JSON.stringify(value) ?? 'undefined');
}

/**
 * Lets each key pass once in `everyMs`. The number of keys is bounded: beyond it all new ones count as one, such as
 * those of a peer that changes its address each time.
 */
export class LogLimiter {
  readonly #everyMs: number;
  readonly #keysMax: number;
  readonly #nowMs: () => number;
  readonly #keys = new Map<string, { untilMs: number; heldBack: number }>();

  constructor(everyMs: number, keysMax: number, nowMs: () => number) {
    this.#everyMs = everyMs;
    this.#keysMax = keysMax;
    this.#nowMs = nowMs;
  }

  /** Returns how many were held back since the last that passed; undefined: hold this one back too. */
  pass(key: string): number | undefined {
    const nowMs = this.#nowMs();
    let slot = this.#keys.get(key);
    if (slot === undefined) {
      if (this.#keys.size >= this.#keysMax) {
        for (const [old, { untilMs }] of this.#keys) if (untilMs <= nowMs) this.#keys.delete(old);
      }
      const shared = this.#keys.size >= this.#keysMax;
      slot = shared ? this.#keys.get('') : undefined;
      if (slot === undefined) {
        slot = { untilMs: -Infinity, heldBack: 0 };
        this.#keys.set(shared ? '' : key, slot);
      }
    }
    if (nowMs < slot.untilMs) {
      slot.heldBack++;
      return undefined;
    }
    const heldBack = slot.heldBack;
    slot.untilMs = nowMs + this.#everyMs;
    slot.heldBack = 0;
    return heldBack;
  }
}
