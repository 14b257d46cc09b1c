// Old behaviours of records, settings, transactions, waiting clients and effects.
import type { Behaviours } from '../behaviour.ts';

export const OF_MACHINE = {} satisfies Behaviours;
