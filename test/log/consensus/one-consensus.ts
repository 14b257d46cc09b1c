// One real Consensus over a log store in memory; its peers, its engine and its observers are played by the test.
import { expect } from 'vitest';
import { EntryKind, entryIndex, entryTerm, makeEntry, sealEntry } from '../../../src/base/entry.ts';
import { LOG_START, type LogBase } from '../../../src/base/log-base.ts';
import type { ConsensusMessage, EngineMessage } from '../../../src/base/interfaces/link.ts';
import type { DiskSpace, HardState, LogAppend, LogStore } from '../../../src/base/interfaces/log-store.ts';
import type { FeedAnswer, ObserverEvents } from '../../../src/base/interfaces/observers.ts';
import type { TransportEvents } from '../../../src/base/interfaces/transport.ts';
import { MACHINE_VERSION } from '../../../src/base/machine-version.ts';
import type { HandshakeRefusal } from '../../../src/base/refusals/handshake.ts';
import { entryOf } from '../../../src/log/consensus/cached-log.ts';
import type { ConsensusOptions } from '../../../src/log/consensus/consensus-options.ts';
import { Consensus } from '../../../src/log/consensus/consensus.ts';
import type { RoomReport } from '../../../src/log/consensus/own-disk.ts';
import {
  decodePeerMessage,
  encodeRaftHead,
  encodeSelfReport,
  raftBody,
  type PeerMessage,
} from '../../../src/log/consensus/peer-message.ts';
import { initialConfiguration } from '../../../src/log/raft/membership.ts';
import { makeMessage } from '../../../src/log/raft/message.ts';
import { MessageType, type Entry, type Message } from '../../../src/log/raft/types.ts';
import { StepClock } from '../../engine/step-clock.ts';

export class MemoryStore implements LogStore {
  /** Only the test changes these. */
  readonly syncs = { ended: 0, delayMs: 0, isPending: false };
  hardState: HardState = { term: 0, vote: 0, commit: 0 };
  base: LogBase = LOG_START;
  entries: Uint8Array[] = [];
  readonly #clock: StepClock;
  readonly #meta = new Map<string, Uint8Array>();
  /** Writes that wait for the test, each with the contents after it; undefined unless the store is stalled. */
  #stalled: { readonly after: MemoryStore; readonly done: (error?: Error) => void }[] | undefined;
  #synced: MemoryStore | undefined;
  isClosed = false;

  constructor(clock: StepClock) {
    this.#clock = clock;
  }
  get firstIndex(): number {
    return this.base.index + 1;
  }
  get lastIndex(): number {
    return this.base.index + this.entries.length;
  }
  term(index: number): number | undefined {
    if (index === this.base.index) return this.base.term;
    const entry = this.entries[index - this.firstIndex];
    return entry === undefined ? undefined : entryTerm(entry);
  }
  read(from: number, to: number, bytesMax: number): Uint8Array[] {
    const found: Uint8Array[] = [];
    let bytes = 0;
    for (let index = from; index <= to; index++) {
      const entry = this.entries[index - this.firstIndex];
      if (entry === undefined) throw new Error(`entry ${index} is not there`);
      bytes += entry.length;
      if (found.length > 0 && bytes > bytesMax) break;
      found.push(entry);
    }
    return found;
  }
  meta(name: string): Uint8Array | undefined {
    return this.#meta.get(name);
  }
  append({ entries, hardState, meta }: LogAppend, done: (error?: Error) => void): void {
    const first = entries[0];
    if (first !== undefined) this.entries.length = entryIndex(first) - this.firstIndex;
    this.entries.push(...entries);
    if (hardState !== undefined) this.hardState = hardState;
    for (const [name, value] of meta ?? []) this.#meta.set(name, value);
    this.#sync(done);
  }
  /** Completes a write after a millisecond, or once the test lets it. */
  #sync(done: (error?: Error) => void): void {
    expect(this.isClosed, 'a closed log is written').toBe(false);
    if (this.#stalled !== undefined) this.#stalled.push({ after: this.#copy(), done });
    else this.#clock.after(1, () => done());
  }
  #copy(): MemoryStore {
    const copy = new MemoryStore(this.#clock);
    copy.copyFrom(this);
    return copy;
  }
  /** Keeps all further writes from reaching the disk. The earlier ones must have ended. */
  stall(): void {
    this.#synced = this.#copy();
    this.#stalled = [];
  }
  /** Lets the oldest stalled write end. */
  syncOne(error?: Error): void {
    const { after, done } = this.#stalled!.shift()!;
    if (error === undefined) this.#synced = after;
    done(error);
  }
  /** Lets all stalled writes end, and stalls no more. */
  resume(): void {
    while (this.stalledWrites > 0) this.syncOne();
    this.#stalled = this.#synced = undefined;
  }
  get stalledWrites(): number {
    return this.#stalled?.length ?? 0;
  }
  /** Contents that a power loss would leave. */
  get onDisk(): MemoryStore {
    return this.#synced ?? this;
  }
  cut(to: number): void {
    const last = entryOf(this.entries[to - this.firstIndex]!);
    this.entries = this.entries.slice(to - this.base.index);
    this.base = { index: to, term: last.term, timeMs: 0 };
  }
  reset(base: LogBase, hardState: HardState, done: (error?: Error) => void, meta?: LogAppend['meta']): void {
    for (const [name, value] of meta ?? []) this.#meta.set(name, value);
    this.base = base;
    this.entries = [];
    this.hardState = hardState;
    this.#sync(done);
  }
  /** Takes over the contents of another store, as after a restart. */
  copyFrom(other: MemoryStore): void {
    Object.assign(this, { hardState: other.hardState, base: other.base, entries: [...other.entries] });
    for (const [name, value] of other.#meta) this.#meta.set(name, value);
  }
  cutKeeping(): number {
    return this.lastIndex;
  }
  behind(index: number): number {
    if (this.disk === undefined) return 0;
    return this.entries.slice(Math.max(0, index - this.base.index)).reduce((sum, bytes) => sum + bytes.length, 0);
  }
  /** Disk without the log's entries. Only a store that has one tells its sizes. */
  disk: DiskSpace | undefined;
  space(): DiskSpace | undefined {
    return this.disk && { ...this.disk, freeBytes: this.disk.freeBytes - this.behind(0) };
  }
  /** On disk, as the test says. */
  size = 0;
  waitsForRoom: string | undefined;
  sizeBytes(): number {
    return this.size;
  }
  close(): void {
    this.isClosed = true;
  }
}

export const entry = (index: number, term: number, text: string): Entry => {
  const bytes = makeEntry(EntryKind.commands, 1, 1, 1000 + index, Buffer.from(text));
  sealEntry(bytes, term, index, 0);
  return entryOf(bytes);
};

export class Follower {
  readonly clock = new StepClock();
  readonly store = new MemoryStore(this.clock);
  readonly answers: FeedAnswer[] = [];
  /** What goes to peers. */
  readonly sent: (PeerMessage | string)[] = [];
  /** What the engine is told, and the shared cell at that moment. */
  readonly reported: { readonly message: ConsensusMessage; readonly cell: Follower['cell'] }[] = [];
  fromEngine!: (message: EngineMessage) => void;
  /** Warnings and errors. */
  readonly lines: string[] = [];
  readonly #line = (fields: object, message: string): void =>
    void this.lines.push(`${message} ${JSON.stringify(fields)}`);
  cell = { leaseUntilMs: 0, term: 0, commit: 0, leader: 0, leads: false };
  /** Messages to peers, each with its receiver and the shared cell at that moment. */
  readonly wire: { readonly to: number; readonly message: PeerMessage; readonly cell: Follower['cell'] }[] = [];
  /** Groups of those messages that the transport was allowed to write together. */
  readonly corked: Array<Follower['wire']> = [];
  /** Ids of the peers that the transport is to connect with. */
  peers: number[] = [];
  queuedBytes = 0;
  isTransportClosed = false;
  readonly consensus: Consensus;
  events!: TransportEvents;
  observers!: ObserverEvents;

  constructor(
    names: readonly string[] = ['n1', 'n2', 'n3'],
    prepare: (store: MemoryStore) => void = () => undefined,
    options: Partial<ConsensusOptions> = {},
  ) {
    prepare(this.store);
    const silent = (): void => undefined;
    let corkedAt = Infinity;
    this.consensus = new Consensus({
      discard: silent,
      readConsistency: 'lease',
      rejoining: false,
      onRejoined: silent,
      configuration: initialConfiguration(
        names.map((name, i) => ({ id: i + 1, name, host: 'h', peerPort: i + 1, clientPort: i + 1 })),
      ),
      incarnation: '01'.repeat(16),
      // As after holdfast start, the node need not meet its founders first.
      founders: [],
      ...options,
      id: 1,
      store: this.store,
      transport: {
        start: (events) => (this.events = events),
        setPeers: (peers) => (this.peers = [...peers.keys()]),
        send: (to, head, body) => {
          const message = decodePeerMessage(1, to, head, body);
          this.sent.push(message);
          this.wire.push({ to, message: message as PeerMessage, cell: this.cell });
        },
        cork: () => (corkedAt = this.wire.length),
        uncork: () => {
          if (this.wire.length > corkedAt) this.corked.push(this.wire.slice(corkedAt));
        },
        queuedBytes: () => this.queuedBytes,
        close: () => (this.isTransportClosed = true),
      },
      observers: {
        observe: (events) => (this.observers = events),
        answer: (_observer, answer) => void this.answers.push(answer),
        answerChunk: silent,
        dropObserver: (_observer, reason) => expect.fail(reason),
      },
      link: {
        send: (message) => void this.reported.push({ message, cell: this.cell }),
        onMessage: (handler) => (this.fromEngine = handler),
      },
      clock: this.clock,
      cell: {
        publish: (leaseUntilMs, term, commit, leader, leads) =>
          (this.cell = { leaseUntilMs, term, commit, leader, leads }),
      },
      logger: { debug: silent, info: silent, warn: this.#line, error: this.#line },
      random: () => 0,
      tickMs: 50,
      electionTicks: 10,
      heartbeatTicks: 1,
      leaseDriftMs: 10,
      rejoin: () => '0a'.repeat(16),
    });
    this.consensus.start();
    this.fromEngine({ type: 'readiness', isReady: true });
  }

  /** `from` leads `term`, and sends these entries behind `index`. */
  append(from: number, term: number, index: number, logTerm: number, entries: readonly Entry[], commit: number): void {
    this.receive(MessageType.append, from, { term, index, logTerm, entries, commit });
  }

  receive(type: MessageType, from: number, fields: Partial<Message>, room?: RoomReport): void {
    this.arrive(type, from, fields, room);
    this.clock.pass(5);
  }

  /** Hands a message over, and lets no time pass. */
  arrive(type: MessageType, from: number, fields: Partial<Message>, room?: RoomReport): void {
    const message = makeMessage(type, from, 1, 0, fields);
    this.events.message(from, encodeRaftHead(message, room), raftBody(message));
  }

  /** A whole peer message, as it comes. */
  receiveBytes(from: number, head: Uint8Array, body: readonly Uint8Array[]): void {
    this.events.message(from, head, body);
    this.clock.pass(5);
  }

  connect(id: number, rejoining = false, machineVersion = MACHINE_VERSION): void {
    this.events.connected({ nodeId: id, incarnation: `0${id}`.repeat(16), rejoining, machineVersion });
    this.clock.pass(5);
  }

  /** Runs the handshake of a peer with this data directory. Returns the refusal, if any. */
  meet(
    nodeId: number,
    incarnation: string,
    rejoining = false,
    machineVersion = MACHINE_VERSION,
  ): HandshakeRefusal | undefined {
    const peer = { nodeId, incarnation, rejoining, machineVersion };
    const refusal = this.events.admit(peer);
    if (refusal === undefined) this.events.connected(peer);
    this.clock.pass(5);
    return refusal;
  }

  sayReady(from: number): void {
    this.receiveBytes(from, encodeSelfReport(this.clock.nowMs, true, { through: 0, namings: [] }), []);
  }

  refusedBy(nodeId: number, refusal: HandshakeRefusal): void {
    this.events.refused(nodeId, refusal);
    this.clock.pass(5);
  }

  /** Reports a lost connection, and lets no time pass. */
  lose(id: number): void {
    this.events.disconnected(id);
  }

  disconnect(id: number): void {
    this.lose(id);
    this.clock.pass(5);
  }

  sentOf(type: MessageType): Message[] {
    return this.sent.flatMap((sent) =>
      typeof sent !== 'string' && sent.kind === 'raft' && sent.message.type === type ? [sent.message] : [],
    );
  }

  /** What an observer is given that asks for `from`, within 100 ms; undefined if it waits on. */
  fetch(from: number): string[] | undefined {
    this.answers.length = 0;
    this.observers.fetch(1, from);
    this.clock.pass(100);
    return this.texts();
  }

  texts(): string[] | undefined {
    return this.answers[0]?.entries.map((bytes) => Buffer.from(bytes.subarray(40)).toString());
  }
}
