// All families of newer commands, for the tests that run each of them in a cluster.
import type { Family } from './compare.ts';
import { DATA_FAMILIES } from './data-families.ts';
import { STREAM_FAMILIES } from './stream-families.ts';

export const FAMILIES: readonly Family[] = [...DATA_FAMILIES, ...STREAM_FAMILIES];
