// Codes in the error replies to internal commands: those between shards, and the snapshotter's. The prefix of an
// error is a code already. Where the prefix does not say enough, a finer code follows it in brackets:
//
//   TRYAGAIN [taking] shard b is taking slots from shard a
//
// A code never changes its meaning. The codes no-room and time-behind are never sent: the receiver derives them from
// the sentence (frozen-link.ts).

/** docs/protocols.md says what the asking side does about each. */
export const LINK_CODES = ['taking', 'unsupported', 'no-room', 'time-behind', 'stale'] as const;

export type LinkCode = (typeof LINK_CODES)[number];

const CODE = /^[A-Z]+ \[([a-z-]+)\] /;

export function linkError(prefix: Uppercase<string>, code: LinkCode, sentence: string): string {
  return `${prefix} [${code}] ${sentence}`;
}

/** Returns 'unknown' for a later release's code, and undefined if the error has none. */
export function writtenLinkCode(error: string): LinkCode | 'unknown' | undefined {
  const written = CODE.exec(error)?.[1];
  return written === undefined ? undefined : (LINK_CODES.find((code) => code === written) ?? 'unknown');
}
