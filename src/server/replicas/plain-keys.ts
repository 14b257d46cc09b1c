// Commands that create a whole key in a form that every server reads which has the key's features: Redis and Valkey.
import { payloadOf } from '../../commands/dump/payload.ts';
import type { ChangedKey } from '../../commands/effects/changed-keys.ts';
import type { Word } from '../../commands/effects/effects.ts';
import { hashesOf, isDatedHash } from '../../commands/hash/values.ts';
import { copyOf } from '../../commands/parts/part.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { NO_EXPIRY } from '../../store/keyspace/record.ts';

type Words = readonly Word[];

/** Returns commands that create the key as it is. */
export function plainKey(
  keyspace: Keyspace,
  { name, handle: h }: Pick<ChangedKey, 'name' | 'handle'>,
): readonly Words[] {
  if (h === 0) return [['DEL', name]];
  const deadlineMs = keyspace.expiryMs(h);
  if (!isDatedHash(keyspace, h))
    return [
      ['RESTORE', name, deadlineMs === NO_EXPIRY ? 0 : deadlineMs, payloadOf(keyspace, h, true), 'REPLACE', 'ABSTTL'],
    ];
  return [
    ['DEL', name],
    ...datedHash(keyspace, name, h),
    ...(deadlineMs === NO_EXPIRY ? [] : [['PEXPIREAT', name, deadlineMs]]),
  ];
}

/** Serves hashes whose fields have deadlines: Redis and Valkey have different payloads for them. */
function datedHash(keyspace: Keyspace, name: string, h: Handle): readonly Words[] {
  const hashes = hashesOf(keyspace);
  const fields: Word[] = [];
  const dated = new Map<number, Uint8Array[]>();
  for (hashes.walk(h); hashes.next();) {
    const deadlineMs = hashes.deadline();
    const field = copyOf(hashes.field());
    fields.push(field, copyOf(hashes.value()));
    if (deadlineMs === 0) continue;
    const others = dated.get(deadlineMs);
    if (others === undefined) dated.set(deadlineMs, [field]);
    else others.push(field);
  }
  return [
    ['HSET', name, ...fields],
    ...Array.from(dated, ([deadlineMs, names]) => ['HPEXPIREAT', name, deadlineMs, 'FIELDS', names.length, ...names]),
  ];
}
