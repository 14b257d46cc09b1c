// Search: indexes on hashes and JSON documents. Their definitions are replicated; each node keeps their contents itself.
import type { Feature } from '../feature.ts';
import { SEARCH_HELP, searchCommands, searchSubcommands } from './machine/commands.ts';

export const search: Feature = {
  commands: searchCommands,
  subcommands: searchSubcommands,
  help: SEARCH_HELP,
  modules: [{ name: 'search', version: 21_000 }],
  loadService: () => import('./server/service.ts'),
};
