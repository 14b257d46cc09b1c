// Writes and reads a run's history: lines of JSON, in the order in which events ended.
import fs from 'node:fs';
import { createInterface } from 'node:readline';
import { errorText, OperationalError } from '../../base/errors.ts';
import { creationMode } from '../../platform/create.ts';
import type { Answer } from './models.ts';

/** Times are milliseconds since the start; null: never. */
export interface CallLine {
  readonly workload: string;
  readonly client: number;
  readonly node: string;
  readonly from: number;
  readonly to: number | null;
  readonly command: readonly string[];
  readonly reply?: Answer;
  readonly refused?: string;
  readonly unknown?: string;
  readonly wrong?: string;
}

const OUTCOMES = ['answered', 'refused', 'unknown', 'wrong'] as const;

export const outcomeOf = (line: CallLine): (typeof OUTCOMES)[number] =>
  OUTCOMES.find((kind) => kind !== 'answered' && line[kind] !== undefined) ?? 'answered';

export interface FaultLine {
  readonly fault: string;
  readonly nodes: readonly string[];
  /** Leader at the start of the fault, if known. */
  readonly leader?: string;
  readonly from: number;
  readonly to: number;
  /** Only the faults of a sick node have it. */
  readonly service?: ServiceLine;
}

/** Service during a fault (service-check.ts). The first three times are those of the healthy node that fared worst. */
export interface ServiceLine {
  /** `undecided`: the machine itself was slow enough to explain the breaches. */
  readonly verdict: 'kept' | 'broken' | 'undecided';
  readonly breaches: readonly string[];
  /** Longest time without an acknowledged write. */
  readonly gapMs: number;
  /** Median write at the end of the fault; undefined: none was acknowledged. */
  readonly medianMs?: number;
  readonly usualMs: number;
  readonly sickGapMs: number;
  /** Way in which the sick node has shown that it is sick, if any. */
  readonly said?: 'log line' | '/ready fails' | '/ready is silent' | undefined;
}

export interface FindingLine {
  readonly violated: string;
  readonly workload: string;
  readonly calls?: readonly Partial<CallLine>[];
}

/** First line of the history. */
export interface BeginLine {
  /** In ISO 8601. */
  readonly begun: string;
  readonly release: string;
  readonly seed: number;
  readonly nodes: number;
  readonly faults: readonly string[];
  readonly workloads: readonly string[];
}

/** Last line of the history. */
export interface EndLine {
  readonly ended: number;
  /** Histories that took too long to judge. */
  readonly undecided: number;
}

/** Fault that could not be caused. */
interface FailedFaultLine {
  readonly fault: string;
  readonly error: string;
}

/** Move of slots that has ended, with its error if it failed. */
interface MoveLine {
  readonly move: string;
  readonly at: number;
  readonly error?: string;
}

/** Switchover to the named cluster, with its error if it did not happen. */
interface SwitchoverLine {
  readonly switchover: string;
  readonly at: number;
  readonly error?: string;
}

export type HistoryLine =
  CallLine | FaultLine | FailedFaultLine | MoveLine | SwitchoverLine | FindingLine | BeginLine | EndLine;

export class HistoryFile {
  readonly path: string;
  readonly #stream: fs.WriteStream;
  readonly #startedMs: number;
  #error: Error | undefined;

  constructor(path: string, startedMs: number) {
    this.path = path;
    this.#startedMs = startedMs;
    this.#stream = fs.createWriteStream(path, { flags: 'wx', mode: creationMode() });
    this.#stream.on('error', (error) => (this.#error = error));
  }

  /** Returns milliseconds since the start of the run. */
  at(ms: number): number {
    return Math.round((ms - this.#startedMs) * 1000) / 1000;
  }

  write(line: object): void {
    if (this.#error !== undefined) throw this.#error;
    this.#stream.write(`${JSON.stringify(line)}\n`);
  }

  /** Gives a checker's calls the fields of this file. */
  callsOf(calls: readonly object[], nameOf: (node: number) => string): object[] {
    return calls.map((call) => {
      const { calledMs, returnedMs, args, node, ...rest } = call as {
        calledMs?: number;
        returnedMs?: number;
        args?: readonly string[];
        node?: number;
      };
      if (calledMs === undefined || returnedMs === undefined || node === undefined) return call;
      return {
        ...rest,
        node: nameOf(node),
        from: this.at(calledMs),
        to: returnedMs === Infinity ? null : this.at(returnedMs),
        command: args,
      };
    });
  }

  async end(): Promise<void> {
    if (this.#error !== undefined) throw this.#error;
    await new Promise<void>((resolve, reject) => {
      this.#stream.once('error', reject);
      this.#stream.end(resolve);
    });
  }
}

export async function* readHistory(path: string): AsyncGenerator<HistoryLine> {
  let number = 0;
  try {
    for await (const line of createInterface({ input: fs.createReadStream(path), crlfDelay: Infinity })) {
      number++;
      if (line !== '') yield JSON.parse(line) as HistoryLine;
    }
  } catch (thrown) {
    throw new OperationalError(
      'CONFIG',
      `${path} is not a chaos history${number === 0 ? '' : `: line ${number}`}: ${errorText(thrown)}`,
      { cause: thrown },
    );
  }
}
