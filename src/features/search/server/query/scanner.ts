// Reads the characters of a query: blanks, tokens, parameters, and the lists of tags. All text is latin1.
import { MiB } from '../../../../base/limits.ts';
import { SearchError, shown } from '../../machine/arg-reader.ts';
import { separates, termOf, trimmed, unescaped, tokenEnd } from '../index/text.ts';
import { piecesOf } from '../index/tokeniser.ts';
import { type Pattern, SLOW_PATTERN_BYTES_MAX } from './patterns.ts';

/** Most tokens, tags and conditions in a query. */
export const PARTS_MAX = 16_384;
const PARAMETER_BYTES_MAX = 1 * MiB;
/** Punctuation with a meaning. All other stands between tokens, like a blank. */
const OPERATORS = '"$%()*-:;@[]{|}~';
const ARROW = /=>\s*[[{]/y;

function isEscaped(text: string, at: number): boolean {
  let backslashes = 0;
  while (text[at - backslashes - 1] === '\\') backslashes++;
  return backslashes % 2 === 1;
}

export class Scanner {
  at = 0;
  readonly text: string;
  readonly #parameters: ReadonlyMap<string, string>;
  readonly #hasSingleQuotes: boolean;
  #parts = 0;
  #parameterBytes = 0;

  constructor(text: string, parameters: ReadonlyMap<string, string>, dialect: number) {
    this.text = text;
    this.#parameters = parameters;
    this.#hasSingleQuotes = dialect > 1;
  }

  error(expected: string): SearchError {
    const near = this.text.slice(this.at, this.at + 24);
    return new SearchError(`ERR Syntax error at offset ${this.at} near ${shown(near)}: expected ${expected}`);
  }

  countPart(): void {
    if (++this.#parts > PARTS_MAX)
      throw new SearchError(`ERR a query may have ${PARTS_MAX} words, tags and conditions`);
  }

  get isAtArrow(): boolean {
    ARROW.lastIndex = this.at;
    return ARROW.test(this.text);
  }

  /** An apostrophe inside a token begins no phrase. */
  get #isAtSingleQuote(): boolean {
    const { at, text } = this;
    const isInToken = at > 0 && !separates(text.charCodeAt(at - 1));
    return this.#hasSingleQuotes && text[at] === "'" && !isInToken && text.includes("'", at + 1);
  }

  /** Skips to the next token or operator, and returns its first character; '' at the end. */
  next(): string {
    for (; ; this.at++) {
      const c = this.text.charAt(this.at);
      if (c === '' || !separates(c.charCodeAt(0)) || OPERATORS.includes(c)) return c;
      if (c === '=' ? this.isAtArrow : this.#isAtSingleQuote) return c;
    }
  }

  skipBlanks(): void {
    while (this.text.charCodeAt(this.at) <= 0x20) this.at++;
  }

  /** Skips this text if it comes right now. */
  takesHere(text: string): boolean {
    if (!this.text.startsWith(text, this.at)) return false;
    this.at += text.length;
    return true;
  }

  takes(text: string): boolean {
    this.next();
    return this.takesHere(text);
  }

  expect(text: string): void {
    if (!this.takes(text)) throw this.error(`'${text}'`);
  }

  get isAtToken(): boolean {
    return this.at < this.text.length && !separates(this.text.charCodeAt(this.at));
  }

  /** Reads a token that begins right now. */
  token(expected: string): string {
    if (!this.isAtToken) throw this.error(expected);
    return unescaped(this.text.slice(this.at, (this.at = tokenEnd(this.text, this.at))));
  }

  /** Reads a token, or a parameter in its place. */
  value(expected: string): string {
    return this.takesHere('$') ? this.parameter(this.token('the name of a parameter')) : this.token(expected);
  }

  /** Reads what `value` reads, and splits it where the tokeniser for Unicode would. */
  pieces(expected: string): string[] {
    const { at } = this;
    const value = this.value(expected);
    return this.text[at] === '$' ? piecesOf(value) : piecesOf(this.text.slice(at, this.at)).map(unescaped);
  }

  parameter(name: string): string {
    const value = this.#parameters.get(name);
    if (value === undefined) throw new SearchError(`ERR No such parameter ${shown(name)}`);
    this.#parameterBytes += value.length;
    if (this.#parameterBytes > PARAMETER_BYTES_MAX)
      throw new SearchError(
        `ERR the parameters of a query may have ${PARAMETER_BYTES_MAX / MiB} MiB, counted at each use`,
      );
    return value;
  }

  /** Reads up to one of these characters, or fails. Escapes stay. */
  upTo(ends: string): string {
    const { at, text } = this;
    let end = at;
    for (; end < text.length && !ends.includes(text[end]!); end++) if (text[end] === '\\') end++;
    if (end >= text.length) throw this.error(`a closing ${ends.at(-1)}`);
    this.at = end;
    return text.slice(at, end);
  }

  /** Reads from behind an opening character to behind the closing one. */
  enclosed(closing: string): string {
    const text = this.upTo(closing);
    this.at++;
    return text;
  }

  /** Makes the pattern of a token or tag with or without stars around it. */
  pattern(text: string, hasStarBefore: boolean, hasStarBehind: boolean, keepsCase = false): Pattern {
    const kind = hasStarBefore ? (hasStarBehind ? 'infix' : 'suffix') : hasStarBehind ? 'prefix' : 'exact';
    return { kind, text: termOf(text, keepsCase) };
  }

  slowText(text: string, keepsCase = false): string {
    if (text.length > SLOW_PATTERN_BYTES_MAX) throw this.error(`a pattern of at most ${SLOW_PATTERN_BYTES_MAX} bytes`);
    return termOf(text, keepsCase);
  }

  /** Reads from behind w' on. */
  wildcard(keepsCase = false): Pattern {
    const text = this.enclosed("'");
    return {
      kind: 'wildcard',
      text: this.slowText(text.startsWith('$') ? this.parameter(text.slice(1)) : text, keepsCase),
    };
  }

  /** Reads from behind { on. Only |, } and stars at the ends need an escape. */
  tags(keepsCase: boolean): Pattern[] {
    const tags: Pattern[] = [];
    do {
      this.countPart();
      this.skipBlanks();
      tags.push(this.#tag(keepsCase));
    } while (this.takes('|'));
    this.expect('}');
    return tags;
  }

  #tag(keepsCase: boolean): Pattern {
    if (this.takesHere("w'")) return this.wildcard(keepsCase);
    const hasStarBefore = this.takesHere('*');
    const quote = ['"', "'"].find((each) => (each === '"' || this.#isAtSingleQuote) && this.takesHere(each));
    if (quote !== undefined || this.text[this.at] === '$') {
      const text = quote === undefined ? this.value('a tag') : unescaped(this.enclosed(quote));
      return this.pattern(trimmed(text), hasStarBefore, this.takesHere('*'), keepsCase);
    }
    const raw = trimmed(this.upTo('|}'));
    const hasStarBehind = raw.endsWith('*') && !isEscaped(raw, raw.length - 1);
    // An escaped blank at the end has lost its blank; documents have none there either.
    const end = hasStarBehind || isEscaped(raw, raw.length) ? -1 : raw.length;
    if (raw === '' && !hasStarBefore) throw this.error('a tag');
    const text = unescaped(raw.slice(0, end));
    return this.pattern(hasStarBefore || hasStarBehind ? text : trimmed(text), hasStarBefore, hasStarBehind, keepsCase);
  }
}
