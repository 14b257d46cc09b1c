// `reliable-pops` and scripts that take one member of a sorted set, as Sidekiq's poller does with due jobs.
import { describe, expect, test } from 'vitest';
import { resp } from '../manual-node.ts';
import { TAKE_DUE } from './scripts.ts';
import { JOBS, pass, queues } from './workers.ts';

const ALL = 'ZRANGE qz 0 -1 WITHSCORES';
const REMOVE = "redis.call('ZREM', 'qz', 'b')";

describe('a script that only removes the member that it returns', () => {
  test.each([
    ['EVAL', () => TAKE_DUE],
    ['EVALSHA', (ask: (...words: string[]) => unknown) => ask('SCRIPT', 'LOAD', TAKE_DUE)],
    [
      'FCALL',
      (ask: (...words: string[]) => unknown) =>
        ask(
          'FUNCTION',
          'LOAD',
          `#!lua name=take\nredis.register_function('take', function(KEYS, ARGV) ${TAKE_DUE} end)`,
        ),
    ],
  ])('is undone exactly after a reset, also with the last member: %s', (name, load) => {
    const { kept, other, worker } = queues();
    const script = load((...words) => other.ask(...words)) as string;
    const before = other.ask(ALL);
    worker.socket.sendBytes(...JOBS.map(() => resp([name, script, '1', 'qz', 'inf'])));
    worker.node.commitAll();
    expect(other.ask(ALL)).toEqual([]);
    worker.reset();
    expect(other.ask(ALL)).toEqual(before);
    expect([kept.size, kept.bytes, kept.returnedElements]).toEqual([0, 0, JOBS.length]);
  });

  test('is confirmed by later input', () => {
    const { kept, node, other, worker } = queues();
    expect([worker.ask('EVAL', TAKE_DUE, 1, 'qz', 0), kept.size]).toEqual(['a', 1]);
    worker.ask('LPUSH', 'other', 'a');
    worker.reset();
    pass(node, 200);
    expect([other.ask('ZRANGE qz 0 -1'), kept.size]).toEqual([JOBS.slice(1), 0]);
  });

  test('returns its bytes to the database that it had selected, with the time of expiry', () => {
    const { other, worker } = queues();
    other.ask('SELECT 3');
    other.ask('EVAL', "redis.call('ZADD', 'qz', 7, '\\0\\255') redis.call('PEXPIREAT', 'qz', 4e12)", 0);
    const before = other.ask(ALL);
    worker.ask('EVAL', `redis.call('SELECT', 3) ${TAKE_DUE}`, 1, 'qz', 7);
    expect(other.ask(ALL)).toEqual([]);
    worker.reset();
    expect([other.ask(ALL), other.ask('PEXPIRETIME qz')]).toEqual([before, 4e12]);
  });
});

describe('nothing is kept of a script', () => {
  test.each([
    ['that has changed something before', `redis.call('SET', 'x', 1) ${REMOVE} return 'b'`],
    ['that moves the member', `${REMOVE} redis.call('LPUSH', 'q', 'b') return 'b'`],
    ['that removes two members', `${REMOVE} redis.call('ZREM', 'qz', 'c') return 'c'`],
    ['that removes two members at once', "redis.call('ZREM', 'qz', 'b', 'c') return 'b'"],
    ['that publishes the member', `${REMOVE} redis.call('PUBLISH', 'jobs', 'b') return 'b'`],
    ['that flushes an empty database', `${REMOVE} redis.call('SELECT', 1) redis.call('FLUSHDB') return 'b'`],
    ['that returns something else', `${REMOVE} return 'c'`],
    ['that returns nothing', REMOVE],
    ['that returns an error', `${REMOVE} return redis.error_reply('b')`],
  ])('%s', (_, script) => {
    const { kept, other, worker } = queues();
    worker.ask('EVAL', script, 1, 'qz');
    expect([kept.size, other.ask('ZSCORE qz b')]).toEqual([0, null]);
  });

  test('failing after its removal, which is undone', () => {
    const { kept, other, worker } = queues();
    worker.ask('EVAL', `${REMOVE} error('b', 0)`, 1, 'qz');
    expect([kept.size, other.ask('ZSCORE qz b')]).toEqual([0, '0.1']);
  });

  test('following one whose removal was not kept', () => {
    const { kept, worker } = queues();
    worker.ask('EVAL', REMOVE, 1, 'qz');
    expect([worker.ask('EVAL', "redis.call('SET', 'x', 1) return 'b'", 1, 'qz'), kept.size]).toEqual(['b', 0]);
  });

  test('on a key that it does not declare', () => {
    const { kept, worker } = queues();
    expect([worker.ask('EVAL', `${REMOVE} return 'b'`, 1, 'q', 'qz'), kept.size]).toEqual(['b', 0]);
    expect([worker.ask('EVAL', "redis.call('ZREM', 'qz', 'c') return 'c'", 2, 'q', 'qz'), kept.size]).toEqual(['c', 1]);
  });

  test('on another key', () => {
    const { kept, other, worker } = queues();
    other.ask('RENAME qz other');
    expect([worker.ask('EVAL', TAKE_DUE, 1, 'other', 0), kept.size]).toEqual(['a', 0]);
  });

  test('in a transaction, or with an id', () => {
    const { kept, worker } = queues();
    worker.ask('MULTI');
    worker.ask('EVAL', TAKE_DUE, 1, 'qz', 1);
    expect([worker.ask('EXEC'), kept.size]).toEqual([['a'], 0]);
    expect([worker.ask('HOLDFAST', 'ONCE', '1700000001000-x', 'EVAL', TAKE_DUE, 1, 'qz', 1), kept.size]).toEqual([
      'b',
      0,
    ]);
  });
});
