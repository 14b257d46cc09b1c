// Health of a member, as its consensus thread measures it and reports it to the others (src/log/consensus/sickness.ts).

/** The order is part of the peer protocol. */
export const TROUBLES = ['none', 'slow-disk', 'hung-disk', 'stuck-engine', 'long-read'] as const;
export type Trouble = (typeof TROUBLES)[number];

/** A long read is the client's doing, and would be as long on any member. */
export const isSickness = (trouble: Trouble): boolean => trouble !== 'none' && trouble !== 'long-read';

export interface Health {
  /** Time of the log's latest syncs. A pending one counts with its age. */
  readonly syncMs: number;
  /** Time for which the engine has served nobody, unless it computes a logged record. */
  readonly engineMs: number;
  readonly trouble: Trouble;
}

export const WELL: Health = { syncMs: 0, engineMs: 0, trouble: 'none' };
