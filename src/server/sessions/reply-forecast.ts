// Holds back writes that would commit this node to more replies than it has memory for. Apply never waits for a client,
// so once a write is in the log, its reply and those of the reads before it are made whether or not the client reads.
// The only place to slow such a client is before the write is sent, where the replies' sizes must be forecast.
//
// A reply is expected to be as long as the recent replies of its command to keys of about the same size. Until there
// was one, it is expected to be as long as those keys' values. So GET counts with its value, and HGET with a field.
//
// What must hold:
// - A forecast only decides when a write is sent. If it was too low, the limits on unsent replies hold.
// - A held write is woken by a reply of its own connection, by the end of another's forecast, or at its turn.
// - The forecast of a command ends when it blocks, since it would keep other connections waiting.
import { KiB, MiB } from '../../base/limits.ts';
import type { ReplyMode } from '../../commands/api.ts';
import { pushKeyPositions } from '../../commands/key-positions.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import type { Engine } from '../../engine/engine.ts';
import { Args } from '../../resp/args.ts';
import { parseMultibulk } from '../../resp/multibulk.ts';
import type { Database } from '../../store/keyspace/database.ts';
import { SHORT_REPLY_BYTES } from './reply-turns.ts';

/** Bytes of replies that may be expected for one connection, and for all. One further write may exceed each. */
export const CONNECTION_FORECAST_BYTES = 4 * MiB;
export const NODE_FORECAST_BYTES = 16 * MiB;
/** Size of keys below which their replies are left out. The limit on writes under way bounds their sum. */
const SMALL_BYTES = KiB;
/** First guess for a command whose keys say nothing about its reply. */
const UNKNOWN_BYTES = 64 * KiB;
/** Share of a forecast that is left after a shorter reply. */
const DECAY = 7 / 8;
const NO_BYTES = new Uint8Array(0);
/** Arguments of a transaction's command that the node keeps room for. */
const ARGUMENTS_KEPT = 1024;

/** Length of the recent replies of one command to keys of one size. */
export class ReplySize {
  bytes: number;
  #isMeasured = false;

  constructor(guessBytes: number) {
    this.bytes = guessBytes;
  }

  /** Length without the first guess, for a read that may run at once and so settles the matter. */
  get knownBytes(): number {
    return this.#isMeasured ? this.bytes : 0;
  }

  /** A length of 0 stands for a reply that was not written, or was sent in between. */
  measured(bytes: number): void {
    if (bytes <= 0) return;
    this.bytes = this.#isMeasured ? Math.max(bytes, Math.floor(this.bytes * DECAY)) : bytes;
    this.#isMeasured = true;
  }
}

/** Commands of a transaction. `bytes` has them as consecutive RESP multibulks. */
export interface Queue {
  readonly specs: readonly CommandSpec[];
  readonly bytes: Uint8Array;
}

/** Returns whether the reply may contain values. */
function returnsValues(spec: CommandSpec, args: Args): boolean {
  if (spec.class === 'read') return true;
  if (spec.repliesNumber === true) return false;
  if (spec.keyFlagsFrom === undefined) return spec.keyFlags?.includes('access') === true;
  // Only an option makes SET return the old value.
  return args.count > Math.abs(spec.arity) && spec.keyFlagsFrom(args, 0).includes('access');
}

/** Returns whether the reply may be long although the keys among the arguments are small. */
const isOpenEnded = ({ class: kind, group, keys, keysCountedAt, keysFrom }: CommandSpec): boolean =>
  group === 'scripting' ||
  (kind === 'read' && keys.first === 0 && keysCountedAt === undefined && keysFrom === undefined);

interface Host {
  readonly engine: Pick<Engine, 'machine'>;
  readonly gates: { wake(name: string): void };
}

/** Forecasts of all connections of a node. */
export class ReplyForecasts {
  readonly #server: Host;
  /** Sizes by command, or `undefined` for EXEC; then by the binary logarithm of the keys' size. */
  readonly #sizes = new Map<CommandSpec | undefined, (ReplySize | undefined)[]>();
  /** Bytes expected for all writes under way, and for the reads before them. */
  expectedBytes = 0;
  #queuedArgs = new Args();
  /** Command whose keys `#addKey` sums up. */
  #args = this.#queuedArgs;
  #database: Database | undefined;
  #keysBytes = 0;

  constructor(server: Host) {
    this.#server = server;
  }

  /** Returns the size of the command's reply; undefined if it is small. */
  sizeOf(spec: CommandSpec, args: Args, db: number): ReplySize | undefined {
    if (!returnsValues(spec, args)) return undefined;
    return this.#sizeFor(spec, this.#keysBytesOf(spec, args, db), isOpenEnded(spec));
  }

  sizeOfQueue({ bytes, specs }: Queue, db: number): ReplySize | undefined {
    const args = this.#queuedArgs;
    let keysBytes = 0;
    let at = 0;
    for (const spec of specs) {
      at = parseMultibulk(args, bytes, at, bytes.length, 0x7fff_ffff, 0x7fff_ffff);
      if (returnsValues(spec, args)) keysBytes += this.#keysBytesOf(spec, args, db);
    }
    if (args.starts.length > ARGUMENTS_KEPT) this.#queuedArgs = new Args();
    else args.reset(NO_BYTES);
    return this.#sizeFor(undefined, keysBytes, specs.some(isOpenEnded));
  }

  #keysBytesOf(spec: CommandSpec, args: Args, db: number): number {
    const { machine } = this.#server.engine;
    if (!machine.bootstrapped) return 0;
    this.#database = machine.keyspace.database(db);
    this.#args = args;
    this.#keysBytes = 0;
    pushKeyPositions(spec, args, this.#addKey);
    this.#args = this.#queuedArgs;
    this.#database = undefined;
    return this.#keysBytes;
  }

  readonly #addKey = (position: number): void => {
    const args = this.#args;
    const key = this.#database!.find(args.bytes, args.start(position), args.end(position));
    if (key !== 0) this.#keysBytes += this.#server.engine.machine.keyspace.memoryUsage(key);
  };

  #sizeFor(spec: CommandSpec | undefined, keysBytes: number, isOpen: boolean): ReplySize | undefined {
    if (keysBytes < SMALL_BYTES && !isOpen) return undefined;
    let sizes = this.#sizes.get(spec);
    if (sizes === undefined) this.#sizes.set(spec, (sizes = []));
    const magnitude = 32 - Math.clz32(Math.min(keysBytes / SMALL_BYTES, 0xffff_ffff));
    return (sizes[magnitude] ??= new ReplySize(Math.max(keysBytes, isOpen ? UNKNOWN_BYTES : 0)));
  }

  /** True while so much is expected that no connection may add to it. */
  get isFull(): boolean {
    return this.expectedBytes >= NODE_FORECAST_BYTES;
  }

  release(bytes: number): void {
    const wasFull = this.isFull;
    this.expectedBytes -= bytes;
    if (wasFull && !this.isFull) this.#server.gates.wake('reply-size');
  }
}

/** Write under way, with the bytes expected for its reply and for those of the reads just before it. */
interface Expected {
  readonly sequence: number;
  readonly bytes: number;
  readonly size: ReplySize | undefined;
}

/** Connection as its forecast sees it. */
export interface ForecastSession {
  readonly db: number;
  readonly replyMode: ReplyMode;
  readonly traffic: { readonly commands: number };
  readonly writer: { readonly pendingBytes: number };
  readonly transaction: { readonly active: boolean; readonly hasWrite: boolean; readonly queued: Queue };
  /** Returns whether a reply of this length must wait for the budget of connections (reply-turns.ts). */
  waitsForTurn(bytes: number): boolean;
  countOutput(): void;
  readonly order: {
    readonly idle: boolean;
    readonly pendingWrites: number;
    expectedBehindLastWrite(leastBytes: number, enoughBytes: number): number;
  };
}

/** Forecast of one connection. ReplyOrder tells it of each write. */
export class ReplyForecast {
  readonly #session: ForecastSession;
  readonly #node: ReplyForecasts;
  readonly #expected: Expected[] = [];
  #expectedBytes = 0;
  /** Length of the longest write under way. The reads behind it may return a value that does not exist yet. */
  #longestWriteBytes = 0;
  /** Forecast for the write that `stalls` was asked about last, and that write's own length. */
  #nextBytes = 0;
  #nextSize: ReplySize | undefined;
  #nextWriteBytes = 0;
  /** Read that `stallsRead` has let pass, with its number among the connection's commands. */
  #read: { readonly size: ReplySize; readonly command: number; readonly bytesBefore: number } | undefined;

  constructor(session: ForecastSession, node: ReplyForecasts) {
    this.#session = session;
    this.#node = node;
  }

  /** Returns whether a write, or the EXEC of one, must wait. */
  stalls(spec: CommandSpec, args: Args): boolean {
    const { order, transaction } = this.#session;
    const queue = spec.name === 'exec' ? transaction.queued : undefined;
    if (order.pendingWrites === 0) this.#longestWriteBytes = 0;
    const unwrittenBytes = this.#longestWriteBytes < SMALL_BYTES ? 0 : this.#longestWriteBytes;
    const readsBytes = order.expectedBehindLastWrite(unwrittenBytes, CONNECTION_FORECAST_BYTES);
    this.#nextWriteBytes = queue?.bytes.length ?? args.end(args.count - 1) - args.start(0);
    this.#nextSize = this.#sizeOf(spec, args, queue);
    this.#nextBytes = readsBytes + (this.#nextSize?.bytes ?? 0);
    if (this.#nextBytes === 0) return false;
    const bytes = this.#expectedBytes + this.#nextBytes;
    if (this.#expectedBytes + readsBytes > 0 && bytes > CONNECTION_FORECAST_BYTES) return true;
    return (bytes > SHORT_REPLY_BYTES && this.#node.isFull) || this.#session.waitsForTurn(this.#nextBytes);
  }

  /** Returns whether a read, or the EXEC of reads, must wait for its turn. One behind other replies is judged later. */
  stallsRead(spec: CommandSpec, args: Args): boolean {
    const { order, traffic, transaction, writer } = this.#session;
    const isExec = spec.name === 'exec';
    if (!order.idle || transaction.active !== isExec || transaction.hasWrite) return false;
    const size = this.#sizeOf(spec, args, isExec ? transaction.queued : undefined);
    if (size === undefined) return false;
    if (this.#session.waitsForTurn(size.knownBytes)) return true;
    this.#read = { size, command: traffic.commands + 1, bytesBefore: writer.pendingBytes };
    return false;
  }

  /** Measures the reply of a read that has run without waiting, if `stallsRead` was asked about it. */
  ranAtOnce(): void {
    const read = this.#read;
    if (read === undefined) return;
    this.#read = undefined;
    const { traffic, writer } = this.#session;
    if (read.command === traffic.commands) read.size.measured(writer.pendingBytes - read.bytesBefore);
  }

  #sizeOf(spec: CommandSpec, args: Args, queue: Queue | undefined): ReplySize | undefined {
    const { db, replyMode } = this.#session;
    if (replyMode !== 'on') return undefined;
    if (queue !== undefined) return this.#node.sizeOfQueue(queue, db);
    return this.#node.sizeOf(spec, args, db);
  }

  sent(sequence: number): void {
    if (this.#nextWriteBytes > this.#longestWriteBytes) this.#longestWriteBytes = this.#nextWriteBytes;
    const bytes = this.#nextBytes;
    if (bytes === 0) return;
    this.#expected.push({ sequence, bytes, size: this.#nextSize });
    this.#expectedBytes += bytes;
    this.#node.expectedBytes += bytes;
    this.#nextBytes = 0;
  }

  /** Ends the forecast of a write that is answered, or blocked. `replyBytes` is 0 unless apply has written its reply. */
  ended(sequence: number, replyBytes: number): void {
    if (this.#expectedBytes === 0 || this.#expected[0]!.sequence !== sequence) return;
    const { bytes, size } = this.#expected.shift()!;
    size?.measured(replyBytes);
    // The writes that are woken now must see these replies in the budget.
    if (bytes > SHORT_REPLY_BYTES) this.#session.countOutput();
    this.#expectedBytes -= bytes;
    this.#node.release(bytes);
  }

  closed(): void {
    this.#expected.length = 0;
    this.#node.release(this.#expectedBytes);
    this.#expectedBytes = 0;
  }
}
