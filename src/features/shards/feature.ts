// Shards: several clusters that share the slots of Redis Cluster, and move them between each other.
import type { Feature } from '../feature.ts';
import { OWNERSHIP_HELP, ownershipSubcommands } from './machine/commands.ts';
import { SHARDS_HELP, shardSubcommands } from './machine/link-commands.ts';
import { installSlots } from './machine/part.ts';

export const shards: Feature = {
  subcommands: [...shardSubcommands, ...ownershipSubcommands],
  help: [...SHARDS_HELP, ...OWNERSHIP_HELP],
  install: installSlots,
  loadService: () => import('./server/service.ts'),
};
