// Measures the commands of this node's clients for COMMANDLOG, SLOWLOG, LATENCY, MONITOR and the observers of usage.
//
// Invariants:
// - Nothing here affects what is applied.
// - A command that can't take long costs no look at the clock, unless such short times are asked for (isExact).
import { assert } from '../../base/assert.ts';
import type { SessionApi, WatchApi } from '../../commands/api.ts';
import type { CommandContext } from '../../commands/context.ts';
import type { CommandDeclaration } from '../../commands/declaration.ts';
import type { CommandHistogram, CommandLogType } from '../../commands/server/watching.ts';
import type { Args } from '../../resp/args.ts';
import { secretsOf } from '../config/secrets.ts';
import type { CommandWatcher, ServerHost } from '../host.ts';
import { push } from '../pubsub/client-feeds.ts';
import { Monitors } from '../sessions/monitors.ts';
import { CommandLog, keptArgs, requestBytesOf } from './command-log.ts';
import { HotKeys } from './hot-keys.ts';
import { LatencyEvents } from './latency-events.ts';
import { SlotUsage } from './slot-usage.ts';
import type { CommandStat } from './stats.ts';
import { Usage } from './usage.ts';

type Host = Pick<
  ServerHost,
  'clientMemory' | 'failed' | 'markDirty' | 'monotonicMs' | 'options' | 'sessions' | 'stats' | 'table'
>;

/** Sizes above which even a command of constant time may take long. */
const QUICK_ARGUMENTS_MAX = 64;
const QUICK_BYTES_MAX = 64 * 1024;
const EXACT_BELOW_US = 1000;
/** Most bytes of a request before its first argument and after its last. */
const FRAMING_BYTES_MAX = 32;

/** Reads a directive for which -1 means never. */
const orNever = (threshold: number): number => (threshold < 0 ? Infinity : threshold);

export class CommandWatch implements CommandWatcher {
  readonly logs: Readonly<Record<CommandLogType, CommandLog>>;
  readonly usage = new Usage(() => this.#chooseTiming());
  readonly slotUsage = new SlotUsage(this.usage);
  readonly hotKeys: HotKeys;
  readonly latency: LatencyEvents;
  readonly monitors: Monitors;
  leastMs = Infinity;
  leastReplyBytes = Infinity;
  #leastRequestBytes = Infinity;
  /** Limits above which every command is timed, and so comes to `took`. */
  #quickArgumentsMax = Infinity;
  #quickBytesMax = Infinity;
  readonly #server: Host;
  /** Start of the command being applied; −1: it is not timed. */
  #startMs = -1;
  /** Unsent bytes before the reply of the command being applied; −1: no command of a client here is. */
  #bytesBefore = -1;
  /** Connections whose command continues after its handler has returned. */
  readonly #heldUp = new Set<SessionApi>();

  constructor(server: Host) {
    const { clock, config } = server.options;
    const wallMs = (): number => clock.wallMs();
    this.#server = server;
    this.logs = {
      slow: new CommandLog(() => config.values['slowlog-max-len']),
      'large-request': new CommandLog(() => config.values['commandlog-large-request-max-len']),
      'large-reply': new CommandLog(() => config.values['commandlog-large-reply-max-len']),
    };
    this.hotKeys = new HotKeys(this.usage, server.options);
    this.latency = new LatencyEvents(() => config.values['latency-monitor-threshold'], wallMs);
    this.monitors = new Monitors({
      sessions: server.sessions,
      wallMs,
      push: (session, frame) => push(server, session, frame),
      takes: (session, bytes) => !server.clientMemory.closesForOutput(session, bytes),
    });
    this.configured();
  }

  configured(): void {
    const { values, clusterEnabled } = this.#server.options.config;
    this.leastMs = Math.min(
      orNever(values['slowlog-log-slower-than']) / 1000,
      values['latency-monitor-threshold'] || Infinity,
    );
    this.leastReplyBytes = orNever(values['commandlog-reply-larger-than']);
    this.#leastRequestBytes = orNever(values['commandlog-request-larger-than']);
    const isTiming = this.leastMs < Infinity;
    this.#quickArgumentsMax = isTiming ? QUICK_ARGUMENTS_MAX : Infinity;
    this.#quickBytesMax = Math.min(isTiming ? QUICK_BYTES_MAX : Infinity, this.#leastRequestBytes - FRAMING_BYTES_MAX);
    this.slotUsage.enable(clusterEnabled ? values['cluster-slot-stats-enabled'] : []);
    this.#chooseTiming();
    for (const log of Object.values(this.logs)) log.trim();
  }

  #chooseTiming(): void {
    const { 'slowlog-log-slower-than': slowerThanUs, 'latency-monitor-threshold': thresholdMs } =
      this.#server.options.config.values;
    const isLogging = slowerThanUs >= 0;
    const isExact = this.usage.isObserved || thresholdMs > 0 || (isLogging && slowerThanUs < EXACT_BELOW_US);
    this.#server.stats.timing = isExact ? 'all' : isLogging ? 'long' : 'none';
  }

  times(stat: CommandStat, args: Args): boolean {
    if (stat.isTimed) return true;
    const { count, ends, starts } = args;
    return count > this.#quickArgumentsMax || ends[count - 1]! - starts[0]! > this.#quickBytesMax;
  }

  starts({ args, sessionId, command, reply }: CommandContext): void {
    if (sessionId === 0 || command === undefined) return;
    this.#startMs = this.times(this.#server.stats.ofCommand(command), args) ? this.#server.monotonicMs() : -1;
    this.#bytesBefore = reply.pendingBytes ?? 0;
  }

  /** Records a finished command. Those of transactions and scripts are recorded one by one. */
  ran(context: CommandContext): void {
    if (this.monitors.size > 0 && context.sessionId !== 0) this.monitors.ran(context);
    if (context.isInScript) {
      if (this.usage.isObserved && context.sessionId !== 0) this.#recordUse(context, 0, 0, 0);
      return;
    }
    if (this.#bytesBefore < 0) return;
    const replyBytes = (context.reply.pendingBytes ?? 0) - this.#bytesBefore;
    this.#bytesBefore = -1;
    if (this.#startMs >= 0) this.took(context, this.#server.monotonicMs() - this.#startMs, replyBytes);
    else if (replyBytes >= this.leastReplyBytes) this.took(context, -1, replyBytes);
  }

  took(context: CommandContext, elapsedMs: number, replyBytes: number): void {
    const { args, sessionId, comeKey, command, waits, waitsHere } = context;
    if (command === undefined) return;
    const { isObserved } = this.usage;
    const mayBeLarge = args.end(args.count - 1) - args.start(0) + FRAMING_BYTES_MAX > this.#leastRequestBytes;
    const requestBytes = isObserved || mayBeLarge ? requestBytesOf(args) : 0;
    if (isObserved) this.#recordUse(context, Math.max(0, elapsedMs), comeKey === 0 ? requestBytes : 0, replyBytes);
    const isLargeRequest = comeKey === 0 && requestBytes >= this.#leastRequestBytes;
    const hasEnded = waits === undefined && waitsHere === undefined;
    const isLargeReply = hasEnded && replyBytes >= this.leastReplyBytes;
    const isSlow = hasEnded && elapsedMs >= this.leastMs;
    const session = isLargeRequest || isLargeReply || isSlow ? this.#server.sessions.get(sessionId) : undefined;
    if (session === undefined) return;
    const kept = (): readonly string[] => keptArgs(args, secretsOf(command, args));
    if (isSlow && !this.#heldUp.has(session)) this.#noteTime(session, command, kept, elapsedMs);
    if (isLargeRequest) this.#log('large-request', session, command, kept, requestBytes);
    if (isLargeReply) this.#log('large-reply', session, command, kept, replyBytes);
  }

  #recordUse(context: CommandContext, elapsedMs: number, requestBytes: number, replyBytes: number): void {
    const { args, comeKey, command, db, isInScript } = context;
    if (command === undefined) return;
    const hasWaited = comeKey !== 0;
    this.usage.record({
      command,
      args,
      db: db.number,
      isInScript,
      hasWaited,
      us: elapsedMs * 1000,
      requestBytes,
      replyBytes,
    });
  }

  #noteTime(session: SessionApi, command: CommandDeclaration, kept: () => readonly string[], elapsedMs: number): void {
    this.latency.took(command.flags.includes('fast') ? 'fast-command' : 'command', elapsedMs);
    const tookUs = Math.floor(elapsedMs * 1000);
    if (tookUs >= orNever(this.#server.options.config.values['slowlog-log-slower-than']))
      this.#log('slow', session, command, kept, tookUs);
  }

  #log(
    type: CommandLogType,
    session: SessionApi,
    command: CommandDeclaration,
    kept: () => readonly string[],
    amount: number,
  ): void {
    if (command.flags.includes('skip_slowlog')) return;
    if (type === 'slow') this.#server.stats.countSlow(command, amount);
    const atSeconds = Math.floor(this.#server.options.clock.wallMs() / 1000);
    this.logs[type].add({ atSeconds, amount, args: kept(), addr: session.info.addr, name: session.name });
  }

  // --- WatchApi

  holdsUp({ args, command, session }: Parameters<WatchApi['holdsUp']>[0]): () => void {
    assert(command !== undefined, 'a command must be running');
    const kept = keptArgs(args, secretsOf(command, args));
    const startMs = this.#server.monotonicMs();
    this.#heldUp.add(session);
    return () => {
      this.#heldUp.delete(session);
      this.#noteTime(session, command, () => kept, this.#server.monotonicMs() - startMs);
    };
  }

  monitor(session: SessionApi): void {
    const found = this.#server.sessions.get(session.id);
    if (found !== undefined) this.monitors.add(found);
  }

  histograms(names?: readonly string[]): readonly CommandHistogram[] {
    const { stats, table } = this.#server;
    const wanted = names?.map((name) => name.toLowerCase());
    const found: CommandHistogram[] = [];
    for (const [spec, { calls, histogram }] of stats.byCommand) {
      const name = table.fullName(spec);
      const buckets = histogram?.buckets(calls) ?? [];
      const isWanted = wanted === undefined || wanted.includes(name) || wanted.includes(name.replace(/\|.*/, ''));
      if (isWanted && buckets.length > 0) found.push({ name, calls, buckets });
    }
    return found;
  }
}
