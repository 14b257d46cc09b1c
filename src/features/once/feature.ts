// HOLDFAST ONCE: writes with an id, which run once however often they are sent.
import type { Feature } from '../feature.ts';
import { ONCE_HELP, onceCommand } from './machine/command.ts';
import { installIds } from './machine/records.ts';

export const once: Feature = {
  subcommands: [onceCommand],
  help: ONCE_HELP,
  install: installIds,
  loadService: () => import('./server/service.ts'),
};
