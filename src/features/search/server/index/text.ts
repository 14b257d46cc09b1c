// Tokens and tags, as documents and queries both see them. All text is UTF-8, held as latin1.
import { sha1Hex } from '../../../../base/sha.ts';
import type { Schema } from '../../machine/schema.ts';

/** Length from which a term keeps only its beginning and a hash, which bounds the work on one. */
export const TERM_BYTES_MAX = 4096;
const ASCII = /^[\0-\x7f]*$/;
const BACKSLASH = 0x5c;

/** Marks the characters between tokens: ASCII other than letters, digits, `_` and the backslash. */
const SEPARATES = Uint8Array.from({ length: 256 }, (_, c) =>
  Number(c < 0x80 && !/[\w\\]/.test(String.fromCharCode(c))),
);

export const separates = (c: number): boolean => SEPARATES[c] === 1;

export const decoded = (text: string): string => (ASCII.test(text) ? text : Buffer.from(text, 'latin1').toString());

/** Returns the text in lower case. Of bytes that are no UTF-8, only those of ASCII change. */
export function lowered(text: string): string {
  if (ASCII.test(text)) return text.toLowerCase();
  const characters = decoded(text);
  if (characters.includes('\ufffd')) return text.replace(/[A-Z]+/g, (run) => run.toLowerCase());
  return Buffer.from(characters.toLowerCase()).toString('latin1');
}

export function termOf(text: string, keepsCase: boolean): string {
  const term = keepsCase ? text : lowered(text);
  return term.length <= TERM_BYTES_MAX ? term : term.slice(0, TERM_BYTES_MAX) + sha1Hex(term);
}

const stopwordSets = new WeakMap<Schema, ReadonlySet<string>>();

export function stopwordsOf(schema: Schema): ReadonlySet<string> {
  if (!stopwordSets.has(schema)) stopwordSets.set(schema, new Set(schema.stopwords.map(lowered)));
  return stopwordSets.get(schema)!;
}

/** Returns the end of the token that begins at `at`. A backslash makes the next character a part of it. */
export function tokenEnd(text: string, from: number): number {
  let at = from;
  for (; at < text.length; at++) {
    const c = text.charCodeAt(at);
    if (c === BACKSLASH && at + 1 < text.length) at++;
    else if (SEPARATES[c] === 1) break;
  }
  return at;
}

export const unescaped = (token: string): string => (token.includes('\\') ? token.replace(/\\([^])/g, '$1') : token);

/** `trim` would also take the byte 0xa0, in which many characters end. */
export function trimmed(text: string): string {
  const isBlank = (at: number): boolean => text[at] === ' ' || (text[at]! >= '\t' && text[at]! <= '\r');
  let [start, end] = [0, text.length];
  while (start < end && isBlank(start)) start++;
  while (end > start && isBlank(end - 1)) end--;
  return text.slice(start, end);
}

/** Returns a number that orders texts by their first six bytes. */
export function rankOfText(text: string): number {
  let rank = 0;
  for (let i = 0; i < 6; i++) rank = rank * 256 + (i < text.length ? text.charCodeAt(i) : 0);
  return rank;
}
