// Decides whether a write that may need memory runs, waits or is refused. Eviction judges the memory.
//
// What must hold: waiting writes are tried again as soon as there is room, in order of arrival.
import { Errors } from '../commands/errors.ts';
import { isRefusedForMemory } from '../commands/memory-shortage.ts';
import type { CommandSpec } from '../commands/spec.ts';
import type { Args } from '../resp/args.ts';
import type { Eviction } from './eviction.ts';
import type { Transaction } from './sessions/transaction.ts';

export interface WritingSession {
  readonly transaction: Transaction;
  readonly db: number;
}

export const sizeOf = (args: Args): number => args.ends[args.count - 1]! - args.starts[0]!;

/**
 * Returns the size of the write that this command, or the transaction that it runs, would send; 0: it needs no memory.
 */
function growingBytes(transaction: Transaction, spec: CommandSpec, args: Args): number {
  if (spec.name === 'exec') return transaction.mayGrow() ? transaction.bytes : 0;
  return spec.flags.includes('denyoom') ? sizeOf(args) : 0;
}

const isRefusedAtLimit = (spec: CommandSpec): boolean => isRefusedForMemory(spec, false);

export interface MemoryJudges {
  /** Judges by maxmemory. */
  readonly eviction: Eviction;
  /** Judge the writes to one database once more, each by its own limit. */
  readonly caches: readonly Eviction[];
  /** Judges by the lowest memory ceiling, and never evicts. */
  readonly ceiling: Eviction;
}

export class MemoryGate<W extends WritingSession> {
  readonly #eviction: Eviction;
  readonly #caches: readonly Eviction[];
  readonly #ceiling: Eviction;
  readonly #ceilingError: () => string;
  readonly #resume: (writer: W) => void;
  readonly #queue: ReadonlySet<W>;
  /** Size of the write with which each writer has last had to wait. */
  readonly #bytes = new WeakMap<W, number>();

  /** `queue` has the writers at the gate `memory`. */
  constructor(
    { eviction, caches, ceiling }: MemoryJudges,
    ceilingError: () => string,
    queue: ReadonlySet<W>,
    resume: (writer: W) => void,
  ) {
    this.#eviction = eviction;
    this.#caches = caches;
    this.#ceiling = ceiling;
    this.#ceilingError = ceilingError;
    this.#queue = queue;
    this.#resume = resume;
  }

  /** Returns the error if memory is lacking. Queued commands are refused too, as in Redis. */
  refusal({ transaction, db }: W, spec: CommandSpec, args: Args): string | undefined {
    const bytes = growingBytes(transaction, spec, args);
    if (bytes === 0) return undefined;
    if (this.#eviction.segmentsAreFull) return Errors.segmentsFull;
    // A move is judged too, so that keys are evicted for it.
    const error = this.#limitError(db, bytes);
    if (error === undefined) return undefined;
    return (spec.name === 'exec' ? transaction.some(isRefusedAtLimit) : isRefusedAtLimit(spec)) ? error : undefined;
  }

  #limitError(db: number, bytes: number): string | undefined {
    if (this.#ceiling.isFull(bytes)) return this.#ceilingError();
    if (this.#eviction.isFull(bytes)) return Errors.oom;
    for (const cache of this.#caches) if (cache.covers(db) && cache.isFull(bytes)) return Errors.oom;
    return undefined;
  }

  /** Returns whether the command must wait for `resume`. */
  stalls(writer: W, spec: CommandSpec, args: Args): boolean {
    if (writer.transaction.active && spec.name !== 'exec') return false;
    // A script is never refused for lack of memory, since it may need none. But it waits for evictions.
    const bytes =
      spec.group === 'scripting' && spec.class === 'write'
        ? sizeOf(args)
        : growingBytes(writer.transaction, spec, args);
    if (bytes === 0 || !this.#mustWait(writer, bytes)) return false;
    this.#bytes.set(writer, bytes);
    return true;
  }

  #mustWait({ db }: W, bytes: number): boolean {
    if (this.#eviction.mustWait(bytes) || this.#ceiling.mustWait(bytes)) return true;
    for (const cache of this.#caches) if (cache.covers(db) && cache.mustWait(bytes)) return true;
    return false;
  }

  open(): void {
    if (this.#queue.size === 0) return;
    for (const writer of this.#queue) if (!this.#mustWait(writer, this.#bytes.get(writer)!)) this.#resume(writer);
  }
}
