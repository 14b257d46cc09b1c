// What writes make meets the memory ceiling and maxmemory: the leader's grants, and held, retried and refused writes.
// Tier: ci
import { afterEach, describe, expect, test } from 'vitest';
import { entryRecordCount, entryTerm, entryTimeMs } from '../../src/base/entry.ts';
import { MiB } from '../../src/base/limits.ts';
import { NO_CLIENTS } from '../../src/engine/machine/apply-sink.ts';
import { Machine, MACHINE_VERSION } from '../../src/engine/machine/machine.ts';
import { ROOM_PATIENCE_MS } from '../../src/server/sessions/held-writes.ts';
import { pair, type Region } from '../features/standby/regions.ts';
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

  test('the writes behind a held one are logged again in growing portions', () => {
    const node = leader(...LIMIT);
    const writes = [...times(10, () => 'COPY template same REPLACE'), ...times(2000, () => 'INCR n')];
    const client = send(node, writes);
    node.clock.pass(5);
    const counts: number[] = [];
    for (; node.proposals.length > 0; node.clock.pass(5)) {
      counts.push(entryRecordCount(node.proposals[0]!.entry));
      node.commitOne(node.proposals[0]!);
    }
    expect(successes(linesOf(client))).toBe(writes.length);
    expect([counts.includes(128), counts.length < 16]).toEqual([true, true]);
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
    expect(successes(replies) + replies.filter((reply) => /^-(?:EXECABORT .*)?OOM /.test(reply)).length).toBe(20);
    expect(usedBytes(node)).toBeLessThanOrEqual(CEILING_BYTES);
  });

  test('a script that is held publishes once, and its pcall does not catch the hold', () => {
    const node = leader(...LIMIT);
    const subscriber = send(node, ['SUBSCRIBE news']);
    subscriber.take();
    const copy = "return (pcall(redis.call, 'COPY', 'template', 'same', 'REPLACE'))";
    const scripts = times(40, (i) => ['EVAL', `${i % 2 ? "redis.call('PUBLISH', 'news', 'm') " : ''}${copy}`, '0']);
    expect(successes(ask(node, ...scripts))).toBe(40);
    expect(linesOf(subscriber).filter((line) => line === 'm')).toHaveLength(20);
  });

  test('a script that outgrows the room is undone, and HOLDFAST ONCE does not remember that', () => {
    const node = leader(...LIMIT);
    ask(node, ...copies(4));
    const script = "redis.call('SET', 'a', 1) for i = 1, 3 do pcall(redis.call, 'COPY', 'template', i) end return 1";
    const once = ['HOLDFAST', 'ONCE', `${node.clock.wallMs()}-a`, 'EVAL', script, '0'];
    expect(ask(node, once, 'DBSIZE')).toEqual([expect.stringMatching(/^-OOM .* \(its writes were undone\)$/), ':5']);
    expect(ask(node, 'DEL copy0 copy1 copy2 copy3', once, 'DBSIZE')).toEqual([':4', ':1', ':5']);
    expect(node.server.stats.events.undoneScripts).toBe(1);
  });

  test.each(['EXEC', 'HOLDFAST ATOMIC EXEC'])('%s that is held half way runs once, with all its replies', (exec) => {
    const node = leader(...LIMIT);
    const round = ['WATCH w', 'MULTI', 'INCR n', 'GET n', ...times(3, (i) => `COPY template ${i} REPLACE`), exec];
    const replies = ask(node, ...Array.from({ length: 20 }, () => round).flat());
    const counts = Array.from({ length: 20 }, (_, i) => String(i + 1));
    expect(replies.filter((reply) => !reply.startsWith('+'))).toEqual(
      counts.flatMap((n) => ['*5', `:${n}`, `$${n.length}`, n, ':1', ':1', ':1']),
    );
  });

  test('a held transaction selects its database once, and a held atomic one stays atomic', () => {
    const node = leader(...LIMIT);
    const spend = times(5, () => 'COPY template same REPLACE');
    const client = send(node, [...spend, 'MULTI', 'INCR n', 'SELECT 1', make('a'), make('b'), 'EXEC', 'DBSIZE']);
    settle(node);
    expect([linesOf(client).at(-1), ...ask(node, 'GET n')]).toEqual([':2', '$1', '1']);
    const atomic = ['MULTI', ...copies(2), 'LPOP n', 'HOLDFAST ATOMIC EXEC', 'EXISTS copy0'];
    expect(ask(node, ...spend, ...atomic).slice(-2)).toEqual([expect.stringMatching(/^-WRONGTYPE/), ':0']);
  });

  test('a transaction is refused before a command that cannot be undone, if the rest does not fit', () => {
    const node = leader(...LIMIT);
    const replies = ask(node, 'MULTI', 'SET a 1', 'SWAPDB 1 2', ...copies(10), 'EXEC', 'DBSIZE');
    expect(replies.slice(-2)).toEqual([expect.stringMatching(/^-EXECABORT .* OOM /), ':1']);
  });

  test('writes that outgrow the room behind such a command are undone, and the error says so', () => {
    const node = leader(...LIMIT);
    const inversions = times(24, (i) => `BITOP NOT ${i} new`);
    const replies = ask(node, 'MULTI', 'SET a 1', 'SWAPDB 1 2', make('new'), ...inversions, 'EXEC', 'DBSIZE');
    expect(replies.slice(-2)).toEqual([expect.stringMatching(/^-ERR .* OOM .* up to its 'swapdb' stay/), ':2']);
  });

  test('a transaction counts the copies of a key that it makes itself', () => {
    const node = leader(...LIMIT);
    const replies = ask(node, 'MULTI', make('new'), ...times(10, (i) => `COPY new ${i}`), 'EXEC');
    expect(replies.at(-1)).toMatch(/^-EXECABORT .* OOM /);
  });

  test('a long transaction of ordinary writes is not refused for what few of them make', () => {
    const node = leader(...LIMIT);
    const writes = times(6000, (i) => (i % 2 ? `ZADD z ${i} m${i}` : `INCRBYFLOAT f${i} 0.5`));
    ask(node, ...writes);
    expect(ask(node, 'MULTI', ...writes, 'EXEC')).toContain(`*${writes.length}`);
  });

  test('a long script that changes a few keys is not refused for keys that it does not make', () => {
    const script = "for i = 1, 60000 do redis.call('INCR', i % 10) end return 1";
    expect(ask(leader(...LIMIT), ['EVAL', script, '0'])).toEqual([':1']);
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

describe.each([
  ['the ceiling', LIMIT],
  ['the ceiling and a lower maxmemory', [...LIMIT, '--maxmemory', '12mb']],
])('writes that may pass %s', (_, directives) => {
  /** Ceiling, slack, the overdraft with its slack, and what bounds leave out. */
  const BYTES_MAX = CEILING_BYTES + 8 * MiB + 2 * VALUE_BYTES;
  const script = (text: string, i = 0): Command => ['EVAL', text, '0', `copy${i}`];
  const POP = "redis.call('LPOP', 'jobs')";
  const COPY = "return redis.call('COPY', 'template', ARGV[1])";
  const DRAIN = script(`redis.call('ZREM', 'none', 'a') ${POP} return redis.call('RPUSH', 'done', 'b')`);

  function withJobs(): ManualNode {
    const node = leader(...directives);
    ask(node, ['RPUSH', 'jobs', ...Array.from({ length: 1000 }, String)]);
    return node;
  }

  test.each([
    ['one script', (i: number) => [script(`${POP} ${COPY}`, i)]],
    ['transactions', (i: number) => ['MULTI', 'LPOP jobs', script(`${POP} ${COPY}`, i), 'EXEC']],
    ['scripts that first delete nothing', (i: number) => [script(`redis.call('DEL', '${i}') ${COPY}`, i)]],
    ['allow-oom', (i: number) => [script(`#!lua flags=allow-oom\nreturn redis.call('SETBIT', ARGV[1], 4e6, 1)`, i)]],
  ])('come to an end, and a queue can still be drained: %s', (_how, commands) => {
    const node = withJobs();
    const replies = ask(node, ...Array.from({ length: 100 }, (_, i) => commands(i)).flat());
    expect(replies.at(-1)).toMatch(/^-(?:EXECABORT .*)?OOM command not allowed/);
    expect(usedBytes(node)).toBeLessThan(BYTES_MAX);
    expect(successes(ask(node, ...times(500, () => DRAIN)))).toBe(500);
  });

  test.each([
    ['scripts', (i: number) => [script(`redis.call('SWAPDB', 1, 2) ${COPY}`, i)]],
    ['transactions', (i: number) => ['MULTI', 'SWAPDB 1 2', script(`${POP} ${COPY}`, i), 'EXEC']],
  ])('come to an end behind a command that cannot be undone, which still runs: %s', (_how, commands) => {
    const node = withJobs();
    const replies = ask(node, ...Array.from({ length: 40 }, (_, i) => commands(i)).flat());
    expect(replies.at(-1)).toMatch(/OOM .* up to its 'swapdb' stay/);
    expect(usedBytes(node)).toBeLessThan(BYTES_MAX);
    expect(ask(node, script("redis.call('FLUSHDB') return 1"), 'DBSIZE')).toEqual([':1', ':0']);
  });

  test('come to an end if they all look like draining, and run again once data are deleted', () => {
    const node = withJobs();
    const small = `${POP} return redis.call('COPY', 'small', ARGV[1])`;
    const replies = ask(node, make('small', MiB / 8), ...times(250, (i) => script(small, i)));
    expect([replies.at(-1), usedBytes(node) < BYTES_MAX]).toEqual([expect.stringMatching(/^-OOM /), true]);
    ask(node, 'DEL template');
    expect(ask(node, script(small, 250))).toEqual([':1']);
  });
});

test('reads of consumer groups come to an end above the ceiling', () => {
  const node = leader(...LIMIT);
  ask(node, ['EVAL', "for i = 1, 10000 do redis.call('XADD', 's', '*', 'f', 'v') end", '0'], ...copies(5));
  ask(node, ...times(25, (i) => `XGROUP CREATE s g${i} 0`));
  const client = send(
    node,
    times(25, (i) => `XREADGROUP GROUP g${i} c STREAMS s >`),
  );
  settle(node);
  expect(client.take().includes('\r\n-OOM ')).toBe(true);
  expect(usedBytes(node)).toBeLessThan(CEILING_BYTES + 10 * MiB);
});

test.each([
  ['the ceiling', [], true],
  ['the ceiling, below maxmemory', ['--maxmemory', '100mb'], true],
  ['maxmemory', ['--maxmemory', '6mb'], false],
])("a script's refusal has Redis's words, and names memory-limit only for the ceiling: %s", (_limit, more, isNamed) => {
  const node = leader(...LIMIT, ...more);
  const script = "return redis.call('COPY', 'template', 'refused')";
  ask(node, ...copies(20));
  const replies = ask(node, ['EVAL', script, '0']);
  ask(node, ['EVAL', "redis.call('DEL', 'none') for i = 1, 2 do redis.call('COPY', 'template', i) end", '0']);
  replies.push(...ask(node, ['EVAL', script, '0'], ['EVAL', `#!lua\n${script}`, '0']));
  expect(
    replies.map((reply) => [/^-OOM .* used memory > 'maxmemory'/.test(reply), reply.includes('memory-limit')]),
  ).toEqual(replies.map(() => [true, isNamed]));
  expect(replies).toHaveLength(3);
});

test('a script drains a queue far above a limit that was lowered', () => {
  const node = leader();
  ask(node, ...copies(20), 'RPUSH jobs a', 'CONFIG SET memory-limit 256mb');
  const drain = "redis.call('DEL', 'none') return redis.call('RPUSH', 'done', 'a')";
  expect(ask(node, 'SET a b', ['EVAL', drain, '0'])).toEqual([expect.stringMatching(ABOVE_CEILING), ':1']);
});

describe('under maxmemory', () => {
  const bits = times(40, (i) => `SETBIT k${i} ${8 * 5 * MiB} 1`);

  test('pipelined writes stop at the first one that passes it, as in Redis', () => {
    const node = ManualNode.leader('--maxmemory', '18mb');
    const replies = ask(node, ...bits);
    expect(successes(replies)).toBe(4);
    expect(new Set(replies.slice(4))).toEqual(new Set(["-OOM command not allowed when used memory > 'maxmemory'."]));
  });

  test.each(['BF.RESERVE k# 0.01 5000', 'SUNIONSTORE k# members', 'SETBIT k# 40000 1'])(
    'a pipeline of writes that make some kilobytes each stops: %s',
    (command) => {
      const node = ManualNode.leader('--maxmemory', '2mb');
      ask(node, ['SADD', 'members', ...Array.from({ length: 60 }, (_, i) => String(i).padEnd(50, 'm'))]);
      ask(node, ...times(2000, (i) => command.replace('#', String(i))));
      expect(usedBytes(node)).toBeLessThan(5 * MiB);
    },
  );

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

  test('such a cache evicts for all writes of a transaction', () => {
    const node = ManualNode.leader(...LIMIT, '--maxmemory', '16mb', '--maxmemory-policy', 'allkeys-lru');
    ask(node, ...times(7, (i) => make(`old${i}`)));
    expect(ask(node, 'MULTI', ...times(4, (i) => make(`k${i}`)), 'EXEC')[5]).toBe('*4');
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

describe('a standby', () => {
  async function smallStandby(): ReturnType<typeof pair> {
    const clusters = await pair();
    clusters.b.ask('CONFIG SET memory-limit 256mb');
    return clusters;
  }

  /** Sends the commands as a transaction, so that they reach the standby in one step. */
  function together(region: Region, commands: readonly Command[]): void {
    for (const command of ['MULTI', ...commands, 'EXEC']) region.ask(command);
  }

  test.each([
    ['one write', [make('large', 2 * CEILING_BYTES)]],
    ['a write behind a deletion', ['DEL small', make('large', 2 * CEILING_BYTES)]],
    ['copies of a new key', [make('large'), ...times(12, (i) => `COPY large ${i}`)]],
  ])('stops before a step that does not fit, and applies it once it has more memory: %s', async (_, commands) => {
    const { regions, a, b } = await smallStandby();
    a.ask('SET small 1');
    together(a, commands);
    a.ask('SET behind 1');
    await regions.until('the reason', () =>
      b.node.server.info(undefined, ['following']).includes('next changes would exceed the memory ceiling of node n1'),
    );
    expect([b.ask('EXISTS large behind'), b.info('follow_data')]).toEqual([0, 'whole']);
    b.ask('CONFIG SET memory-limit 0');
    await regions.caughtUp(b, a);
    expect(b.digest).toBe(a.digest);
  });

  test.each([
    ['a deletion', ['DEL large', make('next', 14 * MiB)]],
    ['an overwritten value', ['SET large 1', make('next', 14 * MiB)]],
    ['a flush', ['FLUSHALL', make('next', 14 * MiB)]],
    ['nothing but ordinary writes', times(3000, (i) => `ZADD z ${i} n${i}`)],
  ])('applies a step that fits after %s', async (_, commands) => {
    const { regions, a, b } = await smallStandby();
    a.ask(make('large', 14 * MiB));
    a.ask(['EVAL', "for i = 1, 1000 do redis.call('ZADD', 'z', i, i) end", '0']);
    await regions.caughtUp(b, a);
    together(a, commands);
    await regions.caughtUp(b, a);
    expect(b.digest).toBe(a.digest);
  });
});
