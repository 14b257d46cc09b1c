// Measures the commands of this node's clients for SLOWLOG, LATENCY and MONITOR.
//
// Invariants:
// - Nothing here affects what is applied.
// - A command that can't take long costs no look at the clock, unless such short times are asked for (isExact).
import { assert } from '../../base/assert.ts';
import type { SessionApi, WatchApi } from '../../commands/api.ts';
import type { CommandContext } from '../../commands/context.ts';
import type { CommandDeclaration } from '../../commands/declaration.ts';
import type { CommandHistogram } from '../../commands/watching.ts';
import type { Args } from '../../resp/args.ts';
import { secretsOf } from '../config/secrets.ts';
import type { CommandWatcher, ServerHost } from '../host.ts';
import { push } from '../pubsub/client-feeds.ts';
import { Monitors } from '../sessions/monitors.ts';
import { LatencyEvents } from './latency-events.ts';
import { keptWords, SlowLog } from './slow-log.ts';
import type { CommandStat } from './stats.ts';

type Host = Pick<
  ServerHost,
  'clientMemory' | 'failed' | 'markDirty' | 'monotonicMs' | 'options' | 'sessions' | 'stats' | 'table'
>;

/** Sizes above which even a command of constant time may take long. */
const QUICK_ARGUMENTS_MAX = 64;
const QUICK_BYTES_MAX = 64 * 1024;
const EXACT_BELOW_US = 1000;

export class CommandWatch implements CommandWatcher {
  readonly slowLog: SlowLog;
  readonly latency: LatencyEvents;
  readonly monitors: Monitors;
  leastMs = Infinity;
  readonly #server: Host;
  /** Start of the command being applied; −1: it is not timed. */
  #startMs = -1;
  #command: CommandDeclaration | undefined;
  #stat: CommandStat | undefined;
  /** Connections whose command continues after its handler has returned. */
  readonly #heldUp = new Set<SessionApi>();

  constructor(server: Host) {
    const { clock, config } = server.options;
    const wallMs = (): number => clock.wallMs();
    this.#server = server;
    this.slowLog = new SlowLog(() => config.values['slowlog-max-len']);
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
    const { 'slowlog-log-slower-than': slowerThanUs, 'latency-monitor-threshold': thresholdMs } =
      this.#server.options.config.values;
    const isLogging = slowerThanUs >= 0;
    this.leastMs = Math.min(isLogging ? slowerThanUs / 1000 : Infinity, thresholdMs > 0 ? thresholdMs : Infinity);
    const isExact = thresholdMs > 0 || (isLogging && slowerThanUs < EXACT_BELOW_US);
    this.#server.stats.timing = isExact ? 'all' : isLogging ? 'long' : 'none';
    this.slowLog.trim();
  }

  times(stat: CommandStat, args: Args): boolean {
    if (stat.isTimed) return true;
    const { count, ends, starts } = args;
    return (count > QUICK_ARGUMENTS_MAX || ends[count - 1]! - starts[0]! > QUICK_BYTES_MAX) && this.leastMs < Infinity;
  }

  starts({ args, client, command }: CommandContext): void {
    if (client === 0 || command === undefined) return;
    if (command !== this.#command) {
      this.#command = command;
      this.#stat = this.#server.stats.ofCommand(command);
    }
    this.#startMs = this.times(this.#stat!, args) ? this.#server.monotonicMs() : -1;
  }

  /** Records a finished command. Those of transactions and scripts are recorded one by one. */
  ran(context: CommandContext): void {
    if (this.monitors.size > 0 && context.client !== 0) this.monitors.ran(context);
    if (this.#startMs < 0 || context.isInScript) return;
    const elapsedMs = this.#server.monotonicMs() - this.#startMs;
    this.#startMs = -1;
    if (elapsedMs >= this.leastMs) this.took(context, elapsedMs);
  }

  took({ args, client, command, waits, waitsHere }: CommandContext, elapsedMs: number): void {
    if (command === undefined || waits !== undefined || waitsHere !== undefined) return;
    const session = this.#server.sessions.get(client);
    if (session !== undefined && !this.#heldUp.has(session))
      this.#note(session, command, () => keptWords(args, secretsOf(command, args)), elapsedMs);
  }

  #note(session: SessionApi, { flags }: CommandDeclaration, words: () => readonly string[], elapsedMs: number): void {
    this.latency.took(flags.includes('fast') ? 'fast-command' : 'command', elapsedMs);
    const { clock, config } = this.#server.options;
    const slowerThanUs = config.values['slowlog-log-slower-than'];
    const tookUs = Math.floor(elapsedMs * 1000);
    if (slowerThanUs < 0 || tookUs < slowerThanUs || flags.includes('skip_slowlog')) return;
    const {
      info: { addr },
      name,
    } = session;
    this.slowLog.add({ atSeconds: Math.floor(clock.wallMs() / 1000), tookUs, words: words(), addr, name });
  }

  // --- WatchApi

  holdsUp({ args, command, session }: Parameters<WatchApi['holdsUp']>[0]): () => void {
    assert(command !== undefined, 'a command must be running');
    const words = keptWords(args, secretsOf(command, args));
    const startMs = this.#server.monotonicMs();
    this.#heldUp.add(session);
    return () => {
      this.#heldUp.delete(session);
      this.#note(session, command, () => words, this.#server.monotonicMs() - startMs);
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
      const steps = histogram?.steps(calls) ?? [];
      const isWanted = wanted === undefined || wanted.includes(name) || wanted.includes(name.replace(/\|.*/, ''));
      if (isWanted && steps.length > 0) found.push({ name, calls, steps });
    }
    return found;
  }
}
