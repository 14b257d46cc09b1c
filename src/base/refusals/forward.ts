// Reasons why writes that a follower has forwarded are in no log. A code never changes its meaning.

/** Codes with which a leader returns a batch. docs/protocols.md says what the follower does about each. */
export const FORWARD_CODES = ['not-leader', 'log-full', 'disks-full'] as const;

export type ForwardCode = (typeof FORWARD_CODES)[number];

export type ForwardFailure =
  | ForwardCode
  /** The leader has refused the batch with a later release's code. */
  | 'unknown'
  /** The batch has not left this node, since the leader changed or is not connected. The next leader may get it. */
  | 'leader-gone'
  /** The batch has not left this node, since too much is on its way to the leader. */
  | 'queue-full'
  /** The batch has not left this node, whose own log cannot be written. */
  | 'log-unwritable';

export function decodeForwardCode(code: unknown): ForwardFailure {
  return FORWARD_CODES.find((known) => known === code) ?? 'unknown';
}
