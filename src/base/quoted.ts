// Makes strings of arbitrary bytes printable: by the escapes of redis-cli, or by question marks.

const PLAIN = /^[ !#-[\]-~]*$/;
const BACKSLASH = 0x5c;
const HEX_DIGITS = Buffer.from('0123456789abcdef');

/** Letters behind the backslash, by byte; 0: the byte is written as `\xHH`. */
const LETTERS = new Uint8Array(256);
for (const [byte, letter] of ['\\\\', '""', '\nn', '\rr', '\tt', '\x07a', '\bb'])
  LETTERS[byte!.charCodeAt(0)] = letter!.charCodeAt(0);

/**
 * Returns the text between the quotation marks; `text` is latin1. A client's text may have megabytes that all need an
 * escape.
 */
export function escapedBytes(text: string): string {
  if (PLAIN.test(text)) return text;
  const escaped = Buffer.allocUnsafe(text.length * 4);
  let at = 0;
  for (const byte of Buffer.from(text, 'latin1')) {
    const letter = LETTERS[byte]!;
    if (letter === 0 && byte >= 0x20 && byte < 0x7f) {
      escaped[at++] = byte;
      continue;
    }
    escaped[at++] = BACKSLASH;
    if (letter !== 0) {
      escaped[at++] = letter;
      continue;
    }
    escaped[at++] = 0x78;
    escaped[at++] = HEX_DIGITS[byte >> 4]!;
    escaped[at++] = HEX_DIGITS[byte & 15]!;
  }
  return escaped.toString('latin1', 0, at);
}

/**
 * Returns the beginning of a text as printable ASCII, fit for a terminal, a log line or a line of a reply. A standby's
 * machine stores the result, so a change needs a machine version.
 */
export const printable = (text: string, charsMax: number): string => text.slice(0, charsMax).replace(/[^ -~]/g, '?');

const escapedUnit = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;

/** Escapes control characters as JSON would, also those that it leaves alone: DEL, C1 and two line separators. */
export const escapeControls = (text: string): string => text.replace(/[\p{Cc}\u2028\u2029]/gu, escapedUnit);

/** Does what escapeControls does, but keeps tabs and line ends. Lines of JSON keep their meaning. */
export const escapeControlsInLines = (text: string): string =>
  text.replace(/(?![\t\n\r])[\p{Cc}\u2028\u2029]/gu, escapedUnit);
