// Help text of `holdfast shards`.

/** `target`: the options that name a node. */
export const shardsHelp = (target: string) => ({
  usage: ['[list] --to HOST:PORT [--json]', 'move --to HOST:PORT (--slots RANGES --into SHARD | --cancel)'],
  summary: 'show the shards, and move slots or members between machines',
  text: `list shows each shard with its slots, keys and members. It exits with 1 if a shard has no leader, or if a slot has no
shard or two.

move gives slots, such as 0-99,200, to the shard that --into names, while clients go on. The shards do the work: a move
goes on if this command or a leader ends, and the same command watches it again. --cancel ends all moves; slots that
have left stay where they are.

${target}`,
});
