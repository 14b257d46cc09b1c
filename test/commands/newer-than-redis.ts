// The commands that redis-server 7.0, the tests' oracle, lacks, each with the reason why Holdfast has it.
import { DEFINITION } from '../../src/features/all.ts';
import { Args } from '../../src/resp/args.ts';
import { commandFrame } from '../../src/resp/frame.ts';
import { parseRequestInto } from '../../src/resp/multibulk.ts';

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

const table = DEFINITION.table;

/** Returns whether a call uses an option that came after Redis 7.0. */
export function usesLaterOption(command: readonly (string | number)[]): boolean {
  const args = new Args();
  const frame = commandFrame(command);
  parseRequestInto(args, frame, 0, frame.length);
  return table.lookup(args)?.laterOptions?.find(args) !== undefined;
}
