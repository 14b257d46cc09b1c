// Old behaviours of users' rights, and of commands about connections and the server.
import type { Behaviours } from '../behaviour.ts';

export const OF_RIGHTS = {} satisfies Behaviours;
