// Tips of COMMAND INFO in Redis 8.8: how clients of a cluster spread a command over shards, and which replies vary
// between calls.
const VARIES = 'nondeterministic_output';
const ORDER_VARIES = 'nondeterministic_output_order';
const ALL_NODES = 'request_policy:all_nodes';
const ALL_SHARDS = 'request_policy:all_shards';
const MULTI_SHARD = 'request_policy:multi_shard';
const SPECIAL_REQUEST = 'request_policy:special';
const ALL_SUCCEEDED = 'response_policy:all_succeeded';
const SUM = 'response_policy:agg_sum';
const SPECIAL = 'response_policy:special';

const GROUPS: ReadonlyArray<readonly [tips: readonly string[], commands: string]> = [
  [
    [VARIES],
    'client|info client|list cluster|bumpepoch cluster|count-failure-reports cluster|getkeysinslot cluster|info cluster|links',
  ],
  [
    [VARIES],
    'cluster|nodes cluster|replicas cluster|shards cluster|slaves cluster|slots dump hrandfield hscan lastsave migrate',
  ],
  [[VARIES], 'object|encoding object|freq object|idletime object|refcount pttl spop srandmember sscan time ttl'],
  [[VARIES], 'cluster|myshardid hpttl httl'],
  [[VARIES], 'xadd xautoclaim xclaim xinfo|consumers xpending xtrim zrandmember zscan'],
  [[VARIES, ALL_NODES, SPECIAL], 'latency|doctor latency|graph latency|histogram latency|history latency|latest'],
  [[VARIES, ALL_SHARDS, SPECIAL], 'function|stats info memory|doctor memory|malloc-stats memory|stats'],
  [[VARIES, ALL_SHARDS], 'cluster|slot-stats'],
  [[VARIES, SPECIAL_REQUEST, SPECIAL], 'hotkeys|get scan'],
  [[SPECIAL_REQUEST], 'hotkeys|reset hotkeys|start hotkeys|stop'],
  [
    [ORDER_VARIES],
    'command command|docs command|info command|list function|list hgetall hkeys hvals module|list sdiff sinter smembers sunion',
  ],
  [[ALL_NODES, VARIES], 'commandlog|get slowlog|get'],
  [[ALL_NODES, SUM, VARIES], 'commandlog|len slowlog|len'],
  [[ALL_NODES, SUM], 'latency|reset'],
  [[ALL_NODES, ALL_SUCCEEDED], 'acl|deluser acl|save acl|setuser client|setinfo client|setname commandlog|reset'],
  [[ALL_NODES, ALL_SUCCEEDED], 'config|resetstat config|rewrite config|set script|flush script|load slowlog|reset'],
  [[ALL_SHARDS, SPECIAL, VARIES], 'randomkey'],
  [[ALL_SHARDS, ORDER_VARIES], 'keys'],
  [[ALL_SHARDS, 'response_policy:agg_logical_and'], 'script|exists'],
  [[ALL_SHARDS, 'response_policy:agg_min'], 'wait waitaof'],
  [[ALL_SHARDS, SUM], 'dbsize'],
  [
    [ALL_SHARDS, ALL_SUCCEEDED],
    'flushall flushdb function|delete function|flush function|load function|restore memory|purge ping',
  ],
  [[ALL_SHARDS, 'response_policy:one_succeeded'], 'function|kill script|kill'],
  [[MULTI_SHARD], 'mget'],
  [[MULTI_SHARD, SUM], 'del exists touch unlink'],
  [[MULTI_SHARD, ALL_SUCCEEDED], 'mset msetex'],
];

const TIPS = new Map(
  GROUPS.flatMap(([tips, commands]) => commands.split(' ').map((command) => [command, tips] as const)),
);

/** Takes "get" or "config|get". */
export const tipsOf = (name: string): readonly string[] => TIPS.get(name) ?? [];
