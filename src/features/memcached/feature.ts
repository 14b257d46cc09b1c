// A port for memcached's clients. Each of their requests becomes one MEMCACHED command.
import type { Feature } from '../feature.ts';
import { memcachedCommand } from './machine/commands.ts';

export const memcached: Feature = {
  commands: [memcachedCommand],
  loadService: () => import('./server/service.ts'),
};
