// Writes a past key into a live database.
//
// What must hold: the key appears whole or not at all, and replaces an existing one only if that is asked for.
import { randomBytes } from 'node:crypto';
import { MiB } from '../../base/limits.ts';
import { errorOf, type RespClient, textOf, type Arg } from '../../client/resp-client.ts';
import { payloadOf } from '../../commands/dump/payload.ts';
import type { RespValue } from '../../resp/reply-parser.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { parts } from '../../server/replicas/whole-keys.ts';
import type { Revival } from './past-keys.ts';

/** Memory of a collection above which it is sent in parts: a single RESTORE would stall every node. */
const WHOLE_BYTES_MAX = 8 * MiB;
/** Time after which the parts of an interrupted transfer disappear. */
const PARTS_TTL_SECONDS = 3600;
const COUNTED_BY: Readonly<Record<string, string>> = { hash: 'HLEN', list: 'LLEN', set: 'SCARD', zset: 'ZCARD' };

export type Outcome = 'restored' | 'exists' | { readonly error: string };

export interface Sending extends Revival {
  readonly keyspace: Keyspace;
  readonly name: Uint8Array;
  readonly replaces: boolean;
}

export function isSentInParts({ keyspace, h }: Sending): boolean {
  const values = keyspace.values(keyspace.type(h));
  const hasParts = COUNTED_BY[keyspace.typeName(h)] !== undefined && values.isSentWhole?.(h) !== true;
  return hasParts && keyspace.memoryUsage(h) > WHOLE_BYTES_MAX;
}

/** Queues the command: the caller flushes. */
export async function sendWhole(client: RespClient, key: Sending): Promise<Outcome> {
  const { deadlineMs, h, keyspace, name, replaces } = key;
  const args = ['RESTORE', name, deadlineMs, payloadOf(keyspace, h), 'ABSTTL', ...(replaces ? ['REPLACE'] : [])];
  const error = errorOf(await client.send(args));
  return error === undefined ? 'restored' : error.startsWith('BUSYKEY') ? 'exists' : { error };
}

/** Fills a temporary key, and renames it. Its name begins with the key's, for users who may write only a prefix. */
export async function sendInParts(client: RespClient, key: Sending, sent: (share: number) => void): Promise<Outcome> {
  const temporary = Buffer.concat([key.name, Buffer.from(`:restoring:${randomBytes(8).toString('hex')}`)]);
  const error = await fill(client, temporary, key, sent);
  const outcome = error === undefined ? await rename(client, temporary, key) : { error };
  // If this is refused, the deadline removes the parts.
  if (outcome !== 'restored') await askAll(client, [['UNWATCH'], ['UNLINK', temporary]]);
  return outcome;
}

/** Returns the first error. */
async function fill(
  client: RespClient,
  temporary: Uint8Array,
  { keyspace, h }: Sending,
  sent: (share: number) => void,
): Promise<string | undefined> {
  const values = keyspace.values(keyspace.type(h));
  let elements = 0;
  let commands: Array<readonly Arg[]> = [];
  const send = async (): Promise<string | undefined> => {
    const replies = await askAll(client, [...commands, ['EXPIRE', temporary, PARTS_TTL_SECONDS]]);
    commands = [];
    sent(elements / values.count(h));
    return firstError(replies);
  };
  for (const args of parts([values.addedBy!, temporary], values, h)) {
    elements += (args.length - 2) / values.partsOfElement;
    if (commands.push(args) < 16) continue;
    const error = await send();
    if (error !== undefined) return error;
  }
  return send();
}

async function rename(client: RespClient, temporary: Uint8Array, key: Sending): Promise<Outcome> {
  const { deadlineMs, h, keyspace, name, replaces } = key;
  const lost = { error: 'its parts were evicted or changed while they were sent' };
  const checks = await askAll(client, [
    ['WATCH', temporary],
    [COUNTED_BY[keyspace.typeName(h)]!, temporary],
  ]);
  const refused = firstError(checks);
  if (refused !== undefined) return { error: refused };
  if (Number(textOf(checks[1]!)) !== keyspace.values(keyspace.type(h)).count(h)) return lost;
  const replies = await askAll(client, [
    ['MULTI'],
    deadlineMs === 0 ? ['PERSIST', temporary] : ['PEXPIREAT', temporary, deadlineMs],
    [replaces ? 'RENAME' : 'RENAMENX', temporary, name],
    ['EXEC'],
  ]);
  const executed = replies.at(-1)!;
  const error = firstError(executed.kind === 'array' ? executed.items : replies);
  if (error !== undefined) return { error };
  if (executed.kind !== 'array') return lost;
  return textOf(executed.items[1]!) === '0' ? 'exists' : 'restored';
}

function askAll(client: RespClient, commands: ReadonlyArray<readonly Arg[]>): Promise<RespValue[]> {
  const replies = commands.map((args) => client.send(args));
  client.flush();
  return Promise.all(replies);
}

const firstError = (replies: readonly RespValue[]): string | undefined =>
  replies.map(errorOf).find((error) => error !== undefined);
