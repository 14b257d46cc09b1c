// Asks Holdfast the recorded questions of valkey-search's compatibility suite, and compares with Redis Stack's answers.
import { isDeepStrictEqual } from 'node:util';
import type { ReplyValue } from '../../commands/recorded-reply.ts';
import { oracleLines, oracleText } from '../../lib/oracles.ts';
import { Asker } from './asker.ts';

export interface Recorded {
  readonly cmd: string[];
  readonly key_type: 'hash' | 'json';
  readonly data_set_name: string;
  readonly schema_type?: string;
  readonly result: ReplyValue;
  readonly exception: boolean;
  readonly excluded?: true;
}

export interface Outcome extends Recorded {
  readonly ours: ReplyValue;
  readonly agrees: boolean;
}

type DataSet = Record<`${Recorded['key_type']} creates`, string[]> &
  Record<`${Recorded['key_type']} sets`, Array<[string, Record<string, unknown>]>>;

function load(asker: Asker, set: DataSet, type: Recorded['key_type']): void {
  asker.ask('FLUSHALL');
  for (const create of set[`${type} creates`])
    if (asker.ask(create.trim().replace(/ +/g, ' ')) !== 'OK') throw new Error(create);
  for (const [key, fields] of set[`${type} sets`]) {
    if (type === 'json') asker.ask('JSON.SET', key, '$', JSON.stringify(fields));
    else asker.ask('HSET', key, ...(Object.entries(fields).flat() as string[]));
  }
}

/** Redis computes distances in single precision, so numbers agree if their first six digits do. */
function plain(value: ReplyValue): unknown {
  if (typeof value !== 'string') return value;
  if (value.startsWith('{')) return JSON.parse(value);
  if (value === '-nan') return 'nan';
  return /^-?\d[\d.e+-]*$/.test(value) && Number.isFinite(Number(value))
    ? Number(Number(value).toFixed(5))
        .toPrecision(6)
        .replace(/^-(0\.0+)$/, '$1')
    : value;
}

function fieldsOf(list: ReplyValue): Record<string, unknown> {
  const flat = list as ReplyValue[];
  const pairs = flat.flatMap((name, i) => (i % 2 === 0 ? [[name as string, plain(flat[i + 1]!)] as const] : []));
  return Object.fromEntries(pairs.sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** Returns the rows as texts. Redis does not define the number before the rows of FT.AGGREGATE. */
function rowsOf(reply: ReplyValue[], isSearch: boolean): string[] {
  const rows: unknown[] = isSearch ? [reply[0]] : [];
  for (let i = 1; i < reply.length; i++)
    rows.push(
      !isSearch ? fieldsOf(reply[i]!) : Array.isArray(reply[i + 1]) ? [reply[i], fieldsOf(reply[++i]!)] : reply[i],
    );
  return rows.map((row) => JSON.stringify(row));
}

function agree({ cmd, exception, result }: Recorded, ours: ReplyValue): boolean {
  if (exception || !Array.isArray(ours)) return exception && !Array.isArray(ours);
  const args = cmd.map((arg) => String(arg).toUpperCase());
  const [a, b] = [ours, result as ReplyValue[]].map((reply) => rowsOf(reply, args[0] === 'FT.SEARCH'));
  return args.includes('SORTBY') ? isDeepStrictEqual(a, b) : isDeepStrictEqual(a!.sort(), b!.sort());
}

export function outcomesOf(command: 'FT.SEARCH' | 'FT.AGGREGATE'): Outcome[] {
  const sets = JSON.parse(oracleText('search/data-sets.json.gz')) as Record<string, Record<string, DataSet>>;
  const asker = new Asker();
  let loaded = '';
  return ['text-search', 'aggregate', 'expr']
    .flatMap((name) => oracleLines<Recorded>(`search/${name}.jsonl.gz`))
    .filter(({ cmd, excluded }) => excluded !== true && cmd[0]!.toUpperCase() === command)
    .map((recorded) => {
      const { cmd, data_set_name: name, key_type: type, schema_type: schema = 'default' } = recorded;
      if (loaded !== [name, type, schema].join()) load(asker, sets[schema]![name]!, type);
      loaded = [name, type, schema].join();
      const ours = asker.ask(...cmd);
      return { ...recorded, ours, agrees: agree(recorded, ours) };
    });
}
