// Lets a harness have the faults that the installed redis-server has and later releases have mended, so that random
// commands get the same replies from both. upstream-fixes.test.ts tests the mended behaviour.
import { OF_UPSTREAM } from '../../src/old/behaviours/upstream.ts';
import type { Old } from '../../src/old/old.ts';

const FAULTS = Object.fromEntries(Object.keys(OF_UPSTREAM).map((name) => [name, true]));

export const withUpstreamFaults = (old: Old): Old => ({ ...old, ...FAULTS });
