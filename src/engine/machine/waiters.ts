// Blocking commands that found nothing and wait for a key: state of the machine, in the log's order, the same on every
// node. Owns who waits for which key, and which of these keys have changed since they were last served.
//
// What must hold: a client waits in one command at a time; a node has waiting clients only since its last start; the
// first to wait for a key is served first.
import { keyId } from '../../base/key-id.ts';
import { WAITING_LIMITS_MAX, type WaitingLimits, waitingLimitsOf } from '../../base/memory-needs.ts';
import type { ReplicatedSettings } from '../../base/replicated-settings.ts';
import type { Wait } from '../../commands/context.ts';
import { Errors } from '../../commands/errors.ts';
import { type MachinePart, type PartSource, type SavedParts, sidecarError } from '../../commands/machine-part.ts';
import type { Old } from '../../old/old.ts';
import type { Args } from '../../resp/args.ts';
import type { Reply } from '../../resp/reply.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import type { KeyChanges } from '../../store/keyspace/keyspace-context.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { type ByteSpan, ValueType } from '../../store/keyspace/types.ts';
import { type Origin, PayloadReader, readClient, type RecordView, UnblockReason } from './record-codec.ts';

/** Identity of a waiting command, as in the envelope of its record. */
export interface WaitingSession {
  readonly node: number;
  readonly boot: number;
  readonly session: number;
  readonly sequence: number;
}

export interface Waiter extends WaitingSession {
  readonly protocol: 2 | 3;
  readonly db: number;
  /** Command as it stands in its record. */
  readonly command: Uint8Array;
  /** Type of the values that the command takes. */
  readonly type: ValueType;
  /** Keys, as latin1, with their places among the arguments. */
  readonly keys: ReadonlyArray<readonly [number, string]>;
  /**
   * Consumer group for which the command reads a stream: if one reader finds nothing, the others of its group don't
   * either.
   */
  readonly group?: string | undefined;
  /** Idle time from which the command claims pending entries, so that time alone can serve it. */
  readonly claimMs?: number | undefined;
}

/** Destination of the replies to waiting commands. */
export interface WaitingSink {
  /**
   * Returns the writer for the reply; undefined for clients of other nodes. Without `endWaiting` nothing was written,
   * and the client waits on.
   */
  beginWaiting(client: Waiter): Reply | undefined;
  endWaiting(client: Waiter): void;
}

/** Returns true for types that commands wait for. */
const isWaitedFor = (type: ValueType): boolean =>
  type === ValueType.list || type === ValueType.zset || type === ValueType.stream;
/** Returns true for readers of a group, which are also notified when their stream is deleted or replaced. */
const isNotifiedOfEnd = ({ group }: Waiter): boolean => group !== undefined;

const UNBLOCK_ERRORS: ReadonlyMap<UnblockReason, string> = new Map([
  [UnblockReason.asked, Errors.unblocked],
  [UnblockReason.forbidden, Errors.waitForbidden],
]);

/** Returns the limits in force. They follow the heap that every member can spare, which the log has for scripts. */
export function waitingLimits({ old, settings }: { old: Old; settings: ReplicatedSettings }): WaitingLimits {
  if (old.waitsIgnoreMemory) return WAITING_LIMITS_MAX;
  return waitingLimitsOf(settings['script-bytes-ceiling'] || settings['script-bytes-max']);
}

export class Waiters implements KeyChanges, Iterable<Waiter>, MachinePart {
  readonly #all = new Set<Waiter>();
  /** Waiting commands by database and key, each with the key's place among its arguments. */
  readonly #byKey = new Map<number, Map<string, Map<Waiter, number>>>();
  readonly #bySession = new Map<number, Waiter[]>();
  /** Boot of each node's clients. */
  readonly #boots = new Map<number, number>();
  /** Keys that changed, in that order. */
  readonly #ready = new Set<string>();
  /**
   * Log times from which commands with `claimMs` may find an entry; never too late. They only tell a node when to write
   * a record (UnblockReason.due), so they are no state of the machine: after a snapshot all are 0.
   */
  readonly #dueMs = new Map<Waiter, number>();
  #keyspace: Keyspace | undefined;
  #keys = 0;
  #bytes = 0;
  #groupReaders = 0;
  /** True while a client is answered because a record has ended its wait. Only the client's node looks at it. */
  isUnblocking = false;
  /** Returns whether the pops of a key are held back. Its clients wait on, in their order, until `recheckAll`. */
  readonly #isHeld: (key: ByteSpan) => boolean;

  constructor(isHeld: (key: ByteSpan) => boolean) {
    this.#isHeld = isHeld;
  }

  get size(): number {
    return this.#all.size;
  }

  [Symbol.iterator](): Iterator<Waiter> {
    return this.#all.values();
  }

  /** Sets the keyspace to watch, from the next change on. It reports changes only while a client waits. */
  watch(keyspace: Keyspace | undefined): void {
    if (keyspace === this.#keyspace) return;
    this.#keyspace?.listen(this, false);
    this.#keyspace = keyspace;
    if (this.#all.size > 0) keyspace?.listen(this, true);
  }

  add(waiter: Waiter, dueMs = 0): void {
    this.#all.add(waiter);
    if (waiter.claimMs !== undefined) this.#dueMs.set(waiter, dueMs);
    this.#keys += waiter.keys.length;
    if (isNotifiedOfEnd(waiter)) this.#groupReaders++;
    this.#bytes += waiter.command.length;
    this.#boots.set(waiter.node, waiter.boot);
    const byKey = this.#byKey.get(waiter.db) ?? new Map<string, Map<Waiter, number>>();
    this.#byKey.set(waiter.db, byKey);
    for (const [place, key] of waiter.keys) {
      const waiting = byKey.get(key);
      if (waiting === undefined) byKey.set(key, new Map<Waiter, number>().set(waiter, place));
      else if (!waiting.has(waiter)) waiting.set(waiter, place);
    }
    this.#bySession.set(waiter.session, [...(this.#bySession.get(waiter.session) ?? []), waiter]);
    if (this.#all.size === 1) this.#keyspace?.listen(this, true);
  }

  remove(waiter: Waiter): void {
    if (!this.#all.delete(waiter)) return;
    this.#dueMs.delete(waiter);
    this.#keys -= waiter.keys.length;
    if (isNotifiedOfEnd(waiter)) this.#groupReaders--;
    this.#bytes -= waiter.command.length;
    const byKey = this.#byKey.get(waiter.db)!;
    for (const [, key] of waiter.keys) {
      const waiting = byKey.get(key);
      if (waiting?.size === 1 && waiting.has(waiter)) byKey.delete(key);
      else waiting?.delete(waiter);
    }
    const others = this.#bySession.get(waiter.session)!.filter((other) => other !== waiter);
    if (others.length > 0) this.#bySession.set(waiter.session, others);
    else this.#bySession.delete(waiter.session);
    if (this.#all.size === 0) this.#keyspace?.listen(this, false);
  }

  clear(): void {
    for (const waiter of this.#all) this.remove(waiter);
    this.#ready.clear();
  }

  /** Lets the command of this record wait. Returns false if too much waits already. */
  begin(
    { node, boot, session, sequence, protocol, db, bytes, payload, end }: RecordView,
    args: Args,
    { claimMs, dueMs, group, keys: places, type }: Wait,
    limits: WaitingLimits,
  ): boolean {
    if (this.#keys + places.length > limits.keys || this.#bytes + end - payload > limits.bytes) return false;
    const keys = places.map((place) => [place, args.latin1(place)] as const);
    this.add(
      {
        node,
        boot,
        session,
        sequence,
        protocol,
        db,
        type,
        command: bytes.slice(payload, end),
        keys,
        ...(group === undefined ? {} : { group }),
        ...(claimMs === undefined ? {} : { claimMs }),
      },
      dueMs,
    );
    return true;
  }

  /** Returns whether an entry may have become idle enough for this command. */
  isDue(waiter: Waiter, nowMs: number): boolean {
    return (this.#dueMs.get(waiter) ?? Infinity) <= nowMs;
  }

  /**
   * Ends waits that this record shows to be over: a client that sends another command waits no more, and a restarted
   * node has none of its earlier clients.
   */
  endEarlier(record: RecordView): void {
    this.#endOtherBoots(record);
    const waiter = this.#of(record);
    if (waiter !== undefined) this.remove(waiter);
  }

  #endOtherBoots({ node, boot }: Origin): void {
    if ((this.#boots.get(node) ?? boot) === boot) return;
    for (const waiter of this.#all) if (waiter.node === node) this.remove(waiter);
    this.#boots.delete(node);
  }

  #of({ node, boot, session }: Omit<WaitingSession, 'sequence'>): Waiter | undefined {
    return this.#bySession.get(session)?.find((waiter) => waiter.node === node && waiter.boot === boot);
  }

  unblock(record: RecordView, sink: WaitingSink): void {
    const reader = new PayloadReader(record.bytes, record.payload, record.end);
    const reason = reader.uint32() as UnblockReason;
    for (let left = reader.uint32(); left > 0; left--) {
      const client = readClient(reader);
      if (reason === UnblockReason.otherBoots) {
        this.#endOtherBoots(client);
        continue;
      }
      const waiter = this.#of(client);
      if (waiter?.sequence !== client.sequence) continue;
      if (reason === UnblockReason.due) {
        this.#dueMs.set(waiter, Infinity);
        for (const [, key] of waiter.keys) this.#ready.add(keyId(waiter.db, key));
        continue;
      }
      this.remove(waiter);
      const error = UNBLOCK_ERRORS.get(reason);
      // A lost client gets no reply. Its node closes the connection, if there still is one.
      if (error === undefined && reason !== UnblockReason.timeout) continue;
      const reply = sink.beginWaiting(waiter);
      if (reply === undefined) continue;
      if (error === undefined) reply.nullArray();
      else reply.error(error);
      this.isUnblocking = true;
      sink.endWaiting(waiter);
      this.isUnblocking = false;
    }
  }

  /** Ends all waits with this error. */
  endAll(sink: WaitingSink, error: string): void {
    for (const waiter of this.#all) {
      const reply = sink.beginWaiting(waiter);
      reply?.error(error);
      if (reply !== undefined) sink.endWaiting(waiter);
    }
    this.clear();
  }

  // --- KeyChanges

  added(): void {}

  changed(db: number, key: Handle): void {
    if (!isWaitedFor(this.#keyspace!.type(key))) return;
    const text = this.#keyspace!.keyText(key);
    if (this.#byKey.get(db)?.has(text) !== true) return;
    const { journal } = this.#keyspace!;
    const id = keyId(db, text);
    if (journal.isOpen && !this.#ready.has(id)) journal.onUndo(() => this.#ready.delete(id));
    this.#ready.add(id);
  }

  removed(db: number, key: Handle): void {
    if (this.#keyspace!.type(key) === ValueType.stream) this.changed(db, key);
  }

  cleared(db: number): void {
    this.#recheck([db]);
  }

  swapped(a: number, b: number): void {
    this.#recheck([a, b]);
  }

  /** Offers all keys to their waiting commands again. */
  recheckAll(): void {
    this.#recheck([...this.#byKey.keys()]);
  }

  #recheck(databases: readonly number[]): void {
    // Follows the order of the waiters, which a snapshot keeps.
    for (const waiter of this.#all) {
      const { db, keys } = waiter;
      if (!databases.includes(db)) continue;
      for (const [, key] of keys) {
        const bytes = Buffer.from(key, 'latin1');
        if (isNotifiedOfEnd(waiter) || this.#keyspace!.database(db).find(bytes, 0, bytes.length) !== 0)
          this.#ready.add(keyId(db, key));
      }
    }
  }

  get hasReady(): boolean {
    return this.#ready.size > 0;
  }

  /**
   * Offers each changed key, while it exists, to the commands that wait for a value of its type, in their order; then
   * the keys that change thereby. `serve` gets the key's place among the arguments, and returns the command's wait if
   * it goes on.
   */
  serve(serve: (waiter: Waiter, place: number) => Wait | undefined): void {
    for (const name of this.#ready) {
      this.#ready.delete(name);
      const colon = name.indexOf(':');
      const number = Number(name.slice(0, colon));
      const text = name.slice(colon + 1);
      const waiting = this.#byKey.get(number)?.get(text);
      if (waiting === undefined) continue;
      const keyspace = this.#keyspace!;
      const db = keyspace.database(number);
      const key = Buffer.from(text, 'latin1');
      const isHeld = this.#isHeld({ bytes: key, start: 0, end: key.length });
      // Readers of a group that found nothing, by group and claim: those like them would find nothing either.
      const idle = new Map<string, Wait>();
      for (const [waiter, place] of waiting) {
        const found = db.find(key, 0, key.length);
        const isOffered = found !== 0 && (!isHeld || keyspace.type(found) === ValueType.stream);
        if (!isOffered && this.#groupReaders === 0) break;
        const isThere = isOffered && keyspace.type(found) === waiter.type;
        if (!(isThere || isNotifiedOfEnd(waiter))) continue;
        const like = waiter.group === undefined ? undefined : `${waiter.claimMs ?? ''}:${waiter.group}`;
        const wait = (like === undefined ? undefined : idle.get(like)) ?? serve(waiter, place);
        if (wait === undefined) this.remove(waiter);
        else if (like !== undefined) idle.set(like, wait);
        if (wait?.dueMs !== undefined) this.#dueMs.set(waiter, Math.min(wait.dueMs, this.#dueMs.get(waiter)!));
      }
    }
  }

  // --- MachinePart

  get digestText(): string {
    let text = '';
    for (const { node, boot, session, sequence, protocol, db, command } of this)
      text += `waits=${[node, boot, session, sequence, protocol, db].join()},${Buffer.from(command).toString('latin1')};`;
    return text;
  }

  /** Saves the longest wait first, and the commands in base64. */
  save(): SavedParts {
    const waiters = Array.from(this, (waiter) => ({
      ...waiter,
      command: Buffer.from(waiter.command).toString('base64'),
    }));
    return { fields: waiters.length === 0 ? {} : { waiters } };
  }

  load({ fields }: PartSource): void {
    const saved = (fields['waiters'] ?? []) as ReadonlyArray<Omit<Waiter, 'command'> & { readonly command: string }>;
    const waiters = saved.map((waiter) => ({
      ...waiter,
      command: new Uint8Array(Buffer.from(waiter.command, 'base64')),
    }));
    if (!waiters.every(isWaiter)) throw sidecarError('its list of blocked clients is damaged');
    this.clear();
    for (const waiter of waiters) this.add(waiter);
  }

  beginCluster(): void {
    this.clear();
  }
}

function isWaiter({
  node,
  boot,
  session,
  sequence,
  protocol,
  db,
  type,
  command,
  keys,
  group,
  claimMs,
}: Waiter): boolean {
  const hasKeys =
    Array.isArray(keys) &&
    keys.length > 0 &&
    keys.every(([place, key]) => Number.isSafeInteger(place) && typeof key === 'string');
  if (group !== undefined && typeof group !== 'string') return false;
  if (claimMs !== undefined && !Number.isSafeInteger(claimMs)) return false;
  return (
    [node, boot, session, sequence, db, type].every(Number.isSafeInteger) &&
    (protocol === 2 || protocol === 3) &&
    command.length > 0 &&
    hasKeys
  );
}
