// FROZEN: operators' commands of all releases decide by these parts of replies. Applications get the same replies, most
// of them in Redis's words, so they can gain no code. Reword none of them where they are written.
// test/base/refusals/replies.test.ts has a node give each.

const PATTERNS = {
  'unknown-command': /unknown command/i,
  'unknown-subcommand': /unknown subcommand/i,
  'no-password': /without any password configured/,
  'key-forbidden': /^NOPERM .*permissions to access .*key/,
  'save-in-progress': /already in progress/,
  'wrong-size': /the size must/,
  'parts-missing': /^ERR earlier parts of this value are missing: send it again from part 0$/,
  'watch-unjudged': /^TRYAGAIN .* the transaction has not run/,
  'no-such-key': /^ERR no such key$/,
  'no-such-database': /^ERR (DB index is out of range|SELECT is not allowed in cluster mode)/,
  'no-such-library': /^ERR Library not found/,
  'no-such-index': /Unknown index name|no such index/i,
  'no-such-alias': /Alias does not exist/i,
  'index-exists': /Index already exists/,
  'field-exists': /Duplicate field/i,
  /** raft_held_reason in INFO, when the members leave a poison record to an operator since they have refused many. */
  'too-many-refusals': /within an hour/,
} as const;

export type ReplyCode = keyof typeof PATTERNS;

/** Returns true if the text is one of these replies. */
export function isReply(text: string | undefined, codes: readonly ReplyCode[]): boolean {
  return text !== undefined && codes.some((code) => PATTERNS[code].test(text));
}
