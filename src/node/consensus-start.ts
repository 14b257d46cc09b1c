// Starts the consensus thread (consensus-thread.ts) and tells when it is ready or dead. Imports little, since a node's
// start begins here.
import path from 'node:path';
import type { ResourceLimits, Worker } from 'node:worker_threads';
import { clusterSecretsOf } from '../base/cluster-secrets.ts';
import { OperationalError } from '../base/errors.ts';
import { crowdingOf, memoryLimitOf, SMALL_LIMIT_BYTES } from '../base/memory-needs.ts';
import type { PeerTls } from '../log/peers/peer-dial.ts';
import { groupMemoryReader } from '../platform/control-group.ts';
import { newPulse, startPulse } from '../platform/pulse.ts';
import { createSharedCell } from '../platform/shared-cell.ts';
import { createLink, type LinkEnd } from '../platform/thread-link.ts';
import type { TlsIdentity } from '../platform/tls-acceptor.ts';
import { clientPortOf, peerPortOf, type ConfigValues } from '../server/config/directives.ts';
import { placementOf } from '../server/config/member-directives.ts';
import { leaveMsOf } from '../server/config/shutdown-directives.ts';
import { labelOf } from './cluster-layout.ts';
import type { ConsensusSettings, Launch } from './consensus-setup.ts';
import type { ConsensusThreadData, ConsensusThreadMessage } from './consensus-thread.ts';
import { startThread } from './workers.ts';

export type ConsensusReady = Extract<ConsensusThreadMessage, { type: 'ready' }>;

/**
 * Limit for the consensus thread's young objects in a single node: they are small and short-lived, and entries are
 * discarded.
 */
const YOUNG_MIB_ALONE = 4;
/** The same limit with peers, under a small memory limit. It saves 24 MiB, for more frequent collections. */
const YOUNG_MIB_SMALL_LIMIT = 12;

/** Returns the memory limit at the start of this process; Infinity without one. */
export const limitAtStartOf = (values: ConfigValues): number =>
  memoryLimitOf(values, groupMemoryReader()()) || Infinity;

function resourceLimitsOf(values: ConfigValues): ResourceLimits {
  if (values.peers.length === 0) return { maxYoungGenerationSizeMb: YOUNG_MIB_ALONE };
  return limitAtStartOf(values) < SMALL_LIMIT_BYTES ? { maxYoungGenerationSizeMb: YOUNG_MIB_SMALL_LIMIT } : {};
}

export function loggerOptionsOf(values: ConfigValues) {
  return {
    level: values.loglevel,
    format: values['log-format'],
    logfile: values.logfile,
    node: values.shard === '' ? values['node-id'] : `${values.shard}/${values['node-id']}`,
  } as const;
}

export class ConsensusThread {
  readonly cell = createSharedCell();
  /** Engine's side. */
  readonly link: LinkEnd;
  /** Rejects if the thread can't start; an OperationalError says what the operator can do. */
  readonly ready: Promise<ConsensusReady>;
  readonly #worker: Worker;
  #death: string | undefined;
  #onDeath: (reason: string) => void = () => {};

  constructor(
    values: ConfigValues,
    observers: ConsensusThreadData['observers'],
    tls: PeerTls | undefined,
    launch: Launch,
  ) {
    const { engine, consensus } = createLink();
    this.link = engine;
    const data: ConsensusThreadData = {
      ...consensusSettingsOf(values, observers, launch),
      stallResolutionMs: values['stall-resolution-ms'],
      recordSecondsMax: values['record-seconds-max'],
      hangSecondsMax: values['disk-hang-seconds-max'],
      crowding: crowdingOf(limitAtStartOf(values)),
      enginePulse: newPulse(),
      cell: this.cell,
      link: consensus,
      logger: loggerOptionsOf(values),
      tls: tls && { isOptional: tls.isOptional, identity: tls.identity() },
    };
    startPulse(data.enginePulse);
    const worker = startThread('consensus-thread', data, {
      transferList: [consensus.port],
      resourceLimits: resourceLimitsOf(values),
    });
    this.#worker = worker;
    this.ready = new Promise((resolve, reject) => {
      const died = (reason: string): void => {
        reject(new Error(reason));
        this.#died(reason);
      };
      worker.on('error', (error: Error) => died(`the consensus thread died: ${error.stack ?? error.message}`));
      worker.on('exit', (code) => died(`the consensus thread exited with code ${code}`));
      worker.on('message', (message: ConsensusThreadMessage) => {
        if (message.type === 'ready') {
          resolve(message);
          return;
        }
        reject(
          message.code === 'INTERNAL'
            ? new Error(message.message)
            : new OperationalError(message.code as 'DATA_DIR', message.message),
        );
        this.#died(`the consensus thread failed: ${message.message}`);
      });
    });
    // Prevents an unhandled rejection until someone awaits the promise.
    this.ready.catch(() => {});
  }

  /** Changes the identity for later connections with other nodes. */
  showPeers(identity: TlsIdentity): void {
    this.#worker.postMessage(identity);
  }

  /** Calls the handler once, even if the thread has died earlier. */
  onDeath(handler: (reason: string) => void): void {
    this.#onDeath = handler;
    if (this.#death !== undefined) handler(this.#death);
  }

  #died(reason: string): void {
    if (this.#death !== undefined) return;
    this.#death = reason;
    this.#onDeath(reason);
  }
}

export function consensusSettingsOf(
  values: ConfigValues,
  observers: ConsensusSettings['observers'],
  launch: Launch,
): ConsensusSettings {
  return {
    dir: path.resolve(values.dir),
    ...launch,
    nodeName: values['node-id'],
    hasData: values['member-data'],
    clusterId: values['cluster-id'],
    label: labelOf(values),
    secrets: clusterSecretsOf(values),
    holdsVersion: values['machine-version-hold'],
    peers: values.peers,
    clientPort: clientPortOf(values),
    hasPeerPort: values['peer-port'] !== 0 || values.peers.length > 0,
    peerBind: values['peer-bind'][0] ?? '127.0.0.1',
    peerPort: peerPortOf(values),
    observers,
    heartbeatMs: values['heartbeat-interval-ms'],
    electionMs: values['election-timeout-ms'],
    leaseDriftMs: values['lease-drift-ms'],
    readConsistency: values['read-consistency'],
    leaveMs: leaveMsOf(values),
    placement: placementOf(values),
    logKeepBytes: values['log-keep-bytes'],
    logKeepBytesMax: values['log-keep-bytes-max'],
    snapshotBytesPerSecond: values['snapshot-bytes-per-second'],
    logDiskBytesMax: values['log-disk-bytes-max'],
    keyFile: values['object-store-key-file'],
    encryptsDisk: values['disk-encryption'],
    hasTier: values['tier-dir'] !== '',
    failpoints: values.failpoint,
  };
}
