// Checks the replies that clients got against the log. It follows the committed log with its own machine (for replies,
// and for whether an EXEC ran) and with the model (for values), and checks each reply when the client gets it.
//
// The log defines the order of writes, which must agree with real time. A linearizable read must fit a position no
// earlier than anything answered before it was sent, and no later than the newest commit. Each read takes the earliest
// position that fits. That leaves most room for later reads, so the check is exact without a search.
//
// Rules:
// - An acknowledged write is in the log exactly once, with that reply. A definitely refused write is not in the log.
// - A write that is answered without a record changes nothing, and fits a position as a linearizable read does.
// - UNCERTAIN and a missing reply allow both.
// - A session's replies never go back in the log.
// - An EXEC that ran saw what its WATCH saw, and nil needs a change (watch.ts). Only an aborted record may be repeated.
// - No client stays blocked on a list that has an element.
// - A popped element reaches one client at most. If its client is gone, it goes back (put-backs.ts).
// - A client's messages arrive once and in order, and a receiver then reads what was written before them.
import { must } from '../../../src/base/assert.ts';
import { EntryKind, entryKind, entryMachineVersion, entryRecordCount } from '../../../src/base/entry.ts';
import { isBefore, type LogPlace } from '../../../src/base/log-place.ts';
import { isBelowFloor } from '../../../src/base/machine-version.ts';
import { Errors } from '../../../src/commands/errors.ts';
import type { KeptPop } from '../../../src/commands/pops/saved.ts';
import type { ApplySink } from '../../../src/engine/machine/apply-sink.ts';
import { digestText, type Machine } from '../../../src/engine/machine/machine.ts';
import { PayloadReader, RecordKind, type RecordView } from '../../../src/engine/machine/record-codec.ts';
import type { WaitingSession } from '../../../src/engine/machine/waiters.ts';
import { Args } from '../../../src/resp/args.ts';
import { parseMultibulk } from '../../../src/resp/multibulk.ts';
import { parseReplies, plain } from '../../../src/resp/reply-parser.ts';
import { ReplyWriter } from '../../../src/resp/reply-writer.ts';
import { VERSION_BUCKETS } from '../../../src/store/keyspace/versions.ts';
import { CHANNEL, mustFail, SCRIPTS } from '../commands.ts';
import type { Origin } from '../origin.ts';
import { Violation } from '../trace.ts';
import { mayChangeNothing, Model, type Plain } from './model.ts';
import { ONCE_KEY, OnceChecker } from './once.ts';
import { PutBackChecker } from './put-backs.ts';
import { checkNil, checkRun, type WatchBounds } from './watch.ts';

export interface SessionHistory {
  /** `node:boot:session`, as records name it. */
  readonly origin: string;
  /** Read level of the commands that are sent from now on. */
  level: 'linearizable' | 'eventual';
  /** Highest log position of the session's replies so far. */
  lastPosition: number;
  /** Highest log position that the received messages were sent after. */
  receivedPosition: number;
  /** Publisher → number of the last message of it that was heard. */
  readonly received: Map<string, number>;
  published: number;
  /** WATCH that has been answered, and that no EXEC or UNWATCH has been sent for. */
  watch: WatchBounds | undefined;
  readonly operations: Operation[];
}

export interface Operation {
  readonly id: number;
  readonly session: SessionHistory;
  /** `other`: nothing about the data (WATCH, MULTI, HOLDFAST READ). */
  readonly kind: 'write' | 'read' | 'exec' | 'read-exec' | 'other';
  /** One command, or those that EXEC runs. */
  readonly commands: readonly (readonly string[])[];
  /** The record's payload, as latin1, for writes and EXEC. */
  readonly payload: string;
  readonly invokedMs: number;
  readonly level: SessionHistory['level'];
  /** Highest position of anything answered before this operation was invoked, or before a wait ahead of it ended. */
  after: number;
  /** Highest position implied by the messages that its connection had received. */
  readonly received: number;
  /** EXEC: the values of the watched keys, as read after WATCH. */
  readonly watched: ReadonlyMap<string, string | null>;
  /** EXEC: its WATCH. */
  readonly watch: WatchBounds | undefined;
  completedMs: number;
  reply: Plain | undefined;
  failed: boolean;
  /** Position of the operation's record, or −1 while there is none. For a read, the position where it fits. */
  position: number;
  /** The reply of the reference machine. */
  expected: Plain | undefined;
}

/** Checker of clients whose keys the model does not know (pops/ledger.ts). It gets their part of the log. */
export interface Guests {
  /** Term of the entry that is being applied. */
  term: number;
  has(client: WaitingSession): boolean;
  /** `args` is empty for a command that has waited. */
  answered(client: WaitingSession, args: readonly string[], reply: Plain): void;
  /** Takes a node's own command, and returns true if that puts the guests' elements back. */
  claimsPutBack(args: readonly string[]): boolean;
  /** Takes a record of the kind `pops`. */
  popsDecided(record: RecordView): void;
}

/** Checker that follows the log beside this one (pauses/pauses.ts). */
export interface LogWatcher {
  /** Called when a client's write is applied, with its log time. */
  wrote(operation: Operation, timeMs: number): void;
  ownCommand(args: readonly string[]): void;
  /** Called for each record that a pause holds back. */
  held(): void;
  /** Takes an operator's subcommand of HOLDFAST. */
  ordered(args: readonly string[], reply: Plain): void;
  /** Called when apply refuses a client's write with READONLY. */
  refused(operation: Operation): void;
  recordApplied(): void;
}

/** Errors that guarantee that nothing was applied. */
const DEFINITE_FAILURES = [
  '-REFUSED',
  '-CLUSTERDOWN',
  '-MISCONF',
  '-LOADING',
  '-READONLY',
  '-MOVED',
  '-EXECABORT',
  '-OOM',
  '-NOREPLICAS',
  '-TRYAGAIN',
];

export class History implements ApplySink {
  readonly model = new Model();
  readonly once = new OnceChecker(this.model);
  readonly putBacks = new PutBackChecker(this.model);
  guests: Guests | undefined;
  watcher: LogWatcher | undefined;
  readonly #machine: Machine;
  readonly #writer = new ReplyWriter();
  readonly #args = new Args();
  /** Blocked clients: origin → their command. */
  readonly #waiting = new Map<string, Operation>();
  readonly #waitingWriter = new ReplyWriter();
  /** Replies that the current record has given to blocked clients. */
  #reported: { readonly origin: string; readonly reply: Plain }[] = [];
  /** Wakes that the current record has returned. */
  readonly #returned: KeptPop[] = [];
  readonly #open = new Map<string, Operation>();
  /** Every operation of the run, for the final check. */
  readonly operations: Operation[] = [];
  /** If false, replies are only recorded, so that another checker must find the bug. */
  judges = true;
  /** False in one of several clusters, whose clients have a checker of their own. */
  followsLog = true;
  /** EXECs that have an aborted record in the log. */
  readonly #aborted = new Set<Operation>();
  readonly #twins = new Map<string, string>();
  /** Number of keys, by position. Positions that change nothing may have none. */
  readonly #keyCounts: number[] = [];
  #nextId = 1;
  #shown: LogPlace = { index: 0, record: 0 };
  #entryTimeMs = 0;
  #begunMs = 0;
  /** Highest position of anything that a client has been told by a linearizable answer. */
  #reportedPosition = 0;
  readonly counts = {
    writes: 0,
    reads: 0,
    execs: 0,
    execsAborted: 0,
    execsRunAfterAbort: 0,
    execsNil: 0,
    execsTryAgain: 0,
    acknowledged: 0,
    unlogged: 0,
    refused: 0,
    uncertain: 0,
    silent: 0,
    expired: 0,
    evicted: 0,
    waited: 0,
    served: 0,
    received: 0,
    dropped: 0,
    heldForRoom: 0,
    refusedForRoom: 0,
    undone: 0,
  };

  /** Returns true for a session of a node whose data differ. Its operations count as if they had got no reply. */
  readonly #mayBeWrong: (session: string) => boolean;

  constructor(origin: Origin, mayBeWrong: (session: string) => boolean) {
    this.#mayBeWrong = mayBeWrong;
    const fail = (text: string): never => {
      throw new Violation('machine', text);
    };
    this.#machine = origin.machine({
      handlerThrew: (command, index, error) =>
        fail(`${command} at ${index} threw: ${error instanceof Error ? error.stack : String(error)}`),
      diverged: (index, own, leader) => fail(`the checkpoint says ${leader} at ${index}, the reference has ${own}`),
    });
    this.#machine.keptPops.onWakeEnd = (pop, end) => {
      if (end === 'returned' && this.guests?.has(pop) !== true) this.#returned.push(pop);
    };
  }

  get digest(): string {
    return digestText(this.#machine.digest());
  }

  get dataDigest(): string {
    return digestText(this.#machine.keyspace.digest());
  }

  /** Log time of the newest entry that a node has applied. */
  get timeMs(): number {
    return this.#machine.timeMs;
  }

  get machineVersion(): number {
    return this.#machine.version;
  }

  get reportedPosition(): number {
    return this.#reportedPosition;
  }

  /** Returns whether the database has had this many keys at the position of an answered write, or since. */
  hasHadKeys(count: number, since: number): boolean {
    return this.#keyCounts.includes(count, since);
  }

  get trustedOperations(): Operation[] {
    return this.operations.map((operation) =>
      this.#mayBeWrong(operation.session.origin)
        ? { ...operation, reply: undefined, completedMs: Infinity }
        : operation,
    );
  }

  /** Called when a node is about to reveal everything before this place to clients. */
  shown(place: LogPlace): void {
    if (isBefore(this.#shown, place)) this.#shown = place;
  }

  mayBeKnown(place: LogPlace): boolean {
    return isBefore(place, this.#shown);
  }

  newSession(origin: string, level: 'linearizable' | 'eventual'): SessionHistory {
    const positions = { lastPosition: 0, receivedPosition: 0 };
    return { origin, level, ...positions, received: new Map(), published: 0, watch: undefined, operations: [] };
  }

  /** Returns a key that nobody writes, and that shares its version with `key` while both are missing. */
  twinOf(key: string): string {
    if (!this.#machine.bootstrapped) return 'twin';
    const bucketOf = (name: string): number =>
      this.#machine.keyspace.hashOfName(Buffer.from(name)) & (VERSION_BUCKETS - 1);
    const bucket = bucketOf(key);
    for (let i = 0; !this.#twins.has(key); i++) if (bucketOf(`twin${i}`) === bucket) this.#twins.set(key, `twin${i}`);
    return this.#twins.get(key)!;
  }

  invoke(
    session: SessionHistory,
    kind: Operation['kind'],
    commands: readonly (readonly string[])[],
    payload: string,
    nowMs: number,
    watched: ReadonlyMap<string, string | null> = new Map(),
  ): Operation {
    const operation: Operation = {
      id: this.#nextId++,
      session,
      kind,
      commands,
      payload,
      invokedMs: nowMs,
      level: session.level,
      after: this.#reportedPosition,
      received: session.receivedPosition,
      watched,
      watch: session.watch,
      completedMs: Infinity,
      reply: undefined,
      failed: false,
      position: -1,
      expected: undefined,
    };
    if (kind === 'exec' || kind === 'read-exec' || commands[0]?.[0] === 'UNWATCH') session.watch = undefined;
    session.operations.push(operation);
    this.operations.push(operation);
    if (kind === 'write' || kind === 'exec') {
      const key = `${session.origin}:${nameInLog(payload)}`;
      if (this.#open.has(key)) throw new Error(`the workload sent ${payload} twice in one session`);
      this.#open.set(key, operation);
      this.counts[kind === 'exec' ? 'execs' : 'writes']++;
    } else if (kind !== 'other') this.counts.reads++;
    return operation;
  }

  // --- the log

  /** Called when a node has applied this entry, or some of its records. Only the first call for an index counts. */
  applied(index: number, term: number, entry: Uint8Array, timeMs: number): void {
    if (!this.followsLog || index <= this.#machine.appliedIndex) return;
    this.#entryTimeMs = timeMs;
    if (this.guests !== undefined) this.guests.term = term;
    const hasRecords = entryKind(entry) === EntryKind.commands && entryRecordCount(entry) > 0;
    if (hasRecords && isBelowFloor(entryMachineVersion(entry)))
      throw new Violation('floor', `entry ${index} has records of machine version ${entryMachineVersion(entry)}`);
    if (!hasRecords) this.model.advance(this.#entryTimeMs);
    this.#machine.apply(entry, index, term, this.#entryTimeMs, this);
  }

  /** Notes the time of an entry that a node has begun. Its records may all wait for the tier. */
  begun(timeMs: number): void {
    this.#begunMs = Math.max(this.#begunMs, timeMs);
  }

  begin(record: RecordView): ReplyWriter {
    if (this.#waiting.size > 0) this.#endEarlier(record);
    this.#writer.protocol = record.protocol;
    return this.#writer;
  }

  held(): void {
    this.watcher?.held();
  }

  lacksRoom(): void {
    this.counts.heldForRoom++;
  }

  session(): undefined {
    return undefined;
  }

  server(): undefined {
    return undefined;
  }

  waits(record: RecordView): void {
    this.model.advance(this.#entryTimeMs);
    if (this.guests?.has(record) === true) return this.#notifyWaiting();
    const payload = latin1(record.bytes, record.payload, record.end);
    this.#waiting.set(originOf(record), this.#found(record, payload, undefined));
    this.counts.waited++;
    this.#notifyWaiting();
  }

  beginWaiting(waiter: WaitingSession & { readonly protocol: 2 | 3 }): ReplyWriter {
    this.#waitingWriter.protocol = waiter.protocol;
    return this.#waitingWriter;
  }

  endWaiting(waiter: WaitingSession): void {
    const reply = replyOf(this.#waitingWriter)!;
    if (this.guests?.has(waiter) === true) this.guests.answered(waiter, [], reply);
    else this.#reported.push({ origin: originOf(waiter), reply });
  }

  /** Handles the replies to blocked clients, after the record's own effects. */
  #notifyWaiting(): void {
    for (const { origin, reply } of this.#reported.splice(0)) {
      const operation = this.#waiting.get(origin);
      if (operation === undefined)
        throw new Violation('waiting', `${origin} does not wait, and is given ${text(reply)}`);
      this.#waiting.delete(origin);
      operation.position = this.model.position;
      operation.expected = reply;
      if (!Array.isArray(reply)) continue;
      this.counts.served++;
      this.putBacks.popped(operation, reply);
      this.#same(this.model.run(operation.commands[0]!), reply, operation.commands[0]!);
    }
    if (this.#machine.pause.present !== undefined) return;
    for (const [origin, { commands }] of this.#waiting) {
      const value = this.model.valueNow(commands[0]![1]!);
      if (value !== null)
        throw new Violation('waiting', `${origin} is not given what it waits for: ${commands[0]![1]} has ${value}`);
    }
  }

  /** Ends the wait of a client that sends another command, and the waits of a node's earlier boots. */
  #endEarlier(record: RecordView): void {
    this.#waiting.delete(originOf(record));
    for (const origin of this.#waiting.keys()) {
      const [node, boot] = origin.split(':').map(Number);
      if (node === record.node && boot !== record.boot) this.#waiting.delete(origin);
    }
  }

  end(record: RecordView): void {
    const reply = replyOf(this.#writer);
    if (this.#machine.room.stop !== undefined) {
      // The client must get an error, and the write must appear nowhere else in the log.
      this.counts.refusedForRoom++;
      return;
    }
    const hasClient = record.kind === RecordKind.command || record.kind === RecordKind.exec;
    if (hasClient && reply === undefined)
      throw new Violation('machine', `a record of kind ${record.kind} has no reply`);
    this.model.advance(this.#entryTimeMs);
    this.#record(record, reply);
    this.watcher?.recordApplied();
    this.#notifyWaiting();
    this.#keyCounts[this.model.position] = this.#machine.keyspace.database(0).size;
  }

  #record(record: RecordView, reply: Plain | undefined): void {
    switch (record.kind) {
      case RecordKind.command: {
        const { args } = this.#commandAt(record.bytes, record.payload, record.end);
        if (record.session === 0) this.watcher?.ownCommand(args);
        if (this.guests?.has(record) === true) this.guests.answered(record, args, reply!);
        else if (record.session !== 0) this.#command(record, args, reply!);
        else if (this.guests?.claimsPutBack(args) !== true) this.putBacks.ownCommand(record, args, reply!);
        return;
      }
      case RecordKind.pops:
        this.guests?.popsDecided(record);
        this.putBacks.returned(this.#returned.splice(0));
        return;
      case RecordKind.exec:
        this.#exec(record, reply!);
        return;
      case RecordKind.expire:
        if (this.#takesWrites) this.#expire(record);
        return;
      case RecordKind.evict:
        if (this.#takesWrites) this.#evict(record);
        return;
      case RecordKind.unblock:
        this.#endLost();
        return;
      case RecordKind.absent:
      case RecordKind.room:
      case RecordKind.setting:
      case RecordKind.checkpoint:
        return;
      case RecordKind.refused:
        this.counts.dropped++;
        return;
    }
  }

  /** False after a cut-over, when keys are neither expired nor evicted. */
  get #takesWrites(): boolean {
    return this.#machine.role.writeRefusal === undefined;
  }

  /** Forgets the waits that have ended without a reply. */
  #endLost(): void {
    const known = new Set([
      ...Array.from(this.#machine.waiters, originOf),
      ...this.#reported.map(({ origin }) => origin),
    ]);
    for (const origin of this.#waiting.keys()) if (!known.has(origin)) this.#waiting.delete(origin);
  }

  #command(record: RecordView, args: readonly string[], reply: Plain): void {
    const payload = latin1(record.bytes, record.payload, record.end);
    if (args[0] === 'HOLDFAST' && this.watcher !== undefined) return this.watcher.ordered(args, reply);
    if (isReadOnly(reply) && this.watcher !== undefined) return this.watcher.refused(this.#unapplied(record, payload));
    // A script is checked at apply, by the memory and replica flags in its record: its first write fails.
    const isRefused = args[0] === 'EVAL' && typeof reply === 'string' && /^-(OOM|NOREPLICAS)/.test(reply);
    const retentionMs = this.#machine.settings['once-retention'] * 1000;
    if (record.hasId) this.once.applied(latin1(record.bytes, record.idStart, record.payload), args, reply, retentionMs);
    else if (!isRefused) this.#same(this.model.run(args), reply, args);
    if (args[1] === SCRIPTS.spoil && !isRefused) this.counts.undone++;
    const operation = this.#found(record, payload, reply);
    if (args[0] === 'BLPOP' && Array.isArray(reply)) this.putBacks.popped(operation, reply);
  }

  #exec(record: RecordView, reply: Plain): void {
    const reader = new PayloadReader(record.bytes, record.payload, record.end);
    reader.uint53();
    const watched = reader.uint32();
    const count = reader.uint32();
    for (let i = 0; i < watched; i++) {
      reader.uint16();
      reader.uint53();
      reader.skip(reader.uint32());
    }
    const payload = latin1(record.bytes, reader.position, record.end);
    if (isReadOnly(reply) && this.watcher !== undefined) return this.watcher.refused(this.#unapplied(record, payload));
    // The client's node vouches for its watch, and sends a record again that it has seen aborted.
    const isVouchedFor = this.judges && !this.#mayBeWrong(originOf(record));
    if (reply === null) {
      if (this.#mayBeWrong(originOf(record))) return;
      this.#aborted.add(this.#unapplied(record, payload));
      this.counts.execsAborted++;
      return;
    }
    const operation = this.#found(record, payload, reply);
    if (this.#aborted.has(operation)) this.counts.execsRunAfterAbort++;
    if (isVouchedFor) checkRun(this.model, describe(operation), operation.watch, this.model.position);
    for (const [key, value] of isVouchedFor ? operation.watched : []) {
      const now = this.model.valueNow(key);
      if (now !== value)
        throw new Violation(
          'WATCH',
          `EXEC of operation ${operation.id} ran with ${key} = ${now}; it was ${value} when watched`,
        );
    }
    if (mustFail(operation.commands)) {
      this.counts.undone++;
      if (typeof reply === 'string') return;
      throw new Violation('machine', `${describe(operation)} must fail, but answered ${text(reply)}`);
    }
    const expected: (Plain | undefined)[] = [];
    for (let i = 0, at = reader.position; i < count; i++) {
      const { args, end } = this.#commandAt(record.bytes, at, record.end);
      at = end;
      expected.push(this.model.run(args));
    }
    this.#same(expected as Plain[], reply, ['EXEC']);
  }

  #expire(record: RecordView): void {
    const reader = new PayloadReader(record.bytes, record.payload, record.end);
    const seenAtMs = reader.uint53();
    for (let left = reader.uint32(); left > 0; left--) {
      const deadlineMs = reader.uint53();
      const length = reader.uint32();
      const start = reader.skip(length);
      this.model.expire(latin1(record.bytes, start, start + length), deadlineMs, seenAtMs);
      this.counts.expired++;
    }
  }

  #evict(record: RecordView): void {
    const reader = new PayloadReader(record.bytes, record.payload, record.end);
    for (let left = reader.uint32(); left > 0; left--) {
      const length = reader.uint32();
      const start = reader.skip(length);
      this.model.evict(latin1(record.bytes, start, start + length));
      this.counts.evicted++;
    }
  }

  #commandAt(bytes: Uint8Array, start: number, limit: number): { args: string[]; end: number } {
    const end = parseMultibulk(this.#args, bytes, start, limit, 1 << 20, 1 << 28);
    if (end < 0) throw new Violation('records', 'a committed command cannot be parsed');
    const args: string[] = [];
    for (let i = 0; i < this.#args.count; i++) args.push(this.#args.latin1(i));
    return { args, end };
  }

  #same(expected: Plain | undefined, reply: Plain, args: readonly string[]): void {
    if (expected === undefined || JSON.stringify(expected) === JSON.stringify(reply)) return;
    throw new Violation(
      'machine',
      `${args.join(' ').slice(0, 100)} answered ${text(reply)}, the model says ${text(expected)}`,
    );
  }

  /** Returns the operation that this record belongs to, which no earlier record may have applied. */
  #unapplied(record: RecordView, payload: string): Operation {
    const origin = originOf(record);
    const operation = this.#open.get(`${origin}:${nameInLog(payload)}`);
    if (operation === undefined) throw new Violation('records', `nobody sent ${payload.slice(0, 100)} as ${origin}`);
    const { position } = this.model;
    if (operation.position >= 0)
      throw new Violation(
        'exactly once',
        `${describe(operation)} is in the log at ${operation.position} and ${position}`,
      );
    return operation;
  }

  /** Returns the operation that this record applies. */
  #found(record: RecordView, payload: string, reply: Plain | undefined): Operation {
    const operation = this.#unapplied(record, payload);
    const { position } = this.model;
    if (operation.failed)
      throw new Violation(
        'false failure',
        `${describe(operation)} was refused with ${text(operation.reply ?? null)} and is in the log`,
      );
    if (position <= operation.after) {
      throw new Violation(
        'real time',
        `${describe(operation)} is at ${position}, but ${operation.after} had been answered before it was sent`,
      );
    }
    this.watcher?.wrote(operation, this.timeMs);
    operation.position = position;
    operation.expected = reply;
    return operation;
  }

  // --- the answers

  complete(operation: Operation, reply: Plain, nowMs: number): void {
    operation.completedMs = nowMs;
    operation.reply = reply;
    if (operation.commands[0]![0] === 'BLPOP') this.putBacks.answered(operation, reply);
    if (this.#mayBeWrong(operation.session.origin)) return;
    const isError = typeof reply === 'string' && reply.startsWith('-');
    const isExec = operation.kind === 'exec' || operation.kind === 'read-exec';
    if (isExec && reply === null) return this.#stopped(operation);
    if (isExec && isError && reply.startsWith('-TRYAGAIN')) this.#gaveUp(operation, reply);
    switch (operation.kind) {
      case 'other':
        if (operation.commands[0]?.[0] === 'WATCH' && !isError) this.#watches(operation);
        return;
      case 'write':
      case 'exec':
        if (isError && reply.startsWith('-UNCERTAIN')) this.counts.uncertain++;
        else if (isError && reply !== operation.expected && DEFINITE_FAILURES.some((code) => reply.startsWith(code)))
          this.#refused(operation);
        else if (this.judges) this.#acknowledged(operation, reply);
        return;
      case 'read':
      case 'read-exec':
        if (!isError && this.judges) this.#read(operation, reply);
        return;
    }
  }

  #watches({ after, commands, session }: Operation): void {
    session.watch = {
      keys: commands[0]!.slice(1),
      low: Math.max(after, session.lastPosition),
      high: this.model.position,
    };
  }

  /** Checks an EXEC that was answered nil. */
  #stopped(operation: Operation): void {
    this.counts.execsNil++;
    this.#notApplied(operation);
    if (this.judges) checkNil(this.model, describe(operation), operation.watch);
  }

  #gaveUp(operation: Operation, reply: string): void {
    this.counts.execsTryAgain++;
    if (operation.watch === undefined || reply === `-${Errors.watchBusy}`)
      throw new Violation('WATCH', `${describe(operation)} was answered ${reply}`);
  }

  #refused(operation: Operation): void {
    this.counts.refused++;
    this.#notApplied(operation);
  }

  #notApplied(operation: Operation): void {
    operation.failed = true;
    if (operation.position >= 0) {
      throw new Violation(
        'false failure',
        `${describe(operation)} is in the log at ${operation.position} and was refused with ${text(operation.reply!)}`,
      );
    }
  }

  #acknowledged(operation: Operation, reply: Plain): void {
    this.counts.acknowledged++;
    if (operation.position < 0 && operation.kind === 'write' && mayChangeNothing(operation.commands[0]!)) {
      this.counts.unlogged++;
      return this.#read(operation, reply);
    }
    if (operation.position < 0)
      throw new Violation('durability', `${describe(operation)} was answered ${text(reply)} and is not in the log`);
    if (JSON.stringify(reply) !== JSON.stringify(operation.expected)) {
      throw new Violation(
        'reply',
        `${describe(operation)} was answered ${text(reply)}, the log says ${text(operation.expected!)}`,
      );
    }
    this.#answeredAt(operation, operation.position);
  }

  #answeredAt(operation: Operation, position: number): void {
    const { session } = operation;
    if (position < session.lastPosition) {
      throw new Violation(
        'session order',
        `${describe(operation)} is at ${position}, behind an earlier answer at ${session.lastPosition}`,
      );
    }
    session.lastPosition = position;
    if (operation.kind === 'write' || operation.kind === 'exec' || operation.level === 'linearizable') {
      this.#reportedPosition = Math.max(this.#reportedPosition, position);
    }
  }

  #read(operation: Operation, reply: Plain): void {
    const { session, watch } = operation;
    // An EXEC that only reads has no record: a change that was answered before it was sent must have stopped it.
    if (operation.kind === 'read-exec') checkRun(this.model, describe(operation), watch, operation.after);
    const isWrite = operation.kind === 'write';
    const isLinearizable = isWrite || operation.level === 'linearizable';
    const answer = (
      args: readonly string[],
      position: number,
      timeMs = this.model.timeMs(position),
    ): Plain | undefined => this.model[isWrite ? 'unchanging' : 'read'](args, position, timeMs);
    const low = Math.max(session.lastPosition, operation.received, isLinearizable ? operation.after : 0);
    let high = this.model.position;
    for (const other of session.operations) {
      // A read must not see a write that follows it in the pipeline.
      if (other.id > operation.id && other.position >= 0) high = Math.min(high, other.position - 1);
    }
    const wanted = JSON.stringify(reply);
    const sees = (position: number, timeMs: number): boolean => {
      const answers = operation.commands.map((args) => answer(args, position, timeMs));
      return JSON.stringify(operation.kind === 'read-exec' ? answers : answers[0]) === wanted;
    };
    for (let position = low; position <= high; position++) {
      // Log time moves when a node begins an entry, which may be a while before it applies the first record.
      const begunMs = position < this.model.position ? this.model.timeMs(position + 1) : this.#begunMs;
      if (!sees(position, this.model.timeMs(position)) && !sees(position, begunMs)) continue;
      operation.position = position;
      this.#answeredAt(operation, position);
      return;
    }
    const at = (position: number): string => text(operation.commands.map((args) => answer(args, position) ?? null));
    throw new Violation(
      isLinearizable ? 'linearizability' : 'monotonic reads',
      `${describe(operation)} answered ${text(reply)}; positions ${low} to ${high} allow ${at(low)} to ${at(high)}` +
        ` (session ${session.lastPosition}, told before ${operation.after})`,
    );
  }

  // --- messages

  /** Returns a PUBLISH whose message names its sender and the log position that the sender has seen. */
  news(session: SessionHistory): string[] {
    return ['PUBLISH', CHANNEL, `${session.origin} ${++session.published} ${session.lastPosition}`];
  }

  received(session: SessionHistory, [kind, , message]: readonly Plain[]): void {
    if (kind !== 'message') return;
    const [publisher = '', number, position] = String(message).split(' ');
    const before = session.received.get(publisher) ?? 0;
    if (Number(number) <= before)
      throw new Violation('messages', `${session.origin} hears message ${number} of ${publisher} after ${before}`);
    session.received.set(publisher, Number(number));
    session.receivedPosition = Math.max(session.receivedPosition, Number(position));
    this.counts.received++;
  }

  /** Called when the connection is lost: its open operations get no reply. */
  abandon(session: SessionHistory): void {
    for (const operation of session.operations) if (operation.completedMs === Infinity) this.counts.silent++;
  }
}

function describe(operation: Operation): string {
  const commands = operation.commands.map((args) => args.join(' ').slice(0, 60)).join('; ');
  return `${operation.kind} ${operation.id} (${commands}; session ${operation.session.origin}, sent at ${operation.invokedMs.toFixed(1)})`;
}

const isReadOnly = (reply: Plain): boolean => typeof reply === 'string' && /^-(?:EXECABORT .*)?READONLY /.test(reply);

const originOf = ({ node, boot, session }: Omit<WaitingSession, 'sequence'>): string => `${node}:${boot}:${session}`;

/**
 * Returns the part of a payload that identifies it within its session. ACL SETUSER and DEBUG RECORD have more arguments
 * in the log than the client sent, and HOLDFAST ONCE has fewer.
 */
function nameInLog(payload: string): string {
  const onceAt = payload.indexOf(`\r\n${ONCE_KEY}\r\n`);
  if (onceAt >= 0) return payload.slice(onceAt);
  if (payload.includes('SETUSER')) return payload.slice(payload.lastIndexOf('~'));
  return payload.includes('\r\nDEBUG\r\n') ? must(payload.split('\r\n')[8]) : payload;
}

const text = (value: Plain): string => (JSON.stringify(value) ?? 'nothing').slice(0, 200);

function latin1(bytes: Uint8Array, start: number, end: number): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString('latin1');
}

function replyOf(writer: ReplyWriter): Plain | undefined {
  const taken = writer.take();
  const [reply] = parseReplies(new Uint8Array(Buffer.concat(taken)));
  for (const buffer of taken) writer.recycle(buffer);
  return reply === undefined ? undefined : (plain(reply) as Plain);
}
