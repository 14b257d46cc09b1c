// Sets, hashes, sorted sets and transactions over several keys: histories that are known to be good, and such as are
// not.
import { expect, test } from 'vitest';
import { hashModel, setModel, sortedSetModel, transactionModel } from '../../../src/cli/chaos/collection-models.ts';
import { judge } from '../../../src/cli/chaos/linearizability.ts';
import type { Answer, KeyCall } from '../../../src/cli/chaos/models.ts';

/** undefined for a return: never answered. */
const call = (text: string, reply: Answer | undefined, calledMs: number, returnedMs = Infinity): KeyCall => ({
  args: text.split(' '),
  reply,
  calledMs,
  returnedMs,
});
const transaction = (
  commands: string,
  reply: Answer | undefined,
  calledMs: number,
  returnedMs = Infinity,
): KeyCall => ({ args: ['EXEC', ...commands.split('; ')], reply, calledMs, returnedMs });

const GOOD = 'linearizable';
const BAD = 'not linearizable';

test.each([
  [
    'members in any order',
    GOOD,
    [call('SADD s a', 1, 1, 2), call('SADD s b', 1, 3, 4), call('SMEMBERS s', ['b', 'a'], 5, 6)],
  ],
  [
    'one added beside a read is in it or not',
    GOOD,
    [call('SADD s a', 1, 1, 9), call('SMEMBERS s', [], 2, 3), call('SISMEMBER s a', 1, 4, 5)],
  ],
  ['a member that is lost', BAD, [call('SADD s a', 1, 1, 2), call('SMEMBERS s', [], 3, 4)]],
  ['removed twice', BAD, [call('SADD s a', 1, 1, 2), call('SREM s a', 1, 3, 4), call('SREM s a', 1, 5, 6)]],
  ['a member given twice', BAD, [call('SADD s a', 1, 1, 2), call('SMEMBERS s', ['a', 'a'], 3, 4)]],
] as const)('sets: %s', (_, expected, calls) => expect(judge(setModel, calls, 1000)).toBe(expected));

test.each([
  [
    'fields in any order',
    GOOD,
    [call('HSET h a 1', 1, 1, 2), call('HINCRBY h b 2', 2, 3, 4), call('HGETALL h', ['b', '2', 'a', '1'], 5, 6)],
  ],
  [
    'an increment without an answer counts late',
    GOOD,
    [call('HINCRBY h a 2', undefined, 1), call('HGET h a', null, 2, 3), call('HGET h a', '2', 4, 5)],
  ],
  ['an old value', BAD, [call('HSET h a 1', 1, 1, 2), call('HSET h a 2', 0, 3, 4), call('HGET h a', '1', 5, 6)]],
  [
    'the value of another field',
    BAD,
    [call('HSET h a 1', 1, 1, 2), call('HSET h b 2', 1, 3, 4), call('HGETALL h', ['a', '2', 'b', '1'], 5, 6)],
  ],
] as const)('hashes: %s', (_, expected, calls) => expect(judge(hashModel, calls, 1000)).toBe(expected));

test.each([
  [
    'by score, then by name',
    GOOD,
    [
      call('ZADD z 10 b', 1, 1, 2),
      call('ZADD z 9 c', 1, 3, 4),
      call('ZINCRBY z 10 a', '10', 5, 6),
      call('ZRANGE z 0 -1 WITHSCORES', ['c', '9', 'a', '10', 'b', '10'], 7, 8),
    ],
  ],
  [
    'in a wrong order',
    BAD,
    [
      call('ZADD z 10 b', 1, 1, 2),
      call('ZADD z 9 c', 1, 3, 4),
      call('ZRANGE z 0 -1 WITHSCORES', ['b', '10', 'c', '9'], 5, 6),
    ],
  ],
  ['an increment that counts twice', BAD, [call('ZINCRBY z 1 a', '1', 1, 2), call('ZSCORE z a', '2', 3, 4)]],
] as const)('sorted sets: %s', (_, expected, calls) => expect(judge(sortedSetModel, calls, 1000)).toBe(expected));

const PAID = transaction('SET a 5; SET b 5', ['OK', 'OK'], 1, 2);
test.each([
  [
    'a read of all beside a transfer sees all of it',
    GOOD,
    [PAID, transaction('MOVE a b 3', [1], 3, 9), transaction('GET a; GET b', ['2', '8'], 4, 5)],
  ],
  [
    'a read of all sees half of a transfer',
    BAD,
    [PAID, transaction('MOVE a b 3', [1], 3, 9), transaction('GET a; GET b', ['2', '5'], 4, 5)],
  ],
  [
    'two that read the same before they write',
    BAD,
    [PAID, transaction('GET a; SET a 6', ['5', 'OK'], 3, 9), transaction('GET a; SET a 7', ['5', 'OK'], 4, 8)],
  ],
  [
    'one without an answer whose reads no longer hold did nothing',
    GOOD,
    [
      PAID,
      transaction('GET a; SET a 6', ['5'], 3),
      transaction('SET a 1', ['OK'], 4, 5),
      transaction('GET a', ['1'], 6, 7),
    ],
  ],
  [
    'and cannot have written over what came between',
    BAD,
    [
      PAID,
      transaction('GET a; SET a 6', ['5'], 3),
      transaction('SET a 1', ['OK'], 4, 5),
      transaction('GET a', ['1'], 6, 7),
      transaction('GET a', ['6'], 8, 9),
    ],
  ],
  [
    'two reads of single keys that saw two transfers in different orders',
    BAD,
    [
      PAID,
      transaction('SET a 1', ['OK'], 3, 20),
      transaction('SET b 1', ['OK'], 3, 20),
      transaction('GET a', ['1'], 4, 5),
      transaction('GET b', ['5'], 6, 7),
      transaction('GET b', ['1'], 8, 9),
      transaction('GET a', ['5'], 10, 11),
    ],
  ],
] as const)('transactions: %s', (_, expected, calls) => expect(judge(transactionModel, calls, 1000)).toBe(expected));
