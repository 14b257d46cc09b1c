// What a live copy needs from the side that it writes to: Holdfast for an import, Redis or Valkey for an export. `part`
// is always the place of a part of the source.
import type { Arg } from '../../client/resp-client.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import type { AppliedPlace } from './import-position.ts';
import type { RoutedUnit } from './routing.ts';

/** All data of one part of the source, at a place in its stream. */
export interface PartCopy {
  readonly keyspace: Keyspace;
  readonly place: AppliedPlace;
  readonly functionLibraries: readonly string[];
}

export interface Destination {
  readonly databases: number;
  /**
   * Returns the places in a part's stream that the destination's parts have reached, the earliest first. They differ if
   * a process ended in the middle of a step. Empty: a full sync is needed.
   */
  places(part: number): readonly AppliedPlace[];
  /** Throws unless a full sync may replace the data. `server` has offered one. */
  allowFullSync(server: string): void;
  /** Returns an empty keyspace for the part's file. */
  newKeyspace(part: number): Keyspace;
  /** Writes the files of all parts. Calls `wrote` after each key. */
  load(copies: readonly PartCopy[], wrote: () => void): Promise<void>;
  /** Deletes a part's keys in a database, for the unit that ends at `after`. Nothing may wait for `commit`. */
  flush(part: number, db: number, after: AppliedPlace): Promise<void>;
  /** Takes the commands of the unit that ends at `after`. */
  add(part: number, commands: RoutedUnit['commands'], after: AppliedPlace): void;
  /** Applies all that was added. */
  commit(): Promise<void>;
  /** Notes that the streams can't be replicated from here, so that --flush does not resume them. */
  giveUp(): Promise<void>;
  /** Sends a command of FUNCTION to every part. */
  changeLibraries(args: readonly Arg[]): Promise<void>;
  /** Compares the source's keys by database with its own, and ends the copy. Returns the report for the operator. */
  finish(sourceKeys: ReadonlyMap<number, number>): Promise<string>;
  close(): void;
}
