// Holds what stands between MULTI and EXEC: the queued commands as RESP bytes, and the watch on the client's keys.
// The session and the machine carry out EXEC.
import { keyId } from '../../base/key-id.ts';
import { assert } from '../../base/assert.ts';
import { latin1Of } from '../../base/latin1.ts';
import { MiB, RECORD_BYTES_MAX } from '../../base/limits.ts';
import { RECORD_HEADER_BYTES } from '../../base/record-envelope.ts';
import type { Users } from '../../commands/acl/users.ts';
import type { ServerApi, SessionApi, SubscriptionQuery } from '../../commands/api.ts';
import { NO_SLOT } from '../../commands/cluster/slots.ts';
import { Errors } from '../../commands/errors.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import type { RecordBuilder, WatchedKey } from '../../engine/machine/record-codec.ts';
import type { Watch } from '../../engine/machine/watch-table.ts';
import { Args } from '../../resp/args.ts';
import { commandFrame } from '../../resp/frame.ts';
import { parseMultibulk, parseRequestInto } from '../../resp/multibulk.ts';
import type { ClientCounts } from '../info/client-counts.ts';
import type { QueuedCounts } from './queued-counts.ts';

/** Queued commands that EXEC has taken. */
export interface QueuedCommands {
  readonly hasWrite: boolean;
  /** Session commands are queued. Their effects (SELECT: the database) outlast the transaction. */
  readonly hasSession: boolean;
  readonly specs: readonly CommandSpec[];
  readonly count: number;
  readonly payloadBytes: number;
  /** Consecutive RESP multibulks. */
  readonly bytes: Uint8Array;
  /** The transaction has an id of HOLDFAST ONCE. */
  readonly hasId: boolean;
  /** Watch on the client's keys, which the taker must release. */
  readonly watch: Watch | undefined;
  fill(builder: RecordBuilder, watchedAt: number, watched: readonly WatchedKey[]): void;
}

/** Returns the error for a command or transaction that is too large for a log record. */
export function recordError(bytes: number): string | undefined {
  return bytes > RECORD_BYTES_MAX - RECORD_HEADER_BYTES
    ? `ERR the command is larger than the maximum log record (${RECORD_BYTES_MAX} bytes)`
    : undefined;
}

export const execAbortError = (reason: string): string =>
  `EXECABORT Transaction discarded because of: ${reason.replace(/^ERR /, '')}`;

/** Returns the command as the log must have it, or its error. */
export function loggedForm(
  { forLog }: CommandSpec,
  args: Args,
  server: ServerApi,
  session: SessionApi,
  users: Users,
): Args | string {
  const command = forLog?.(args, server, users, session);
  if (typeof command === 'string') return command;
  if (command === undefined) return args;
  const bytes = commandFrame(command);
  const logged = new Args();
  assert(parseRequestInto(logged, bytes, 0, bytes.length), 'a command that was just encoded must parse');
  const error = recordError(bytes.length);
  if (error !== undefined) return error;
  if (logged.is(0, 'ACL')) server.accounts.changesUsers(session, command);
  return logged;
}

/** Bytes of the `exec` payload's head, and of each watched key without its name. */
const EXEC_HEAD_BYTES = 16;
const WATCHED_HEAD_BYTES = 14;
/** Memory of a watched key without its name, which is stored twice. */
const WATCHED_KEY_BYTES = 350;
/** Memory of a queued command beside its bytes. */
const SPEC_BYTES = 8;
const EMPTY = new Uint8Array(0);

export class Transaction {
  active = false;
  /** A queued command was refused, so EXEC will be too. */
  aborted = false;
  /** Error that has aborted the transaction, if no queued command has got it as its reply. */
  #abortReason: string | undefined = undefined;
  count = 0;
  bytes = 0;
  #specs: CommandSpec[] = [];
  hasWrite = false;
  /** A queued command needs the other members' access clocks. */
  asksAccess = false;
  /** Id of HOLDFAST ONCE, set just before EXEC takes the queue. */
  id: Uint8Array | undefined = undefined;
  /** Set by HOLDFAST ATOMIC, just before EXEC takes the queue. */
  isAtomic = false;
  /** True from an atomic EXEC until the next MULTI. */
  wasAtomic = false;
  /** Database of the last queued SELECT that names an existing one. */
  selectedDb: number | undefined = undefined;
  /** Slot of the watched keys and queued commands, for statistics only. */
  slot = NO_SLOT;
  #hasSession = false;
  /** Set when EXEC first comes up, and kept while it runs. */
  counts: QueuedCounts | undefined = undefined;
  /** Queued commands in the first `bytes` bytes. An object for each would take ten times the memory. */
  #queued: Uint8Array = EMPTY;
  #watch: Watch | undefined;
  /** Watched keys as "number:key", to recognize a repeated WATCH. */
  readonly #watchedNames = new Set<string>();
  /** Counts of the node that include the watched keys; undefined while there are none. */
  #countedIn: ClientCounts | undefined;
  watchedBytes = 0;

  /** Returns whether a queued command may need more memory: EXEC is then refused if memory is short. */
  mayGrow(): boolean {
    return this.#specs.some((spec) => spec.flags.includes('denyoom'));
  }

  /** Returns whether the first command is HOLDFAST IMPORTED. Only apply judges the slots of such a transaction. */
  get isImport(): boolean {
    return this.#specs[0]?.name === 'imported';
  }

  /** Returns whether a queued command asks the other nodes. */
  asksNodes(): boolean {
    return this.#hasSession && this.#specs.some((spec) => spec.asksNodes !== undefined);
  }

  get hasPause(): boolean {
    return this.#hasSession && this.#specs.some((spec) => spec.name === 'pause');
  }

  /** Queued commands, as consecutive RESP multibulks. */
  get queuedBytes(): Uint8Array {
    return this.#queued.subarray(0, this.bytes);
  }

  get queued(): Pick<QueuedCommands, 'bytes' | 'specs'> {
    return { bytes: this.queuedBytes, specs: this.#specs };
  }

  /** Memory of the queue. The system backs the room of a large one only as it is written. */
  get memoryBytes(): number {
    if (this.#queued === EMPTY) return 0;
    return Math.min(this.#queued.length, Math.max(this.bytes, MiB)) + SPEC_BYTES * this.#specs.length;
  }

  get watchedCount(): number {
    return this.#watchedNames.size;
  }

  /** Aborts or discards the transaction after a refusal. Returns the error for the client. */
  refuse(spec: CommandSpec | undefined, text: string): string {
    if (spec?.name !== 'exec') {
      if (this.active) this.abort();
      return text;
    }
    this.discard();
    // A client that follows MOVED must recognize it.
    return /^(?:MOVED|CROSSSLOT) /.test(text) ? text : execAbortError(text);
  }

  /** Reply to the EXEC of an aborted transaction. */
  get abortError(): string {
    return this.#abortReason === undefined ? Errors.execAbort : execAbortError(this.#abortReason);
  }

  begin(): void {
    assert(!this.active, 'MULTI must not be nested');
    this.active = true;
    this.wasAtomic = false;
    this.counts = undefined;
  }

  abort(reason?: string): void {
    this.aborted = true;
    this.#abortReason = reason;
  }

  /** Aborts the transaction, and frees its queue. */
  drop(reason: string): void {
    this.abort(reason);
    this.#queued = EMPTY;
    this.#specs = [];
    this.bytes = 0;
  }

  queue(spec: CommandSpec, bytes: Uint8Array, start: number, end: number): void {
    this.count++;
    if (this.aborted) return;
    if (this.bytes + end - start > RECORD_BYTES_MAX - 1024 * 1024) {
      this.aborted = true;
      return;
    }
    this.#specs.push(spec);
    if (spec.class === 'write') this.hasWrite = true;
    if (spec.asksAccess === true) this.asksAccess = true;
    if (spec.class === 'session') this.#hasSession = true;
    const length = this.bytes + end - start;
    if (length > this.#queued.length) {
      const grown = new Uint8Array(Math.max(length, 2 * this.#queued.length));
      grown.set(this.#queued.subarray(0, this.bytes));
      this.#queued = grown;
    }
    this.#queued.set(bytes.subarray(start, end), this.bytes);
    this.bytes = length;
  }

  /** Notes a queued SELECT: the rights for the commands behind it depend on their database. */
  select(db: number, databases: number): void {
    if (db >= 0 && db < databases) this.selectedDb = db;
  }

  some(test: (spec: CommandSpec, args: Args) => boolean): boolean {
    const args = new Args();
    let at = 0;
    return this.#specs.some((spec) => {
      at = parseMultibulk(args, this.#queued, at, this.bytes, 0x7fff_ffff, 0x7fff_ffff);
      return test(spec, args);
    });
  }

  /** Yields the queued commands. The arguments are valid only until the next one. */
  *commands(): Generator<readonly [CommandSpec, Args]> {
    const args = new Args();
    let at = 0;
    for (const spec of this.#specs) {
      at = parseMultibulk(args, this.#queued, at, this.bytes, 0x7fff_ffff, 0x7fff_ffff);
      yield [spec, args];
    }
  }

  /** Returns what the queued commands ask the other nodes. */
  queries(): SubscriptionQuery[] {
    const queries: SubscriptionQuery[] = [];
    for (const [spec, args] of this.commands()) if (spec.asksNodes !== undefined) queries.push(spec.asksNodes(args));
    return queries;
  }

  watch(db: number, key: Uint8Array, open: () => Watch, counts: ClientCounts): void {
    const name = keyId(db, latin1Of(key));
    if (this.#watchedNames.has(name)) return;
    counts.watched(name, this.#watchedNames.size === 0);
    this.#countedIn = counts;
    this.#watchedNames.add(name);
    this.watchedBytes += WATCHED_KEY_BYTES + 2 * key.length;
    (this.#watch ??= open()).add(db, key);
  }

  unwatch(): void {
    this.slot = NO_SLOT;
    this.#watch?.release();
    this.#watch = undefined;
    this.#countedIn?.unwatched(this.#watchedNames);
    this.#countedIn = undefined;
    this.#watchedNames.clear();
    this.watchedBytes = 0;
  }

  discard(): void {
    this.active = false;
    this.aborted = false;
    this.#abortReason = undefined;
    this.count = 0;
    this.bytes = 0;
    this.#specs = [];
    this.hasWrite = false;
    this.asksAccess = false;
    this.id = undefined;
    this.isAtomic = false;
    this.selectedDb = undefined;
    this.#hasSession = false;
    this.#queued = EMPTY;
    this.unwatch();
  }

  /** Returns the queue and starts a new one. */
  take(): QueuedCommands {
    const watch = this.#watch;
    this.#watch = undefined;
    const bytes = this.queuedBytes;
    const { count, hasWrite, id, isAtomic } = this;
    this.wasAtomic = isAtomic;
    const specs = this.#specs;
    const hasSession = this.#hasSession;
    let payloadBytes = EXEC_HEAD_BYTES + bytes.length + (id === undefined ? 0 : 1 + id.length);
    for (const { key } of watch?.names ?? []) payloadBytes += WATCHED_HEAD_BYTES + key.length;
    this.discard();
    return {
      hasWrite,
      hasSession,
      specs,
      payloadBytes,
      count,
      bytes,
      hasId: id !== undefined,
      watch,
      fill(builder, watchedAt, watched) {
        if (isAtomic) builder.setAtomic();
        if (id !== undefined) builder.putId(id, 0, id.length);
        builder.uint53(watchedAt);
        builder.uint32(watched.length);
        builder.uint32(count);
        for (const { db, key, version } of watched) {
          builder.uint16(db);
          builder.uint53(version);
          builder.uint32(key.length);
          builder.put(key, 0, key.length);
        }
        builder.put(bytes, 0, bytes.length);
      },
    };
  }
}
