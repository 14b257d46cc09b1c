// Propagation of writes that set fields. It states the values and deadlines that the fields have now, and never a
// condition: the receiver may still have a field that has expired here.
import type { Args } from '../../resp/args.ts';
import type { FrameBuffer } from '../../resp/frame-buffer.ts';
import type { ChangedKey } from '../effects/changed-keys.ts';
import { Audience, type Effects, EVERYONE, type Propagation, type Arg } from '../effects/effects.ts';
import type { PairsOf } from '../effects/events.ts';
import { beginFor, outcome } from '../effects/propagation.ts';
import { FIELD_DEADLINE_MS_MAX } from './field-arguments.ts';
import { hashesOf } from './values.ts';

/** Returns the arguments `FIELDS n field…` for the fields at these argument positions. */
export const fieldArgs = (args: Args, places: readonly number[]): Arg[] => [
  'FIELDS',
  places.length,
  ...places.map((i) => args.view(i)),
];

/** Deadline that stands for a field which is gone. */
const GONE = -1;

/** Writes the value of the field at argument `i`. */
type ValueWriter = (effects: Effects, key: ChangedKey, args: Args, i: number) => void;

/** States every second argument in [from, to) as a field with this deadline; 0: none. */
function stateFields(
  effects: Effects,
  key: ChangedKey,
  args: Args,
  from: number,
  to: number,
  deadlineMs: number,
  writeValue: ValueWriter,
): void {
  // A restored hash may have a later deadline than a command can set.
  if (deadlineMs > FIELD_DEADLINE_MS_MAX) return effects.writeWhole(key);
  const { frames } = effects;
  const count = (to - from) / 2;
  const endWithFields = (hasValues: boolean): void => {
    for (let i = from; i < to; i += 2) {
      frames.argument(args, i);
      if (hasValues) writeValue(effects, key, args, i);
    }
    effects.end();
  };
  if (deadlineMs === GONE) {
    if (beginFor(effects, key, 'HDEL', 2 + count, EVERYONE)) endWithFields(false);
    return;
  }
  // Redis 7.4 has deadlines of fields, but no HSETEX.
  const plain = deadlineMs === 0 ? EVERYONE : Audience.redis;
  if (beginFor(effects, key, 'HSET', 2 + 2 * count, plain)) endWithFields(true);
  if (deadlineMs === 0) return;
  if (beginFor(effects, key, 'HPEXPIREAT', 5 + count, plain)) {
    writeDeadline(frames, deadlineMs, count);
    endWithFields(false);
  }
  if (beginFor(effects, key, 'HSETEX', 6 + 2 * count, EVERYONE & ~plain)) {
    frames.text('PXAT');
    writeDeadline(frames, deadlineMs, count);
    endWithFields(true);
  }
}

function writeDeadline(frames: FrameBuffer, deadlineMs: number, fields: number): void {
  frames.number(deadlineMs);
  frames.text('FIELDS');
  frames.number(fields);
}

function deadlineOf({ keyspace }: Effects, key: ChangedKey, args: Args, i: number): number {
  const hashes = hashesOf(keyspace);
  return hashes.find(key.handle, args.bytes, args.start(i), args.end(i)) === undefined ? GONE : hashes.foundDeadline();
}

const nextArgument: ValueWriter = ({ frames }, _key, args, i) => frames.argument(args, i + 1);

const storedValue: ValueWriter = ({ frames, keyspace }, key, args, i) => {
  const { bytes, start, end } = hashesOf(keyspace).find(key.handle, args.bytes, args.start(i), args.end(i))!;
  frames.span(bytes, start, end);
};

/** Propagates a write that has set pairs of field and value. A field may be gone at once. */
export const asFields = (pairsOf: PairsOf): Propagation =>
  outcome((effects, key, { args }) => {
    // Neighbours with the same deadline share a command.
    const { first, end } = pairsOf(args);
    let from = first;
    let runMs = deadlineOf(effects, key, args, from);
    for (let i = from + 2; i < end; i += 2) {
      const deadlineMs = deadlineOf(effects, key, args, i);
      if (deadlineMs === runMs) continue;
      stateFields(effects, key, args, from, i, runMs, nextArgument);
      from = i;
      runMs = deadlineMs;
    }
    stateFields(effects, key, args, from, end, runMs, nextArgument);
  });

/** Propagates a write of the one field at argument 2. */
export const asField: Propagation = outcome((effects, key, { args }) =>
  stateFields(effects, key, args, 2, 4, deadlineOf(effects, key, args, 2), storedValue),
);
