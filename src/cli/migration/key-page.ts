// Reads the reply of SCAN.
import { OperationalError } from '../../base/errors.ts';
import { latin1Of } from '../../base/latin1.ts';
import { textOf } from '../../client/resp-client.ts';
import type { RespValue } from '../../resp/reply-parser.ts';

export interface KeyPage {
  /** Decimal number of up to 64 bits; '0' after the last page. */
  readonly cursor: string;
  /** Names, each only once. */
  readonly keys: readonly Uint8Array[];
}

/** `from` names the server in messages. */
export function pageOf(reply: RespValue, from: string): KeyPage {
  const [next, found] = reply.kind === 'array' ? reply.items : [];
  const cursor = next === undefined ? '' : textOf(next);
  if (found?.kind !== 'array' || !/^\d{1,20}$/.test(cursor) || BigInt(cursor) >= 1n << 64n)
    throw new OperationalError('PEER', `${from} did not answer SCAN with a cursor of 64 bits and a list of keys`);
  const keys = new Map<string, Uint8Array>();
  for (const key of found.items) if (key.kind === 'bulk') keys.set(latin1Of(key.bytes), key.bytes);
  return { cursor, keys: [...keys.values()] };
}
