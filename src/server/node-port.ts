// Serves commands that concern the whole node (ServerApi): clients, CONFIG, INFO, WAIT, CLIENT PAUSE, leadership.
import type { LogPlace } from '../base/log-place.ts';
import type { NodeStalls } from '../base/interfaces/stall-meter.ts';
import { settingMachineVersion } from '../base/replicated-settings.ts';
import type { AccountApi } from '../commands/acl/api.ts';
import { valuesFault } from '../commands/dump/check.ts';
import type { MemoryFigures } from '../commands/memory.ts';
import type { Migration } from '../commands/migrate.ts';
import type {
  ClientFilter,
  ClientInfo,
  GroupMember,
  MemberChange,
  PubSubApi,
  TrackingApi,
  RaftStatus,
  ServerApi,
  SessionApi,
  WatchApi,
} from '../commands/api.ts';
import type { ReplicaApi } from '../commands/replication.ts';
import type { CommandSpec } from '../commands/spec.ts';
import type { CommandTable } from '../commands/table.ts';
import { putSettings, RecordKind } from '../engine/machine/record-codec.ts';
import { NullReply } from '../resp/null-reply.ts';
import type { Reply } from '../resp/reply.ts';
import type { SessionView, ServerHost } from './host.ts';
import { ClusterStatus } from './info/cluster-status.ts';
import { infoSource, memoryOf } from './info/info-source.ts';
import { buildInfo } from './info/info.ts';
import { Roles } from './roles.ts';
import { ClientPause } from './sessions/client-pause.ts';
import { ShardView } from './shard-view.ts';
import { Snapshots } from './snapshots.ts';

const nullReply = new NullReply();

export class NodePort implements ServerApi {
  readonly #server: ServerHost;
  #shutdownAborts: (() => void)[] | undefined;
  /** Machine version at which the cluster's settings were last compared with this node's. */
  #overruledTold = 0;
  readonly startedAtMs: number;
  /** Highest memory use of the keyspace seen by `cron`. */
  memoryPeak = 0;
  readonly group: ClusterStatus;
  readonly shards: ShardView;
  readonly roles: Roles;
  readonly snapshots: Snapshots;
  readonly pause: ClientPause;
  /** Undefined in a simulated node. */
  stalls: NodeStalls | undefined;

  constructor(server: ServerHost) {
    this.#server = server;
    this.startedAtMs = server.options.clock.wallMs();
    this.group = new ClusterStatus(server, server.options.members);
    this.shards = new ShardView(server);
    this.roles = new Roles(server);
    this.pause = new ClientPause(server);
    this.snapshots = new Snapshots({
      machine: () => server.engine.machine,
      hasObjectStore: server.options.config.hasObjectStore,
      startedAtMs: this.startedAtMs,
      monotonicMs: this.monotonicMs,
    });
  }

  get pubsub(): PubSubApi {
    return this.#server.pubsub;
  }

  get watching(): WatchApi {
    return this.#server.watch;
  }

  get replicas(): ReplicaApi<SessionApi> {
    return this.#server.replicas;
  }

  get tracking(): TrackingApi {
    return this.#server.tracking;
  }

  get version(): string {
    return this.#server.options.version;
  }

  get runId(): string {
    return this.#server.options.runId;
  }

  readonly wallMs = (): number => this.#server.options.clock.wallMs();
  readonly monotonicMs = (): number => this.#server.options.clock.monotonicMs();

  get accounts(): AccountApi<SessionApi> {
    return this.#server.accounts;
  }

  get table(): CommandTable {
    return this.#server.table;
  }

  *clients(): Iterable<ClientInfo> {
    for (const session of this.#server.sessions.values()) yield session.info;
  }

  clientById(id: number): SessionApi | undefined {
    return this.#server.sessions.get(id);
  }

  killClients(filter: ClientFilter): number {
    let killed = 0;
    for (const session of [...this.#server.sessions.values()]) {
      const { info } = session;
      const matches =
        (filter.id === undefined || filter.id === info.id) &&
        (filter.addr === undefined || filter.addr === info.addr) &&
        (filter.laddr === undefined || filter.laddr === info.laddr) &&
        (filter.type === undefined || filter.type === info.type) &&
        (filter.user === undefined || filter.user === info.user) &&
        (filter.maxAgeSeconds === undefined || info.ageSeconds >= filter.maxAgeSeconds);
      if (!matches) continue;
      if (filter.skipId === info.id) continue;
      killed++;
      // The caller must still get its reply.
      if (session === this.#running) session.closeAfterReply();
      else session.close();
    }
    return killed;
  }

  get #running(): SessionView | undefined {
    return this.#server.local.runningSession;
  }

  pauseClients(untilMonotonicMs: number, writesOnly: boolean, done: () => void): void {
    this.pause.begin(untilMonotonicMs, writesOnly);
    this.pause.whenAnswered(untilMonotonicMs, done);
  }

  unpauseClients(): void {
    this.pause.end();
  }

  raft(): RaftStatus {
    return this.group.status();
  }

  migrate(migration: Migration, done: (text: string) => void): void {
    const settled = (text: string): void => {
      done(text);
      this.#server.flush();
    };
    const { migrate = (_: Migration, answer: typeof done): void => answer('ERR this node reaches no other servers') } =
      this.#server.options;
    migrate(migration, settled);
  }

  // --- CONFIG

  configGet(patterns: readonly string[]): ReadonlyArray<readonly [string, string]> {
    return this.#server.options.config.get(patterns);
  }

  configFault(pairs: ReadonlyArray<readonly [string, string]>): string | undefined {
    const change = this.#server.options.config.check(pairs);
    return typeof change === 'string' ? change : undefined;
  }

  configSet(pairs: ReadonlyArray<readonly [string, string]>, done: (error: string | undefined) => void): void {
    const { config, logger } = this.#server.options;
    const change = config.check(pairs);
    if (typeof change === 'string') {
      done(change);
      return;
    }
    const { accounts, engine } = this.#server;
    const apply = (error: string | undefined): void => {
      if (error === undefined) {
        config.apply(change);
        this.#configured();
        const { passedOver } = change;
        if (passedOver.length > 0)
          logger.info(
            { directives: passedOver.map(([name]) => name).join(', ') },
            'directives of Redis that mean nothing here are passed over',
          );
      }
      done(error);
    };
    const { requirepass } = change.local;
    const applyLocal = (error: string | undefined): void => {
      if (error === undefined && requirepass !== undefined && engine.machine.users.isDefaultSet)
        accounts.setDefaultPassword(requirepass, apply);
      else apply(error);
    };
    if (change.replicated.length === 0) return applyLocal(undefined);
    for (const [name] of change.replicated) {
      const refusal = engine.logVersion.refusal(settingMachineVersion(name), name);
      if (refusal === undefined) continue;
      done(refusal);
      return;
    }
    engine.submitInternal(RecordKind.setting, 0, (builder) => putSettings(builder, change.replicated), applyLocal);
  }

  configRewrite(): string | undefined {
    return this.#server.options.config.rewrite();
  }

  resetStats(): void {
    const { stats, engine } = this.#server;
    stats.reset();
    this.stalls?.engine.reset();
    this.stalls?.consensus.reset();
    engine.timings.reset();
    if (!engine.machine.bootstrapped) return;
    engine.machine.keyspace.expiredKeys = 0;
    engine.machine.keyspace.evictedKeys = 0;
    engine.machine.keyspace.resetLazyFreed();
    this.#server.local.resetHits();
  }

  // --- SHUTDOWN, WAIT, late replies

  shutdown(aborted: () => void): void {
    if (this.#shutdownAborts !== undefined) {
      this.#shutdownAborts.push(aborted);
      return;
    }
    this.#shutdownAborts = [aborted];
    // Wait for the end of the turn: an ABORT sent along with SHUTDOWN must still stop it.
    this.#server.options.clock.after(0, () => {
      if (this.#shutdownAborts !== undefined) this.#server.options.onShutdown();
    });
  }

  abortShutdown(): boolean {
    const aborts = this.#shutdownAborts;
    if (aborts === undefined) return false;
    this.#shutdownAborts = undefined;
    for (const abort of aborts) abort();
    return true;
  }

  waitReplicas(session: SessionApi, replicas: number, timeoutMs: number, done: (count: number) => void): void {
    this.group.wait(session, replicas, timeoutMs, done);
  }

  whenSettled(id: number, then: () => void): void {
    this.#server.blocked.whenSettled(this.#server.sessions.get(id), then);
  }

  unblockClient(id: number, withError: boolean): boolean {
    return this.#server.blocked.unblock(id, withError);
  }

  defer(session: SessionApi, start: (finish: () => void) => void): void {
    const found = this.#server.sessions.get(session.id);
    if (found !== undefined) found.defer(start);
    else start(() => undefined);
  }

  deferredReply(session: SessionApi): Reply {
    const found = this.#server.sessions.get(session.id);
    return found === undefined || found.closing ? nullReply : found.deferredReply;
  }

  after(delayMs: number, callback: () => void): void {
    this.#server.options.clock.after(delayMs, () => {
      callback();
      this.#server.flush();
    });
  }

  commandSpecs(): Iterable<CommandSpec> {
    return this.#server.table.specs;
  }

  findCommand(name: string): CommandSpec | undefined {
    return this.#server.table.lookupName(name);
  }

  transferLeadership(target: string | undefined, done: (error: string | undefined) => void): void {
    this.group.transfer(target, done);
  }

  members(done: (members: readonly GroupMember[]) => void): void {
    this.group.members(done);
  }

  changeMembers(change: MemberChange, done: (error: string | undefined) => void): void {
    this.group.change(change, done);
  }

  refuseRecord(at: LogPlace, done: (error: string | undefined) => void): void {
    this.group.refuse(at, done);
  }

  setActiveExpire(enabled: boolean): void {
    this.#server.expiry.active = enabled;
  }

  pauseCron(isPaused: boolean): void {
    this.#server.isCronPaused = isPaused;
  }

  valuesFault(): string | undefined {
    const { keyspace, settings, version } = this.#server.engine.machine;
    return valuesFault({ keyspace, settings, machineVersion: version });
  }

  // --- time and status

  cron(nowMs: number): void {
    this.#tuneAccessClocks();
    this.#tellOverruled();
    this.pause.cron(nowMs);
    const { machine } = this.#server.engine;
    if (machine.bootstrapped) this.memoryPeak = Math.max(this.memoryPeak, machine.keyspace.usedBytes);
    if (this.snapshots.cron(nowMs, (session) => this.#server.sessions.has(session))) this.#server.flush();
    this.group.cron(nowMs);
    this.shards.cron(nowMs);
    this.roles.cron();
  }

  /** Warns of settings that the cluster overrules: once caught up, and again when a newer machine version adds some. */
  #tellOverruled(): void {
    const { engine, options } = this.#server;
    const { machine } = engine;
    if (engine.loading || engine.leader === 0 || machine.isOpen || machine.version === this.#overruledTold) return;
    this.#overruledTold = machine.version;
    for (const fields of options.config.overruled())
      options.logger.warn(
        fields,
        'the cluster has another value than this node was started with, and that counts: CONFIG SET changes it on all nodes',
      );
  }

  #configured(): void {
    this.#tuneAccessClocks();
    this.#server.tracking.trim();
    this.#server.watch.configured();
    this.#server.accounts.configured();
  }

  /** Makes keys record what maxmemory-policy needs: time or frequency of access. */
  #tuneAccessClocks(): void {
    const { engine, options } = this.#server;
    if (!engine.machine.bootstrapped) return;
    const { keyspace } = engine.machine;
    keyspace.policy = options.config.maxmemoryPolicy.endsWith('lfu') ? 'lfu' : 'lru';
    keyspace.access.lfuLogFactor = options.config.values['lfu-log-factor'];
    keyspace.access.lfuDecayMinutes = options.config.values['lfu-decay-time'];
  }

  memoryFigures(): MemoryFigures {
    return memoryOf(this.#server, this, this.#server.options.process());
  }

  info(session: SessionApi | undefined, sections: readonly string[]): string {
    return buildInfo(infoSource(this.#server, this, session), sections);
  }
}
