// Simulated client of several clusters. It tells the ledger what it was answered; ledger.ts describes the keys.
import type { Arg } from '../../../src/server/links/connection.ts';
import type { Plain } from '../checkers/model.ts';
import { ATOMIC_EXEC, ON_PURPOSE, REFUSAL } from '../commands.ts';
import { Violation } from '../trace.ts';
import { Caller, type Commands, type Outcome, type Routine, type World } from './caller.ts';
import { JOB_PREFIX, type Jobs, queuesOf } from './jobs.ts';
import { type Ledger, UNDONE } from './ledger.ts';

export const READ_SCRIPT = "return redis.call('MGET', KEYS[1], ARGV[1])";
const ADD_SCRIPT = "return {redis.call('INCR', KEYS[1]), redis.call('INCR', ARGV[1])}";
/** Fails with only one of the counters changed. */
const HALF_SCRIPT = `redis.call('INCR', KEYS[1]) redis.call('RPUSH', ARGV[1], '${UNDONE}') error('${ON_PURPOSE}')`;

export abstract class Client<W extends World> extends Caller<W> {
  #counterUses = 0;

  /** Hash tags to use now. */
  protected abstract get tags(): readonly string[];
  protected abstract ledgerOf(tag: string): Ledger;

  /** Returns whether more than the clients' writes may have aborted a WATCH in this cluster since that time. */
  protected mayHaveAborted(_cluster: string, _key: string, _sinceMs: number): boolean {
    return true;
  }

  /** `more`: operations of the subclass. */
  *work(thinkMs: number, more: ReadonlyArray<(tag: string) => Routine> = []): Routine {
    const operations = [this.#useRegister, this.#useCounters, this.#useQueue, this.#useKeys, ...more];
    while (!this.world.isCalm) {
      yield* this.prng.pick(operations).call(this, this.prng.pick([...this.tags]));
      yield* this.sleep(this.prng.unit() * 2 * thinkMs);
    }
    this.hangUp();
  }

  /** Pushes and pops jobs, and does nothing else. */
  *workOnJobs(jobs: Jobs, thinkMs: number): Routine {
    this.isWorker = true;
    while (!this.world.isCalm) {
      const tag = this.prng.pick([...this.tags]);
      yield* this.prng.chance(0.5) ? this.#pushJobs(jobs, tag) : this.#popJobs(jobs, tag);
      yield* this.sleep(this.prng.unit() * 2 * thinkMs);
    }
    this.hangUp();
  }

  *#pushJobs(jobs: Jobs, tag: string): Routine {
    const { list, sortedSet } = queuesOf(tag);
    const [one, other] = [JOB_PREFIX + this.value(), JOB_PREFIX + this.value()];
    const push = this.prng.chance(0.7) ? ['RPUSH', list, one, other] : ['ZADD', sortedSet, 1, one, 2, other];
    const { fate } = yield* this.ask(tag, [push]);
    for (const job of [one, other]) jobs.pushed(tag, job, fate);
  }

  *#popJobs(jobs: Jobs, tag: string): Routine {
    const { list, sortedSet } = queuesOf(tag);
    const pop = this.prng.pick([
      ['BLPOP', list, '0.1'],
      ['BRPOP', list, '0.5'],
      ['LPOP', list, 3],
      ['BLMPOP', '0.1', 1, list, 'RIGHT', 'COUNT', 2],
      ['BZPOPMIN', sortedSet, '0.1'],
      ['ZPOPMAX', sortedSet, 2],
    ]);
    jobs.received((yield* this.ask(tag, [pop])).reply);
  }

  *#useRegister(tag: string): Routine {
    const verb = this.prng.pick(['GET', 'GET', 'GET', 'SET', 'APPEND', 'DEL']);
    const args = [verb, `${tag}r`, ...(verb === 'SET' || verb === 'APPEND' ? [this.value()] : [])];
    const calledMs = this.nowMs;
    const { fate, reply } = yield* this.ask(tag, [args]);
    this.ledgerOf(tag).call(args, fate, reply, calledMs, this.nowMs);
  }

  *#useCounters(tag: string): Routine {
    const ledger = this.ledgerOf(tag);
    const [x, y] = [`${tag}x`, `${tag}y`];
    const script = ['EVAL', ADD_SCRIPT, 1, x, y];
    const calledMs = this.nowMs;
    const note = (args: readonly string[], { fate, reply }: Outcome): void =>
      ledger.call(args, fate, fate === 'done' ? ledger.pair(tag, reply) : null, calledMs, this.nowMs);
    const [read, add] = [
      ['GET', x],
      ['INCRBY', x, '1'],
    ];
    const half = ['EVAL', HALF_SCRIPT, 1, x, `${tag}q`];
    const failed = ({ fate, reply }: Outcome): void => ledger.failed(tag, fate, reply);
    const variant = ++this.#counterUses % 3;
    switch (this.prng.below(8)) {
      case 7:
        return note(read, yield* this.ask(tag, [['EVAL', READ_SCRIPT, 1, x, y]]));
      case 0:
        return note(read, yield* this.ask(tag, [['MGET', x, y]]));
      case 1:
        return note(read, yield* this.ask(tag, [['MULTI'], ['GET', x], ['GET', y], ['EXEC']]));
      case 2:
        if (variant === 0) return failed(yield* this.ask(tag, [['MULTI'], ['INCR', x], REFUSAL, ATOMIC_EXEC]));
        return note(
          add,
          yield* this.ask(tag, [['MULTI'], ['INCR', x], ['INCR', y], variant === 1 ? ['EXEC'] : ATOMIC_EXEC]),
        );
      case 3:
        if (variant === 0) return failed(yield* this.ask(tag, [half]));
        return note(add, yield* this.ask(tag, [script]));
      case 4:
        if (variant === 0) return yield* this.addOnce(tag, half, failed);
        return yield* this.addOnce(tag, script, (outcome) => note(add, outcome));
      case 5:
        return note(add, yield* this.#addWatchingMissing(tag, x, y));
      default:
        return note(add, yield* this.#addWatching(tag, x, y));
    }
  }

  /** Returns an id for HOLDFAST ONCE, from a clock that is `aheadMs` fast. */
  protected newId(aheadMs = 0): string {
    return `${this.world.clusters.values().next().value!.nodes[0]!.time.wallMs() + aheadMs}-${this.value()}`;
  }

  /** Sends a write with an id until it is answered, and tells `note`. */
  protected *addOnce(tag: string, write: readonly Arg[], note: (outcome: Outcome) => void): Routine {
    const id = this.newId();
    const once = [['HOLDFAST', 'ONCE', id, ...write]];
    const reply = yield* this.insist(tag, once);
    note({ fate: 'done', reply });
    // The reply counts as lost now and then, perhaps across a move.
    if (!this.prng.chance(0.3)) return;
    yield* this.sleep(this.prng.unit() * 200);
    const again = yield* this.insist(tag, once);
    if (String(again) !== String(reply))
      throw new Violation('once', `${id} gave ${String(reply)}, then ${String(again)}`);
  }

  /** Sets both counters to one more than it has read. A change that WATCH misses shows as two equal increments. */
  *#addWatching(tag: string, x: string, y: string): Routine<Outcome> {
    let next = 0;
    const { fate } = yield* this.#watching(tag, x, (value) => {
      next = Number(value) + 1;
      return [['MSET', x, next, y, next]];
    });
    return { fate, reply: [next, next] };
  }

  /** Adds to both counters while it watches a key that nobody writes, so that no write can explain a nil. */
  #addWatchingMissing(tag: string, x: string, y: string): Routine<Outcome> {
    return this.#watching(tag, `${tag}m`, () => [
      ['INCR', x],
      ['INCR', y],
    ]);
  }

  /** Watches and reads a key, and runs the commands that follow from its value. A nil counts as a refusal. */
  *#watching(tag: string, key: string, commandsFor: (value: Plain) => Commands): Routine<Outcome> {
    const [cluster, sinceMs] = [this.clusterOf(tag), this.nowMs];
    const seen = yield* this.ask(tag, [
      ['WATCH', key],
      ['GET', key],
    ]);
    if (seen.fate !== 'done') return { fate: 'refused', reply: null };
    yield* this.sleep(this.prng.unit() * (this.prng.chance(0.2) ? 300 : 5));
    const outcome = yield* this.ask(tag, [['MULTI'], ...commandsFor(seen.reply), ['EXEC']], true);
    if (outcome.fate !== 'done' || outcome.reply !== null) return outcome;
    if (!this.mayHaveAborted(cluster, key, sinceMs)) this.ledgerOf(tag).aborted(key, sinceMs, this.nowMs);
    return { fate: 'refused', reply: null };
  }

  *#useQueue(tag: string): Routine {
    const ledger = this.ledgerOf(tag);
    const key = `${tag}q`;
    if (this.prng.chance(0.5)) {
      const element = this.value();
      return ledger.pushed(key, element, (yield* this.ask(tag, [['RPUSH', key, element]])).fate);
    }
    const { fate, reply } = yield* this.ask(tag, [['BLPOP', key, '0.1']]);
    if (fate === 'unknown') ledger.popLost(key);
    if (fate === 'done' && Array.isArray(reply)) ledger.found(key, String(reply[1]));
  }

  *#useKeys(tag: string): Routine {
    const ledger = this.ledgerOf(tag);
    const recent = [...ledger.written.keys()].filter((key) => key.startsWith(tag)).slice(-6);
    if (recent.length > 0 && this.prng.chance(0.6)) return yield* this.read(tag, recent, false);
    const key = `${tag}k${this.value()}`;
    const expires = this.prng.chance(0.5);
    const deadline = expires ? ['PX', 1 + this.prng.below(300)] : [];
    const { fate } = yield* this.ask(tag, [['SET', key, 1, ...deadline]]);
    ledger.written.set(key, { fate, expires, goneMs: Infinity });
  }

  protected *read(tag: string, keys: readonly string[], insists: boolean): Routine {
    const calledMs = this.nowMs;
    const commands = [['MGET', ...keys]];
    const { fate, reply } = insists
      ? { fate: 'done', reply: yield* this.insist(tag, commands) }
      : yield* this.ask(tag, commands);
    if (fate !== 'done') return;
    for (const [i, key] of keys.entries())
      this.ledgerOf(tag).noteRead(key, (reply as Plain[])[i] !== null, calledMs, this.nowMs);
  }

  /** Reads every key. */
  *readAll(): Routine {
    for (const tag of this.tags) {
      const ledger = this.ledgerOf(tag);
      const calledMs = this.nowMs;
      const register = yield* this.insist(tag, [['GET', `${tag}r`]]);
      ledger.call(['GET', `${tag}r`], 'done', register, calledMs, this.nowMs);
      const counters = yield* this.insist(tag, [['MGET', `${tag}x`, `${tag}y`]]);
      ledger.call(['GET', `${tag}x`], 'done', ledger.pair(tag, counters), calledMs, this.nowMs);
      for (const element of (yield* this.insist(tag, [['LRANGE', `${tag}q`, 0, -1]])) as string[])
        ledger.found(`${tag}q`, element);
      const keys = [...ledger.written.keys()].filter((key) => key.startsWith(tag));
      if (keys.length > 0) yield* this.read(tag, keys, true);
    }
  }
}
