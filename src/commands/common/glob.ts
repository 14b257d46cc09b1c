// Glob matching over bytes, as in Redis 7.0: `*`, `?`, `[a-c]`, `[^a]`, `\x`. Allocates nothing.
//
// Redis recurses at every `*`, and stops the outer calls when an inner one reaches the end of the string. This loop
// follows the same rule: only the last `*` is tried at later places, since it can match whatever earlier ones could. So
// the time is at most pattern × string.
// Oddities kept from Redis: an unclosed class ends with the pattern; an escape as the last byte stands for itself; `[`
// never matches an empty rest; a reversed range is turned round.
//
// Hot path: indexes typed arrays directly.

const STAR = 0x2a;
const QUESTION = 0x3f;
const OPEN = 0x5b;
const BACKSLASH = 0x5c;
const CLOSE = 0x5d;
const CARET = 0x5e;
const DASH = 0x2d;

const lower = (c: number): number => (c >= 0x41 && c <= 0x5a ? c + 0x20 : c);

/** Converts to C's signed char, as in Redis's ranges: 0x80–0xff are below 0x00–0x7f. */
const signed = (c: number): number => (c << 24) >> 24;

/**
 * Number of bytes that may be compared again, since a long pattern over a long text may need each of its bytes at each
 * place. Below 0: the match was given up.
 */
export interface GlobBudget {
  left: number;
  /** If given, rises by the bytes of the pattern that were read, each as often as it was. */
  compared?: number;
}

/** Returns false too if `budget` is used up. */
export function globMatch(
  pattern: Uint8Array,
  pStart: number,
  pEnd: number,
  text: Uint8Array,
  tStart: number,
  tEnd: number,
  nocase = false,
  budget?: GlobBudget,
): boolean {
  let p = pStart;
  let t = tStart;
  // Place to continue from after a mismatch: after the last star, one byte later in the text.
  let starP = -1;
  let starT = 0;
  while (t < tEnd) {
    if (p < pEnd && pattern[p] === STAR) {
      const from = p;
      while (p < pEnd && pattern[p] === STAR) p++;
      if (budget?.compared !== undefined) budget.compared += p - from;
      if (p === pEnd) return true;
      starP = p;
      starT = t;
      continue;
    }
    const next = p < pEnd ? matchOne(pattern, p, pEnd, text[t]!, nocase) : -1;
    // A class that does not match may reach to the pattern's end.
    if (budget?.compared !== undefined)
      budget.compared += next >= 0 ? next - p : p < pEnd && pattern[p] === OPEN ? pEnd - p : 1;
    if (next >= 0) {
      p = next;
      t++;
      continue;
    }
    if (starP < 0) return false;
    if (budget !== undefined && (budget.left -= t - starT) < 0) return false;
    p = starP;
    t = ++starT;
  }
  // Redis skips stars at the end only after it has matched a byte: '*' does not match the empty string.
  if (tEnd > tStart) while (p < pEnd && pattern[p] === STAR) p++;
  return p === pEnd;
}

/** Matches a byte with one element of the pattern, which is not a star. Returns the next element's position, or -1. */
function matchOne(pattern: Uint8Array, p: number, pEnd: number, c: number, nocase: boolean): number {
  const first = pattern[p]!;
  if (first === QUESTION) return p + 1;
  if (first === OPEN) return matchClass(pattern, p + 1, pEnd, c, nocase);
  const escaped = first === BACKSLASH && pEnd - p >= 2;
  const wanted = escaped ? pattern[p + 1]! : first;
  const same = nocase ? lower(wanted) === lower(c) : wanted === c;
  if (!same) return -1;
  return escaped ? p + 2 : p + 1;
}

/** Starts after the opening bracket. */
function matchClass(pattern: Uint8Array, p: number, pEnd: number, c: number, nocase: boolean): number {
  let negated = false;
  if (p < pEnd && pattern[p] === CARET) {
    negated = true;
    p++;
  }
  let matched = false;
  for (;;) {
    if (p >= pEnd) break;
    const at = pattern[p]!;
    if (at === BACKSLASH && pEnd - p >= 2) {
      // Escaped bytes in a class are compared with case, despite `nocase`.
      p++;
      if (pattern[p] === c) matched = true;
      p++;
    } else if (at === CLOSE) {
      p++;
      break;
    } else if (pEnd - p >= 3 && pattern[p + 1] === DASH) {
      if (inRange(at, pattern[p + 2]!, c, nocase)) matched = true;
      p += 3;
    } else {
      if (nocase ? lower(at) === lower(c) : at === c) matched = true;
      p++;
    }
  }
  return matched === negated ? -1 : p;
}

function inRange(from: number, to: number, c: number, nocase: boolean): boolean {
  let low = signed(from);
  let high = signed(to);
  if (low > high) {
    const swap = low;
    low = high;
    high = swap;
  }
  let value = signed(c);
  if (nocase) {
    low = lower(low);
    high = lower(high);
    value = lower(value);
  }
  return value >= low && value <= high;
}

/** Returns whether the pattern is `*`, which matches even the empty key. */
export function isMatchAll(pattern: Uint8Array, start: number, end: number): boolean {
  return end - start === 1 && pattern[start] === STAR;
}

export function globMatchText(pattern: string, text: string, nocase = false): boolean {
  const p = Buffer.from(pattern, 'latin1');
  const t = Buffer.from(text, 'latin1');
  return globMatch(p, 0, p.length, t, 0, t.length, nocase);
}
