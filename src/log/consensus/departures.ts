// Log index at which the group last lost a member's knowledge: the member was removed, or came back without its data.
// It can't be asked what it told clients, so no earlier record is refused without an operator (poison-records.ts).
//
// What must hold:
// - [departure-remembered] A departure is stored with its entry. It still counts if that entry is later truncated,
//   which errs on the safe side.
import { decodeConfiguration, isRemovedFrom, type Configuration } from '../../base/configuration.ts';
import type { LogStore } from '../../base/interfaces/log-store.ts';
import type { Entry } from '../raft/types.ts';
import { decodeIncarnationChange } from './incarnations.ts';
import { type NamedValue, namedValue, storedText } from './named-values.ts';

/** Name in the log store of #gone and #index, as JSON. */
const DEPARTURES = 'departures';
const NO_VALUES: readonly never[] = [];

/** Returns how many members were removed since the group began: ids are given once. */
const goneOf = ({ lastId, members }: Configuration): number => lastId - members.length;

/** Returns true if the entry is a configuration from which this member has been removed. */
export function removesMember({ kind, bytes }: Entry, id: number): boolean {
  const configuration = decodeConfiguration(kind, bytes);
  return configuration !== undefined && isRemovedFrom(configuration, id);
}

export class Departures {
  /**
   * Number of removals that #index covers and that the log still has. A configuration with more is a departure, so a
   * number that is too low errs on the safe side.
   */
  #gone: number;
  /** Index of the newest entry by which a member left or came back without its data. */
  #index: number;

  constructor(store: Pick<LogStore, 'meta' | 'lastIndex'>, configuration: Configuration) {
    const stored = storedText(store, DEPARTURES);
    // A new member's first configuration may be newer than its log, so the removals in it are still to come.
    [this.#gone, this.#index] =
      stored === undefined
        ? [0, goneOf(configuration) === 0 ? 0 : store.lastIndex]
        : (JSON.parse(stored) as [number, number]);
  }

  since(index: number): boolean {
    return this.#index > index;
  }

  /** Records a membership entry that is being appended; returns the values to store with it. */
  appended({ index, kind, bytes }: Entry): Iterable<NamedValue> {
    const configuration = decodeConfiguration(kind, bytes);
    const gone = configuration === undefined ? this.#gone : goneOf(configuration);
    const change = decodeIncarnationChange(bytes);
    if (gone <= this.#gone && (change?.op !== 'replace' || change.wasLogOnly === true)) return NO_VALUES;
    this.#gone = Math.max(gone, this.#gone);
    this.#index = Math.max(index, this.#index);
    return this.#values();
  }

  /**
   * Notes that the log is written from this index on. A removal that it loses thereby must not hide the next one, which
   * has the same count. Returns the values to store.
   */
  writtenFrom(index: number): Iterable<NamedValue> {
    if (this.#gone === 0 || index > this.#index) return NO_VALUES;
    this.#gone = 0;
    return this.#values();
  }

  #values(): Iterable<NamedValue> {
    return [namedValue(DEPARTURES, JSON.stringify([this.#gone, this.#index]))];
  }
}
