// Interprets the input of the key search: a whole name, a part of one, or a pattern.

const PATTERN = /[*?\\]|\[.+\]/;

/**
 * Returns `match` for SCAN, and `key` for a direct lookup, since the exact name may itself contain a star.
 * @param {string} typed @returns {{ key: string, match: string } | undefined} undefined: all keys are wanted
 */
export function searchOf(typed) {
  const text = typed.trim();
  if (text === '') return undefined;
  return { key: typed, match: PATTERN.test(text) ? text : `*${text.replace(/[[\]]/g, '\\$&')}*` };
}
