import type { Reply } from '../../resp/reply.ts';
import type { SessionApi } from '../api.ts';

export type ReplyField = readonly [name: string, value: string | number | boolean];

/** Replies a map; the caller adds `more` pairs to it. */
export function replyFields(reply: Reply, fields: readonly ReplyField[], more = 0): void {
  reply.map(fields.length + more);
  for (const [name, value] of fields) {
    reply.bulkText(name);
    if (typeof value === 'string') reply.bulkText(value);
    else if (typeof value === 'number') reply.integer(value);
    else reply.boolean(value);
  }
}

export function replyOutcome(reply: Reply, error: string | undefined): void {
  if (error === undefined) reply.ok();
  else reply.error(error);
}

/** Replies once `start` has called back. The connection's next commands wait until then. */
export function replyOutcomeLater(
  session: SessionApi,
  start: (done: (error: string | undefined) => void) => void,
): void {
  session.defer((finish) => {
    start((error) => {
      replyOutcome(session.deferredReply, error);
      finish();
    });
  });
}

/** Replies a bulk string with one byte for each character. */
export function replyLatin1(reply: Reply, text: string): void {
  const bytes = Buffer.from(text, 'latin1');
  reply.bulk(bytes, 0, bytes.length);
}
