// Serves the pages of a node's HTTP port. Keeps the text of the metrics for a moment, so that many requests cost no
// more than one.
import type { Clock } from '../base/interfaces/clock.ts';
import type { LoadedConfig } from '../server/config/config-file.ts';
import { metricsSource, whyNotInSync, whyNotReady } from '../server/info/metrics-source.ts';
import { metricsText } from '../server/info/metrics.ts';
import { whyNoVote } from '../server/info/waiting.ts';
import type { Server } from '../server/server.ts';
import { HttpPort, METRICS_TYPE, type HttpPage } from '../server/sockets/http-port.ts';
import { CatchUp } from './catch-up.ts';
import { makeConsole } from './console.ts';
import { probePages, STOPPING, type Probes } from './probes.ts';
import { nodeStoreOf } from './store-options.ts';

const METRICS_EVERY_MS = 1000;

/**
 * starting: the client ports are not open yet. leaving: the cluster will remove this member. delaying: the node serves
 * on for shutdown-delay.
 */
export type Phase = 'starting' | 'serving' | 'leaving' | 'delaying' | 'stopping';

function probesOf(server: Server, clock: Clock, phase: () => Phase): Probes {
  const { engine, group } = server;
  const catchUp = new CatchUp({
    clock,
    electionMs: server.options.config.values['election-timeout-ms'],
    // The ticket has the index; a failed read leaves it at −1.
    ask: () => (engine.leader === 0 ? undefined : engine.reads.take({ kind: 'linearizable' }, () => undefined)),
    reached: () => engine.machine.appliedIndex,
  });
  const stopping = (): string | undefined => (phase() === 'delaying' || phase() === 'stopping' ? STOPPING : undefined);
  return {
    whyNotReady: () =>
      stopping() ??
      (phase() === 'leaving' ? "this node is beyond the cluster's size, and will be removed" : undefined) ??
      whyNotReady(server) ??
      (phase() === 'starting' ? 'this node is catching up, and its client ports are not open yet' : undefined),
    whyNotVoting: () =>
      stopping() ??
      group.waitingReason ??
      (group.self && whyNoVote(group.self)) ??
      whyNotInSync(server) ??
      whyNoVote(group.self) ??
      catchUp.whyBehind,
    leads: () => engine.isLeader,
  };
}

/** Returns the port; undefined if none is configured. */
export async function openHttpPort(
  loaded: LoadedConfig,
  server: Server,
  clock: Clock,
  phase: () => Phase,
): Promise<number | undefined> {
  const { values } = loaded;
  if (values['http-port'] === 0) return undefined;
  let metrics: HttpPage | undefined;
  let madeMs = -Infinity;
  const pages = new Map<string, () => HttpPage>([
    [
      '/metrics',
      () => {
        const nowMs = clock.monotonicMs();
        if (metrics === undefined || nowMs - madeMs >= METRICS_EVERY_MS) {
          metrics = {
            status: 200,
            type: METRICS_TYPE,
            body: Buffer.from(metricsText(metricsSource(server))),
          };
          madeMs = nowMs;
        }
        return metrics;
      },
    ],
    ...probePages(probesOf(server, clock, phase)),
  ]);
  const failed = (thrown: unknown): void =>
    server.log.error(
      { error: thrown instanceof Error ? thrown.stack : String(thrown) },
      'internal error in the console: please report this',
    );
  return new HttpPort({
    bind: values['http-bind'],
    port: values['http-port'],
    pages,
    app: makeConsole(server, values.dir, nodeStoreOf(loaded)),
    requested: () => server.requested(),
    failed,
  }).listen();
}
