// Outcome of this node's proposals and forwards: finds those that an applied entry contains, and those that it proves
// to be lost. Owns the count of applied bytes that consensus has not been told.
import { EntryKind, entryKind, entryRecordCount } from '../base/entry.ts';
import { heldBytesOf } from '../base/held-bytes.ts';
import type { Clock } from '../base/interfaces/clock.ts';
import type { CommittedEntry } from '../base/interfaces/link.ts';
import { waitersOfEntry } from './batches.ts';
import type { Machine } from './machine/machine.ts';
import type { Origin } from './machine/record-codec.ts';
import type { Forward, OutboundForwards } from './outbound-forwards.ts';
import type { Proposal, Proposals } from './proposals.ts';
import type { WriteTimings } from './write-timings.ts';

export const NOT_APPLIED = 'CLUSTERDOWN the leader changed before this write was committed; it was not applied';

export class ProposalResolver {
  readonly #machine: Machine;
  readonly #clock: Clock;
  readonly #proposals: Proposals;
  readonly #forwards: OutboundForwards;
  readonly #timings: WriteTimings;
  readonly #fail: (waiters: Uint32Array, error: string) => void;
  readonly #repeat: (lost: readonly Forward[]) => void;
  /** Own proposal behind the entry that is being applied, if any. */
  #own: Proposal | undefined;
  #lost: Proposal | undefined;
  #receivedMs = 0;
  #termBefore = 0;
  #bytes = 0;
  /** Records in own entries since the reader last set this to 0. */
  ownRecords = 0;

  constructor(
    machine: Machine,
    clock: Clock,
    proposals: Proposals,
    forwards: OutboundForwards,
    timings: WriteTimings,
    fail: (waiters: Uint32Array, error: string) => void,
    repeat: (lost: readonly Forward[]) => void,
  ) {
    this.#machine = machine;
    this.#clock = clock;
    this.#proposals = proposals;
    this.#forwards = forwards;
    this.#timings = timings;
    this.#fail = fail;
    this.#repeat = repeat;
  }

  begin({ index, proposal, bytes }: CommittedEntry): Uint8Array {
    this.#lost = this.#proposals.at(index);
    const own = proposal === 0 ? undefined : this.#proposals.take(proposal);
    this.#own = own;
    this.#termBefore = this.#machine.appliedTerm;
    if (own === undefined) return bytes;
    this.#receivedMs = this.#clock.monotonicMs();
    this.ownRecords += entryRecordCount(own.entry);
    // Consensus sends the bytes if records of the entry were refused since.
    return bytes.length === 0 ? own.entry : bytes;
  }

  /**
   * Settles proposals and forwards by an applied entry. Returns its bytes if the proposer owns them and nothing else
   * refers to them.
   */
  end(committed: CommittedEntry, origin: Origin): Uint8Array | undefined {
    const { term } = committed;
    const own = this.#own;
    const lost = this.#lost;
    const entry = own?.entry;
    this.#bytes += heldBytesOf(committed.bytes.length === 0 && entry !== undefined ? entry : committed.bytes);
    // No client waits for the entry that begins a cluster.
    if (own !== undefined && entryKind(own.entry) === EntryKind.commands)
      this.#timings.applied(own.openedMs, own.proposedMs, committed, this.#receivedMs, this.#clock.monotonicMs());
    if (lost !== undefined && lost !== own) {
      this.#proposals.drop(lost);
      this.#fail(waitersOfEntry(lost.entry, origin), NOT_APPLIED);
    }
    if (term > this.#termBefore) {
      this.#repeat(this.#forwards.takeBefore(term));
      for (const cut of this.#proposals.takeBefore(term)) this.#fail(waitersOfEntry(cut.entry, origin), NOT_APPLIED);
    }
    const isKept = this.#machine.bootstrapped && this.#machine.keyspace.tookOffer();
    return isKept ? undefined : entry;
  }

  /** Returns the memory of the entries applied since the last call that returned any; 0 while it is below `least`. */
  takeBytes(least: number): number {
    if (this.#bytes < least) return 0;
    const bytes = this.#bytes;
    this.#bytes = 0;
    return bytes;
  }
}
