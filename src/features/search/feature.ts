// Search: indexes on hashes and JSON documents. Their definitions are replicated; each node keeps their contents itself.
import { DEFINITIONS } from '../../commands/definitions.ts';
import type { Feature } from '../feature.ts';
import { SEARCH_HELP, searchCommands, searchSubcommands } from './machine/commands.ts';
import { IndexGrowth } from './machine/growth.ts';

export const search: Feature = {
  commands: searchCommands,
  subcommands: searchSubcommands,
  help: SEARCH_HELP,
  modules: [{ name: 'search', version: 21_000 }],
  install: ({ parts }) => {
    const definitions = parts.get(DEFINITIONS);
    definitions.bounds = new IndexGrowth(definitions);
    return undefined;
  },
  loadService: () => import('./server/service.ts'),
};
