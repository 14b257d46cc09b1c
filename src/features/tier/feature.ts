// The tier: cold values on a local disk. The keyspace has its mechanism (src/store/tier); this is a node's part.
import type { Feature } from '../feature.ts';

export const tier: Feature = {
  loadService: () => import('./server/service.ts'),
};
