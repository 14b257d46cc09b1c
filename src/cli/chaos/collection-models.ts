// Models of a set, a hash, a sorted set, and transactions on several keys. Members, fields and values have no spaces.
import type { Model } from './linearizability.ts';
import { answered, isRead, noModel, type Answer, type KeyCall } from './models.ts';

type Members = ReadonlyMap<string, string>;
type Transition<State> = { readonly state: State } | undefined;

const EMPTY: Members = new Map();
const textOf = (members: Members): string =>
  [...members]
    .map(([name, value]) => `${name} ${value}`)
    .sort()
    .join(',');
const without = (members: Members, name: string): Members => new Map([...members].filter(([each]) => each !== name));

/** Returns whether the reply has exactly these members, in any order; if `isMap`, with their values. */
function isAll({ reply }: KeyCall, members: Members, isMap: boolean): boolean {
  if (reply === undefined) return true;
  const texts = (reply as readonly Answer[]).map(String);
  const found = new Map(
    isMap
      ? texts.flatMap((name, i): [string, string][] => (i % 2 === 0 ? [[name, texts[i + 1]!]] : []))
      : texts.map((name) => [name, '']),
  );
  return texts.length === members.size * (isMap ? 2 : 1) && textOf(found) === textOf(members);
}

function remove(call: KeyCall, members: Members, name: string): Transition<Members> {
  return answered(call, members.has(name) ? 1 : 0, without(members, name));
}

export const setModel: Model<KeyCall, Members> = {
  initial: EMPTY,
  isRead,
  text: textOf,
  step(state, call) {
    const [command, , member = ''] = call.args;
    switch (command) {
      case 'SADD':
        return answered(call, state.has(member) ? 0 : 1, new Map([...state, [member, '']]));
      case 'SREM':
        return remove(call, state, member);
      case 'SISMEMBER':
        return answered(call, state.has(member) ? 1 : 0, state);
      case 'SMEMBERS':
        return isAll(call, state, false) ? { state } : undefined;
      default:
        throw noModel(call);
    }
  },
};

export const hashModel: Model<KeyCall, Members> = {
  initial: EMPTY,
  isRead,
  text: textOf,
  step(state, call) {
    const [command, , field = '', value = ''] = call.args;
    switch (command) {
      case 'HSET':
        return answered(call, state.has(field) ? 0 : 1, new Map([...state, [field, value]]));
      case 'HINCRBY': {
        const next = Number(state.get(field) ?? 0) + Number(value);
        return answered(call, next, new Map([...state, [field, String(next)]]));
      }
      case 'HDEL':
        return remove(call, state, field);
      case 'HGET':
        return answered(call, state.get(field) ?? null, state);
      case 'HGETALL':
        return isAll(call, state, true) ? { state } : undefined;
      default:
        throw noModel(call);
    }
  },
};

/** Scores are whole numbers. */
export const sortedSetModel: Model<KeyCall, Members> = {
  initial: EMPTY,
  isRead,
  text: textOf,
  step(state, call) {
    const [command, , first = '', second = ''] = call.args;
    switch (command) {
      case 'ZADD':
        return answered(call, state.has(second) ? 0 : 1, new Map([...state, [second, first]]));
      case 'ZINCRBY': {
        const next = String(Number(state.get(second) ?? 0) + Number(first));
        return answered(call, next, new Map([...state, [second, next]]));
      }
      case 'ZREM':
        return remove(call, state, first);
      case 'ZSCORE':
        return answered(call, state.get(first) ?? null, state);
      case 'ZRANGE': {
        const sorted = [...state].sort(([a, x], [b, y]) => Number(x) - Number(y) || (a < b ? -1 : 1));
        return call.reply === undefined || (call.reply as readonly Answer[]).join(' ') === sorted.flat().join(' ')
          ? { state }
          : undefined;
      }
      default:
        throw noModel(call);
    }
  },
};

/**
 * Strings under several keys. A call is a whole transaction: EXEC, then its commands, each as one argument. The reply
 * answers all of them, or only the first ones; then the others fit any answer. A transaction that was never answered
 * did nothing if its known answers don't fit. `MOVE from to amount` stands for a script that answers 0 if the source
 * has too little.
 */
export const transactionModel: Model<KeyCall, Members> = {
  initial: EMPTY,
  isRead,
  text: textOf,
  step(state, { args, reply, returnedMs }) {
    const next = new Map(state);
    const answers = args.slice(1).map((command): Answer => {
      const [name, key = '', value = '', amount = ''] = command.split(' ');
      const numberAt = (at: string): number => Number(next.get(at) ?? 0);
      switch (name) {
        case 'GET':
          return next.get(key) ?? null;
        case 'SET':
          next.set(key, value);
          return 'OK';
        case 'MOVE':
          if (numberAt(key) < Number(amount)) return 0;
          next.set(key, String(numberAt(key) - Number(amount)));
          next.set(value, String(numberAt(value) + Number(amount)));
          return 1;
        default:
          throw new Error(`${name} has no model in a transaction`);
      }
    });
    if (reply === undefined || (reply as readonly Answer[]).every((answer, i) => answer === answers[i]))
      return { state: next };
    return returnedMs === Infinity ? { state } : undefined;
  },
};
