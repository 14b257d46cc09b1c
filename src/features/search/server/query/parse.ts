// Parses queries in Redis's dialects. From dialect 2 on, AND binds tighter than |, and a field or - applies to one
// operand. In dialect 1 it is the other way round, and tokens in a row are one operand.
import { Area } from '../../../../commands/geo/area.ts';
import type { Language } from '../../machine/languages.ts';
import type { FieldSchema, Schema } from '../../machine/schema.ts';
import { numberOf, SearchError, shown, ArgReader } from '../../machine/arg-reader.ts';
import { isPlace } from '../index/number-field.ts';
import { unescaped } from '../index/text.ts';
import { Tokeniser } from '../index/tokeniser.ts';
import { effortOf } from './effort.ts';
import type { Pattern } from './patterns.ts';
import { Scanner } from './scanner.ts';
import {
  ALL,
  type Bound,
  type Condition,
  type Nearness,
  NOTHING,
  type Phrase,
  type Query,
  type Scoring,
} from './tree.ts';

/** Libraries put each further condition into another pair of parentheses. */
export const QUERY_DEPTH_MAX = 512;
export const NEAREST_MAX = 100_000;
const PHRASE_TOKENS_MAX = 256;
const UNITS_M = { M: 1, KM: 1000, MI: 1609.34, FT: 0.3048 };
const OPERATORS = ['==', '!=', '>=', '<=', '>', '<'] as const;
/** Options of searches that are not exact. Only those that effort.ts reads change anything here. */
const TUNING = [
  'EF_RUNTIME',
  'EPSILON',
  'HYBRID_POLICY',
  'BATCH_SIZE',
  'SHARD_K_RATIO',
  'PHONETIC',
  'SEARCH_WINDOW_SIZE',
  'USE_SEARCH_HISTORY',
  'SEARCH_BUFFER_CAPACITY',
];
const [LOWEST, HIGHEST] = [-Infinity, Infinity].map((value) => ({ value, isExcluded: false })) as [Bound, Bound];

export interface QueryOptions {
  dialect: number;
  parameters: Map<string, string>;
  isVerbatim: boolean;
  language: Language;
  scoring: Scoring;
  stopwords: ReadonlySet<string>;
  /** Fields for tokens that name none; undefined: all of the type TEXT. */
  inFields: readonly string[] | undefined;
  slop: number;
  isInOrder: boolean;
}

/** Undefined stands for stopwords, which are left out. */
type Parsed = Condition | undefined;

export function boundOf(text: string): Bound {
  const isExcluded = text.startsWith('(');
  const value = numberOf(isExcluded ? text.slice(1) : text);
  if (Number.isNaN(value)) throw new SearchError(`ERR Expected a number as a bound of a range, not ${shown(text)}`);
  return { value, isExcluded };
}

/** Reads longitude, latitude, radius and unit. */
export function areaFrom(args: ArgReader): Area {
  const area = new Area();
  area.center.longitude = args.number('the longitude');
  area.center.latitude = args.number('the latitude');
  if (!isPlace(area.center.longitude, area.center.latitude)) throw new SearchError('ERR Invalid longitude or latitude');
  area.radius = args.number('the radius', 0, Number.MAX_VALUE);
  area.unitM = UNITS_M[args.oneOf('the unit', ['M', 'KM', 'MI', 'FT'])];
  return area;
}

function joined(kind: 'and' | 'or', all: readonly Parsed[]): Parsed {
  const parts = all.filter((part) => part !== undefined);
  return parts.length <= 1 ? parts[0] : { kind, parts };
}

const isToken = (part: Condition): part is Phrase => part.kind === 'phrase' && part.patterns.length === 1;

/** Makes the tokens of an AND stand together. */
function together(condition: Condition, slop: number, isInOrder: boolean): Condition {
  if (slop === Infinity && !isInOrder) return condition;
  if (condition.kind === 'phrase' && condition.slop > 0) return { ...condition, slop, isInOrder };
  if (condition.kind !== 'and') return condition;
  const [first] = condition.parts.filter(isToken);
  const tokens = condition.parts.filter(isToken).filter(({ fields }) => fields === first!.fields);
  if (first === undefined || tokens.length < 2) return condition;
  const others = new Set<Condition>(tokens);
  const phrase = phraseOf(
    first.fields,
    tokens.flatMap(({ patterns }) => patterns),
    slop,
    isInOrder,
  );
  return joined('and', [phrase, ...condition.parts.filter((part) => !others.has(part))])!;
}

function phraseOf(fields: readonly FieldSchema[], patterns: readonly Pattern[], slop = 0, isInOrder = true): Phrase {
  if (patterns.length > PHRASE_TOKENS_MAX) throw new SearchError(`ERR a phrase may have ${PHRASE_TOKENS_MAX} words`);
  return { kind: 'phrase', fields, patterns, slop, isInOrder };
}

class Parser {
  readonly #scanner: Scanner;
  readonly #schema: Schema;
  readonly #options: QueryOptions;
  readonly #distances = new Map<string, Nearness>();
  /** ANDs of the tokens between Unicode's punctuation, which SLOP counts like tokens between blanks. */
  readonly #split = new Set<Parsed>();
  #fields: readonly FieldSchema[];
  #depth = 0;

  constructor(text: string, schema: Schema, options: QueryOptions) {
    this.#scanner = new Scanner(text, options.parameters, options.dialect);
    this.#schema = schema;
    this.#options = options;
    const inFields = options.inFields && new Set(options.inFields);
    this.#fields = schema.fields.filter(
      ({ flags, name, type }) => type === 'TEXT' && !flags.has('NOINDEX') && inFields?.has(name) !== false,
    );
  }

  query(): Query {
    const scanner = this.#scanner;
    const condition = (scanner.next() === '' ? undefined : this.#expression()) ?? NOTHING;
    const nearest = scanner.takes('=>') ? this.#nearest() : undefined;
    if (scanner.next() !== '') throw scanner.error('the end');
    return { condition, scoring: this.#options.scoring, nearest, distances: this.#distances };
  }

  #expression(): Parsed {
    return this.#options.dialect === 1
      ? this.#all(() => this.#any(() => this.#unary()))
      : this.#any(() => this.#all(() => this.#unary()));
  }

  #any(part: () => Parsed): Parsed {
    const parts = [part()];
    while (this.#scanner.takes('|')) parts.push(part());
    return joined('or', parts);
  }

  #all(part: () => Parsed, goesOn = (): boolean => !['', '|', ')', '='].includes(this.#scanner.next())): Parsed {
    const parts = [part()];
    while (goesOn()) parts.push(part());
    const all = joined(
      'and',
      parts.flatMap<Parsed>((each) => (each?.kind === 'and' && this.#split.has(each) ? each.parts : [each])),
    );
    return all && together(all, this.#options.slop, this.#options.isInOrder);
  }

  #unary(): Parsed {
    const scanner = this.#scanner;
    if (++this.#depth > QUERY_DEPTH_MAX) throw scanner.error(`at most ${QUERY_DEPTH_MAX} levels of nesting`);
    scanner.countPart();
    const kind = scanner.takes('-') ? 'not' : scanner.takes('~') ? 'optional' : undefined;
    const part = kind === undefined ? this.#withAttributes(this.#primary()) : this.#unary();
    this.#depth--;
    return kind === undefined || part === undefined ? part : { kind, part };
  }

  #primary(): Parsed {
    const scanner = this.#scanner;
    if (scanner.takes('(')) {
      const inner = this.#expression();
      scanner.expect(')');
      return inner;
    }
    if (scanner.takes('@')) return this.#ofFields();
    if (scanner.takes('ismissing(')) {
      scanner.expect('@');
      const field = this.#fieldNamed(scanner.token('a field'));
      scanner.expect(')');
      if (field?.flags.has('INDEXMISSING') === false)
        throw new SearchError(`ERR ismissing needs INDEXMISSING on ${shown(field.name)}`);
      return field === undefined ? NOTHING : { kind: 'missing', field };
    }
    const quote = ['"', "'"].find((each) => scanner.takes(each));
    if (quote !== undefined) return this.#phrase(scanner.enclosed(quote));
    if (this.#options.dialect > 1) return this.#token();
    return this.#all(
      () => this.#token(),
      () => scanner.next() !== '' && scanner.isAtToken,
    );
  }

  #phrase(text: string): Parsed {
    const patterns: Pattern[] = text === '' ? [{ kind: 'exact', text }] : [];
    for (const tokens = new Tokeniser(Buffer.from(text, 'latin1'), this.#schema.splitsAtUnicode); tokens.next();) {
      const term = tokens.term();
      this.#scanner.countPart();
      if (!this.#options.stopwords.has(term)) patterns.push({ kind: 'exact', text: term });
    }
    return patterns.length === 0 ? undefined : phraseOf(this.#fields, patterns);
  }

  #token(): Parsed {
    const scanner = this.#scanner;
    scanner.countPart();
    if (scanner.takes("w'")) return phraseOf(this.#fields, [scanner.wildcard()]);
    let edits = 0;
    while (edits < 3 && scanner.takes('%')) edits++;
    if (edits > 0) {
      const texts = this.#pieces('a word').map((piece) => scanner.slowText(piece));
      scanner.expect('%'.repeat(edits));
      return this.#allOf(texts.map((text) => ({ kind: 'fuzzy', text, edits })));
    }
    const hasStarBefore = scanner.takes('*');
    if (hasStarBefore && !scanner.isAtToken && scanner.text[scanner.at] !== '$') return ALL;
    const pieces = this.#pieces('a word or a condition');
    const starred = scanner.takesHere('*') ? pieces.length - 1 : -1;
    return this.#allOf(pieces.map((piece, i) => scanner.pattern(piece, hasStarBefore && i === 0, i === starred)));
  }

  #pieces(expected: string): string[] {
    const pieces = this.#schema.splitsAtUnicode ? this.#scanner.pieces(expected) : [this.#scanner.value(expected)];
    for (let i = 1; i < pieces.length; i++) this.#scanner.countPart();
    return pieces;
  }

  #allOf(patterns: readonly Pattern[]): Parsed {
    const all = joined(
      'and',
      patterns.map((pattern) => this.#tokenOf(pattern)),
    );
    if (all?.kind === 'and') this.#split.add(all);
    return all;
  }

  #tokenOf(pattern: Pattern): Parsed {
    const { isVerbatim, language, stopwords } = this.#options;
    if (pattern.kind !== 'exact') return phraseOf(this.#fields, [pattern]);
    if (stopwords.has(pattern.text)) return undefined;
    return phraseOf(this.#fields, [isVerbatim ? pattern : { kind: 'stem', text: pattern.text, language }]);
  }

  /** Returns undefined for a field that matches nothing: with NOINDEX, or in dialect 1 unknown or of another type. */
  #fieldNamed(name: string, type?: FieldSchema['type']): FieldSchema | undefined {
    const field = this.#schema.fields.find((each) => each.name === name);
    if (field !== undefined && field.type === (type ?? field.type))
      return field.flags.has('NOINDEX') ? undefined : field;
    if (this.#options.dialect === 1 && type !== 'VECTOR') return undefined;
    const where = `at offset ${this.#scanner.at} near ${shown(name)}`;
    throw new SearchError(
      field === undefined
        ? `ERR Unknown field ${where}`
        : `ERR Expected an indexed ${type ?? field.type} field ${where}`,
    );
  }

  #ofFields(): Parsed {
    const scanner = this.#scanner;
    const name = scanner.token('a field');
    const names = [name];
    while (scanner.takesHere('|')) {
      scanner.countPart();
      names.push(scanner.token('a field'));
    }
    scanner.skipBlanks();
    const operator = OPERATORS.find((each) => scanner.takesHere(each));
    if (operator !== undefined) return this.#comparison(name, operator);
    scanner.expect(':');
    if (names.length === 1 && scanner.takes('[')) return this.#bracketed(name);
    if (names.length === 1 && scanner.takes('{')) {
      const field = this.#fieldNamed(name, 'TAG');
      const patterns = scanner.tags(field?.flags.has('CASESENSITIVE') === true);
      return field === undefined ? NOTHING : { kind: 'tags', field, patterns };
    }
    const outer = this.#fields;
    this.#fields = names.flatMap((each) => this.#fieldNamed(each, 'TEXT') ?? []);
    const inner = this.#options.dialect === 1 ? this.#any(() => this.#unary()) : this.#unary();
    this.#fields = outer;
    return inner;
  }

  /** Replaces a parameter, which may have a sign and a parenthesis before it. */
  #resolved(arg: string): string {
    const [, before, name] = /^(\(?[+-]?)\$(.+)$/.exec(arg) ?? [];
    return name === undefined ? arg : before! + this.#scanner.parameter(name);
  }

  #comparison(name: string, operator: (typeof OPERATORS)[number]): Condition {
    const scanner = this.#scanner;
    const field = this.#fieldNamed(name, 'NUMERIC');
    scanner.skipBlanks();
    const text = /^[\w$.+-]*/.exec(scanner.text.slice(scanner.at, scanner.at + 128))![0];
    scanner.at += text.length;
    const bound = { ...boundOf(this.#resolved(text)), isExcluded: operator.length === 1 };
    if (field === undefined) return NOTHING;
    const [min, max] = [operator.startsWith('<') ? LOWEST : bound, operator.startsWith('>') ? HIGHEST : bound];
    const numbers: Condition = { kind: 'numbers', field, min, max };
    return operator === '!=' ? { kind: 'not', part: numbers } : numbers;
  }

  /** Reads from behind [ on. */
  #bracketArgs(): string[] {
    const text = this.#scanner.enclosed(']');
    if (text.length > 1024) throw this.#scanner.error('fewer words in brackets');
    return text
      .replace(/\(\s+/g, '(')
      .split(/[\s,]+/)
      .filter((arg) => arg !== '');
  }

  #bracketed(name: string): Condition {
    const given = this.#bracketArgs();
    const args = new ArgReader(given.map((arg) => this.#resolved(arg)));
    if (given.length === 3 && args.takes('VECTOR_RANGE')) {
      const radius = args.number('VECTOR_RANGE');
      return { kind: 'radius', radius, nearness: this.#nearness(name, args.next('VECTOR_RANGE')) };
    }
    if (given.length !== 1 && given.length !== 2 && given.length !== 4)
      throw this.#scanner.error('a range or an area before this');
    const field = this.#fieldNamed(name, given.length === 4 ? 'GEO' : 'NUMERIC');
    if (field === undefined) return NOTHING;
    if (given.length === 4) return { kind: 'area', field, area: areaFrom(args) };
    const min = boundOf(args.next('a range'));
    return { kind: 'numbers', field, min, max: args.isOver ? min : boundOf(args.next('a range')) };
  }

  #nearness(name: string, blob: string): Nearness {
    return { field: this.#fieldNamed(name, 'VECTOR')!, blob: Buffer.from(blob, 'latin1') };
  }

  /** Reads [KNN count @field $vector option…] and its attributes. */
  #nearest(): Query['nearest'] {
    this.#scanner.expect('[');
    const args = new ArgReader(this.#bracketArgs().map((arg) => this.#resolved(arg)));
    args.oneOf('a query behind =>', ['KNN']);
    const count = args.integer('KNN', 0, NEAREST_MAX);
    const nearness = this.#nearness(unescaped(args.next('KNN')).replace(/^@/, ''), args.next('KNN'));
    const options = new Map<string, string>();
    while (!args.isOver) {
      const option = args.oneOf('KNN', ['AS', ...TUNING]);
      options.set(option, args.next(option));
    }
    for (const [option, value] of this.#attributes(['YIELD_DISTANCE_AS']) ?? []) options.set(option, value);
    const { field } = nearness;
    this.#nameDistance(options.get('YIELD_DISTANCE_AS') ?? options.get('AS') ?? `__${field.name}_score`, nearness);
    return { count, nearness, effort: effortOf(field, options) };
  }

  #nameDistance(name: string, nearness: Nearness): void {
    if (this.#distances.has(name) || this.#schema.fields.some((field) => field.name === name))
      throw new SearchError(`ERR Property ${shown(name)} already exists in schema`);
    this.#distances.set(name, nearness);
  }

  /** Reads =>{$name: value; …}, if that comes. */
  #attributes(known: readonly string[]): Map<string, string> | undefined {
    const scanner = this.#scanner;
    const { at } = scanner;
    if (!scanner.takes('=>') || !scanner.takes('{')) return void (scanner.at = at);
    const attributes = new Map<string, string>();
    while (!scanner.takes('}')) {
      scanner.countPart();
      scanner.expect('$');
      const name = new ArgReader([scanner.token('an attribute')]).oneOf('an attribute', [...known, ...TUNING]);
      scanner.expect(':');
      attributes.set(name, this.#resolved(scanner.upTo(';}').trim()));
      scanner.takes(';');
    }
    return attributes;
  }

  #withAttributes(part: Parsed): Parsed {
    const attributes = this.#attributes(['WEIGHT', 'SLOP', 'INORDER', 'YIELD_DISTANCE_AS']);
    if (attributes === undefined || part === undefined) return part;
    const valueOf = (name: string, otherwise: string): ArgReader => new ArgReader([attributes.get(name) ?? otherwise]);
    const alias = attributes.get('YIELD_DISTANCE_AS');
    if (alias !== undefined && part.kind === 'radius') this.#nameDistance(alias, part.nearness);
    const slop = valueOf('SLOP', '-1').integer('$slop', -1);
    const isInOrder = valueOf('INORDER', 'false').oneOf('$inorder', ['TRUE', 'FALSE']) === 'TRUE';
    const weight = valueOf('WEIGHT', '1').number('$weight', 0, 1e9);
    const near = together(part, slop < 0 ? Infinity : slop, isInOrder);
    return weight === 1 ? near : { kind: 'weighted', part: near, weight };
  }
}

/** Throws a SearchError. */
export const parseQuery = (text: string, schema: Schema, options: QueryOptions): Query =>
  new Parser(text, schema, options).query();
