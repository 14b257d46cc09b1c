// SLOWLOG, LATENCY and MONITOR: what operators see of the commands that a node runs, and what it costs where nobody
// looks.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { noEvents } from '../../../src/commands/effects/events.ts';
import { changesNoKey } from '../../../src/commands/effects/propagation.ts';
import type { CommandSpec } from '../../../src/commands/spec.ts';
import { family } from '../../../src/commands/spec.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { Args } from '../../../src/resp/args.ts';
import { parseRequestInto } from '../../../src/resp/multibulk.ts';
import { directive, directiveNamesAndAliases } from '../../../src/server/config/directives.ts';
import { secretsOf } from '../../../src/server/config/secrets.ts';
import { parseReply } from '../../commands/recorded-reply.ts';
import { clientId, ManualNode, type ManualSocket, resp } from '../manual-node.ts';

const LINE = /^\+\d+\.\d{6} /;

function monitor(node: ManualNode): ManualSocket {
  const client = node.connect();
  client.send('MONITOR');
  expect(client.take()).toBe('+OK\r\n');
  return client;
}

const lines = (client: ManualSocket): string[] =>
  client
    .take()
    .split('\r\n')
    .slice(0, -1)
    .map((line) => {
      expect(line).toMatch(LINE);
      return line.replace(LINE, '').replace('127.0.0.1:50000', 'us');
    });

const value = (client: ManualSocket, ...args: string[]): unknown => {
  client.sendBytes(resp(args));
  return parseReply(client.take());
};

describe('MONITOR', () => {
  test('shows commands in the order in which they run, those of scripts behind their script, EXEC behind what it runs', () => {
    const node = ManualNode.leader();
    const [watcher, client] = [monitor(node), node.connect()];
    client.send('GET a', 'SET a 1', 'SELECT 2', 'PING', 'MULTI', 'SET b 1', 'GET b', 'EXEC');
    expect(lines(watcher)).toEqual(['[0 us] "GET" "a"']);
    node.commitAll();
    client.sendBytes(
      resp(['EVAL', 'redis.call("SET", "s", 1) return redis.call("GET", "s")', '0']),
      resp(['EVAL_RO', 'return redis.call("GET", "s")', '0']),
    );
    node.commitAll();
    expect(lines(watcher)).toEqual([
      '[0 us] "SET" "a" "1"',
      '[2 us] "SELECT" "2"',
      '[2 us] "PING"',
      '[2 us] "MULTI"',
      '[2 us] "SET" "b" "1"',
      '[2 us] "GET" "b"',
      '[2 us] "EXEC"',
      '[2 us] "EVAL" "redis.call(\\"SET\\", \\"s\\", 1) return redis.call(\\"GET\\", \\"s\\")" "0"',
      '[2 lua] "SET" "s" "1"',
      '[2 lua] "GET" "s"',
      '[2 us] "EVAL_RO" "return redis.call(\\"GET\\", \\"s\\")" "0"',
      '[2 lua] "GET" "s"',
    ]);
  });

  test('shows a script with more calls than a call may have arguments', () => {
    const node = ManualNode.leader();
    const [watcher, client] = [monitor(node), node.connect()];
    client.sendBytes(resp(['EVAL', 'for i = 1, 130000 do redis.call("GET", i) end return 1', '0']));
    node.commitAll();
    expect(client.take()).toBe(':1\r\n');
    const shown = watcher.take();
    expect(shown.slice(0, 100)).toContain('"EVAL"');
    expect(shown.endsWith(' [0 lua] "GET" "130000"\r\n')).toBe(true);
  });

  test('a monitor that would be sent too much is let go before it is gathered', () => {
    const node = ManualNode.leader('--client-output-buffer-limit', 'pubsub', '2mb', '0', '0');
    const [watcher, client] = [monitor(node), node.connect()];
    client.sendBytes(
      resp(['EVAL', 'for i = 1, 100 do redis.call("GET", ARGV[1]) end return 1', '0', 'x'.repeat(100_000)]),
    );
    node.commitAll();
    expect([watcher.closing, node.server.watching.monitors.size, client.take()]).toEqual([true, 0, ':1\r\n']);
  });

  test('a client’s input stays text on one line, and passwords are not shown', () => {
    const node = ManualNode.leader();
    const [watcher, client] = [monitor(node), node.connect()];
    client.sendBytes(
      resp(['ECHO', 'a\r\n+OK\r\n"\\\x00\x07\x08\t\x1b[2J\xff']),
      resp(['AUTH', 'me', 'secret']),
      resp(['HELLO', '2', 'AUTH', 'me', 'secret', 'SETNAME', 'x']),
      resp(['CONFIG', 'SET', 'requirepass', '']),
    );
    node.commitAll();
    expect(lines(watcher)).toEqual([
      '[0 us] "ECHO" "a\\r\\n+OK\\r\\n\\"\\\\\\x00\\a\\b\\t\\x1b[2J\\xff"',
      '[0 us] "AUTH" "(redacted)" "(redacted)"',
      '[0 us] "HELLO" "2" "AUTH" "(redacted)" "(redacted)" "SETNAME" "x"',
    ]);
    client.sendBytes(resp(['ECHO', 'x'.repeat(3 * 1024 * 1024)]), resp(['MGET', 'x'.repeat(1024 * 1024), 'a', 'b']));
    expect(lines(watcher).map((line) => line.replace(/x+/, (all) => `${all.length}x`))).toEqual([
      '[0 us] "ECHO" "1048571x"... (2097157 more bytes)',
      '[0 us] "MGET" "1048571x"... (5 more bytes) ... (2 more arguments)',
    ]);
  });

  test('a blocked command is shown once, a read that meets an expired key too', () => {
    const node = ManualNode.leader();
    const [watcher, client, other] = [monitor(node), node.connect(), node.connect()];
    other.send('SET k v PX 10');
    node.commitAll();
    node.clock.pass(50);
    client.send('GET k', 'BLPOP list 0');
    node.commitAll();
    other.send('RPUSH list x');
    node.commitAll();
    expect(lines(watcher)).toEqual([
      '[0 us] "SET" "k" "v" "PX" "10"',
      '[0 us] "GET" "k"',
      '[0 us] "BLPOP" "list" "0"',
      '[0 us] "RPUSH" "list" "x"',
    ]);
  });

  test('on a follower: what its own clients send, once it is applied', () => {
    const node = ManualNode.follower();
    const watcher = monitor(node);
    node.connect().send('SET a 1');
    expect(lines(watcher)).toEqual([]);
    node.commitForward(node.forwards[0]!);
    expect(lines(watcher)).toEqual(['[0 us] "SET" "a" "1"']);
  });

  test('a client that monitors reads no keys, and ends it by RESET', () => {
    const node = ManualNode.leader();
    const watcher = monitor(node);
    watcher.send('GET a');
    expect(watcher.take()).toBe("-ERR Replica can't interact with the keyspace\r\n");
    expect(value(node.connect(), 'CLIENT', 'LIST', 'ID', String(clientId(1)))).toMatch(/ flags=O /);
    lines(watcher);
    watcher.send('RESET', 'GET a');
    expect(watcher.take()).toBe('+RESET\r\n$-1\r\n');
    expect(node.server.watching.monitors.size).toBe(0);
  });
});

describe('with commands that take their time', () => {
  let node: ManualNode;
  const command = family({ arity: -2, group: 'generic', since: '', summary: '', complexity: 'O(N)' });
  const takes: CommandSpec['handler'] = ({ args, reply }) => {
    node.clock.nowMs += args.integer(1);
    reply.ok();
  };

  beforeAll(() => {
    ManualNode.moreCommands = [
      command('takes', { class: 'read', handler: takes }),
      command('writes', { class: 'write', grows: 'never', propagates: changesNoKey, events: noEvents, handler: takes }),
      command('quick', { class: 'read', complexity: 'O(1)', handler: takes }),
    ];
  });
  afterAll(() => {
    ManualNode.moreCommands = [];
  });

  const slow = (client: ManualSocket): unknown[] =>
    (value(client, 'SLOWLOG', 'GET', '-1') as unknown[][]).map(([, , us, args]) => [us, (args as string[]).join(' ')]);

  test('SLOWLOG has reads, writes and what a transaction runs; not EXEC, nor how long a write waited for its turn', () => {
    node = ManualNode.leader();
    const client = node.connect();
    client.send('CLIENT SETNAME me', 'TAKES 9', 'TAKES 10', 'WRITES 12', 'MULTI', 'WRITES 30', 'TAKES 40', 'EXEC');
    node.clock.pass(500);
    node.commitAll();
    client.take();
    expect(slow(client)).toEqual([
      [40_000, 'TAKES 40'],
      [30_000, 'WRITES 30'],
      [12_000, 'WRITES 12'],
      [10_000, 'TAKES 10'],
    ]);
    const [[id, seconds, , , addr, name]] = value(client, 'SLOWLOG', 'GET', '1') as [unknown[]];
    expect([id, seconds, addr, name]).toEqual([3, 1_700_000_001, '127.0.0.1:50000', 'me']);
  });

  test('a command that waits for a key counts by what it does then', () => {
    node = ManualNode.leader();
    const [client, other] = [node.connect(), node.connect()];
    client.send('BLPOP list 0');
    node.commitAll();
    node.clock.pass(500);
    other.send('RPUSH list x');
    node.commitAll();
    other.take();
    expect(slow(other)).toEqual([]);
  });

  test('long arguments and many of them are cut, and of the entries the newest stay', () => {
    node = ManualNode.leader('--slowlog-max-len', '2');
    const client = node.connect();
    client.send('TAKES 11', `TAKES 12 ${'a'.repeat(130)}`, `TAKES 13 ${'b '.repeat(40).trim()}`);
    client.take();
    expect(slow(client)).toEqual([
      [13_000, `TAKES 13 ${'b '.repeat(29)}... (11 more arguments)`],
      [12_000, `TAKES 12 ${'a'.repeat(128)}... (2 more bytes)`],
    ]);
    client.send('CONFIG SET slowlog-max-len 1', 'SLOWLOG LEN', 'SLOWLOG RESET', 'SLOWLOG LEN');
    expect(client.take()).toBe('+OK\r\n:1\r\n+OK\r\n:0\r\n');
  });

  test('a command that cannot take long is timed only for whoever asks for short times, or for LATENCY', () => {
    node = ManualNode.leader();
    const client = node.connect();
    // The first calls of a command are timed for INFO commandstats.
    client.send(...Array.from({ length: 100 }, () => 'QUICK 0'));
    client.send(
      'QUICK 20',
      'CONFIG SET slowlog-log-slower-than 999',
      'QUICK 1',
      'CONFIG SET slowlog-log-slower-than 10000',
      'QUICK 21',
    );
    client.send(
      `QUICK 22 ${'x '.repeat(64).trim()}`,
      'CONFIG SET latency-monitor-threshold 5',
      'QUICK 23',
      'CONFIG SET slowlog-log-slower-than -1',
      'TAKES 24',
    );
    client.take();
    expect(slow(client).map((entry) => (entry as [number])[0])).toEqual([23_000, 22_000, 1000]);
    expect(value(client, 'LATENCY', 'LATEST')).toEqual([['command', 1_700_000_001, 24, 24]]);
  });

  test('LATENCY keeps the longest of each second, draws it, and has a word about it', () => {
    node = ManualNode.leader('--latency-monitor-threshold', '20');
    const client = node.connect();
    expect(value(client, 'LATENCY', 'DOCTOR')).toMatch(/^Nothing has taken longer/);
    client.send('TAKES 19', 'TAKES 30', 'TAKES 20');
    node.clock.pass(2000);
    client.send('TAKES 90');
    client.take();
    expect(value(client, 'LATENCY', 'HISTORY', 'command')).toEqual([
      [1_700_000_001, 30],
      [1_700_000_003, 90],
    ]);
    expect(value(client, 'LATENCY', 'GRAPH', 'command')).toBe(
      `command - high 90 ms, low 30 ms (all time high 90 ms)\n${'-'.repeat(80)}\n #\n |\n |\n_|\n  \n20\nss\n`,
    );
    expect(value(client, 'LATENCY', 'DOCTOR')).toMatch(
      /^1\. command: 2 latency spikes \(average 60ms, mean deviation 30ms, period 1\.00 sec\)\. Worst all time event 90ms\.\n\n- Some commands/,
    );
    expect([
      value(client, 'LATENCY', 'RESET', 'nosuch'),
      value(client, 'LATENCY', 'RESET', 'COMMAND'),
      value(client, 'LATENCY', 'LATEST'),
    ]).toEqual([0, 1, []]);
  });

  test('LATENCY HISTOGRAM has all calls, of which later ones are timed in turn', () => {
    node = ManualNode.leader();
    const client = node.connect();
    client.send(
      ...Array.from({ length: 10 }, () => 'QUICK 0'),
      ...Array.from({ length: 30 }, () => 'QUICK 1'),
      ...Array.from({ length: 960 }, () => 'QUICK 2'),
    );
    client.take();
    const [name, [, calls, , buckets]] = value(client, 'LATENCY', 'HISTOGRAM', 'quick', 'nosuch') as [
      string,
      [string, number, string, number[]],
    ];
    expect([name, calls]).toEqual(['quick', 1000]);
    expect(buckets.filter((_, i) => i % 2 === 0)).toEqual([1, 1056, 2113]);
    expect(buckets.at(-1)).toBe(1000);
    expect(value(client, 'LATENCY', 'HISTOGRAM', 'client')).toEqual([]);
    client.send('CLIENT ID', 'CONFIG RESETSTAT', 'CLIENT ID');
    client.take();
    expect((value(client, 'LATENCY', 'HISTOGRAM') as string[]).filter((_, i) => i % 2 === 0).sort()).toEqual([
      'client|id',
      'config|resetstat',
    ]);
  });
});

test('the value of every directive that is a secret is one for the logs too', () => {
  const { table } = DEFINITION;
  for (const [name, declared] of directiveNamesAndAliases()) {
    const args = new Args();
    const bytes = resp(['CONFIG', 'SET', 'maxmemory', '1', name, 'x']);
    parseRequestInto(args, bytes, 0, bytes.length);
    expect([name, ...secretsOf(table.lookup(args)!, args)]).toEqual(directive(declared).sensitive ? [name, 5] : [name]);
  }
});
