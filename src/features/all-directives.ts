// Lists the features' directives, and their rules. Every process reads the configuration, also witnesses and the command
// line, so nothing that is imported here may load the engine.
import type { DirectiveRules, ValuesOf } from '../server/config/config-kinds.ts';
import type { CoreValues } from '../server/config/core-directives.ts';
import { changesDirectives } from './changes/directives.ts';
import { memcachedDirectives, memcachedRules } from './memcached/directives.ts';
import { onceDirectives } from './once/directives.ts';
import { searchDirectives } from './search/directives.ts';
import { shardDirectives, shardRules } from './shards/directives.ts';
import { standbyDirectives } from './standby/directives.ts';
import { tierDirectives, tierRules } from './tier/directives.ts';

/** In config/holdfast.conf each stands at the end of its group. */
export const featureDirectives = {
  ...shardDirectives,
  ...standbyDirectives,
  ...changesDirectives,
  ...memcachedDirectives,
  ...onceDirectives,
  ...searchDirectives,
  ...tierDirectives,
};

export const featureRules: ReadonlyArray<DirectiveRules<CoreValues & ValuesOf<typeof featureDirectives>>> = [
  shardRules,
  memcachedRules,
  tierRules,
];
