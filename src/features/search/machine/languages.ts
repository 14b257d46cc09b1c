// Languages that have a stemmer. Definitions name them, so a new one needs a machine version.
import { SearchError, shown, type ArgReader } from './arg-reader.ts';

export const LANGUAGES = (
  'english arabic armenian danish dutch finnish french german greek hindi hungarian indonesian irish italian ' +
  'lithuanian nepali norwegian portuguese romanian russian serbian spanish swedish tamil turkish'
).split(' ');

/** Position in LANGUAGES. */
export type Language = number;
export const ENGLISH: Language = 0;

export function languageNamed(name: string): Language | undefined {
  const language = LANGUAGES.indexOf(name.toLowerCase());
  return language < 0 ? undefined : language;
}

/** Reads the value of LANGUAGE. */
export function languageFrom(args: ArgReader, hasOnlyEnglish = false): Language {
  const name = args.next('LANGUAGE');
  const language = languageNamed(name);
  if (language === ENGLISH || (language !== undefined && !hasOnlyEnglish)) return language;
  const known = hasOnlyEnglish ? 'english' : LANGUAGES.join(', ');
  throw new SearchError(`ERR the language ${shown(name)} is not supported: use ${known}, or NOSTEM`);
}
