// Replies what has become of a search that ran in slices.
import { errorText } from '../../../base/errors.ts';
import type { Reply } from '../../../resp/reply.ts';
import type { ServerHost } from '../../../server/host.ts';
import { SearchError } from '../machine/arg-reader.ts';
import type { Answer } from './question.ts';

export type Outcome = Answer | Error;

export function replyOutcome(reply: Reply, outcome: Outcome, log: ServerHost['log']): void {
  if (outcome instanceof SearchError) return reply.error(outcome.message);
  if (outcome instanceof Error) {
    log.error(
      { command: 'ft.search', error: outcome.stack ?? errorText(outcome) },
      'internal error in a command: please report this',
    );
    return reply.error("ERR internal error in 'ft.search'; it has been logged");
  }
  try {
    outcome(reply);
  } catch (thrown) {
    if (!(thrown instanceof SearchError)) throw thrown;
    reply.error(thrown.message);
  }
}
