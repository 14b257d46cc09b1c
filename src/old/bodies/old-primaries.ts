// A standby's state keeps the machine version that its primary last reported, which may be of any age.

/** First version in which a primary sends all of its state, such as a stream's idempotent ids. */
const SENDS_ALL_SINCE = 7;

/** Returns whether a primary that has gone from one version to the other has begun to send state that it kept back. */
export const hasBegunToSendAll = (before: number | undefined, now: number | undefined): boolean =>
  (before ?? SENDS_ALL_SINCE) < SENDS_ALL_SINCE && (now ?? 0) >= SENDS_ALL_SINCE;
