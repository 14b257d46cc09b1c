// A node under a test's thumb: the real server, sessions, engine and machine; time stands still until the test moves
// it, and nothing is appended, committed, answered or refused until the test says so.
import {
  EntryKind,
  entryIndex,
  entryKind,
  entryRecordCount,
  entryTimeMs,
  makeEntry,
  sealEntry,
} from '../../src/base/entry.ts';
import { WELL } from '../../src/base/health.ts';
import type { ClientSocket } from '../../src/base/interfaces/client-listener.ts';
import type { Clock, Timer } from '../../src/base/interfaces/clock.ts';
import type { LeaseCellReader } from '../../src/base/interfaces/lease-cell.ts';
import type {
  ConsensusMessage,
  EngineLink,
  EngineMessage,
  MemberState,
  SnapshotReference,
} from '../../src/base/interfaces/link.ts';
import type { Logger } from '../../src/base/interfaces/logger.ts';
import type { TokenVerifier } from '../../src/base/interfaces/tokens.ts';
import { Prng } from '../../src/base/prng.ts';
import { REPLICATED_SETTING_NAMES } from '../../src/base/replicated-settings.ts';
import type { CommandSpec } from '../../src/commands/spec.ts';
import type { ApplyPace } from '../../src/engine/apply-loop.ts';
import type { PreviousProcess } from '../../src/engine/previous-process.ts';
import type { AppliedSnapshotSource } from '../../src/engine/replay-shortcut.ts';
import { Engine } from '../../src/engine/engine.ts';
import type { LiveSnapshotHost, LiveSnapshotWriter } from '../../src/engine/live-snapshot.ts';
import { defineMachine } from '../../src/engine/machine/definition.ts';
import { Machine, MACHINE_VERSION, type KeyspaceMemory } from '../../src/engine/machine/machine.ts';
import type { MakeRoom } from '../../src/engine/snapshot-install.ts';
import { FEATURES } from '../../src/features/all.ts';
import type { ShardOptions } from '../../src/features/shards/server/slots/shard-options.ts';
import { loadConfig } from '../../src/node/load-config.ts';
import { Config } from '../../src/server/config/config.ts';
import type { ServerOptions } from '../../src/server/host.ts';
import { decodePubSubMessage, encodeReport } from '../../src/server/pubsub/messages.ts';
import { Server } from '../../src/server/server.ts';
import { clientIdOf } from '../../src/server/sessions/client-ids.ts';
import type { Tier } from '../../src/store/tier/tier.ts';
import { servicesWith } from '../lib/features.ts';
import { MemoryFiles } from './memory-files.ts';

export const BOOT = 7;

/** Returns the CLIENT ID of a manual node's connection number `n`, counted from 1. */
export const clientId = (n: number): number => clientIdOf({ node: 1, boot: BOOT }, n);

export class ManualClock implements Clock {
  nowMs = 1000;
  /** How far the wall clock is from right. */
  wallErrorMs = 0;
  /** Turns end only by `oneTurn`. */
  holdsTurns = false;
  #timers: { atMs: number; callback: () => void }[] = [];
  #turn: (() => void)[] = [];

  wallMs(): number {
    return 1_700_000_000_000 + Math.floor(this.nowMs) + this.wallErrorMs;
  }

  monotonicMs(): number {
    return this.nowMs;
  }

  after(delayMs: number, callback: () => void): Timer {
    const timer = { atMs: this.nowMs + delayMs, callback };
    this.#timers.push(timer);
    return { cancel: () => void (this.#timers = this.#timers.filter((other) => other !== timer)) };
  }

  endOfTurn(callback: () => void): void {
    this.#turn.push(callback);
  }

  /** Ends this turn and all that follow from it, unless they are the test's to end. */
  endTurn(): void {
    while (this.#turn.length > 0 && !this.holdsTurns) this.oneTurn();
  }

  oneTurn(): void {
    for (const callback of this.#turn.splice(0)) callback();
  }

  /** Lets time pass and fires what falls due, in order. */
  pass(ms: number): void {
    const untilMs = this.nowMs + ms;
    for (;;) {
      this.#timers.sort((a, b) => a.atMs - b.atMs);
      const next = this.#timers[0];
      if (next === undefined || next.atMs > untilMs) break;
      this.#timers.shift();
      this.nowMs = Math.max(this.nowMs, next.atMs);
      next.callback();
      this.endTurn();
    }
    this.nowMs = untilMs;
  }
}

class ManualCell implements LeaseCellReader {
  leaseUntilMs = 0;
  term = 0;
  commit = 0;
  leaderId = 0;
  selfIsLeader = false;
  loads = 0;
  load(): void {
    this.loads++;
  }
}

type Propose = Extract<EngineMessage, { type: 'propose' }>;
type Forward = Extract<EngineMessage, { type: 'forward' }>;

export class ManualSocket implements ClientSocket {
  readonly remoteAddr = '127.0.0.1:50000';
  readonly localAddr: string;
  readonly fd = 8;
  readonly isUnix = false;
  readonly isLoopback: boolean;
  readonly isTls = false;
  bufferedBytes = 0;
  /** False: the peer reads nothing, and what is written stays. */
  reads = true;
  closing = false;
  paused = false;
  received = '';
  readonly id: number;
  readonly #node: ManualNode;
  #waiting: { bytes: number; done: () => void }[] = [];

  constructor(id: number, node: ManualNode, port = 6379, isLoopback = true) {
    this.isLoopback = isLoopback;
    this.localAddr = `127.0.0.1:${port}`;
    this.id = id;
    this.#node = node;
    node.server.connected(this);
  }

  get sendingBytes(): number {
    return this.bufferedBytes;
  }

  writeShort(bytes: Uint8Array, end: number): void {
    this.write([Buffer.from(bytes.subarray(0, end))], () => undefined);
  }

  write(buffers: readonly Uint8Array[], done: () => void): void {
    let bytes = 0;
    for (const buffer of buffers) {
      bytes += buffer.length;
      if (this.reads) this.received += Buffer.from(buffer).toString('latin1');
    }
    if (this.reads) {
      this.#node.clock.endOfTurn(done);
      return;
    }
    this.bufferedBytes += bytes;
    this.#waiting.push({ bytes, done });
  }

  /** The peer takes so much of what waits for it. */
  takeSome(bytes: number): void {
    this.bufferedBytes -= bytes;
  }

  /** The peer takes everything that waits for it, and goes on as slowly as before. */
  drain(): number {
    const bytes = this.bufferedBytes;
    this.bufferedBytes = 0;
    for (const { done } of this.#waiting.splice(0)) done();
    this.#node.server.drained(this);
    return bytes;
  }

  pause(): void {
    this.paused = true;
  }

  resume(): void {
    this.paused = false;
  }

  end(): void {
    this.closing = true;
  }

  destroy(): void {
    this.closing = true;
    this.#node.clock.endOfTurn(() => this.#node.server.closed(this));
  }

  /** Sends commands, arguments apart by spaces, in one piece, and ends the turn. */
  send(...commands: string[]): void {
    this.sendBytes(...commands.map((command) => resp(command.split(' '))));
  }

  sendBytes(...parts: Uint8Array[]): void {
    this.#node.server.data(this, Buffer.concat(parts));
    this.#node.clock.endTurn();
  }

  /** What has come since the last look. */
  take(): string {
    const { received } = this;
    this.received = '';
    return received;
  }
}

export function resp(args: readonly string[]): Uint8Array {
  return Buffer.from(
    `*${args.length}\r\n${args.map((arg) => `$${Buffer.byteLength(arg, 'latin1')}\r\n${arg}\r\n`).join('')}`,
    'latin1',
  );
}

/** Says in each record that it comes from this node: every manual node is node 1 as far as it knows. */
export function sentBy(node: number, records: Uint8Array): Uint8Array {
  const bytes = records.slice();
  for (let at = 0; at < bytes.length; at += new DataView(bytes.buffer).getUint32(at, true)) bytes[at + 8] = node;
  return bytes;
}

const silent: Logger = { debug: () => undefined, info: () => undefined, warn: () => undefined, error: () => undefined };
const facts = {
  rssBytes: 1,
  systemBytes: 1,
  userCpuSeconds: 0,
  systemCpuSeconds: 0,
  busySeconds: 0,
  droppedLogLines: 0,
  pid: 1,
  os: 'test',
  executable: 'test',
  nodeVersion: 'test',
};

export class ManualNode {
  readonly clock = new ManualClock();
  readonly cell = new ManualCell();
  readonly machine: Machine;
  readonly server: Server;
  readonly engine: Engine;
  /** False while the engine applies late. */
  wakesForEntries = true;
  /** What the engine has sent and nobody has dealt with. */
  readonly outbox: EngineMessage[] = [];
  readonly threw: string[] = [];
  /** Place before which the engine has marked all records as shown. */
  shown = { index: 0, record: 0 };
  /** The other members commit while this node's own appends are not synced. */
  isDiskBehind = false;
  /** The other members report at once that they have delivered each publication, to nobody. */
  othersDeliver = true;
  /** The other members say at once that they have no access clocks for OBJECT. */
  othersLackKeys = true;
  /** Members that `answerStatus` calls witnesses. */
  witnesses: readonly number[] = [];
  /** Fields that `answerStatus` changes, by member. */
  states: Readonly<Record<number, Partial<MemberState>>> = {};
  /** What the audit log would have. */
  readonly audited: object[] = [];
  /** Snapshots that the engine wants a machine of. */
  readonly restores: {
    readonly index: number;
    readonly done: (result: Machine | string) => void;
    readonly makeRoom?: MakeRoom;
  }[] = [];
  /** Searches for published snapshots; `find` ends one, with what is wanted then or was before. */
  readonly confirms: {
    readonly wanted: () => SnapshotReference;
    readonly find: (snapshot?: SnapshotReference) => void;
  }[] = [];
  #deliver: (message: ConsensusMessage) => void = () => undefined;
  /** Committed messages that have arrived and that the event loop has not come to. */
  readonly #arrived: ConsensusMessage[] = [];
  #held = false;
  #index = 0;
  #timeMs = 0;
  #connections = 0;
  /** Calls of the marker's `serves`. */
  served = 0;
  readonly #statusIds: number[] = [];

  constructor(...directives: string[]) {
    const loaded = loadConfig(ManualNode.files ?? new MemoryFiles(), ManualNode.file, directives);
    const random = new Prng(1, 2);
    const { hashKey, tier } = ManualNode;
    const definition = defineMachine([...ManualNode.features, { commands: ManualNode.moreCommands }]);
    this.machine = new Machine(
      { ...definition, tier, hasShortSegments: ManualNode.hasShortSegments },
      {
        handlerThrew: (command, _index, error) => this.threw.push(`${command}: ${String(error)}`),
        diverged: () => undefined,
      },
      () => this.clock.monotonicMs(),
      ManualNode.memory,
    );
    const config = new Config(loaded, ManualNode.files ?? new MemoryFiles(), this.machine);
    this.server = new Server({
      config,
      table: this.machine.table,
      clock: this.clock,
      logger: silent,
      entropy: { uint32: () => random.uint32() },
      clusterId: 'c',
      nodeId: 1,
      members: [1, 2, 3].map((id) => ({
        id,
        name: `n${id}`,
        host: '127.0.0.1',
        peerPort: 16379,
        clientPort: 6378 + id,
      })),
      runId: '0'.repeat(40),
      version: 'test',
      process: () => facts,
      audit: (event) => void this.audited.push(event),
      ...(ManualNode.tokens === undefined ? {} : { tokens: ManualNode.tokens }),
      services: servicesWith(ManualNode.shard),
      onShutdown: () => undefined,
      onStopped: () => undefined,
      ...ManualNode.serverOptions,
    });
    const link: EngineLink = {
      send: (message) => {
        if (message.type === 'applied') this.appliedBytes += message.bytes;
        if (message.type === 'status') this.#statusIds.push(message.id);
        if (message.type === 'to-engine' && this.#answersDigest(message.to, message.payload)) return;
        if (message.type === 'to-engine' && this.#answersAccess(message.to, message.payload)) return;
        if (message.type === 'to-engine' && this.#answersWishes(message.to, message.payload)) return;
        if (message.type === 'to-engine' && this.othersDeliver) this.#reportDelivery(message.to, message.payload);
        if (
          message.type !== 'applied' &&
          message.type !== 'status' &&
          message.type !== 'log-version' &&
          message.type !== 'readiness'
        )
          this.outbox.push(message);
      },
      propose: (id, term, entry) => link.send({ type: 'propose', id, term, entry: Uint8Array.from(entry) }),
      wakesForEntries: (wakes) => {
        this.wakesForEntries = wakes;
        if (wakes) link.poll();
      },
      onMessage: (handler) => (this.#deliver = handler),
      poll: () => {
        for (const message of this.#arrived.splice(0)) this.#deliver(message);
      },
    };
    this.engine = new Engine({
      machine: this.machine,
      link,
      cell: this.cell,
      clock: this.clock,
      logger: silent,
      host: this.server,
      origin: { node: ManualNode.serverOptions.nodeId ?? 1, boot: ManualNode.boot },
      previous: ManualNode.previous,
      bootstrap: () => ({
        databases: loaded.values.databases,
        hashKey,
        settings: REPLICATED_SETTING_NAMES.map((name) => [name, config.seed()[name]] as const),
      }),
      uncertainAfterMs: () => 1000,
      leaderWaitMs: 2000,
      startsBehind: { index: ManualNode.startsBehind, term: 1, timeMs: 0 },
      get replayTo() {
        return ManualNode.replayTo;
      },
      pace: ManualNode.pace,
      marker: {
        begins: () => {},
        beat: () => {},
        serves: () => this.served++,
        shown: (index, record) => (this.shown = { index, record }),
      },
      makeSnapshotWriter: ManualNode.makeSnapshotWriter?.bind(undefined, this),
      ...(ManualNode.discard === undefined ? {} : { discard: ManualNode.discard }),
      installer: {
        waitsForStore: false,
        hasFoundNone: false,
        start: ({ index }, done) => void this.restores.push({ index, done: (result) => done(result as Machine) }),
        restore: ({ index }, done, makeRoom) => void this.restores.push({ index, done, makeRoom }),
        skipTo: ({ index }, _mayCopy, done) =>
          void this.restores.push({ index, done: (result) => done(result as Machine) }),
        empty: () =>
          new Machine(
            this.machine.definition,
            { handlerThrew: (command) => this.threw.push(command), diverged: () => this.threw.push('diverged') },
            () => 0,
          ),
        chunk: (_request, done) => done({ absent: 'it has none' }),
        loadApplied: (done) => ManualNode.loadApplied?.(done),
        loaded: () => undefined,
        confirm: (wanted, done) =>
          void this.confirms.push({ wanted, find: (snapshot = wanted()) => done(snapshot, true) }),
      },
    });
    this.server.attach(this.engine);
    this.server.expiry.active = false;
    this.engine.start();
    this.othersRun(ManualNode.othersVersion);
  }

  /** Returns the other members' reports of their digests (digest-poll.ts), or '' for none. By default they agree. */
  reportOf = (member: number, [, index, low, high]: unknown[]): unknown[] | '' => [member, index, low, high, 'serves'];

  /** Answers the node's report of its digest. Returns false for any other message. */
  #answersDigest(from: number, sent: Uint8Array): boolean {
    const text = Buffer.from(sent).toString();
    if (!/^\["ask",\d+,"digest",/.test(text)) return false;
    const [, id, , own] = JSON.parse(text) as [string, number, string, string];
    const report = this.reportOf(from, JSON.parse(own) as unknown[]);
    const payload = Buffer.from(JSON.stringify(['answer', id, report && JSON.stringify(report)]));
    this.clock.endOfTurn(() => this.#deliver({ type: 'from-engine', from, payload }));
    return true;
  }

  /** Answers the node's question for access clocks. Returns false for any other message. */
  #answersAccess(from: number, sent: Uint8Array): boolean {
    const id = this.othersLackKeys ? /^\["ask",(\d+),"access",/.exec(Buffer.from(sent).toString())?.[1] : undefined;
    if (id === undefined) return false;
    const payload = Buffer.from(`["answer",${id},""]`);
    this.clock.endOfTurn(() => this.#deliver({ type: 'from-engine', from, payload }));
    return true;
  }

  /** Returns the other members' wishes for the joint settings (joint-settings.ts), or '' for no answer. */
  static wishesOf: (member: number) => object | '' = () => ({});

  /** Answers the node's question for those wishes. Returns false for any other message. */
  #answersWishes(from: number, sent: Uint8Array): boolean {
    const id = /^\["ask",(\d+),"joint-settings",/.exec(Buffer.from(sent).toString())?.[1];
    if (id === undefined) return false;
    const wishes = ManualNode.wishesOf(from);
    const payload = Buffer.from(JSON.stringify(['answer', Number(id), wishes && JSON.stringify(wishes)]));
    this.clock.endOfTurn(() => this.#deliver({ type: 'from-engine', from, payload }));
    return true;
  }

  #reportDelivery(from: number, sent: Uint8Array): void {
    const message = decodePubSubMessage(sent);
    if (message?.type !== 'publications' || message.progress === undefined) return;
    const last = message.first + message.publications.length - 1;
    const payload = encodeReport({ boot: message.boot, received: last, after: 0, delivered: last, counts: [] });
    this.clock.endOfTurn(() => this.#deliver({ type: 'from-engine', from, payload }));
  }

  /** Tells the node the newest machine version of the other members. A leader raises the log's to it. */
  othersRun(machineVersion: number): void {
    this.deliver({ type: 'versions', others: [2, 3].map((id) => ({ id, name: `n${id}`, machineVersion })) });
  }

  /** Machine version at which the clusters that are made next begin. */
  static othersVersion = MACHINE_VERSION;
  /** Boot of the nodes that are made next. */
  static boot = BOOT;
  /** Process that the next node follows on its directory. */
  static previous: PreviousProcess | undefined;
  /** Hash key of the clusters that are made next. */
  static hashKey = new Uint8Array(16);
  /** Of nodes that are made next. */
  static tokens: TokenVerifier | undefined;
  /** Features of the nodes that are made next. Their services are in `serverOptions`. */
  static features = FEATURES;
  /** Tier of the node that is made next. */
  static tier: Tier | undefined;
  static hasShortSegments = false;
  /** Shard of the nodes that are made next. */
  static shard: ShardOptions | undefined;
  /** Files of the nodes that are made next; undefined: each begins without any. */
  static files: MemoryFiles | undefined;
  /** Path of their configuration among those files. */
  static file: string | undefined;
  /** Options that replace the usual ones, in nodes that are made next. */
  static serverOptions: Partial<ServerOptions> = {};
  /** Theirs. */
  static moreCommands: readonly CommandSpec[] = [];
  /** What the nodes that are made next keep their data in. */
  static memory: KeyspaceMemory = {};
  /** Bytes of entries that the engine has reported as applied. */
  appliedBytes = 0;
  /** Index after which the log begins, for nodes that are made next. */
  static startsBehind = 0;
  static loadApplied: AppliedSnapshotSource['loadApplied'] | undefined;
  /** What all nodes take for the last entry that was committed before they started. */
  static replayTo = 0;
  /** Theirs; time stands still here, so that by their own they would never pause. */
  static pace: ApplyPace | undefined;
  /** Lets them write snapshots. */
  static makeSnapshotWriter: ((node: ManualNode, host: LiveSnapshotHost) => LiveSnapshotWriter) | undefined;
  /** Listens to what they give back. */
  static discard: ((bytes: Uint8Array) => void) | undefined;

  /** A node that leads term 1, with its bootstrap entry applied. */
  static leader(...directives: string[]): ManualNode {
    const node = new ManualNode(...directives);
    node.state('leader', 1, 1);
    node.noop();
    node.commitAll();
    return node;
  }

  /** A node that follows node 2 in term 2, its keyspace bootstrapped. */
  static follower(...directives: string[]): ManualNode {
    const node = ManualNode.leader(...directives);
    node.state('follower', 2, 2);
    node.noop();
    return node;
  }

  connect(port?: number): ManualSocket {
    return new ManualSocket(++this.#connections, this, port);
  }

  deliver(message: ConsensusMessage): void {
    this.#deliver(message);
    this.clock.endTurn();
  }

  state(role: 'leader' | 'follower', leader: number, term: number): void {
    Object.assign(this.cell, {
      term,
      leaderId: leader,
      selfIsLeader: role === 'leader',
      leaseUntilMs: role === 'leader' ? Infinity : 0,
    });
    this.deliver({ type: 'state', role, leader, term });
  }

  /** Commits an entry that another process has proposed. */
  commitOther(entry: Uint8Array): void {
    this.#commit(entry, 0);
  }

  noop(): void {
    this.#commit(makeEntry(EntryKind.noop, 0, 0, 0, new Uint8Array(0)), 0);
  }

  /** Consensus takes the machine that the engine has offered; the log goes on behind it. */
  install(index: number): void {
    const offered = this.outbox.findIndex((message) => message.type === 'restored' && message.base.index === index);
    if (offered < 0) throw new Error(`no machine at ${index} is offered`);
    this.outbox.splice(offered, 1);
    this.#index = index;
    this.cell.commit = Math.max(this.cell.commit, index);
    this.deliver({ type: 'installed', index, accepted: true });
  }

  /** What the engine has proposed and is not appended yet. */
  get proposals(): Propose[] {
    return this.outbox.filter((message): message is Propose => message.type === 'propose');
  }

  get forwards(): Forward[] {
    return this.outbox.filter((message): message is Forward => message.type === 'forward');
  }

  /** Appends and commits what is proposed, and what is proposed thereupon. Returns the record counts. */
  commitAll(): number[] {
    const counts: number[] = [];
    // A batch that waits for more leaves after a millisecond.
    if (this.proposals.length === 0) this.clock.pass(1);
    for (;;) {
      const message = this.outbox.find((each) => each.type === 'propose');
      if (message === undefined) return counts;
      if (entryKind(message.entry) === EntryKind.commands) counts.push(entryRecordCount(message.entry));
      this.commitOne(message);
    }
  }

  commitOne(proposal: Propose): void {
    this.outbox.splice(this.outbox.indexOf(proposal), 1);
    this.#commit(proposal.entry, proposal.id);
  }

  /** Commits what is proposed; the engine learns of it only if it polls. */
  arriveCommitted(): void {
    this.#held = true;
    this.commitAll();
    this.#held = false;
  }

  /** Commits what is proposed, and tells the engine in one message. */
  commitTogether(): void {
    this.arriveCommitted();
    const entries = this.#arrived.splice(0).flatMap((message) => (message.type === 'committed' ? message.entries : []));
    this.deliver({ type: 'committed', entries });
  }

  /** The leader commits a forwarded batch; the engine learns of it only if it polls. */
  arriveForward(forward: Forward): void {
    this.#held = true;
    this.commitForward(forward);
    this.#held = false;
  }

  /** The leader commits a forwarded batch. */
  commitForward(forward: Forward): void {
    this.outbox.splice(this.outbox.indexOf(forward), 1);
    this.#commit(
      makeEntry(EntryKind.commands, this.machine.version, forward.count, this.clock.wallMs(), forward.records),
      0,
    );
  }

  /** Answers the read-index request that is waiting, as of now. */
  answerRead(timeMs = this.clock.wallMs()): void {
    const at = this.outbox.findIndex((message) => message.type === 'read-index');
    const message = this.outbox[at];
    if (message?.type !== 'read-index') throw new Error('no read index was asked for');
    this.outbox.splice(at, 1);
    this.deliver({ type: 'read-state', id: message.id, index: this.#index, timeMs });
  }

  /** Answers all questions for the status: the other members are connected, or were not heard from for a minute. */
  answerStatus(
    connected: boolean,
    poisonAt?: { index: number; record: number },
    isStopped = poisonAt !== undefined,
  ): void {
    const members = [1, 2, 3].map((id) => ({
      id,
      name: `n${id}`,
      host: '127.0.0.1',
      peerPort: 16379,
      clientPort: 6378 + id,
      role: 'voter' as const,
      incarnation: `d${id}`,
      match: this.#index,
      rejoining: false,
      connected,
      ready: connected,
      silentMs: connected ? 1 : 60_000,
      hasData: !this.witnesses.includes(id),
      health: connected ? WELL : undefined,
      ...this.states[id],
    }));
    const log = { bytes: 0, bytesMax: 0, isFull: false, heldBy: 0, heldAt: 0, heldEntries: 0, heldBytes: 0 };
    const poison = { at: poisonAt, isStopped, reason: '', refused: 0 };
    for (const id of this.#statusIds.splice(0))
      this.deliver({
        type: 'status',
        id,
        firstIndex: 1,
        lastIndex: this.#index,
        commitIndex: this.#index,
        syncedIndex: this.isDiskBehind ? 0 : this.#index,
        log,
        members,
        changing: false,
        previousSecretUsers: [],
        unencryptedPeers: [],
        poison,
      });
  }

  #commit(entry: Uint8Array, proposal: number): void {
    const { term } = this.cell;
    const index = ++this.#index;
    this.#timeMs = Math.max(this.#timeMs, entryTimeMs(entry));
    sealEntry(entry, term, index, this.#timeMs);
    if (entryIndex(entry) !== index) throw new Error('sealed');
    this.cell.commit = index;
    if (proposal !== 0 && !this.#held) this.deliver({ type: 'appended', id: proposal, term, index });
    const now = this.clock.nowMs;
    const message: ConsensusMessage = {
      type: 'committed',
      entries: [
        { index, term, timeMs: this.#timeMs, proposal, bytes: entry, takenMs: now, persistedMs: now, committedMs: now },
      ],
    };
    if (this.#held) this.#arrived.push(message);
    else this.deliver(message);
  }
}
