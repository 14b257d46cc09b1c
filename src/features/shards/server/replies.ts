// Reads the replies of another shard's member.
import { OperationalError } from '../../../base/errors.ts';
import { begun, type Job } from '../../../base/job.ts';
import type { RespValue } from '../../../resp/reply-parser.ts';
import type { Connection, Arg } from '../../../server/links/connection.ts';

/** Sends a command at once. The job throws if the connection ends first; the reply may be an error. */
export function askNow(connection: Connection, args: readonly Arg[]): Job<RespValue> {
  return begun((done) => connection.ask(args, done));
}

/** Returns the text of a bulk reply. Throws for any other. */
export function bulkTextOf(reply: RespValue, from: string): string {
  if (reply.kind === 'bulk') return Buffer.from(reply.bytes).toString('utf8');
  throw new OperationalError('PEER', `${from} answered: ${reply.kind === 'error' ? reply.text : reply.kind}`);
}
