// Patterns by which a query names terms.
import type { Language } from '../../machine/languages.ts';
import { decoded } from '../index/text.ts';

/** Longest pattern whose test takes its length times the term's. */
export const SLOW_PATTERN_BYTES_MAX = 256;

const [FINAL_SIGMA, SIGMA] = ['\xcf\x82', '\xcf\x83'];

export type Pattern =
  /** wildcard: `*` is any text, and `?` one character. */
  | { readonly kind: 'exact' | 'prefix' | 'suffix' | 'infix' | 'wildcard'; readonly text: string }
  /** A token, its stem, and all terms that have this stem. */
  | { readonly kind: 'stem'; readonly text: string; readonly language: Language }
  | { readonly kind: 'fuzzy'; readonly text: string; readonly edits: number };

/** Returns whether at most this many insertions, deletions and replacements turn one text into the other. */
function isNear(a: string, b: string, edits: number): boolean {
  if (Math.abs(a.length - b.length) > edits) return false;
  const row = Array.from({ length: b.length + 1 }, (_, i) => i);
  for (let i = 0; i < a.length; i++) {
    let diagonal = row[0]!;
    let least = ++row[0]!;
    for (let k = 1; k <= b.length; k++) {
      const replaced = diagonal + Number(a.charCodeAt(i) !== b.charCodeAt(k - 1));
      diagonal = row[k]!;
      row[k] = Math.min(replaced, diagonal + 1, row[k - 1]! + 1);
      least = Math.min(least, row[k]!);
    }
    if (least > edits) return false;
  }
  return row[b.length]! <= edits;
}

/** Goes back only to the last star, so the time is at most the product of the lengths. */
function fitsWildcard(pattern: string, text: string): boolean {
  let [p, t, afterStar, starTook] = [0, 0, -1, 0];
  while (t < text.length) {
    const width = pattern[p] === '\\' ? 2 : 1;
    if (pattern[p] === '*') [afterStar, starTook] = [++p, t];
    else if (pattern[p] === '?' || pattern[p + width - 1] === text[t]) [p, t] = [p + width, t + 1];
    else if (afterStar < 0) return false;
    else [p, t] = [afterStar, ++starTook];
  }
  while (pattern[p] === '*') p++;
  return p === pattern.length;
}

/** Returns the test of a term's text. It leaves stems to the caller. */
export function testOf(pattern: Pattern): (term: string) => boolean {
  const { text } = pattern;
  // Lower case gives a last sigma its final form, although the token may go on. The two forms sort side by side.
  const inner = text.endsWith(FINAL_SIGMA) ? text.slice(0, -2) + SIGMA : undefined;
  switch (pattern.kind) {
    case 'exact':
    case 'stem':
      return (term) => term === text;
    case 'prefix':
      return (term) => term.startsWith(text) || (inner !== undefined && term.startsWith(inner));
    case 'suffix':
      return (term) => term.endsWith(text);
    case 'infix':
      return (term) => term.includes(text) || (inner !== undefined && term.includes(inner));
    case 'wildcard':
      return (term) => fitsWildcard(decoded(text), decoded(term));
    case 'fuzzy':
      return (term) => isNear(decoded(text), decoded(term), pattern.edits);
  }
}

/** Returns the most work of that test, in units of Pace. */
export const testUnits = ({ kind, text }: Pattern, term: string): number =>
  20 + (kind === 'wildcard' || kind === 'fuzzy' ? text.length * term.length : term.length) / 2;
