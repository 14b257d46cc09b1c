// Gathers the metrics that INFO lacks.
import type { PoisonState } from '../../base/interfaces/link.ts';
import type { ServerHost } from '../host.ts';
import type { Service } from '../service.ts';
import { infoSource, type InfoSource } from './info-source.ts';
import type { RequestLatency } from './request-latency.ts';
import { whyStranded } from '../snapshot-wait.ts';
import { NO_LEADER, STORE_AWAY } from './waiting.ts';

export interface CommandLatency {
  /** Such as "get" or "config|get". */
  readonly name: string;
  /** Group in COMMAND DOCS, such as string or server. */
  readonly family: string;
  readonly calls: number;
  readonly usec: number;
  /** Calls that took no longer than this many µs. */
  readonly buckets: ReadonlyArray<readonly [us: number, calls: number]>;
}

export interface MetricsSource {
  readonly info: InfoSource;
  readonly latencies: readonly CommandLatency[];
  readonly requests: RequestLatency;
  readonly slowLog: { readonly length: number; readonly lastId: number; readonly lastUs: number };
  /** Last sample of each event. */
  readonly spikes: ReadonlyArray<{ readonly name: string; readonly atSeconds: number; readonly ms: number }>;
  readonly busySeconds: number;
  readonly heldClients: ServerHost['gates']['counts'];
  /** Reason why this node does not serve now. */
  readonly notReady: string | undefined;
  readonly features: ReadonlyArray<Pick<Service, 'labels' | 'writeMetrics'>>;
}

export function metricsSource(server: ServerHost): MetricsSource {
  const { logs, latency } = server.watching;
  const slowLog = logs.slow;
  const [newest] = slowLog.newest(1);
  return {
    info: infoSource(server),
    latencies: Array.from(server.stats.byCommand, ([spec, { calls, usec, histogram }]) => ({
      name: server.table.fullName(spec),
      family: spec.group,
      calls,
      usec,
      buckets: histogram?.buckets(calls) ?? [],
    })).filter(({ buckets }) => buckets.length > 0),
    requests: server.stats.requests,
    slowLog: { length: slowLog.length, lastId: newest?.id ?? 0, lastUs: newest?.amount ?? 0 },
    spikes: latency.events.flatMap(({ name, samples }) => samples.slice(-1).map((sample) => ({ name, ...sample }))),
    busySeconds: server.options.process().busySeconds,
    heldClients: server.gates.counts,
    notReady: whyNotReady(server),
    features: server.services,
  };
}

/** Returns why this node has stopped applying its log, if a record ended a process there. */
export const stopsBefore = ({ at, isStopped }: PoisonState): string | undefined =>
  at === undefined || !isStopped
    ? undefined
    : `this node is held before record ${at.record} of entry ${at.index}, which crashed a process; INFO raft ` +
      'says what it waits for';

/** Returns why clients should use another node; undefined: this one serves reads and writes. */
export function whyNotReady(server: ServerHost): string | undefined {
  const own = whyNotInSync(server) ?? server.availability.whyUnavailable;
  return server.services.reduce((reason, service) => reason ?? service.whyNotReady?.(), own);
}

/** Returns why this node does not follow a leader and apply its log. */
export function whyNotInSync({ divergence, engine, group, services }: ServerHost): string | undefined {
  if (engine.logFailure !== undefined) return `the log of this node cannot be written: ${engine.logFailure.reason}`;
  const stop = whyStranded({ services }) ?? divergence.whyOut ?? stopsBefore(group.poison);
  if (stop !== undefined) return stop;
  if (group.waitingReason !== undefined) return group.waitingReason;
  if (engine.snapshotInstall.waitsForStore) return STORE_AWAY;
  if (engine.loading) return engine.whyUnraised ?? 'the data are being loaded';
  return engine.leader === 0 ? NO_LEADER : undefined;
}
