// Counters for INFO, for this node only. CONFIG RESETSTAT resets them.
import type { CommandDeclaration } from '../../commands/declaration.ts';
import { ClientCounts } from './client-counts.ts';
import { CrossSlotCounts } from './cross-slot.ts';
import { RequestHistogram, type RequestLatency } from './request-latency.ts';

/** Error codes counted separately, as in Redis 7.2. */
const ERROR_CODES_MAX = 128;
/** Counter for all further codes. */
const MORE_ERROR_CODES = 'ERRORSTATS_OVERFLOW';
/** Longest code that is counted separately; a longer one counts as ERR, as in Redis. */
const ERROR_CODE_CHARS_MAX = 30;

/** Calls of a command that are all timed. After that, one in as many stands for all. */
const TIMED_CALLS = 64;

const BUCKETS = 21;
/** Returns the bucket's upper limit in µs, as in Redis. */
const bucketUs = (i: number): number => Math.floor((2 ** (i + 10) + 2 ** (i + 3)) / 1000);
/** All buckets but the last, which is open. */
export const LATENCY_BUCKETS_US: readonly number[] = Array.from({ length: BUCKETS - 1 }, (_, i) => bucketUs(i));

/** Durations of one command's calls, in buckets that double from 1.024 µs to a second. */
class Histogram {
  readonly #counts = new Float64Array(BUCKETS);
  #total = 0;

  add(elapsedMs: number, calls: number): void {
    const ns = Math.min(elapsedMs * 1e6, 1e9);
    this.#counts[Math.max(0, 22 - Math.clz32(ns))]! += calls;
    this.#total += calls;
  }

  /** Returns how many of `calls` took no longer than each limit in µs. Calls that were not timed are extrapolated. */
  buckets(calls: number): Array<readonly [us: number, calls: number]> {
    const buckets: Array<readonly [number, number]> = [];
    let sum = 0;
    this.#counts.forEach((count, i) => {
      if (count === 0) return;
      sum += count;
      buckets.push([bucketUs(i), Math.round((sum / this.#total) * calls)]);
    });
    return buckets;
  }
}

/** Calls that went into the slow log. */
export class SlowCalls {
  count = 0;
  sumUs = 0;
  longestUs = 0;

  add(us: number): void {
    this.count++;
    this.sumUs += us;
    this.longestUs = Math.max(this.longestUs, us);
  }
}

export class EventCounts {
  /** Runs of one client's commands that were dispatched together. */
  pipelines = 0;
  /** Writes that were answered without the log, and tries that stopped and went to the log. */
  unloggedWrites = 0;
  stoppedTries = 0;
  /** Waits to catch up with the log that were given up or skipped (catch-up.ts). */
  missedCatchUps = 0;
  /** Clients that were closed for client-query-buffer-limit, and for client-output-buffer-limit. */
  inputLimitCloses = 0;
  outputLimitCloses = 0;
  /** Subscribers and tracking clients that were closed because they may have missed messages. */
  gapCloses = 0;
  /** Times that PUBLISH stopped waiting for a member. */
  publishTimeouts = 0;
  /** Records that have stayed half done, whichever node their client is on. */
  cutRecords = 0;
  /** Scripts and transactions whose writes were undone, likewise. */
  undoneScripts = 0;
  readonly slow = new SlowCalls();
  /** Refusals by their reason in ACL LOG. */
  readonly denied = { auth: 0, command: 0, key: 0, channel: 0, database: 0 };
}

/** Reads from one thread's sockets, and writes to them. */
export interface ThreadTraffic {
  reads: number;
  writes: number;
}

export class CommandStat {
  calls = 0;
  usec = 0;
  rejected = 0;
  failed = 0;
  /** True if every call must be timed (command-watch.ts). */
  isTimed = false;
  histogram: Histogram | undefined;
  slow: SlowCalls | undefined;

  /** Returns whether to time the next call. Reading the clock costs time. */
  get timesNext(): boolean {
    return this.calls < TIMED_CALLS || this.calls % TIMED_CALLS === 0;
  }

  /** `elapsedMs`: negative if not timed. `isSample`: timed as a sample, and may stand for others. */
  count(elapsedMs: number, failed: boolean, isSample = true): void {
    if (elapsedMs >= 0) {
      const calls = isSample && this.calls >= TIMED_CALLS ? TIMED_CALLS : 1;
      this.usec += elapsedMs * 1000 * calls;
      (this.histogram ??= new Histogram()).add(elapsedMs, calls);
    }
    this.calls++;
    if (failed) this.failed++;
  }

  /** Keeps the object, since calls under way refer to it. */
  reset(): void {
    this.calls = this.usec = this.rejected = this.failed = 0;
    this.histogram = this.slow = undefined;
  }
}

/** Commands timed at each call: none, those that may take long, or all. */
export type Timing = 'none' | 'long' | 'all';

function isTimed({ complexity, flags }: CommandDeclaration, timing: Timing): boolean {
  return timing === 'all' || (timing === 'long' && !flags.includes('fast') && complexity !== 'O(1)');
}

/** Average growth of a counter. */
class Rate {
  readonly #samples = new Array<number>(16).fill(0);
  #at = 0;
  #before = 0;

  sample(total: number, elapsedMs: number): void {
    this.#samples[this.#at] = ((total - this.#before) * 1000) / elapsedMs;
    this.#at = (this.#at + 1) % this.#samples.length;
    this.#before = total;
  }

  get perSecond(): number {
    return Math.round(this.#samples.reduce((sum, x) => sum + x, 0) / this.#samples.length);
  }

  reset(): void {
    this.#samples.fill(0);
    this.#before = 0;
  }
}

export class Stats {
  connections = 0;
  rejectedConnections = 0;
  commands = 0;
  inputBytes = 0;
  outputBytes = 0;
  /** Reads from sockets, and writes to them. */
  reads = 0;
  writes = 0;
  errors = 0;
  evictedClients = 0;
  evictions = 0;
  /** Reads that met an expired key and had it deleted. */
  expiredReads = 0;
  /** Error replies by their prefix. Scripts choose their errors freely, so length and number are limited. */
  readonly errorCodes = new Map<string, number>();
  readonly #byCommand = new Map<CommandDeclaration, CommandStat>();
  /** Last answer of `ofCommand`, which is asked several times for each command. */
  #lastSpec: CommandDeclaration | undefined;
  #lastStat: CommandStat | undefined;
  events = new EventCounts();
  readonly #byThread = new Map<number, ThreadTraffic>();
  readonly clients = new ClientCounts();
  readonly crossSlot = new CrossSlotCounts();
  readonly requests: RequestLatency = { read: new RequestHistogram(), write: new RequestHistogram() };
  readonly commandRate = new Rate();
  readonly inputRate = new Rate();
  readonly outputRate = new Rate();
  #timing: Timing = 'none';

  set timing(timing: Timing) {
    this.#timing = timing;
    for (const [spec, stat] of this.#byCommand) stat.isTimed = isTimed(spec, timing);
  }

  countError(text: string): void {
    this.errors++;
    const space = text.slice(0, ERROR_CODE_CHARS_MAX + 1).indexOf(' ');
    const prefix = space < 0 ? 'ERR' : text.slice(0, space);
    const known = this.errorCodes.get(prefix);
    if (known !== undefined) return void this.errorCodes.set(prefix, known + 1);
    // Copy the prefix: a slice would keep the whole text in memory.
    const code =
      this.errorCodes.size < ERROR_CODES_MAX ? Buffer.from(prefix, 'latin1').toString('latin1') : MORE_ERROR_CODES;
    this.errorCodes.set(code, (this.errorCodes.get(code) ?? 0) + 1);
  }

  countWrite(bytes: number): void {
    this.outputBytes += bytes;
    this.writes++;
  }

  countCall(command: CommandDeclaration, outcome: 'done' | 'failed' | 'rejected'): void {
    const stat = this.ofCommand(command);
    if (outcome === 'rejected') stat.rejected++;
    else stat.count(-1, outcome === 'failed');
  }

  countSlow(command: CommandDeclaration, us: number): void {
    this.events.slow.add(us);
    (this.ofCommand(command).slow ??= new SlowCalls()).add(us);
  }

  ofThread(number: number): ThreadTraffic {
    let traffic = this.#byThread.get(number);
    if (traffic === undefined) this.#byThread.set(number, (traffic = { reads: 0, writes: 0 }));
    return traffic;
  }

  ofCommand(spec: CommandDeclaration): CommandStat {
    if (spec === this.#lastSpec) return this.#lastStat!;
    const counted = spec.written ?? spec.alone ?? spec;
    let stat = this.#byCommand.get(counted);
    if (stat === undefined) {
      stat = new CommandStat();
      stat.isTimed = isTimed(counted, this.#timing);
      this.#byCommand.set(counted, stat);
    }
    this.#lastSpec = spec;
    this.#lastStat = stat;
    return stat;
  }

  get byCommand(): ReadonlyMap<CommandDeclaration, CommandStat> {
    return new Map([...this.#byCommand].filter(([, { calls, rejected }]) => calls + rejected > 0));
  }

  /** Runs about ten times a second. */
  sample(elapsedMs: number): void {
    if (elapsedMs <= 0) return;
    this.commandRate.sample(this.commands, elapsedMs);
    this.inputRate.sample(this.inputBytes, elapsedMs);
    this.outputRate.sample(this.outputBytes, elapsedMs);
  }

  reset(): void {
    this.connections = 0;
    this.rejectedConnections = 0;
    this.commands = 0;
    this.inputBytes = 0;
    this.outputBytes = 0;
    this.reads = 0;
    this.writes = 0;
    this.errors = 0;
    this.evictedClients = 0;
    this.evictions = 0;
    this.expiredReads = 0;
    this.events = new EventCounts();
    for (const traffic of this.#byThread.values()) traffic.reads = traffic.writes = 0;
    this.errorCodes.clear();
    this.crossSlot.counts.clear();
    for (const stat of this.#byCommand.values()) stat.reset();
    for (const histogram of Object.values(this.requests)) histogram.reset();
    for (const rate of [this.commandRate, this.inputRate, this.outputRate]) rate.reset();
  }
}
