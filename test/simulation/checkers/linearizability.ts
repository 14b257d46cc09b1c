// Checks linearizability from the clients' view alone: each key's operations must have an order that agrees with real
// time and with every reply (src/cli/chaos/linearizability.ts). It is independent of the log, the nodes and history.ts.
//
// It covers strings and counters; history.ts covers the other types. Operations on several keys are split by key, which
// loses some strictness. Keys with a TTL are left out, because this model has no time.
import type { KeyCall } from '../../../src/cli/chaos/models.ts';
import { mustFail, SCRIPTS } from '../commands.ts';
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
    if (kind === 'other' || operation.failed || mustFail(operation.commands)) continue;
    const isRead = kind === 'read' || kind === 'read-exec';
    const isKnown = reply !== undefined && !isError(reply);
    if (isRead && (!isKnown || operation.level !== 'linearizable')) continue;
    const isExec = kind === 'exec' || kind === 'read-exec';
    if (isExec && isKnown && reply === null) continue; // stopped by its WATCH
    operation.commands.forEach((args, i) => {
      const own = !isKnown ? undefined : isExec ? (reply as Plain[])[i] : reply;
      if (args.includes('PX') || args[0] === 'PEXPIRE') withDeadlines.add(args[1]!);
      for (const single of singles(args, own)) {
        const key = single.args[1]!;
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
  args: readonly string[],
  reply: Plain | undefined,
): { args: readonly string[]; reply: Plain | undefined }[] {
  switch (args[0]) {
    case 'MGET':
      return args.slice(1).map((key, i) => ({ args: ['GET', key], reply: (reply as Plain[])[i] }));
    case 'MSET': {
      const pairs = new Map<string, string>();
      for (let i = 1; i + 1 < args.length; i += 2) pairs.set(args[i]!, args[i + 1]!);
      return [...pairs].map(([key, value]) => ({ args: ['SET', key, value], reply }));
    }
    case 'DEL':
      // The keys after the first only make each DEL unique, and never exist.
      return [{ args: args.slice(0, 2), reply }];
    case 'EVAL':
      if (args[1] === SCRIPTS.peek) return reply === undefined ? [] : [{ args: ['GET', args[3]!], reply }];
      // A claim has written if it replies its own value, and may have if there is no reply.
      if (args[1] === SCRIPTS.claim)
        return reply === undefined || reply === args[4]
          ? [{ args: ['SET', ...args.slice(3)], reply: reply && 'OK' }]
          : [{ args: ['GET', args[3]!], reply }];
      return args[1] === SCRIPTS.add ? [{ args: ['INCRBY', ...args.slice(3)], reply }] : [];
    default:
      return [{ args, reply }];
  }
}
