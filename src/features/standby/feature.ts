// A standby: a cluster that replicates from a primary elsewhere, and can take over its writes.
import type { Feature } from '../feature.ts';
import { STANDBY_HELP, standbySubcommands } from './machine/commands.ts';
import { CUT_OVER_HELP, cutOverSubcommands } from './machine/cut-over.ts';
import { installRole } from './machine/part.ts';

export const standby: Feature = {
  subcommands: [...standbySubcommands, ...cutOverSubcommands],
  help: [...STANDBY_HELP, ...CUT_OVER_HELP],
  install: installRole,
  loadService: () => import('./server/service.ts'),
};
