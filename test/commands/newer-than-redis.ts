// The commands that redis-server 7.0, the tests' oracle, lacks, each with the reason why Holdfast has it.
import { DEFINITION } from '../../src/features/all.ts';

export const NOT_IN_REDIS: ReadonlyMap<string, string> = new Map([
  ['client|no-touch', 'of Redis 7.2: newer clients send it when they connect'],
  ['client|maint_notifications', 'of Redis Enterprise: newer clients send it when they connect'],
  ['client|setinfo', 'of Redis 7.2: newer clients send it when they connect'],
  ...['hexpire', 'hexpireat', 'hexpiretime', 'hpersist', 'hpexpire', 'hpexpireat', 'hpexpiretime', 'hpttl', 'httl'].map(
    (name) => [name, 'of Redis 7.4'] as const,
  ),
  ...['hgetdel', 'hgetex', 'hsetex'].map((name) => [name, 'of Redis 8.0'] as const),
  ...['delex', 'digest', 'msetex'].map((name) => [name, 'of Redis 8.4'] as const),
  ['increx', 'of Redis 8.8'],
  ['delifeq', 'of Valkey 9.0'],
  ...'add card debug exists info insert loadchunk madd mexists reserve scandump'
    .split(' ')
    .map((name) => [`bf.${name}`, 'of the module RedisBloom, which comes with Redis 8'] as const),
  ...DEFINITION.table.specs.flatMap(({ group, name }) =>
    group === 'json' || group === 'search'
      ? [[name, 'of the modules for JSON and search, which come with Redis 8'] as const]
      : [],
  ),
  ...['waitaof', 'hotkeys', 'cluster|myshardid', 'cluster|slot-stats'].map((name) => [name, 'of Redis 8.8'] as const),
  ...['commandlog', 'client|capa', 'script|show'].map((name) => [name, 'of Valkey 9.1'] as const),
  ...['xackdel', 'xcfgset', 'xdelex', 'xidmprecord', 'xnack'].map((name) => [name, 'of Redis 8.2 to 8.8'] as const),
  ['holdfast', 'ours'],
  ['memcached', 'ours'],
  ['sentinel', 'of redis-sentinel'],
]);

/** Returns true for such a command, and for its subcommands. */
export const isNotInRedis = (name: string): boolean => NOT_IN_REDIS.has(name) || NOT_IN_REDIS.has(name.split('|')[0]!);

/** Returns true for those that redis-server 8.8 without modules lacks too. */
export const isNotInRedis8 = (name: string): boolean =>
  isNotInRedis(name) && !/^of Redis \d/.test(NOT_IN_REDIS.get(name) ?? NOT_IN_REDIS.get(name.split('|')[0]!)!);

/** Options that came after Redis 7.0, each with the commands that take it. */
const LATER_OPTIONS: ReadonlyArray<readonly [commands: RegExp, option: RegExp]> = [
  [/^SET$/, /^IFD?(EQ|NE)$/],
  [/^BITOP$/, /^(DIFF1?|ANDOR|ONE)$/],
  [/^[HZ]SCAN$/, /^NO(VALUES|SCORES)$/],
  [/^Z(REV)?RANK$/, /^WITHSCORE$/],
  [/^Z(UNION|INTER)(STORE)?$/, /^COUNT$/],
  [/^GEOSEARCH(STORE)?$/, /^BYPOLYGON$/],
  [/^X(ADD|TRIM)$/, /^(KEEPREF|DELREF|ACKED|IDMP|IDMPAUTO)$/],
  [/^XREADGROUP$/, /^CLAIM$/],
  [/^XREAD$/, /^\+$/],
];

/** Returns whether a call in upper case has such an option, or a value that looks like one. */
export const usesLaterOption = ([name, ...args]: readonly (string | number)[]): boolean =>
  LATER_OPTIONS.some(([commands, option]) => commands.test(`${name}`) && args.some((arg) => option.test(`${arg}`)));
