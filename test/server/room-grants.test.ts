// What writes make meets the memory ceiling and maxmemory: the leader's grants, and held, retried and refused writes.
import { afterEach, describe, expect, test } from 'vitest';
import { entryTerm, entryTimeMs } from '../../src/base/entry.ts';
import { MiB } from '../../src/base/limits.ts';
import { NO_CLIENTS } from '../../src/engine/machine/apply-sink.ts';
import { Machine, MACHINE_VERSION } from '../../src/engine/machine/machine.ts';
import { ROOM_PATIENCE_MS } from '../../src/server/sessions/held-writes.ts';
import { pair } from '../features/standby/regions.ts';
import { ManualNode, type ManualSocket, resp, sentBy } from './manual-node.ts';

/** Limit whose ceiling is 16 MiB. */
const LIMIT = ['--memory-limit', '256mb'];
const CEILING_BYTES = 16 * MiB;
const VALUE_BYTES = 2 * MiB;
const ABOVE_CEILING = /^-OOM command not allowed when used memory > the memory ceiling of node n1 \(16 MiB\)/;

type Command = string | readonly string[];

afterEach(() => {
  ManualNode.othersVersion = MACHINE_VERSION;
});

const times = (count: number, command: (i: number) => Command): Command[] =>
  Array.from({ length: count }, (_, i) => command(i));
const make = (key: string, bytes = VALUE_BYTES): string => `SETRANGE ${key} ${bytes - 1} x`;
const copies = (count: number, prefix = 'copy'): Command[] => times(count, (i) => `COPY template ${prefix}${i}`);
const linesOf = (client: ManualSocket): string[] => client.take().split('\r\n').slice(0, -1);
const usedBytes = ({ machine }: ManualNode): number => machine.keyspace.usedBytes;
const successes = (replies: readonly string[]): number => replies.filter((reply) => reply.startsWith(':')).length;

function send(node: ManualNode, commands: readonly Command[], client = node.connect()): ManualSocket {
  client.sendBytes(...commands.map((command) => resp(typeof command === 'string' ? command.split(' ') : command)));
  return client;
}

function settle(node: ManualNode): void {
  // A batch may wait some milliseconds for more writes.
  do node.clock.pass(5);
  while (node.commitAll().length > 0);
}

function ask(node: ManualNode, ...commands: Command[]): string[] {
  const client = send(node, commands);
  settle(node);
  return linesOf(client);
}

function leader(...directives: string[]): ManualNode {
  const node = ManualNode.leader(...directives);
  ask(node, make('template'));
  return node;
}

describe('at the ceiling', () => {
  test('a pipeline of copies stops, with errors that name the member, and that change nothing', () => {
    const node = leader(...LIMIT);
    const replies = ask(node, ...copies(300));
    const made = successes(replies);
    expect([replies.length, made >= 5]).toEqual([300, true]);
    for (const reply of replies.slice(made)) expect(reply).toMatch(ABOVE_CEILING);
    expect(usedBytes(node)).toBeLessThanOrEqual(CEILING_BYTES);
    expect(ask(node, 'DBSIZE')).toEqual([`:${1 + made}`]);
  });

  test('entries that are under way count, and so do those of another node', () => {
    const [node, other] = [leader(...LIMIT), ManualNode.follower()];
    const clients = [0, 1, 2].map((i) => {
      const client = send(node, copies(4, `own${i}:`));
      node.engine.flushNow();
      return client;
    });
    send(other, copies(4));
    const { count, records } = other.forwards[0]!;
    node.deliver({ type: 'forwarded', from: 2, id: 1, term: 1, count, records: sentBy(2, records) });
    expect(node.proposals).toHaveLength(3);
    settle(node);
    expect(clients.flatMap(linesOf)).toHaveLength(12);
    expect(usedBytes(node)).toBeLessThanOrEqual(CEILING_BYTES);
  });

  test('bounds that add up only delay writes, which keep their order with the reads between them', () => {
    const node = leader(...LIMIT);
    const round = (i: number): Command[] => ['COPY template same REPLACE', 'INCR n', 'GET n', `RPUSH order ${i}`];
    const replies = ask(node, ...Array.from({ length: 100 }, (_, i) => round(i)).flat());
    const counts = Array.from({ length: 100 }, (_, i) => String(i + 1));
    expect(replies).toEqual(counts.flatMap((n) => [':1', `:${n}`, `$${n.length}`, n, `:${n}`]));
    expect(node.machine.room.grants).toBeGreaterThan(10);
  });

  test('a deletion makes room for the write behind it', () => {
    const node = leader(...LIMIT);
    ask(node, ...copies(10));
    const replies = ask(node, 'COPY template a', 'DEL copy0 copy1', 'COPY template b');
    expect(replies).toEqual([expect.stringMatching(ABOVE_CEILING), ':2', ':1']);
  });

  test('commands that drain a queue still run, also behind a write that is refused', () => {
    const node = leader(...LIMIT);
    ask(node, 'RPUSH jobs a b c', ...copies(10));
    const drain = ['EVAL', "redis.call('LPOP', 'jobs') return redis.call('RPUSH', 'done', 'b')", '0'];
    expect(ask(node, 'COPY template a', 'LMOVE jobs done LEFT LEFT', drain).slice(1)).toEqual(['$1', 'a', ':2']);
  });

  test('HOLDFAST ONCE remembers neither a held nor a refused write', () => {
    const node = leader(...LIMIT);
    ask(node, ...copies(10));
    const once = (name: string): string => `HOLDFAST ONCE ${node.clock.wallMs()}-${name}`;
    const commands = [`${once('a')} COPY template a`, 'MULTI', 'COPY template b', `${once('b')} EXEC`];
    expect(ask(node, ...commands)).toEqual([
      expect.stringMatching(ABOVE_CEILING),
      '+OK',
      '+QUEUED',
      expect.stringMatching(/^-EXECABORT .* OOM /),
    ]);
    ask(node, 'DEL copy0 copy1 copy2');
    expect(ask(node, ...commands)).toEqual([':1', '+OK', '+QUEUED', '*1', ':1']);
  });

  test('a transaction is refused whole, but writes to one key count once', () => {
    const node = leader(...LIMIT);
    expect(ask(node, 'MULTI', 'SET a 1', ...copies(10), 'EXEC', 'DBSIZE').slice(-2)).toEqual([
      expect.stringMatching(/^-EXECABORT .* OOM .* memory ceiling/),
      ':1',
    ]);
    const bits = times(100, (i) => `SETBIT bits ${8 * VALUE_BYTES + i} 1`);
    expect(successes(ask(node, 'MULTI', ...bits, 'EXEC'))).toBe(100);
  });

  const COPY = "return redis.call('COPY', 'template', ARGV[1])";

  test.each([
    ['alone', (i: number) => [['EVAL', COPY, '0', `copy${i}`]]],
    ['in a transaction', (i: number) => ['MULTI', ['EVAL', COPY, '0', `copy${i}`], 'EXEC']],
    ['with allow-oom', (i: number) => [['EVAL', `#!lua flags=allow-oom\n${COPY}`, '0', `copy${i}`]]],
  ])('a script is refused at its first write: %s', (_how, commands) => {
    const node = leader(...LIMIT);
    const replies = ask(node, ...Array.from({ length: 20 }, (_, i) => commands(i)).flat());
    expect(successes(replies)).toBeGreaterThanOrEqual(5);
    expect(successes(replies) + replies.filter((reply) => reply.startsWith('-OOM ')).length).toBe(20);
    expect(usedBytes(node)).toBeLessThanOrEqual(CEILING_BYTES);
  });

  test('a script is not held after it has published, nor by its own pcall', () => {
    const node = leader(...LIMIT);
    const subscriber = send(node, ['SUBSCRIBE news']);
    subscriber.take();
    const copy = "return (pcall(redis.call, 'COPY', 'template', 'same', 'REPLACE'))";
    const scripts = times(40, (i) => ['EVAL', `${i % 2 ? "redis.call('PUBLISH', 'news', 'm') " : ''}${copy}`, '0']);
    expect(successes(ask(node, ...scripts))).toBe(40);
    expect(linesOf(subscriber).filter((line) => line === 'm')).toHaveLength(20);
  });

  test('growth after the first write of a script counts against later records', () => {
    const node = leader(...LIMIT);
    const script = "redis.call('SET', 'a', 1) for i = 1, 8 do redis.call('COPY', 'template', i) end return 1";
    expect(ask(node, ['EVAL', script, '0'], 'COPY template b')).toEqual([':1', expect.stringMatching(ABOVE_CEILING)]);
  });

  test('a write whose grant does not come is refused in the end, and the next one runs', () => {
    const node = leader(...LIMIT);
    node.state('follower', 2, 2);
    node.noop();
    const client = send(node, [make('large', 2 * CEILING_BYTES), 'INCR n']);
    const commit = (): void => {
      for (node.clock.pass(200); node.forwards.length > 0; node.clock.pass(5)) node.commitForward(node.forwards[0]!);
    };
    commit();
    expect(client.take()).toBe('');
    for (let ms = 0; ms < ROOM_PATIENCE_MS + 1000; ms += 200) commit();
    expect(linesOf(client)).toEqual([expect.stringMatching(/^-OOM .* in time/), ':1']);
  });
});

describe('under maxmemory', () => {
  const bits = times(40, (i) => `SETBIT k${i} ${8 * 5 * MiB} 1`);

  test('pipelined writes stop at the first one that passes it, as in Redis', () => {
    const node = ManualNode.leader('--maxmemory', '18mb');
    const replies = ask(node, ...bits);
    expect(successes(replies)).toBe(4);
    expect(new Set(replies.slice(4))).toEqual(new Set(["-OOM command not allowed when used memory > 'maxmemory'."]));
  });

  test('a policy that evicts makes room for each of them', () => {
    const node = ManualNode.leader('--maxmemory', '18mb', '--maxmemory-policy', 'allkeys-lru');
    const client = send(node, bits);
    let peakBytes = 0;
    for (node.clock.pass(1); node.proposals.length > 0; node.clock.pass(1)) {
      node.commitOne(node.proposals[0]!);
      peakBytes = Math.max(peakBytes, usedBytes(node));
    }
    expect(successes(linesOf(client))).toBe(40);
    expect(peakBytes).toBeLessThan(36 * MiB);
  });

  test('a cache that is as large as the ceiling evicts before a write that would not fit', () => {
    const node = ManualNode.leader(...LIMIT, '--maxmemory', '16mb', '--maxmemory-policy', 'allkeys-lru');
    for (let i = 0; i < 10; i++) expect(ask(node, make(`k${i}`, 6 * MiB))).toEqual([`:${6 * MiB}`]);
    const [keys] = ask(node, 'DBSIZE');
    expect(ask(node, make('too-large', 2 * CEILING_BYTES), 'DBSIZE')).toEqual([
      expect.stringMatching(ABOVE_CEILING),
      keys,
    ]);
  });

  test('a full cache holds no ordinary write', () => {
    const node = ManualNode.leader('--maxmemory', '1mb', '--maxmemory-policy', 'allkeys-lru');
    const value = 'v'.repeat(1000);
    ask(node, ...times(4000, (i) => (i % 2 ? `SET k${i} ${value}` : `ZADD k${i} 1 ${value}`)));
    expect([node.machine.keyspace.evictedKeys > 0, node.machine.room.wantedIndex]).toEqual([true, 0]);
  });
});

describe('grants', () => {
  test('are not logged without a limit, nor while nothing changes, nor for an older peer', () => {
    expect(leader().machine.room.grants).toBe(0);
    const node = leader(...LIMIT);
    const { grants } = node.machine.room;
    node.clock.pass(5000);
    settle(node);
    expect([grants > 0, node.machine.room.grants]).toEqual([true, grants]);
    ManualNode.othersVersion = MACHINE_VERSION - 1;
    expect(leader(...LIMIT).machine.room.grants).toBe(0);
  });

  test('follow a limit that is set, and end with it', () => {
    const node = leader();
    expect(successes(ask(node, 'CONFIG SET maxmemory 9mb', ...copies(10)))).toBeLessThan(5);
    expect(successes(ask(node, 'CONFIG SET maxmemory 0', ...copies(10, 'more')))).toBe(10);
    expect(node.machine.room.isLimited).toBe(false);
  });

  test('give a machine without any limit the same outcomes at replay, whenever it saves and loads its count', () => {
    const node = new ManualNode(...LIMIT);
    const entries: Uint8Array[] = [];
    const begin = node.machine.begin.bind(node.machine);
    node.machine.begin = (entry, ...place) => {
      entries.push(Uint8Array.from(entry));
      begin(entry, ...place);
    };
    node.state('leader', 1, 1);
    node.noop();
    settle(node);
    ask(node, make('template'), ...copies(20), 'DEL copy0', ...copies(3, 'more'));
    const replayed = new Machine(node.machine.definition, { handlerThrew: () => {}, diverged: () => {} }, () => 0);
    for (const [i, entry] of entries.entries()) {
      replayed.apply(entry, i + 1, entryTerm(entry) || 1, entryTimeMs(entry), NO_CLIENTS);
      const fields = JSON.parse(JSON.stringify(replayed.room.save().fields)) as Record<string, unknown>;
      replayed.room.beginCluster();
      replayed.room.load({ fields, take: () => new Uint8Array(0) });
    }
    expect(replayed.digest()).toEqual(node.machine.digest());
    expect(replayed.keyspace.usedBytes).toBeLessThanOrEqual(CEILING_BYTES);
  });
});

test('a standby stops before a write that does not fit, and applies it once it has more memory', async () => {
  const { regions, a, b } = await pair();
  b.ask('CONFIG SET memory-limit 256mb');
  a.ask(make('large', 2 * CEILING_BYTES));
  a.ask('SET behind 1');
  await regions.until('the reason', () =>
    b.node.server.info(undefined, ['following']).includes('next changes would exceed the memory ceiling of node n1'),
  );
  expect([b.ask('EXISTS large behind'), b.info('follow_data')]).toEqual([0, 'whole']);
  b.ask('CONFIG SET memory-limit 0');
  await regions.caughtUp(b, a);
  expect(b.digest).toBe(a.digest);
});
