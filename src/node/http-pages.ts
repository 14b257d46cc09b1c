// Serves the pages of a node's HTTP port. Keeps the text of the metrics for a moment, so that many requests cost no
// more than one.
import type { Clock } from '../base/interfaces/clock.ts';
import type { LoadedConfig } from '../server/config/config-file.ts';
import { metricsSource, whyNotReady } from '../server/info/metrics-source.ts';
import { metricsText } from '../server/info/metrics.ts';
import type { Server } from '../server/server.ts';
import { HttpPort, METRICS_TYPE, textPage, type HttpPage } from '../server/sockets/http-port.ts';
import { makeConsole } from './console.ts';
import { nodeStoreOf } from './store-options.ts';

const METRICS_EVERY_MS = 1000;

/** Returns the port; undefined if none is configured. */
export async function openHttpPort(
  loaded: LoadedConfig,
  server: Server,
  clock: Clock,
  isStopping: () => boolean,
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
    ['/health', () => textPage(200, 'ok')],
    [
      '/ready',
      () => {
        const reason = isStopping() ? 'this node is stopping' : whyNotReady(server);
        return reason === undefined ? textPage(200, 'ready') : textPage(503, reason);
      },
    ],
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
    failed,
  }).listen();
}
