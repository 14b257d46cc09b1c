// Propagation of an element that moves between the lists at arguments 1 and 2.
import type { Args } from '../../resp/args.ts';
import type { Propagation } from '../effects/effects.ts';
import { jointly, argList } from '../effects/propagation.ts';
import { endAt, listsOf } from './values.ts';

/** `commandOf` returns the command without its timeout. */
function asMove(commandOf: (args: Args) => readonly (string | Uint8Array)[], hasEnds: boolean): Propagation {
  const asPopAndPush = jointly((effects, { args }) => {
    const fromHead = hasEnds && endAt(args, 3) === true;
    const toHead = !hasEnds || endAt(args, 4) === true;
    const lists = listsOf(effects.keyspace);
    for (const key of effects.keys.all) {
      if (key.isNamed(key.db, args.bytes, args.start(1), args.end(1))) {
        effects.write(key, [fromHead ? 'LPOP' : 'RPOP', args.view(1)]);
        continue;
      }
      lists.seek(key.handle, toHead ? 0 : -1);
      const { bytes, start, end } = lists.element();
      effects.write(key, [toHead ? 'LPUSH' : 'RPUSH', args.view(2), bytes.subarray(start, end)]);
    }
  }, commandOf);
  return (effects, running) => {
    const { all } = effects.keys;
    if (all.length === 1) effects.write(all[0], commandOf(running.args));
    else asPopAndPush(effects, running);
  };
}

export const asLmove = asMove((args) => ['LMOVE', ...argList(args, 1, 5)], true);
export const asRpoplpush = asMove((args) => ['RPOPLPUSH', ...argList(args, 1, 3)], false);
