// Room in the leader's log and on the members' disks, as far as this engine knows: from its own consensus, or from
// refusals by another leader. A full log takes only records that help to empty it (`essential`); the server asks before
// a write begins.
//
// What must hold:
// - A write is refused for a full log before it is proposed, or not at all.
// - After refusals by the leader, writes are tried again without an operator; a follower has no other way to learn that
//   there is room.
import type { Clock } from '../base/interfaces/clock.ts';
import type { SnapshotWish } from '../base/interfaces/link.ts';
import type { ForwardCode, ForwardFailure } from '../base/refusals/forward.ts';
import { Errors } from '../commands/errors.ts';
import type { CommandSpec } from '../commands/spec.ts';
import type { CommandTable } from '../commands/table.ts';
import { Args } from '../resp/args.ts';
import { parseRequestInto } from '../resp/multibulk.ts';
import { RecordKind, RecordView } from './machine/record-codec.ts';

/** Interval between trial batches after the leader has refused one. */
export const TRIAL_MS = 250;

type Shortage = Extract<ForwardCode, 'log-full' | 'disks-full'>;

export const isShortage = (reason: ForwardFailure): reason is Shortage =>
  reason === 'log-full' || reason === 'disks-full';
export const shortageError = (reason: Shortage): string => (reason === 'log-full' ? Errors.logFull : Errors.disksFull);

export interface LogQuotaHost {
  readonly leads: () => boolean;
  /** Returns the bytes of records that are not proposed yet. */
  readonly openBytes: () => number;
  readonly table: () => CommandTable;
}

export class LogQuota {
  readonly #clock: Clock;
  readonly #host: LogQuotaHost;
  #isOwnFull = false;
  /** Bytes that the disks can take beyond what is proposed. */
  #roomBytes = Infinity;
  #deletionBytes = 0;
  #leaderFullUntilMs = 0;
  /** Set while a snapshot should free the members' disks. Only a leader knows. */
  wish: SnapshotWish | undefined;
  /** Monotonic time at which each command was last refused. */
  readonly refusedMs = new Map<CommandSpec, number>();

  constructor(clock: Clock, host: LogQuotaHost) {
    this.#clock = clock;
    this.#host = host;
  }

  /** True if not even expiry and eviction have room. */
  get isFull(): boolean {
    return this.shortage(0, true) !== undefined;
  }

  /** Returns the reason why a write of so many bytes is refused, if it is. */
  shortage(bytes: number, isDeletion = false): Shortage | undefined {
    if (!this.#host.leads())
      return this.#leaderFullUntilMs > 0 && this.#clock.monotonicMs() < this.#leaderFullUntilMs
        ? 'log-full'
        : undefined;
    if (this.#isOwnFull) return 'log-full';
    const room = isDeletion ? Math.max(this.#roomBytes, this.#deletionBytes) : this.#roomBytes;
    return room === Infinity || this.#host.openBytes() + bytes < room ? undefined : 'disks-full';
  }

  /** Returns the same for records that are encoded already. Those that a full log takes have no shortage. */
  shortageOf(records: Uint8Array, count: number): Shortage | undefined {
    if (this.shortage(records.length) === undefined) return undefined;
    const specs = commandsIn(records, count, this.#host.table());
    if (specs.every((spec) => spec?.essential === true)) return undefined;
    return this.#refuse(specs, records.length);
  }

  /** Returns the error for a write of so many bytes, if it is refused. */
  refusal(spec: CommandSpec, bytes: number): string | undefined {
    if (this.shortage(bytes) === undefined) return undefined;
    const reason = this.#refuse([spec], bytes);
    return reason && shortageError(reason);
  }

  #refuse(specs: ReadonlyArray<CommandSpec | undefined>, bytes: number): Shortage | undefined {
    const reason = this.shortage(bytes, specs.every(onlyDeletes));
    if (reason === undefined) return undefined;
    const nowMs = this.#clock.monotonicMs();
    for (const spec of specs) if (spec !== undefined) this.refusedMs.set(spec, nowMs);
    return reason;
  }

  setFull(isFull: boolean): void {
    this.#isOwnFull = isFull;
  }

  setRoom(bytes: number, deletionBytes: number, wish: SnapshotWish | undefined): void {
    this.#roomBytes = bytes;
    this.#deletionBytes = deletionBytes;
    this.wish = wish;
  }

  proposed(bytes: number): void {
    this.#roomBytes -= bytes;
    this.#deletionBytes -= bytes;
  }

  refusedByLeader(reason: Shortage): void {
    // Disks without room for one batch may still take a smaller one.
    if (reason === 'log-full') this.#leaderFullUntilMs = this.#clock.monotonicMs() + TRIAL_MS;
  }

  leaderChanged(): void {
    this.#leaderFullUntilMs = 0;
  }
}

const view = new RecordView();
const args = new Args();

/** Returns true for the writes that Redis takes without memory, such as DEL, FLUSHALL and LPOP. */
const onlyDeletes = (spec: CommandSpec | undefined): boolean =>
  spec !== undefined && spec.flags.includes('write') && !spec.flags.includes('denyoom');

/**
 * Returns the commands of these records; undefined for a transaction or an unknown one. Settings and the cluster's own
 * records are left out: they always pass, so that reads go on.
 */
function commandsIn(records: Uint8Array, count: number, table: CommandTable): Array<CommandSpec | undefined> {
  const specs: Array<CommandSpec | undefined> = [];
  for (let at = 0, i = 0; i < count; i++) {
    view.read(records, at, records.length);
    if (view.kind === RecordKind.exec) specs.push(undefined);
    if (view.kind === RecordKind.command)
      specs.push(parseRequestInto(args, records, view.payload, view.end) ? table.lookup(args) : undefined);
    at = view.end;
  }
  return specs;
}
