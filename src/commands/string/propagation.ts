// Propagation of writes that replace a string: as SET with the value and the deadline that the key has now.
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { NO_EXPIRY } from '../../store/keyspace/record.ts';
import type { Handle } from '../../store/keyspace/types.ts';
import { parseStringOptions, stringOptions } from '../arguments.ts';
import type { ChangedKey } from '../effects/changed-keys.ts';
import { type Effects, EVERYONE, type Propagation, type Arg } from '../effects/effects.ts';
import { beginFor, outcome } from '../effects/propagation.ts';
import { copyOf } from '../parts/part.ts';
import { trailerOf } from './items.ts';
import { stringsOf } from './values.ts';

/** States the key's value. With `keepsDeadline` the receiver leaves the deadline as it is. */
export function stateString(effects: Effects, key: ChangedKey, keepsDeadline = false, audience = EVERYONE): void {
  const { frames, keyspace } = effects;
  const deadlineMs = keepsDeadline ? NO_EXPIRY : keyspace.expiryMs(key.handle);
  if (!beginFor(effects, key, 'SET', keepsDeadline ? 4 : deadlineMs === NO_EXPIRY ? 3 : 5, audience)) return;
  const { bytes, start, end } = stringsOf(keyspace).span(key.handle);
  frames.span(bytes, start, end);
  if (keepsDeadline) frames.text('KEEPTTL');
  if (deadlineMs !== NO_EXPIRY) {
    frames.text('PXAT');
    frames.number(deadlineMs);
  }
  effects.end();
}

export const asString: Propagation = outcome((effects, key) => stateString(effects, key));

export const asStringKeepingDeadline: Propagation = outcome((effects, key) => stateString(effects, key, true));

/** Propagates SET itself, which keeps the deadline with the option KEEPTTL. A receiver may lack a replaced key. */
export const asSet: Propagation = outcome((effects, key, { args }) => {
  if (args.count > 3)
    stateString(effects, key, parseStringOptions(args, 3, 'set') && stringOptions.keepTtl && !key.isReplaced);
  else if (beginFor(effects, key, 'SET', 3, EVERYONE)) {
    effects.frames.argument(args, 2);
    effects.end();
  }
});

/** Returns the command that gives another cluster an item's flags, cas and state. */
export function trailerCommand(keyspace: Keyspace, h: Handle): readonly Arg[] {
  const { flags, cas, state } = trailerOf(keyspace, h, false);
  const key = copyOf(keyspace.keySpan(h));
  return ['HOLDFAST', 'EFFECT', 'ITEM', key, flags, cas, state];
}
