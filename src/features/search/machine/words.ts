// Reads the arguments of search commands one after the other. All text is latin1.
import { MiB } from '../../../base/limits.ts';
import { strtod } from '../../../base/strtod.ts';
import type { Args } from '../../../resp/args.ts';

/** Ends a command that has changed nothing so far. The message is the reply. */
export class SearchError extends Error {}

const WORDS_MAX = 65_536;
const BYTES_MAX = 4 * MiB;

/** Returns a client's text for an error. */
export const shown = (text: string): string => `'${text.slice(0, 128)}'`;

/** Returns NaN unless all of the text is a number. */
export const numberOf = (text: string): number => strtod(Buffer.from(text, 'latin1'), 0, text.length);

export function wordsFrom(args: Args, from: number): string[] {
  if (args.count > WORDS_MAX || args.end(args.count - 1) - args.start(0) > BYTES_MAX)
    throw new SearchError(`ERR a search command may have ${WORDS_MAX} arguments and ${BYTES_MAX / MiB} MiB`);
  return Array.from({ length: args.count - from }, (_, i) => args.latin1(from + i));
}

export class Words {
  readonly #words: readonly string[];
  #at = 0;

  constructor(words: readonly string[]) {
    this.#words = words;
  }

  get isOver(): boolean {
    return this.#at === this.#words.length;
  }

  get isAtCount(): boolean {
    return /^\d{1,18}$/.test(this.#words[this.#at] ?? '');
  }

  /** Skips the next word if it is this option, in any case. */
  takes(option: string): boolean {
    const word = this.#words[this.#at];
    if (word?.length !== option.length || word.toUpperCase() !== option) return false;
    this.#at++;
    return true;
  }

  takesOneOf<Option extends string>(options: readonly Option[]): Option | undefined {
    return options.find((option) => this.takes(option));
  }

  /** `option` names the place in errors, here and below. */
  next(option: string): string {
    if (this.isOver) throw new SearchError(`ERR Bad arguments for ${option}: expected an argument, but none provided`);
    return this.#words[this.#at++]!;
  }

  oneOf<Option extends string>(option: string, choices: readonly Option[]): Option {
    return this.takesOneOf(choices) ?? this.#refuse(option, this.next(option), choices.join(', '));
  }

  integer(option: string, min = 0, max = Number.MAX_SAFE_INTEGER): number {
    const word = this.next(option);
    const value = /^-?\d{1,18}$/.test(word) ? Number(word) : NaN;
    return value >= min && value <= max ? value : this.#refuse(option, word, `a whole number from ${min} to ${max}`);
  }

  number(option: string, min = -Infinity, max = Infinity): number {
    const word = this.next(option);
    const value = numberOf(word);
    return value >= min && value <= max ? value : this.#refuse(option, word, `a number from ${min} to ${max}`);
  }

  /** Reads a count, and that many words. */
  list(option: string): string[] {
    return Array.from({ length: this.integer(option, 0, this.#words.length - this.#at - 1) }, () => this.next(option));
  }

  /** Returns the error for the next word. `absent` has Redis's options that Holdfast lacks. */
  unknown(absent: readonly string[] = []): SearchError {
    const option = this.takesOneOf(absent);
    if (option !== undefined) return new SearchError(`ERR ${option} is not supported`);
    return new SearchError(`ERR Unknown argument ${shown(this.next('the command'))}`);
  }

  #refuse(option: string, word: string, expected: string): never {
    throw new SearchError(`ERR Bad arguments for ${option}: expected ${expected}, not ${shown(word)}`);
  }
}
