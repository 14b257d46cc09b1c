// Puts Consensus together: opens the data directory and the log, and listens for the peers. A damaged log is set aside,
// and the node asks to rejoin.
import type { ClusterSecrets } from '../base/cluster-secrets.ts';
import type { MemberAddress } from '../base/configuration.ts';
import { OperationalError } from '../base/errors.ts';
import { type ClusterLabel, type Inquiry, isFounding, type InquiryAnswer } from '../base/inquiry.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { Transport } from '../base/interfaces/transport.ts';
import { MACHINE_VERSION } from '../base/machine-version.ts';
import type { Placement } from '../base/placement.ts';
import type { ConsensusOptions } from '../log/consensus/consensus-options.ts';
import { Consensus } from '../log/consensus/consensus.ts';
import { CONFIGURATIONS } from '../log/consensus/member-news.ts';
import {
  initDataDir,
  openDataDir,
  rejoinWithLog,
  setDamagedLogAside,
  type DataDir,
  type DataDirInit,
} from '../log/disk/data-dir.ts';
import { markReplaced } from '../log/disk/empty-dir.ts';
import { logIdentityOf, type DataDirIdentity } from '../log/disk/identity-file.ts';
import { LogKeys } from '../log/disk/log-keys.ts';
import { writeOnPool, writeOnThread } from '../log/disk/synced-writes.ts';
import { failAfterSyncs, openWalLog, type WalLog } from '../log/disk/wal-log.ts';
import { memberAnswer } from '../log/founding/member-answer.ts';
import type { PeerTls } from '../log/peers/peer-dial.ts';
import { TcpPeers, timingsFor } from '../log/peers/tcp-peers.ts';
import { initialConfiguration, seedConfiguration } from '../log/raft/membership.ts';
import { discard } from '../platform/discard.ts';
import { NodeClock } from '../platform/node-clock.ts';
import { NodeEntropy } from '../platform/node-entropy.ts';
import type { Peer } from '../server/config/config-kinds.ts';
import { storedMembers } from './cluster-layout.ts';
import { startThread } from './workers.ts';

/** Transport of a cluster with one node: opens no port and sends nothing. */
const noPeers: Transport = {
  start: () => undefined,
  setPeers: () => undefined,
  send: () => undefined,
  queuedBytes: () => 0,
  close: () => undefined,
};

/** Wishes of the command that has started the node. */
export interface Launch {
  /** Contents of a data directory to make first, if the starting process wants one. */
  readonly create: DataDirInit | undefined;
  /** True under `holdfast start`, which can set a replaced directory aside and rejoin. */
  readonly isByStart: boolean;
}

export interface ConsensusSettings extends Launch {
  readonly dir: string;
  readonly nodeName: string;
  /** False for a witness. */
  readonly hasData: boolean;
  /** '' if not configured. */
  readonly clusterId: string;
  readonly label: ClusterLabel;
  readonly secrets: ClusterSecrets;
  readonly holdsVersion: boolean;
  /** Members' addresses in the configuration. */
  readonly peers: readonly Peer[];
  /** Port of this node. */
  readonly clientPort: number;
  readonly hasPeerPort: boolean;
  readonly peerBind: string;
  readonly peerPort: number;
  /**
   * Snapshotters that may tail the log. `anywhere`: the peer port is open even without peers. `here`: a port for this
   * machine suffices.
   */
  readonly observers: 'anywhere' | 'here' | 'none';
  readonly heartbeatMs: number;
  readonly electionMs: number;
  readonly leaseDriftMs: number;
  readonly readConsistency: 'lease' | 'quorum';
  readonly logKeepBytes: number;
  readonly logKeepBytesMax: number;
  readonly snapshotBytesPerSecond: number;
  readonly logDiskBytesMax: number;
  readonly leaveMs: number;
  readonly placement: Placement;
  /** '' if none. */
  readonly keyFile: string;
  readonly encryptsDisk: boolean;
  readonly hasTier: boolean;
  readonly failpoints: readonly string[];
}

/** Data directory and log of a node, both open. */
export interface OpenMember {
  readonly dataDir: DataDir;
  readonly store: WalLog;
}

/** Parts that depend on the thread on which consensus runs. */
export interface ConsensusParts extends Pick<
  ConsensusOptions,
  'cell' | 'link' | 'logger' | 'marks' | 'engineActivity'
> {
  /** Undefined: no TLS between nodes. */
  readonly tls: PeerTls | undefined;
}

/** State of consensus before its start. */
export interface ConsensusFacts {
  readonly nodeId: number;
  readonly incarnation: string;
  readonly members: readonly MemberAddress[];
  readonly clusterId: string;
  readonly lastIndex: number;
  /** Log time of the last entry. */
  readonly lastEntryMs: number;
  readonly commit: number;
  /** Port for the snapshotter beside this node; undefined: the peer port. */
  readonly observerPort: number | undefined;
  /** False if the node has no peer port from which another process could read its log. */
  readonly servesLog: boolean;
}

function openLog(
  dataDir: DataDir,
  singleVoter: boolean,
  logger: Logger,
  { failpoints, keyFile, encryptsDisk, hasTier }: ConsensusSettings,
): WalLog {
  const identity = (): { clusterId: string; incarnation: string } => logIdentityOf(dataDir.identity);
  const options = {
    path: dataDir.logPath,
    keys: LogKeys.of(keyFile, encryptsDisk),
    aside: hasTier ? writeOnThread(startThread('log-write-thread', {})) : writeOnPool,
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
  return name === 'log-fsync-ms' ? { syncDelayMs: Number(number) } : failAfterSyncs(Number(number));
}

/** Returns the members that the directory was made with, at their present addresses. */
function membersOf(data: ConsensusSettings, { members }: DataDirIdentity): MemberAddress[] {
  return members.map(({ id, name, host = '127.0.0.1', port = data.peerPort, clientPort = data.clientPort }) =>
    localAddress(data, members)({ id, name, host, peerPort: port, clientPort }),
  );
}

/**
 * Returns a function that corrects a member's address. `peers` wins for members that the directory was made with,
 * unless they were moved by command.
 */
function localAddress(
  data: ConsensusSettings,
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

/** `isClosed`: accepts only a snapshotter on this machine, on any free port. */
async function connectPeers(
  data: ConsensusSettings,
  dataDir: DataDir,
  entropy: NodeEntropy,
  { logger, tls }: ConsensusParts,
  isClosed: boolean,
  answer: (inquiry: Inquiry) => InquiryAnswer | undefined,
): Promise<{ peers: TcpPeers; port: number }> {
  const { nodeId, clusterId, incarnation, rejoining } = dataDir.identity;
  const peers = new TcpPeers({
    nodeId,
    name: data.nodeName,
    clusterId,
    incarnation,
    rejoining: rejoining !== null,
    machineVersion: MACHINE_VERSION,
    holdsVersion: data.holdsVersion,
    secrets: data.secrets,
    peers: new Map(),
    listenHost: isClosed ? '127.0.0.1' : data.peerBind,
    listenPort: isClosed ? 0 : data.peerPort,
    timings: timingsFor(data.electionMs),
    tls,
    answer,
    entropy,
    logger,
  });
  if (peers.warning !== undefined && !isClosed) logger.warn({}, peers.warning);
  return { peers, port: await peers.listen() };
}

function openDirectory({ dir, create, nodeName, clusterId, hasData }: ConsensusSettings, logger: Logger): DataDir {
  if (create !== undefined) initDataDir(dir, create);
  const dataDir = openDataDir(dir, { nodeName, hasData, ...(clusterId === '' ? {} : { clusterId }) });
  if (dataDir.identityError !== undefined)
    logger.error(
      { damage: dataDir.identityError },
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

export function openMember(data: ConsensusSettings, logger: Logger): OpenMember {
  const dataDir = openDirectory(data, logger);
  return { dataDir, store: openLog(dataDir, dataDir.identity.members.length === 1, logger, data) };
}

/** Resolves when the peer port listens. The caller starts consensus. */
export async function setUpConsensus(
  data: ConsensusSettings,
  { dataDir, store }: OpenMember,
  parts: ConsensusParts,
): Promise<{ consensus: Consensus; facts: ConsensusFacts; members: () => MemberAddress[] }> {
  const { logger, marks, engineActivity, link, cell } = parts;
  const members = membersOf(data, dataDir.identity);
  const singleVoter = members.length === 1;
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
  const { founding, replaces } = dataDir.identity.bootstrap;
  const self = {
    name: data.nodeName,
    label: data.label,
    clusterId,
    founding: isFounding(founding) ? founding : undefined,
    replaces: typeof replaces === 'string' ? replaces : undefined,
  };
  const answer = (inquiry: Inquiry): InquiryAnswer | undefined => memberAnswer(self, inquiry, consensus);
  const listening =
    alone && data.observers === 'none' ? undefined : await connectPeers(data, dataDir, entropy, parts, alone, answer);
  const peers = listening?.peers;
  const electionTicks = Math.max(2, Math.round(data.electionMs / data.heartbeatMs));
  const clock = new NodeClock();
  const consensus: Consensus = new Consensus({
    id: nodeId,
    marks,
    engineActivity,
    incarnation,
    rejoining: rejoining !== null,
    configuration: dataDir.identity.joined === true ? seedConfiguration(members) : initialConfiguration(members),
    founders: self.founding?.founders,
    localAddress: localAddress(data, dataDir.identity.members),
    unreachable: alone
      ? 'this node is the only member and its peer port is closed: set peer-port in its configuration, restart ' +
        'it, and try again'
      : undefined,
    store,
    transport: peers ?? noPeers,
    observers: peers,
    link,
    discard,
    clock,
    cell,
    logger,
    random: (bound) => entropy.uint32() % bound,
    tickMs: data.heartbeatMs,
    electionTicks,
    heartbeatTicks: 1,
    leaseDriftMs: data.leaseDriftMs,
    readConsistency: data.readConsistency,
    logKeepBytes: data.logKeepBytes,
    logKeepBytesMax: data.logKeepBytesMax,
    snapshotBytesPerSecond: data.snapshotBytesPerSecond,
    logDiskBytesMax: data.logDiskBytesMax,
    leaveMs: data.leaveMs,
    placement: data.placement,
    // The node is no longer alone: if its log is damaged one day, the others have it.
    onMembers: ({ members: now }) => {
      if (dataDir.identity.members.length > 1 || now.length === 1) return;
      dataDir.updateIdentity({
        joined: true,
        members: storedMembers(now),
      });
    },
    ...rejoiningIn(dataDir, peers),
    onReplaced: data.isByStart ? () => markReplaced(dataDir.path, dataDir.identity.incarnation) : undefined,
  });
  const presentMembers = (): MemberAddress[] =>
    consensus.raft.configuration.members.map(localAddress(data, dataDir.identity.members));
  const facts: ConsensusFacts = {
    nodeId,
    incarnation,
    members: presentMembers(),
    observerPort: alone ? listening?.port : undefined,
    servesLog: listening !== undefined,
    clusterId,
    lastIndex: store.lastIndex,
    lastEntryMs: consensus.lastEntryMs,
    commit: store.hardState.commit,
  };
  return { consensus, facts, members: presentMembers };
}
