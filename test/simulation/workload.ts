// Simulated clients. Each sends batches of commands to some node as bytes, sometimes in chunks, and parses the replies.
// The history checker sees every command and reply. Some clients also subscribe to a channel on which others publish.
import type { ClientSocket } from '../../src/base/interfaces/client-listener.ts';
import type { Prng } from '../../src/base/prng.ts';
import { Errors } from '../../src/commands/errors.ts';
import { MACHINE_VERSION } from '../../src/engine/machine/machine.ts';
import { plain, ReplyParser } from '../../src/resp/reply-parser.ts';
import type { Operation, SessionHistory } from './checkers/history.ts';
import type { Plain } from './checkers/model.ts';
import { ATOMIC_EXEC, CHANNEL, Commands, REFUSAL } from './commands.ts';
import type { Life } from './node.ts';
import type { Scheduler } from './scheduler.ts';
import type { Simulator } from './simulator.ts';
import { Violation } from './trace.ts';

export interface WorkloadProfile {
  readonly clients: number;
  readonly registers: number;
  readonly counters: number;
  /** Minimum length of a string value. */
  readonly valueBytes: number;
  readonly thinkMs: number;
  readonly pipelineMax: number;
  readonly readShare: number;
  readonly expiryShare: number;
  readonly eventualShare: number;
  /** Share of writes that fill an entry by themselves, so that several entries are in flight at once. */
  readonly bulkShare: number;
  /**
   * Share of commands on lists, hashes and accounts, scripts and users. It also scales the share of batches that block
   * or publish, of writes with an id, and of sessions that subscribe.
   */
  readonly variety: number;
  /** Number of operations after which a client reconnects to another node. */
  readonly sessionOperationsMax: number;
  /** If true, a pipeline mixes reads with its writes; otherwise the reads come last. */
  readonly interleave: boolean;
  /** Share of batches that begin a transaction with WATCH. */
  readonly watchShare: number;
  /** Longest pause between a WATCH and its EXEC. One in ten pauses, so that watches meet faults and snapshots. */
  readonly watchPauseMs: number;
  /** Share of writes that make or replace a large value. With it the nodes get a memory ceiling of a few such values. */
  readonly growthShare?: number;
}

const PATIENCE_MS = 6000;
/** Chance that a client in BLPOP leaves just after sending it, and again whenever another client sends a push. */
const LEAVE_CHANCE = 0.15;
const LEAVE_MS_MAX = 3;

export function encodeCommand(args: readonly string[]): string {
  return `*${args.length}\r\n${args.map((arg) => `$${arg.length}\r\n${arg}\r\n`).join('')}`;
}

/** Client at the other end of a socket. */
export interface SocketPeer {
  readonly scheduler: Scheduler;
  delayMs(): number;
  received(socket: SimSocket, bytes: Uint8Array): void;
  lost(socket: SimSocket): void;
}

export class SimSocket implements ClientSocket {
  readonly id: number;
  readonly remoteAddr = '127.0.0.1:50000';
  readonly localAddr = '127.0.0.1:6379';
  readonly fd = 3;
  readonly isUnix = false;
  readonly isLoopback = true;
  readonly isTls = false;
  readonly bufferedBytes = 0;
  readonly sendingBytes = 0;
  closing = false;
  /** Output that the socket took while it was open, as latin1; undefined: it is not kept. */
  output: string | undefined;
  #lastArrivalMs = 0;
  #isPaused = false;
  readonly #unread: (() => void)[] = [];
  readonly #client: SocketPeer;
  readonly #life: Life;

  constructor(id: number, client: SocketPeer, life: Life) {
    this.id = id;
    this.#client = client;
    this.#life = life;
  }

  writeShort(bytes: Uint8Array, end: number): void {
    this.write([Buffer.from(bytes.subarray(0, end))], () => undefined);
  }

  write(buffers: readonly Uint8Array[], done: () => void): void {
    const client = this.#client;
    const bytes = new Uint8Array(Buffer.concat(buffers));
    this.#life.engineThread.post(0.05, done);
    // A real process would be gone. Here its last event goes on if some code catches what has ended it.
    if (this.closing || !this.#life.engineThread.alive) return;
    if (this.output !== undefined) this.output += Buffer.from(bytes).toString('latin1');
    this.#toClient(() => client.received(this, bytes));
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    if (this.#unread.length > 0) this.#life.engineThread.post(0, () => this.#read());
  }

  /** Gives the node input, or its end, as soon as it reads this socket. */
  arrives(event: () => void): void {
    this.#unread.push(event);
    this.#read();
  }

  #read(): void {
    while (!this.#isPaused && !this.closing && this.#unread.length > 0) this.#unread.shift()!();
  }

  end(): void {
    this.#close();
  }

  destroy(): void {
    this.#close();
  }

  #close(): void {
    if (this.closing) return;
    this.closing = true;
    this.#life.engineThread.post(0.1, () => this.#life.server.closed(this));
    this.#toClient(() => this.#client.lost(this));
  }

  /** Delivers an event to the client, in order. */
  #toClient(event: () => void): void {
    const { scheduler } = this.#client;
    this.#lastArrivalMs = Math.max(this.#lastArrivalMs, scheduler.nowMs + this.#client.delayMs());
    scheduler.at(this.#lastArrivalMs, event);
  }
}

/** A transaction in progress: WATCH and GET were sent, and EXEC follows with their result. */
interface Watching {
  readonly key: string;
  readonly watch: Operation;
  readonly get: Operation;
  /** False if only a twin of the key is watched. */
  readonly isKeyWatched: boolean;
}

export class Client {
  readonly workload: Workload;
  readonly #id: number;
  readonly #prng: Prng;
  readonly #commands: Commands;
  #life: Life | undefined;
  #socket: SimSocket | undefined;
  #session: SessionHistory | undefined;
  #parser = new ReplyParser();
  /** Operations that wait for a reply, in order. */
  #waiting: Operation[] = [];
  /** Replies of MULTI and QUEUED to be skipped stand here as 'other' operations. */
  #watching: Watching | undefined;
  /** Snapshots that the node had installed when the last WATCH was sent. */
  #takeoversAtWatch = 0;
  #sent = 0;
  #writingTransactions = 0;
  /** Transactions that end by HOLDFAST ATOMIC EXEC. */
  readonly #atomic = new WeakSet<Operation>();
  /** Arrival of the last bytes: a connection keeps its order. */
  #lastPartMs = 0;
  #timer = 0;
  /** If true, the client sends only what the liveness checks ask for. */
  calm = false;

  constructor(workload: Workload, id: number, prng: Prng) {
    this.workload = workload;
    this.#id = id;
    this.#prng = prng;
    this.#commands = new Commands(workload.profile, prng, workload);
  }

  get scheduler(): Scheduler {
    return this.workload.sim.scheduler;
  }

  /** False if the client's owner connects it again. */
  reconnects = true;

  get isConnected(): boolean {
    return this.#socket !== undefined;
  }

  get idle(): boolean {
    return this.#waiting.length === 0;
  }

  delayMs(): number {
    return 0.05 + this.#prng.unit() * (this.#prng.chance(0.05) ? 20 : 0.5);
  }

  /** Connects to `life`, or to any node that is up. */
  connect(wanted?: Life): void {
    const { sim } = this.workload;
    const lives = sim.nodes.flatMap((node) => (node.life?.serves === true ? [node.life] : []));
    const life = wanted ?? (lives.length === 0 ? undefined : this.#prng.pick(lives));
    if (life === undefined) {
      this.#reconnectLater(50);
      return;
    }
    const socket = new SimSocket(this.workload.nextSocketId(), this, life);
    this.#life = life;
    this.#socket = socket;
    this.#parser = new ReplyParser();
    this.#waiting = [];
    this.#watching = undefined;
    this.#sent = 0;
    life.engineThread.post(this.delayMs(), () => {
      if (this.#socket !== socket) return;
      life.server.connected(socket);
      const session = [...life.server.sessions.keys()].at(-1) ?? 0;
      const eventual = !this.calm && this.#prng.chance(this.workload.profile.eventualShare);
      this.#session = sim.history.newSession(
        `${life.node.id}:${life.boot}:${session}`,
        eventual ? 'eventual' : 'linearizable',
      );
      const first = eventual ? [this.#invoke('other', [['HOLDFAST', 'READ', 'eventual']])] : [];
      const listens = !this.calm && this.#prng.chance(this.workload.profile.variety);
      if (listens) first.push(this.#invoke('other', [['HELLO', '3']]));
      // The reply to SUBSCRIBE is a push.
      if (first.length > 0) this.#send(first, listens ? encodeCommand(['SUBSCRIBE', CHANNEL]) : '');
      if (!this.calm) this.#turn();
    });
  }

  /** Called when the node has died, which ends the connection. */
  nodeGone(life: Life): void {
    if (this.#life === life && this.#socket !== undefined) this.lost(this.#socket);
  }

  lost(socket: SimSocket): void {
    if (this.#socket !== socket) return;
    if (this.#session !== undefined) this.workload.sim.history.abandon(this.#session);
    this.#socket = undefined;
    this.#life = undefined;
    this.#session = undefined;
    this.#waiting = [];
    this.#reconnectLater(this.#prng.unit() * 100);
  }

  #reconnectLater(delayMs: number): void {
    this.workload.sim.scheduler.after(delayMs, () => {
      if (this.reconnects && !this.workload.stopped && this.#socket === undefined) this.connect();
    });
  }

  close(): void {
    const socket = this.#socket;
    if (socket === undefined) return;
    socket.destroy();
    this.lost(socket);
  }

  /** Perhaps leaves in a moment, if this client is in BLPOP. Its node sees a reset, or the end of the input. */
  maybeLeave(): void {
    const [socket, life] = [this.#socket, this.#life];
    if (this.#waiting.at(-1)?.commands[0]![0] !== 'BLPOP' || !this.#prng.chance(LEAVE_CHANCE)) return;
    this.scheduler.after(this.#prng.unit() * LEAVE_MS_MAX, () => {
      if (socket === undefined || life === undefined || this.#socket !== socket) return;
      if (this.#prng.chance(0.3)) return this.close();
      life.engineThread.postAt(Math.max(this.#lastPartMs, this.scheduler.nowMs) + this.delayMs(), () => {
        socket.arrives(() => life.server.ended(socket));
      });
      this.lost(socket);
    });
  }

  // --- sending

  #turn(): void {
    const { profile, stopped, sim } = this.workload;
    if (stopped || this.#socket === undefined) return;
    const socket = this.#socket;
    if (this.#waiting.length === 0) {
      if (this.#sent >= profile.sessionOperationsMax) {
        this.close();
        return;
      }
      this.#batch();
    }
    // A client that hears nothing gives up and goes elsewhere.
    const timer = ++this.#timer;
    sim.scheduler.after(PATIENCE_MS, () => {
      if (this.#timer === timer && this.#socket === socket) this.close();
    });
  }

  #invoke(
    kind: Operation['kind'],
    commands: readonly (readonly string[])[],
    watched?: ReadonlyMap<string, string | null>,
  ): Operation {
    const { history, scheduler } = this.workload.sim;
    const payload = commands.map(encodeCommand).join('');
    return history.invoke(this.#session!, kind, commands, payload, scheduler.nowMs, watched);
  }

  #batch(): void {
    const { profile } = this.workload;
    if (this.#watching !== undefined) {
      this.#send(this.#finishTransaction(this.#watching));
      this.#watching = undefined;
      return;
    }
    const fatal = this.workload.sim.fatal.next();
    if (fatal !== undefined) {
      this.#send([this.#invoke('write', [fatal])]);
      return;
    }
    if (this.#prng.chance(profile.watchShare)) {
      this.#send(this.#beginTransaction());
      return;
    }
    if (this.#prng.chance(profile.variety / 4)) {
      if (this.#prng.chance(0.6)) this.#pop();
      else this.#send([this.#invoke('other', [this.workload.sim.history.news(this.#session!)])]);
      return;
    }
    const count = 1 + this.#prng.below(profile.pipelineMax);
    const drawn: (() => Operation[])[] = [];
    const reads: (() => Operation[])[] = [];
    for (let i = 0; i < count; i++) {
      const isRead = this.#prng.chance(profile.readShare);
      const make = (): Operation[] => this.#operation(isRead);
      (isRead && !profile.interleave ? reads : drawn).push(make);
    }
    this.#send([...drawn, ...reads].flatMap((make) => make()));
  }

  #pop(): void {
    const [socket, life] = [this.#socket!, this.#life!];
    const { takeovers } = life.engine;
    const operation = this.#invoke('write', [this.#commands.wait()]);
    socket.output ??= '';
    this.workload.sim.history.putBacks.sent(operation, (element) => {
      const wasSent = socket.output!.includes(encodeCommand([operation.commands[0]![1]!, element]));
      const hasEnded = life.node.life !== life || life.stopping;
      return wasSent || hasEnded || life.engine.takeovers !== takeovers || life.doubtsPutBack;
    });
    this.#send([operation]);
    this.maybeLeave();
  }

  #operation(isRead: boolean): Operation[] {
    if (isRead)
      return this.#prng.chance(0.1)
        ? this.#transaction(true, new Map())
        : [this.#invoke('read', [this.#commands.read()])];
    if (this.#prng.chance(0.1)) return this.#transaction(false, new Map());
    if (this.#prng.chance(this.workload.profile.variety / 2))
      return [this.#invoke('write', [this.workload.sim.history.once.next(this.#session!.origin, this.#prng)])];
    return [this.#invoke('write', [this.#commands.write(this.#session!.operations.length)])];
  }

  #beginTransaction(): Operation[] {
    const key = this.#commands.key();
    // A twin never changes, but writes of another key abort the records that watch it.
    const twin = this.workload.sim.history.twinOf(this.#commands.key());
    const keys = this.#prng.pick([[key], [key, twin], [twin]]);
    const watch = this.#invoke('other', [['WATCH', ...keys]]);
    const get = this.#invoke('read', [['GET', key]]);
    this.#watching = { key, watch, get, isKeyWatched: keys.includes(key) };
    this.#takeoversAtWatch = this.#life!.engine.takeovers;
    return [watch, get];
  }

  #finishTransaction({ key, watch, get, isKeyWatched }: Watching): Operation[] {
    const { reply } = get;
    const failed = [watch.reply, reply].some((each) => typeof each === 'string' && each.startsWith('-'));
    if (failed) return [this.#invoke('other', [['UNWATCH']])];
    return this.#transaction(
      this.#prng.chance(0.2),
      isKeyWatched && get.session.level === 'linearizable' ? new Map([[key, reply as string | null]]) : new Map(),
      key,
    );
  }

  /** Builds MULTI, commands and EXEC. Only the reply to EXEC is checked. Some are atomic, and half of those fail. */
  #transaction(readOnly: boolean, watched: ReadonlyMap<string, string | null>, key?: string): Operation[] {
    const commands: string[][] = [];
    for (let i = 0; i < 2; i++) {
      if (readOnly || (i === 1 && this.#prng.chance(0.3))) commands.push(['GET', this.#commands.key()]);
      else
        commands.push(['SET', i === 0 && key !== undefined ? key : this.#commands.key(), this.workload.uniqueValue()]);
    }
    const mayBeAtomic = !readOnly && this.#life!.machine.version === MACHINE_VERSION;
    const turn = mayBeAtomic ? ++this.#writingTransactions % 6 : 0;
    if (turn === 5) commands.push(REFUSAL);
    const queued = [['MULTI'], ...commands].map((args) => this.#invoke('other', [args]));
    const exec = this.#invoke(readOnly ? 'read-exec' : 'exec', commands, watched);
    if (turn === 2 || turn === 5) this.#atomic.add(exec);
    return [...queued, exec];
  }

  #send(operations: readonly Operation[], unanswered = ''): void {
    const text = operations
      .map((operation) =>
        operation.kind === 'exec' || operation.kind === 'read-exec'
          ? encodeCommand(this.#atomic.has(operation) ? ATOMIC_EXEC : ['EXEC'])
          : operation.payload,
      )
      .join('')
      .concat(unanswered);
    this.#waiting.push(...operations);
    this.#sent += operations.length;
    if (operations.some(({ commands }) => commands[0]![0] === 'RPUSH'))
      for (const client of this.workload.clients) client.maybeLeave();
    this.workload.sim.trace(
      `c${this.#id} → n${this.#life!.node.id} ${operations
        .map((o) => `#${o.id} ${o.commands.map((c) => c.join(' ')).join(';')}`)
        .join(' | ')
        .slice(0, 160)}`,
    );
    const life = this.#life!;
    const socket = this.#socket!;
    const bytes = new Uint8Array(Buffer.from(text, 'latin1'));
    const cut = this.#prng.chance(0.1) ? this.#prng.below(bytes.length) : bytes.length;
    const { nowMs } = this.workload.sim.scheduler;
    for (const [part, lateMs] of [
      [bytes.slice(0, cut), 0],
      [bytes.slice(cut), this.#prng.unit() * 3],
    ] as const) {
      if (part.length === 0) continue;
      this.#lastPartMs = Math.max(this.#lastPartMs, nowMs + this.delayMs() + lateMs);
      life.engineThread.postAt(this.#lastPartMs, () => {
        socket.arrives(() => life.server.data(socket, part));
      });
    }
  }

  // --- receiving

  received(socket: SimSocket, bytes: Uint8Array): void {
    if (this.#socket !== socket) return;
    const { sim, stopped, profile } = this.workload;
    this.#parser.feed(bytes);
    for (let value = this.#parser.next(); value !== undefined; value = this.#parser.next()) {
      const reply = plain(value) as Plain;
      if (value.kind === 'push') {
        sim.history.received(this.#session!, reply as Plain[]);
        continue;
      }
      const operation = this.#waiting.shift();
      if (operation === undefined)
        throw new Violation('protocol', `client ${this.#id} got ${JSON.stringify(reply)}, which it did not ask for`);
      sim.trace(`c${this.#id} ← #${operation.id} ${JSON.stringify(reply)?.slice(0, 80)}`);
      if (reply === `-${Errors.watchLost}`) this.#checkWatchLost();
      sim.history.complete(operation, reply, sim.scheduler.nowMs);
    }
    if (this.#parser.error !== undefined) throw new Violation('protocol', `client ${this.#id}: ${this.#parser.error}`);
    if (this.#waiting.length > 0 || stopped || this.calm) return;
    this.#timer++;
    const pauses = this.#watching !== undefined && profile.watchPauseMs > 0 && this.#prng.chance(0.1);
    sim.scheduler.after(this.#prng.unit() * (pauses ? profile.watchPauseMs : 2 * profile.thinkMs), () => {
      if (this.#socket === socket && this.#waiting.length === 0) this.#turn();
    });
  }

  #checkWatchLost(): void {
    const { engine, machine } = this.#life!;
    if (engine.takeovers === this.#takeoversAtWatch && !machine.isDropped)
      throw new Violation('WATCH', `client ${this.#id} has lost its watch, although its node loaded no snapshot`);
  }

  /** Sends one operation now, for the liveness checks. */
  ask(kind: 'read' | 'write', args: readonly string[]): Operation | undefined {
    if (this.#socket === undefined || this.#session === undefined) return undefined;
    const operation = this.#invoke(kind, [args]);
    this.#send([operation]);
    return operation;
  }
}

export class Workload {
  readonly sim: Simulator;
  readonly profile: WorkloadProfile;
  readonly clients: Client[] = [];
  stopped = false;
  #nextValue = 1;
  #nextSocket = 1;

  constructor(sim: Simulator, profile: WorkloadProfile, prng: Prng) {
    this.sim = sim;
    this.profile = profile;
    for (let id = 1; id <= profile.clients; id++) this.clients.push(new Client(this, id, prng));
  }

  start(): void {
    for (const client of this.clients) client.connect();
  }

  /** Stops all clients and closes their connections. */
  stop(): void {
    this.stopped = true;
    for (const client of this.clients) client.close();
  }

  nodeGone(life: Life): void {
    for (const client of this.clients) client.nodeGone(life);
  }

  get undoesScripts(): boolean {
    return this.sim.history.machineVersion === MACHINE_VERSION;
  }

  uniqueValue(): string {
    return `v${this.#nextValue++}`.padEnd(this.profile.valueBytes, '-');
  }

  uniqueNumber(): number {
    return this.#nextValue++;
  }

  nextSocketId(): number {
    return this.#nextSocket++;
  }
}
