// Options of the MEMCACHED commands, and memcached's numbers and times. An option is one argument: a letter and
// perhaps a value, like a flag of memcached's meta commands.
import { type Args, parseSafeInteger } from '../../../resp/args.ts';
import { NO_EXPIRY } from '../../../store/keyspace/record.ts';

/** Longest time in seconds that counts from now; a higher one is a Unix time. */
export const RELATIVE_SECONDS_MAX = 30 * 86_400;
/** Highest Unix time, far enough for any client and exact in milliseconds. */
export const SECONDS_MAX = 2 ** 40;
export const FLAGS_MAX = 0xffff_ffff;
/** Longest text that is read as a number. */
export const NUMBER_BYTES_MAX = 64;

/** Number as C's strtol reads it, with white space or nothing behind it. */
const C_NUMBER = /^[ \t-\r]*([+-]?\d+)(?:[ \t-\r\0]|$)/;

/** Returns the number that memcached reads in this text, or NaN. */
export function parseNumber(text: string): number {
  return Number(C_NUMBER.exec(text)?.[1] ?? NaN) + 0;
}

/** Returns the unsigned 64-bit number that memcached reads in this text. */
export function parseUnsigned(text: string): bigint | undefined {
  const digits = C_NUMBER.exec(text)?.[1];
  if (digits === undefined || digits.length > NUMBER_BYTES_MAX) return undefined;
  const value = BigInt(digits);
  return value === BigInt.asUintN(64, value) ? value : undefined;
}

/** Returns the deadline for an exptime. A negative one gives a deadline in the past. */
export function deadlineOf(exptime: number, nowMs: number): number {
  if (exptime === 0) return NO_EXPIRY;
  if (exptime < 0) return 0;
  return exptime > RELATIVE_SECONDS_MAX ? exptime * 1000 : nowMs + exptime * 1000;
}

/** Returns the seconds left, or −1 without a deadline. */
export function secondsLeft(deadlineMs: number, nowMs: number): number {
  return deadlineMs === NO_EXPIRY ? -1 : Math.max(0, Math.ceil((deadlineMs - nowMs) / 1000));
}

export const letterAt = (args: Args, i: number): string => String.fromCharCode(args.bytes[args.start(i)]!);

/** Returns the integer behind an option's letter, or NaN. */
export const numberAt = (args: Args, i: number): number => parseSafeInteger(args.bytes, args.start(i) + 1, args.end(i));

const unsignedAt = (args: Args, i: number): bigint | undefined =>
  args.length(i) > NUMBER_BYTES_MAX ? undefined : parseUnsigned(args.latin1(i).slice(1));

export class Options {
  /** M: what STORE or COUNT does. */
  mode = '';
  /** F */
  flags = 0;
  /** T: new exptime. */
  exptime: number | undefined = undefined;
  /** N: a missing key is created. */
  creates = false;
  /** C: cas that the item must have. Rounded above 2^53, where no item has one. */
  cas: number | undefined = undefined;
  /** D */
  delta = 1n;
  /** J: value of a counter that is created. */
  initial = 0n;
  /** I: the item is marked stale instead of being deleted or kept. */
  invalidates = false;
  /** W: the client may be told to compute the value anew. */
  mayWin = false;
  /** u: the command does not count as an access. */
  isPeek = false;
  /** v, c, l: parts of the reply that cost something. */
  wantsValue = false;
  wantsCas = false;
  wantsIdle = false;

  /** Reads the arguments from `first` on. Returns undefined for a malformed one, or a letter that is not `allowed`. */
  static of(args: Args, first: number, allowed: string): Options | undefined {
    if (args.count - first > allowed.length) return undefined;
    const options = new Options();
    for (let i = first; i < args.count; i++) {
      const letter = letterAt(args, i);
      if (args.length(i) === 0 || !allowed.includes(letter) || !options.#take(letter, args, i)) return undefined;
    }
    return options;
  }

  #take(letter: string, args: Args, i: number): boolean {
    switch (letter) {
      case 'M':
        this.mode = String.fromCharCode(args.bytes[args.start(i) + 1]!);
        return args.length(i) === 2;
      case 'F':
        this.flags = numberAt(args, i);
        return this.flags >= 0 && this.flags <= FLAGS_MAX;
      case 'T':
      case 'N':
      case 'R':
        if (letter === 'T') this.exptime = numberAt(args, i);
        this.creates ||= letter === 'N';
        return numberAt(args, i) <= SECONDS_MAX;
      case 'C':
      case 'D':
      case 'J': {
        const value = unsignedAt(args, i);
        if (value === undefined) return false;
        if (letter === 'C') this.cas = Number(value);
        else this[letter === 'D' ? 'delta' : 'initial'] = value;
        return true;
      }
      default:
        this.invalidates ||= letter === 'I';
        this.mayWin ||= letter === 'W';
        this.isPeek ||= letter === 'u';
        this.wantsValue ||= letter === 'v';
        this.wantsCas ||= letter === 'c';
        this.wantsIdle ||= letter === 'l';
        return args.length(i) === 1;
    }
  }
}
