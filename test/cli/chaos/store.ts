// A store of one process that keeps every promise, for workloads to be tried on. Each command takes two ticks.
import type { Caller, Outcome } from '../../../src/cli/chaos/client.ts';
import type { Answer } from '../../../src/cli/chaos/models.ts';

class Failure extends Error {}

export class Store {
  /** `says`: its errors say that writes are undone. `scripts`, `transactions`: they really are. */
  undoes = { says: true, scripts: true, transactions: true };
  failures = 0;
  readonly strings = new Map<string, string>();
  readonly lists = new Map<string, string[]>();
  /** Members or fields of sets, hashes and sorted sets, with their values or scores. */
  readonly maps = new Map<string, Map<string, string>>();
  readonly #deadlines = new Map<string, number>();
  readonly #onceReplies = new Map<string, Answer>();
  #nowMs = 0;
  #queued: (readonly string[])[] | undefined;

  readonly caller: Caller = {
    id: 1,
    call: (...args) => {
      const calledMs = ++this.#nowMs;
      const { reply, error } = this.#attempt(args.map(String));
      return Promise.resolve<Outcome>({
        calledMs,
        returnedMs: ++this.#nowMs,
        node: 0,
        kind: error === undefined ? 'answered' : 'wrong',
        reply,
        error,
      });
    },
    onOneConnection: (calls) => calls(this.caller),
  };

  #attempt(args: readonly string[]): Pick<Outcome, 'reply' | 'error'> {
    const isUndone = args[0] === 'EVAL' ? this.undoes.scripts : args[1] === 'ATOMIC' && this.undoes.transactions;
    const undo = isUndone ? this.remember() : undefined;
    try {
      return { reply: this.#answer(args), error: undefined };
    } catch (thrown) {
      if (!(thrown instanceof Failure)) throw thrown;
      this.failures++;
      undo?.();
      return { reply: undefined, error: `ERR ${thrown.message}${this.undoes.says ? ' (undone)' : ''}` };
    }
  }

  /** Returns a function that brings back the present data. */
  remember(): () => void {
    const strings = new Map(this.strings);
    const lists = new Map(this.lists);
    const maps = new Map([...this.maps].map(([key, map]) => [key, new Map(map)]));
    return () => {
      put(this.strings, strings);
      put(this.lists, lists);
      put(this.maps, maps);
    };
  }

  #answer(args: readonly string[]): Answer {
    switch (args[0]) {
      case 'HOLDFAST': {
        if (args[1] === 'ATOMIC') return this.#answer(['EXEC']);
        if (args[1] !== 'ONCE') return this.answer(args);
        const reply = this.#onceReplies.get(args[2]!) ?? this.answer(args.slice(3));
        this.#onceReplies.set(args[2]!, reply);
        return reply;
      }
      case 'WATCH':
        return 'OK';
      case 'MULTI':
        this.#queued = [];
        return 'OK';
      case 'EXEC': {
        const queued = this.#queued!;
        this.#queued = undefined;
        return queued.map((command) => this.answer(command));
      }
      default:
        if (this.#queued === undefined) return this.answer(args);
        this.#queued.push(args);
        return 'QUEUED';
    }
  }

  add(key: string, amount: number): number {
    const next = Number(this.strings.get(key) ?? 0) + amount;
    this.strings.set(key, String(next));
    return next;
  }

  #map(key: string): Map<string, string> {
    const map = this.maps.get(key) ?? new Map<string, string>();
    this.maps.set(key, map);
    return map;
  }

  #put(key: string, name: string, value: string): number {
    const isNew = !this.#map(key).has(name);
    this.#map(key).set(name, value);
    return isNew ? 1 : 0;
  }

  #more(key: string, name: string, amount: string): number {
    const next = Number(this.#map(key).get(name) ?? 0) + Number(amount);
    this.#put(key, name, String(next));
    return next;
  }

  answer(args: readonly string[]): Answer {
    const [name = '', key = '', value = '', third = '', fourth = ''] = args;
    const list = this.lists.get(key) ?? [];
    switch (name) {
      case 'GET':
        if ((this.#deadlines.get(key) ?? Infinity) <= this.#nowMs) this.strings.delete(key);
        return this.strings.get(key) ?? null;
      case 'SET':
        this.strings.set(key, value);
        if (third === 'PX') this.#deadlines.set(key, this.#nowMs + Number(fourth));
        return 'OK';
      case 'INCRBY':
        if (value.includes('.')) throw new Failure('value is not an integer');
        return this.add(key, Number(value));
      case 'RPUSH':
        this.lists.set(key, [...list, value]);
        return list.length + 1;
      case 'DEL':
        return Number(this.lists.delete(key));
      case 'HOLDFAST': {
        // The change stream of one list that only grows: a position is a number of elements.
        const pushed = this.lists.get(args[5] ?? '') ?? [];
        const changes = pushed.slice(Number(third)).map((element) => ['', 0, 0, '', '', '', ['RPUSH', '', element]]);
        return [String(pushed.length), changes, 0];
      }
      case 'LRANGE':
        return list;
      case 'BLMOVE': {
        const [first, ...rest] = list;
        if (first === undefined) return null;
        this.lists.set(key, rest);
        this.lists.set(value, [...(this.lists.get(value) ?? []), first]);
        return first;
      }
      case 'MSET':
        for (let i = 1; i < args.length; i += 2) this.strings.set(args[i]!, args[i + 1]!);
        return 'OK';
      case 'MGET':
        return args.slice(1).map((each) => this.strings.get(each) ?? null);
      case 'EVAL':
        return this.#script(args);
      case 'SADD':
        return this.#put(key, value, '');
      case 'HSET':
        return this.#put(key, value, third);
      case 'ZADD':
        return this.#put(key, third, value);
      case 'SREM':
      case 'HDEL':
      case 'ZREM':
        return this.#map(key).delete(value) ? 1 : 0;
      case 'SISMEMBER':
        return this.#map(key).has(value) ? 1 : 0;
      case 'SMEMBERS':
        return [...this.#map(key).keys()];
      case 'HINCRBY':
        return this.#more(key, value, third);
      case 'ZINCRBY':
        return String(this.#more(key, third, value));
      case 'HGET':
      case 'ZSCORE':
        return this.#map(key).get(value) ?? null;
      case 'HGETALL':
        return [...this.#map(key)].flat();
      case 'ZRANGE':
        return [...this.#map(key)].sort(([a, x], [b, y]) => Number(x) - Number(y) || (a < b ? -1 : 1)).flat();
      default:
        throw new Error(`${name} is not in this store`);
    }
  }

  #script(args: readonly string[]): Answer {
    const [, source = '', keys, first = '', second = '', third = ''] = args;
    if (source.includes('only a probe')) throw new Failure('only a probe');
    if (keys === '3') return this.#sell(args);
    if (!source.includes('no cover')) return this.#move(args);
    if (keys === '2') this.add(second, Number(third));
    if (this.add(first, -Number(keys === '2' ? third : second)) < 0) throw new Failure('no cover');
    return 1;
  }

  #move([, , , from = '', to = '', amount = '']: readonly string[]): Answer {
    if (Number(this.strings.get(from) ?? 0) < Number(amount)) return 0;
    this.add(from, -Number(amount));
    this.add(to, Number(amount));
    return 1;
  }

  #sell([, , , stock = '', orders = '', , order = '', count = '', all = '', price = '']: readonly string[]): Answer {
    const left = Number(this.strings.get(stock) ?? all) - Number(count);
    if (left < 0) return -1;
    this.strings.set(stock, String(left));
    this.#put(orders, order, count);
    if (price.includes('.')) throw new Failure('value is not an integer');
    return left;
  }
}

function put<Value>(target: Map<string, Value>, source: ReadonlyMap<string, Value>): void {
  target.clear();
  for (const [key, value] of source) target.set(key, value);
}
