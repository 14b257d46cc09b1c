// Old behaviours of shards and standbys.
import type { Behaviours } from '../behaviour.ts';

export const OF_CLUSTERS = {} satisfies Behaviours;
