// Facts about the process that ran on this node's directory before this one. They decide which pops go back
// (src/server/sessions/unclaimed-pops.ts), and so which snapshot a start prefers.
import type { LogPlace } from '../base/log-place.ts';

/** Age from which a pop of the previous process stays lost, since its application may have made up for it by then. */
export const ORPHAN_AGE_MS_MAX = 600_000;

/** Process of this node whose client a pop was for. A stale one has ended more than ORPHAN_AGE_MS_MAX ago. */
export type Owner = 'this process' | 'previous process' | 'stale process';

export interface PreviousProcess {
  readonly boot: number;
  /** Place from which on it has answered no record. */
  readonly unanswered: LogPlace;
  /** Log time of the last entry that it has stored. */
  readonly lastEntryMs: number;
}
