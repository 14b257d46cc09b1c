// Reads the replies of another shard's member.
import { OperationalError } from '../../../base/errors.ts';
import type { RespValue } from '../../../resp/reply-parser.ts';
import type { Connection, Word } from '../../../server/links/connection.ts';

/** Rejects if the connection ends first; the reply may be an error. */
export function askNow(connection: Connection, words: readonly Word[]): Promise<RespValue> {
  return new Promise((resolve, reject) =>
    connection.ask(words, (reply) => (reply instanceof OperationalError ? reject(reply) : resolve(reply))),
  );
}

/** Returns the text of a bulk reply. Throws for any other. */
export function bulkTextOf(reply: RespValue, from: string): string {
  if (reply.kind === 'bulk') return Buffer.from(reply.bytes).toString('utf8');
  throw new OperationalError('PEER', `${from} answered: ${reply.kind === 'error' ? reply.text : reply.kind}`);
}
