// Limits the memory of connections. Tells the budget (connection-budget.ts) what each one holds, decides who may make
// more replies, and closes clients: those that hold memory without progress while others wait for it, those in a
// deadlock, and those beyond client-output-buffer-limit or maxmemory-clients.
//
// While a client's replies pile up, its input waits, so that a client that reads slowly, or pauses, costs little,
// however much it asks for. But one that sends all its commands before it reads would wait forever. So a client that
// takes nothing for a moment while more of its input waits in the kernel is a *late reader*: its output allowance
// doubles, as far as the budget goes. A single late reader may also borrow the memory that the process really has free.
//
// What must hold:
// - Only late readers have more than OUTPUT_ALLOWANCE_BYTES of unsent replies.
// - No client is closed for its own wait, except in a deadlock. A client that can go on by reading waits for nobody.
// - The budget closes no client for its input while that client sends, or waits for this node.
// - The data come first: connections give back what they have borrowed as the data grow.
// - The cron looks only at connections with unsent replies or a reservation, until a limit is exceeded.
import { KiB, MiB, REPLY_BYTES_MAX, REPLY_BYTES_MIN } from '../../base/limits.ts';
import { AT_REST, UNDER_LOAD } from '../../base/memory-needs.ts';
import type { ServerHost } from '../host.ts';
import { ResidentMemory } from '../resident-memory.ts';
import { keptBytesOf, memoryOf } from './client-info.ts';
import { ConnectionBudget, type Holding } from './connection-budget.ts';
import type { SessionView } from './session-view.ts';

type Host = Pick<
  ServerHost,
  | 'blocked'
  | 'ceiling'
  | 'engine'
  | 'isOverOutputLimit'
  | 'log'
  | 'monotonicMs'
  | 'options'
  | 'pubsub'
  | 'replicas'
  | 'services'
  | 'sessions'
  | 'stats'
  | 'tracking'
> & {
  readonly gates: { heldBy(name: string): ReadonlySet<unknown>; wake(name: string): void };
  readonly replyTurns: { readonly waiting: ReadonlySet<unknown> };
};

/** Initial limit of unsent bytes above which a connection's input waits. */
export const OUTPUT_ALLOWANCE_BYTES = 16 * MiB;
/** Time without progress after which a client may be closed, if others wait for its memory. */
export const STUCK_MS = 3000;
/** Time without progress after which a client is closed that cannot be read until it reads, and still sends. */
export const DEADLOCK_MS = 60_000;
/** Time in such a deadlock after which the process gives back its unused memory, so that a loan can grow. */
const RELEASE_MS = 500;
/** Input in the kernel from which its client may be stuck in sending. A Unix socket is full after 278 short writes. */
const SENDING_BYTES_MIN = KiB;
/** Input that counts as progress. Single bytes must not keep a reservation. */
const PROGRESS_BYTES = 16 * KiB;
/** Share of the machine's memory that is the budget of a node without a memory limit. */
const MACHINE_SHARE = 1 / 4;
/** Memory of a connection's own objects, and that of TLS beside them. */
const CONNECTION_BYTES = 8 * KiB;
const TLS_BYTES = 80 * KiB;
/** Least distance between the memory that replies may take and that at which clients are closed. */
const EXCESS_BYTES_MIN = 32 * MiB;
/** Growth of unsent bytes that causes a check of all connections: pushes are not counted one by one. */
const CHECK_BYTES = 64 * MiB;

/** Resident memory that is left to load when replies begin to wait, and when clients are closed. */
const SPARE_BYTES_FOR_REPLIES = 96 * MiB;
const SPARE_BYTES_MIN = 24 * MiB;
/** Resident memory that a loan leaves: what the snapshotter adds while it follows the log, and the writes under way. */
const SPARE_BYTES_FOR_LOAN = UNDER_LOAD.snapshotterBytes - AT_REST.snapshotterBytes + 8 * MiB;
/** Growth of the data that renews the budget before the next cron. */
const DATA_GROWTH_BYTES = 16 * MiB;

/** Limit that all clients together may exceed, with what an operator can do about it. */
const BUDGET_LIMIT = 'the budget of connections; let clients read faster or ask for less, or raise memory-limit';
const CLIENTS_LIMIT = 'maxmemory-clients; let clients read faster or ask for less, or raise that directive';

/** State of a connection at its last progress. */
interface Progress {
  inputBytes: number;
  takenBytes: number;
  sendingBytes: number;
  kernelBytes: number;
  /** Time since then, counted in runs of the cron, so that a stall of this node does not count. */
  idleMs: number;
  /** True if the client had to read at the last cron. */
  hadToRead: boolean;
  /** True if the client had unread replies at the last cron, and may be unable to read before it has sent more. */
  isSending: boolean;
  /** True once the process has given its unused memory back for this wait of the client. */
  hasReleased: boolean;
}

export class ClientMemory {
  readonly #server: Host;
  readonly #machineBytes: number;
  readonly budget = new ConnectionBudget();
  /** Connections with unsent replies or a reservation. `Holding.isWatched` says whether one is among them. */
  readonly #watched = new Map<SessionView, Progress>();
  /** Sum of `Holding.keptBytes`. */
  #keptBytes = 0;
  readonly #resident: ResidentMemory;
  /** Most that `roomBytes` may be by the process's resident size. */
  #residentRoomBytes = Infinity;
  /** Memory of the data at the last `renew`. */
  #dataBytes = 0;
  #grownBytes = 0;
  /** Connections whose replies have waited for the budget since the last cron, and in the period before. */
  #shortOfRoom = new Set<Holding>();
  #wereShortOfRoom = new Set<Holding>();
  /** Number of late readers at the last cron. */
  #lateReaders = 0;

  constructor(server: Host, machineBytes: number) {
    this.#server = server;
    this.#machineBytes = machineBytes;
    this.#resident = new ResidentMemory(server.options.processMemory, () => server.monotonicMs());
  }

  entered(session: SessionView): void {
    this.#server.ceiling.room.connectionBytes += ownBytesOf(session);
    this.budget.resize(this.budget.limitBytes, this.#server.sessions.size);
  }

  /** Call it when the session's socket is gone. */
  left(session: SessionView): void {
    this.#server.ceiling.room.connectionBytes -= ownBytesOf(session);
    this.#forget(session);
  }

  #forget(session: SessionView): void {
    const { holding } = session;
    this.#watched.delete(session);
    this.#keptBytes -= holding.keptBytes;
    holding.keptBytes = 0;
    holding.hasLeft = true;
    this.budget.count(holding, 0, 0);
    this.budget.release(holding);
  }

  /** Works out the budget from the memory that is free now. */
  renew(): void {
    const { budget } = this;
    const { ceiling, services, sessions } = this.#server;
    const takenBytes = services.reduce(
      (sum, { bufferBytes }) => sum + (bufferBytes?.() ?? 0),
      ceiling.room.connectionBytes,
    );
    budget.resize(ceiling.budgetBytes(takenBytes) ?? Math.max(this.bytesMax, REPLY_BYTES_MIN), sessions.size);
    this.#dataBytes = ceiling.residentBytes;
    const resident = this.#resident;
    const { machine } = this.#server.engine;
    const holeBytes = machine.bootstrapped ? machine.keyspace.holeBytes + ceiling.room.derivedHoleBytes : 0;
    const knownBytes = this.#dataBytes + holeBytes + takenBytes + budget.usedBytes + this.#keptBytes;
    resident.look(ceiling.processBytesMax, knownBytes);
    // The formula reserves this much however full the node is.
    const leastBytes = ceiling.budgetBytes(Infinity) ?? 0;
    const possibleBytes = budget.outputBytes + resident.spareBytes;
    budget.outputBytesMax = Math.max(leastBytes, possibleBytes - SPARE_BYTES_FOR_REPLIES);
    this.#residentRoomBytes = Math.max(
      leastBytes + ceiling.replyBytesBeside(Infinity),
      possibleBytes + this.#keptBytes + resident.garbageBytes - SPARE_BYTES_MIN,
    );
    // The formula keeps memory for a load that is seldom there. The loan ends before reads would get errors.
    const lends = this.#lateReaders === 1 && possibleBytes < Infinity;
    const lentBytesMax = lends
      ? Math.min(this.roomBytes - this.#keptBytes - EXCESS_BYTES_MIN / 2, possibleBytes - SPARE_BYTES_FOR_LOAN)
      : 0;
    budget.outputBytesMax = Math.max(budget.outputBytesMax, lentBytesMax);
    budget.loanBytes = Math.max(0, lentBytesMax - budget.limitBytes);
  }

  /** Takes borrowed memory back as soon as the data have grown. Until the next `cron` they might take all of it. */
  watchData(): void {
    if (this.#server.ceiling.residentBytes - this.#dataBytes >= DATA_GROWTH_BYTES) this.#renewAndEnforce();
  }

  #renewAndEnforce(): void {
    const { budget } = this;
    this.renew();
    if (this.#replyRoomBytes < 0) this.#evictBeyondRoom();
    const { favoured } = budget;
    // The next run over that input refuses its command.
    if (favoured !== undefined && favoured.reservedBytes > budget.limitBytes) favoured.wake();
  }

  /** Notes what a connection holds now. `inputBytes`: memory of its input that has not run. */
  count(session: SessionView, inputBytes: number): void {
    const { holding } = session;
    if (holding.hasLeft) return;
    const outputBytes = session.unsentBytes + session.socket.bufferedBytes;
    this.budget.count(holding, inputBytes, outputBytes);
    const keptBytes = session.modes === 0 ? session.transaction.watchedBytes : keptBytesOf(session, this.#server);
    this.#keptBytes += keptBytes - holding.keptBytes;
    holding.keptBytes = keptBytes;
    // Replies that are not flushed yet are counted again in a moment.
    if (!holding.isWatched && (session.socket.bufferedBytes > 0 || holding.reservedBytes > 0 || session.waitsForReader))
      this.#watch(session);
  }

  #watch(session: SessionView): void {
    const { holding, traffic } = session;
    holding.isWatched = true;
    const { inputBytes } = traffic;
    this.#watched.set(session, {
      inputBytes,
      takenBytes: -1,
      sendingBytes: -1,
      kernelBytes: -1,
      idleMs: 0,
      hadToRead: false,
      isSending: false,
      hasReleased: false,
    });
  }

  /** Returns whether a connection must send some of its `bytes` of replies before it makes another. */
  isOutputFull(session: SessionView, bytes: number): boolean {
    const { budget } = this;
    if (bytes <= budget.allowanceBytes) return false;
    if (bytes > session.outputAllowance) return true;
    const { holding } = session;
    // One apply may run the reads of all connections, so each must see what the others have made.
    if (bytes > holding.outputBytes && !holding.hasLeft) budget.count(holding, holding.inputBytes, bytes);
    if (readsLate(session) ? !budget.isUsed : budget.hasRoomForReplies) return false;
    this.#shortOfRoom.add(holding);
    return true;
  }

  /** Number of connections that wait for the budget. */
  get waiting(): number {
    const { gates, replyTurns } = this.#server;
    const shortOfRoom = Math.max(this.#shortOfRoom.size, this.#wereShortOfRoom.size);
    return this.budget.waiting + shortOfRoom + replyTurns.waiting.size + gates.heldBy('budget').size;
  }

  /**
   * Closes the session and returns true if its unsent bytes exceed client-output-buffer-limit. `gathering`: bytes about
   * to be added.
   */
  closesForOutput(session: SessionView, gathering = 0): boolean {
    const { id, order, socket } = session;
    const bytes = socket.bufferedBytes + order.readyBytes + this.#server.replicas.heldBytes(session) + gathering;
    // Most connections have nothing unsent.
    if (bytes === 0 && session.overSoftLimitSinceMs === 0) return false;
    if (!this.#server.isOverOutputLimit(session, bytes)) return false;
    if (!session.closing) this.#server.stats.events.outputLimitCloses++;
    this.#server.log.warn(
      { client: socket.remoteAddr, id, bytes },
      'closing a client that exceeded client-output-buffer-limit, or the memory for all replies; let it read faster or ' +
        'ask for less, or raise that directive or memory-limit',
    );
    session.close();
    return true;
  }

  /** Returns whether a connection has piled up so many replies within one apply that it may make no more. */
  isOverrun(session: SessionView): boolean {
    const grantedBytes = session.outputAllowance - OUTPUT_ALLOWANCE_BYTES;
    if (session.unsentBytes + session.socket.bufferedBytes > this.replyBytesMax + grantedBytes) return true;
    // Reads get errors before the room is gone, so that the writes between them keep their connection.
    return this.#replyRoomBytes < EXCESS_BYTES_MIN / 4;
  }

  /**
   * Closes the session and returns true if the reply of its write has taken the last room. Apply cannot wait, and a
   * whole entry is applied before any reply leaves.
   */
  closesForReplies(session: SessionView): boolean {
    this.count(session, session.holding.inputBytes);
    if (this.#replyRoomBytes >= 0 || session.noEvict || session.closing) return false;
    this.#closeAsLargest(session, session.holding.outputBytes, this.roomBytes, BUDGET_LIMIT);
    this.#forget(session);
    return true;
  }

  /** Counts new unsent bytes. One transaction or script can cause very many messages. */
  grew(bytes: number): void {
    this.#grownBytes += bytes;
    if (this.#grownBytes < Math.min(CHECK_BYTES, this.budget.limitBytes)) return;
    this.#grownBytes = 0;
    this.#evictBeyondRoom();
  }

  cron(): void {
    const { budget } = this;
    this.#renewAndEnforce();
    const tickMs = 1000 / this.#server.options.config.values.hz;
    let lateReaders = 0;
    for (const [session, progress] of this.#watched) {
      this.#review(session, progress, tickMs);
      if (readsLate(session)) lateReaders++;
    }
    this.#lateReaders = lateReaders;
    if (this.#wantedBytes > 0 && budget.usedBytes + this.#keptBytes > this.#wantedBytes)
      this.#evict(this.#wantedBytes, (session) => memoryOf(session, this.#server), CLIENTS_LIMIT);
    if (this.waiting > 0) this.#closeStuck();
    [this.#wereShortOfRoom, this.#shortOfRoom] = [this.#shortOfRoom, this.#wereShortOfRoom];
    this.#shortOfRoom.clear();
    if (!budget.isCrowded) this.#server.gates.wake('budget');
  }

  #review(session: SessionView, progress: Progress, tickMs: number): void {
    const { holding, socket, traffic } = session;
    session.input.balance();
    const { bufferedBytes, sendingBytes } = socket;
    if (bufferedBytes === 0) session.outputAllowance = OUTPUT_ALLOWANCE_BYTES;
    if (bufferedBytes === 0 && holding.reservedBytes === 0 && !session.waitsForReader) {
      holding.isWatched = false;
      this.#watched.delete(session);
      return;
    }
    // A write counts as buffered until its end. `sendingBytes` shows progress within it, and the kernel shows it sooner.
    const takenBytes = traffic.outputBytes - bufferedBytes;
    const kernel = bufferedBytes > 0 ? socket.kernelQueues?.() : undefined;
    const kernelBytes = kernel?.outputBytes ?? 0;
    const hasRead =
      takenBytes !== progress.takenBytes ||
      sendingBytes !== progress.sendingBytes ||
      kernelBytes !== progress.kernelBytes;
    progress.kernelBytes = kernelBytes;
    progress.isSending = bufferedBytes > 0 && (kernel?.inputBytes ?? Infinity) >= SENDING_BYTES_MIN;
    const hasSent = traffic.inputBytes - progress.inputBytes >= PROGRESS_BYTES;
    progress.takenBytes = takenBytes;
    progress.sendingBytes = sendingBytes;
    if (hasSent) progress.inputBytes = traffic.inputBytes;
    const isExcused = bufferedBytes === 0 && this.#waitsForNode(session);
    progress.idleMs = hasRead || hasSent || isExcused ? 0 : progress.idleMs + tickMs;
    const isDeadlocked = progress.isSending && (session.waitsForReader || this.#awaitsTurn(session));
    if (isDeadlocked && progress.idleMs >= DEADLOCK_MS && !session.noEvict) return this.#close(session, 'deadlock');
    if (progress.idleMs === 0) progress.hasReleased = false;
    else if (isDeadlocked && readsLate(session)) this.#releaseForLoan(progress);
    const { hadToRead } = progress;
    progress.hadToRead = session.waitsForReader && !session.closing && !this.closesForOutput(session);
    if (!progress.hadToRead || !hadToRead || hasRead || !progress.isSending) return;
    progress.hadToRead = false;
    session.allowOutput(Math.min(2 * session.outputAllowance, Math.max(this.roomBytes, 2 * OUTPUT_ALLOWANCE_BYTES)));
  }

  /** Gives back, once for each wait of a late reader, what malloc and the heaps keep unused: some tens of MiB. */
  #releaseForLoan(progress: Progress): void {
    if (progress.hasReleased || progress.idleMs < RELEASE_MS || this.#lateReaders !== 1) return;
    progress.hasReleased = true;
    if (this.#resident.spareBytes < SPARE_BYTES_FOR_REPLIES) this.#server.options.processMemory?.release();
  }

  /** A blocked client waits by its own choice, perhaps forever. */
  #waitsForNode(session: SessionView): boolean {
    if (this.#server.blocked.has(session.id)) return false;
    return session.input.waitsForNode || !session.order.idle;
  }

  /** Returns whether the session waits in a queue for memory, for a long command or a long reply. */
  #awaitsTurn(session: SessionView): boolean {
    return session.holding.wantedBytes > 0 || this.#server.replyTurns.waiting.has(session);
  }

  /** Returns a test of whether another connection than a given one cannot go on until replies have left. */
  #othersWait(): (session: SessionView) => boolean {
    const senders = new Set<SessionView>();
    for (const [session, { isSending }] of this.#watched) {
      const isShort = this.#shortOfRoom.has(session.holding) || this.#wereShortOfRoom.has(session.holding);
      if (isSending && isShort && readsLate(session) && !this.#awaitsTurn(session)) senders.add(session);
    }
    const waiting = this.budget.waiting + this.#server.replyTurns.waiting.size + senders.size;
    return (session) => waiting > Number(senders.has(session) || this.#awaitsTurn(session));
  }

  /** Closes clients without progress, if it is their memory that others wait for. */
  #closeStuck(): void {
    const { budget } = this;
    let stuck: SessionView[] = [];
    for (const [session, { idleMs }] of this.#watched) if (idleMs >= STUCK_MS && !session.noEvict) stuck.push(session);
    if (stuck.length === 0) return;
    stuck = stuck.filter(this.#othersWait());
    const { favoured } = budget;
    if (budget.queued > 0) {
      const shared = stuck.filter(({ holding }) => holding !== favoured);
      // Large reservations, and the input behind blocking commands, may keep half of the shared part.
      const reservedOf = ({ holding }: SessionView): number => holding.reservedBytes;
      this.#closeLargest(shared, reservedOf, sumOf(shared, reservedOf) - budget.sharedBytesMax / 2);
      for (const session of stuck) if (session.holding === favoured) this.#close(session, 'others wait');
    }
    if (budget.hasRoomForReplies) return;
    const unreadOf = ({ holding }: SessionView): number =>
      holding.outputBytes > budget.allowanceBytes ? holding.outputBytes : 0;
    const unreadBytes = sumOf(stuck, unreadOf);
    // The others may be able to finish with a part of that memory.
    if (unreadBytes >= budget.outputBytes / 2) this.#closeLargest(stuck, unreadOf, unreadBytes / 2);
  }

  #closeLargest(sessions: SessionView[], bytesOf: (session: SessionView) => number, wantedBytes: number): void {
    for (const session of sessions.sort((a, b) => bytesOf(b) - bytesOf(a))) {
      if (wantedBytes <= 0) return;
      wantedBytes -= bytesOf(session);
      this.#close(session, 'others wait');
    }
  }

  #close(session: SessionView, reason: 'deadlock' | 'others wait'): void {
    const { clientId: id, holding, socket } = session;
    const { inputBytes, outputBytes, reservedBytes } = holding;
    this.#server.stats.evictedClients++;
    this.#server.log.warn(
      { client: socket.remoteAddr, id, inputBytes, reservedBytes, outputBytes, budgetBytes: this.budget.limitBytes },
      reason === 'deadlock'
        ? 'closing a client whose pipeline does not fit: it still sends, and reads no reply; send shorter pipelines, ' +
            'read while sending, or raise memory-limit'
        : 'closing a client that holds memory without progress while others wait for it; let it read its replies and ' +
            'finish its commands without pauses, or raise memory-limit',
    );
    // A session that has ended in order keeps its socket until the client has read the last reply.
    if (session.closing) socket.destroy();
    else session.close();
    this.#forget(session);
  }

  /** Value of maxmemory-clients in bytes; 0: not set. */
  get #wantedBytes(): number {
    const { maxmemory, 'maxmemory-clients': wanted } = this.#server.options.config.values;
    return wanted.percent > 0 && maxmemory > 0 ? Math.floor((maxmemory * wanted.percent) / 100) : wanted.bytes;
  }

  get bytesMax(): number {
    return this.#wantedBytes || Math.floor(this.#machineBytes * MACHINE_SHARE);
  }

  /**
   * Most memory that replies, pushes and subscriptions may take. Above it clients are closed at once, since pushes and
   * the replies of writes under way cannot wait.
   */
  get roomBytes(): number {
    const { limitBytes } = this.budget;
    const bytes = Math.max(limitBytes, this.replyBytesMax) + Math.max(EXCESS_BYTES_MIN, limitBytes / 8);
    return Math.min(bytes, this.#residentRoomBytes);
  }

  get #replyRoomBytes(): number {
    return this.roomBytes - this.budget.outputBytes - this.#keptBytes;
  }

  /** Length above which the next reply is refused while it is written. Unsent replies may have taken its memory. */
  get nextReplyBytesMax(): number {
    // The room changes with each look at the resident size, and shorter replies are never refused. Without a margin
    // for both, a reply that just fits would have its client closed a moment later.
    const marginBytes = Math.min(EXCESS_BYTES_MIN, Math.max(EXCESS_BYTES_MIN / 4, this.budget.outputBytes));
    const freeBytes = this.#replyRoomBytes - marginBytes;
    return Math.min(
      this.replyBytesMax,
      Math.max(this.#server.ceiling.replyBytesBeside(Infinity), Math.floor(freeBytes)),
    );
  }

  /** Length of the longest reply. */
  get replyBytesMax(): number {
    return Math.min(Math.max(this.bytesMax, REPLY_BYTES_MIN), REPLY_BYTES_MAX, this.#server.ceiling.ownReplyBytes);
  }

  #evictBeyondRoom(): void {
    const bytesOf = (session: SessionView): number =>
      session.unsentBytes + session.socket.bufferedBytes + keptBytesOf(session, this.#server);
    this.#evict(this.roomBytes, bytesOf, BUDGET_LIMIT);
  }

  /** Closes the clients that use most memory, as Redis does, until the limit holds. */
  #evict(bytesMax: number, bytesOf: (session: SessionView) => number, limit: string): void {
    if (bytesMax === Infinity) return;
    const open = [...this.#server.sessions.values()].filter((session) => !session.closing);
    let total = sumOf(open, bytesOf);
    if (total <= bytesMax) return;
    for (const session of open.filter(({ noEvict }) => !noEvict).sort((a, b) => bytesOf(b) - bytesOf(a))) {
      if (total <= bytesMax) return;
      const bytes = bytesOf(session);
      total -= bytes;
      this.#closeAsLargest(session, bytes, bytesMax, limit);
    }
  }

  #closeAsLargest(session: SessionView, bytes: number, bytesMax: number, limit: string): void {
    this.#server.stats.evictedClients++;
    this.#server.log.warn(
      { client: session.socket.remoteAddr, id: session.clientId, bytes, bytesMax },
      `closing the client that uses most memory: all clients together exceeded ${limit}`,
    );
    session.close();
  }
}

const readsLate = (session: SessionView): boolean => session.outputAllowance > OUTPUT_ALLOWANCE_BYTES;

const ownBytesOf = ({ socket }: SessionView): number => CONNECTION_BYTES + (socket.isTls ? TLS_BYTES : 0);

const sumOf = (sessions: readonly SessionView[], bytesOf: (session: SessionView) => number): number =>
  sessions.reduce((sum, session) => sum + bytesOf(session), 0);
