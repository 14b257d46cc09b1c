// Engine side of a node: batches clients' writes into entries, applies committed entries to the machine, and decides
// when reads may be served. Owns the open batch, the proposals and forwards under way, and the machine.
//
// What must hold:
// - A record's reply is written only when its entry, committed, is applied here.
// - A proposal or a forward ends in exactly one of: applied; known not to be in the log (its place, or the first entry
//   of a later term, is taken by another); UNCERTAIN after `uncertainAfterMs` without a leader, and after `patienceMs`
//   with one.
// - Only a forward that is known not to be in the log is sent again, before what its connections have sent since.
// - Log time never goes back (LogClock; consensus seals no entry with an earlier one).
import { assert } from '../base/assert.ts';
import { ENTRY_HEADER_BYTES, EntryKind, makeEntry, writeEntryHeader } from '../base/entry.ts';
import type { CommittedEntry, LogFailure, RaftRole } from '../base/interfaces/link.ts';
import { APPLY_WINDOW_BYTES, BATCH_RECORDS_MAX, BATCH_TARGET_BYTES, MiB } from '../base/limits.ts';
import { LogClock } from '../base/log-clock.ts';
import { Errors } from '../commands/errors.ts';
import { ApplyLoop, type ApplyHost, type OtherMessage } from './apply-loop.ts';
import { areWhole, entryOfNobody, waitersOfEntry } from './batches.ts';
import { ClientBacklog } from './client-backlog.ts';
import { ConsensusRequests } from './consensus-requests.ts';
import { patienceMs, type EngineOptions, type EnginePolicy } from './engine-options.ts';
import { ForwardDeduplicator } from './forward-deduplicator.ts';
import { Forwarder } from './forwarder.ts';
import { GatherTime } from './gather-time.ts';
import { GracefulStop } from './graceful-stop.ts';
import { FULL_RECORDS, GroupCommitDelay } from './group-commit-delay.ts';
import { InternalRecords } from './internal-records.ts';
import type { LiveSnapshotWriter } from './live-snapshot.ts';
import { LogQuota, shortageError } from './log-quota.ts';
import { LogVersion } from './log-version.ts';
import type { Machine } from './machine/machine.ts';
import type { Origin, RecordBuilder, RecordKind } from './machine/record-codec.ts';
import { OpenBatch } from './open-batch.ts';
import { withoutGrowth } from './out-of-memory-filter.ts';
import { OutboundForwards } from './outbound-forwards.ts';
import { Outbox } from './outbox.ts';
import { PoisonCommands, refuseAgain } from './poison-commands.ts';
import { ProposalResolver, NOT_APPLIED } from './proposal-resolver.ts';
import { Proposals, type Proposal } from './proposals.ts';
import { Readiness } from './readiness.ts';
import { Reads } from './reads.ts';
import { RecordReplies } from './record-replies.ts';
import { ReplayShortcut } from './replay-shortcut.ts';
import { SnapshotInstall } from './snapshot-install.ts';
import { WriteTimings } from './write-timings.ts';

/**
 * Own proposals under way at once, not counting full batches. With one, the next batch gathers what arrives during an
 * fsync: 1.5 times the SETs of four, on one node (pipeline 1 and 16) and on three.
 */
const PROPOSALS_IN_FLIGHT_MAX = 1;
const BACKLOG_BYTES_MAX = 64 * MiB;
/** Unsettled bytes forwarded to the leader above which writers wait; far below the limit of a peer's queue. */
const FORWARDED_BYTES_MAX = 8 * MiB;
/**
 * Applied bytes after which consensus is notified; it hands over entries while fewer than four times as many are
 * unconfirmed.
 */
const APPLIED_BYTES_REPORTED = APPLY_WINDOW_BYTES / 4;
const CRON_MS = 50;

export class Engine implements ApplyHost {
  readonly machine: Machine;
  readonly reads: Reads;
  readonly logClock: LogClock;
  readonly logVersion: LogVersion;
  readonly #options: EngineOptions;
  readonly #batch: OpenBatch;
  #flushScheduled = false;
  readonly #proposals = new Proposals();
  readonly outbox: Outbox;
  readonly #forwards = new OutboundForwards();
  readonly #forwarder: Forwarder;
  readonly #forwarded = new ForwardDeduplicator();
  readonly logQuota: LogQuota;
  #nextProposal: number;
  readonly timings = new WriteTimings();
  readonly #repliesSent = (): void => this.timings.sent(this.#options.clock.monotonicMs());
  readonly #groupCommit: GroupCommitDelay;
  readonly #gatherTime = new GatherTime();
  readonly requests: ConsensusRequests;
  readonly backlog = new ClientBacklog(() =>
    this.leader === 0 ? 0 : this.#proposals.records + this.#forwards.records + this.#batch.count,
  );
  /** Returns the bytes of records that this node has taken and not applied. */
  readonly unappliedBytes = (): number =>
    this.#proposals.bytes + this.#forwards.bytes + this.#batch.records.recordBytes;
  /** Memory of the indexes that this node derives from the data. */
  indexBytes = 0;
  /** Part of that which deleted keys have left. No eviction could free it, so it counts only towards the ceiling. */
  vacantBytes = 0;
  readonly snapshotInstall: SnapshotInstall;
  readonly shortcut: ReplayShortcut;
  readonly #snapshotWriter: LiveSnapshotWriter | undefined;
  readonly #applyLoop: ApplyLoop;
  readonly gracefulStop: GracefulStop;
  readonly #resolver: ProposalResolver;
  readonly #readiness: Readiness;
  role: RaftRole = 'follower';
  leader = 0;
  term = 0;
  /** Number of snapshots that have replaced the machine's state. */
  takeovers = 0;
  /** True while this member has dropped out, because its data may differ from the others'. See `setOut`. */
  isOut = false;
  /** Reason why the log can't be written. While set, no write is taken. */
  logFailure: LogFailure | undefined;
  readonly #refused = new PoisonCommands();
  /** Callbacks of the node's own records, which have session 0. */
  readonly #internal = new InternalRecords();
  readonly sink: RecordReplies;
  /** Commit index at the moment when this member last got the other members' data. */
  #healedAt = 0;
  #stopped = false;

  constructor(options: EngineOptions) {
    this.#options = options;
    this.#nextProposal = options.origin.boot * 2 ** 20 + 1;
    this.#batch = new OpenBatch(options.clock, options.origin);
    this.#forwarder = new Forwarder(options, this, this.#batch, this.#forwards);
    this.machine = options.machine;
    this.machine.marker = options.marker;
    this.logClock = new LogClock(options.clock);
    this.logVersion = new LogVersion(
      options,
      this.logClock,
      (entry) => this.#send(entry, options.clock.monotonicMs()),
      () => options.host.stateChanged(),
    );
    this.logQuota = new LogQuota(options.clock, {
      leads: () => this.role === 'leader',
      openBytes: () => this.#batch.records.recordBytes,
      table: () => this.machine.table,
    });
    this.#groupCommit = new GroupCommitDelay(options.clock, () => this.flush());
    this.requests = new ConsensusRequests(options.link, options.host);
    this.#snapshotWriter = options.makeSnapshotWriter?.(this);
    this.shortcut = new ReplayShortcut(options, (restored) => this.#takeOver(restored));
    this.snapshotInstall = new SnapshotInstall(options, this.#snapshotWriter, this.shortcut, () => this.#dropped());
    this.outbox = new Outbox(options.link, options.clock);
    const machine = options.machine;
    this.#resolver = new ProposalResolver(
      machine,
      options.clock,
      this.#proposals,
      this.#forwards,
      this.timings,
      (waiters, error) => this.sink.fail(waiters, error),
      (lost) => this.#forwarder.repeat(lost),
    );
    this.sink = new RecordReplies(options, this.backlog, this.#forwards, this.#internal);
    this.gracefulStop = new GracefulStop(
      options,
      this.outbox,
      this,
      () =>
        this.#batch.count === 0 && this.#proposals.bytes === 0 && this.#forwards.isEmpty && !this.policy.hasOpenWork(),
    );
    this.#applyLoop = new ApplyLoop(machine, options.clock, this, options.pace);
    this.reads = new Reads(options, this.logClock, {
      exist: () => this.isLeader && this.#batch.count > 0,
      flush: () => this.flush(),
    });
    this.#readiness = new Readiness(options);
  }

  start(): void {
    this.#options.link.onMessage((message) => this.#applyLoop.receive(message));
    this.#options.host.compared();
    this.snapshotInstall.start(this.#options);
    this.#scheduleCron();
  }

  /** Stops the timers, and fails the writes under way, which disconnects their clients. The caller closes the link. */
  stop(): void {
    this.#stopped = true;
    this.gracefulStop.refusesWrites = true;
    this.giveUpWrites(Errors.stopping);
  }

  /** Answers the writes under way with UNCERTAIN, and those that have not left this node with `error`. */
  giveUpWrites(error: string): void {
    // The batch goes first, since the end of a forward would send it.
    if (this.#batch.count > 0) this.#refuseBatch(error);
    this.giveUpSentWrites();
  }

  giveUpSentWrites(): void {
    this.#failLate(Infinity);
  }

  get policy(): EnginePolicy {
    return this.#options.host.policy;
  }

  /** Memory that counts with the keyspace's: before the log, and never in apply. */
  get derivedBytes(): number {
    return this.indexBytes + this.machine.keptPops.bytes;
  }

  /** True while messages from consensus wait behind entries, or behind the tier. */
  get hasBacklog(): boolean {
    return this.#applyLoop.isPaused;
  }

  /** Times that apply has taken since the start. */
  get applyTimes(): Readonly<Pick<ApplyLoop, 'longMs' | 'entriesMs'>> {
    return this.#applyLoop;
  }

  /** True while this node's data are given to nobody. */
  get loading(): boolean {
    return this.lacksState || this.logVersion.isBelowFloor;
  }

  /**
   * True while this node has no data, has dropped out, or still applies entries that were committed before its start,
   * or before it got the other members' data. Old data alone keep it neither from leading nor from judging logins.
   */
  get lacksState(): boolean {
    const replayTo = Math.max(this.#options.replayTo ?? 0, this.#healedAt);
    return !this.machine.bootstrapped || this.isOut || this.machine.appliedIndex < replayTo;
  }

  /** Reason why data below the floor stay there. None while this node lags, since its log may have the raise. */
  get whyUnraised(): string | undefined {
    return this.#readiness.isReady ? this.logVersion.whyUnraised(this.leader) : undefined;
  }

  setStarting(isStarting: boolean): void {
    this.#applyLoop.isStarting = isStarting;
  }

  /** Drops out, or comes back. A member that is out counts as loading, and leads only if no other one can. */
  setOut(isOut: boolean): void {
    this.isOut = isOut;
    if (isOut) this.#snapshotWriter?.abandon('it has dropped out');
    this.#readiness.tick(this.lacksState, this.#options.clock.monotonicMs());
    this.#options.link.send({ type: 'out', isOut });
    this.#options.clock.endOfTurn(() => this.#options.host.stateChanged());
  }

  /** True while this node loads data, is far from having applied what is committed, or gets no more entries. */
  get isBehind(): boolean {
    if (this.logFailure !== undefined) return true;
    return this.loading || this.snapshotInstall.isBusy || (!this.#readiness.isReady && !this.isLeader);
  }

  /** Newest commit index that consensus has published. */
  get commitIndex(): number {
    this.#options.cell.load();
    return this.#options.cell.commit;
  }

  /** Node and boot in the records of this node's clients. */
  get origin(): Origin {
    return this.#options.origin;
  }

  get isLeader(): boolean {
    return this.role === 'leader';
  }

  get isElected(): boolean {
    const { cell } = this.#options;
    cell.load();
    return cell.selfIsLeader;
  }

  /** Error for a command that has waited in vain. A node that knows another leader must not say that there is none. */
  get lateError(): string {
    const hasOtherLeader = !this.loading && !this.isElected && this.#options.cell.leaderId !== 0;
    return hasOtherLeader ? Errors.behind : Errors.clusterDown;
  }

  /** True while forwards of an earlier term may have to be sent again: nothing may overtake them. */
  get isSettling(): boolean {
    return this.#forwards.areOpenBefore(this.term);
  }

  /** A leader that hands over keeps its batch for the successor: consensus would refuse it when the term ends. */
  get #holdsBatch(): boolean {
    return this.isSettling || this.requests.isTransferring || this.logVersion.isBelowFloor;
  }

  /** True when too much is on its way to the log: only small writes of idle clients should be taken. */
  get congested(): boolean {
    return (
      this.#proposals.bytes + this.#batch.records.recordBytes > BACKLOG_BYTES_MAX ||
      this.#forwards.heldBytes > FORWARDED_BYTES_MAX
    );
  }

  /**
   * Applies what is committed before a connection's input is read, so that it does not wait for the whole turn's input.
   */
  pollCommitted(): void {
    const { cell, link } = this.#options;
    if (this.#applyLoop.isPaused) return this.#applyLoop.keepUp(link);
    if (this.#proposals.size === 0) return;
    cell.load();
    if (cell.commit > this.machine.appliedIndex) link.poll();
  }

  /** Tells consensus that this thread reads input, runs a command or sends replies: it is busy, and not sick. */
  serves(): void {
    this.#options.marker?.serves();
  }

  /** With false, committed entries may wait for up to CRON_MS. With true, those that have waited are applied. */
  wakesForEntries(wakes: boolean): void {
    this.#options.link.wakesForEntries(wakes);
    if (wakes) this.#applyLoop.catchUp();
  }

  // --- writes

  /** Recycles the memory of a large buffer. Nothing may refer to it except these bytes. */
  readonly discard = ({ buffer }: Uint8Array): void =>
    void (buffer.byteLength >= MiB && this.#options.discard?.(new Uint8Array(buffer)));

  /**
   * Opens a record in the batch. The caller puts the payload into the builder and calls `endRecord`. `user` is the
   * user's number. With `runsScripts` the record notes a lack of memory or of members.
   */
  beginRecord(
    kind: RecordKind,
    protocol: 2 | 3,
    db: number,
    session: number,
    sequence: number,
    user = 0,
    runsScripts = false,
  ): RecordBuilder {
    // Called first: to make room, the leader evicts keys, which adds a record of its own to this batch.
    const isShortOfMemory = runsScripts && this.policy.isOutOfMemory();
    const batch = this.#batch.open();
    batch.begin(kind, protocol, db, this.#options.origin, session, sequence, user);
    if (isShortOfMemory) batch.markShortOfMemory(this.policy.areSegmentsFull());
    if (runsScripts && this.policy.isShortOfReplicas()) batch.markShortOfReplicas();
    return batch;
  }

  endRecord(): void {
    const { records } = this.#batch;
    if (!this.#refused.isEmpty && this.#refused.has(records)) return refuseAgain(records, this.#options.host);
    records.end();
    this.backlog.taken++;
    if (this.#batch.isFull) this.flush();
    else this.#scheduleFlush();
  }

  #logFailed(failure: LogFailure): void {
    this.logFailure = failure;
    // Cut off from the others, this node will not learn what becomes of the writes under way.
    this.#proposals.limitDeadlines(this.#options.clock.monotonicMs());
    this.#forwards.limitDeadlines(this.#options.clock.monotonicMs(), this.term, 0);
    this.flush();
    this.#options.host.stateChanged();
  }

  /**
   * Logs a record of the node's own (expiry, eviction, settings); calls `done` once it is applied, or with an error.
   */
  submitInternal(
    kind: RecordKind,
    db: number,
    fill: (builder: RecordBuilder) => void,
    done: (error: string | undefined) => void,
  ): void {
    fill(this.beginRecord(kind, 2, db, 0, this.#internal.add(done)));
    this.endRecord();
  }

  /** Proposes a record as leader, ahead of the open batch. Nobody learns whether it is applied. */
  proposeAlone(kind: RecordKind, fill: (builder: RecordBuilder) => void): void {
    assert(!this.logVersion.isBelowFloor, 'the first entry that a leader adds to an old log raises it');
    const entry = entryOfNobody(kind, fill, this.machine.version, this.logClock.nowMs());
    this.#send(entry, this.#options.clock.monotonicMs());
  }

  #scheduleFlush(): void {
    if (this.#flushScheduled) return;
    this.#flushScheduled = true;
    this.#options.clock.endOfTurn(() => {
      this.#flushScheduled = false;
      this.flush();
    });
  }

  /**
   * Sends the open batch to this node's log as leader, else to the leader. The batch waits if neither is possible now.
   */
  flush(): void {
    const batch = this.#batch;
    if (batch.count === 0 || this.#stopped) return;
    if (this.logFailure !== undefined && this.leader === 0) {
      this.#refuseBatch(Errors.clusterDown);
    } else if (this.#holdsBatch) {
      return;
    } else if (this.role === 'leader') {
      if (!batch.isFull && (this.#isBusy || this.#groupCommit.holds(batch.count))) return;
      this.flushNow();
    } else if (this.leader !== 0 && !this.#forwarder.gathers()) {
      this.#addRider();
      this.#forwarder.send();
    }
  }

  /**
   * True while a batch that is not full must wait for proposals under way, or for entries applied over several turns.
   */
  get #isBusy(): boolean {
    return this.#proposals.size >= PROPOSALS_IN_FLIGHT_MAX || this.#applyLoop.isPaused;
  }

  #addRider(): void {
    const rider = this.#batch.isFull ? undefined : this.policy.takeRider();
    if (rider === undefined) return;
    const sequence = this.#internal.add((error) => {
      // The next batch must not wait for a client to follow up on this record.
      if (error === undefined && this.isLeader) this.#resolver.ownRecords--;
      rider.done(error);
    });
    rider.fill(this.beginRecord(rider.kind, 2, 0, 0, sequence));
    this.#batch.records.end();
    this.backlog.taken++;
  }

  #propose(takesRider: boolean): void {
    if (takesRider) this.#addRider();
    this.#gatherTime.proposed();
    const { records: batch, openedMs } = this.#batch;
    const nowMs = this.logClock.nowMs();
    if (batch.count <= BATCH_RECORDS_MAX && batch.bytesBeforeLast <= BATCH_TARGET_BYTES) {
      const { count } = batch;
      const entry = batch.take();
      assert(
        areWhole(entry, ENTRY_HEADER_BYTES, count),
        'a proposed entry must have as many records as its header says',
      );
      writeEntryHeader(entry, EntryKind.commands, this.machine.version, count, nowMs);
      this.#send(entry, openedMs);
      return;
    }
    for (const { records, count } of this.#batch.takeChunks())
      this.#send(makeEntry(EntryKind.commands, this.machine.version, count, nowMs, records), openedMs);
  }

  /** Proposes an entry; clients have waited for it since `openedMs`. */
  #send(entry: Uint8Array, openedMs: number): number {
    const id = this.#nextProposal++;
    this.#proposals.add(id, entry, openedMs, this.#options.clock.monotonicMs(), openedMs + patienceMs(this.#options));
    this.logQuota.proposed(entry.length);
    this.reads.onProposal(id);
    this.outbox.send({ type: 'propose', id, term: this.term, entry });
    return id;
  }

  #refuseIfShort(): void {
    const { bytes, length, count } = this.#batch.records;
    const shortage = this.logQuota.shortageOf(bytes.subarray(ENTRY_HEADER_BYTES, length), count);
    if (shortage !== undefined) this.#refuseBatch(shortageError(shortage));
  }

  #refuseBatch(error: string): void {
    this.sink.fail(this.#batch.takeWaiters(), error);
    this.#options.host.flush();
  }

  #failProposal(proposal: Proposal, error: string): void {
    this.sink.fail(waitersOfEntry(proposal.entry, this.#options.origin), error);
  }

  // --- from consensus

  onMessage(message: OtherMessage): void {
    switch (message.type) {
      case 'appended': {
        // Our own log has lost this entry of an earlier term, and as leader we have everything that is committed.
        const before = this.#proposals.appended(message.id, message.term, message.index);
        if (before !== undefined) this.#failProposal(before, NOT_APPLIED);
        return;
      }
      case 'refused':
        this.logVersion.refused(message.id);
        this.#failProposal(this.#proposals.refused(message.id), Errors.clusterDown);
        this.#options.host.flush();
        this.flush();
        return;
      case 'forward-failed':
        this.#forwarder.failed(message.id, message.code);
        this.#options.host.flush();
        return this.flush();
      case 'forwarded':
        this.#takeForwarded(message.from, message.id, message.term, message.count, message.records);
        return;
      case 'read-state':
        this.reads.onReadState(message.id, message.index, message.timeMs);
        this.#options.host.flush();
        return;
      case 'read-failed':
        this.reads.onReadFailed(message.id);
        return;
      case 'state':
        this.#stateChanged(message.role, message.leader, message.term);
        return;
      case 'log-failed':
        this.#logFailed(message);
        return;
      case 'log-mended':
        this.logFailure = undefined;
        this.#options.host.stateChanged();
        return;
      case 'refused-records':
        return this.#refused.set(message.records, this.#options);
      case 'log-room':
        this.logQuota.setFull(message.isFull);
        return;
      case 'disk-room': {
        // Consensus may have measured before it got the last proposals.
        const { bytes } = this.#proposals;
        return this.logQuota.setRoom(message.bytes - bytes, (message.deletionBytes ?? 0) - bytes, message.wish);
      }
      case 'versions':
        this.#options.host.peersMet(message.others);
        this.logVersion.met(message.others);
        return;
      case 'surplus':
        this.#options.host.surplusChanged(message.isSurplus);
        return;
      case 'from-engine':
        this.#options.host.fromEngine(message.from, message.payload);
        return;
      case 'clocks':
        this.logClock.follow(message.majority);
        return;
      case 'restore':
      case 'chunk-asked':
      case 'may-drop':
      case 'reread':
      case 'unloaded':
        this.snapshotInstall.asked(message);
        return;
      case 'installed':
        return this.#takeOver(this.snapshotInstall.installed(message.accepted));
      case 'transferred':
        this.requests.onMessage(message);
        return this.flush();
      case 'hold-for-transfer':
      case 'status':
      case 'members-changed':
      case 'members':
        this.requests.onMessage(message);
        return;
      case 'stopped':
        this.#stopped = true;
        this.#options.host.stopped(message.reason);
        return;
    }
  }

  #stateChanged(role: RaftRole, leader: number, term: number): void {
    const led = this.role === 'leader';
    // Peers sent their records to this node as leader of a term that is over, and count them as lost once they see an
    // entry of a later term.
    if (led && (role !== 'leader' || term !== this.term)) this.#batch.keepOwn();
    this.#groupCommit.stop();
    this.#forwarder.hurry();
    this.logQuota.leaderChanged();
    this.requests.isTransferring = false;
    this.role = role;
    this.leader = leader;
    this.term = term;
    const uncertainAt = this.#options.clock.monotonicMs() + this.#options.uncertainAfterMs();
    if (led && role !== 'leader') this.#proposals.limitDeadlines(uncertainAt);
    this.#forwards.limitDeadlines(uncertainAt, term, leader);
    this.logVersion.roleChanged(role, term);
    // Writes that have waited for a leader were taken without a look at its room.
    if (!led && role === 'leader') this.#refuseIfShort();
    this.#options.host.stateChanged();
    this.flush();
  }

  /** Takes a batch of a peer's clients, as a whole, if this node leads the term for which it was sent. */
  #takeForwarded(from: number, id: number, term: number, count: number, records: Uint8Array): void {
    const verdict = this.#forwarded.judge(from, id, count, records);
    if (verdict === 'old') return;
    const takes = this.role === 'leader' && this.term === term && this.machine.bootstrapped && verdict === 'new';
    const code = takes ? this.logQuota.shortageOf(records, count) : 'not-leader';
    if (code !== undefined) {
      this.#options.link.send({ type: 'forward-refused', to: from, id, term, code });
      return;
    }
    // Called first: to make room, the leader evicts keys, which adds records of its own to this batch.
    const isOutOfMemory = this.policy.isOutOfMemory();
    if (this.#batch.count + count > BATCH_RECORDS_MAX) this.flushNow();
    this.#gatherTime.forwarded(from, count);
    this.backlog.taken += count;
    const taken = isOutOfMemory
      ? withoutGrowth(records, count, this.machine, this.policy.outOfMemoryError(), this.policy.areSegmentsFull())
      : records;
    this.#batch.open().append(taken, count);
    if (this.#batch.records.recordBytes >= BATCH_TARGET_BYTES) this.flush();
    else this.#scheduleFlush();
  }

  /** Proposes the open batch as leader, whatever is in flight. Returns true if the batch is empty afterwards. */
  flushNow(takesRider = true): boolean {
    if (this.#batch.count > 0 && this.role === 'leader' && this.machine.bootstrapped && !this.#holdsBatch)
      this.#propose(takesRider);
    return this.#batch.count === 0;
  }

  // --- apply

  beginEntries(entries: readonly CommittedEntry[]): void {
    this.#resolver.ownRecords = this.sink.answered = 0;
    // A batch that fills an entry by itself goes to disk while these entries are applied.
    const inFlight = this.#proposals.size - entries.filter(({ proposal }) => proposal !== 0).length;
    if (this.role === 'leader' && inFlight < PROPOSALS_IN_FLIGHT_MAX && this.#batch.count >= FULL_RECORDS)
      this.flushNow();
  }

  beginEntry(committed: CommittedEntry): Uint8Array {
    this.logClock.observe(committed.timeMs);
    this.reads.beforeEntry(committed);
    const bytes = this.#resolver.begin(committed);
    // Entries from consensus may share a buffer; those of this node have their own.
    this.machine.ownsEntry =
      this.#options.discard !== undefined && (bytes !== committed.bytes || bytes.buffer.byteLength === bytes.length);
    return bytes;
  }

  endEntry(committed: CommittedEntry): void {
    const own = this.#resolver.end(committed, this.#options.origin);
    if (own !== undefined && !this.#batch.records.giveBack(own)) this.discard(own);
    if (committed.index === this.machine.lastCheckpointIndex) {
      // A member that drops out sends its last replies.
      this.#noteShown();
      this.#options.host.compared();
    }
    this.#snapshotWriter?.endEntry();
    this.reads.onApplied();
  }

  endEntries(): void {
    const { ownRecords } = this.#resolver;
    this.#noteShown();
    this.#options.host.applied();
    this.#options.host.flush();
    // Runs after the server's own end of turn, in which the replies leave.
    if (ownRecords > 0) this.#options.clock.endOfTurn(this.#repliesSent);
    const bytes = this.#resolver.takeBytes(APPLIED_BYTES_REPORTED);
    if (bytes > 0) this.#options.link.send({ type: 'applied', index: this.machine.appliedIndex, bytes });
    this.snapshotInstall.notifyPublished(this.machine);
    this.logVersion.applied();
    const { count } = this.#batch;
    if (ownRecords > 0 && this.#proposals.size === 0)
      this.#groupCommit.begin(ownRecords, count, this.#gatherTime.takeMs(ownRecords, count));
    if (!this.isLeader) this.#forwarder.answered(this.sink.answered);
    this.flush();
  }

  /** Records how far apply has got, before replies and reads tell clients of it. */
  #noteShown(): void {
    const { place } = this.machine;
    this.#options.marker?.shown(place.index, place.record);
  }

  serveWokenReads(): void {
    // The mark also ends the last record, which is not to blame for the time or the faults of these reads.
    this.#noteShown();
    this.#options.host.serveWokenReads();
  }

  paused(): void {
    this.#noteShown();
    this.#options.host.flush();
  }

  resumed(): void {
    this.flush();
  }

  /**
   * Switches to a restored machine that is ahead. Clients of unsettled writes are told UNCERTAIN: its state may include
   * them or not.
   */
  #takeOver(machine: Machine | undefined): void {
    if (machine === undefined) return;
    this.#snapshotWriter?.abandon('it has loaded a snapshot itself');
    this.machine.adopt(machine);
    this.takeovers++;
    if (this.isOut) this.#healedAt = this.commitIndex;
    this.#noteShown();
    this.#options.host.compared();
    this.logClock.observe(machine.timeMs);
    for (const forward of this.#forwards.takeLate(Infinity)) this.sink.fail(forward.waiters, Errors.uncertain);
    for (const proposal of this.#proposals.takeUpTo(machine.appliedIndex))
      this.#failProposal(proposal, Errors.uncertain);
    this.snapshotInstall.notifyPublished(this.machine);
    this.logVersion.applied();
    this.reads.onApplied();
    this.#options.host.applied();
    this.#options.host.flush();
    this.#options.host.stateChanged();
    // Batches may have waited for proposals that are gone now.
    this.flush();
  }

  #dropped(): void {
    this.#readiness.tick(true, this.#options.clock.monotonicMs());
    this.#options.host.dropped();
    this.#options.host.stateChanged();
  }

  // --- time

  /** Fails writes whose clients have waited until `nowMs` for the outcome. */
  #failLate(nowMs: number): void {
    for (const proposal of this.#proposals.late(nowMs)) this.#failProposal(proposal, Errors.uncertain);
    const late = this.#forwards.takeLate(nowMs);
    for (const forward of late)
      this.sink.fail(forward.waiters, forward.fate === 'open' ? Errors.uncertain : NOT_APPLIED);
    if (late.length === 0) return;
    this.#forwarder.hurry();
    this.flush();
  }

  #scheduleCron(): void {
    this.#options.clock.after(CRON_MS, () => {
      if (this.#stopped) return;
      this.#cron();
      this.#scheduleCron();
    });
  }

  #cron(): void {
    const now = this.#options.clock.monotonicMs();
    this.#options.marker?.beat();
    this.#options.link.poll();
    this.#readiness.tick(this.lacksState, now);
    const isBehind = !this.#readiness.isReady && !this.isLeader;
    if (isBehind || !this.#applyLoop.isPaused) this.reads.expire(isBehind, this.lateError);
    this.#failLate(now);
    // The open batch is in no log, so its records can be refused with certainty.
    const hasNoMajority = this.leader === 0 || this.#proposals.areStuck;
    const waitMs = hasNoMajority ? this.#options.leaderWaitMs : patienceMs(this.#options);
    if (this.#batch.count > 0 && now - this.#batch.openedMs > waitMs) this.#refuseBatch(this.lateError);
    this.logVersion.tick();
    this.#options.host.flush();
  }
}
