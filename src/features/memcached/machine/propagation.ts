// Propagation of memcached's requests. Everyone gets the value or the deadline in Redis's commands; another cluster also
// gets the item's flags, cas and state.
import { ALL_BUT_HOLDFAST, Audience, type Propagation } from '../../../commands/effects/effects.ts';
import { deadlineOfKey, type KeyRule, outcome } from '../../../commands/effects/propagation.ts';
import { isItem } from '../../../commands/string/items.ts';
import { stateString, trailerCommand } from '../../../commands/string/propagation.ts';
import { Options } from './options.ts';

const KEY = 2;
const VALUE = 3;

const stateTrailer: KeyRule = (effects, key) => {
  const { keyspace } = effects;
  if ((effects.audience & Audience.holdfast) === 0 || !isItem(keyspace, key.handle)) effects.write(key, [], 0);
  else effects.write(key, trailerCommand(keyspace, key.handle), Audience.holdfast);
};

const stateValue: KeyRule = (effects, key) => stateString(effects, key);

const withTrailer = (rule: KeyRule): Propagation =>
  outcome((effects, key, running) => {
    if (key.isVisible) rule(effects, key, running);
    stateTrailer(effects, key, running);
  });

/** Propagates a request that gives an item a new value. */
export const asItem = withTrailer(stateValue);

/** Propagates a request that changes at most the deadline and the trailer of an item that exists. */
export const asTouchedItem = withTrailer((effects, key, running) =>
  (key.isNew ? stateValue : deadlineOfKey)(effects, key, running),
);

/** Propagates STORE. Of a value that grows, only the new part travels; but Redis has no command that prepends. */
export const asStoredItem = withTrailer((effects, key, running) => {
  const { args } = running;
  const { mode } = Options.of(args, VALUE + 1, 'MFTCI')!;
  if (mode !== 'A' && mode !== 'P') return stateString(effects, key);
  effects.write(key, ['MEMCACHED', 'STORE', args.view(KEY), args.view(VALUE), `M${mode}`], Audience.holdfast);
  if (mode === 'A') effects.write(key, ['APPEND', args.view(KEY), args.view(VALUE)], ALL_BUT_HOLDFAST);
  else stateString(effects, key, false, ALL_BUT_HOLDFAST);
});
