// Fakes of a connection and a node for tests of session commands. They record the calls made to them. The test decides
// when a deferred reply is written.
import type { MemberChange } from '../../src/base/interfaces/link.ts';
import { Prng } from '../../src/base/prng.ts';
import { Registry } from '../../src/base/registry.ts';
import { ReplicatedSettings, REPLY_FORMS } from '../../src/base/replicated-settings.ts';
import type { AccountApi } from '../../src/commands/acl/api.ts';
import { User, UserState } from '../../src/commands/acl/user.ts';
import { Users } from '../../src/commands/acl/users.ts';
import type { WatchApi } from '../../src/commands/api.ts';
import type {
  ClientsApi,
  ClientInfo,
  PauseRequest,
  RaftStatus,
  ReadConsistency,
  ReplyMode,
  ServerApi,
  SnapshotApi,
  SessionApi,
  GroupMember,
} from '../../src/commands/api.ts';
import type { RoleApi, Shard, ShardNode } from '../../src/commands/cluster/topology.ts';
import { matcherOf } from '../../src/commands/connection/client-conditions.ts';
import { clientCommands, clientLine } from '../../src/commands/connection/client.ts';
import { connectionCommands } from '../../src/commands/connection/commands.ts';
import { transactionCommands } from '../../src/commands/connection/transactions.ts';
import { CommandContext } from '../../src/commands/context.ts';
import { Errors } from '../../src/commands/errors.ts';
import type { Migration } from '../../src/commands/keys/migration.ts';
import { serverAdminCommands } from '../../src/commands/server/admin.ts';
import { commandInfoCommands } from '../../src/commands/server/command-info.ts';
import { configCommands } from '../../src/commands/server/config.ts';
import { debugCommands } from '../../src/commands/server/debug.ts';
import type { MemoryFigures } from '../../src/commands/server/memory-figures.ts';
import { memoryCommands } from '../../src/commands/server/memory.ts';
import { moduleCommands } from '../../src/commands/server/modules.ts';
import type { ReplicaApi } from '../../src/commands/server/replica-api.ts';
import type { CommandSpec } from '../../src/commands/spec.ts';
import { CommandTable } from '../../src/commands/table.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { CHANGES_API } from '../../src/features/changes/machine/command.ts';
import { SHARDS_API } from '../../src/features/shards/machine/api.ts';
import { STANDBY_API } from '../../src/features/standby/machine/api.ts';
import { ALONE } from '../../src/features/standby/machine/state.ts';
import { oldAt } from '../../src/old/old.ts';
import { Args } from '../../src/resp/args.ts';
import { CommandLog } from '../../src/server/info/command-log.ts';
import { LatencyEvents } from '../../src/server/info/latency-events.ts';
import { PubSub } from '../../src/server/pubsub/pubsub.ts';
import { Tracking } from '../../src/server/pubsub/tracking.ts';
import type { Keyspace } from '../../src/store/keyspace/keyspace.ts';
import { IN_OLD_FORMS, type Dialect } from './dialects.ts';
import type { Reply } from '../../src/resp/reply.ts';
import { parseReply, RecordedReply, type ReplyValue } from './recorded-reply.ts';

export const sessionCommands: readonly CommandSpec[] = [
  ...connectionCommands,
  ...clientCommands,
  ...commandInfoCommands,
  ...serverAdminCommands,
  ...configCommands,
  ...transactionCommands,
  DEFINITION.table.lookupName('holdfast')!,
  ...debugCommands,
  ...memoryCommands,
  ...moduleCommands,
];

export class FakeSession implements SessionApi {
  readonly id: number;
  readonly clientId: number;
  authenticated = true;
  readonly isLink = false;
  name = '';
  db = 0;
  protocol: 2 | 3 = 2;
  noEvict = false;
  noTouch = false;
  readonly library = { name: '', version: '' };
  capabilities = '';
  maintenance: SessionApi['maintenance'];
  readConsistency: ReadConsistency = { kind: 'linearizable' };
  readonly = false;
  replyMode: ReplyMode = 'on';
  inMulti = false;
  wasAtomic = false;
  inExec = false;
  lastIndex = 0;
  readonly unsilencedReply = new RecordedReply();
  type: ClientInfo['type'] = 'normal';
  lastCommand = '';
  flags = '';
  modes = 0;
  readonly deferredReply = new RecordedReply();
  deferring = false;
  readonly calls: string[] = [];

  constructor(id: number) {
    this.id = id;
    this.clientId = id;
  }

  get info(): ClientInfo {
    return {
      id: this.id,
      addr: `127.0.0.1:${50_000 + this.id}`,
      laddr: '127.0.0.1:6379',
      fd: 7 + this.id,
      name: this.name,
      ageSeconds: 5,
      idleSeconds: 1,
      flags: this.flags,
      db: this.db,
      multi: this.inMulti ? 0 : -1,
      watch: 0,
      queryBufferBytes: 26,
      queryBufferFreeBytes: 20448,
      argvBytes: 10,
      multiBytes: 0,
      outputBufferBytes: 0,
      outputListLength: 0,
      outputListBytes: 0,
      totalBytes: 22298,
      lastCommand: this.lastCommand,
      user: 'default',
      library: this.library,
      capabilities: this.capabilities,
      protocol: this.protocol,
      type: this.type,
      channels: 0,
      patterns: 0,
      shardChannels: 0,
      ioThread: 0,
      traffic: { inputBytes: 26, outputBytes: 0, reads: 1, commands: 1, pipelines: 1 },
      commandsDone: 0,
      redirect: -1,
    };
  }

  defer(start: (finish: () => void) => void): void {
    this.deferring = true;
    start(() => (this.deferring = false));
  }
  beginMulti(): void {
    this.inMulti = true;
  }
  discardMulti(): void {
    this.inMulti = false;
    this.calls.push('discardMulti');
  }
  exec(): void {
    this.calls.push('exec');
  }
  saveForExec(): () => void {
    const { db } = this;
    return () => void (this.db = db);
  }

  countedByOthers(): undefined {
    return undefined;
  }
  watch(first: number): void {
    this.calls.push(`watch ${first}`);
  }
  unwatch(): void {
    this.calls.push('unwatch');
  }
  reset(): void {
    this.calls.push('reset');
  }
  closeAfterReply(): void {
    this.calls.push('closeAfterReply');
  }
}

const THREE: RaftStatus = {
  nodeName: 'n1',
  clusterId: 'c1',
  role: 'leader',
  leaderName: 'n1',
  leaderAddr: '127.0.0.1:6379',
  term: 3,
  commitIndex: 41,
  appliedIndex: 40,
  lastIndex: 42,
  syncedIndex: 41,
  offset: 42,
  changing: false,
  members: [
    {
      name: 'n1',
      host: '127.0.0.1',
      clientPort: 6379,
      shown: { host: '127.0.0.1', port: 6379 },
      role: 'voter',
      matchIndex: 42,
      rejoining: false,
      connected: true,
      lagMs: 0,
      hasData: true,
    },
    {
      name: 'n2',
      host: '10.0.0.2',
      clientPort: 6380,
      shown: { host: '10.0.0.2', port: 6380 },
      role: 'voter',
      matchIndex: 41,
      rejoining: false,
      connected: true,
      lagMs: 1.4,
      hasData: true,
    },
    {
      name: 'n3',
      host: '10.0.0.3',
      clientPort: 6381,
      shown: { host: '10.0.0.3', port: 6381 },
      role: 'voter',
      matchIndex: 7,
      rejoining: false,
      connected: false,
      lagMs: 9000,
      hasData: true,
    },
  ],
};

export class FakeServer implements ServerApi {
  readonly readMemory = { hasFree: (): boolean => true };
  readonly version = '0.1.0';
  readonly runId = 'a'.repeat(40);
  readonly startedAtMs = 0;
  readonly modules = [];
  readonly access: ServerApi['access'] = { ofOthers: () => undefined };
  readonly alerts: ServerApi['alerts'] = { gather: (done) => done([]) };
  readonly divergence = { rejoin: () => undefined, clear: () => undefined };
  requirePass = '';
  readonly apis = new Registry<object>();
  readonly published = (): void => undefined;
  readonly shardsApi = this.apis.add(SHARDS_API, { links: undefined });
  readonly changes = this.apis.add(CHANGES_API, { read: () => void this.calls.push('changes') });
  readonly standby = this.apis.add(STANDBY_API, {
    begin: (_session, _wish, done) => done(undefined),
    report: (_session, nowMs) => ({
      cluster: 'c',
      addresses: [],
      databases: 16,
      machineVersion: 6,
      nowMs,
      state: ALONE,
    }),
    pull: () => 'GONE',
  });
  readonly tracking = new Tracking<FakeSession>({
    keyRightsOf: () => undefined,
    client: (id) => this.sessions.find((session) => session.id === id),
    isSubscribed: () => false,
    push: () => undefined,
    keysMax: () => 0,
  });
  readonly pubsub = new PubSub<FakeSession>({
    absentMembers: { check: (_absent, done) => done(undefined), cron: () => {}, leave: () => {}, peersMet: () => {} },
    clock: {
      wallMs: () => 0,
      monotonicMs: () => 0,
      after: () => ({ cancel: () => undefined }),
      endOfTurn: () => undefined,
    },
    node: 1,
    questions: {
      ask: (_topic, _question, done) => done({ answers: new Map(), silent: [], absent: [], skipped: [] }),
      answered: () => undefined,
    },
    after: () => undefined,
    boot: () => 1,
    seenIndex: () => 0,
    appliedIndex: () => 0,
    send: () => undefined,
    push: () => undefined,
    refuse: () => undefined,
    onPublication: () => undefined,
    hasReplicas: () => false,
    replyLater: () => () => undefined,
    onGap: () => undefined,
    onSkipped: () => undefined,
  });
  readonly replicas: ReplicaApi<SessionApi> = {
    say: (_, traits) => void this.calls.push(`replica ${JSON.stringify(traits)}`),
    acknowledged: (_, offset) => void this.calls.push(`acknowledged ${offset}`),
    begin: ({ id }) => void this.calls.push(`sync ${id}`),
  };
  readonly watching: WatchApi = {
    logs: {
      slow: new CommandLog(() => 128),
      'large-request': new CommandLog(() => 128),
      'large-reply': new CommandLog(() => 128),
    },
    hotKeys: {
      isActive: false,
      start: () => undefined,
      stop: () => undefined,
      reset: () => undefined,
      report: () => undefined,
    },
    slotUsage: { metrics: new Map(), reset: () => undefined },
    latency: new LatencyEvents(
      () => 100,
      () => this.wallMs(),
    ),
    histograms: () => [],
    monitor: ({ id }) => void this.calls.push(`monitor ${id}`),
    holdsUp: () => () => void this.calls.push('held up'),
  };
  status: RaftStatus = THREE;
  sessions: FakeSession[] = [];
  directives = new Map<string, string>([['enable-debug-command', 'yes']]);
  /** If set, configSet calls back only through `finishConfigSet`. */
  configSetLater = false;
  finishConfigSet: ((error: string | undefined) => void) | undefined;
  configSetError: string | undefined;
  rewriteError: string | undefined;
  shutdownUnderWay = false;
  readonly calls: string[] = [];
  onAborted: (() => void) | undefined;
  onWaited: ((count: number) => void) | undefined;
  onTransferred: ((error: string | undefined) => void) | undefined;
  timers: Array<{ readonly delayMs: number; readonly callback: () => void }> = [];
  readonly table: CommandTable;

  constructor(table: CommandTable) {
    this.table = table;
  }

  wallMs = (): number => 1_700_000_000_123;
  monotonicMs = (): number => 5000;
  get accounts(): AccountApi<SessionApi> {
    const user = new User('default', 0, new UserState());
    return {
      userOf: () => user,
      logInLink: () => undefined,
      challenge: () => '',
      logInSnapshotter: () => undefined,
      logIn: (session, name, password) => {
        const isRight =
          name === 'default' &&
          (this.requirePass === '' || password === Buffer.from(this.requirePass).toString('latin1'));
        if (isRight) session.authenticated = true;
        return isRight ? undefined : Errors.wrongPass;
      },
      isToken: () => false,
      audit: () => undefined,
      changesUsers: () => undefined,
      isOpen: this.requirePass === '',
      knowsUsers: true,
      noUsersError: '',
      firstRules: [],
      newestRefusals: () => [],
      forgetRefused: () => undefined,
      secret: (digits) => '0'.repeat(digits),
      file: undefined,
    };
  }
  migrate(migration: Migration, done: (text: string) => void): void {
    this.calls.push(`migrate ${migration.keys.length} to ${migration.host}:${migration.port}`);
    done('OK');
  }
  readonly topology = {
    name: '',
    masterName: 'mymaster',
    clusterEnabled: false,
    ownId: '1'.repeat(40),
    shardId: '0'.repeat(40),
    describeAll: (session: SessionApi, done: (shards: readonly Shard[]) => void): void =>
      this.topology.describe(session, 'next', (shard) => done([shard])),
    describe: (_session: SessionApi, _leader: 'next' | 'last', done: (shard: Shard) => void): void => {
      const nodes = this.status.members.map((member, i): ShardNode => ({
        id: String(i + 1).repeat(40),
        name: member.name,
        host: member.host,
        ip: member.host,
        hostname: '',
        isAnnounced: false,
        port: member.clientPort,
        plainPort: member.clientPort,
        tlsPort: 0,
        peerPort: member.clientPort + 10_000,
        isSelf: member.name === this.status.nodeName,
        isMaster: member.name === this.status.leaderName,
        isVoter: true,
        health: member.connected ? 'online' : 'fail',
        silentMs: member.lagMs,
        matchIndex: member.matchIndex,
      }));
      done({
        epoch: this.status.term,
        isLed: true,
        slots: [[0, 16383]],
        master: nodes.find(({ isMaster }) => isMaster)!,
        replicas: nodes.filter(({ isMaster }) => !isMaster),
      });
    },
  };
  get roles(): RoleApi {
    const isMaster = this.status.role === 'leader';
    return { isMaster, roleFor: () => isMaster, modeOf: () => 'standalone' };
  }
  snapshotRefusal: string | undefined;
  onPublished: ((error: string | undefined) => void) | undefined;
  readonly snapshots: SnapshotApi = {
    published: undefined,
    lastSaveMs: 1_600_000_000_999,
    facts: [['state', 'off']],
    request: () => {
      this.calls.push('snapshot');
      return this.snapshotRefusal;
    },
    whenPublished: (_session, done) => (this.onPublished = done),
    report: (json) => (json === '{}' ? '{"snapshotIndexMin":0}' : undefined),
  };
  info(_session: SessionApi, sections: readonly string[]): string {
    return `# ${sections.join(',')}\r\n`;
  }
  memoryFigures(): MemoryFigures {
    return {
      usedBytes: 1000,
      allocatedBytes: 1000,
      peakBytes: 2000,
      residentBytes: 8000,
      reservedBytes: 4000,
      startupBytes: 0,
      overheadBytes: 0,
      clientBytes: 30,
      logBufferBytes: 40,
      scriptBytes: 50,
      libraryBytes: 60,
    };
  }

  readonly clients: ClientsApi = {
    byId: (id) => this.sessions.find((session) => session.id === id),
    list: (_session, reply, filter, hasRedis8Forms, write) => {
      const infos = this.sessions.map(({ info }) => info).filter(matcherOf(filter));
      write(
        reply,
        infos.map((info) => ({ id: info.id, text: clientLine(info, hasRedis8Forms) })),
      );
    },
    kill: (caller, reply, filter, write) => {
      const killed = this.sessions.filter(({ info }) => matcherOf(filter)(info));
      this.sessions = this.sessions.filter((session) => session === caller || !killed.includes(session));
      write(reply, killed.length);
      if (killed.some((session) => session === caller)) caller.closeAfterReply();
    },
    unblock: (_session, reply, id, withError, write) => {
      this.calls.push(`unblock ${id} ${withError}`);
      write(reply, Number(id === 7));
    },
  };
  readonly pause = {
    begin: (_session: SessionApi, reply: Reply, { durationMs, isOfNode, mode }: PauseRequest): void => {
      this.calls.push(`pause ${durationMs} ${mode}${isOfNode ? ' node' : ''}`);
      reply.ok();
    },
    end: (_session: SessionApi, reply: Reply): void => {
      this.calls.push('unpause');
      reply.ok();
    },
  };
  readonly group = {
    status: (): RaftStatus => {
      return this.status;
    },
    wait: (_session: SessionApi, replicas: number, timeoutMs: number, done: (count: number) => void): void => {
      this.calls.push(`wait ${replicas} ${timeoutMs}`);
      this.onWaited = done;
    },
    transfer: (target: string | undefined, done: (error: string | undefined) => void): void => {
      this.calls.push(`transfer ${target ?? 'any'}`);
      this.onTransferred = done;
    },
    members: (done: (members: readonly GroupMember[]) => void): void => {
      done(
        this.status.members.map((member, i) => ({
          ...member,
          id: i + 1,
          peerPort: member.clientPort + 10_000,
          incarnation: `d${i + 1}`,
        })),
      );
    },
    change: (change: MemberChange, done: (error: string | undefined) => void): void => {
      this.calls.push(`change ${JSON.stringify(change)}`);
      this.onTransferred = done;
    },
    finishUpgrade: (done: (error: string | undefined) => void): void => done(undefined),
    refuse: (at: { index: number; record: number }, done: (error: string | undefined) => void): void => {
      this.calls.push(`refuse ${at.index} ${at.record}`);
      this.onTransferred = done;
    },
  };
  readonly config = {
    adminScope: 'node' as const,
    zone: '',
    get: (patterns: readonly string[]): ReadonlyArray<readonly [string, string]> => {
      return [...this.directives].filter(([name]) => patterns.includes(name));
    },
    errorOf: (): string | undefined => {
      return this.configSetError;
    },
    set: (pairs: ReadonlyArray<readonly [string, string]>, done: (error: string | undefined) => void): void => {
      this.calls.push(`configSet ${JSON.stringify(pairs)}`);
      if (this.configSetLater) this.finishConfigSet = done;
      else done(this.configSetError);
    },
    rewrite: (): string | undefined => {
      return this.rewriteError;
    },
    resetStats: (): void => {
      this.calls.push('resetStats');
    },
  };
  readonly shutdown = {
    request: (aborted: () => void): void => {
      this.shutdownUnderWay = true;
      this.onAborted = aborted;
    },
    abort: (): boolean => {
      const was = this.shutdownUnderWay;
      this.shutdownUnderWay = false;
      this.onAborted?.();
      return was;
    },
  };
  readonly debug = {
    setActiveExpire: (enabled: boolean): void => {
      this.calls.push(`activeExpire ${enabled}`);
    },
    pauseCron: (isPaused: boolean): void => {
      this.calls.push(`pauseCron ${isPaused}`);
    },
    valuesError: (): string | undefined => {
      return undefined;
    },
  };
  after(delayMs: number, callback: () => void): void {
    this.timers.push({ delayMs, callback });
  }
}

export class SessionHarness {
  readonly session = new FakeSession(1);
  readonly server: FakeServer;
  readonly reply: RecordedReply;
  readonly context: CommandContext;
  readonly #args = new Args();

  constructor(
    options: { readonly protocol?: 2 | 3; readonly specs?: readonly CommandSpec[]; readonly dialect?: Dialect } = {},
  ) {
    this.reply = new RecordedReply(options.protocol ?? 2);
    this.server = new FakeServer(new CommandTable(options.specs ?? sessionCommands));
    this.server.sessions = [this.session];
    // Session commands use only the database numbers of the keyspace.
    const keyspace = { databases: 16, database: (number: number) => ({ number }) } as unknown as Keyspace;
    this.context = new CommandContext(keyspace, new ReplicatedSettings(), this.#args, this.reply, new Prng(1));
    const { machineVersion, forms } = options.dialect ?? IN_OLD_FORMS;
    this.context.old = oldAt(machineVersion);
    this.context.settings['reply-forms'] = REPLY_FORMS.indexOf(forms);
    this.context.users = new Users();
    this.context.attach(this.session, this.server);
  }

  /** The reply as a value; undefined if the command wrote none. */
  run(...args: Array<string | number | Uint8Array>): ReplyValue | undefined {
    const text = this.wire(...args);
    return text === '' ? undefined : parseReply(text);
  }

  /** Runs a command that must fail, and returns its error text. */
  fail(...args: Array<string | number | Uint8Array>): string {
    const value = this.run(...args);
    if (value === null || typeof value !== 'object' || !('error' in value))
      throw new Error(`not an error: ${JSON.stringify(value)}`);
    return value.error;
  }

  wire(...args: Array<string | number | Uint8Array>): string {
    const parts = args.map((arg) => (arg instanceof Uint8Array ? arg : Buffer.from(String(arg), 'latin1')));
    this.#args.reset(Buffer.concat([Buffer.of(0xee), ...parts, Buffer.of(0xee)]));
    let at = 1;
    for (const part of parts) {
      this.#args.push(at, at + part.length);
      at += part.length;
    }
    const { table } = this.server;
    const spec = table.lookup(this.#args);
    const fault =
      spec === undefined
        ? table.unknownError(this.#args, this.context.hasRedis8Forms)
        : table.argumentsError(spec, this.#args);
    this.context.command = spec;
    if (fault !== undefined) this.reply.error(fault);
    else spec!.handler(this.context);
    return this.reply.take();
  }

  /** Returns the reply of the deferred command. Throws while it is still waiting. */
  deferred(): ReplyValue {
    if (this.session.deferring) throw new Error('the deferred command has not finished');
    return parseReply(this.session.deferredReply.take());
  }
}
