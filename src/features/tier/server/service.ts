// Runs a node's tier: fetches for reads, does the work that no command pays for, and tells the operator.
import type { ServerHost } from '../../../server/host.ts';
import type { MetricsText } from '../../../server/info/metrics-text.ts';
import type { InfoPart, Service } from '../../../server/service.ts';
import type { Tier } from '../../../store/tier/tier.ts';
import { figuresOf, infoOf, writeMetrics } from './figures.ts';
import { ReadFetches } from './read-fetches.ts';

/** Keys between two looks at the clock, and the time for cooling in one turn. */
const ROUND_LOOKS = 128;
const SLICE_MS = 1;
const REST_MS = 2;
/** Least time between two log lines about a disk that takes no more. */
const WARN_MS = 600_000;
/** Time for which the disk must have taken nothing. A nearly full one has no room while compaction is under way. */
const FULL_MS_MIN = 1000;
/** Least time for which a fetched value waits for its reader, unless newer ones displace it. */
const PASSING_MS = 5000;

export function start(server: ServerHost): Service {
  const { tier } = server.engine.machine.definition;
  return tier === undefined ? {} : new TierService(server, tier);
}

class TierService implements Service {
  readonly info: readonly InfoPart[] = [
    {
      section: 'tier',
      own: { title: 'Tier', after: 'memory', byDefault: true },
      fields: () => infoOf(figuresOf(this.#server, this.#tier)),
    },
  ];
  readonly #server: ServerHost;
  readonly #tier: Tier;
  readonly #fetches: ReadFetches;
  #isCooling = false;
  #shedMs = -Infinity;
  #warnedMs = -Infinity;
  #fullSinceMs = Infinity;

  constructor(server: ServerHost, tier: Tier) {
    this.#server = server;
    this.#tier = tier;
    this.#fetches = new ReadFetches(server);
    server.checks.add(this.#fetches);
  }

  tick(nowMs: number): void {
    const { engine, log } = this.#server;
    this.#fetches.dropClosed();
    if (!engine.machine.bootstrapped) return;
    const cold = engine.machine.keyspace.cold!;
    const { extents } = cold;
    this.#fullSinceMs = extents.takesNothing ? Math.min(this.#fullSinceMs, nowMs) : Infinity;
    if (nowMs - this.#fullSinceMs >= FULL_MS_MIN && nowMs - this.#warnedMs >= WARN_MS) {
      this.#warnedMs = nowMs;
      log.warn(
        { fileBytes: extents.fileBytes, reason: this.#tier.writeFailure ?? 'it is full' },
        'the disk of the tier takes no more values: they stay in memory, and writes get OOM when that is full',
      );
    }
    if (nowMs - this.#shedMs >= PASSING_MS) {
      this.#shedMs = nowMs;
      cold.shedOld();
    }
    extents.tend();
    if (!this.#isCooling) this.#cool();
  }

  /** Cools for one slice. Goes on soon if that has freed memory; a search in vain gets only one slice each tick. */
  #cool(): void {
    const server = this.#server;
    const { machine } = server.engine;
    this.#isCooling = false;
    if (!machine.bootstrapped) return;
    const { keyspace } = machine;
    const { residentBytes } = keyspace;
    const untilMs = server.monotonicMs() + SLICE_MS;
    // The simulation's clock stands still meanwhile.
    for (let rounds = 0; rounds < ROUND_LOOKS && server.monotonicMs() < untilMs; rounds++)
      if (!keyspace.coolStep(ROUND_LOOKS)) return;
    this.#isCooling = keyspace.residentBytes < residentBytes;
    if (this.#isCooling) server.options.clock.after(REST_MS, () => this.#cool());
  }

  writeMetrics(text: MetricsText): void {
    writeMetrics(text, figuresOf(this.#server, this.#tier));
  }
}
