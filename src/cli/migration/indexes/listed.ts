// Asks a server for its indexes, where no RDB file has them: with --scan, and from Holdfast or Valkey. FT.INFO shows
// no aliases. A keyword that is unknown here goes into the definition, so that FT.CREATE refuses it instead of
// differing.
import { errorText, OperationalError } from '../../../base/errors.ts';
import { isReply } from '../../../base/refusals/frozen-replies.ts';
import { type Arg, errorOf } from '../../../client/resp-client.ts';
import { plain, type RespValue } from '../../../resp/reply-parser.ts';
import { counted, TEXT_OPTIONS } from './dumped.ts';
import { nameText, SourceIndexes } from './source-indexes.ts';

/** Sends a command on a connection that has database 0 selected. The reply may be an error. */
export type AskSource = (args: readonly Arg[]) => Promise<RespValue>;

/** Options of a vector by their names in FT.INFO. */
const VECTOR_OPTIONS = {
  data_type: 'TYPE',
  dim: 'DIM',
  distance_metric: 'DISTANCE_METRIC',
  ef_runtime: 'EF_RUNTIME',
  search_window_size: 'SEARCH_WINDOW_SIZE',
};

const listOf = (reply: unknown): unknown[] => (Array.isArray(reply) ? reply : []);
const textsOf = (reply: unknown): string[] => listOf(reply).map(String);

function pairsOf<Value>(list: readonly Value[]): Map<unknown, Value | undefined> {
  return new Map(list.flatMap((name, i) => (i % 2 === 0 ? [[name, list[i + 1]] as const] : [])));
}

function fieldArgs(attribute: unknown): string[] {
  const [, identifier = '', , name = '', , type = '', ...rest] = textsOf(attribute);
  const head = [identifier, 'AS', name, type];
  if (type !== 'VECTOR') return [...head, ...rest.slice(rest[0] === 'SEPARATOR' && rest[1] === '' ? 2 : 0)];
  const shown = pairsOf(rest);
  const options = Object.entries(VECTOR_OPTIONS).flatMap(([key, keyword]) =>
    shown.has(key) ? [keyword, shown.get(key)!] : [],
  );
  const flags = rest.filter((keyword) => keyword === 'INDEXMISSING');
  return [...head, shown.get('algorithm') ?? 'not shown by FT.INFO', ...counted(options), ...flags];
}

/** Returns the arguments of FT.CREATE for a reply of FT.INFO in RESP2. */
export function definitionIn(reply: unknown): string[] {
  const info = pairsOf(listOf(reply));
  const rule = pairsOf(listOf(info.get('index_definition')));
  const option = (keyword: string, key: string, unset: string): string[] =>
    rule.has(key) && String(rule.get(key)) !== unset ? [keyword, String(rule.get(key))] : [];
  return [
    option('ON', 'key_type', ''),
    ['PREFIX', ...counted(textsOf(rule.get('prefixes')))],
    TEXT_OPTIONS.flatMap(([keyword, unset]) => option(keyword, keyword.toLowerCase(), unset)),
    option('SCORE', 'default_score', '1'),
    option('LANGUAGE', 'default_language', 'english'),
    info.has('stopwords_list') ? ['STOPWORDS', ...counted(textsOf(info.get('stopwords_list')))] : [],
    ['SCHEMA', ...listOf(info.get('attributes')).flatMap(fieldArgs)],
  ].flat();
}

async function list(ask: AskSource, into: SourceIndexes): Promise<void> {
  const names = await ask(['FT._LIST']);
  const refusal = errorOf(names);
  if (refusal !== undefined && !isReply(refusal, ['unknown-command'])) throw new OperationalError('PEER', refusal);
  for (const name of textsOf(plain(names))) {
    const info = await ask(['FT.INFO', Buffer.from(name, 'latin1')]);
    const error = errorOf(info);
    if (error === undefined) into.definitions.set(name, definitionIn(plain(info)));
    else into.losses.push(`the index ${nameText(name)} could not be read at the source: ${error}`);
  }
}

/** A failure becomes one of the losses. */
export async function listedIndexes(ask: AskSource): Promise<SourceIndexes> {
  const indexes = new SourceIndexes();
  try {
    await list(ask, indexes);
  } catch (thrown) {
    if (!(thrown instanceof OperationalError)) throw thrown;
    indexes.losses.push(`the source's search indexes, if it has any, could not be listed: ${errorText(thrown)}`);
  }
  return indexes;
}
