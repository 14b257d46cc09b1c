// A key that has expired leaves with its event and a deletion for replicas, whichever write meets it first.
// any-command.ts has a maker for each write, so a new command is tested here without being named.
import { expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { Audience } from '../../../src/commands/effects/effects.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import type { Arg } from '../../snapshots/any-command.ts';
import { ManualNode, type ManualSocket } from '../manual-node.ts';
import { DATA_WRITES, KEY_PREFIXES, valueOf, writeOf } from './values.ts';

/** Calls of each write; half as many if it has one key. */
const SAMPLES = 4;
/** Writes that take keys away without events, as in Redis. */
const OF_DATABASES = /^(flush|swapdb|memcached\|flush)/;
const KEY = new RegExp(`^(${[...KEY_PREFIXES, 'hll'].join('|')})\\d$`);

class Observed {
  readonly node: ManualNode;
  readonly #subscriber: ManualSocket;
  /** Keys that a replica was told to delete. */
  readonly deleted: string[] = [];

  constructor(...directives: string[]) {
    this.node = ManualNode.leader('--notify-keyspace-events', 'KSAnoc', ...directives); // at most 2: one directive
    this.#subscriber = this.node.connect();
    this.#subscriber.send('PSUBSCRIBE *');
    this.node.server.effects.add(
      {
        audience: Audience.redis,
        commandBytesMax: Infinity,
        save: () => undefined,
        onEffects: (effects) =>
          effects.propagate(Audience.redis, {
            command: () => undefined,
            whole: ({ handle, name }) => void (handle === 0 && this.deleted.push(name)),
          }),
        failed: (thrown) => this.node.threw.push(String(thrown)),
      },
      this.node.machine.keyspace,
    );
  }

  /** Runs the commands on a new connection. Returns the events that they cause, each behind its key. */
  run(commands: ReadonlyArray<readonly Arg[] | string>): string[] {
    const client = this.node.connect();
    this.#subscriber.take();
    this.deleted.length = 0;
    const frames = commands.map((args) => commandFrame(typeof args === 'string' ? args.split(' ') : args));
    client.sendBytes(Buffer.concat(frames));
    while (this.node.commitAll().length > 0);
    const events = this.#subscriber.take().matchAll(/@0__:(\w+)\r\n\$\d+\r\n(.*)/g);
    client.destroy();
    return Array.from(events, ([, key, event]) => `${key} ${event}`);
  }

  expire(keys: readonly string[]): void {
    this.run(keys.map((key) => `PEXPIRE ${key} 5`));
    this.node.clock.pass(10);
  }

  /** Returns whether the key is still there, past its deadline. */
  isLeft(name: string): boolean {
    const { keyspace, timeMs } = this.node.machine;
    const key = keyspace.database(0).find(Buffer.from(name), 0, name.length);
    return key !== 0 && keyspace.database(0).isExpired(key, timeMs);
  }
}

test('no write replaces an expired key without the event and the deletion', () => {
  const observed = new Observed();
  const { machine, threw } = observed.node;
  const random = new Prng(1);
  const silent = new Set<string>();
  let met = 0;
  for (const name of DATA_WRITES.filter((each) => !OF_DATABASES.test(each))) {
    for (let sample = 0; sample < SAMPLES; sample++) {
      const args = writeOf(name, random, machine);
      const keys = [...new Set(args.map(String).filter((arg) => KEY.test(arg)))];
      if (keys.length === 0 || (keys.length === 1 && sample >= SAMPLES / 2)) continue;
      // A command with a source reaches its destination only while the source lives.
      const expired = keys.length === 1 || sample === 0 ? keys : [keys[sample % keys.length]!];
      const values = keys.flatMap((key) => [...valueOf(key, 4, machine.timeMs), ['SET', key, 'v', 'NX']]);
      observed.run(values);
      observed.expire(expired);
      const events = observed.run([args]);
      for (const key of expired.filter((each) => !observed.isLeft(each))) {
        met++;
        const count = events.filter((event) => event === `${key} expired`).length;
        if (count !== 1 || !observed.deleted.includes(key)) silent.add(name);
      }
    }
  }
  expect([...silent]).toEqual([]);
  expect(met).toBeGreaterThan(DATA_WRITES.length);
  expect(threw).toEqual([]);
});

test.each([
  ['SET k w', ['set']],
  ['SETEX k 100 w', ['set', 'expire']],
  ['PSETEX k 100000 w', ['set', 'expire']],
  ['MSET k w', ['set']],
  ['MSETEX 1 k w EX 100', ['expire', 'set']],
  [
    ['EVAL', "redis.call('SETEX', 'k', 100, 'w')", 0],
    ['set', 'expire'],
  ],
])('%s makes a new key of an expired one, whatever its type', (command, own) => {
  const observed = new Observed();
  for (const create of ['SET k v', 'HSET k f v', 'RPUSH k v']) {
    observed.run(['DEL k', create]);
    observed.expire(['k']);
    expect(observed.run([command])).toEqual(['expired', 'new', ...own].map((event) => `k ${event}`));
    expect(observed.deleted).toEqual(['k']);
  }
  expect(observed.node.machine.keyspace.expiredKeys).toBe(3);
});

test('a hash whose fields have all expired names them before it is overwritten', () => {
  const observed = new Observed();
  observed.run([`HSETEX k PX 5 FIELDS 1 f ${'v'.repeat(100)}`]);
  observed.node.clock.pass(10);
  expect(observed.run(['SET k w'])).toEqual(['k hexpired', 'k hexpired|1:f', 'k del', 'k new', 'k set']);
});

test('a key that has time left is only overwritten', () => {
  const observed = new Observed();
  observed.run(['SETEX k 100 v']);
  expect(observed.run(['SET k w'])).toEqual(['k overwritten', 'k set']);
});

test('an import overwrites an expired key, since its source sends the deletions', () => {
  const observed = new Observed();
  observed.run(['SET k v']);
  observed.expire(['k']);
  expect(observed.run(['MULTI', 'HOLDFAST IMPORTED', 'SET k w', 'EXEC'])).toEqual(['k overwritten', 'k set']);
});

test('an overwritten key that had expired goes to the end of the dense order', () => {
  const observed = new Observed();
  observed.run(['SET k v', 'SET other v']);
  observed.expire(['k']);
  observed.run(['SET k w']);
  const { keyspace } = observed.node.machine;
  expect([0, 1].map((position) => keyspace.keyText(keyspace.database(0).at(position)))).toEqual(['other', 'k']);
});

test.each([
  ['redis-7', ['k']],
  ['redis-8', []],
])('SWAPDB brings a blocked pop an expired key: with %s, replicas delete %j', (forms, keys) => {
  const observed = new Observed('--reply-forms', forms);
  const blocked = observed.node.connect();
  blocked.send('BRPOP k 0');
  observed.run(['SELECT 1', 'RPUSH k old', 'PEXPIRE k 5']);
  observed.node.clock.pass(10);
  expect(observed.run(['SWAPDB 0 1'])).toEqual(keys.map((key) => `${key} expired`));
  expect(observed.deleted).toEqual(keys);
  observed.run(['RPUSH k new']);
  expect(blocked.take()).toBe('*2\r\n$1\r\nk\r\n$3\r\nnew\r\n');
});
