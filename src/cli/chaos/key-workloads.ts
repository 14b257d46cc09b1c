// Workloads of commands on one key, or of transactions on a few. The history of every key or group must be
// linearizable.
import type { Prng } from '../../base/prng.ts';
import type { Caller } from './client.ts';
import { hashModel, setModel, sortedSetModel, transactionModel } from './collection-models.ts';
import { judge, type Model, type Verdict } from './linearizability.ts';
import { growingList, isRead, prefixOf, stringModel, type KeyCall } from './models.ts';
import { shorten } from './shorten.ts';
import { GroupWrites, transact } from './transactions.ts';
import { ask, type Done, type Notes, type Workload } from './workload.ts';

const KEYS_AT_A_TIME = 5;
/** Calls after which a key is judged and replaced: a verdict's cost grows faster than the history. */
const CALLS_A_KEY = 200;
/** Limit for a verdict, about a second: clients wait for it. */
const VERDICT_TRIES_MAX = 200_000;

interface History {
  readonly key: string;
  readonly calls: (KeyCall & { readonly client: number; readonly node: number })[];
  /** Commands under way. */
  running: number;
}

interface Kind<State> {
  readonly name: string;
  model(calls: readonly KeyCall[]): Model<KeyCall, State>;
  /** Undefined: nothing was done. `unique`: a number that no other call has. */
  act(notes: Notes, client: Caller, key: string, random: Prng, unique: number): Promise<Done | undefined>;
}

export class KeyWorkload<State> implements Workload {
  readonly name: string;
  readonly #kind: Kind<State>;
  readonly #notes: Notes;
  readonly #open: History[];
  #keys = 0;
  #unique = 0;

  constructor(kind: Kind<State>, notes: Notes) {
    this.name = kind.name;
    this.#kind = kind;
    this.#notes = notes;
    this.#open = Array.from({ length: KEYS_AT_A_TIME }, () => this.#another());
  }

  #another(): History {
    return { key: `${this.name}:${++this.#keys}`, calls: [], running: 0 };
  }

  async act(client: Caller, random: Prng): Promise<void> {
    const place = random.below(KEYS_AT_A_TIME);
    const history = this.#open[place]!;
    history.running++;
    const done = await this.#kind.act(this.#notes, client, history.key, random, ++this.#unique);
    history.running--;
    if (
      done !== undefined &&
      (done.outcome.kind === 'answered' || (done.outcome.kind === 'unknown' && !isRead(done)))
    ) {
      const { args, outcome } = done;
      const isKnown = outcome.kind === 'answered';
      history.calls.push({
        client: client.id,
        node: outcome.node,
        args,
        reply: outcome.reply,
        calledMs: outcome.calledMs,
        returnedMs: isKnown ? outcome.returnedMs : Infinity,
      });
    }
    if (history.calls.length >= CALLS_A_KEY && this.#open[place] === history) this.#open[place] = this.#another();
    if (history.running === 0 && !this.#open.includes(history)) this.#judge(history);
  }

  finish(): Promise<void> {
    for (const history of this.#open) if (history.calls.length > 0) this.#judge(history);
    return Promise.resolve();
  }

  #judge({ key, calls }: History): void {
    const verdict = this.#verdict(calls);
    if (verdict === 'undecided') this.#notes.undecided(this.name);
    if (verdict !== 'not linearizable') return;
    let [right, wrong] = [0, calls.length];
    while (wrong - right > 1) {
      const middle = (right + wrong) >> 1;
      if (this.#verdict(prefixOf(calls, middle)) === 'not linearizable') wrong = middle;
      else right = middle;
    }
    this.#notes.violated({
      workload: this.name,
      text: `the history of ${key} is not linearizable`,
      calls: shorten(prefixOf(calls, wrong), (some) => this.#verdict(some) === 'not linearizable'),
    });
  }

  #verdict(calls: readonly KeyCall[]): Verdict {
    return judge(this.#kind.model(calls), calls, VERDICT_TRIES_MAX);
  }
}

function ofCommands<State>(
  name: string,
  model: Kind<State>['model'],
  command: (key: string, random: Prng, unique: string) => readonly string[],
): (notes: Notes) => Workload {
  const act: Kind<State>['act'] = async (notes, client, key, random, unique) => {
    const args = command(key, random, String(unique));
    const outcome = await ask(notes, name, client, ...args); // at most 16: one short command
    return outcome === undefined ? undefined : { args, outcome };
  };
  return (notes) => new KeyWorkload({ name, model, act }, notes);
}

const small = (random: Prng): string => String(1 + random.below(9));
const member = (random: Prng): string => random.pick(['ann', 'bob', 'cid', 'dee']);

export const register = ofCommands(
  'register',
  () => stringModel,
  (key, random, unique) => (random.chance(0.5) ? ['GET', key] : ['SET', key, unique]),
);
export const counter = ofCommands(
  'counter',
  () => stringModel,
  (key, random) => (random.chance(0.3) ? ['GET', key] : ['INCRBY', key, small(random)]),
);
export const append = ofCommands('append', growingList, (key, random, unique) =>
  random.chance(0.3) ? ['LRANGE', key, '0', '-1'] : ['RPUSH', key, unique],
);
export const set = ofCommands(
  'set',
  () => setModel,
  (key, random) =>
    random.pick([
      ['SADD', key, member(random)],
      ['SREM', key, member(random)],
      ['SISMEMBER', key, member(random)],
      ['SMEMBERS', key],
    ]),
);
export const hash = ofCommands(
  'hash',
  () => hashModel,
  (key, random, unique) =>
    random.pick([
      ['HSET', key, member(random), unique],
      ['HINCRBY', key, member(random), small(random)],
      ['HDEL', key, member(random)],
      ['HGET', key, member(random)],
      ['HGETALL', key],
    ]),
);
export const leaderboard = ofCommands(
  'leaderboard',
  () => sortedSetModel,
  (key, random) =>
    random.pick([
      ['ZADD', key, small(random), member(random)],
      ['ZINCRBY', key, small(random), member(random)],
      ['ZREM', key, member(random)],
      ['ZSCORE', key, member(random)],
      ['ZRANGE', key, '0', '-1', 'WITHSCORES'],
    ]),
);

export function transactions(notes: Notes): Workload {
  const writes = new Map<string, GroupWrites>();
  const act: Kind<unknown>['act'] = (_notes, client, group, random) => {
    if (!writes.has(group)) writes.set(group, new GroupWrites());
    return transact(notes, client, group, random, writes.get(group)!);
  };
  return new KeyWorkload({ name: 'transactions', model: () => transactionModel, act }, notes);
}
