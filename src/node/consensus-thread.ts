// Entry point of the consensus thread: opens the data directory and the log, connects to the peers, and runs Consensus.
// A damaged log is set aside, and the node asks to rejoin. A log that can't be opened ends the process.
import type { Histogram } from 'node:perf_hooks';
import { parentPort, workerData, type MessagePort } from 'node:worker_threads';
import { must } from '../base/assert.ts';
import type { MemberAddress } from '../base/configuration.ts';
import { errorText, OperationalError } from '../base/errors.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { Transport } from '../base/interfaces/transport.ts';
import type { LogBase } from '../base/log-base.ts';
import { MACHINE_VERSION } from '../engine/machine/machine.ts';
import type { ConsensusOptions } from '../log/consensus/consensus-options.ts';
import { Consensus } from '../log/consensus/consensus.ts';
import { engineBase } from '../log/consensus/held-records.ts';
import { CONFIGURATIONS } from '../log/consensus/member-news.ts';
import { openApplyMarks, type SharedMarks } from '../log/disk/apply-marks.ts';
import {
  initDataDir,
  openDataDir,
  rejoinWithLog,
  setDamagedLogAside,
  type DataDir,
  type DataDirInit,
} from '../log/disk/data-dir.ts';
import { logIdentityOf, type DataDirIdentity } from '../log/disk/identity-file.ts';
import { LogKeys } from '../log/disk/log-keys.ts';
import { delaySyncs, failAfterSyncs, openWalLog, type WalLog } from '../log/disk/wal-log.ts';
import type { PeerTls } from '../log/peers/peer-dial.ts';
import { TcpPeers } from '../log/peers/tcp-peers.ts';
import { initialConfiguration, seedConfiguration } from '../log/raft/membership.ts';
import { discard } from '../platform/discard.ts';
import { PinoLogger, type LoggerOptions } from '../platform/logger.ts';
import { NodeClock } from '../platform/node-clock.ts';
import { NodeEntropy } from '../platform/node-entropy.ts';
import { SharedCellWriter } from '../platform/shared-cell.ts';
import { watchStalls } from '../platform/stall-watch.ts';
import { PortConsensusLink } from '../platform/thread-link.ts';
import type { TlsIdentity } from '../platform/tls-acceptor.ts';
import type { Peer } from '../server/config/config-kinds.ts';
import { watchApply } from './apply-watch.ts';

/** Transport of a cluster with one node: opens no port and sends nothing. */
const noPeers: Transport = {
  start: () => undefined,
  setPeers: () => undefined,
  send: () => undefined,
  queuedBytes: () => 0,
  close: () => undefined,
};

export interface ConsensusThreadData {
  readonly dir: string;
  /** Contents of a data directory to make first, if the starting process wants one. */
  readonly create: DataDirInit | undefined;
  readonly nodeName: string;
  /** '' if not configured. */
  readonly clusterId: string;
  readonly clusterSecret: string;
  /** Members' addresses in the configuration. */
  readonly peers: readonly Peer[];
  /** Port of this node. */
  readonly clientPort: number;
  readonly hasPeerPort: boolean;
  /** First identity for TLS between nodes; later ones come as messages. Undefined: no TLS. */
  readonly tls: { readonly isOptional: boolean; readonly identity: TlsIdentity } | undefined;
  readonly peerBind: string;
  readonly peerPort: number;
  /**
   * Snapshotters that may follow the log. `anywhere`: the peer port is open even without peers. `here`: a port for this
   * machine suffices.
   */
  readonly observers: 'anywhere' | 'here' | 'none';
  readonly heartbeatMs: number;
  readonly stallResolutionMs: number;
  readonly electionMs: number;
  readonly leaseDriftMs: number;
  readonly readConsistency: 'lease' | 'quorum';
  /** Processor time for one record; 0: no limit. */
  readonly recordSecondsMax: number;
  readonly logKeepBytes: number;
  readonly logKeepBytesMax: number;
  readonly logDiskBytesMax: number;
  /** '' if none. */
  readonly keyFile: string;
  readonly encryptsDisk: boolean;
  readonly failpoints: readonly string[];
  readonly cell: SharedArrayBuffer;
  readonly link: MessagePort;
  readonly logger: Omit<LoggerOptions, 'thread'>;
}

/** Messages to the main thread besides the link. */
export type ConsensusThreadMessage =
  | {
      readonly type: 'ready';
      readonly nodeId: number;
      readonly members: readonly MemberAddress[];
      readonly clusterId: string;
      readonly lastIndex: number;
      readonly commit: number;
      /**
       * Point up to which this node's state must come from a snapshot: the log begins behind it, or can't take this
       * node past it.
       */
      readonly base: LogBase;
      readonly marks: SharedMarks;
      /** Port for the snapshotter beside this node; undefined: the peer port. */
      readonly observerPort: number | undefined;
      /** False if the node has no peer port from which another process could read its log. */
      readonly servesLog: boolean;
      /** Shared histogram of this thread's stalls: both threads read and reset it. */
      readonly stalls: Histogram;
    }
  /** Sent if the thread can't start. */
  | { readonly type: 'failed'; readonly code: string; readonly message: string };

function openLog(
  dataDir: DataDir,
  singleVoter: boolean,
  logger: Logger,
  { failpoints, keyFile, encryptsDisk }: ConsensusThreadData,
): WalLog {
  const identity = (): { clusterId: string; incarnation: string } => logIdentityOf(dataDir.identity);
  const options = {
    path: dataDir.logPath,
    keys: LogKeys.of(keyFile, encryptsDisk),
    onTrouble: (trouble: string) => logger.warn({ trouble }, 'maintenance of the log on disk failed; no data is lost'),
    ...(failpoints.length === 0 ? {} : { failpoints: failpointsOf(failpoints) }),
  };
  try {
    const log = openWalLog({ ...options, identity: identity() });
    if (log.tornTail !== undefined) {
      logger.info(
        { detail: log.tornTail },
        'the write-ahead log ends in a torn write, as after a crash; it was never acknowledged',
      );
    }
    return log;
  } catch (thrown) {
    if (!(thrown instanceof OperationalError) || thrown.code !== 'LOG_DAMAGED') throw thrown;
    if (singleVoter) {
      throw new OperationalError(
        'LOG_DAMAGED',
        `${thrown.message}. This is the only node of its cluster, so there is no peer to fetch the log from: restore a backup of ${dataDir.path}`,
        { cause: thrown },
      );
    }
    logger.error(
      { damage: thrown.message },
      'the log on disk is damaged: it is set aside, and this node does not vote until it has fetched the data ' +
        'again from its peers',
    );
    setDamagedLogAside(dataDir, thrown.message);
    return openWalLog({ ...options, identity: identity() });
  }
}

function failpointsOf(texts: readonly string[]): ReturnType<typeof failAfterSyncs> {
  const [, name, number] = /^(log-fsync-error-after|log-fsync-ms) (\d+)$/.exec(texts.join(' ')) ?? [];
  if (name === undefined)
    throw new OperationalError(
      'CONFIG',
      `failpoint: '${texts.join(' ')}' is unknown; known: log-fsync-error-after N, log-fsync-ms N`,
    );
  return name === 'log-fsync-ms' ? delaySyncs(Number(number)) : failAfterSyncs(Number(number));
}

/** Must stay referenced: if collected as garbage, it would stop recording. */
const stallHistogram = watchStalls((workerData as ConsensusThreadData).stallResolutionMs);

/** Returns the members that the directory was made with, at their present addresses. */
function membersOf(data: ConsensusThreadData, { members }: DataDirIdentity): MemberAddress[] {
  return members.map(({ id, name, host = '127.0.0.1', port = data.peerPort, clientPort = data.clientPort }) =>
    localAddress(data, members)({ id, name, host, peerPort: port, clientPort }),
  );
}

/**
 * Returns a function that corrects a member's address. `peers` wins for members that the directory was made with,
 * unless they were moved by command.
 */
function localAddress(
  data: ConsensusThreadData,
  made: DataDirIdentity['members'],
): (member: MemberAddress) => MemberAddress {
  return (member) => {
    const peer = data.peers.find(({ id }) => id === member.name);
    // A single node is where it listens, whatever ports it had before.
    const own =
      member.name === data.nodeName
        ? {
            clientPort: data.clientPort,
            ...(made.length === 1 && data.peers.length === 0 ? { peerPort: data.peerPort } : {}),
          }
        : {};
    if (
      peer === undefined ||
      member.moved === true ||
      !made.some(({ id, name }) => id === member.id && name === member.name)
    )
      return { ...member, ...own };
    return {
      ...member,
      host: peer.host,
      peerPort: peer.peerPort,
      clientPort: peer.clientPort ?? member.clientPort,
      ...own,
    };
  };
}

function peerTls({ tls }: ConsensusThreadData): PeerTls | undefined {
  if (tls === undefined) return undefined;
  let { identity } = tls;
  must(parentPort).on('message', (later: TlsIdentity) => (identity = later));
  return { isOptional: tls.isOptional, identity: () => identity };
}

/** `isClosed`: accepts only a snapshotter on this machine, on any free port. */
async function connectPeers(
  data: ConsensusThreadData,
  dataDir: DataDir,
  entropy: NodeEntropy,
  logger: Logger,
  isClosed: boolean,
): Promise<{ peers: TcpPeers; port: number }> {
  const { nodeId, clusterId, incarnation, rejoining } = dataDir.identity;
  const peers = new TcpPeers({
    nodeId,
    name: data.nodeName,
    clusterId,
    incarnation,
    rejoining: rejoining !== null,
    machineVersion: MACHINE_VERSION,
    clusterSecret: data.clusterSecret,
    peers: new Map(),
    listenHost: isClosed ? '127.0.0.1' : data.peerBind,
    listenPort: isClosed ? 0 : data.peerPort,
    tls: peerTls(data),
    entropy,
    logger,
  });
  if (peers.warning !== undefined && !isClosed) logger.warn({}, peers.warning);
  return { peers, port: await peers.listen() };
}

function openDirectory({ dir, create, nodeName, clusterId }: ConsensusThreadData, logger: Logger): DataDir {
  if (create !== undefined) initDataDir(dir, create);
  const dataDir = openDataDir(dir, { nodeName, ...(clusterId === '' ? {} : { clusterId }) });
  if (dataDir.mended !== undefined)
    logger.error(
      { damage: dataDir.mended },
      'identity.json was damaged and has been restored from its copy: check this disk',
    );
  return dataDir;
}

/** Tells the data directory and the peers whether this node is rejoining. */
function rejoiningIn(dataDir: DataDir, peers: TcpPeers | undefined): Pick<ConsensusOptions, 'rejoin' | 'onRejoined'> {
  return {
    rejoin: (reason) => {
      const incarnation = rejoinWithLog(dataDir, reason);
      peers?.rejoinAs(incarnation);
      return incarnation;
    },
    onRejoined: () => {
      dataDir.updateIdentity({ rejoining: null });
      peers?.setRejoining(false);
    },
  };
}

async function main(): Promise<void> {
  const data = workerData as ConsensusThreadData;
  const parent = must(parentPort, 'the consensus thread must run as a worker');
  const logger = new PinoLogger({ ...data.logger, thread: 'consensus' });
  const dataDir = openDirectory(data, logger);
  const members = membersOf(data, dataDir.identity);
  const singleVoter = members.length === 1;
  const store = openLog(dataDir, singleVoter, logger, data);
  const { nodeId, clusterId, incarnation, rejoining } = dataDir.identity;
  if (rejoining !== null) {
    logger.warn(
      { since: rejoining.since, reason: rejoining.reason },
      'this node rejoins as a replaced member: it does not vote until its peers have accepted it',
    );
  }
  const entropy = new NodeEntropy();
  const alone =
    singleVoter && data.observers !== 'anywhere' && !data.hasPeerPort && store.meta(CONFIGURATIONS) === undefined;
  const listening =
    alone && data.observers === 'none' ? undefined : await connectPeers(data, dataDir, entropy, logger, alone);
  const peers = listening?.peers;
  const electionTicks = Math.max(2, Math.round(data.electionMs / data.heartbeatMs));
  const clock = new NodeClock();
  const { marks, forEngine } = openApplyMarks(dataDir.path, store.lastIndex);
  const consensus = new Consensus({
    id: nodeId,
    marks,
    incarnation,
    rejoining: rejoining !== null,
    configuration: dataDir.identity.joined === true ? seedConfiguration(members) : initialConfiguration(members),
    localAddress: localAddress(data, dataDir.identity.members),
    unreachable: alone
      ? 'this node is the only member and its peer port is closed: set peer-port in its configuration, restart ' +
        'it, and try again'
      : undefined,
    store,
    transport: peers ?? noPeers,
    observers: peers,
    link: new PortConsensusLink(data.link),
    discard,
    clock,
    cell: new SharedCellWriter(data.cell),
    logger,
    random: (bound) => entropy.uint32() % bound,
    tickMs: data.heartbeatMs,
    electionTicks,
    heartbeatTicks: 1,
    leaseDriftMs: data.leaseDriftMs,
    readConsistency: data.readConsistency,
    logKeepBytes: data.logKeepBytes,
    logKeepBytesMax: data.logKeepBytesMax,
    logDiskBytesMax: data.logDiskBytesMax,
    // The node is no longer alone: if its log is damaged one day, the others have it.
    onMembers: ({ members: now }) => {
      if (dataDir.identity.members.length > 1 || now.length === 1) return;
      dataDir.updateIdentity({
        joined: true,
        members: now.map(({ id, name, host, peerPort: port, clientPort }) => ({ id, name, host, port, clientPort })),
      });
    },
    ...rejoiningIn(dataDir, peers),
  });
  const {
    lastIndex,
    hardState: { commit },
  } = store;
  const base = engineBase(marks, store);
  const known = consensus.raft.configuration.members.map(localAddress(data, dataDir.identity.members));
  const ready = { nodeId, members: known, observerPort: alone ? listening?.port : undefined };
  parent.postMessage({
    type: 'ready',
    ...ready,
    servesLog: listening !== undefined,
    clusterId,
    lastIndex,
    commit,
    base,
    marks: forEngine,
    stalls: stallHistogram,
  } satisfies ConsensusThreadMessage);
  watchApply(forEngine, marks, data.recordSecondsMax, logger);
  consensus.start();
}

main().catch((thrown: unknown) => {
  must(parentPort).postMessage({
    type: 'failed',
    code: thrown instanceof OperationalError ? thrown.code : 'INTERNAL',
    message:
      thrown instanceof OperationalError
        ? thrown.message
        : thrown instanceof Error
          ? (thrown.stack ?? thrown.message)
          : errorText(thrown),
  } satisfies ConsensusThreadMessage);
});
