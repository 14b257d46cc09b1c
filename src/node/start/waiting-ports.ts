// Tells everybody why a node with an empty directory waits: the log, the HTTP port and, after a while, clients.
import { errorText } from '../../base/errors.ts';
import type { Clock, Timer } from '../../base/interfaces/clock.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { ConfigValues } from '../../server/config/directives.ts';
import { writeBuildInfo } from '../../server/info/consensus-metrics.ts';
import { MetricsText } from '../../server/info/metrics-text.ts';
import { createClientListener } from '../../server/sockets/client-listener.ts';
import { HttpPort, METRICS_TYPE, type HttpPage } from '../../server/sockets/http-port.ts';
import { listenerOptionsOf, tlsWayOf } from '../listening.ts';
import type { NodeTls } from '../node-tls.ts';
import { probePages } from '../probes.ts';
import { VERSION } from '../version.ts';
import { InfoPort } from '../witness/info-port.ts';

/** Time in which a reason is not logged: nodes that start together wait for each other for a moment. */
const QUIET_MS = 3000;
/** Least time before a new reason is logged, and before the same one is logged again. */
const NEW_REASON_MS = 10_000;
const SAME_REASON_MS = 300_000;
/** Election timeouts before the client ports open. Clients that know all nodes take an open port for a serving node. */
const PATIENCE_ELECTIONS = 4;

export class WaitingPorts {
  readonly #values: ConfigValues;
  readonly #logger: Logger;
  readonly #clock: Clock;
  readonly #http: HttpPort | undefined;
  readonly #clients: ReturnType<typeof createClientListener>;
  #reason = 'this node is asking its peers';
  /** True if a directory of the cluster that is being replaced lies beside the empty one. */
  hasOldData = false;
  #logged: { readonly reason: string; readonly atMs: number };
  #timer: Timer | undefined;
  #opening: Promise<void> | undefined;

  constructor(values: ConfigValues, tls: NodeTls | undefined, logger: Logger, clock: Clock) {
    this.#values = values;
    this.#logger = logger;
    this.#clock = clock;
    this.#logged = { reason: '', atMs: clock.monotonicMs() + QUIET_MS - NEW_REASON_MS };
    const why = (): string => this.#reason;
    const pages = new Map([
      ...probePages({ whyNotReady: why, whyNotVoting: why, leads: () => false }),
      ['/metrics', () => this.#metrics()],
    ]);
    const port = values['http-port'];
    this.#http = port === 0 ? undefined : new HttpPort({ bind: values['http-bind'], port, pages });
    const refusal = (): string => `CLUSTERDOWN ${this.#reason}`;
    const answers = new InfoPort({ values, logger, info: () => this.#info(), refusal, refusesPing: true });
    this.#clients = createClientListener(listenerOptionsOf(values), answers, tlsWayOf(values, tls));
  }

  async open(): Promise<void> {
    const { port, unixsocket, 'tls-port': tlsPort, 'election-timeout-ms': electionMs } = this.#values;
    await this.#http?.listen();
    if (port === 0 && tlsPort === 0 && unixsocket === '') return;
    // A node whose port is taken must fail before it becomes a member.
    await this.#clients.check();
    this.#timer = this.#clock.after(PATIENCE_ELECTIONS * electionMs, () => {
      this.#opening = this.#clients
        .listen()
        .catch((thrown: unknown) =>
          this.#logger.error({ reason: errorText(thrown) }, 'the client ports of a waiting node cannot be opened'),
        );
    });
  }

  async close(): Promise<void> {
    this.#timer?.cancel();
    await this.#opening;
    await Promise.all([this.#clients.close(), this.#http?.close()]);
  }

  /** The reason may hold words of other nodes, and becomes a line of INFO and an error reply. */
  waits(text: string): void {
    const reason = (this.#reason = text.replace(/[\x00-\x1f\x7f]+/g, ' '));
    const atMs = this.#clock.monotonicMs();
    if (atMs - this.#logged.atMs < (reason === this.#logged.reason ? SAME_REASON_MS : NEW_REASON_MS)) return;
    this.#logged = { reason, atMs };
    if (this.hasOldData) this.#logger.warn({ reason }, 'this node keeps its old data, and waits for the new cluster');
    else this.#logger.warn({ reason }, 'this node has no data yet, and waits');
  }

  #info(): string {
    const lines = [
      ...[
        '# Server',
        `process_id:${process.pid}`,
        `holdfast_version:${VERSION}`,
        `node_version:${process.version}`,
        '',
      ],
      // Libraries such as ioredis send their commands and subscriptions only once this is 0.
      ...['# Persistence', 'loading:1', ''],
      ...[
        '# Raft',
        `raft_node_id:${this.#values['node-id']}`,
        'raft_state:waiting',
        `waiting_reason:${this.#reason}`,
        '',
      ],
    ];
    return lines.join('\r\n');
  }

  #metrics(): HttpPage {
    const text = new MetricsText();
    writeBuildInfo(text, { version: VERSION, node_version: process.version, node: this.#values['node-id'] }, undefined);
    text.one('holdfast_raft_leader_known', 'gauge', '1 if this node knows the leader', 0);
    return { status: 200, type: METRICS_TYPE, body: text.toString() };
  }
}
