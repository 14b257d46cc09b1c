// Deletes expired elements of a key that lives on, for the leader's expiry, and states their deletion.
import { copyBytes } from '../../base/bytes.ts';
import type { Handle } from '../../store/keyspace/types.ts';
import type { CommandContext } from '../context.ts';
import type { Arg } from './effects.ts';

/** Deletes up to `max` elements of a key in `context.db`. Returns how many. */
export function dropExpiredElements(context: CommandContext, h: Handle, nowMs: number, max: number): number {
  const { db, effects, keyspace } = context;
  if (effects === undefined) return keyspace.dropRunOut(db, h, nowMs, max);
  const { bytes, start, end } = keyspace.keySpan(h);
  // The name is copied, since the key goes with its last field.
  const name = copyBytes(bytes, start, end);
  const fields: Arg[] = [];
  const dropped = keyspace.dropRunOut(db, h, nowMs, max, {
    field: (field) => {
      fields.push(Buffer.from(field.bytes.subarray(field.start, field.end)));
      effects.noteExpiredFields(context, db.number, h, [field]);
    },
    receipts: (count) => effects.addBookkeeping(context, h, 'FORGET', [nowMs, count]),
  });
  if (fields.length > 0) effects.add(context, ['HDEL', name, ...fields]);
  return dropped;
}
