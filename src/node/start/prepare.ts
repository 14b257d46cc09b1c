// Gets a node's data directory ready for `holdfast start`, which then serves from it.
import fs from 'node:fs';
import path from 'node:path';
import { clusterSecretsOf } from '../../base/cluster-secrets.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import { MACHINE_VERSION } from '../../base/machine-version.ts';
import { type HandshakeRefusal, NO_DIRECTORY } from '../../base/refusals/handshake.ts';
import type { DataDirInit } from '../../log/disk/data-dir.ts';
import { lockDirectory } from '../../log/disk/directory-lock.ts';
import {
  appearedText,
  EmptyDir,
  finishDirectory,
  hasNode,
  RESTORING,
  setRemovedAside,
  wasReplaced,
} from '../../log/disk/empty-dir.ts';
import { readIdentity } from '../../log/disk/identity-file.ts';
import { dropSuccessor, installSuccessor, successorIn } from '../../log/disk/successor-dir.ts';
import type { Fate } from '../../log/founding/own-directory.ts';
import type { FormerNode, NewMember, StartOptions } from '../../log/founding/start-options.ts';
import { Starter } from '../../log/founding/starter.ts';
import { NO_NODE } from '../../log/peers/peer-handshake.ts';
import { TcpPeers, timingsFor } from '../../log/peers/tcp-peers.ts';
import { replaceSynced } from '../../platform/fsync.ts';
import { PinoLogger } from '../../platform/logger.ts';
import { NodeClock } from '../../platform/node-clock.ts';
import { NodeEntropy } from '../../platform/node-entropy.ts';
import { timeText } from '../../platform/terminal.ts';
import type { LoadedConfig } from '../../server/config/config-file.ts';
import { peerPortOf } from '../../server/config/directives.ts';
import { encodeRestoreMeta, RestoreFile } from '../../snapshots/format/restore-files.ts';
import { labelOf, type Member, membersOf, storedMembers } from '../cluster-layout.ts';
import { logIgnored } from '../config-files.ts';
import { loggerOptionsOf } from '../consensus-start.ts';
import { guardsOf, restoredMembers, restoredMeta } from '../new-directory.ts';
import type { NodeTls } from '../node-tls.ts';
import { lacksSecret, SECRET_NEEDED } from '../own-secret.ts';
import { recoveryOrderOf } from '../recovery-order.ts';
import { demandNoRedisFiles, redisFilesIn, redisFilesText } from '../redis-files.ts';
import { ask, fateOfNode, type Surroundings, watchForSuccessor } from './own-node.ts';
import { formerData, StoreBackups } from './store-backups.ts';
import { WaitingPorts } from './waiting-ports.ts';

const ANSWER_MS_MAX = 3000;
/** Time within which a running member dials each of the others, twice over. */
const DIAL_MS = 2000;
const STOP_SIGNALS = ['SIGINT', 'SIGTERM'] as const;

/** Resolves once the directory has a node; that may be never. */
export async function prepareDirectory(loaded: LoadedConfig, tls: NodeTls | undefined): Promise<void> {
  const { values } = loaded;
  const dir = path.resolve(values.dir);
  const logger = new PinoLogger({ ...loggerOptionsOf(values), thread: 'consensus' });
  const around = { ...loaded, dir, tls, logger, clock: new NodeClock() };
  // A container's first process gets only the signals that it handles.
  const stop = (): never => process.exit(0);
  for (const signal of STOP_SIGNALS) process.on(signal, stop);
  if (values['restore-if-empty'] && values['cluster-name'] === '')
    logger.warn({}, 'restore-if-empty restores no backup by itself without a cluster-name');
  exchangeNodes(around);
  if (hasNode(dir) && wasReplaced(dir) && readIdentity(dir).clusterId !== recoveryOrderOf(values)?.clusterId)
    logger.warn(
      { files: setRemovedAside(dir) },
      'the cluster has replaced this data directory: its files are set aside, and this node starts empty; ' +
        'delete them once it is a full member, since they take disk space from the log',
    );
  const fate = hasNode(dir) ? await meetFate(around) : undefined;
  if (fate !== 'replaced') dropSuccessor(dir);
  if (fate === 'removed')
    logger.warn(
      { files: setRemovedAside(dir) },
      'this node was removed from its cluster: its files are set aside, and it starts empty',
    );
  if (!hasNode(dir)) {
    // A misspelt variable may be why the node waits.
    logIgnored({ ...loaded, passedOver: [] }, logger);
    await becomeMember(around);
  }
  finishDirectory(dir);
  for (const signal of STOP_SIGNALS) process.off(signal, stop);
  if (fate === 'unknown') void watchForSuccessor(around);
}

/**
 * Returns the fate of the node in the directory. If its cluster is replaced, makes the node of the next cluster beside
 * it, and puts that in its place. Asks anew if the successor is disowned meanwhile.
 */
async function meetFate(around: Surroundings): Promise<Fate> {
  const { values, dir, logger } = around;
  for (;;) {
    let successor: string | undefined;
    const fate = await fateOfNode(around, (id) => (successor = id));
    if (fate !== 'replaced') return fate;
    const unlock = lockDirectory(dir);
    const former = { ...formerData(values, readIdentity(dir).clusterId, successorIn(dir)), successor };
    const isMember = await becomeMember({ ...around, dir: successorIn(dir) }, former);
    unlock();
    if (isMember) {
      exchangeNodes(around);
      return fate;
    }
    logger.warn({ successor }, 'the successor was disowned: this node goes on with its own data');
  }
}

function exchangeNodes({ dir, logger }: Surroundings): void {
  const files = installSuccessor(dir);
  if (files !== undefined)
    logger.warn(
      { files },
      "another cluster has replaced this node's: the old files are set aside, until you delete them",
    );
}

type Restored = StartOptions['restored'];

/** Returns what holdfast restore has left in the directory, with the members that it is for. */
function restoredIn({ values, dir }: Surroundings): (Restored & { readonly members: readonly Member[] }) | undefined {
  const meta = restoredMeta(dir, values['cluster-id']);
  if (meta === undefined) return undefined;
  const { clusterId, predecessor = '', index, term, timeMs, digest, protection, guardsDefault } = meta;
  const members = meta.members === undefined ? membersOf(values) : restoredMembers(values, meta.members);
  return {
    clusterId,
    backup: { clusterId: predecessor, index, term, timeMs, digest, protection, guardsDefault },
    members,
  };
}

/** Returns false if the node goes back to its former directory instead. */
async function becomeMember(around: Surroundings, former?: Omit<FormerNode, 'resume'>): Promise<boolean> {
  const { values, dir, tls, logger, clock } = around;
  const restored = restoredIn(around);
  const members = restored?.members ?? membersOf(values);
  const peers = members.map(({ id: _id, ...address }) => address);
  const order = recoveryOrderOf(values);
  // A node that has nobody to ask and nothing to restore can only begin empty, so it fails instead of waiting.
  if (peers.length === 1 && values['object-store'] === '' && (restored ?? order ?? former) === undefined)
    demandNoRedisFiles([values.dir], around);
  const empty = new EmptyDir(dir, values['member-data']);
  const ports = new WaitingPorts(values, tls, logger, clock);
  ports.hasOldData = former !== undefined;
  const listensFromMs = clock.monotonicMs();
  let calledMs = -Infinity;
  let end: (isMember: boolean) => void = () => undefined;
  const resume = (): void => {
    port?.close();
    empty.release();
    end(false);
  };
  const starter: Starter = new Starter({
    self: peers.find(({ name }) => name === values['node-id'])!,
    peers,
    size: (restored === undefined && values['cluster-size']) || peers.length,
    label: labelOf(values),
    clusterId: values['cluster-id'],
    mayRestore: values['restore-if-empty'],
    replaced: values['replaces-cluster'],
    order,
    former: former && { ...former, resume },
    restored,
    incarnation: empty.incarnation,
    objection: (): string => {
      const { appeared, removed } = empty;
      if (appeared !== undefined) return appearedText(appeared);
      if (removed !== undefined && restored === undefined)
        return `it was removed from a cluster that may still run; delete ${removed} to found a new one`;
      if (lacksSecret(around, peers.length)) return SECRET_NEEDED;
      // The cluster may have grown beyond the members that this configuration names.
      if (clock.monotonicMs() < calledMs + 2 * DIAL_MS)
        return 'a member of a running cluster connects to it; name all members of that cluster in peers';
      return port !== undefined && clock.monotonicMs() < listensFromMs + DIAL_MS ? 'it has only just started' : '';
    },
    redisFiles: () => redisFilesText(redisFilesIn(values.dir, around)),
    backups: values['object-store'] === '' ? undefined : new StoreBackups(values, logger, dir),
    clock,
    timeText,
    ask: (to, inquiry, done) =>
      void ask(around, to, inquiry, Math.max(ANSWER_MS_MAX, values['election-timeout-ms'])).then(done),
    create: (member) => {
      empty.create(directoryOf(around, member, restored));
      port?.close();
      logMember(logger, member, restored);
      end(true);
    },
    waits: (reason) => ports.waits(empty.appeared === undefined ? reason : appearedText(empty.appeared)),
  });
  const port: TcpPeers | undefined =
    values.peers.length === 0 && peers.length === 1 ? undefined : peerPortOfEmpty(around, empty.incarnation, starter);
  await port?.listen();
  await ports.open();
  const ignore = (): void => undefined;
  const admit = (): HandshakeRefusal => {
    calledMs = clock.monotonicMs();
    return NO_DIRECTORY;
  };
  port?.start({ admit, connected: ignore, disconnected: ignore, message: ignore, refused: ignore });
  const isMember = await new Promise<boolean>((resolve) => {
    end = resolve;
    starter.start();
  });
  await ports.close();
  return isMember;
}

function peerPortOfEmpty({ values, tls, logger }: Surroundings, incarnation: string, starter: Starter): TcpPeers {
  return new TcpPeers({
    nodeId: NO_NODE,
    name: values['node-id'],
    clusterId: '',
    incarnation,
    rejoining: false,
    machineVersion: MACHINE_VERSION,
    secrets: clusterSecretsOf(values),
    peers: new Map(),
    listenHost: values['peer-bind'][0] ?? '127.0.0.1',
    listenPort: peerPortOf(values),
    tls: tls?.forPeers(),
    timings: timingsFor(values['election-timeout-ms']),
    entropy: new NodeEntropy(),
    logger,
    answer: (inquiry) => starter.answer(inquiry),
  });
}

/** Completes the restored files, if the cluster begins with a backup. */
function directoryOf(
  { values, dir }: Surroundings,
  { way, clusterId, members, isLate, founding, replaces }: NewMember,
  restored: Restored,
): DataDirInit {
  const nodeName = values['node-id'];
  const backup = (restored ?? founding)?.backup;
  // Such a founder fetches the state from the survivor. Files of an earlier attempt must not pass for it.
  if (founding?.isFromSurvivor === true && founding.by !== nodeName)
    fs.rmSync(path.join(dir, RESTORING), { recursive: true, force: true });
  else if (backup !== undefined && restored === undefined && values['member-data']) {
    const file = path.join(dir, RESTORING, path.basename(RestoreFile.meta));
    replaceSynced(file, `${file}.tmp`, encodeRestoreMeta({ ...backup, clusterId, predecessor: backup.clusterId }));
  }
  return {
    clusterId,
    nodeName,
    nodeId: members.find(({ name }) => name === nodeName)!.id,
    members: storedMembers(members),
    joined: isLate,
    bootstrap: {
      ...(founding && { founding }),
      ...guardsOf(backup),
      ...(replaces === undefined ? {} : { replaces }),
    },
    ...(way === 'rejoins' ? { rejoinReason: 'holdfast start found its directory empty' } : {}),
    ...(backup === undefined ? {} : { logBase: { index: backup.index, term: backup.term, timeMs: backup.timeMs } }),
  };
}

function logMember(logger: Logger, { way, clusterId: cluster, founding }: NewMember, restored: Restored): void {
  const { backup, replaces } = founding ?? {};
  if (backup === undefined) return logger.info({ cluster, way }, 'made the data directory');
  const fields = { cluster, from: backup.clusterId, index: backup.index, time: timeText(backup.timeMs) };
  if (restored !== undefined) logger.info(fields, 'the cluster begins with the restored data in its directories');
  else if (replaces === undefined)
    logger.warn(fields, 'all members were empty, and the cluster begins with its backup: later writes are lost');
  else logger.warn({ ...fields, replaces }, 'a new cluster replaces the old one, as ordered: later writes are lost');
}
