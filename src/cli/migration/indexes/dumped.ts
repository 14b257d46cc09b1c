// Reads the indexes that RediSearch 2.0 to 8.10 keep in an RDB file, as data of the module type ft_index0 that belong to
// no key. An option that Holdfast lacks is given its keyword all the same, so that FT.CREATE names it in its refusal.
import type { ModuleDataTaker, ModuleDatum } from '../../../store/rdb/report.ts';
import { nameText, type SourceIndexes } from './source-indexes.ts';

/** Versions of the type, by what came with them. */
const Since = { all: 17, paths: 18, blobSize: 20, multi: 21, shapes: 23, indexAll: 24, svs: 25, rerank: 27 } as const;
const VERSION_MAX = 27;

const IndexBit = { stopwords: 0x8, synonyms: 0x100, temporary: 0x200 } as const;
/** Types by their bits, and then names by their numbers. */
const FIELD_TYPES = ['TEXT', 'NUMERIC', 'GEO', 'TAG', 'VECTOR', 'GEOSHAPE'];
const ALGORITHMS = ['FLAT', 'HNSW', 'tiered', 'SVS-VAMANA'];
const VECTOR_TYPES = ['FLOAT32', 'FLOAT64', 'BFLOAT16', 'FLOAT16', 'INT8', 'UINT8'];
const METRICS = ['L2', 'IP', 'COSINE'];
const LANGUAGES =
  `english arabic basque catalan chinese danish dutch finnish french german greek hindi hungarian italian
  indonesian irish lithuanian nepali norwegian portuguese romanian russian spanish swedish tamil turkish armenian serbian
  yiddish tagalog`.split(/\s+/);
const FIELD_OPTIONS: ReadonlyArray<readonly [bit: number, ...args: string[]]> = [
  [0x2, 'NOSTEM'],
  [0x8, 'PHONETIC', 'dm:en'],
  [0x40, 'WITHSUFFIXTRIE'],
  [0x100, 'INDEXEMPTY'],
  [0x200, 'INDEXMISSING'],
  [0x1, 'SORTABLE'],
  [0x20, 'UNF'],
  [0x4, 'NOINDEX'],
];
const CASE_SENSITIVE = 0x1;
/** Options of an index that have a text, with the one that older releases store if none was given. */
export const TEXT_OPTIONS = [
  ['FILTER', ''],
  ['LANGUAGE_FIELD', '__language'],
  ['SCORE_FIELD', '__score'],
  ['PAYLOAD_FIELD', '__payload'],
] as const;

export const counted = (args: readonly string[]): string[] => [String(args.length), ...args];

class UnknownLayout extends Error {}

class Items {
  readonly version: number;
  readonly #items: readonly ModuleDatum[];
  #at = 0;

  constructor(version: number, items: readonly ModuleDatum[]) {
    this.version = version;
    this.#items = items;
  }

  number(): number {
    const item = this.#items[this.#at++];
    if (typeof item !== 'number') throw new UnknownLayout();
    return item;
  }

  /** Most texts end in a byte 0. */
  text(): string {
    const item = this.#items[this.#at++];
    if (typeof item !== 'string') throw new UnknownLayout();
    return item.endsWith('\0') ? item.slice(0, -1) : item;
  }

  skip(numbers: number | boolean): void {
    for (let i = 0; i < Number(numbers); i++) this.number();
  }

  nameIn(names: readonly string[]): string {
    const number = this.number();
    return names[number] ?? `number ${number}`;
  }

  list<Element>(read: () => Element): Element[] {
    const elements: Element[] = [];
    for (let left = this.number(); left > 0; left--) elements.push(read());
    return elements;
  }

  texts(): string[] {
    return this.list(() => this.text());
  }
}

/** Skips the settings of Redis's graphs, except EF_RUNTIME. */
function vectorArgs(items: Items): string[] {
  const { version } = items;
  items.skip(version >= Since.blobSize);
  let algorithm = items.nameIn(ALGORITHMS);
  if (algorithm === 'tiered') {
    algorithm = items.nameIn(ALGORITHMS);
    items.skip(1);
  }
  const args = [
    'TYPE',
    items.nameIn(VECTOR_TYPES),
    'DIM',
    String(items.number()),
    'DISTANCE_METRIC',
    items.nameIn(METRICS),
  ];
  items.skip(version >= Since.multi);
  if (algorithm === 'HNSW') {
    items.skip(version >= Since.svs ? 2 : 3);
    args.push('EF_RUNTIME', String(items.number()));
    items.skip(version >= Since.svs);
    items.skip(version >= Since.rerank);
  } else if (algorithm === 'FLAT') items.skip(version >= Since.svs ? 0 : 2);
  else items.skip(6);
  return [algorithm, ...counted(args)];
}

function argsOfType(items: Items, type: string): string[] {
  if (type === 'VECTOR') return vectorArgs(items);
  if (type === 'TAG') {
    const [flags, separator] = [items.number(), items.text()];
    return [
      ...(separator === '' ? [] : ['SEPARATOR', separator]),
      ...(flags & CASE_SENSITIVE ? ['CASESENSITIVE'] : []),
    ];
  }
  items.skip(type === 'TEXT' || (type === 'GEOSHAPE' && items.version >= Since.shapes));
  return type === 'TEXT' ? ['WEIGHT', String(items.number())] : [];
}

function fieldArgs(items: Items): string[] {
  const name = items.text();
  const path = items.version >= Since.paths && items.number() === 1 ? [items.text(), 'AS'] : [];
  const [type, options] = [FIELD_TYPES[Math.log2(items.number())], items.number()];
  if (type === undefined) throw new UnknownLayout();
  items.skip(1);
  const flags = FIELD_OPTIONS.flatMap(([bit, ...args]) => (options & bit ? args : []));
  return [...path, name, type, ...argsOfType(items, type), ...flags];
}

function readIndex(items: Items, name: string, into: SourceIndexes): void {
  const flags = items.number();
  const fields = items.list(() => fieldArgs(items));
  const options = [['ON', items.text(), 'PREFIX'], counted(items.texts())];
  for (const [option, unset] of TEXT_OPTIONS) {
    const text = items.number() === 0 ? unset : items.text();
    if (text !== unset) options.push([option, text]);
  }
  const [score, language] = [items.number(), items.nameIn(LANGUAGES)];
  if (score !== 1) options.push(['SCORE', String(score)]);
  if (language !== 'english') options.push(['LANGUAGE', language]);
  items.skip(items.version >= Since.indexAll);
  if (flags & IndexBit.stopwords) options.push(['STOPWORDS'], counted(items.texts()));
  if (flags & IndexBit.synonyms && items.list(() => [items.text(), items.texts()]).length > 0)
    into.losses.push(`the synonyms of the index ${nameText(name)} were left out`);
  const timeoutMs = items.number();
  if (flags & IndexBit.temporary) options.push(['TEMPORARY', String(Math.ceil(timeoutMs / 1000))]);
  for (const alias of items.texts()) into.aliases.set(alias, name);
  into.definitions.set(name, [...options.flat(), 'SCHEMA', ...fields.flat()]);
}

function readAll(items: Items, into: SourceIndexes): void {
  let [left, name] = [1, ''];
  try {
    for (left = items.number(); left > 0; left--, name = '') {
      name = items.text();
      if (items.version < Since.all || items.version > VERSION_MAX) throw new UnknownLayout();
      readIndex(items, name, into);
    }
  } catch (thrown) {
    if (!(thrown instanceof UnknownLayout)) throw thrown;
    into.losses.push(
      `${name === '' ? 'an index' : `the index ${nameText(name)}`}${left > 1 ? ` and ${left - 1} more were` : ' was'} not ` +
        `recreated: this release cannot read the definition (version ${items.version} of RediSearch's format)`,
    );
  }
}

/** Returns the option by which an RdbReader puts a file's indexes into `into`. */
export const dumpedIndexes = (into: SourceIndexes): ModuleDataTaker => ({
  name: 'ft_index0',
  take: (version, items) => readAll(new Items(version, items), into),
});
