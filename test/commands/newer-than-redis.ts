// The commands that redis-server 7.0, the tests' oracle, lacks, each with the reason why Holdfast has it.
export const NOT_IN_REDIS: ReadonlyMap<string, string> = new Map([
  ['client|no-touch', 'of Redis 7.2: newer clients send it when they connect'],
  ['client|setinfo', 'of Redis 7.2: newer clients send it when they connect'],
  ...['hexpire', 'hexpireat', 'hexpiretime', 'hpersist', 'hpexpire', 'hpexpireat', 'hpexpiretime', 'hpttl', 'httl'].map(
    (name) => [name, 'of Redis 7.4'] as const,
  ),
  ...['hgetdel', 'hgetex', 'hsetex'].map((name) => [name, 'of Redis 8.0'] as const),
  ['holdfast', 'ours'],
  ['sentinel', 'of redis-sentinel'],
]);

/** Returns true for such a command, and for its subcommands. */
export const isNotInRedis = (name: string): boolean => NOT_IN_REDIS.has(name) || NOT_IN_REDIS.has(name.split('|')[0]!);
