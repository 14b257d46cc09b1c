// Snapshots that the members with data have, as a witness knows them. It has no snapshot itself, so its log may be the
// only other copy of what a single member with data holds. Decides up to which snapshot that log may be cut.
//
// What must hold:
// - [all-hold-snapshot] A snapshot is chosen only if every voter with data has it or a later one, or can load it from a
//   shared object store. So the loss of one member loses nothing, and this member can bring any other up to date when
//   it leads.
// - [store-proved-shared] A store counts as shared once all voters with data have found the same snapshot in it: the
//   directive alone may name a local directory on each machine.
// - [chosen-stored] The chosen snapshot is stored with the log, so that it can be offered after a restart without
//   another member's help.
import type { LogStore } from '../../base/interfaces/log-store.ts';
import type { SnapshotOffer } from '../raft/types.ts';
import { namedValue, storedText } from './named-values.ts';

/** Newest published snapshot from which a member could start. */
export interface HeldSnapshot extends SnapshotOffer {
  /** True if the member found it in a configured object store, false if it is on the member's own disk. */
  readonly isInStore: boolean;
}

/** Name in the log store of `Stored`, as JSON. */
const HOLDERS = 'snapshot-holders';

interface Stored {
  /** Chosen snapshot, with its reference in hex. */
  readonly snapshot?: { readonly index: number; readonly term: number; readonly reference: string };
  /** Members that are known to share an object store. */
  readonly sharers: readonly number[];
}

export interface SnapshotHoldersOptions {
  readonly store: Pick<LogStore, 'meta'>;
  /** Returns the voters that have data, or are not known to have none. */
  readonly holders: () => readonly number[];
  /** Writes the values beside the log. */
  readonly persist: (meta: ReadonlyMap<string, Uint8Array>) => void;
}

export class SnapshotHolders {
  readonly #options: SnapshotHoldersOptions;
  /** Last report of each member, since this process began. */
  readonly #reports = new Map<number, HeldSnapshot>();
  #stored: Stored;

  constructor(options: SnapshotHoldersOptions) {
    this.#options = options;
    const text = storedText(options.store, HOLDERS);
    this.#stored = text === undefined ? { sharers: [] } : (JSON.parse(text) as Stored);
  }

  get chosen(): SnapshotOffer | undefined {
    const { snapshot } = this.#stored;
    return snapshot && { ...snapshot, reference: Buffer.from(snapshot.reference, 'hex') };
  }

  /** Member for whose snapshot the log waits while another member has a newer one; 0: none. */
  get laggard(): number {
    const holders = this.#options.holders();
    if (this.#shareStore(holders)) return 0;
    const indexOf = (id: number): number => this.#reports.get(id)?.index ?? 0;
    const [first = 0, ...others] = holders.toSorted((a, b) => indexOf(a) - indexOf(b));
    const cutTo = Math.max(indexOf(first), this.#stored.snapshot?.index ?? 0);
    return others.some((id) => indexOf(id) > cutTo) ? first : 0;
  }

  /** Takes a member's report, and chooses a newer snapshot if there is one that ends at `indexMax` or before. */
  receive(from: number, report: HeldSnapshot, indexMax: number): void {
    this.#reports.set(from, report);
    const holders = this.#options.holders();
    const reports = holders.flatMap((id) => this.#reports.get(id) ?? []).sort((a, b) => a.index - b.index);
    const haveAllReported = reports.length === holders.length;
    // The log publishes one snapshot for an entry at most. References to it differ between releases.
    if (haveAllReported && reports.every(({ index }) => index === report.index))
      this.#store({ ...this.#stored, sharers: holders.filter((id) => this.#reports.get(id)?.isInStore) });
    const isShared = this.#shareStore(holders);
    const safe = reports.filter(({ isInStore }, i) => (haveAllReported && i === 0) || (isShared && isInStore));
    const newest = safe.findLast(({ index }) => index <= indexMax);
    if (newest !== undefined) this.choose(newest);
  }

  /** Stores this snapshot as the chosen one, unless that is newer. */
  choose({ index, term, reference }: SnapshotOffer): void {
    if (index <= (this.#stored.snapshot?.index ?? 0)) return;
    this.#store({ ...this.#stored, snapshot: { index, term, reference: Buffer.from(reference).toString('hex') } });
  }

  #shareStore(holders: readonly number[]): boolean {
    return holders.every((id) => this.#stored.sharers.includes(id));
  }

  #store(stored: Stored): void {
    const text = JSON.stringify(stored);
    if (text === JSON.stringify(this.#stored)) return;
    this.#stored = stored;
    this.#options.persist(new Map([namedValue(HOLDERS, text)]));
  }
}
