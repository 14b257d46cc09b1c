// Replies of FT.SEARCH and FT.INFO, in the forms of Redis for RESP2 and RESP3.
import { MiB } from '../../../base/limits.ts';
import { shortestText } from '../../../base/shortest-double.ts';
import { readUint32 } from '../../../base/uint.ts';
import { replyLatin1 } from '../../../commands/common/reply-forms.ts';
import type { Reply } from '../../../resp/reply.ts';
import { ENGLISH, LANGUAGES } from '../machine/languages.ts';
import type { FieldSchema } from '../machine/schema.ts';
import { numberText } from './content.ts';
import type { VectorSearch } from './cells/trainer.ts';
import type { Hit, Page } from './find.ts';
import type { Index } from './index/index.ts';
import { NumberField } from './index/number-field.ts';
import { TermField } from './index/term-field.ts';
import { VectorField } from './index/vector-field.ts';
import type { SearchRequest } from './request.ts';

/** Writes the frame of results in RESP3 around `writeAll`, which writes `count` maps. */
export function replyResults(reply: Reply, total: number, count: number, writeAll: () => void): void {
  reply.map(5);
  reply.simple('attributes');
  reply.array(0);
  reply.simple('format');
  reply.simple('STRING');
  reply.simple('results');
  reply.array(count);
  writeAll();
  reply.simple('total_results');
  reply.integer(total);
  reply.simple('warning');
  reply.array(0);
}

function replyContent(reply: Reply, content: Uint8Array): void {
  let texts = 0;
  for (let at = 0; at < content.length; at += 4 + readUint32(content, at)) texts++;
  reply.map(texts / 2);
  for (let at = 0; at < content.length;) reply.bulk(content, at + 4, (at += 4 + readUint32(content, at)));
}

export function replyPage(
  reply: Reply,
  { hasContent, withScores, withSortKeys }: SearchRequest,
  { items: hits, total }: Page,
): void {
  const isResp3 = reply.protocol === 3;
  const width = 1 + Number(withScores) + Number(withSortKeys) + Number(hasContent);
  const label = (name: string): void => (isResp3 ? reply.simple(name) : undefined);
  const write = ({ content, key, score, sortKey }: Hit): void => {
    if (isResp3) reply.map(width + 1);
    label('id');
    replyLatin1(reply, key);
    if (withScores) {
      label('score');
      reply.doubleText(shortestText(score));
    }
    if (withSortKeys) {
      label('sortkey');
      if (sortKey === '') reply.null();
      else replyLatin1(reply, sortKey);
    }
    if (hasContent) {
      label('extra_attributes');
      replyContent(reply, content);
    }
    label('values');
    if (isResp3) reply.array(0);
  };
  if (isResp3) return replyResults(reply, total, hits.length, () => hits.forEach(write));
  reply.array(1 + hits.length * width);
  reply.integer(total);
  hits.forEach(write);
}

/** Text is latin1, a fraction a double, and a Map a map. */
type Described = string | number | { readonly fraction: number } | readonly Described[] | Map<string, Described>;

function replyDescribed(reply: Reply, value: Described): void {
  if (typeof value === 'string') replyLatin1(reply, value);
  else if (typeof value === 'number') reply.integer(value);
  else if ('fraction' in value) reply.doubleText(numberText(value.fraction));
  else if (value instanceof Map) {
    reply.map(value.size);
    for (const pair of value) for (const part of pair) replyDescribed(reply, part);
  } else {
    reply.array(value.length);
    for (const item of value) replyDescribed(reply, item);
  }
}

const mapOf = (fields: Readonly<Record<string, Described>>): Map<string, Described> => new Map(Object.entries(fields));

const tuningOf = ([name, value]: [string, number | string]): [string, Described] => [
  name === 'M' ? name : name.toLowerCase(),
  typeof value === 'string' || Number.isSafeInteger(value) ? value : { fraction: value },
];

function attributeOf(
  { flags, identifier, name, separator, type, vector, weight }: FieldSchema,
  isResp3: boolean,
): Described {
  const pairs = mapOf({
    identifier,
    attribute: name,
    type,
    ...(type === 'TEXT' && { WEIGHT: { fraction: weight } }),
    ...(type === 'TAG' && { SEPARATOR: separator }),
    ...(vector && {
      algorithm: vector.algorithm,
      data_type: vector.type,
      dim: vector.dimensions,
      distance_metric: vector.metric,
      ...Object.fromEntries(Array.from(vector.tuning, tuningOf)),
    }),
  });
  return isResp3 ? pairs.set('flags', [...flags]) : [...[...pairs].flat(1), ...flags];
}

const VECTOR_SEARCHES: Readonly<Record<VectorSearch, string>> = {
  exact: 'exact',
  suggested: 'exact; CONFIG SET search-approximate yes would make it faster',
  training: 'exact until its cells are trained',
  approximate: 'approximate',
};

const vectorSearchOf = ({ fields }: Index): Described =>
  new Map(
    [...fields].flatMap(([name, field]) =>
      field instanceof VectorField ? [[name, VECTOR_SEARCHES[field.trainer.state]] as const] : [],
    ),
  );

/** Indexes leave no garbage here, so all of these are 0. */
const GC_STATS = [
  'bytes_collected',
  'total_ms_run',
  'total_cycles',
  'average_cycle_time_ms',
  'last_run_time_ms',
  'gc_numeric_trees_missed',
  'gc_blocks_denied',
];

/** The fields keep Redis's order, also those that mean nothing here: node-redis 4 finds them by their positions. */
export function replyInfo(
  reply: Reply,
  name: string,
  index: Index,
  documents: number,
  cursors: Readonly<Record<string, number>>,
): void {
  const { lastRefusal, refused, schema } = index;
  const sum = (of: (field: object) => number): number =>
    [...index.fields.values()].reduce((all, field) => all + of(field), 0);
  const records = sum((field) =>
    field instanceof TermField || field instanceof NumberField ? field.postings.size : 0,
  );
  const none = { fraction: 0 };
  const described = mapOf({
    index_name: name,
    index_options: [],
    index_definition: mapOf({
      key_type: schema.isJson ? 'JSON' : 'HASH',
      prefixes: schema.prefixes,
      ...(schema.language !== ENGLISH && { default_language: LANGUAGES[schema.language]! }),
      ...(schema.languageSource && { language_field: schema.languageSource.identifier }),
      default_score: { fraction: schema.score },
    }),
    attributes: schema.fields.map((field) => attributeOf(field, reply.protocol === 3)),
    num_docs: documents,
    max_doc_id: index.keys.limit - 1,
    num_terms: sum((field) => (field instanceof TermField ? field.vocabulary.size : 0)),
    num_records: records,
    inverted_sz_mb: {
      fraction:
        sum((field) => (field instanceof TermField || field instanceof NumberField ? field.postings.bytes : 0)) / MiB,
    },
    vector_index_sz_mb: { fraction: sum((field) => (field instanceof VectorField ? field.usedBytes : 0)) / MiB },
    total_inverted_index_blocks: 0,
    offset_vectors_sz_mb: none,
    doc_table_size_mb: none,
    sortable_values_size_mb: none,
    key_table_size_mb: none,
    records_per_doc_avg: { fraction: records / Math.max(1, index.size) },
    bytes_per_record_avg: none,
    offsets_per_term_avg: none,
    offset_bits_per_record_avg: none,
    hash_indexing_failures: refused,
    indexing: 0,
    percent_indexed: { fraction: 1 },
    gc_stats: mapOf(Object.fromEntries(GC_STATS.map((each) => [each, none]))),
    cursor_stats: mapOf(cursors),
    // redisvl takes a list for a difference from its own schema.
    ...(schema.hasOwnStopwords && { stopwords_list: schema.stopwords }),
    'Index Errors': mapOf({
      'indexing failures': refused,
      'last indexing error': lastRefusal?.reason ?? 'N/A',
      'last indexing error key': lastRefusal?.key ?? 'N/A',
    }),
    total_index_memory_sz_mb: { fraction: index.usedBytes / MiB },
    tag_overhead_sz_mb: none,
    text_overhead_sz_mb: none,
    geoshapes_sz_mb: none,
    total_indexing_time: none,
    number_of_uses: 0,
    cleaning: 0,
    tokeniser: schema.splitsAtUnicode ? 'unicode' : 'ascii',
    ...(index.trainers.length > 0 && { vector_search: vectorSearchOf(index) }),
  });
  replyDescribed(reply, described);
}
