// Separates the writes that change a document alike in Redis, Valkey and Holdfast from those that may not. Only the
// first may be repeated on another kind of server.
import { Audience, type Propagation } from '../../../commands/effects/effects.ts';
import type { Args } from '../../../resp/args.ts';
import { JsonError } from './errors.ts';
import { parsePath, type PathSegment } from './path.ts';

const isPortableSegment = (segment: PathSegment): boolean =>
  segment.kind === 'slice' ? segment.step > 0 : segment.kind !== 'filter' && segment.kind !== 'descend';

function isPortablePath(text: string): boolean {
  try {
    return parsePath(text).segments.every(isPortableSegment);
  } catch (thrown) {
    if (thrown instanceof JsonError) return false;
    throw thrown;
  }
}

/** `args` is a write of JSON documents. */
export function isPortable(args: Args): boolean {
  if (args.is(0, 'JSON.CLEAR') || args.is(0, 'JSON.MERGE')) return false;
  // Only Redis 8.8 has FPHA.
  if (args.is(0, 'JSON.SET') && args.count > 5) return false;
  if (args.is(0, 'JSON.ARRTRIM') && !(args.count === 5 && args.integer(3) >= 0 && args.integer(4) >= 0)) return false;
  if (args.is(0, 'JSON.STRAPPEND') && args.count === 3) return true;
  const end = args.is(0, 'JSON.MSET') ? args.count : Math.min(args.count, 3);
  for (let i = 2; i < end; i += 3) if (!isPortablePath(args.latin1(i))) return false;
  return true;
}

/** Gives other servers the changed documents whole, unless the write is portable. */
export const portably =
  (propagate: Propagation): Propagation =>
  (effects, running) => {
    propagate(effects, running);
    if ((effects.audience & Audience.redis) !== 0 && !isPortable(running.args))
      for (const key of effects.keys.all) effects.writeWhole(key, Audience.redis);
  };
