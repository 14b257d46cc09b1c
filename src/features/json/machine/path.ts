// Syntax of paths. One that begins with `$` is a JSONPath, and stands for all its matches. Any other is a legacy path,
// and stands for one value.
//
//   .name  ['name', "other"]   members            .*  [*]           all members or elements
//   [0, -1]  [start:end:step]  elements           ..                the value and all containers in it
//   [?(@.a < 3 && (@.b == "x" || @.c))]           members or elements that pass a filter
import { ByteWriter } from '../../../base/byte-writer.ts';
import { KiB } from '../../../base/limits.ts';
import { JsonError } from './errors.ts';
import { Kind, putTextHead } from './packed.ts';
import { LITERALS } from './tokens.ts';

export const PATH_BYTES_MAX = 64 * KiB;
/** Deepest nesting of parentheses and filters, which are parsed and evaluated by recursion. */
const FILTER_DEPTH_MAX = 64;

export type PathSegment =
  /** Names are packed strings in `Path.constants`. */
  | { readonly kind: 'members'; readonly names: readonly number[] }
  | { readonly kind: 'elements'; readonly indexes: readonly number[] }
  | { readonly kind: 'slice'; readonly start?: number; readonly end?: number; readonly step: number }
  | { readonly kind: 'all' | 'descend' }
  | { readonly kind: 'filter'; readonly test: Test };

export type Operand =
  | { readonly kind: 'constant'; readonly at: number }
  | { readonly kind: 'current' | 'root'; readonly segments: readonly PathSegment[] };

const COMPARISONS = ['==', '!=', '<=', '>=', '<', '>'] as const;
export type Comparison = (typeof COMPARISONS)[number];

export type Test =
  | { readonly kind: 'and' | 'or'; readonly tests: readonly Test[] }
  | { readonly kind: 'exists'; readonly operand: Operand }
  | { readonly kind: 'compare'; readonly left: Operand; readonly comparison: Comparison; readonly right: Operand };

export interface Path {
  readonly isLegacy: boolean;
  readonly segments: readonly PathSegment[];
  /** Packed names and constants. */
  readonly constants: Uint8Array;
}

export const LEGACY_ROOT: Path = { isLegacy: true, segments: [], constants: new Uint8Array(0) };
export const ROOT: Path = { ...LEGACY_ROOT, isLegacy: false };

const OUTER_NAME = /[^.[\] \t\r\n"'<>=!]{1,65536}/y;
/** Inside a filter a name also ends at an operator. */
const INNER_NAME = /[^.[\] \t\r\n"'<>=!&|(),]{1,65536}/y;
const INTEGER = /[+-]?\d+/y;
const NUMBER = /-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const ESCAPED: Readonly<Record<string, string>> = { b: '\b', f: '\f', n: '\n', r: '\r', t: '\t' };
const CODE_UNITS = /(?:\\u[\da-fA-F]{4})+/y;

const constants = new ByteWriter();

class PathParser {
  readonly #text: string;
  #at = 0;
  #depth = 0;

  constructor(text: string) {
    this.#text = text;
  }

  path(): Path {
    const isLegacy = !this.#takes('$');
    constants.clear();
    const first = this.#match(OUTER_NAME);
    const segments = this.#segments(first === undefined ? [] : [this.#member(first)]);
    if (this.#at < this.#text.length) throw this.#error("'.' or '['");
    return { isLegacy, segments, constants: Buffer.from(constants.view()) };
  }

  #member(name: string): PathSegment {
    return name === '*' ? { kind: 'all' } : { kind: 'members', names: [constant(Kind.string, name)] };
  }

  #segments(segments: PathSegment[]): PathSegment[] {
    for (;;) {
      if (this.#takes('[')) segments.push(this.#brackets());
      else if (this.#takes('.')) {
        const descends = this.#takes('.');
        if (descends) segments.push({ kind: 'descend' });
        const name = this.#match(this.#depth === 0 ? OUTER_NAME : INNER_NAME);
        if (name !== undefined) segments.push(this.#member(name));
        else if (this.#text[this.#at] !== '[' && !(descends && this.#at === this.#text.length))
          throw this.#error('a name');
      } else return segments;
    }
  }

  #brackets(): PathSegment {
    const segment = this.#selector();
    this.#expect(']');
    return segment;
  }

  #selector(): PathSegment {
    if (this.#takesToken('*')) return { kind: 'all' };
    if (this.#takesToken('?')) return { kind: 'filter', test: this.#group() };
    if (this.#isAtQuote) return { kind: 'members', names: this.#list(() => this.#quoted()) };
    const start = this.#integer();
    if (this.#takesToken(':')) {
      const end = this.#integer();
      const step = (this.#takesToken(':') ? this.#integer() : undefined) ?? 1;
      if (step === 0) throw this.#error('a step other than 0');
      return { kind: 'slice', ...(start !== undefined && { start }), ...(end !== undefined && { end }), step };
    }
    const index = (value: number | undefined): number => {
      if (value === undefined) throw this.#error('an index, or a name in quotes');
      return value;
    };
    const first = index(start);
    return {
      kind: 'elements',
      indexes: this.#takesToken(',') ? [first, ...this.#list(() => index(this.#integer()))] : [first],
    };
  }

  #list<Item>(item: () => Item, separator = ','): Item[] {
    const items = [item()];
    while (this.#takesToken(separator)) items.push(item());
    return items;
  }

  #integer(): number | undefined {
    this.#skipSpace();
    const text = this.#match(INTEGER);
    // Beyond any length, and small enough for exact remainders.
    return text === undefined ? undefined : Math.max(-(2 ** 40), Math.min(2 ** 40, Number(text)));
  }

  /** Reads a test in parentheses. */
  #group(): Test {
    this.#expect('(');
    if (++this.#depth > FILTER_DEPTH_MAX) throw this.#error(`at most ${FILTER_DEPTH_MAX} levels of parentheses`);
    const joined = (kind: 'and' | 'or', tests: Test[]): Test => (tests.length === 1 ? tests[0]! : { kind, tests });
    const all = (): Test =>
      joined(
        'and',
        this.#list(() => this.#test(), '&&'),
      );
    const test = joined('or', this.#list(all, '||'));
    this.#depth--;
    this.#expect(')');
    return test;
  }

  #test(): Test {
    this.#skipSpace();
    if (this.#text[this.#at] === '(') return this.#group();
    const left = this.#operand();
    if (this.#takesToken('=~')) throw this.#error('a comparison: filters have no regular expressions');
    const comparison = COMPARISONS.find((each) => this.#takesToken(each));
    if (comparison !== undefined) return { kind: 'compare', left, comparison, right: this.#operand() };
    if (left.kind === 'constant') throw this.#error('a comparison');
    return { kind: 'exists', operand: left };
  }

  #operand(): Operand {
    if (this.#takesToken('@')) return { kind: 'current', segments: this.#segments([]) };
    if (this.#takesToken('$')) return { kind: 'root', segments: this.#segments([]) };
    if (this.#isAtQuote) return { kind: 'constant', at: this.#quoted() };
    const number = this.#match(NUMBER);
    if (number !== undefined) return { kind: 'constant', at: constant(Kind.number, number) };
    const kind = LITERALS.findIndex((literal) => this.#takes(literal));
    if (kind < 0) throw this.#error("'@', '$' or a constant");
    return { kind: 'constant', at: constant(kind as Kind, '') };
  }

  get #isAtQuote(): boolean {
    this.#skipSpace();
    return this.#text[this.#at] === '"' || this.#text[this.#at] === "'";
  }

  #quoted(): number {
    if (!this.#isAtQuote) throw this.#error('a name in quotes');
    const text = this.#text;
    const quote = text[this.#at++]!;
    let name = '';
    while (!this.#takes(quote)) {
      if (this.#at >= text.length) throw this.#error(`the closing ${quote}`);
      const units = this.#match(CODE_UNITS);
      if (units !== undefined) name += Buffer.from(JSON.parse(`"${units}"`) as string).toString('latin1');
      else if (this.#takes('\\')) name += ESCAPED[text.charAt(this.#at++)] ?? text.charAt(this.#at - 1);
      else name += text[this.#at++]!;
    }
    return constant(Kind.string, name);
  }

  #match(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#text)?.[0];
    this.#at += found?.length ?? 0;
    return found;
  }

  #skipSpace(): void {
    while (this.#text[this.#at] === ' ') this.#at++;
  }

  #takes(token: string): boolean {
    if (!this.#text.startsWith(token, this.#at)) return false;
    this.#at += token.length;
    return true;
  }

  #takesToken(token: string): boolean {
    this.#skipSpace();
    return this.#takes(token);
  }

  #expect(token: string): void {
    if (!this.#takesToken(token)) throw this.#error(`'${token}'`);
  }

  #error(expected: string): JsonError {
    return new JsonError(`SYNTAXERR Invalid JSON path: expected ${expected} at offset ${this.#at}`);
  }
}

function constant(kind: Kind, text: string): number {
  const at = constants.length;
  putTextHead(constants, kind, text.length);
  constants.latin1(text);
  return at;
}

export function checkPathLength(bytes: number): void {
  if (bytes > PATH_BYTES_MAX) throw new JsonError(`LIMIT a JSON path may have ${PATH_BYTES_MAX / KiB} KiB`);
}

/** Returns the path for a text that names the root, without parsing any other. */
export function rootOf(text: string): Path | undefined {
  if (text === '$') return ROOT;
  return text === '.' || text === '' ? LEGACY_ROOT : undefined;
}

/** `text` is latin1. Throws a JsonError. */
export function parsePath(text: string): Path {
  const root = rootOf(text);
  if (root !== undefined) return root;
  checkPathLength(text.length);
  return new PathParser(text).path();
}
