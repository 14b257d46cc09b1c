// Stems of words, by Snowball's algorithms. Both libraries have fixed versions, since nodes with other stems would give
// other answers. All text is UTF-8, held as latin1.
import { createRequire } from 'node:module';
import { stem } from 'porter2';
import { ENGLISH, type Language, LANGUAGES } from '../../machine/languages.ts';
import { decoded } from './text.ts';

type Stemmer = (token: string) => string;

const STEMMED_IN_ENGLISH = /^[a-z]{3,64}$/;
const STEMMED_BYTES_MAX = 192;

/** Stemmers are loaded at their first use: all together would slow every start. */
const stemmers = new Map<Language, Stemmer>();

function stemmerOf(language: Language): Stemmer {
  if (!stemmers.has(language)) {
    const name = LANGUAGES[language] === 'hindi' ? 'indian' : LANGUAGES[language]!;
    stemmers.set(language, (createRequire(import.meta.url)(`@orama/stemmers/${name}`) as { stemmer: Stemmer }).stemmer);
  }
  return stemmers.get(language)!;
}

/** `token` is in lower case. */
export function stemOf(token: string, language: Language): string {
  if (language === ENGLISH) return STEMMED_IN_ENGLISH.test(token) ? stem(token) : token;
  const characters = decoded(token);
  if (token.length > STEMMED_BYTES_MAX || characters.includes('\ufffd')) return token;
  return Buffer.from(stemmerOf(language)(characters)).toString('latin1') || token;
}

/** Returns the work of `stemOf`, in units of Pace. */
export const stemUnits = (language: Language): number => (language === ENGLISH ? 50 : 500);
