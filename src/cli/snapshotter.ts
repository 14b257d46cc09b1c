// Runs `holdfast snapshotter`: tails a cluster's log, archives it and makes snapshots (src/snapshots/snapshotter).
import { createHash } from 'node:crypto';
import os from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { setFlagsFromString } from 'node:v8';
import { keptSeconds } from '../base/backup-policy.ts';
import type { ClusterRecord } from '../base/cluster-record.ts';
import { type ClusterSecrets, clusterSecretsOf } from '../base/cluster-secrets.ts';
import { errorText, OperationalError } from '../base/errors.ts';
import type { Founding } from '../base/inquiry.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { ObjectStore } from '../base/interfaces/object-store.ts';
import type { SnapshotterProgress } from '../base/interfaces/publisher.ts';
import { memoryLimitOf, SMALL_LIMIT_BYTES } from '../base/memory-needs.ts';
import { loginSecretsOf, snapshotterKeyOf } from '../base/snapshotter-login.ts';
import { RespPublisher } from '../client/resp-publisher.ts';
import { DEFINITION } from '../features/all.ts';
import { DataFiles } from '../log/disk/data-files.ts';
import { LogKeys } from '../log/disk/log-keys.ts';
import { PeerChunks } from '../log/peers/peer-chunks.ts';
import { PeerLogFeed, type PeerLogFeedOptions } from '../log/peers/peer-log-feed.ts';
import { identityIn, labelOf } from '../node/cluster-layout.ts';
import { nodeConfigFiles } from '../node/config-files.ts';
import { loadConfig } from '../node/load-config.ts';
import { isSecretGiven, readOwnSecret } from '../node/own-secret.ts';
import { CHILD_VARIABLE, PASSWORD_VARIABLE, snapshotterName } from '../node/snapshotter/child.ts';
import { SnapshotterMembers } from '../node/snapshotter/members.ts';
import { storedEncryption } from '../node/snapshotter/stored-encryption.ts';
import { backupKeysOf, clusterIdOf, type NodeStore, nodeStoreOf, openNodeStore } from '../node/store-options.ts';
import { checkCommandStore, storePlaceOf } from '../node/store-spelling.ts';
import { peerTlsFrom } from '../node/tls-identity.ts';
import { VERSION } from '../node/version.ts';
import { collectAbove } from '../platform/collect-garbage.ts';
import { groupMemoryReader } from '../platform/control-group.ts';
import { PinoLogger } from '../platform/logger.ts';
import { NodeClock } from '../platform/node-clock.ts';
import { NodeEntropy } from '../platform/node-entropy.ts';
import { lowerPriority } from '../platform/priority.ts';
import { dieFirstWithoutMemory, spareBytes } from '../platform/spare-memory.ts';
import { bar, ProgressLine, sizeText } from '../platform/terminal.ts';
import type { LoadedConfig } from '../server/config/config-file.ts';
import type { ConfigValues } from '../server/config/directives.ts';
import { logRoomOf } from '../server/config/relations.ts';
import { RestoreFile } from '../snapshots/format/restore-files.ts';
import { NotedRecord } from '../snapshots/install/noted-record.ts';
import { seedsIn, usableMeta } from '../snapshots/install/snapshot-files.ts';
import { VerifiedSnapshot } from '../snapshots/install/verified-snapshot.ts';
import { PolicyKeeper } from '../snapshots/snapshotter/policy-keeper.ts';
import type { SnapshotNodes } from '../snapshots/snapshotter/puller.ts';
import { originOf, RecordKeeper } from '../snapshots/snapshotter/record-keeper.ts';
import type { SnapshotterRules } from '../snapshots/snapshotter/snapshotter-options.ts';
import { Snapshotter } from '../snapshots/snapshotter/snapshotter.ts';
import { SuccessorWatch } from '../snapshots/snapshotter/successor-watch.ts';
import { stopAtSignal, stopWithNode } from './snapshotter-stop.ts';

/**
 * V8 counts the buffers of passing chunks against the limit of a heap that is small, and would collect all garbage
 * after every 7 MiB of a snapshot. A higher percentage saves more processor time, but at 400 the process outgrows what
 * the memory ceiling leaves to it (src/base/memory-needs.ts).
 */
const V8_FLAGS = ['--no-parallel-scavenge', '--heap-growing-percent=200'];
/** A small memory limit has nothing to spare while the node beside this process is a busy leader. */
const V8_FLAGS_SMALL_LIMIT = ['--heap-growing-percent=50'];
const POLL_MS = 1000;
/** Interval between log lines about trouble and long work. */
const LOG_INTERVAL_MS = 60_000;
/** Pause before the cluster's name is written to the object store again. */
const RECORD_RETRY_MS = 60_000;
/** Interval at which even an idle snapshotter checks the cluster's record: the working one may never have seen it. */
const RECORD_CHECK_MS = 3_600_000;
/** Archive intervals of delay that are logged. */
const LATE_INTERVALS = 4;
const SNAPSHOTS_MIN = 2;
const UNPUBLISHED_MS = 3_600_000;

function usableStoreOf(loaded: LoadedConfig, isChild: boolean): NodeStore {
  const store = nodeStoreOf(loaded);
  // No node could read a folder that has no node beside it.
  if (store === undefined || (store.isOwn && !isChild)) {
    throw new OperationalError(
      'CONFIG',
      'object-store: the snapshotter needs one; set it to a directory or s3://bucket/prefix',
    );
  }
  // A node has checked the store of its own snapshotter.
  if (!isChild) checkCommandStore(store.url, storePlaceOf(loaded), store.dir);
  return store;
}

function knownClusterIdOf(values: ConfigValues): string {
  const clusterId = clusterIdOf(values);
  if (clusterId !== undefined) return clusterId;
  throw new OperationalError(
    'CONFIG',
    `cluster-id: the cluster is unknown, as ${path.resolve(values.dir)} has no identity.json; set cluster-id`,
  );
}

/** Reads a single node's own secret anew, since the node may make it after this process has started. */
function secretsNow(loaded: LoadedConfig): ClusterSecrets {
  const { values } = loaded;
  return clusterSecretsOf(
    isSecretGiven(loaded) ? values : { ...values, 'cluster-secret': readOwnSecret(nodeConfigFiles, values) },
  );
}

const feedOf = (loaded: LoadedConfig, options: Omit<PeerLogFeedOptions, 'secrets'>): PeerLogFeed =>
  new PeerLogFeed({ ...options, secrets: () => secretsNow(loaded) });

const loggerOf = (values: ConfigValues): PinoLogger =>
  new PinoLogger({
    level: values.loglevel,
    format: values['log-format'],
    logfile: values.logfile,
    node: values['node-id'],
    thread: 'snapshotter',
  });

export async function snapshotter(file: string | undefined, directives: readonly string[]): Promise<void> {
  const loaded = loadConfig(nodeConfigFiles, file, directives);
  const { values } = loaded;
  const isChild = process.env[CHILD_VARIABLE] !== undefined;
  const store = usableStoreOf(loaded, isChild);
  const clusterId = knownClusterIdOf(values);
  tuneCollector(values);
  lowerPriority();
  dieFirstWithoutMemory();
  const logger = loggerOf(values);
  const clock = new NodeClock();
  const entropy = new NodeEntropy();
  const processPassword = process.env[PASSWORD_VARIABLE];
  const members = new SnapshotterMembers(values, processPassword);
  const name = isChild ? snapshotterName(values['node-id']) : `snapshotter ${process.pid} on ${os.hostname()}`;
  const sha256 = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');
  const tls = peerTlsFrom(values);
  const key = processPassword === undefined ? undefined : snapshotterKeyOf(processPassword);
  const publisher = new RespPublisher(members.clients, logger, name, loginSecretsOf(clusterSecretsOf(values)), key);
  const observer = { clusterId, name, tls };
  const nodes: SnapshotNodes = {
    names: () => members.feed.map((member) => member.name),
    // No logger: a member that is busy or starting is asked every second.
    open: (wanted) =>
      new PeerChunks({
        ...observer,
        secrets: secretsNow(loaded),
        members: () => members.feed.filter((one) => one.name === wanted),
      }),
    token: sha256(Buffer.from(name)),
  };
  const plain = await openNodeStore({ ...store, keyFile: '' }, logger);
  const record = store.isOwn ? undefined : recordKeeperOf(plain, clusterId, values, isChild, logger);
  const keys = backupKeysOf(values);
  const policy = new PolicyKeeper({
    logger,
    isOwnStore: store.isOwn,
    hasKeys: keys !== undefined,
    plain: keys?.plain === 'readable' ? plain : undefined,
    lineSeconds: isChild || !loaded.sources.has('snapshot-retention') ? undefined : values['snapshot-retention'],
    storedEncryption: () => storedEncryption(plain, clusterId),
  });
  const making = new Snapshotter({
    clusterId,
    store: await openNodeStore(store, logger),
    openFeed: () => feedOf(loaded, { ...observer, logger, members: () => members.feed, entropy }),
    publisher,
    clock,
    entropy,
    logger,
    definition: DEFINITION,
    release: VERSION,
    encryptionKeyId: keys?.newest.id ?? null,
    policy,
    sha256,
    rules: store.isOwn ? ownRulesOf(loaded) : rulesOf(loaded),
    nodes: values['snapshot-source'] === 'node' ? nodes : undefined,
    // Whoever starts a snapshotter apart from the nodes wants that one to work.
    identity: store.isOwn ? undefined : { name, rank: isChild ? 2 : 1 },
    successors: store.isOwn ? undefined : new SuccessorWatch(plain, clusterId, logger),
    record,
    verified: isChild ? new VerifiedSnapshot(values.dir, logger) : undefined,
    spareBytes,
    membersChanged: (known) => {
      const before = members.names;
      members.learn(known);
      publisher.setAddresses(members.clients);
      if (members.names !== before) logger.info({ members: members.names }, 'read the members from the log');
    },
    seeds: () =>
      Promise.resolve().then(() =>
        seedsIn(values.dir, clusterId, new DataFiles(LogKeys.of(values['object-store-key-file'])), logger),
      ),
  });
  if (isChild) {
    createInterface(process.stdin).on('line', (line) => {
      Object.assign(values, JSON.parse(line));
      publisher.setAddresses(members.clients);
    });
  }
  const watch = new Watch(making, logger, values);
  const timer = setInterval(() => watch.tick(), POLL_MS);
  const recorded = record === undefined ? Promise.resolve() : keepRecord(record);
  const stoppable = {
    snapshotter: making,
    publisher,
    logger,
    recorded,
    fail: (thrown: unknown) => fail(logger, thrown),
  };
  if (isChild) stopWithNode(stoppable, policy);
  else stopAtSignal(stoppable, values['shutdown-timeout'] * 1000);
  logger.info({ cluster: clusterId, pid: process.pid }, 'snapshotter started');
  await recorded.then(() => making.run()).catch(stoppable.fail);
  clearInterval(timer);
}

function fail(logger: Logger, thrown: unknown): never {
  const reason =
    thrown instanceof OperationalError
      ? thrown.message
      : thrown instanceof Error
        ? (thrown.stack ?? thrown.message)
        : errorText(thrown);
  logger.error({ reason }, 'the snapshotter is exiting');
  process.exit(1);
}

function tuneCollector(values: ConfigValues): void {
  const isSmall = (memoryLimitOf(values, groupMemoryReader()()) || Infinity) < SMALL_LIMIT_BYTES;
  for (const flag of [...V8_FLAGS, ...(isSmall ? V8_FLAGS_SMALL_LIMIT : [])]) setFlagsFromString(flag);
  if (isSmall) collectAbove({ crowdedBytes: 0, pressedBytes: Infinity });
}

function recordKeeperOf(
  store: ObjectStore,
  clusterId: string,
  values: ConfigValues,
  isChild: boolean,
  logger: Logger,
): RecordKeeper {
  const note = isChild ? new NotedRecord(values.dir, clusterId, logger, store.location) : undefined;
  const wanted = { ...labelOf(values), clusterId, ...originIn(clusterId, values, logger) };
  return new RecordKeeper(store, wanted, logger, note, values['replaces-cluster']);
}

/** Returns what the data directory says about the cluster's origin. */
function originIn(clusterId: string, values: ConfigValues, logger: Logger): Partial<ClusterRecord> {
  const restored = usableMeta(path.resolve(values.dir, RestoreFile.folder), clusterId, logger);
  const founding = identityIn(values)?.bootstrap['founding'] as Founding | undefined;
  return originOf(founding?.clusterId === clusterId ? founding : undefined, restored?.predecessor);
}

/** Retries soon if the store fails: a backup without its name would keep other clusters from being founded. */
async function keepRecord(record: RecordKeeper): Promise<void> {
  const isDone = await record.check();
  setTimeout(() => void keepRecord(record), isDone ? RECORD_CHECK_MS : RECORD_RETRY_MS).unref();
}

function rulesOf({ values, sources }: LoadedConfig): SnapshotterRules {
  const schedule = { logBytes: values['snapshot-log-bytes'], intervalMs: values['snapshot-interval'] * 1000 };
  return {
    ...schedule,
    growsLog: !sources.has('snapshot-log-bytes'),
    archiveIntervalMs: values['archive-interval-seconds'] * 1000,
    bytesPerSecond: values['snapshot-bytes-per-second'],
    retention: {
      windowMs: 1000 * keptSeconds(values['snapshot-retention']),
      snapshotsMin: SNAPSHOTS_MIN,
      unpublishedMs: UNPUBLISHED_MS,
      schedule,
    },
  };
}

/**
 * Returns the rules for the node's own folder, which shares the disk with the log and only lets logs be cut. It keeps
 * no more of the past than that takes, unless snapshot-retention is set, and gets snapshots early enough for a log with
 * a small limit.
 */
function ownRulesOf(loaded: LoadedConfig): SnapshotterRules {
  const { values, sources } = loaded;
  const rules = rulesOf(loaded);
  return {
    ...rules,
    isOwnStore: true,
    logBytes: Math.min(rules.logBytes, logRoomOf(values)),
    retention: sources.has('snapshot-retention') ? rules.retention : { ...rules.retention, windowMs: 0 },
  };
}

class Watch {
  readonly #snapshotter: Snapshotter;
  readonly #logger: PinoLogger;
  readonly #lateMs: number;
  readonly #line = process.env[CHILD_VARIABLE] === undefined ? new ProgressLine() : undefined;
  #loggedMs = -Infinity;

  constructor(snapshotter_: Snapshotter, logger: PinoLogger, values: Readonly<ConfigValues>) {
    this.#snapshotter = snapshotter_;
    this.#logger = logger;
    this.#lateMs = LATE_INTERVALS * values['archive-interval-seconds'] * 1000;
  }

  tick(): void {
    const progress = this.#snapshotter.progress();
    if (progress === undefined) return;
    this.#line?.show(() => lineOf(progress));
    const nowMs = performance.now();
    if (nowMs - this.#loggedMs < LOG_INTERVAL_MS) return;
    const { state, archiveLagMs, archivedIndex, commitIndex, bytesDone, bytesTotal, fault: error } = progress;
    if (archiveLagMs > this.#lateMs) {
      this.#loggedMs = nowMs;
      this.#logger.warn(
        { seconds: Math.round(archiveLagMs / 1000), archivedIndex, commitIndex, fault: error },
        'the archive is behind: the log on the nodes grows until it has caught up',
      );
    } else if (state === 'writing' || state === 'verifying') {
      this.#loggedMs = nowMs;
      this.#logger.info({ state, bytesDone, bytesTotal }, 'snapshot in progress');
    }
  }
}

function lineOf(progress: SnapshotterProgress): string {
  const {
    state,
    bytesDone,
    bytesTotal,
    appliedIndex,
    archivedIndex,
    commitIndex,
    logBytes,
    snapshotIndex,
    fault: error,
  } = progress;
  const done = `${state} ${sizeText(bytesDone)}`;
  if (bytesDone > 0) return bytesTotal > 0 ? bar(bytesDone, bytesTotal, done) : done;
  return `${state}: committed ${commitIndex}, archived ${archivedIndex}, applied ${appliedIndex}; last snapshot ${snapshotIndex}, ${sizeText(logBytes)} of log since${error === '' ? '' : `; ${error}`}`;
}
