// Old behaviours of JSON, search and the other modules.
import type { Behaviours } from '../behaviour.ts';

export const OF_MODULES = {} satisfies Behaviours;
