// Old behaviours of Redis 8.8.0 and Valkey 9.1.0 that their patch releases have mended.
import type { Behaviours } from '../behaviour.ts';

export const OF_UPSTREAM = {} satisfies Behaviours;
