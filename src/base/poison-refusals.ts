// Refused records: the list that each node keeps beside its log, and entries without these records.
import { entryIndex } from './entry.ts';
import type { LogPlace } from './log-place.ts';
import { withRefused } from './record-envelope.ts';

/** Name under which the log store keeps the list, as JSON. */
export const REFUSALS = 'refusals';

export interface PoisonRefusal extends LogPlace {
  /** Wall clock of the leader that decided. */
  readonly atMs: number;
  /** Index of the log entry that refuses the record. */
  readonly by: number;
}

export function refusalsFrom(stored: Uint8Array | undefined): readonly PoisonRefusal[] {
  return stored === undefined ? [] : (JSON.parse(new TextDecoder().decode(stored)) as PoisonRefusal[]);
}

/** Returns the sealed entry, or a copy in which the listed records are refused. */
export function effectiveEntry(entry: Uint8Array, refusals: readonly PoisonRefusal[]): Uint8Array {
  if (refusals.length === 0) return entry;
  const index = entryIndex(entry);
  const records = refusals.filter((refusal) => refusal.index === index).map(({ record }) => record);
  return records.length === 0 ? entry : withRefused(entry, records);
}
