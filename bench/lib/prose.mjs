// English words at their natural frequencies: drawn from the running text of GCIDE, the GNU Collaborative International
// Dictionary of English, as Debian's dict-gcide has it.
import fs from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { Random } from './load.mjs';

const DICTIONARY = '/usr/share/dictd/gcide.dict.dz';
/** Redis's default. */
const STOPWORDS = new Set(
  'a an and are as at be but by for if in into is it no not of on or such that the their then there these they this to was will with'.split(
    ' ',
  ),
);

/** @param {string} word */
export const isIndexed = (word) => !STOPWORDS.has(word.toLowerCase());

export class Prose {
  #words;
  #random = new Random(1);

  constructor() {
    if (!fs.existsSync(DICTIONARY)) throw new Error(`${DICTIONARY} is missing: apt-get install dict-gcide`);
    // Brackets hold sources and etymologies, and backslashes the pronunciation.
    const text = gunzipSync(fs.readFileSync(DICTIONARY))
      .toString('latin1')
      .replace(/\[[^[\]]*\]|\\[^\\\n]*\\/g, ' ');
    this.#words = text.match(/[A-Z]{2,}|\ba\b(?!\.)/gi) ?? [];
  }

  /**
   * @param {number} count
   * @param {(word: string) => boolean} fits
   */
  words(count, fits = () => true) {
    /** @type {string[]} */
    const words = [];
    while (words.length < count) {
      const word = String(this.#words[this.#random.below(this.#words.length)]);
      if (fits(word)) words.push(word);
    }
    return words;
  }
}
