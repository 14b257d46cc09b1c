// Serves reads that found nothing and wait for a key to change (XREAD with BLOCK). They depend only on what this node
// applies, so the log has nothing about them. Owns the waiting reads and their timeouts.
//
// What must hold:
// - A waiting read has the only unanswered place in its client's replies. It gets one answer: the data, or the reason
//   why the wait ended. Only a node that stops, or cannot serve, closes its connection instead.
// - A read sees the state after each record that changes one of its keys, as it does after each command in Redis.
import { keyId } from '../../base/key-id.ts';
import { LocalFault } from '../../base/assert.ts';
import type { Timer } from '../../base/interfaces/clock.ts';
import { slotOfName } from '../../commands/cluster/slots.ts';
import type { CommandContext, LocalWait } from '../../commands/context.ts';
import { Errors, tooManyWaitError } from '../../commands/errors.ts';
import { waitingLimits } from '../../engine/machine/waiters.ts';
import type { Reply } from '../../resp/reply.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { GuardedChanges } from '../../store/keyspace/guarded-changes.ts';
import type { KeyChanges } from '../../store/keyspace/keyspace-context.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import type { ServerHost } from '../host.ts';
import type { Blocked } from './session-view.ts';

type Host = Pick<
  ServerHost,
  'engine' | 'failed' | 'flush' | 'guard' | 'keyspace' | 'local' | 'monotonicMs' | 'options' | 'resumeSoon' | 'tracking'
>;

/** Longest delay that a timer supports. */
const TIMER_MS_MAX = 2 ** 31 - 1;

interface BlockedRead extends Blocked {
  readonly wait: LocalWait;
  /** Positions of changed keys. */
  readonly changed: Set<number>;
  timer: Timer | undefined;
  /** Error that ends the wait; '' means a timeout. */
  end: string | undefined;
}

export class BlockedReads implements KeyChanges {
  readonly #server: Host;
  readonly #all = new Map<number, BlockedRead>();
  readonly #byKey = new Map<string, Map<BlockedRead, number>>();
  /** Reads that may have an answer now. */
  readonly #ready = new Set<BlockedRead>();
  #keyspace: Keyspace | undefined;
  #isLeaving = false;
  /** Keys and bytes of all waiting reads. They have the same limits as the machine's waiters, on each node. */
  #keys = 0;
  #bytes = 0;
  readonly #changeListener = new GuardedChanges(this, (thrown) => {
    if (thrown instanceof LocalFault) throw thrown;
    for (const { session } of [...this.#all.values()]) this.#server.failed(session, thrown);
  });

  constructor(server: Host) {
    this.#server = server;
  }

  get size(): number {
    return this.#all.size;
  }

  get byKey(): ReadonlyMap<string, unknown> {
    return this.#byKey;
  }

  /** True if `serve` has something to do. */
  get areWoken(): boolean {
    return this.#ready.size > 0;
  }

  has(session: number): boolean {
    return this.#all.has(session);
  }

  /** Blocks the session, whose read has found nothing. Its reply must be next. */
  begin({ session, db, command }: Blocked, wait: LocalWait, writer: () => Reply): void {
    if (session.closing) return;
    if (session.inputHasEnded) return session.close();
    const limits = waitingLimits(this.#server.engine.machine);
    if (this.#keys + wait.keys.length > limits.keys || this.#bytes + command.length > limits.bytes)
      return writer().error(tooManyWaitError(limits));
    this.#keys += wait.keys.length;
    this.#bytes += command.length;
    const read: BlockedRead = { session, db, command, wait, changed: new Set(), timer: undefined, end: undefined };
    this.#all.set(session.id, read);
    wait.keys.forEach((key, i) => {
      const name = keyId(db, key);
      const waiting = this.#byKey.get(name) ?? new Map<BlockedRead, number>();
      if (!waiting.has(read)) this.#byKey.set(name, waiting.set(read, i));
    });
    if (wait.timeoutMs > 0) this.#time(read, wait.timeoutMs);
    if (wait.keys.length > 0) this.#onChange();
    const run = (): boolean => {
      if (!this.#answer(read, writer)) return false;
      this.#forget(read);
      return true;
    };
    session.order.wait({ after: session.order.sent, run, giveUp: (error) => writer().error(error) });
    if (this.#isLeaving) return this.#hangUp(read);
    // Keep reading, to notice the end of the client's input.
    this.#server.resumeSoon(session);
  }

  #answer(read: BlockedRead, writer: () => Reply): boolean {
    const { changed, db, session, wait } = read;
    const end = read.end ?? this.#foreignError(read);
    if (end === '') writer().nullArray();
    else if (end !== undefined) writer().error(end);
    if (end !== undefined) return true;
    const places = [...changed];
    changed.clear();
    const isAnswered = places.some((i) =>
      this.#server.local.retryRead(session, writer(), db, (context: CommandContext) => wait.tryRead(context, i)),
    );
    // The change that woke the read has ended the tracking of its key.
    if (isAnswered) this.#server.tracking.read(session, wait.keys, true);
    return isAnswered;
  }

  #forget(read: BlockedRead): void {
    const { db, session, timer, wait } = read;
    if (!this.#all.delete(session.id)) return;
    this.#keys -= wait.keys.length;
    this.#bytes -= read.command.length;
    timer?.cancel();
    this.#server.tracking.choose(session, false);
    this.#ready.delete(read);
    for (const key of wait.keys) {
      const name = keyId(db, key);
      const waiting = this.#byKey.get(name);
      waiting?.delete(read);
      if (waiting?.size === 0) this.#byKey.delete(name);
    }
    // Waiting doesn't count as idleness for `timeout`.
    session.lastActiveMs = this.#server.monotonicMs();
    if (this.#byKey.size === 0) this.#keyspace?.listen(this.#changeListener, false);
  }

  #time(read: BlockedRead, leftMs: number): void {
    const partMs = Math.min(leftMs, TIMER_MS_MAX);
    read.timer = this.#server.options.clock.after(partMs, () => {
      if (leftMs > partMs) this.#time(read, leftMs - partMs);
      else this.#end(read, '');
      this.#server.flush();
    });
  }

  #end(read: BlockedRead, why: string): void {
    read.end ??= why;
    this.#ready.add(read);
  }

  /** Lets a read that waits for no key look again. */
  wake(session: number): void {
    const read = this.#all.get(session);
    if (read?.wait.keys.length === 0) this.#come(read, 0);
  }

  unblock(session: number, withError: boolean): boolean {
    const read = this.#all.get(session);
    if (read === undefined || read.end !== undefined) return false;
    this.#end(read, withError ? Errors.unblocked : '');
    return true;
  }

  endForbidden(isForbidden: (blocked: Blocked) => boolean): void {
    for (const read of this.#all.values())
      if (read.end === undefined && isForbidden(read)) this.#end(read, Errors.waitForbidden);
  }

  closed(session: number): void {
    const read = this.#all.get(session);
    if (read !== undefined) this.#forget(read);
  }

  /** Disconnects the waiting clients before this node stops. */
  leave(): void {
    this.#isLeaving = true;
    for (const read of this.#all.values()) this.#hangUp(read);
  }

  dismiss(session: number): void {
    const read = this.#all.get(session);
    if (read !== undefined) this.#hangUp(read);
  }

  #hangUp(read: BlockedRead): void {
    this.#forget(read);
    read.session.hangUp();
  }

  stay(): void {
    this.#isLeaving = false;
  }

  /** Answers reads whose data have come. Must not run inside apply. */
  serve(): void {
    for (const read of this.#ready) {
      this.#ready.delete(read);
      this.#server.guard(read.session, () => read.session.order.advance());
      if (!this.#all.has(read.session.id)) read.session.progressed();
    }
  }

  /** Checks all reads again if a snapshot has replaced the keyspace. */
  stateChanged(): void {
    if (this.#byKey.size === 0 || !this.#server.engine.machine.bootstrapped || this.#keyspace === this.#server.keyspace)
      return;
    this.#onChange();
    for (const read of this.#all.values()) read.wait.keys.forEach((_, i) => this.#come(read, i));
  }

  /** Ends the reads of keys that this cluster no longer has. */
  slotsChanged(): void {
    for (const read of this.#all.values()) {
      const error = this.#foreignError(read);
      if (error !== undefined) this.#end(read, error);
    }
  }

  #foreignError({ session, wait }: BlockedRead): string | undefined {
    const { slots } = this.#server.engine.machine;
    if (!slots.isPartial) return undefined;
    const foreign = wait.keys.map(slotOfName).find((slot) => !slots.isOwned(slot));
    return foreign === undefined ? undefined : slots.redirect(foreign, session.id);
  }

  #onChange(): void {
    const { keyspace } = this.#server;
    if (this.#keyspace !== keyspace) this.#keyspace?.listen(this.#changeListener, false);
    this.#keyspace = keyspace;
    keyspace.listen(this.#changeListener, true);
  }

  #come(read: BlockedRead, i: number): void {
    read.changed.add(i);
    this.#ready.add(read);
  }

  // --- KeyChanges

  added(): void {}

  changed(db: number, key: Handle): void {
    const waiting = this.#byKey.get(keyId(db, this.#keyspace!.keyText(key)));
    if (waiting !== undefined) for (const [read, i] of waiting) this.#come(read, i);
  }

  /** Removed keys have nothing to read. */
  removed(): void {}

  /** A standby's new copy may have taken the database's place. */
  cleared(db: number): void {
    this.swapped(db, db);
  }

  swapped(a: number, b: number): void {
    for (const read of this.#all.values())
      if (read.db === a || read.db === b) read.wait.keys.forEach((_, i) => this.#come(read, i));
  }
}
