// Support for `holdfast import`, which replicates from another server. That server deletes expired keys and fields
// itself, by DEL and HDEL. Deadlines must delete nothing here, since a command that extends one may still be on its
// way.
//
// What must hold:
// - The key IMPORT_KEY has the position of the import, written in the same transaction as the data.
// - While it has such a value, no deadline deletes anything. Reads treat expired keys as missing, as always.
// - The key has a short deadline of its own, so that an abandoned import does not keep keys for ever.
// - Each shard has such a key of its own, whichever shard has the key's slot.
import { latin1Of } from '../../base/latin1.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { NO_EXPIRY } from '../../store/keyspace/record.ts';
import { type Handle, ValueType } from '../../store/keyspace/types.ts';
import { noEvents } from '../effects/events.ts';
import { changesNoKey } from '../effects/propagation.ts';
import { family, type CommandSpec } from '../spec.ts';
import { IMPORT_KEY } from './import-key.ts';

/** Longest life of the key: as long as redis-server keeps its backlog for a lost replica (repl-backlog-ttl). */
export const IMPORT_MS_MAX = 3_600_000;

/** Value that an import writes (import-position.ts). A client's own key of this name has no effect. */
const POSITION = /^(loading|following|broken) [0-9a-f]{40} \d+ \d+ \d+ [0-9a-f]{16}$/;
const POSITION_BYTES_MAX = 256;

const KEY_BYTES = Buffer.from(IMPORT_KEY, 'latin1');

export function isImporting(keyspace: Keyspace, nowMs: number): boolean {
  const key = keyspace.database(0).find(KEY_BYTES, 0, KEY_BYTES.length);
  if (key === 0) return false;
  const deadlineMs = keyspace.expiryMs(key);
  return (
    deadlineMs !== NO_EXPIRY &&
    deadlineMs >= nowMs &&
    deadlineMs <= nowMs + 2 * IMPORT_MS_MAX &&
    isPosition(keyspace, key)
  );
}

/** Returns the key that holds an import's position, or 0. */
export function positionKeyOf(keyspace: Keyspace): Handle {
  const key = keyspace.database(0).find(KEY_BYTES, 0, KEY_BYTES.length);
  return key !== 0 && isPosition(keyspace, key) ? key : 0;
}

function isPosition(keyspace: Keyspace, key: Handle): boolean {
  if (keyspace.type(key) !== ValueType.string) return false;
  for (const { bytes, start, end } of keyspace.values(ValueType.string).elements(key)) {
    if (end - start > POSITION_BYTES_MAX) return false;
    return POSITION.test(latin1Of(bytes, start, end));
  }
  return false;
}

const command = family({ group: 'holdfast' });

export const importSubcommands: readonly CommandSpec[] = [
  command('imported', {
    arity: 2,
    flags: ['write', 'admin', 'noscript'],
    since: '0.1.0',
    summary: 'What follows in this transaction comes from a server that deletes expired keys itself',
    grows: 'carried',
    propagates: changesNoKey,
    events: noEvents,
    handler: (context) => {
      context.isImported = true;
      context.reply.ok();
    },
  }),
];
