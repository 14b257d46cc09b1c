// Old behaviours of DUMP payloads, and of values that arrive in parts.
import type { Behaviours } from '../behaviour.ts';

export const OF_PAYLOADS = {} satisfies Behaviours;
