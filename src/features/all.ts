// Lists the features, and defines the machine that has them all.
import { defineMachine, type MachineDefinition } from '../engine/machine/definition.ts';
import { bloom } from './bloom/feature.ts';
import { changes } from './changes/feature.ts';
import type { Feature } from './feature.ts';
import { json } from './json/feature.ts';
import { memcached } from './memcached/feature.ts';
import { once } from './once/feature.ts';
import { search } from './search/feature.ts';
import { shards } from './shards/feature.ts';
import { standby } from './standby/feature.ts';
import { suggestions } from './suggestions/feature.ts';
import { tier } from './tier/feature.ts';

/** Snapshots and digests have the features' state in this order, so a new feature goes last. */
export const FEATURES: readonly Feature[] = [
  once,
  shards,
  standby,
  changes,
  memcached,
  bloom,
  json,
  search,
  suggestions,
  tier,
];

export const DEFINITION: MachineDefinition = defineMachine(FEATURES);
