// A standby: a cluster that replicates from a primary elsewhere, and can take over its writes.
import type { Feature } from '../feature.ts';
import { STANDBY_HELP, standbySubcommands } from './machine/commands.ts';
import { installRole } from './machine/part.ts';

export const standby: Feature = {
  subcommands: standbySubcommands,
  help: STANDBY_HELP,
  install: installRole,
  loadService: () => import('./server/service.ts'),
};
