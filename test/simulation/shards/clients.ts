// Simulated cluster clients, and the operator who orders moves. Each sends one operation at a time to the shard that it
// takes for the slot's, often to a follower, and learns from MOVED. ledger.ts describes the keys.
import type { Prng } from '../../../src/base/prng.ts';
import { slotOfName } from '../../../src/commands/slots.ts';
import type { Word } from '../../../src/server/ownership/shard-options.ts';
import type { Plain } from '../checkers/model.ts';
import type { Scheduler } from '../scheduler.ts';
import type { Simulator } from '../simulator.ts';
import { Violation } from '../trace.ts';
import { Connection } from './connection.ts';
import type { Fate, Ledger } from './ledger.ts';

export interface World {
  readonly scheduler: Scheduler;
  readonly shards: ReadonlyMap<string, Simulator>;
  readonly tags: readonly string[];
  readonly ledger: Ledger;
  /** True once clients are to begin nothing new. */
  readonly isCalm: boolean;
  trace(text: string): void;
}

/** Steps of a client. Each waits, and goes on with the replies that have come, if any. */
type Steps<Result = void> = Generator<
  (resume: (replies?: readonly Plain[]) => void) => void,
  Result,
  readonly Plain[] | undefined
>;

interface Outcome {
  readonly fate: Fate;
  /** Reply to the last command. */
  readonly reply: Plain;
}

/** Errors that say that nothing was applied. */
const REFUSAL =
  /^-(?:MOVED|CLUSTERDOWN|LOADING|MISCONF|EXECABORT|UNBLOCKED|BUSY|TRYAGAIN) |machine version|not have the slots|not a shard/;
const ADD_SCRIPT = "return {redis.call('INCR', KEYS[1]), redis.call('INCR', ARGV[1])}";
const RETRY_MS = 20;

export class ShardClient {
  readonly #world: World;
  readonly #name: string;
  readonly #prng: Prng;
  readonly #leaderShare: number;
  readonly #connections = new Map<string, Connection | undefined>();
  /** Shard that each tag is taken to be in. */
  readonly #map = new Map<string, string>();
  #values = 0;
  isBusy = false;

  constructor(world: World, name: string, prng: Prng) {
    this.#world = world;
    this.#name = name;
    this.#prng = prng;
    this.#leaderShare = prng.pick([0, 0.5, 1]);
  }

  start(steps: Steps): void {
    this.isBusy = true;
    const resume = (replies?: readonly Plain[]): void => {
      const step = steps.next(replies);
      if (step.done === true) this.isBusy = false;
      else step.value(resume);
    };
    resume();
  }

  get #nowMs(): number {
    return this.#world.scheduler.nowMs;
  }

  *#sleep(delayMs: number): Steps {
    yield (resume) => void this.#world.scheduler.after(delayMs, resume);
  }

  #shardOf(tag: string): string {
    const shard = this.#map.get(tag) ?? this.#prng.pick([...this.#world.shards.keys()]);
    this.#map.set(tag, shard);
    return shard;
  }

  /** Sends commands to the tag's shard. With `goesOn` they need the connection of the commands before them. */
  *#ask(tag: string, commands: ReadonlyArray<readonly Word[]>, goesOn = false): Steps<Outcome> {
    const shard = this.#shardOf(tag);
    let connection = this.#connections.get(shard);
    if (!goesOn && (connection?.isOpen !== true || this.#prng.chance(0.03))) {
      connection?.close();
      connection = Connection.to(this.#world.shards.get(shard)!, this.#prng, this.#leaderShare);
      this.#connections.set(shard, connection);
    }
    if (connection?.isOpen !== true) return { fate: 'refused', reply: null };
    const replies = yield (resume) => connection.ask(commands, resume);
    this.#world.trace(
      `${this.#name} → ${shard} ${commands
        .map((words) => words.join(' '))
        .join('; ')
        .slice(0, 160)} ← ${JSON.stringify(replies)?.slice(0, 120)}`,
    );
    if (replies === undefined) return { fate: 'unknown', reply: null };
    const reply = replies.at(-1)!;
    const error = replies.find((one): one is string => typeof one === 'string' && one.startsWith('-'));
    if (error === undefined) return { fate: 'done', reply };
    // A connection that has seen an error may be inside a transaction.
    connection.close();
    const [code, , goneTo = ''] = error.split(' ');
    if (code === '-MOVED' && this.#world.shards.has(goneTo)) this.#map.set(tag, goneTo);
    else if (code === '-MOVED') this.#map.delete(tag);
    if (code === '-UNCERTAIN') return { fate: 'unknown', reply };
    if (!REFUSAL.test(error)) throw new Violation('reply', `${commands.join('; ')} was answered ${error}`);
    // A refused WATCH or MULTI does not stop the commands behind it.
    return { fate: typeof reply === 'string' && REFUSAL.test(reply) ? 'refused' : 'unknown', reply };
  }

  /** Asks until the commands are answered. */
  *#insist(tag: string, commands: ReadonlyArray<readonly Word[]>): Steps<Plain> {
    for (;;) {
      const { fate, reply } = yield* this.#ask(tag, commands);
      if (fate === 'done') return reply;
      yield* this.#sleep(RETRY_MS);
    }
  }

  *work(thinkMs: number): Steps {
    const operations = [this.#useRegister, this.#useCounters, this.#useQueue, this.#useKeys];
    while (!this.#world.isCalm) {
      yield* this.#prng.pick(operations).call(this, this.#prng.pick([...this.#world.tags]));
      yield* this.#sleep(this.#prng.unit() * 2 * thinkMs);
    }
    for (const connection of this.#connections.values()) connection?.close();
  }

  #value(): string {
    return `${this.#name}-${++this.#values}`;
  }

  *#useRegister(tag: string): Steps {
    const verb = this.#prng.pick(['GET', 'GET', 'GET', 'SET', 'APPEND', 'DEL']);
    const words = [verb, `${tag}r`, ...(verb === 'SET' || verb === 'APPEND' ? [this.#value()] : [])];
    const calledMs = this.#nowMs;
    const { fate, reply } = yield* this.#ask(tag, [words]);
    this.#world.ledger.call(words, fate, reply, calledMs, this.#nowMs);
  }

  *#useCounters(tag: string): Steps {
    const { ledger } = this.#world;
    const [x, y] = [`${tag}x`, `${tag}y`];
    const script = ['EVAL', ADD_SCRIPT, 1, x, y];
    const calledMs = this.#nowMs;
    const note = (words: readonly string[], { fate, reply }: Outcome): void =>
      ledger.call(words, fate, fate === 'done' ? ledger.pair(tag, reply) : null, calledMs, this.#nowMs);
    const [read, add] = [
      ['GET', x],
      ['INCRBY', x, '1'],
    ];
    switch (this.#prng.below(6)) {
      case 0:
        return note(read, yield* this.#ask(tag, [['MGET', x, y]]));
      case 1:
        return note(read, yield* this.#ask(tag, [['MULTI'], ['GET', x], ['GET', y], ['EXEC']]));
      case 2:
        return note(add, yield* this.#ask(tag, [['MULTI'], ['INCR', x], ['INCR', y], ['EXEC']]));
      case 3:
        return note(add, yield* this.#ask(tag, [script]));
      case 4: {
        const id = `${this.#world.shards.values().next().value!.nodes[0]!.time.wallMs()}-${this.#value()}`;
        const once = [['HOLDFAST', 'ONCE', id, ...script]];
        const reply = yield* this.#insist(tag, once);
        note(add, { fate: 'done', reply });
        // The reply counts as lost now and then, perhaps across a move.
        if (!this.#prng.chance(0.3)) return;
        yield* this.#sleep(this.#prng.unit() * 200);
        const again = yield* this.#insist(tag, once);
        if (String(again) !== String(reply))
          throw new Violation('once', `${id} gave ${String(reply)}, then ${String(again)}`);
        return;
      }
      default:
        return note(add, yield* this.#addWatching(tag, x, y));
    }
  }

  /** Sets both counters to one more than it has read. A change that WATCH misses shows as two equal increments. */
  *#addWatching(tag: string, x: string, y: string): Steps<Outcome> {
    const seen = yield* this.#ask(tag, [
      ['WATCH', x],
      ['GET', x],
    ]);
    if (seen.fate !== 'done') return { fate: 'refused', reply: null };
    yield* this.#sleep(this.#prng.unit() * (this.#prng.chance(0.2) ? 300 : 5));
    const next = Number(seen.reply) + 1;
    const { fate, reply } = yield* this.#ask(tag, [['MULTI'], ['MSET', x, next, y, next], ['EXEC']], true);
    return { fate: fate === 'done' && reply === null ? 'refused' : fate, reply: [next, next] };
  }

  *#useQueue(tag: string): Steps {
    const { ledger } = this.#world;
    const key = `${tag}q`;
    if (this.#prng.chance(0.5)) {
      const element = this.#value();
      return ledger.pushed(key, element, (yield* this.#ask(tag, [['RPUSH', key, element]])).fate);
    }
    const { fate, reply } = yield* this.#ask(tag, [['BLPOP', key, '0.1']]);
    if (fate === 'unknown') ledger.popLost(key);
    if (fate === 'done' && Array.isArray(reply)) ledger.found(key, String(reply[1]));
  }

  *#useKeys(tag: string): Steps {
    const { ledger } = this.#world;
    const recent = [...ledger.written.keys()].filter((key) => key.startsWith(tag)).slice(-6);
    if (recent.length > 0 && this.#prng.chance(0.6)) return yield* this.#look(tag, recent, false);
    const key = `${tag}k${this.#value()}`;
    const expires = this.#prng.chance(0.5);
    const deadline = expires ? ['PX', 1 + this.#prng.below(300)] : [];
    const { fate } = yield* this.#ask(tag, [['SET', key, 1, ...deadline]]);
    ledger.written.set(key, { fate, expires, goneMs: Infinity });
  }

  *#look(tag: string, keys: readonly string[], insists: boolean): Steps {
    const calledMs = this.#nowMs;
    const commands = [['MGET', ...keys]];
    const { fate, reply } = insists
      ? { fate: 'done', reply: yield* this.#insist(tag, commands) }
      : yield* this.#ask(tag, commands);
    if (fate !== 'done') return;
    for (const [i, key] of keys.entries())
      this.#world.ledger.looked(key, (reply as Plain[])[i] !== null, calledMs, this.#nowMs);
  }

  /** Reads every key. */
  *readAll(): Steps {
    const { ledger, tags } = this.#world;
    for (const tag of tags) {
      const calledMs = this.#nowMs;
      const register = yield* this.#insist(tag, [['GET', `${tag}r`]]);
      ledger.call(['GET', `${tag}r`], 'done', register, calledMs, this.#nowMs);
      const counters = yield* this.#insist(tag, [['MGET', `${tag}x`, `${tag}y`]]);
      ledger.call(['GET', `${tag}x`], 'done', ledger.pair(tag, counters), calledMs, this.#nowMs);
      for (const element of (yield* this.#insist(tag, [['LRANGE', `${tag}q`, 0, -1]])) as string[])
        ledger.found(`${tag}q`, element);
      const keys = [...ledger.written.keys()].filter((key) => key.startsWith(tag));
      if (keys.length > 0) yield* this.#look(tag, keys, true);
    }
  }

  /** Orders moves of one or two tags, whatever is under way, and cancels some. */
  *operate(gapMs: number): Steps {
    while (!this.#world.isCalm) {
      yield* this.#sleep(this.#prng.unit() * 2 * gapMs);
      const [tag, other] = this.#prng.shuffle([...this.#world.tags]) as [string, string];
      if ((yield* this.#ask(tag, [['EXISTS', tag]])).fate !== 'done') continue;
      const slots = [tag, ...(this.#prng.chance(0.3) ? [other] : [])].map(slotOfName).join();
      const order = this.#prng.chance(0.1) ? ['CANCEL'] : [this.#otherShard(tag), slots];
      yield* this.#ask(tag, [['HOLDFAST', 'MOVESLOTS', ...order]]);
    }
  }

  #otherShard(tag: string): string {
    const own = this.#shardOf(tag);
    return this.#prng.pick([...this.#world.shards.keys()].filter((name) => name !== own));
  }

  /** Has the tag's slot moved to a shard that does not have it now. */
  *moveOnce(tag: string): Steps {
    yield* this.#insist(tag, [['EXISTS', tag]]);
    const to = this.#otherShard(tag);
    while (this.#shardOf(tag) !== to) {
      yield* this.#ask(tag, [['HOLDFAST', 'MOVESLOTS', to, slotOfName(tag)]]);
      yield* this.#sleep(100);
      yield* this.#insist(tag, [['EXISTS', tag]]);
    }
  }
}
