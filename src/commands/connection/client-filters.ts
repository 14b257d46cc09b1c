// Filters of CLIENT LIST and CLIENT KILL, as in Valkey 9.1. Where Redis has the same filter and differs, Redis counts.
import type { ClientCondition, ClientFilter, ClientInfo } from '../api.ts';
import { int32 } from '../arguments.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';

/** Flag letters that Valkey knows. Some never occur here. */
const FLAGS = 'bcdeirtuxABEIMNOPRSTU';
/** Letter of CLIENT CAPA redirect, the only capability. */
export const CAPA_REDIRECT = 'r';
const BAD_ID = 'ERR client-id should be greater than 0';

const TYPES = new Map<string, ClientInfo['type']>([
  ['normal', 'normal'],
  ['slave', 'replica'],
  ['replica', 'replica'],
  ['pubsub', 'pubsub'],
  ['master', 'master'],
  ['primary', 'master'],
]);

/** Parses the value at argument `i`. `option` is the filter's name, perhaps with NOT-. Returns a fault as text. */
type FilterParser = (context: CommandContext, i: number, option: string) => ClientCondition | string;

const text =
  (name: 'ADDR' | 'LADDR' | 'IP' | 'NAME' | 'LIB-NAME' | 'LIB-VER'): FilterParser =>
  ({ args }, i) => ({ name, value: args.latin1(i), isNegated: false });

const seconds =
  (name: 'MAXAGE' | 'IDLE'): FilterParser =>
  ({ args }, i) => {
    const least = args.integer64(i);
    if (least === undefined) return `ERR ${name.toLowerCase()} is not an integer or out of range`;
    if (least <= 0n) return `ERR ${name.toLowerCase()} should be greater than 0`;
    return { name, value: Number(least), isNegated: false };
  };

const letters =
  (name: 'FLAGS' | 'CAPA', known: string): FilterParser =>
  ({ args }, i, option) => {
    const given = args.latin1(i);
    const wanted = [...new Set(given)];
    if (wanted.every((letter) => known.includes(letter))) return { name, value: wanted.join(''), isNegated: false };
    return `ERR Unknown ${name.toLowerCase()} found in the ${option.startsWith('NOT-') ? option : 'provided'} filter: ${given}`;
  };

const type: FilterParser = ({ args }, i) => {
  const name = args.latin1(i);
  const value = TYPES.get(name.toLowerCase());
  return value === undefined ? `ERR Unknown client type '${name}'` : { name: 'TYPE', value, isNegated: false };
};

const user: FilterParser = ({ args, users }, i) => {
  const value = args.latin1(i);
  return users?.find(value) === undefined ? `ERR No such user '${value}'` : { name: 'USER', value, isNegated: false };
};

const database: FilterParser = ({ args, keyspace: { databases } }, i, option) => {
  const db = int32(args, i);
  if (typeof db === 'string') return `ERR ${option} is not an integer or out of range`;
  if (db < 0 || db >= databases) return `ERR ${option} number should be between 0 and ${databases - 1}`;
  return { name: 'DB', value: db, isNegated: false };
};

const NEGATABLE: ReadonlyArray<readonly [string, FilterParser]> = [
  ['TYPE', type],
  ['USER', user],
  ['DB', database],
  ...(['ADDR', 'LADDR', 'IP', 'NAME', 'LIB-NAME', 'LIB-VER'] as const).map((name) => [name, text(name)] as const),
  ['FLAGS', letters('FLAGS', FLAGS)],
  ['CAPA', letters('CAPA', CAPA_REDIRECT)],
];

const negated =
  (parse: FilterParser): FilterParser =>
  (context, i, option) => {
    const condition = parse(context, i, option);
    return typeof condition === 'string' ? condition : { ...condition, isNegated: true };
  };

const allBut = (...ids: number[]): ClientCondition => ({ name: 'ID', value: ids, isNegated: true });

const skipMe: FilterParser = ({ args, session }, i) => {
  if (args.is(i, 'NO')) return allBut();
  return args.is(i, 'YES') ? allBut(session.clientId) : Errors.syntax;
};

const PARSERS = new Map<string, FilterParser>([
  ...NEGATABLE,
  ...NEGATABLE.map(([name, parse]) => [`NOT-${name}`, negated(parse)] as const),
  ['MAXAGE', seconds('MAXAGE')],
  ['IDLE', seconds('IDLE')],
  ['SKIPME', skipMe],
]);

export const isFilterName = (arg: string): boolean => /^(?:not-)?id$/i.test(arg) || PARSERS.has(arg.toUpperCase());

/**
 * Parses the filters from argument 2 on; a client must match all. A repeated filter replaces the earlier one, but lists
 * of ids add up. Returns a fault as text.
 */
export function parseClientFilters(context: CommandContext, command: 'list' | 'kill'): ClientFilter | string {
  const { args, session } = context;
  const filters = new Map<string, ClientCondition>();
  if (command === 'kill') filters.set('SKIPME', allBut(session.clientId));
  const idLists = { ID: [] as number[], 'NOT-ID': [] as number[] };
  for (let i = 2; i < args.count;) {
    const option = args.latin1(i++).toUpperCase();
    if (i === args.count) return Errors.syntax;
    if (option !== 'ID' && option !== 'NOT-ID') {
      const filter = PARSERS.get(option)?.(context, i++, option) ?? Errors.syntax;
      if (typeof filter === 'string') return filter;
      filters.set(option, filter);
      continue;
    }
    const ids = idLists[option];
    // Redis has KILL ID too, with one id that a later one replaces.
    const isOfRedis = command === 'kill' && option === 'ID';
    if (isOfRedis) ids.length = 0;
    if (isOfRedis && args.integer64(i) === undefined) return BAD_ID;
    for (; i < args.count; i++) {
      const id = args.integer64(i);
      if (id === undefined) break;
      if (id < 1n) return BAD_ID;
      ids.push(Number(id));
    }
    filters.set(option, { name: 'ID', value: ids, isNegated: option !== 'ID' });
  }
  return [...filters.values()];
}
