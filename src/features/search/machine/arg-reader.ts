// Reads the arguments of search commands one after the other. All text is latin1.
import { MiB } from '../../../base/limits.ts';
import { strtod } from '../../../base/strtod.ts';
import type { Args } from '../../../resp/args.ts';

/** Ends a command that has changed nothing so far. The message is the reply. */
export class SearchError extends Error {}

const ARGS_MAX = 65_536;
const BYTES_MAX = 4 * MiB;

/** Returns a client's text for an error. */
export const shown = (text: string): string => `'${text.slice(0, 128)}'`;

/** Returns NaN unless all of the text is a number. */
export const numberOf = (text: string): number => strtod(Buffer.from(text, 'latin1'), 0, text.length);

export function textArgs(args: Args, from: number): string[] {
  if (args.count > ARGS_MAX || args.end(args.count - 1) - args.start(0) > BYTES_MAX)
    throw new SearchError(`ERR a search command may have ${ARGS_MAX} arguments and ${BYTES_MAX / MiB} MiB`);
  return Array.from({ length: args.count - from }, (_, i) => args.latin1(from + i));
}

export class ArgReader {
  readonly #args: readonly string[];
  #at = 0;

  constructor(args: readonly string[]) {
    this.#args = args;
  }

  get isOver(): boolean {
    return this.#at === this.#args.length;
  }

  get isAtCount(): boolean {
    return /^\d{1,18}$/.test(this.#args[this.#at] ?? '');
  }

  /** Skips the next argument if it is this option, in any case. */
  takes(option: string): boolean {
    const arg = this.#args[this.#at];
    if (arg?.length !== option.length || arg.toUpperCase() !== option) return false;
    this.#at++;
    return true;
  }

  takesOneOf<Option extends string>(options: readonly Option[]): Option | undefined {
    return options.find((option) => this.takes(option));
  }

  /** `option` names the place in errors, here and below. */
  next(option: string): string {
    if (this.isOver) throw new SearchError(`ERR Bad arguments for ${option}: expected an argument, but none provided`);
    return this.#args[this.#at++]!;
  }

  oneOf<Option extends string>(option: string, choices: readonly Option[]): Option {
    return this.takesOneOf(choices) ?? this.#refuse(option, this.next(option), choices.join(', '));
  }

  integer(option: string, min = 0, max = Number.MAX_SAFE_INTEGER): number {
    const arg = this.next(option);
    const value = /^-?\d{1,18}$/.test(arg) ? Number(arg) : NaN;
    return value >= min && value <= max ? value : this.#refuse(option, arg, `a whole number from ${min} to ${max}`);
  }

  number(option: string, min = -Infinity, max = Infinity): number {
    const arg = this.next(option);
    const value = numberOf(arg);
    return value >= min && value <= max ? value : this.#refuse(option, arg, `a number from ${min} to ${max}`);
  }

  /** Reads a count, and that many arguments. */
  list(option: string): string[] {
    return Array.from({ length: this.integer(option, 0, this.#args.length - this.#at - 1) }, () => this.next(option));
  }

  /** Returns the error for the next argument. `absent` has Redis's options that Holdfast lacks. */
  unknown(absent: readonly string[] = []): SearchError {
    const option = this.takesOneOf(absent);
    if (option !== undefined) return new SearchError(`ERR ${option} is not supported`);
    return new SearchError(`ERR Unknown argument ${shown(this.next('the command'))}`);
  }

  #refuse(option: string, arg: string, expected: string): never {
    throw new SearchError(`ERR Bad arguments for ${option}: expected ${expected}, not ${shown(arg)}`);
  }
}
