// Runs the node of `holdfast serve` in this process (serve.ts): connects the engine with the consensus thread, and ends
// the process.
import { randomBytes } from 'node:crypto';
import os from 'node:os';
import path from 'node:path';
import { getHeapStatistics } from 'node:v8';
import type { BackupPolicy, BackupProtection } from '../base/backup-policy.ts';
import { LocalFault } from '../base/assert.ts';
import { clusterSecretsOf } from '../base/cluster-secrets.ts';
import { LEFT_TO_LOG } from '../base/disk-reserve.ts';
import { errorText, OperationalError } from '../base/errors.ts';
import type { ClientListener } from '../base/interfaces/client-listener.ts';
import type { Timer } from '../base/interfaces/clock.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { NodeStalls } from '../base/interfaces/stall-meter.ts';
import { SMALL_LIMIT_BYTES, snapshotterBeside } from '../base/memory-needs.ts';
import { isJointSetting, REPLICATED_SETTING_NAMES, SCRIPT_CEILING } from '../base/replicated-settings.ts';
import { migrate } from '../client/migration.ts';
import type { PreviousProcess } from '../engine/previous-process.ts';
import { Engine } from '../engine/engine.ts';
import { Machine, type MachineReport } from '../engine/machine/machine.ts';
import { DEFINITION, FEATURES } from '../features/all.ts';
import { loadServices } from '../features/feature.ts';
import { blameNone, EngineMarks, nameCurrent } from '../log/disk/apply-marks.ts';
import { exchangeBoot } from '../log/disk/boot-file.ts';
import { DataFiles } from '../log/disk/data-files.ts';
import { LogKeys } from '../log/disk/log-keys.ts';
import { PeerChunks } from '../log/peers/peer-chunks.ts';
import { collectGarbage, collectIfDue } from '../platform/collect-garbage.ts';
import { groupMemoryReader } from '../platform/control-group.ts';
import { discard } from '../platform/discard.ts';
import { exitDespiteHungCalls } from '../platform/exit.ts';
import { PinoLogger } from '../platform/logger.ts';
import { machineBytes } from '../platform/machine-bytes.ts';
import { addressesOf } from '../platform/names/lookups.ts';
import { NodeClock } from '../platform/node-clock.ts';
import { NodeEntropy } from '../platform/node-entropy.ts';
import { openFilesMax } from '../platform/open-files.ts';
import { notifyServiceManager } from '../platform/service-manager.ts';
import { SharedCellReader } from '../platform/shared-cell.ts';
import { releaseMemory } from '../platform/release-memory.ts';
import { residentBytes } from '../platform/resident-bytes.ts';
import { spareBytes } from '../platform/spare-memory.ts';
import { DiskSpill } from '../platform/spill-file.ts';
import { StallWatch, watchStalls } from '../platform/stall-watch.ts';
import { PortEngineLink } from '../platform/thread-link.ts';
import { ChangedLines } from '../server/config/changed-lines.ts';
import type { LoadedConfig } from '../server/config/config-file.ts';
import { Config } from '../server/config/config.ts';
import { placementOf } from '../server/config/member-directives.ts';
import { ARCHIVE_SHARE, DRAIN_SHARE, MOVE_SHARE } from '../server/config/shutdown-directives.ts';
import type { StartService } from '../server/host.ts';
import { LoginKeeper } from '../server/sessions/login-keeper.ts';
import { SnapshotterKeys } from '../server/sessions/snapshotter-keys.ts';
import { snapshotterKeyOf } from '../base/snapshotter-login.ts';
import { Server } from '../server/server.ts';
import { drain } from '../server/sessions/drain.ts';
import { createClientListener } from '../server/sockets/client-listener.ts';
import { RestoreFile } from '../snapshots/format/restore-files.ts';
import { AppliedSnapshots } from '../snapshots/install/applied-snapshots.ts';
import { StoredSnapshots } from '../snapshots/install/snapshot-installer.ts';
import { ThreadSums } from '../snapshots/install/sums-thread.ts';
import { LiveWriter } from '../snapshots/live/writer.ts';
import type { Access } from './access.ts';
import { guardsDefaultIn, identityIn } from './cluster-layout.ts';
import { logIgnored, nodeConfigFiles } from './config-files.ts';
import { logRedisFiles } from './redis-files.ts';
import { limitAtStartOf, loggerOptionsOf, type ConsensusReady, type ConsensusThread } from './consensus-start.ts';
import { Dialler } from './dial.ts';
import { die } from './die.ts';
import { DivergenceFiles } from './divergence-files.ts';
import { openHttpPort, type Phase } from './http-pages.ts';
import { listenerOptionsOf, tlsWayOf } from './listening.ts';
import { processFactsReader } from './process-facts.ts';
import { NodeMemory } from './node-memory.ts';
import type { NodeTls } from './node-tls.ts';
import { whenServing } from './opening.ts';
import { notifyReady } from './parent.ts';
import { replayerWith } from './replay-process.ts';
import { watchForRescue } from './rescue.ts';
import { SnapshotterChild, snapshotterName } from './snapshotter/child.ts';
import { SnapshotterDuty } from './snapshotter/duty.ts';
import { FinalArchive, type OwnSnapshotter } from './snapshotter/final-archive.ts';
import { isOfLogin, ownClientAddress } from './snapshotter/members.ts';
import { warnOfUnchecked } from './snapshotter/unarchived.ts';
import { adoptStore, keyFingerprintOf, nodeStoreOf, openNodeStore } from './store-options.ts';
import { threadCpuMs, watchProcessorShare } from './thread-activity.ts';
import { nodeTierOf } from './tiers.ts';
import { VERSION } from './version.ts';
import { logWaiting } from './waiting-log.ts';
import { startThread } from './workers.ts';

/** Election timeouts that reads and writes wait for a leader before they are refused. */
const LEADER_WAIT_ELECTIONS = 4;
/** Time for the last replies to leave after a clean stop. */
const GOODBYE_MS = 200;
/** I/O threads that suffice to keep the engine thread busy. */
const IO_THREADS_USEFUL = 4;

export class Node {
  readonly #consensus: ConsensusThread;
  readonly #loaded: LoadedConfig;
  readonly #logger: PinoLogger;
  readonly #clock = new NodeClock();
  /**
   * Returns a recent time without reading the clock: access times count seconds, and the engine reads the clock 20
   * times in each.
   */
  readonly #accessClockMs = (): number => this.#clock.lastMonotonicMs;
  readonly #entropy = new NodeEntropy();
  readonly #processPassword = randomBytes(32).toString('hex');
  readonly #startedMs = this.#clock.monotonicMs();
  #phase: Phase = 'starting';
  #isSurplus = false;
  #arePortsOpen = true;
  /** End of shutdown-delay for a member that the cluster will remove. */
  #leaving: Timer | undefined;
  /** Set by `start`. */
  #memory!: NodeMemory;
  #engine: Engine | undefined;
  #server: Server | undefined;
  #listener: ClientListener | undefined;
  #snapshotter: SnapshotterDuty | undefined;
  /** Set if the store is a backup, once the node has accepted clients. */
  #backup: { readonly own: (OwnSnapshotter & { readonly process: SnapshotterChild }) | undefined } | undefined;
  #finalArchive: FinalArchive | undefined;
  #hasFinished = false;
  /** Configuration file and directives of this process. */
  readonly #args: readonly string[];

  readonly #tls: NodeTls | undefined;
  readonly #access: Access;

  constructor(
    loaded: LoadedConfig,
    args: readonly string[],
    consensus: ConsensusThread,
    access: Access,
    tls: NodeTls | undefined,
  ) {
    this.#loaded = loaded;
    this.#access = access;
    this.#tls = tls;
    this.#consensus = consensus;
    if (tls !== undefined) tls.onChange = (identity) => consensus.showPeers(identity);
    this.#args = args;
    this.#logger = new PinoLogger({ ...loggerOptionsOf(loaded.values), thread: 'engine' });
  }

  /** `archivesAtStop`: see Upbringing. */
  async start(archivesAtStop: boolean): Promise<void> {
    const { cell, link, ready: readiness } = this.#consensus;
    const [ready, services] = await Promise.all([readiness, loadServices(FEATURES)]);
    this.#consensus.onDeath((reason) => {
      if (!this.#stopping) die(this.#logger, reason);
    });
    await adoptStore(nodeStoreOf(this.#loaded), this.#logger);
    const machine = this.#makeMachine(ready);
    const config = new Config(this.#loaded, nodeConfigFiles, machine);
    this.#limitClients(config);
    logIgnored(this.#loaded, this.#logger);
    logRedisFiles(this.#loaded, this.#logger);
    const snapshotter = snapshotterBeside(this.#hasSnapshotter, config.values['snapshot-source']);
    this.#memory = new NodeMemory(machine, config.values, snapshotter, () => this.#engine?.derivedBytes ?? 0);
    const server = this.#makeServer(config, machine, ready, services);
    server.stalls = this.#watchStalls(ready);
    const engine = this.#makeEngine(
      config,
      machine,
      server,
      new PortEngineLink(link),
      new SharedCellReader(cell),
      ready,
    );
    server.attach(engine);
    const listener = this.#makeListener(server);
    this.#server = server;
    this.#engine = engine;
    this.#listener = listener;
    config.verify = (changed, values) =>
      (hasTls(Object.keys(changed)) ? this.#tls?.check(values) : undefined) ?? this.#access.verify(changed, values);
    config.onChange((changed, now) => {
      this.#access.changed(changed, now, this.#logger);
      if (hasTls([...changed])) this.#tls?.read(now, this.#logger);
      if (changed.has('loglevel')) this.#logger.setLevel(now.loglevel);
      if (changed.has('log-disk-bytes-max')) engine.requests.limitLog(now['log-disk-bytes-max']);
      if (changed.has('leader-priority') || changed.has('availability-zone')) engine.requests.place(placementOf(now));
      if (changed.has('tcp-keepalive')) listener.keepAliveSeconds = now['tcp-keepalive'];
    });
    process.on('uncaughtException', (thrown) => {
      const at = nameCurrent(ready.marks);
      die(
        this.#logger,
        at === undefined ? thrown.message : `entry ${at.index}, record ${at.record}: ${thrown.message}`,
        // An operational error says what to do, and its stack would only hide that.
        thrown instanceof OperationalError ? undefined : thrown,
      );
    });
    process.on('SIGINT', () => this.#stop('SIGINT'));
    process.on('SIGTERM', () => this.#delayStop(server));
    engine.setStarting(true);
    engine.start();
    server.availability.start();
    logWaiting(this.#clock, this.#logger, () => server.group.waitingReason);
    const httpPort = await openHttpPort(this.#loaded, server, this.#clock, () => this.#phase);
    this.#tls?.watch(this.#logger);
    this.#access.watch(this.#logger);
    watchForRescue({
      dir: path.resolve(config.values.dir),
      clock: this.#clock,
      logger: this.#logger,
      make: (name, hash, done) => server.accounts.makeMaster(name, hash, done),
    });
    if (ready.members.length > 1) {
      // Find out now whether the port is taken, not after applying everything.
      await listener.check();
      const patienceMs = LEADER_WAIT_ELECTIONS * config.values['election-timeout-ms'];
      const opening = { engine, nodeId: ready.nodeId, clock: this.#clock, logger: this.#logger, patienceMs };
      const isWaiting = (): boolean => server.group.waitingReason !== undefined;
      await new Promise<void>((resolve) => whenServing({ ...opening, isWaiting }, resolve));
    }
    if (this.#stopping) return;
    engine.setStarting(false);
    await listener.listen();
    this.#opened(server);
    this.#logger.info(
      {
        port: listener.port ?? 'none',
        ...(listener.tlsPort === undefined ? {} : { tlsPort: listener.tlsPort }),
        ...(httpPort === undefined ? {} : { httpPort }),
        unixsocket: config.values.unixsocket,
        cluster: ready.clusterId,
        lastIndex: ready.lastIndex,
        pid: process.pid,
      },
      'accepting clients',
    );
    if (!this.#arePortsOpen) this.#logPorts();
    adviseIoThreads(config.values['io-threads'], this.#logger);
    this.#startSnapshotter(config, server, ready, archivesAtStop);
    // Members of a new cluster start one after the other: the first must count as started before there is a majority.
    const isAlone = ready.members.length === 1;
    if (!isAlone) notifyServiceManager(this.#logger);
    announceReadiness(server, this.#logger, this.#clock, this.#startedMs, () => {
      notifyReady();
      if (isAlone) notifyServiceManager(this.#logger);
    });
  }

  get #stopping(): boolean {
    return this.#phase === 'stopping';
  }

  get #hasSnapshotter(): boolean {
    return this.#loaded.values.snapshotter && nodeStoreOf(this.#loaded) !== undefined;
  }

  #opened(server: Server): void {
    if (this.#stopping) return;
    this.#phase = 'serving';
    server.moves.opened();
    this.#surplusChanged(this.#isSurplus);
  }

  #watchStalls(ready: ConsensusReady): NodeStalls {
    const resolutionMs = this.#loaded.values['stall-resolution-ms'];
    return {
      engine: new StallWatch(watchStalls(resolutionMs), resolutionMs),
      consensus: new StallWatch(ready.stalls, resolutionMs),
    };
  }

  #portsChanged(areOpen: boolean): void {
    if (this.#stopping) return;
    this.#listener!.setPortsOpen(areOpen);
    this.#arePortsOpen = areOpen;
    if (this.#phase !== 'starting') this.#logPorts();
  }

  #logPorts(): void {
    if (this.#arePortsOpen) this.#logger.info({}, 'the client ports are open again');
    else this.#logger.warn({}, 'the client ports are closed until this node can serve (close-when-unavailable)');
  }

  #limitClients(config: Config): void {
    const openFiles = openFilesMax();
    const asked = config.values.maxclients;
    if (!config.limitClients(openFiles)) return;
    const { maxclients } = config.values;
    this.#logger.warn(
      { maxclients, asked, openFiles },
      "maxclients is lowered to fit the limit on open files; for more clients raise 'ulimit -n'",
    );
  }

  #startSnapshotter(config: Config, server: Server, ready: ConsensusReady, archivesAtStop: boolean): void {
    const { values } = this.#loaded;
    const { engine } = server;
    const store = nodeStoreOf(this.#loaded);
    if (store === undefined) return;
    const name = snapshotterName(values['node-id']);
    let child: SnapshotterChild | undefined;
    config.onChange((changed) => {
      if ([...changed].some(isOfLogin)) child?.send();
    });
    const policy = (): BackupPolicy => server.joint.backupPolicy;
    const newChild = (): SnapshotterChild =>
      (child = new SnapshotterChild(
        this.#childArgs(ready),
        config.values,
        this.#logger,
        this.#processPassword,
        policy,
      ));
    if (!values.snapshotter) {
      if (!store.isOwn) this.#backup = { own: archivesAtStop ? { name: undefined, process: newChild() } : undefined };
      return;
    }
    this.#snapshotter = new SnapshotterDuty({
      begin: () => {
        const begun = newChild();
        if (!store.isOwn) this.#backup = { own: { name, process: begun } };
        begun.start();
        return begun;
      },
      name,
      clock: this.#clock,
      logger: this.#logger,
      snapshots: server.snapshots,
      leaderName: () => {
        const leader = engine.isLeader ? values['node-id'] : server.group.member(engine.leader)?.name;
        return leader === undefined ? undefined : snapshotterName(leader);
      },
    });
    this.#snapshotter.start(store.isOwn);
  }

  /** Returns the configuration of a process that tails the log beside this node. */
  #childArgs({ clusterId, observerPort }: ConsensusReady): string[] {
    const port = observerPort === undefined ? [] : ['--peer-port', String(observerPort)];
    return [...this.#args, '--cluster-id', clusterId, ...port];
  }

  #makeMachine({ marks }: ConsensusReady): Machine {
    const tier = nodeTierOf(this.#loaded.values, this.#logger, (reason) => {
      blameNone(marks);
      return die(
        this.#logger,
        `${reason}. No data are lost: the next start fills the tier from a snapshot and the log`,
      );
    });
    const hasShortSegments = limitAtStartOf(this.#loaded.values) < SMALL_LIMIT_BYTES;
    const definition = { ...DEFINITION, tier, hasShortSegments, onMuchMade: collectIfDue };
    const machine = new Machine(definition, this.#machineReport(), this.#accessClockMs, { discard });
    machine.debugFault = debugRecordFault(this.#loaded.values['node-id']);
    return machine;
  }

  #machineReport(): MachineReport {
    return {
      handlerThrew: (command, index, error) =>
        this.#logger.error(
          { command, index, error },
          'internal error in a write command, the same on every node: please report this',
        ),
      // The server acts on Machine.divergence, and logs it once.
      diverged: () => undefined,
    };
  }

  #makeServer(config: Config, machine: Machine, ready: ConsensusReady, services: readonly StartService[]): Server {
    const { nodeId, clusterId, members } = ready;
    const isRestored = config.files.names(config.values.dir).includes(RestoreFile.folder);
    const identity = identityIn(config.values);
    const isEmpty = ready.lastIndex === 0;
    const isNewMember = Boolean(identity?.rejoining) || (identity?.joined === true && isEmpty);
    const dialler = new Dialler(config.values, this.#tls);
    const cipher = this.#dataFiles();
    return new Server({
      config,
      table: machine.table,
      services: [
        ...services,
        (server) => new ChangedLines(server, { isRestored, isNewMember, isEmpty }, cipher),
        (server) => new LoginKeeper(server, cipher, guardsDefaultIn(config.values)),
        () => dialler,
        (server) =>
          config.values['cluster-secret'] === ''
            ? new SnapshotterKeys(server, snapshotterKeyOf(this.#processPassword))
            : {},
      ],
      clock: this.#clock,
      entropy: this.#entropy,
      logger: this.#logger,
      nodeId,
      clusterId,
      members,
      runId: randomBytes(20).toString('hex'),
      version: VERSION,
      process: processFactsReader(),
      processorShare: watchProcessorShare(),
      startMs: threadCpuMs(process.pid) ?? 1000 * process.uptime(),
      tokens: this.#access.tokens,
      audit: (event) => this.#access.audit.write(event, this.#logger),
      tls: this.#tls && (() => this.#tls!.facts),
      certifies: (host) => this.#tls?.certifies(host) === true,
      machineBytes: Math.min(machineBytes(), config.values['memory-limit'] || Infinity),
      groupMemoryBytes: groupMemoryReader(),
      collectGarbage,
      processMemory: { residentBytes, release: releaseMemory },
      heapBytes: getHeapStatistics().heap_size_limit,
      hasSnapshotter: this.#hasSnapshotter,
      protection: identity?.bootstrap['protection'] as BackupProtection | undefined,
      keyFingerprint: keyFingerprintOf(config.values, this.#logger),
      processPassword: this.#processPassword,
      migrate: (migration, done) => {
        const password = machine.users.isDefaultSet ? this.#processPassword : undefined;
        void migrate(migration, ownClientAddress(config.values, password)).then(done);
      },
      dial: dialler.dial,
      lookUp: addressesOf,
      spareBytes,
      openSpill: this.#openSpill,
      openReplayer: ready.servesLog ? replayerWith(this.#childArgs(ready)) : undefined,
      divergence: new DivergenceFiles({
        dir: path.resolve(config.values.dir),
        incarnation: ready.incarnation,
        files: this.#dataFiles(),
        openSpill: this.#openSpill,
        logger: this.#logger,
      }),
      startsEmpty: ready.lastIndex === 0,
      onShutdown: () => this.#stop('SHUTDOWN'),
      onSurplus: (isSurplus) => this.#surplusChanged(isSurplus),
      onPorts: (areOpen) => this.#portsChanged(areOpen),
      onStopped: () => this.#finish(),
    });
  }

  #makeEngine(
    config: Config,
    machine: Machine,
    server: Server,
    link: PortEngineLink,
    cell: SharedCellReader,
    ready: ConsensusReady,
  ): Engine {
    const { values } = this.#loaded;
    const boot = this.#entropy.uint32();
    return new Engine({
      machine,
      link,
      cell,
      marker: new EngineMarks(ready.marks),
      clock: this.#clock,
      logger: this.#logger,
      host: server,
      origin: { node: ready.nodeId, boot },
      previous: this.#previousProcess(ready, boot),
      // A single node has committed its whole log.
      replayTo: ready.members.length === 1 ? ready.lastIndex : ready.commit,
      startsBehind: ready.base,
      installer: this.#makeInstaller(machine, server, ready),
      makeSnapshotWriter: (host) =>
        new LiveWriter({
          machine,
          host,
          clock: this.#clock,
          logger: this.#logger,
          openSpill: this.#openSpill,
          isShortOfMemory: this.#memory.isShort,
        }),
      bootstrap: () => ({
        databases: values.databases,
        hashKey: randomBytes(16),
        settings: [
          ...REPLICATED_SETTING_NAMES.map(
            (name) => [name, isJointSetting(name) ? server.joint.founding[name] : config.seed()[name]] as const,
          ),
          [SCRIPT_CEILING, server.scriptCeiling.lowestBytes],
        ],
      }),
      isBootstrapReady: () => server.joint.hasAsked,
      holdsVersionAs: values['machine-version-hold'] ? values['node-id'] : undefined,
      uncertainAfterMs: () => config.values['uncertain-after-ms'],
      leaderWaitMs: LEADER_WAIT_ELECTIONS * values['election-timeout-ms'],
      discard,
    });
  }

  readonly #openSpill = (): DiskSpill => {
    const { values } = this.#loaded;
    return new DiskSpill({ dir: path.resolve(values.dir), isEncrypted: values['disk-encryption'], leave: LEFT_TO_LOG });
  };

  #dataFiles(): DataFiles {
    const { values } = this.#loaded;
    return new DataFiles(LogKeys.of(values['object-store-key-file'], values['disk-encryption']));
  }

  #previousProcess({ incarnation, marks, lastEntryMs }: ConsensusReady, ownBoot: number): PreviousProcess | undefined {
    try {
      const boot = exchangeBoot(path.resolve(this.#loaded.values.dir), incarnation, ownBoot);
      return boot === undefined ? undefined : { boot, unanswered: marks.unanswered, lastEntryMs };
    } catch (thrown) {
      // A node must start on a full disk.
      this.#logger.warn({ error: errorText(thrown) }, 'elements that were popped for a dying process cannot go back');
      return undefined;
    }
  }

  #makeInstaller(
    machine: Machine,
    server: Server,
    { clusterId, base, fatalIndex, members, incarnation, lastIndex }: ConsensusReady,
  ): StoredSnapshots {
    const { values } = this.#loaded;
    const store = nodeStoreOf(this.#loaded);
    const installer = new StoredSnapshots({
      dir: path.resolve(values.dir),
      clusterId,
      files: this.#dataFiles(),
      openStore: store === undefined ? undefined : () => openNodeStore(store, this.#logger),
      isOwnStore: store?.isOwn === true,
      chunks: new PeerChunks({
        members: () => server.group.others.map(({ name, host, peerPort }) => ({ name, host, port: peerPort })),
        isAdmitted: (name) => server.group.status().members.some((one) => one.name === name && one.connected),
        secrets: clusterSecretsOf(values),
        clusterId,
        name: `node ${values['node-id']}`,
        tls: this.#tls?.forPeers(),
        logger: this.#logger,
      }),
      definition: machine.definition,
      report: this.#machineReport(),
      accessClockMs: this.#accessClockMs,
      fatalIndex,
      applied: new AppliedSnapshots({ dir: path.resolve(values.dir), incarnation, lastIndex, logger: this.#logger }),
      mustDrop: this.#memory.mustDrop,
      replace: (index) => server.replaceSnapshot(index),
      onLoaded: (bytes, ms) => server.restartCost.noteLoad(bytes, ms),
      isReplaying: () => server.engine.lacksState,
      discard,
      clock: this.#clock,
      logger: this.#logger,
      sums: (wantsHash) => new ThreadSums((data) => startThread('snapshot-sums-thread', data), wantsHash),
    });
    installer.assertCanStart(base, members.length > 1);
    return installer;
  }

  #makeListener(server: Server): ClientListener {
    const { values } = this.#loaded;
    return createClientListener(
      {
        ...listenerOptionsOf(values),
        morePorts: [values['sentinel-port'], ...server.services.map(({ protocol }) => protocol?.port ?? 0)].filter(
          (port) => port !== 0,
        ),
      },
      server,
      {
        ...tlsWayOf(values, this.#tls),
        accepted: () => this.#clock.extendTurn(),
        ioThreads: {
          count: values['io-threads'] === 1 ? 0 : values['io-threads'],
          start: (data) => startThread('io-thread', data),
        },
      },
    );
  }

  /** Sends the clients away as a stop does, but goes on voting: the cluster may need that to remove this member. */
  #surplusChanged(isSurplus: boolean): void {
    this.#isSurplus = isSurplus;
    const server = this.#server!;
    const seconds = server.options.config.values['shutdown-delay'];
    if (isSurplus && this.#phase === 'serving' && seconds > 0) {
      this.#phase = 'leaving';
      server.moves.closing();
      this.#logger.info({ seconds }, "this node is beyond the cluster's size, and will send its clients away");
      this.#leaving = this.#clock.after(seconds * 1000, () => sendClientsAway(server, true, () => undefined));
    } else if (!isSurplus && this.#phase === 'leaving') {
      this.#leaving?.cancel();
      server.blocked.stay();
      this.#opened(server);
    }
  }

  /** Serves on while load balancers notice /ready. A leader keeps its role meanwhile. */
  #delayStop(server: Server): void {
    const seconds = server.options.config.values['shutdown-delay'];
    if (seconds === 0 || (this.#phase !== 'serving' && this.#phase !== 'leaving')) return this.#stop('SIGTERM');
    this.#phase = 'delaying';
    server.engine.requests.announceStop();
    server.moves.closing();
    this.#logger.info({ seconds }, 'serving on for shutdown-delay; another signal ends the delay');
    this.#clock.after(seconds * 1000, () => this.#stop('SIGTERM'));
  }

  /** Accepts no new clients, moves those that can, hands over leadership, sends the last replies, has them archived. */
  #stop(why: string): void {
    const server = this.#server;
    if (this.#stopping || server === undefined) return;
    const wasDelayed = this.#phase === 'delaying';
    this.#phase = 'stopping';
    server.engine.requests.announceStop();
    // The snapshotter of a backup still has the last writes to archive.
    if (this.#backup === undefined) this.#snapshotter?.stop();
    this.#logger.info({ why }, 'stopping');
    if (this.#backup === undefined && nodeStoreOf(this.#loaded)?.isOwn === false)
      warnOfUnchecked(this.#logger, 'this node has stopped before it served');
    void this.#listener?.stopAccepting();
    const { engine, snapshots } = server;
    const timeoutMs = server.options.config.values['shutdown-timeout'] * 1000;
    const archive = (this.#finalArchive =
      this.#backup &&
      new FinalArchive({
        clock: this.#clock,
        logger: this.#logger,
        // An earlier process may have acknowledged the entries that this one still replays.
        writtenIndex: () => Math.max(engine.machine.writtenIndex, engine.lacksState ? engine.commitIndex : 0),
        snapshots,
        own: this.#backup.own,
        waitMsMax: ARCHIVE_SHARE * timeoutMs,
      }));
    sendClientsAway(server, wasDelayed, () => engine.gracefulStop.begin(archive && ((done) => archive.complete(done))));
    this.#clock.after(timeoutMs, () => this.#finish('the clean stop took too long'));
  }

  #finish(problem = ''): void {
    if (this.#hasFinished) return;
    this.#hasFinished = true;
    this.#engine?.stop();
    this.#server?.stop();
    this.#server?.flush();
    if (problem !== '') this.#logger.warn({ problem }, 'not a clean stop; nothing that was acknowledged is lost');
    const code = this.#finalArchive?.conclude() ?? 0;
    this.#backup?.own?.process.stop();
    this.#clock.after(GOODBYE_MS, () => exitDespiteHungCalls(code));
  }
}

/** Disconnects blocked clients, and moves those that can move. With `closesRest`, closes the other connections. */
function sendClientsAway(server: Server, closesRest: boolean, done: () => void): void {
  const timeoutMs = server.options.config.values['shutdown-timeout'] * 1000;
  server.blocked.leave();
  server.flush();
  server.moves.leave(timeoutMs * MOVE_SHARE, closesRest ? () => drain(server, timeoutMs * DRAIN_SHARE, done) : done);
}

const hasTls = (names: readonly string[]): boolean => names.some((name) => name.startsWith('tls-'));

/** Logs one line when the node first serves, for operators and scripts. */
function announceReadiness(
  { engine, options }: Server,
  logger: Logger,
  clock: NodeClock,
  startedMs: number,
  serves: () => void,
): void {
  const check = (): void => {
    const { commitIndex, leader, logVersion, machine } = engine;
    const hasData = machine.bootstrapped && !logVersion.isBelowFloor && machine.appliedIndex >= commitIndex;
    if (hasData && leader !== 0 && options.config.lineKeeper?.isLogging !== true) {
      logger.info(
        {
          ms: Math.round(clock.monotonicMs() - startedMs),
          applied: engine.machine.appliedIndex,
          leads: engine.isLeader,
        },
        'ready to serve',
      );
      serves();
      return;
    }
    clock.after(20, check);
  };
  check();
}

/**
 * Recommends I/O threads on larger machines. Without them, a node uses two cores. An I/O thread has work for half a
 * core while the commands use a whole one.
 */
function adviseIoThreads(given: number, logger: Logger): void {
  const cores = os.availableParallelism();
  const useful = Math.min(IO_THREADS_USEFUL, cores >> 1);
  if (given <= 1 && useful > 1) logger.info({ cores, useful }, 'with io-threads this machine could serve more clients');
}

/**
 * Returns CommandContext.debugFault, which ends this process in one of the ways in which a faulty command could.
 * `node`: name of the node concerned; '': all.
 */
function debugRecordFault(self: string): (kind: string, node: string) => boolean {
  return (kind, node) => {
    if (node !== '' && node !== self) return false;
    switch (kind) {
      case 'differ':
        return true;
      case 'throw':
        throw new LocalFault('DEBUG RECORD THROW');
      case 'loop':
        for (;;);
      case 'heap':
        return fillHeap();
      default:
        throw new OperationalError('CONFIG', `DEBUG RECORD ${kind}: unknown fault`);
    }
  };
}

function fillHeap(): never {
  const kept: unknown[] = [];
  for (;;) kept.push(Array.from({ length: 1000 }, (_, i) => ({ i })));
}
