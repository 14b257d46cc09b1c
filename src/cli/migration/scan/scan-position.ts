// Stores the places of an import by SCAN in an ImportPosition (import-position.ts), which every release recognizes.
//
// Format: the phase is `loading`, so no import by replication continues from it. For each part of the source, `history`
// is MAGIC, 1 or 0 for whether the walk is done, the fingerprints of the source's name and of the part's process, and
// the cursor in 16 hexadecimal digits. `offset` is the number of keys so far.
import type { AppliedPlace, ImportPosition } from '../import-position.ts';
import { fingerprintOf, type WalkPlace } from './key-holder.ts';

const MAGIC = '5ca11ed';
const HISTORY = new RegExp(`^${MAGIC}([01])([0-9a-f]{8})([0-9a-f]{8})([0-9a-f]{16})$`);

export const appliedPlaceOf = (sourceName: string, { process, db, cursor, keys, isDone }: WalkPlace): AppliedPlace => ({
  history: `${MAGIC}${isDone ? 1 : 0}${fingerprintOf(sourceName)}${process}${BigInt(cursor).toString(16).padStart(16, '0')}`,
  offset: keys,
  db,
});

/** Returns undefined for the position of an import by replication. */
export function walkPlacesOf({ places }: ImportPosition): WalkPlace[] | undefined {
  const found: WalkPlace[] = [];
  for (const { history, offset, db } of places) {
    const [, done, , process, cursor] = HISTORY.exec(history) ?? [];
    if (process === undefined) return undefined;
    found.push({ process, db, cursor: String(BigInt(`0x${cursor}`)), keys: offset, isDone: done === '1' });
  }
  return found;
}

/**
 * Tells whether the position was reached with this source. Its name outlasts a restart and a failover, and its
 * processes outlast a change of name, as by another tunnel.
 */
export const isOfSource = ({ places }: ImportPosition, sourceName: string, processes: readonly string[]): boolean =>
  places.some(({ history }) => {
    const [, , name, process = ''] = HISTORY.exec(history) ?? [];
    return name === fingerprintOf(sourceName) || processes.includes(process);
  });
