// The change stream: HOLDFAST CHANGES gives the changes of keys, in log order.
import type { Feature } from '../feature.ts';
import { CHANGES_HELP, changesSubcommand } from './machine/command.ts';

export const changes: Feature = {
  subcommands: [changesSubcommand],
  help: CHANGES_HELP,
  loadService: () => import('./server/service.ts'),
};
