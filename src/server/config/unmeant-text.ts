// Finds arguments that would be taken literally although nobody means them so: a variable that no shell or template has
// replaced, and the curly quotes of a word processor. As a password, such a text is one that everybody can guess.
//
// What must hold: a password that merely has a dollar sign passes, and every text can be written in a way that passes.

const VARIABLES = [
  // ${…}, $(…) or {{…}} as the whole value.
  /^(?:\$\{[^]*\}|\$\([^]*\)|\{\{[^]*\}\})$/,
  // ${NAME}, ${NAME:-default} or $(NAME) within a value.
  /\$\{[A-Za-z_]\w{1,64}(?:\}|:?[-?])|\$\([A-Z_][A-Z\d_]{1,64}\)/,
  // A bare $NAME might be a password, so it counts only in capitals, and as a path's start or with a telling part.
  /^\$[A-Z]{2,64}\/|^\$(?=[A-Z][A-Z\d_]{1,64}(?:$|\/))\w{0,64}(?:_|PASS|PW|SECRET|AUTH|TOKEN)/,
];

export const CURLY_QUOTE = /^[“”„‘’‚«»‹›]/;

/**
 * Returns a reason that never shows the text, which may be a secret. `literally`: how to write such a text if it is
 * meant; `escapes`: what a variable needs besides.
 */
function reasonOf(text: string, isQuoted: boolean, literally: string, escapes = ''): string | undefined {
  if (VARIABLES.some((form) => form.test(text)))
    return `the value has a variable that nothing has replaced: write the value itself. If you mean this very text, ${literally}${escapes}`;
  if (!isQuoted && CURLY_QUOTE.test(text))
    return `the value begins with a curly quote: use straight quotes, or none. If you mean this very text, ${literally}`;
  return undefined;
}

/** Judges an argument as a configuration file has it, with its quotes and escapes. */
export function unmeantInFile(written: string, isUserRule = false): string | undefined {
  const isQuoted = /^["']/.test(written);
  const inner = isQuoted ? written.slice(1, -1) : written;
  const text = written.startsWith('"') ? inner.replace(/\\[^]/g, ' ') : inner;
  const [literally, escapes] = ['put it in straight double quotes', ', with \\ before each $ and {'];
  return reasonOf(isUserRule ? text.replace(/^[><~&]/, '') : text, isQuoted, literally, escapes);
}

/** Judges an argument from the environment or the command line, which have no escapes. */
export const unmeantAsGiven = (arg: string, isUserRule = false): string | undefined =>
  reasonOf(isUserRule ? arg.replace(/^[><~&]/, '') : arg, false, 'set it in a configuration file');

/** Judges a rule of an aclfile. Only a password counts: ACL SAVE writes none, but must be able to write all else. */
export const unmeantInAclFile = (rule: string): string | undefined =>
  rule.startsWith('>') ? reasonOf(rule.slice(1), false, 'write # and its SHA-256') : undefined;
