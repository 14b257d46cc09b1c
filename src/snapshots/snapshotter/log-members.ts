// Tracks the cluster's members by the log, since they may change after the snapshotter was configured.
//
// What must hold: members are reported only once the log is proven to be the archive's (same-log.ts). An archive of
// another cluster with the same id names other members, and their log would match it.
import { type ConfigurationAt, decodeConfiguration, type MemberAddress } from '../../base/configuration.ts';
import { entryIndex, EntryKind, entryKind } from '../../base/entry.ts';

export class LogMembers {
  readonly #report: (members: readonly MemberAddress[]) => void;
  #newest: ConfigurationAt | undefined;
  #isProven = false;

  constructor(report: (members: readonly MemberAddress[]) => void) {
    this.#report = report;
  }

  /** Takes a configuration; undefined: the members never changed. */
  know(at: ConfigurationAt | undefined): void {
    if (at === undefined || at.index <= (this.#newest?.index ?? 0)) return;
    this.#newest = at;
    if (this.#isProven) this.#report(at.configuration.members);
  }

  /** Takes committed entries on arrival, long before they are applied. */
  seen(entries: readonly Uint8Array[]): void {
    for (const entry of entries) {
      if (entryKind(entry) !== EntryKind.membership) continue;
      const configuration = decodeConfiguration(EntryKind.membership, entry);
      if (configuration !== undefined) this.know({ index: entryIndex(entry), configuration });
    }
  }

  /** Marks the log as the archive's, and begins to report members. */
  prove(): void {
    this.#isProven = true;
    if (this.#newest !== undefined) this.#report(this.#newest.configuration.members);
  }
}
