// Old behaviours of scripts, functions and budgets.
import type { Behaviours } from '../behaviour.ts';

export const OF_SCRIPTS = {} satisfies Behaviours;
