// A script that fails changes nothing, and nobody sees its writes.
import { describe, expect, test } from 'vitest';
import { KiB, MiB } from '../../../src/base/limits.ts';
import { AuditedWriters } from '../../../src/cli/audited-writers.ts';
import { ChangeReporter, type SeenChange } from '../../../src/cli/change-reporter.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { metricsSource } from '../../../src/server/info/metrics-source.ts';
import { metricsText } from '../../../src/server/info/metrics.ts';
import { pair } from '../../features/standby/regions.ts';
import { ManualNode } from '../../server/manual-node.ts';
import type { Arg } from '../../snapshots/any-command.ts';
import { Client, type Command, script, UNDONE } from './client.ts';

function start(...directives: string[]): [Client, Client] {
  const node = ManualNode.leader('--script-steps-max', '2000000', ...directives);
  return [new Client(node), new Client(node)];
}

describe('the outcome', () => {
  test.each([
    ['a failed call', "redis.call('INCRBY', 'a', '4.99')", '-ERR value is not an integer or out of range script: '],
    ['error()', "error({err = 'SOLD out'})", '-SOLD out script: '],
    ['a fault of Lua', 'return nil + 1', '-ERR user_script:1: attempt to perform arithmetic'],
    [
      'the budget of steps',
      'while true do pcall(function() end) end',
      '-ERR Script used up its budget of steps script',
    ],
  ])('%s undoes the writes, and the error and the counter say so', (_, ending, begin) => {
    const [a] = start();
    a.ask('MSET a 1 b 2');
    const error = String(a.ask(script(['INCR a', 'DEL b', 'RPUSH c x'], ending)));
    expect([error.slice(0, begin.length), error.slice(-UNDONE.length)]).toEqual([begin, UNDONE]);
    expect(a.all('MGET a b', 'EXISTS c')).toEqual([['1', '2'], 0]);
    expect([a.count('undone_scripts'), a.count('cut_records')]).toEqual([1, 0]);
    expect(metricsText(metricsSource(a.node.server))).toContain('\nholdfast_undone_scripts_total 1\n');
  });

  test('a command that runs out of work half way ends the script, whatever its pcall', () => {
    const [a] = start();
    a.node.machine.listener!.starts = (context) => void (context.work.unitsMax = 1000);
    const adds = "local t = {} for i = 1, 1000 do t[i] = i end redis.pcall('BF.MADD', 'f', unpack(t)) return 1";
    expect(a.all(script(['SET a 1'], adds), 'DBSIZE')).toEqual([expect.stringMatching(/ work .* script: .*undone/), 0]);
  });

  test('a function is undone too', () => {
    const [a] = start();
    const body = "redis.call('SET', 'a', 1) error('boom')";
    a.ask(['FUNCTION', 'LOAD', `#!lua name=l\nredis.register_function('f', function() ${body} end)`]);
    expect(a.all('FCALL f 0', 'GET a')).toEqual([expect.stringContaining(UNDONE), null]);
  });

  test.each([
    ["return redis.error_reply('SOLD out')", '-SOLD out'],
    ["return redis.pcall('INCRBY', 'a', 'x')", '-ERR value is not an integer or out of range'],
    ["pcall(error, 'boom') return 1", 1],
  ])('the writes stay after %s', (ending, reply) => {
    const [a] = start();
    expect([...a.all(script(['SET a 1'], ending), 'GET a'), a.count('undone_scripts')]).toEqual([reply, '1', 0]);
  });

  test("a script that has changed nothing has Redis's error", () => {
    const [a] = start();
    expect([a.ask(script(['DEL none'])), a.count('undone_scripts')]).toEqual([expect.stringMatching(/:1\.$/), 0]);
  });

  test('a script reads its own writes', () => {
    const [a] = start();
    expect(a.ask(script(['SET a mine'], "error(redis.call('GET', 'a'))"))).toContain('mine');
  });

  test.each(['FLUSHDB', 'FLUSHALL', 'SWAPDB 1 2'])(
    '%s makes the writes so far final, and the error says so',
    (call) => {
      const [a] = start();
      const name = call.split(' ')[0]!.toLowerCase();
      const error = a.ask('SET a 1', script(['DEL a', call, 'SET b 1']));
      expect(error).toMatch(new RegExp(`boom .*\\(the writes up to its '${name}' stay; later ones were undone\\)$`));
      expect([a.ask('DBSIZE'), a.count('undone_scripts'), a.count('cut_records')]).toEqual([0, 0, 1]);
    },
  );

  test('a flush with wrong syntax makes nothing final', () => {
    const [a] = start();
    expect(a.all(script(['SET a 1', 'FLUSHALL NOW']), 'DBSIZE')).toEqual([expect.stringContaining(UNDONE), 0]);
  });

  test('HOLDFAST ONCE remembers the error', () => {
    const [a] = start();
    const checkout = script(['DECR stock', 'INCR price'], 'return 1');
    const once = ['HOLDFAST', 'ONCE', `${a.node.clock.wallMs()}-a`, ...checkout];
    const error = a.ask('SET price 4.99', once);
    expect(error).toContain(UNDONE);
    expect(a.all('SET price 5', once, 'GET stock')).toEqual(['OK', error, null]);
  });

  test('a script pays for the messages that wait for its end, whether or not anybody listens', () => {
    const [a] = start('--script-bytes-max', '1mb');
    const publishes = "for i = 1, 20 do redis.call('PUBLISH', 'c', ARGV[1]) end";
    expect(a.ask(['EVAL', publishes, 0, 'm'.repeat(100 * KiB)])).toMatch(/budget of memory .*undone/);
  });

  test('a script pays for the values that it changes, and not for those that it deletes', () => {
    const [a] = start('--script-bytes-max', '1mb');
    for (let i = 0; i < 20; i++) a.ask(['SETRANGE', i, 2 * MiB, 'x']);
    const each = (call: string): Command => ['EVAL', `for i = 0, 19 do ${call} end`, 0, 'v'.repeat(100 * KiB)];
    expect(a.ask(each("redis.call('SETRANGE', i, 0, ARGV[1])"))).toMatch(/budget of memory .*undone/);
    expect(a.all(each("redis.call('DEL', i)"), 'DBSIZE')).toEqual([null, 0]);
  });
});

describe('undone writes are not seen by', () => {
  const WRITES = ['SET k undone', 'RPUSH l undone', 'XADD s * f undone', 'HSET doc:1 t undone', 'PUBLISH c undone'];

  test('subscribers, who get the messages around them in order', () => {
    const [a, b] = start('--notify-keyspace-events', 'KA');
    b.ask('PSUBSCRIBE *');
    const kept = script(['PUBLISH c kept', 'SET k 1'], 'return 1');
    a.ask(script(WRITES), 'MULTI', 'PUBLISH c first', script(WRITES), kept, 'DEL k', 'EXEC');
    expect(b.all().map((message) => (message as string[])[3])).toEqual(['first', 'kept', 'set', 'del']);
  });

  test('a subscriber that too many notifications would have closed', () => {
    const [a, b] = start('--notify-keyspace-events', 'KEA', '--script-steps-max', '100000000');
    b.ask('PSUBSCRIBE *');
    const sets = (ending: string): Command => [
      'EVAL',
      `for i = 1, 1100 do redis.call('SET', ARGV[1], i) end ${ending}`,
      0,
      'k'.repeat(32 * KiB),
    ];
    a.ask(sets("error('boom')"));
    expect(b.all('PING')).toEqual([['pong', '']]);
    expect([a.ask(sets('return 1')), b.socket.closing]).toEqual([1, true]);
  });

  test.each(['BLPOP l 0', 'XREAD BLOCK 0 STREAMS s 0', 'XREADGROUP GROUP g c BLOCK 0 STREAMS s >'])('%s', (wait) => {
    const [a, b] = start();
    a.ask('XGROUP CREATE s g 0 MKSTREAM');
    b.ask(wait);
    const consumers = (): unknown => a.ask('XINFO STREAM s FULL');
    const before = consumers();
    a.ask(script(WRITES));
    expect([b.all(), consumers()]).toEqual([[], before]);
    a.ask(script(['RPUSH l kept', 'XADD s * f kept'], 'return 1'));
    expect(JSON.stringify(b.all())).toContain('kept');
  });

  test.each([
    ['an existing key', ['SET k 1']],
    ['a missing key', []],
  ])('WATCH of %s, before and after its EXEC is sent', (_, before) => {
    const [a, b] = start();
    b.ask(...before, 'WATCH k');
    a.ask(script(['SET k 2', 'DEL k']));
    a.socket.sendBytes(commandFrame(script(['SET k 3']) as Arg[]));
    expect(b.ask('MULTI', 'INCR n', 'EXEC')).toEqual([1]);
    b.ask('WATCH k');
    a.ask('MULTI', script(['SET k 2']), script(['SET k 3'], 'return 1'), script(['SET k 4']), 'EXEC');
    expect(b.ask('MULTI', 'INCR n', 'EXEC')).toBeNull();
  });

  test('the change stream, whose other changes have the values of their own moments', () => {
    const [a, b] = start();
    const [position] = b.ask('HOLDFAST CHANGES FROM $') as [string];
    a.ask(script(WRITES), 'MULTI', 'INCR n', script(['INCR n']), script(['INCR n', 'INCR n'], 'return 1'), 'EXEC');
    const [, changes] = b.ask(`HOLDFAST CHANGES FROM ${position} VALUES`) as [string, unknown[][]];
    expect(changes.map((change) => change.at(-1))).toEqual(['1', '2', '3']);
  });

  test('a replica', () => {
    const [a] = start();
    const frames: string[] = [];
    const reader = { dump: undefined, takes: () => true, onFrame: (frame: Uint8Array) => frames.push(textOf(frame)) };
    a.node.server.replicas.stream.add(reader, a.node.machine.keyspace);
    a.ask(script(WRITES), script(['PUBLISH c undone']), 'MULTI', 'SET k 1', script(WRITES), 'SET k 2', 'EXEC');
    expect(frames).toEqual(['SELECT 0 MULTI SET k 1 SET k 2 EXEC']);
  });

  test('the history of a key, whose other rows have the values of their own moments', () => {
    const [a] = start();
    const values: string[] = [];
    const take = ({ row }: SeenChange): void => void values.push(String(row().value));
    new ChangeReporter(undefined, 'n', new AuditedWriters(), { take }).begin(a.node.machine);
    a.ask(script(['INCR n']), 'MULTI', 'INCR n', script(['INCR n']), script(['INCR n', 'INCR n'], 'return 1'), 'EXEC');
    expect(values).toEqual(['1', '2', '3']);
  });

  test('an index', () => {
    const [a] = start();
    a.ask('FT.CREATE i SCHEMA t TAG', 'HSET doc:1 t kept', 'HSET doc:2 t kept');
    a.ask(script([...WRITES, 'DEL doc:2', 'HSET doc:3 t undone']));
    const found = (tag: string): unknown => (a.ask(`FT.SEARCH i @t:{${tag}} NOCONTENT`) as unknown[])[0];
    expect([found('kept'), found('undone')]).toEqual([2, 0]);
  });

  test('kept pops', () => {
    const [a] = start('--reliable-pops', 'z');
    a.ask('ZADD z 1 m');
    a.ask(['EVAL', "redis.call('ZREM', KEYS[1], 'm') error('m')", 1, 'z']);
    expect([a.node.machine.keptPops.size, a.ask('ZCARD z')]).toEqual([0, 1]);
  });

  test('a standby, which needs no new copy even if they exceed its backlog', async () => {
    const { regions, a, b } = await pair('--standby-backlog-bytes', '1mb');
    a.ask(['SETRANGE', 'large', 2 * MiB, 'x']);
    await regions.caughtUp(b, a);
    const { copies } = b.state.role as { copies: number };
    const large = "for i = 1, 30 do redis.call('SET', i, ('v'):rep(100000)) end error('boom')";
    for (const command of [script(['SELECT 2', ...WRITES]), 'SET kept 1', script(WRITES, large), 'INCR kept'])
      a.ask(command);
    await regions.caughtUp(b, a);
    expect([b.digest, b.state.role]).toEqual([a.digest, expect.objectContaining({ copies })]);
  });
});

const textOf = (frame: Uint8Array): string =>
  Buffer.from(frame)
    .toString()
    .split('\r\n')
    .filter((line) => /^[^*$]/.test(line))
    .join(' ');

test.each(['SWAPDB 0 99', 'SWAPDB 0 x'])('%s fails, and so makes no write final', (swap) => {
  const client = new Client(ManualNode.leader());
  expect(client.all(script(['SET f 8', swap]), 'EXISTS f')).toEqual([expect.stringContaining(UNDONE), 0]);
});

test('a script whose budget goes to the old values says so', () => {
  const client = new Client(ManualNode.leader('--script-bytes-max', '1mb'));
  client.all(...Array.from({ length: 100 }, (_, i) => `SETRANGE ${i} 16000 x`));
  expect(
    client.ask([
      'EVAL',
      "for i = 0, 99 do redis.call('APPEND', i, string.rep('y', 100)) redis.call('SETRANGE', i, 0, 'y') end",
      0,
    ]),
  ).toMatch(/budget of memory .* old values .* script-bytes-max.* were undone/);
});
