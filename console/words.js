// Parses a line as redis-cli does, and formats replies as redis-cli does.
import { shown } from './format.js';

/** @typedef {import('./format.js').Bytes} Bytes */

/** @type {Record<string, string>} */
const ESCAPES = { n: '\n', r: '\r', t: '\t', a: '\x07', b: '\b' };
/** Matches a word, or a quoted part of one. An unclosed quote does not match. */
const PART = /"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|([^\s"']+)/y;

/** @param {string} line @returns {Bytes[] | undefined} undefined: a quote is not closed, or more follows it */
export function wordsOf(line) {
  /** @type {Bytes[]} */
  const words = [];
  let at = 0;
  while ((at = skipSpace(line, at)) < line.length) {
    PART.lastIndex = at;
    const [whole, double, single, plain] = PART.exec(line) ?? [];
    if (whole === undefined) return undefined;
    at += whole.length;
    if (plain === undefined && at < line.length && !/\s/.test(line.charAt(at))) return undefined;
    if (plain !== undefined && /["']/.test(line.charAt(at))) return undefined;
    words.push(
      double !== undefined ? unescaped(double) : single !== undefined ? single.replace(/\\'/g, "'") : (plain ?? ''),
    );
  }
  return words;
}

/** @param {string} line @param {number} at */
const skipSpace = (line, at) => at + (/^\s*/.exec(line.slice(at))?.[0].length ?? 0);

/** @param {string} text @returns {Bytes} bytes where \x names some */
function unescaped(text) {
  if (!/\\x[0-9a-f]{2}/i.test(text)) return text.replace(/\\([^])/g, (_, char) => ESCAPES[char] ?? char);
  const latin1 = Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join('');
  return {
    base64: btoa(
      latin1.replace(/\\(?:x([0-9a-f]{2})|([^]))/gi, (_, hex, char) =>
        hex === undefined ? (ESCAPES[char] ?? char) : String.fromCharCode(parseInt(hex, 16)),
      ),
    ),
  };
}

/** @param {any} reply @param {string} [indent] of the lines behind the first @returns {string} */
export function replyText(reply, indent = '') {
  if (reply === null) return '(nil)';
  if (typeof reply === 'number') return `(integer) ${reply}`;
  if (typeof reply === 'boolean') return reply ? '(true)' : '(false)';
  if (Array.isArray(reply)) {
    const width = String(reply.length).length;
    return reply.length === 0
      ? '(empty array)'
      : reply
          .map(
            (item, i) =>
              `${i === 0 ? '' : indent}${String(i + 1).padStart(width)}) ${replyText(item, `${indent}${' '.repeat(width + 2)}`)}`,
          )
          .join('\n');
  }
  if (typeof reply === 'object' && 'error' in reply) return `(error) ${reply.error}`;
  return shown(reply);
}
