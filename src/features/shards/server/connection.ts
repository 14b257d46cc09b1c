// Connection from a node to the client port of another shard's member. Real: src/node/resp-client.ts.
import type { Endpoint } from '../../../base/endpoint.ts';
import { OperationalError } from '../../../base/errors.ts';
import type { RespValue } from '../../../resp/reply-parser.ts';

export type Word = string | number | Uint8Array;

export interface ShardConnection {
  readonly address: string;
  readonly closed: boolean;
  /** Queues a command until `flush`. Rejects if the connection ends first; the reply may be an error. */
  send(words: readonly Word[]): Promise<RespValue>;
  /** Queues a command in RESP, in any number of parts. */
  sendParts(parts: readonly Uint8Array[]): Promise<RespValue>;
  flush(): void;
  /** Resolves once so little is unanswered that more may be sent. */
  room(): Promise<void>;
  /** Ends the connection after this long without a byte either way; 0: never. */
  limitSilence(ms: number): void;
  close(): void;
}

/** Connects without logging in. */
export type DialShard = (to: Endpoint, timeoutMs: number) => Promise<ShardConnection>;

export function askNow(connection: ShardConnection, words: readonly Word[]): Promise<RespValue> {
  const reply = connection.send(words);
  connection.flush();
  return reply;
}

/** Returns the text of a bulk reply. Throws for any other. */
export function bulkTextOf(reply: RespValue, from: string): string {
  if (reply.kind === 'bulk') return Buffer.from(reply.bytes).toString('utf8');
  throw new OperationalError('PEER', `${from} answered: ${reply.kind === 'error' ? reply.text : reply.kind}`);
}
