// Propagation of an element that moves between the lists at arguments 1 and 2.
import type { Args } from '../../resp/args.ts';
import type { Propagation } from '../effects/effects.ts';
import { jointly, wordsOf } from '../effects/propagation.ts';
import { endAt, listsOf } from './values.ts';

/** `words` returns the command without its timeout. */
function asMove(words: (args: Args) => readonly (string | Uint8Array)[], hasEnds: boolean): Propagation {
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
  }, words);
  return (effects, running) => {
    const { all } = effects.keys;
    if (all.length === 1) effects.write(all[0], words(running.args));
    else asPopAndPush(effects, running);
  };
}

export const asLmove = asMove((args) => ['LMOVE', ...wordsOf(args, 1, 5)], true);
export const asRpoplpush = asMove((args) => ['RPOPLPUSH', ...wordsOf(args, 1, 3)], false);
