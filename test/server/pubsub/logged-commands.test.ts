// PUBLISH and PUBSUB in transactions and scripts, which cannot wait for other nodes while they run.
import { describe, expect, test, vi } from 'vitest';
import { sha1Hex } from '../../../src/base/sha.ts';
import { resp } from '../manual-node.ts';
import { heard, subscriber, Trio } from './trio.ts';

const PUBLISHES = "return redis.call('Publish', 'c', 'b')";
const COUNTS = "return redis.call('INCR', 'n')";
const LIBRARY = `#!lua name=library\nredis.register_function('tell', function() ${PUBLISHES} end)`;
const ONCE = ['HOLDFAST', 'ONCE', '1700000001000-abcdefghijklmnop'];

/** Sends commands behind a plain PUBLISH that node 3 has not delivered. Counts the records before and after it has. */
function recordsBehindPublish(commands: string[][], first: string[][] = []): [before: number, after: number] {
  const trio = new Trio();
  const [node] = trio.nodes;
  const client = node.connect();
  client.sendBytes(...[PUBLISHES, COUNTS].map((source) => resp(['SCRIPT', 'LOAD', source])));
  client.sendBytes(resp(['FUNCTION', 'LOAD', LIBRARY]));
  while (node.commitAll().length > 0);
  trio.fateOf = ({ to }) => (to === 3 ? 'waits' : 'arrives');
  client.sendBytes(...[...first, ['PUBLISH', 'c', 'a'], ...commands].map(resp));
  const logged = (): number => node.commitAll().reduce((sum, count) => sum + count, 0);
  const before = logged() - first.length;
  trio.carry();
  const meanwhile = logged();
  trio.mend();
  const after = logged();
  expect(client.take()).not.toMatch(/^-(?!NOSCRIPT)/m);
  return [before + meanwhile, after];
}

describe('a plain PUBLISH that is on its way', () => {
  const publishing: [string, string[][]][] = [
    ['a transaction', [['MULTI'], ['SET', 'k', '1'], ['PUBLISH', 'c', 'b'], ['EXEC']]],
    ['a transaction with a script', [['MULTI'], ['EVAL', PUBLISHES, '0'], ['EXEC']]],
    ['a transaction with an id', [['MULTI'], ['SPUBLISH', 'c', 'b'], [...ONCE, 'EXEC']]],
    ['EVAL', [['EVAL', PUBLISHES, '0']]],
    ['EVAL with an id', [[...ONCE, 'EVAL', PUBLISHES, '0']]],
    ['EVALSHA', [['EVALSHA', sha1Hex(PUBLISHES).toUpperCase(), '0']]],
    ['EVALSHA of a script that may still come', [['EVALSHA', 'f'.repeat(40), '0']]],
    ['FCALL', [['FCALL', 'tell', '0']]],
    ['a script that is told the command', [['EVAL', "return redis.call(ARGV[1], 'c', 'b')", '0', 'spublish']]],
  ];

  test.each(publishing)('holds back %s that publishes too', (_name, commands) => {
    expect(recordsBehindPublish(commands)).toEqual([0, 1]);
    expect(recordsBehindPublish(commands, [['INCR', 'n']])).toEqual([0, 1]);
  });

  test('holds back no other write', () => {
    const others = [
      ['SET', 'k', 'publish'],
      ['EVAL', COUNTS, '0'],
      ['EVALSHA', sha1Hex(COUNTS), '0'],
      ...[['MULTI'], ['INCR', 'n'], ['EXEC']],
    ];
    expect(recordsBehindPublish(others)).toEqual([4, 0]);
  });

  test('comes first on a node that lags, and then applies many entries in one run', () => {
    const trio = new Trio();
    const [one, , three] = trio.nodes;
    const listener = subscriber(three);
    one.noop();
    trio.publish(1, 'a');
    const deliver = vi.spyOn(three, 'deliver').mockImplementation(() => undefined);
    three.noop();
    three.connect().send('MULTI', 'PUBLISH c b', 'EXEC');
    three.commitAll();
    const entries = deliver.mock.calls.flatMap(([message]) => (message.type === 'committed' ? message.entries : []));
    deliver.mockRestore();
    expect([entries.length, heard(listener)]).toEqual([2, []]);
    three.deliver({ type: 'committed', entries });
    expect(heard(listener)).toEqual(['a', 'b']);
  });
});

describe('PUBSUB in a transaction', () => {
  const QUEUED = '+QUEUED\r\n';

  test.each([
    ['that only reads', 'GET k', '$-1\r\n'],
    ['that writes', 'SET k 1', '+OK\r\n'],
  ])('%s counts the subscribers of all nodes at its EXEC', (_name, command, reply) => {
    const trio = new Trio();
    const [one, two, three] = trio.nodes;
    const client = one.connect();
    client.send('MULTI', command, 'PUBSUB NUMSUB c', 'PUBSUB CHANNELS d*', 'PUBSUB NUMPAT', 'PUBSUB NUMSUB c');
    expect(client.take()).toBe(`+OK\r\n${QUEUED.repeat(5)}`);
    subscriber(one);
    subscriber(two, 'SUBSCRIBE c d');
    subscriber(three, 'SUBSCRIBE c', 'PSUBSCRIBE p*');
    client.send('EXEC');
    trio.carry();
    one.commitAll();
    const onC = '*2\r\n$1\r\nc\r\n:3\r\n';
    expect(client.take()).toBe(`*5\r\n${reply}${onC}*1\r\n$1\r\nd\r\n:1\r\n${onC}`);
  });

  test('asks anew for the next one, and does not wait for ever', () => {
    const trio = new Trio();
    const [one, two] = trio.nodes;
    const client = one.connect();
    const count = (waitMs: number): string => {
      client.send('MULTI', 'PUBSUB NUMSUB c', 'EXEC');
      trio.pass(waitMs);
      return client.take().split('\r\n').at(-2)!;
    };
    expect(count(0)).toBe(':0');
    subscriber(two);
    expect(count(0)).toBe(':1');
    trio.fateOf = ({ to }) => (to === 3 ? 'lost' : 'arrives');
    expect(count(5100)).toBe('-TRYAGAIN member n3 does not answer');
  });
});
