// Runs `holdfast shards`.
import { OperationalError } from '../../../base/errors.ts';
import { backUpShards, restoreShards } from './backup.ts';
import { listShards } from './list.ts';
import { moveCommand } from './move.ts';
import { drainShards, rebalanceShards } from './rebalance.ts';
import { spreadShards } from './spread.ts';
import { forgetShard, removeShard, replaceShard } from './succession.ts';

const SUBCOMMANDS: Readonly<Record<string, (args: readonly string[]) => Promise<void>>> = {
  list: listShards,
  move: moveCommand,
  rebalance: rebalanceShards,
  drain: drainShards,
  spread: spreadShards,
  remove: removeShard,
  forget: forgetShard,
  replace: replaceShard,
  backup: backUpShards,
  restore: restoreShards,
};

export function shardsCommand(args: readonly string[]): Promise<void> {
  const [name = '--', ...rest] = args;
  if (name.startsWith('--')) return listShards(args);
  if (Object.hasOwn(SUBCOMMANDS, name)) return SUBCOMMANDS[name]!(rest);
  throw new OperationalError(
    'CONFIG',
    `command line: shards has no subcommand '${name}'; it has ${Object.keys(SUBCOMMANDS).join(', ')}`,
  );
}
