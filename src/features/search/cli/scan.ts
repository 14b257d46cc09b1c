// Random documents and queries for `holdfast chaos` and the simulation, and the answer that a plain scan gives to a query.
// It judges the indexes, so it shares no code with them.
import type { Prng } from '../../../base/prng.ts';
import type { Answer } from '../../../cli/chaos/models.ts';

export type Format = 'HASH' | 'JSON';
/** Fields of a document as a hash has them: `group` and `tag` are TAG, `n` NUMERIC, `text` TEXT, and `v` a VECTOR. */
export type Fields = Readonly<Record<string, string>>;
export type Documents = Iterable<readonly [key: string, fields: Fields]>;

export interface Filter {
  readonly text: string;
  readonly matches: (fields: Fields) => boolean;
}

export interface Query {
  readonly filter: Filter;
  /** Order by `n`, or by the distance from a vector. `any`: the server's order, which is not judged. */
  readonly order: 'any' | 'ASC' | 'DESC' | { readonly near: string };
  readonly offset: number;
  readonly count: number;
}

/** Answer to a query. A hit is its key and the returned fields. */
export interface Page {
  readonly total: number;
  readonly hits: readonly string[];
}

export const FORMATS: readonly Format[] = ['HASH', 'JSON'];
export const FIELD_NAMES = ['tag', 'n', 'text', 'v'] as const;
const TAGS = ['red', 'green', 'blue'];
const TERMS = ['apple', 'apricot', 'berry', 'cherry', 'melon'];
const NUMBERS = 100;
/** The bytes of these floats are ASCII, so a vector can be sent as text. Their distances are exact. */
const COORDINATES = [0, 2, 3, 8, 9, 10, 11, 12, 13, 14, 15];
const DIMENSIONS = 3;
const RETURNED = ['tag', 'n', 'text', 'distance'];
/** Count of a query whose order is not judged, and which must therefore get all matches. */
const ALL = 1000;

const vectorText = (numbers: readonly number[]): string =>
  Buffer.from(Float32Array.from(numbers).buffer).toString('latin1');

function vectorOf(text: string): number[] {
  const bytes = Buffer.from(text, 'latin1');
  return Array.from({ length: DIMENSIONS }, (_, i) => bytes.readFloatLE(4 * i));
}

const anyVector = (random: Prng): string =>
  vectorText(Array.from({ length: DIMENSIONS }, () => random.pick(COORDINATES)));

/** Returns each field with this chance, and at least one. */
export function anyFields(random: Prng, chance: number): Fields {
  const all = {
    tag: random.pick(TAGS),
    n: String(random.below(NUMBERS)),
    // The rare token makes terms come and go.
    text: `${random.pick(TERMS)} ${random.pick(TERMS)} ${random.pick(TERMS)}${random.below(NUMBERS)}`,
    v: anyVector(random),
  };
  const certain = random.pick(FIELD_NAMES);
  return Object.fromEntries(Object.entries(all).filter(([name]) => name === certain || random.chance(chance)));
}

export const jsonOf = (fields: Fields): string =>
  JSON.stringify(fields, (name, value: string) =>
    name === 'n' ? Number(value) : name === 'v' ? vectorOf(value) : value,
  );

export const fieldsOfJson = (text: string): Fields =>
  Object.fromEntries(
    Object.entries(JSON.parse(text) as Record<string, string | number | number[]>).map(([name, value]) => [
      name,
      Array.isArray(value) ? vectorText(value) : String(value),
    ]),
  );

export const fieldsOfPairs = (pairs: readonly Answer[]): Fields =>
  Object.fromEntries(pairs.flatMap((name, i) => (i % 2 === 0 ? [[String(name), String(pairs[i + 1])]] : [])));

/** Returns the command that sets these fields and leaves the others. It creates a missing document. */
export const updateOf = (format: Format, key: string, fields: Fields): string[] =>
  format === 'HASH' ? ['HSET', key, ...Object.entries(fields).flat()] : ['JSON.MERGE', key, '$', jsonOf(fields)];

export const removalOf = (format: Format, key: string, field: string): string[] =>
  format === 'HASH' ? ['HDEL', key, field] : ['JSON.DEL', key, `$.${field}`];

export function creationOf(index: string, format: Format, prefixes: readonly string[]): string[] {
  const types = {
    group: 'TAG',
    tag: 'TAG',
    n: 'NUMERIC',
    text: 'TEXT NOSTEM',
    v: `VECTOR FLAT 6 TYPE FLOAT32 DIM ${DIMENSIONS} DISTANCE_METRIC L2`,
  };
  const schema = Object.entries(types).flatMap(([name, type]) =>
    `${format === 'JSON' ? `$.${name} AS ` : ''}${name} ${type}`.split(' '),
  );
  return ['FT.CREATE', index, 'ON', format, 'PREFIX', String(prefixes.length), ...prefixes, 'SCHEMA', ...schema];
}

export const EVERYTHING: Filter = { text: '*', matches: () => true };

export const tagged = (field: string, tags: readonly string[]): Filter => ({
  text: `@${field}:{${tags.join('|')}}`,
  matches: (fields) => tags.includes(fields[field] ?? ''),
});

export const both = (a: Filter, b: Filter): Filter => ({
  text: `(${a.text}) (${b.text})`,
  matches: (fields) => a.matches(fields) && b.matches(fields),
});

function anyCondition(random: Prng): Filter {
  const [low, term] = [random.below(NUMBERS), random.pick(TERMS)];
  const [high, prefix] = [low + random.below(NUMBERS), term.slice(0, 2)];
  const [next, rare] = [random.pick(TERMS), `${random.pick(TERMS)}${low}`];
  const termsOf = ({ text = '' }: Fields): string[] => text.split(' ');
  return random.pick<Filter>([
    tagged('tag', [random.pick(TAGS), random.pick(TAGS)]),
    { text: `@n:[${low} ${high}]`, matches: ({ n }) => Number(n) >= low && Number(n) <= high },
    { text: `@text:${term}`, matches: (fields) => termsOf(fields).includes(term) },
    {
      text: `@text:(${term}|${next}|${rare})`,
      matches: (fields) => termsOf(fields).some((each) => [term, next, rare].includes(each)),
    },
    { text: `@text:"${term} ${next}"`, matches: ({ text }) => ` ${text} `.includes(` ${term} ${next} `) },
    { text: `@text:${prefix}*`, matches: (fields) => termsOf(fields).some((each) => each.startsWith(prefix)) },
  ]);
}

export function anyFilter(random: Prng): Filter {
  const [a, b] = [anyCondition(random), anyCondition(random)];
  return random.pick<Filter>([
    a,
    both(a, b),
    { text: `(${a.text})|(${b.text})`, matches: (fields) => a.matches(fields) || b.matches(fields) },
    { text: `-(${a.text})`, matches: (fields) => !a.matches(fields) },
  ]);
}

/** `isFew`: so few documents can match that one page holds them all. */
export function anyQuery(random: Prng, filter: Filter, isFew: boolean): Query {
  const count = 1 + random.below(10);
  if (random.chance(0.3)) return { filter, order: { near: anyVector(random) }, offset: 0, count };
  if (random.chance(0.4)) return { filter, order: 'any', offset: 0, count: isFew && random.chance(0.8) ? ALL : 0 };
  return { filter, order: random.pick(['ASC', 'DESC'] as const), offset: random.pick([0, 0, 3]), count };
}

/** Returns the arguments of FT.SEARCH behind the index. */
export function searchArgs({ filter, order, offset, count }: Query): string[] {
  const returned = typeof order === 'object' ? RETURNED : RETURNED.slice(0, -1);
  const rest = `RETURN ${returned.length} ${returned.join(' ')} LIMIT ${offset} ${count} DIALECT 2`.split(' ');
  if (typeof order === 'string') return [filter.text, ...(order === 'any' ? [] : ['SORTBY', 'n', order]), ...rest];
  const nearest = `(${filter.text})=>[KNN ${count} @v $near AS distance]`;
  return [nearest, 'PARAMS', '2', 'near', order.near, 'SORTBY', 'distance', ...rest];
}

const hitOf = (key: string, fields: Fields): string => [key, ...RETURNED.map((name) => fields[name] ?? '')].join();

/** Reads a reply of FT.SEARCH in RESP2. */
export function pageOf({ order }: Query, reply: Answer): Page {
  const [total, ...rest] = reply as readonly Answer[];
  const hits = rest.flatMap((key, i) =>
    i % 2 === 0 ? hitOf(String(key), fieldsOfPairs(rest[i + 1] as readonly Answer[])) : [],
  );
  return { total: Number(total), hits: order === 'any' ? hits.sort() : hits };
}

/** Returns what a document is ranked by; undefined: it has no vector. Those without `n` come last in both directions. */
function rankOf(order: Query['order'], { n, v }: Fields): number | undefined {
  if (order === 'any') return 0;
  if (typeof order === 'string') return n === undefined ? Number.MAX_VALUE : Number(n) * (order === 'ASC' ? 1 : -1);
  if (v === undefined) return undefined;
  const near = vectorOf(order.near);
  return vectorOf(v).reduce((sum, number, i) => sum + (number - near[i]!) ** 2, 0);
}

interface Match {
  readonly key: string;
  readonly fields: Fields;
  readonly rank: number;
}

/** Returns the documents that match, best first. Ties go by key. */
export function matchesOf({ filter, order }: Query, documents: Documents): Match[] {
  const matches: Match[] = [];
  for (const [key, fields] of documents) {
    const rank = filter.matches(fields) ? rankOf(order, fields) : undefined;
    if (rank !== undefined) matches.push({ key, fields, rank });
  }
  return matches.sort((a, b) => a.rank - b.rank || (a.key < b.key ? -1 : 1));
}

/** `omitted`: number of further matches, all of which come behind the page. */
export function scan(query: Query, documents: Documents, omitted = 0): Page {
  const { order, offset, count } = query;
  const isNearest = typeof order === 'object';
  const matches = matchesOf(query, documents);
  const hits = matches
    .slice(offset, offset + count)
    .map(({ key, fields, rank }) => hitOf(key, isNearest ? { ...fields, distance: String(rank) } : fields));
  return { total: isNearest ? hits.length : matches.length + omitted, hits: order === 'any' ? hits.sort() : hits };
}

export const isSamePage = (a: Page, b: Page): boolean => a.total === b.total && a.hits.join('\n') === b.hits.join('\n');
