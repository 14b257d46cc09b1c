// HOTKEYS, CLUSTER SLOT-STATS and MYSHARDID, WAITAOF's arguments, COMMANDLOG and SCRIPT SHOW beside the servers that
// have them.
import { createHash, randomUUID } from 'node:crypto';
import { rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { REDIS_8, VALKEY_9 } from '../../../scripts/newer-servers.mjs';
import { Prng } from '../../../src/base/prng.ts';
import { KeyTally, TALLY_KEY_BYTES_MAX, TALLY_KEYS_MAX } from '../../../src/server/info/key-tally.ts';
import { ManualNode } from '../../server/manual-node.ts';
import { besideNewer, expectSame } from '../beside-redis.ts';
import type { Oracle } from '../oracle.ts';
import { parseReply } from '../recorded-reply.ts';
import { Client, onBothRoles, replyTo, STEPS } from './both-roles.ts';
import { type Command, type Way, WAYS } from './compare.ts';

interface Comparison {
  readonly setup: readonly Command[];
  readonly next: (random: Prng) => readonly [Command, Way];
  readonly comparable: (reply: string, command: Command) => string;
}

/** Compares replies one by one, on a leader and on a follower. */
function compare(oracle: () => Oracle, directives: readonly string[], { setup, next, comparable }: Comparison): void {
  onBothRoles(directives, async (node, seed) => {
    const random = new Prng(seed);
    const [ours, theirs] = [new Client(node), await oracle().connect()];
    for (const command of [['HELLO', 2 + (seed % 2)], ['FLUSHALL'], ...setup])
      for (const client of [ours, theirs]) await client.one(...command);
    const sent: Command[] = [];
    for (let step = 0; step < STEPS; step++) {
      const [command, way] = next(random);
      sent.push([way, ...command]);
      const [got, wanted] = [await replyTo(ours, command, way), await replyTo(theirs, command, way)];
      expectSame(comparable(got, command), comparable(wanted, command), seed, sent, step);
    }
    theirs.close();
  });
}

/** Keys and their slots. */
const SLOT_OF = { a: 15495, b: 3300, c: 7365, '{a}2': 15495 } as const;

function anyUse(random: Prng): Command {
  const key = random.pick(Object.keys(SLOT_OF));
  return random.pick<Command>([
    ['SET', key, 'x'.repeat(random.between(0, 60))],
    ['GET', key],
    ['MGET', 'a', '{a}2'],
    ['DEL', key],
    ['LPUSH', 'a', 'wrong type or not'],
    ['ECHO', 'x'.repeat(random.between(0, 60))],
  ]);
}

const some = (random: Prng, choices: readonly Command[]): Command =>
  Array.from({ length: random.between(0, 2) }, () => random.pick(choices)).flat();

function anyHotKeys(random: Prng): Command {
  if (random.chance(0.6)) return ['HOTKEYS', random.pick(['GET', 'GET', 'GET', 'STOP', 'RESET'])];
  const metrics = random.pick<Command>([
    ...[
      [1, 'net'],
      [2, 'CPU', 'NET'],
      [2, 'NET', 'x'],
      [1, 'CPU'],
      [2, 'NET', 'CPU'],
    ],
    ...[[2, 'NET', 'NET'], [1, 'x'], [3, 'CPU'], [2, 'CPU'], []],
  ]);
  const options = some(random, [
    ...[
      ['COUNT', 64],
      ['DURATION', 1000],
      ['SAMPLE', 1],
      ['SLOTS', 1, 15495],
      ['SLOTS', 3, 3301, 7365, 3300],
    ],
    ...[['COUNT', 65], ['DURATION', 0], ['SAMPLE', 'x'], ['SLOTS', 2, 1, 1], ['SLOTS', 1, 16384], ['SLOTS', 0], ['x']],
  ]);
  return ['HOTKEYS', 'START', 'METRICS', ...metrics, ...options];
}

function anySlotStats(random: Prng): Command {
  const slot = random.pick([...Object.values(SLOT_OF), 0, 16383, -1]);
  if (random.chance(0.4)) return ['CLUSTER', 'SLOT-STATS', 'SLOTSRANGE', slot, slot + random.between(-1, 1)];
  const metric = random.pick(['key-count', 'KEY-COUNT', 'network-bytes-in', 'network-bytes-out', 'cpu-usec', 'x']);
  const options = some(random, [['ASC'], ['desc'], ['desc'], ['LIMIT', 0], ['LIMIT', 2], ['x']]);
  return ['CLUSTER', 'SLOT-STATS', 'ORDERBY', metric, 'LIMIT', 4, ...options];
}

/** Masks times and ids, and sorts the hot keys, whose order is open where they weigh the same. */
function withoutTimes(reply: string): string {
  const [head = '', keys = ''] = reply
    .replace(/(-us|-ms)\r\n:\d+/g, '$1')
    .replace(/by-cpu-time-us\r\n\*\d+\r\n(?:\$\d+\r\n\S+\r\n:\d+\r\n)*/, 'by-cpu-time-us ')
    .replace(/^[0-9a-f]{40}(?=\r)/m, 'id')
    .split('by-net-bytes');
  return head + (keys.match(/\S+\r\n:\d+/g) ?? []).sort().join();
}

const CLUSTER = ['--cluster-enabled', 'yes', '--cluster-slot-stats-enabled', 'net'];
const NODES_FILE = join(tmpdir(), `holdfast-nodes-${randomUUID()}.conf`);

besideNewer(REDIS_8, 'statistics in cluster mode', [...CLUSTER, '--cluster-config-file', NODES_FILE], (oracle) => {
  afterAll(() => rmSync(NODES_FILE, { force: true }));
  beforeAll(async () => {
    await oracle().one('CLUSTER', 'ADDSLOTSRANGE', 0, 16383);
    await vi.waitFor(async () => expect(await oracle().one('CLUSTER', 'INFO')).toContain('state:ok'), 30_000);
  }, 40_000);

  compare(oracle, CLUSTER, {
    setup: [
      ['HOTKEYS', 'STOP'],
      ['HOTKEYS', 'RESET'],
      ['CONFIG', 'RESETSTAT'],
    ],
    next: (random) => {
      // Redis also charges a slot for MULTI, EXEC and QUEUED.
      if (random.chance(0.5)) return [anyUse(random), 'alone'];
      const command = random.chance(0.75)
        ? anyHotKeys(random)
        : random.chance(0.9)
          ? anySlotStats(random)
          : ['CLUSTER', 'MYSHARDID'];
      return [command, random.pick(['alone', 'in MULTI'] as const)];
    },
    comparable: withoutTimes,
  });
});

besideNewer(REDIS_8, 'WAITAOF and HOTKEYS', [], (oracle) => {
  compare(oracle, [], {
    setup: [
      ['HOTKEYS', 'STOP'],
      ['HOTKEYS', 'RESET'],
    ],
    next: (random) => {
      const way = random.pick(WAYS);
      // Redis charges a key for more than its own command inside MULTI.
      if (random.chance(0.3)) return [anyUse(random), way === 'in MULTI' ? 'alone' : way];
      if (random.chance(0.05)) return [random.pick<Command>([['CLUSTER', 'MYSHARDID'], anySlotStats(random)]), 'alone'];
      if (random.chance(0.6)) return [anyHotKeys(random), way];
      const timeout = random.pick([0, 1, -1, 'x', '9223372036854775807']);
      return [['WAITAOF', random.pick([0, 0, 0, 2, -1, 'x']), random.pick([0, 0, 0, -1, 'x']), timeout], way];
    },
    // That server has neither a log nor replicas.
    comparable: (reply, [name]) => (name === 'WAITAOF' ? reply.replace(/:\d/g, ':n') : withoutTimes(reply)),
  });
});

const SCRIPTS = ['return 1', 'return "\xff\r\n"', '#!lua flags=no-writes\nreturn 2'];
const shaOf = (script: string): string => createHash('sha1').update(script, 'latin1').digest('hex');

function anyCommandLog(random: Prng): Command {
  const type = random.pick(['large-request', 'LARGE-REPLY', 'large-request', 'large-reply', 'slow', 'x']);
  const count = random.pick([1, 2, -1, 0, -2, 'x']);
  return [
    'COMMANDLOG',
    ...random.pick<Command>([
      ['GET', count, type],
      ['GET', count, type],
      ['LEN', type],
      ['RESET', type],
    ]),
  ];
}

const LOGS = [
  ...['--commandlog-execution-slower-than', '-1', '--commandlog-large-request-max-len', '3'],
  ...['--commandlog-request-larger-than', '70', '--commandlog-reply-larger-than', '40'],
];

besideNewer(VALKEY_9, 'COMMANDLOG and SCRIPT SHOW', LOGS, (oracle) => {
  compare(oracle, LOGS, {
    setup: [['SCRIPT', 'FLUSH'], ...['large-request', 'large-reply'].map((type) => ['COMMANDLOG', 'RESET', type])],
    next: (random) => {
      if (random.chance(0.5)) return [anyUse(random), 'alone'];
      if (random.chance(0.7)) return [anyCommandLog(random), 'alone'];
      const script = random.pick(SCRIPTS);
      const sha = random.pick([shaOf(script), shaOf(script).toUpperCase(), 'x']);
      return [
        random.pick<Command>([
          ['SCRIPT', 'SHOW', sha],
          ['SCRIPT', 'SHOW', sha],
          ['SCRIPT', 'LOAD', script],
        ]),
        'alone',
      ];
    },
    // Ids, times and addresses differ, and with them the size of COMMANDLOG's own replies.
    comparable: (reply) =>
      reply
        .replace(/\*6\r\n:\d+\r\n:\d+/g, '*6')
        .replace(/\$\d+\r\n127\.0\.0\.1:\d+/g, 'address')
        .replace(/:\d+(?=\r\n\*4\r\n\$10\r\nCOMMANDLOG)/g, ':bytes'),
  });

  test('in MULTI, but not in a script, which runs on every node', async () => {
    const ours = new Client(ManualNode.follower(...LOGS));
    for (const client of [ours, oracle()]) await client.one('SCRIPT', 'LOAD', 'return 1');
    const commands = [
      ['COMMANDLOG', 'LEN', 'slow'],
      ['COMMANDLOG', 'GET', 1, 'slow'],
      ['COMMANDLOG', 'GET', 1, 'x'],
    ];
    for (const way of WAYS.filter((each) => each !== 'in a script'))
      for (const command of [...commands, ['SCRIPT', 'SHOW', shaOf('return 1')]])
        expect(await replyTo(ours, command, way)).toBe(await replyTo(oracle(), command, way));
    for (const command of commands) expect(await replyTo(ours, command, 'in a script')).toMatch(/^-ERR .* not allowed/);
  });
});

test('by default a mebibyte is large, also inside EXEC; passwords are never kept; the slow log is the SLOWLOG', () => {
  const client = new Client(ManualNode.leader());
  const large = 'x'.repeat(1024 * 1024);
  for (const command of [['SET', 'a', large], ['MULTI'], ['SET', 'b', 1], ['GET', 'a'], ['EXEC'], ['AUTH', large]])
    client.one(...command);
  const entries = (type: string): unknown[] =>
    (parseReply(client.one('COMMANDLOG', 'GET', -1, type)) as unknown[][]).map((entry) => entry.slice(2, 4));
  expect(entries('large-reply')).toEqual([[large.length + 12, ['GET', 'a']]]);
  expect(entries('large-request')).toEqual([
    [large.length + 26, ['AUTH', '(redacted)']],
    [large.length + 32, ['SET', 'a', `${'x'.repeat(128)}... (${large.length - 128} more bytes)`]],
  ]);
  client.one('CONFIG', 'SET', 'commandlog-execution-slower-than', 0, 'commandlog-slow-execution-max-len', 1);
  client.one('PING');
  expect(client.one('SLOWLOG', 'GET')).toContain('PING');
  expect(entries('slow')).toEqual([[0, ['SLOWLOG', 'GET']]]);
});

test('SLOT-STATS orders by the memory of the keys, and shows it only then', () => {
  const client = new Client(ManualNode.leader('--cluster-enabled', 'yes'));
  const ask = (...command: Array<string | number>): unknown => parseReply(client.one(...command));
  for (const [key, length] of Object.entries({ '{a}1': 9000, '{a}2': 5, b: 3000 })) ask('SET', key, 'x'.repeat(length));
  const memory = (key: string): number => Number(ask('MEMORY', 'USAGE', key));
  const [a, b] = [ask('CLUSTER', 'KEYSLOT', 'a'), ask('CLUSTER', 'KEYSLOT', 'b')];
  expect(ask('CLUSTER', 'SLOT-STATS', 'ORDERBY', 'memory-bytes', 'LIMIT', 2)).toEqual([
    [a, ['key-count', 2, 'memory-bytes', memory('{a}1') + memory('{a}2')]],
    [b, ['key-count', 1, 'memory-bytes', memory('b')]],
  ]);
  expect(ask('CLUSTER', 'SLOT-STATS', 'ORDERBY', 'key-count', 'LIMIT', 1)).toEqual([[a, ['key-count', 2]]]);
});

test('HOTKEYS ends after its duration, samples, cuts long names, and leaves nothing timed', () => {
  const node = ManualNode.leader();
  const client = new Client(node);
  const key = 'k'.repeat(TALLY_KEY_BYTES_MAX);
  client.one('HOTKEYS', 'START', 'METRICS', 1, 'NET', 'DURATION', 2, 'SAMPLE', 4);
  for (let i = 0; i < 200; i++) client.one('GET', `${key}${i % 10}`);
  node.clock.pass(2000);
  const [fields] = parseReply(client.one('HOTKEYS', 'GET')) as unknown[][];
  const field = (name: string): unknown => fields![fields!.indexOf(name) + 1];
  expect([field('tracking-active'), field('collection-duration-ms')]).toEqual([0, 2000]);
  expect(field('by-net-bytes')).toEqual([key, field('total-net-bytes')]);
  expect(Number(field('total-net-bytes')) / Number(field('net-bytes-all-commands-all-slots'))).toBeCloseTo(0.25, 1);
  expect(node.server.stats.ofCommand(node.machine.table.lookupName('get')!).isTimed).toBe(false);
});

test('a tally stays bounded, and finds a key that becomes hot behind many others', () => {
  const tally = new KeyTally();
  for (let i = 0; i < TALLY_KEYS_MAX; i++) tally.add(`early ${i}`, 3);
  for (let i = 0; i < 20 * TALLY_KEYS_MAX; i++) tally.add(i % 1000 === 0 ? 'hot' : `cold ${i}`, 1);
  const all = tally.heaviest(Infinity);
  expect(all.length).toBeLessThanOrEqual(TALLY_KEYS_MAX);
  expect(all[0]?.key).toBe('hot');
  expect(all[0]?.weight).toBeLessThanOrEqual(82);
});
