// Modes that change which commands a session may run, or who must be notified of them. They share one word,
// `session.modes`, so that an ordinary command needs one comparison for all of them. The owner of a mode sets and
// clears its bit.
export const SessionMode = {
  /** Admitted beyond maxclients until it identifies itself (connection-admission.ts). */
  guest: 1,
  subscribed: 2,
  monitor: 4,
  replica: 8,
  tracking: 16,
} as const;

/** Modes in which applying the log may send a client something. */
export const LISTENING_MODES = SessionMode.subscribed | SessionMode.monitor | SessionMode.tracking;

export interface HasModes {
  modes: number;
}
