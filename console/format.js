// Formats numbers, times and binary strings for display.

/** @param {number} value */
export function count(value) {
  if (value < 10 && value % 1 !== 0) return value.toFixed(1);
  if (value < 10_000) return Math.round(value).toLocaleString('en-US');
  const [unit, size] = value < 1e6 ? ['k', 1e3] : value < 1e9 ? ['M', 1e6] : ['G', 1e9];
  return `${(value / size).toFixed(value / size < 100 ? 1 : 0)} ${unit}`;
}

/** @param {number} value @param {string} unit as of many: "fields", "entries" */
export const some = (value, unit) =>
  `${count(value)} ${value === 1 ? unit.replace(/ies$/, 'y').replace(/s$/, '') : unit}`;

/** @param {number} value */
export function bytes(value) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let unit = 0;
  for (; value >= 1024 && unit < units.length - 1; unit++) value /= 1024;
  return `${unit === 0 || value >= 100 ? Math.round(value) : value.toFixed(1)} ${units[unit]}`;
}

/** @param {number} us */
export function micros(us) {
  if (us === 0) return '–';
  if (us < 1000) return `${us < 10 ? us.toFixed(1) : Math.round(us)} µs`;
  return us < 1e6 ? `${(us / 1000).toFixed(us < 1e4 ? 1 : 0)} ms` : `${(us / 1e6).toFixed(1)} s`;
}

/** @param {number} seconds */
export function span(seconds) {
  for (const [size, unit] of /** @type {const} */ ([
    [86_400, 'day'],
    [3600, 'hour'],
    [60, 'minute'],
  ])) {
    if (seconds < size) continue;
    const whole = Math.floor(seconds / size);
    return `${whole} ${unit}${whole === 1 ? '' : 's'}`;
  }
  return `${Math.max(0, Math.round(seconds))} s`;
}

/** @param {number} ms */
export const moment = (ms) => new Date(ms).toLocaleString(undefined, { dateStyle: 'medium', timeStyle: 'medium' });

/** A database string: text, or base64 if it is not UTF-8. @typedef {string | { base64: string }} Bytes */

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
/** Matches a truncated UTF-8 character at the end of a string, or before SLOWLOG's note about omitted bytes. */
const CUT_CHARACTER = /[\xc2-\xf4][\x80-\xbf]{0,2}(?=$|\.\.\. \(\d+ more bytes\)$)/;

/** @param {string} latin1 @returns {string | undefined} undefined: it is no UTF-8 */
function decoded(latin1) {
  try {
    return utf8.decode(Uint8Array.from(latin1, (char) => char.charCodeAt(0)));
  } catch {
    return undefined;
  }
}

/** @param {unknown} value @returns {string} as redis-cli shows it, control characters escaped */
export function shown(value) {
  if (value === null || value === undefined) return '';
  if (typeof value !== 'object' || !('base64' in value)) return visible(String(value));
  const latin1 = atob(String(value.base64));
  // Text that was truncated inside a character is still shown as text.
  const cut = CUT_CHARACTER.exec(latin1)?.index ?? 0;
  const text = cut === 0 ? undefined : decoded(latin1.slice(0, cut));
  return text === undefined ? escaped(latin1) : visible(text) + escaped(latin1.slice(cut));
}

/**
 * Trims a chunk of a long string to its last complete character. Returns that part and its size in bytes.
 * @param {Bytes} stretch @returns {{ part: Bytes, size: number }}
 */
export function wholeCharacters(stretch) {
  if (typeof stretch === 'string') return { part: stretch, size: new TextEncoder().encode(stretch).length };
  const latin1 = atob(stretch.base64);
  const cut = /[\xc2-\xf4][\x80-\xbf]{0,2}$/.exec(latin1)?.index ?? 0;
  const text = cut === 0 ? undefined : decoded(latin1.slice(0, cut));
  return text === undefined ? { part: stretch, size: latin1.length } : { part: text, size: cut };
}

/** Truncates a long text, and says how much was left out. @param {string} text @param {number} most characters */
export function clipped(text, most) {
  if (text.length <= most) return text;
  // Do not split a surrogate pair.
  const end = /[\ud800-\udbff]/.test(text.charAt(most - 1)) ? most - 1 : most;
  return `${text.slice(0, end)}… (${text.length - end} more)`;
}

/** Returns a name or a value as a line of a list shows it. @param {unknown} value */
export const short = (value) => clipped(shown(value), 200);

/** @param {string} text */
const visible = (text) => text.replace(/[\x00-\x08\x0b-\x1f\x7f]/g, (char) => hex(char.charCodeAt(0)));
/** @param {string} latin1 */
const escaped = (latin1) => latin1.replace(/[^ -~]/g, (char) => hex(char.charCodeAt(0)));
/** @param {number} code */
const hex = (code) => `\\x${code.toString(16).padStart(2, '0')}`;
