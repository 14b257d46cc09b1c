// Checks linearizability from the clients' view alone: each key's operations must have an order that agrees with real
// time and with every reply (src/cli/chaos/linearizability.ts). It is independent of the log, the nodes and history.ts.
//
// It covers strings and counters; history.ts covers the other types. Operations on several keys are split by key, which
// loses some strictness. Keys with a TTL are left out, because this model has no time.
import type { KeyCall } from '../../../src/cli/chaos/models.ts';
import { SCRIPTS } from '../commands.ts';
import type { Operation } from './history.ts';
import type { Plain } from './model.ts';

interface Call extends KeyCall {
  readonly id: number;
}

const JUDGED = /^(r|c|final)\d/;

const isError = (reply: Plain | undefined): boolean => typeof reply === 'string' && reply.startsWith('-');

/** The operations of a run as calls on single keys; keys that were ever given a deadline are absent. */
export function callsByKey(operations: readonly Operation[]): ReadonlyMap<string, Call[]> {
  const byKey = new Map<string, Call[]>();
  const withDeadlines = new Set<string>();
  for (const operation of operations) {
    const { kind, reply } = operation;
    if (kind === 'other' || operation.failed) continue;
    const isRead = kind === 'read' || kind === 'read-exec';
    const isKnown = reply !== undefined && !isError(reply);
    if (isRead && (!isKnown || operation.session.level !== 'linearizable')) continue;
    const isExec = kind === 'exec' || kind === 'read-exec';
    if (isExec && isKnown && reply === null) continue; // stopped by its WATCH
    operation.commands.forEach((words, i) => {
      const own = !isKnown ? undefined : isExec ? (reply as Plain[])[i] : reply;
      if (words.includes('PX') || words[0] === 'PEXPIRE') withDeadlines.add(words[1]!);
      for (const single of singles(words, own)) {
        const key = single.words[1]!;
        if (!JUDGED.test(key)) continue;
        const call: Call = {
          id: operation.id,
          ...single,
          calledMs: operation.invokedMs,
          returnedMs: isKnown ? operation.completedMs : Infinity,
        };
        const calls = byKey.get(key);
        if (calls === undefined) byKey.set(key, [call]);
        else calls.push(call);
      }
    });
  }
  for (const key of withDeadlines) byKey.delete(key);
  return byKey;
}

/** Splits a command into commands on one key each. */
function singles(
  words: readonly string[],
  reply: Plain | undefined,
): { words: readonly string[]; reply: Plain | undefined }[] {
  switch (words[0]) {
    case 'MGET':
      return words.slice(1).map((key, i) => ({ words: ['GET', key], reply: (reply as Plain[])[i] }));
    case 'MSET': {
      const pairs = new Map<string, string>();
      for (let i = 1; i + 1 < words.length; i += 2) pairs.set(words[i]!, words[i + 1]!);
      return [...pairs].map(([key, value]) => ({ words: ['SET', key, value], reply }));
    }
    case 'DEL':
      // The keys after the first only make each DEL unique, and never exist.
      return [{ words: words.slice(0, 2), reply }];
    case 'EVAL':
      if (words[1] === SCRIPTS.peek) return reply === undefined ? [] : [{ words: ['GET', words[3]!], reply }];
      // A claim has written if it replies its own value, and may have if there is no reply.
      if (words[1] === SCRIPTS.claim)
        return reply === undefined || reply === words[4]
          ? [{ words: ['SET', ...words.slice(3)], reply: reply && 'OK' }]
          : [{ words: ['GET', words[3]!], reply }];
      return words[1] === SCRIPTS.add ? [{ words: ['INCRBY', ...words.slice(3)], reply }] : [];
    default:
      return [{ words, reply }];
  }
}
