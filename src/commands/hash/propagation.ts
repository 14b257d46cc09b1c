// Propagation of writes that set fields. It states the values and deadlines that the fields have now, and never a
// condition: the receiver may still have a field that has expired here.
import type { Args } from '../../resp/args.ts';
import type { ChangedKey } from '../effects/changed-keys.ts';
import { Audience, type Effects, EVERYONE, type Propagation, type Word } from '../effects/effects.ts';
import { beginFor, outcome } from '../effects/propagation.ts';
import { FIELD_DEADLINE_MS_MAX } from './field-arguments.ts';
import { hashesOf } from './values.ts';

/** Returns the words `FIELDS n field…` for the fields at these argument positions. */
export const fieldWords = (args: Args, places: readonly number[]): Word[] => [
  'FIELDS',
  places.length,
  ...places.map((i) => args.view(i)),
];

/** States the fields at these argument positions, which exist and have this deadline; 0: none. */
function stateFields(
  effects: Effects,
  key: ChangedKey,
  args: Args,
  places: readonly number[],
  deadlineMs: number,
): void {
  // A restored hash may have a later deadline than a command can set.
  if (deadlineMs > FIELD_DEADLINE_MS_MAX) return effects.writeWhole(key);
  const { frames } = effects;
  // Redis 7.4 has deadlines of fields, but no HSETEX.
  const plain = deadlineMs === 0 ? EVERYONE : Audience.redis;
  if (beginFor(effects, key, 'HSET', 2 + 2 * places.length, plain)) endWithPairs(effects, key, args, places);
  if (deadlineMs === 0) return;
  if ((effects.audience & plain) !== 0)
    effects.write(key, ['HPEXPIREAT', args.view(1), deadlineMs, ...fieldWords(args, places)], plain);
  if (!beginFor(effects, key, 'HSETEX', 6 + 2 * places.length, EVERYONE & ~plain)) return;
  frames.text('PXAT');
  frames.number(deadlineMs);
  frames.text('FIELDS');
  frames.number(places.length);
  endWithPairs(effects, key, args, places);
}

function endWithPairs(effects: Effects, key: ChangedKey, args: Args, places: readonly number[]): void {
  const { frames } = effects;
  const hashes = hashesOf(effects.keyspace);
  for (const i of places) {
    frames.span(args.bytes, args.start(i), args.end(i));
    const { bytes, start, end } = hashes.find(key.handle, args.bytes, args.start(i), args.end(i))!;
    frames.span(bytes, start, end);
  }
  effects.end();
}

/** Deadline that stands for a field which is gone. */
const GONE = -1;

/** Propagates every second argument from `firstField` on as a field: its value and deadline, or its deletion. */
export const asFields = (firstField: (args: Args) => number): Propagation =>
  outcome((effects, key, { args }) => {
    const hashes = hashesOf(effects.keyspace);
    const state = (places: readonly number[], deadlineMs: number): void =>
      deadlineMs === GONE
        ? effects.write(key, ['HDEL', args.view(1), ...places.map((i) => args.view(i))])
        : stateFields(effects, key, args, places, deadlineMs);
    // Neighbours with the same deadline share a command.
    let run: number[] = [];
    let runMs = 0;
    for (let i = firstField(args); i < args.count; i += 2) {
      const exists = hashes.find(key.handle, args.bytes, args.start(i), args.end(i)) !== undefined;
      const deadlineMs = exists ? hashes.foundDeadline() : GONE;
      if (deadlineMs !== runMs && run.length > 0) {
        state(run, runMs);
        run = [];
      }
      run.push(i);
      runMs = deadlineMs;
    }
    state(run, runMs);
  });

/** Propagates a write of the one field at argument 2. */
export const asField: Propagation = asFields(() => 2);
