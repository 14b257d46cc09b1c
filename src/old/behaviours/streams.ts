// Old behaviours of streams.
import type { Behaviours } from '../behaviour.ts';

export const OF_STREAMS = {} satisfies Behaviours;
