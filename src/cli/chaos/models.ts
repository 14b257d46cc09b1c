// Models of a key without faults: the state after each command, and its answer.
import type { Model, Operation } from './linearizability.ts';

/** Reply without its RESP type. */
export type Answer = string | number | null | readonly Answer[];

export interface KeyCall extends Operation {
  readonly reply: Answer | undefined;
}

export const answered = <State>(
  { reply }: KeyCall,
  expected: Answer,
  state: State,
): { readonly state: State } | undefined => (reply === undefined || reply === expected ? { state } : undefined);

export const noModel = ({ args }: KeyCall): Error => new Error(`${args[0]} has no model`);

const READS: ReadonlySet<string | undefined> = new Set([
  'GET',
  'EXISTS',
  'LRANGE',
  'SISMEMBER',
  'SMEMBERS',
  'HGET',
  'HGETALL',
  'ZSCORE',
  'ZRANGE',
  'FT.SEARCH',
]);
/** Returns whether the command only reads; in a transaction, all commands must. */
export const isRead = ({ args }: Pick<KeyCall, 'args'>): boolean =>
  args[0] === 'EXEC' ? args.slice(1).every((command) => READS.has(command.split(' ')[0])) : READS.has(args[0]);

/** Null: no such key. */
export const stringModel: Model<KeyCall, string | null> = {
  initial: null,
  isRead,
  text: String,
  step(state, call) {
    const [name, , value = ''] = call.args;
    switch (name) {
      case 'GET':
        return answered(call, state, state);
      case 'EXISTS':
        return answered(call, state === null ? 0 : 1, state);
      case 'SET':
        return answered(call, 'OK', value);
      case 'DEL':
        return answered(call, state === null ? 0 : 1, null);
      case 'APPEND': {
        const next = (state ?? '') + value;
        return answered(call, next.length, next);
      }
      case 'INCRBY': {
        const next = Number(state ?? '0') + Number(value);
        return answered(call, next, String(next));
      }
      default:
        throw noModel(call);
    }
  },
};

/**
 * Models a list that only grows at its end: each state begins the longest answer, so no other order of pushes need be
 * tried. Elements have no commas.
 */
export function growingList(calls: readonly KeyCall[]): Model<KeyCall, string> {
  const textOf = (reply: unknown): string => (Array.isArray(reply) ? reply.join(',') : '');
  const longest = calls.reduce((text, { reply }) => (textOf(reply).length > text.length ? textOf(reply) : text), '');
  return {
    initial: '',
    isRead,
    text: (state) => state,
    step(state, call) {
      const [name, , value = ''] = call.args;
      switch (name) {
        case 'LRANGE':
          return call.reply === undefined || textOf(call.reply) === state ? { state } : undefined;
        case 'RPUSH': {
          const next = state === '' ? value : `${state},${value}`;
          return longest.startsWith(next) || next.startsWith(longest)
            ? answered(call, next.split(',').length, next)
            : undefined;
        }
        default:
          throw noModel(call);
      }
    },
  };
}

/** Returns the first `callsMax` calls. Those answered after the start of the next call count as unanswered. */
export function prefixOf<Call extends KeyCall>(calls: readonly Call[], callsMax: number): readonly Call[] {
  const sorted = [...calls].sort((a, b) => a.calledMs - b.calledMs);
  if (sorted.length <= callsMax) return sorted;
  const cutMs = sorted[callsMax]!.calledMs;
  return sorted
    .slice(0, callsMax)
    .filter((call) => call.returnedMs <= cutMs || !isRead(call))
    .map((call) => (call.returnedMs <= cutMs ? call : { ...call, returnedMs: Infinity, reply: undefined }));
}
