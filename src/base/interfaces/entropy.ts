/** Randomness that is not replicated: for incarnation ids, random samples by reads, and seeds of election jitter. */
export interface Entropy {
  uint32(): number;
}

const WORD_DIGITS = 8;

export function randomHex(entropy: Entropy, digits: number): string {
  let text = '';
  while (text.length < digits) text += entropy.uint32().toString(16).padStart(WORD_DIGITS, '0');
  return text.slice(0, digits);
}
