// Summarizes a run for the report, line by line.
import { greatest } from '../../base/extremes.ts';
import { commandClassOf } from './command-class.ts';
import {
  type BeginLine,
  type CallLine,
  type EndLine,
  type FaultLine,
  type FindingLine,
  type HistoryLine,
  outcomeOf,
} from './history-file.ts';

/** Spans that a chart has room for. */
const SPANS_MAX = 240;
const SPAN_MS_MIN = 250;

export interface Span {
  readonly answered: number;
  /** Undefined: nothing was answered. */
  readonly p50: number | undefined;
  readonly p99: number | undefined;
}

export interface Recovery {
  readonly fault: string;
  readonly wasLeader: boolean;
  /**
   * Longest time without an answer to a write during the fault. Writes sent before it don't count. Undefined: no other
   * was answered.
   */
  readonly ms: number | undefined;
}

/** The history may not name the leader, but `kill-leader` always strikes it. */
export const struckLeader = ({ fault, leader, nodes }: FaultLine): boolean =>
  fault === 'kill-leader' || (leader !== undefined && nodes.includes(leader));

export interface RunSummary {
  readonly begin: BeginLine | undefined;
  readonly end: EndLine | undefined;
  readonly lastMs: number;
  readonly outcomes: Readonly<Record<ReturnType<typeof outcomeOf>, number>>;
  readonly spanMs: number;
  readonly spans: readonly Span[];
  readonly faults: readonly FaultLine[];
  readonly recoveries: readonly Recovery[];
  readonly findings: readonly FindingLine[];
}

/** Returns the smallest value that this share of them does not exceed. */
export function quantile(sorted: ArrayLike<number>, share: number): number | undefined {
  return sorted[Math.max(0, Math.ceil(sorted.length * share) - 1)];
}

const isWrite = ({ command }: CallLine): boolean => commandClassOf(command[0] ?? '') === 'write';

export class RunSummarizer {
  /** Time of each answer, and its latency. */
  readonly #answers: number[] = [];
  /** Times at which each answered write was sent and answered, in order of the answers. */
  readonly #writes: number[] = [];
  readonly #outcomes = { answered: 0, refused: 0, unknown: 0, wrong: 0 };
  readonly #faults: FaultLine[] = [];
  readonly #findings: FindingLine[] = [];
  #begin: BeginLine | undefined;
  #end: EndLine | undefined;
  #lastMs = 0;

  add(line: HistoryLine): void {
    if ('begun' in line) this.#begin = line;
    else if ('ended' in line) this.#end = line;
    else if ('violated' in line) this.#findings.push(line);
    else if ('move' in line || 'switchover' in line || 'error' in line) return;
    else if ('fault' in line) this.#faults.push(line);
    else this.#called(line);
  }

  #called(line: CallLine): void {
    const { from, to } = line;
    const outcome = outcomeOf(line);
    this.#outcomes[outcome]++;
    if (to === null) return;
    this.#lastMs = Math.max(this.#lastMs, to);
    if (outcome !== 'answered') return;
    this.#answers.push(to, to - from);
    if (isWrite(line)) this.#writes.push(from, to);
  }

  finish(): RunSummary {
    const lastMs = greatest(
      this.#faults.map(({ to }) => to),
      Math.max(this.#lastMs, this.#end?.ended ?? 0),
    );
    const spanMs = Math.max(SPAN_MS_MIN, Math.ceil(lastMs / SPANS_MAX));
    return {
      begin: this.#begin,
      end: this.#end,
      lastMs,
      outcomes: this.#outcomes,
      spanMs,
      spans: this.#spans(lastMs, spanMs),
      faults: this.#faults,
      recoveries: this.#faults.map((fault) => this.#recovery(fault)),
      findings: this.#findings,
    };
  }

  #spans(lastMs: number, spanMs: number): Span[] {
    const spans: number[][] = Array.from({ length: Math.max(1, Math.ceil(lastMs / spanMs)) }, () => []);
    for (let i = 0; i < this.#answers.length; i += 2)
      spans[Math.max(0, Math.min(spans.length - 1, Math.floor(this.#answers[i]! / spanMs)))]!.push(
        this.#answers[i + 1]!,
      );
    return spans.map((latencies) => {
      const sorted = Float64Array.from(latencies).sort();
      return { answered: sorted.length, p50: quantile(sorted, 0.5), p99: quantile(sorted, 0.99) };
    });
  }

  #recovery(line: FaultLine): Recovery {
    const { fault, from, to } = line;
    const writes = this.#writes;
    let [low, high] = [0, writes.length / 2];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (writes[2 * middle + 1]! < from) low = middle + 1;
      else high = middle;
    }
    let ms: number | undefined;
    for (let [i, answeredMs] = [2 * low, from]; i < writes.length && answeredMs <= to; i += 2) {
      if (writes[i]! < from) continue;
      ms = Math.max(ms ?? 0, writes[i + 1]! - answeredMs);
      answeredMs = writes[i + 1]!;
    }
    return { fault, wasLeader: struckLeader(line), ms };
  }
}
