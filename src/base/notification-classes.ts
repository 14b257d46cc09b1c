// Classes of notify-keyspace-events: one letter each, stored as the bits of a number, since replicated settings are
// numbers.

/** Letters of Redis 7.0, which are all that a log below machine version 9 may hold. */
const OLDER_LETTERS = 'g$lshzxetdnKEm';
/** Records and snapshots store the bits of these letters: only add letters, at the end. */
const LETTERS = `${OLDER_LETTERS}ocaSTIV`;
const PRINTED_ORDER = 'g$lshzxetdanocKEmSTIV';
type EventClass = 'g' | '$' | 'l' | 's' | 'h' | 'z' | 'x' | 'e' | 't' | 'd' | 'n' | 'm' | 'o' | 'c';
type ChannelClass = 'K' | 'E' | 'S' | 'T' | 'I' | 'V';
export type NotificationClass = EventClass | ChannelClass;
/** Classes that A stands for. Arrays (a) do not exist here, so A keeps the bits that it has in older logs. */
const ALL = maskOf('g$lshzxetd');
const FIELD_CHANNELS = maskOf('STIV');
export const NOTIFICATION_CLASSES_MAX = 2 ** LETTERS.length - 1;

function maskOf(letters: string): number {
  let mask = 0;
  for (const letter of letters) mask |= 1 << LETTERS.indexOf(letter);
  return mask;
}

export const hasClass = (classes: number, letter: NotificationClass): boolean =>
  (classes & (1 << LETTERS.indexOf(letter))) !== 0;

/** Returns whether events name the fields of hashes (Redis's subkey notifications). */
export const hasFieldChannels = (classes: number): boolean => (classes & FIELD_CHANNELS) !== 0;

export const olderClassesOf = (classes: number): number => classes % 2 ** OLDER_LETTERS.length;

/** Returns undefined if a letter is unknown. */
export function parseNotificationClasses(text: string): number | undefined {
  let classes = 0;
  for (const letter of text) {
    if (letter === 'A') classes |= ALL;
    else if (LETTERS.includes(letter)) classes |= maskOf(letter);
    else return undefined;
  }
  return classes;
}

export function formatNotificationClasses(classes: number): string {
  const hasAll = (classes & ALL) === ALL;
  // In Redis, A stands for arrays too.
  const rest = hasAll ? classes & ~ALL & ~maskOf('a') : classes;
  return (
    (hasAll ? 'A' : '') +
    Array.from(PRINTED_ORDER)
      .filter((letter) => (rest & maskOf(letter)) !== 0)
      .join('')
  );
}
