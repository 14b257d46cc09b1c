// Filters of CLIENT LIST and CLIENT KILL, as in Valkey 9.1. Where Redis has the same filter and differs, Redis counts.
import type { ClientFilter, ClientInfo } from '../api.ts';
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
type FilterParser = (context: CommandContext, i: number, option: string) => ClientFilter | string;

/** An unset name or library is '', and matches no filter. */
const text =
  (of: (client: ClientInfo) => string): FilterParser =>
  ({ args }, i) => {
    const wanted = args.latin1(i);
    return (client) => wanted !== '' && of(client) === wanted;
  };

const seconds =
  (of: (client: ClientInfo) => number): FilterParser =>
  ({ args }, i, option) => {
    const least = args.integer64(i);
    if (least === undefined) return `ERR ${option.toLowerCase()} is not an integer or out of range`;
    return least > 0n ? (client) => of(client) >= least : `ERR ${option.toLowerCase()} should be greater than 0`;
  };

const letters =
  (what: string, known: string, of: (client: ClientInfo) => string): FilterParser =>
  ({ args }, i, option) => {
    const given = args.latin1(i);
    const wanted = [...new Set(given)];
    if (wanted.every((letter) => known.includes(letter)))
      return (client) => wanted.every((letter) => of(client).includes(letter));
    return `ERR Unknown ${what} found in the ${option.startsWith('NOT-') ? option : 'provided'} filter: ${given}`;
  };

const type: FilterParser = ({ args }, i) => {
  const name = args.latin1(i);
  const wanted = TYPES.get(name.toLowerCase());
  return wanted === undefined ? `ERR Unknown client type '${name}'` : (client) => client.type === wanted;
};

const user: FilterParser = ({ args, users }, i) => {
  const name = args.latin1(i);
  return users?.find(name) === undefined ? `ERR No such user '${name}'` : (client) => client.user === name;
};

const database: FilterParser = ({ args, keyspace: { databases } }, i, option) => {
  const db = int32(args, i);
  if (typeof db === 'string') return `ERR ${option} is not an integer or out of range`;
  if (db < 0 || db >= databases) return `ERR ${option} number should be between 0 and ${databases - 1}`;
  return (client) => client.db === db;
};

/** Takes "10.0.0.1:6379" or "[::1]:6379". */
const hostOf = (addr: string): string => addr.slice(0, addr.lastIndexOf(':')).replace(/^\[(.*)\]$/, '$1');

const NEGATABLE: ReadonlyArray<readonly [string, FilterParser]> = [
  ['TYPE', type],
  ['USER', user],
  ['DB', database],
  ['ADDR', text(({ addr }) => addr)],
  ['LADDR', text(({ laddr }) => laddr)],
  ['IP', text(({ addr }) => hostOf(addr))],
  ['NAME', text(({ name }) => name)],
  ['LIB-NAME', text(({ library }) => library.name)],
  ['LIB-VER', text(({ library }) => library.version)],
  ['FLAGS', letters('flags', FLAGS, ({ flags }) => flags || 'N')],
  ['CAPA', letters('capa', CAPA_REDIRECT, ({ capabilities }) => capabilities)],
];

const negated =
  (parse: FilterParser): FilterParser =>
  (context, i, option) => {
    const filter = parse(context, i, option);
    return typeof filter === 'string' ? filter : (client) => !filter(client);
  };

const skipMe: FilterParser = ({ args, session }, i) => {
  if (args.is(i, 'NO')) return () => true;
  return args.is(i, 'YES') ? ({ id }) => id !== session.clientId : Errors.syntax;
};

const PARSERS = new Map<string, FilterParser>([
  ...NEGATABLE,
  ...NEGATABLE.map(([name, parse]) => [`NOT-${name}`, negated(parse)] as const),
  ['MAXAGE', seconds(({ ageSeconds }) => ageSeconds)],
  ['IDLE', seconds(({ idleSeconds }) => idleSeconds)],
  ['SKIPME', skipMe],
]);

export const isFilterName = (arg: string): boolean => /^(?:not-)?id$/i.test(arg) || PARSERS.has(arg.toUpperCase());

/**
 * Parses the filters from argument 2 on; a client must match all. A repeated filter replaces the earlier one, but lists
 * of ids add up. Returns a fault as text.
 */
export function parseClientFilters(context: CommandContext, command: 'list' | 'kill'): ClientFilter | string {
  const { args, session } = context;
  const filters = new Map<string, ClientFilter>();
  if (command === 'kill') filters.set('SKIPME', ({ id }) => id !== session.clientId);
  const idLists = { ID: new Set<number>(), 'NOT-ID': new Set<number>() };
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
    if (isOfRedis) ids.clear();
    if (isOfRedis && args.integer64(i) === undefined) return BAD_ID;
    for (; i < args.count; i++) {
      const id = args.integer64(i);
      if (id === undefined) break;
      if (id < 1n) return BAD_ID;
      ids.add(Number(id));
    }
    filters.set(option, ({ id }) => ids.has(id) === (option === 'ID'));
  }
  const all = [...filters.values()];
  return (client) => all.every((filter) => filter(client));
}
