// Takes samples of a node's work for the charts. Reads existing counters every few seconds, so commands cost nothing
// more.
import { assert } from '../../base/assert.ts';
import { greatest } from '../../base/extremes.ts';
import type { ServerHost } from '../host.ts';
import { REQUEST_BUCKETS_US } from '../info/request-latency.ts';

type Host = Pick<ServerHost, 'engine' | 'group' | 'options' | 'sessions' | 'stats'>;

/** Fields in the order of a sample's numbers. Rates are per second since the last sample. */
export const SAMPLE_FIELDS = [
  /** Unix time in seconds. */
  'time',
  'reads',
  'writes',
  /** Average and 99th percentile of commands' durations, µs. */
  'meanUs',
  'p99Us',
  /** Average time from a write's arrival at the leader to its reply, µs; 0: none was led here. */
  'writeUs',
  /** Load of the engine thread, 0 to 1. */
  'busy',
  'memoryBytes',
  'clients',
  'inputBytes',
  'outputBytes',
  'keys',
  /** Average wait of an entry for the leader's own disk, µs; 0: none was led here. */
  'fsyncUs',
  'logBytes',
  /** Time from request to reply, µs: averages of reads and of writes, and the 99th percentile of both. 0: none came. */
  'readReplyUs',
  'writeReplyUs',
  'replyP99Us',
] as const;

export type Sample = readonly number[];

interface Counters {
  readonly monotonicMs: number;
  readonly reads: number;
  readonly writes: number;
  readonly usec: number;
  /** Calls by the upper limit of their duration, µs. */
  readonly buckets: ReadonlyMap<number, number>;
  readonly readReplies: number;
  readonly readReplyUs: number;
  readonly writeReplies: number;
  readonly writeReplyUs: number;
  /** Requests in each bucket of REQUEST_BUCKETS_US. */
  readonly replyCounts: Float64Array;
  readonly ledEntries: number;
  readonly ledUs: number;
  readonly fsyncUs: number;
  readonly busySeconds: number;
  readonly inputBytes: number;
  readonly outputBytes: number;
}

function countersOf({ engine, options, stats }: Host): Counters {
  let [reads, writes, usec] = [0, 0, 0];
  const buckets = new Map<number, number>();
  for (const [command, stat] of stats.byCommand) {
    if (command.flags.includes('write')) writes += stat.calls;
    else reads += stat.calls;
    usec += stat.usec;
    let before = 0;
    for (const [us, calls] of stat.histogram?.buckets(stat.calls) ?? []) {
      buckets.set(us, (buckets.get(us) ?? 0) + calls - before);
      before = calls;
    }
  }
  const led = engine.timings.total;
  const { read, write } = stats.requests;
  return {
    monotonicMs: options.clock.monotonicMs(),
    reads,
    writes,
    usec,
    buckets,
    readReplies: read.count,
    readReplyUs: read.sumUs,
    writeReplies: write.count,
    writeReplyUs: write.sumUs,
    replyCounts: read.counts.map((count, i) => count + write.counts[i]!),
    ledEntries: led.count,
    ledUs: led.sumUs,
    fsyncUs: engine.timings.fsync.sumUs,
    busySeconds: options.process().busySeconds,
    inputBytes: stats.inputBytes,
    outputBytes: stats.outputBytes,
  };
}

/** Returns the 99th percentile. */
function p99Of(now: ReadonlyMap<number, number>, before: ReadonlyMap<number, number>): number {
  const calls = [...now]
    .map(([us, count]) => [us, Math.max(0, count - (before.get(us) ?? 0))] as const)
    .sort(([a], [b]) => a - b);
  let left = 0.99 * calls.reduce((sum, [, count]) => sum + count, 0);
  if (left === 0) return 0;
  for (const [us, count] of calls) {
    // Buckets double in length. The place within one is estimated from its number of calls.
    if (count >= left) return us / 2 + (us / 2) * (left / count);
    left -= count;
  }
  return calls.at(-1)?.[0] ?? 0;
}

/** Returns the 99th percentile of the requests between two samples, placed within its bucket as Prometheus does. */
function replyP99Of(now: Float64Array, before: Float64Array): number {
  const counts = now.map((count, i) => Math.max(0, count - before[i]!));
  let left = 0.99 * counts.reduce((sum, count) => sum + count, 0);
  if (left === 0) return 0;
  for (const [i, us] of REQUEST_BUCKETS_US.entries()) {
    const fromUs = REQUEST_BUCKETS_US[i - 1] ?? 0;
    if (counts[i]! >= left) return fromUs + ((us - fromUs) * left) / counts[i]!;
    left -= counts[i]!;
  }
  return REQUEST_BUCKETS_US.at(-1)!;
}

export class Sampler {
  readonly #server: Host;
  #before: Counters;

  constructor(server: Host) {
    this.#server = server;
    this.#before = countersOf(server);
  }

  take(): Sample {
    const server = this.#server;
    const [before, now] = [this.#before, countersOf(server)];
    this.#before = now;
    const seconds = Math.max(0.001, (now.monotonicMs - before.monotonicMs) / 1000);
    // CONFIG RESETSTAT resets the counters.
    const grown = (name: Exclude<keyof Counters, 'buckets' | 'replyCounts'>): number =>
      now[name] >= before[name] ? now[name] - before[name] : now[name];
    const { machine } = server.engine;
    const keyspace = machine.bootstrapped ? machine.keyspace : undefined;
    let keys = 0;
    for (let number = 0; keyspace !== undefined && number < keyspace.databases; number++)
      keys += keyspace.database(number).size;
    const calls = grown('reads') + grown('writes');
    const sample = [
      server.options.clock.wallMs() / 1000,
      grown('reads') / seconds,
      grown('writes') / seconds,
      calls === 0 ? 0 : grown('usec') / calls,
      p99Of(now.buckets, before.buckets),
      grown('ledEntries') === 0 ? 0 : grown('ledUs') / grown('ledEntries'),
      Math.min(1, grown('busySeconds') / seconds),
      keyspace?.usedBytes ?? 0,
      server.sessions.size,
      grown('inputBytes') / seconds,
      grown('outputBytes') / seconds,
      keys,
      grown('ledEntries') === 0 ? 0 : grown('fsyncUs') / grown('ledEntries'),
      server.group.log.bytes,
      grown('readReplies') === 0 ? 0 : grown('readReplyUs') / grown('readReplies'),
      grown('writeReplies') === 0 ? 0 : grown('writeReplyUs') / grown('writeReplies'),
      replyP99Of(now.replyCounts, before.replyCounts),
    ];
    assert(sample.length === SAMPLE_FIELDS.length, 'a sample must have all fields');
    return sample;
  }
}

/** Fields whose highest value represents merged samples; others are averaged. */
const BY_HIGHEST = new Set(['p99Us', 'replyP99Us', 'time']);

export class Samples {
  readonly #numbers: Float64Array;
  readonly #capacity: number;
  #count = 0;

  constructor(capacity: number) {
    this.#capacity = capacity;
    this.#numbers = new Float64Array(capacity * SAMPLE_FIELDS.length);
  }

  add(sample: Sample): void {
    this.#numbers.set(sample, (this.#count++ % this.#capacity) * SAMPLE_FIELDS.length);
  }

  /**
   * Returns a list of numbers for each field, oldest first. More than `most` samples are merged with their neighbours.
   */
  since(time: number, most: number): number[][] {
    const rows: Float64Array[] = [];
    for (let i = Math.max(0, this.#count - this.#capacity); i < this.#count; i++) {
      const at = (i % this.#capacity) * SAMPLE_FIELDS.length;
      if (this.#numbers[at]! > time) rows.push(this.#numbers.subarray(at, at + SAMPLE_FIELDS.length));
    }
    const each = Math.max(1, Math.ceil(rows.length / most));
    const groups = Array.from({ length: Math.ceil(rows.length / each) }, (_, i) =>
      rows.slice(i * each, (i + 1) * each),
    );
    return SAMPLE_FIELDS.map((field, column) =>
      groups.map((group) => {
        const values = group.map((row) => row[column]!);
        const value = BY_HIGHEST.has(field)
          ? greatest(values)
          : values.reduce((sum, one) => sum + one, 0) / values.length;
        return Math.round(value * 1000) / 1000;
      }),
    );
  }
}
