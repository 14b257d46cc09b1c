// Key and flags of a meta command, and the flags of its reply. Errors are those of memcached 1.6.18.
import { ItemState } from '../../../store/keyspace/item.ts';
import { parseUnsigned } from '../machine/options.ts';
import { Status } from '../machine/outcomes.ts';
import type { Outcome } from './outcome.ts';
import { BAD_FORMAT, parseExptime, parseFlags } from './text-lines.ts';

/** Longest opaque token, with its letter. */
const OPAQUE_BYTES_MAX = 32;
/** Flags without a value, and those for proxies, which mean nothing here. */
const PLAIN_FLAGS = 'cfhklqstuvIPL';

/** Decodes a key as memcached does: other characters are passed over, and padding ends it. '' if it is malformed. */
export function decodeKey(text: string): string {
  const digits = text.replace(/[^A-Za-z0-9+/=]/g, '');
  if (digits.length % 4 !== 0) return '';
  const firstPad = digits.indexOf('=');
  const used = firstPad < 0 ? digits : digits.slice(0, (firstPad | 3) + 1);
  const pads = used.split('=').length - 1;
  const bytes = Buffer.from(used.replaceAll('=', 'A'), 'base64');
  return pads > 2 ? '' : bytes.toString('latin1', 0, bytes.length - pads);
}

export class MetaFlags {
  key: string;
  /** Letters of the flags, in their order. */
  letters = '';
  /** Error line, if the flags are malformed. */
  error: string | undefined = undefined;
  /** Error line that memcached finds only while it writes the reply. */
  lateError: string | undefined = undefined;
  /** Values of F, M and C. */
  flags = 0;
  mode = '';
  cas: bigint | undefined = undefined;
  /** Value of T. */
  exptime = 0;
  /** Flags with a number, as options of the MEMCACHED commands, and t. */
  readonly #options: string[] = [];
  #opaque = '';

  constructor(tokens: readonly string[], first: number) {
    this.key = tokens[1]!;
    for (let i = first; i < tokens.length; i++) {
      const token = tokens[i]!;
      const letter = token[0]!;
      if (letter >= '\x7f' || this.has(letter)) {
        this.error = 'CLIENT_ERROR duplicate flag';
        return;
      }
      this.letters += letter;
      if (!this.#take(letter, token)) {
        this.error = 'CLIENT_ERROR invalid flag';
        return;
      }
    }
  }

  has(letter: string): boolean {
    return this.letters.includes(letter);
  }

  /** Returns those options that have one of these letters, in their order. */
  options(letters: string): string[] {
    return this.#options.filter((option) => letters.includes(option[0]!));
  }

  /** Returns false for an unknown flag. */
  #take(letter: string, token: string): boolean {
    switch (letter) {
      case 'b':
        this.key = decodeKey(this.key);
        if (this.key === '') this.error = 'CLIENT_ERROR error decoding key';
        return true;
      case 'O':
        if (token.length > OPAQUE_BYTES_MAX) this.lateError = 'CLIENT_ERROR opaque token too long';
        else this.#opaque = token;
        return true;
      case 'M':
        this.mode = token[1] ?? '';
        if (token.length !== 2) this.error = 'CLIENT_ERROR incorrect length for M token';
        return true;
      case 'F': {
        const flags = parseFlags(token.slice(1));
        if (flags === undefined) this.error ??= BAD_FORMAT;
        this.flags = flags ?? 0;
        return true;
      }
      case 'N':
      case 'R':
      case 'T': {
        const exptime = parseExptime(token.slice(1));
        if (letter === 'T') this.exptime = exptime ?? 0;
        return this.#number(letter, exptime, 'bad token in command line format');
      }
      case 'C':
        this.cas = parseUnsigned(token.slice(1));
        return this.#number(letter, this.cas, 'bad token in command line format');
      case 'D':
        return this.#number(letter, parseUnsigned(token.slice(1)), 'invalid numeric delta value');
      case 'J':
        return this.#number(letter, parseUnsigned(token.slice(1)), 'invalid numeric initial value');
      default:
        if (letter === 't') this.#options.push(letter);
        return PLAIN_FLAGS.includes(letter);
    }
  }

  #number(letter: string, value: number | bigint | undefined, problem: string): true {
    if (value === undefined) this.error = `CLIENT_ERROR ${problem}`;
    else this.#options.push(`${letter}${value}`);
    return true;
  }

  /** Returns the flags of the reply, each behind a space: opaque and key, and those of `returned` that were asked for. */
  returned(returned: string, outcome: Outcome): string {
    let text = '';
    for (const letter of this.letters) {
      if (letter === 'O') text += ` ${this.#opaque}`;
      else if (letter === 'k') text += ` k${this.shownKey}${this.has('b') ? ' b' : ''}`;
      else if (returned.includes(letter)) text += ` ${letter}${fieldOf(letter, outcome)}`;
    }
    return text;
  }

  get shownKey(): string {
    return this.has('b') ? Buffer.from(this.key, 'latin1').toString('base64') : this.key;
  }
}

function fieldOf(letter: string, outcome: Outcome): number {
  switch (letter) {
    case 'c':
      return outcome.status === Status.ok ? outcome.cas : 0;
    case 'f':
      return outcome.flags;
    case 'h':
      return (outcome.state & ItemState.fetched) === 0 ? 0 : 1;
    case 'l':
      return outcome.idle;
    case 's':
      return outcome.length;
    default:
      return outcome.seconds;
  }
}
