// Help text of `holdfast shards`.

/** `target`: the options that name a node. */
export const shardsHelp = (target: string) => ({
  usage: ['[list] --to HOST:PORT [--json]'],
  summary: 'show the shards, and move slots or members between machines',
  text: `list shows each shard with its slots, keys and members. It exits with 1 if a shard has no leader, or if a slot has no
shard or two.

${target}`,
});
