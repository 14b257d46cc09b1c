// The limit to the work of Bloom commands. Most tests lower it; test/e2e/cost.test.ts measures the real one.
import { describe, expect, test } from 'vitest';
import { RECORD_WORK_MAX } from '../../../src/base/limits.ts';
import { AFTER_WRITE_FACTOR } from '../../../src/base/record-budgets.ts';
import { bloomCommands } from '../../../src/features/bloom/machine/commands.ts';
import { oldAt } from '../../../src/old/old.ts';
import { Harness } from '../../commands/harness.ts';
import type { ReplyValue } from '../../commands/recorded-reply.ts';
import { pair, type Region } from '../standby/regions.ts';
import { numbered } from './recorded.ts';

const TOO_MUCH = { error: 'ERR too much work on Bloom filters for one command, transaction or script' };
const LONG_CHAIN = ['CAPACITY', 1, 'EXPANSION', 1, 'ITEMS'];

/** Returns a node whose key `k` has about 100 sub-filters, and whose records may spend so many probes. */
function limitedTo(probesMax: number): Harness {
  const node = new Harness();
  node.run('BF.INSERT', 'k', ...LONG_CHAIN, ...numbered(100));
  node.context.work.unitsMax = probesMax;
  return node;
}

const others = (count: number): string[] => Array.from({ length: count }, (_, i) => `other:${i}`);

describe('a command beyond the limit', () => {
  const long = 'x'.repeat(4000);
  const CALLS: Readonly<Record<string, readonly (string | number)[]>> = {
    'bf.reserve': ['new', '0.01', 1e6],
    'bf.add': ['new', long],
    'bf.madd': ['k', long, 'short'],
    'bf.insert': ['new', 'CAPACITY', 1e6, 'ITEMS', 'x'],
    'bf.loadchunk': ['k', 9, '12345678'],
    'bf.exists': ['k', long],
    'bf.mexists': ['k', ...others(10)],
    'bf.card': ['k'],
    'bf.info': ['k'],
    'bf.debug': ['k'],
    'bf.scandump': ['k', 0],
  };

  test.each(bloomCommands.map(({ name }) => name))('%s is refused, and changes nothing', (name) => {
    const node = limitedTo(400);
    const before = { ...node.keyspace.digest() };
    expect(node.run(name, ...CALLS[name]!)).toEqual(TOO_MUCH);
    expect({ ...node.keyspace.digest() }).toEqual(before);
  });

  test('keeps the items so far, and takes the rest in further commands', () => {
    const [node, unlimited] = [limitedTo(5000), limitedTo(Infinity)];
    const expected = unlimited.run('BF.MADD', 'k', ...others(150));
    const replies: ReplyValue[] = [];
    let commands = 0;
    for (; replies.length < 150; commands++) {
      const part = node.run('BF.MADD', 'k', ...others(150).slice(replies.length)) as ReplyValue[];
      if (typeof part.at(-1) !== 'number')
        expect(part.pop()).toEqual({ error: `${TOO_MUCH.error} (cut after a write: the writes so far stay)` });
      for (const reply of part) replies.push(reply);
    }
    expect(commands).toBeGreaterThan(2);
    expect([replies, node.run('DUMP', 'k')]).toEqual([expected, unlimited.run('DUMP', 'k')]);
  });
});

test('the calls of a script share one budget', () => {
  const node = limitedTo(20_000);
  const script = "for i = 1, tonumber(ARGV[1]) do redis.call('BF.EXISTS', KEYS[1], 'other:' .. i) end";
  expect(node.run('EVAL', script, 1, 'k', 10)).toBe(null);
  expect(node.wire('EVAL', script, 1, 'k', 1000)).toContain(TOO_MUCH.error);
});

test.each<[string, (node: Harness) => void]>([
  ['logs before machine version 7', ({ context }) => (context.old = oldAt(6))],
  ['imports and standbys', ({ context }) => (context.isImported = true)],
  ['the records of a node itself', ({ context }) => (context.isOwnRecord = true)],
])('%s have no limit', (_what, prepare) => {
  const node = limitedTo(400);
  prepare(node);
  expect(node.run('BF.MADD', 'k', ...others(50))).toHaveLength(50);
});

describe('a transaction', () => {
  const ROWS = 474;
  /** Calls that pay for all rows of the chain and do nothing, since their cursor is behind its end. */
  const READ = ['BF.SCANDUMP', 'k', 2 ** 40];
  const WRITE = ['BF.LOADCHUNK', 'k', 2 ** 40, ''];
  const CALLS_MAX = Math.floor(RECORD_WORK_MAX / (10 * ROWS));

  async function start(): ReturnType<typeof pair> {
    const started = await pair();
    started.a.ask('DEL k');
    started.a.ask(['BF.INSERT', 'k', 'ERROR', '1e-9', ...LONG_CHAIN, ...numbered(1000)]);
    expect(started.a.ask('BF.INFO k FILTERS')).toEqual([ROWS]);
    return started;
  }

  /** Runs a call many times and then another one, in one transaction. Returns the last reply, or the only one. */
  function after(region: Region, times: number, call: (string | number)[], last: (string | number)[]): unknown {
    region.ask('MULTI');
    // A transaction without a write is no record: each of its reads has a whole budget.
    region.ask('SET written 1');
    for (let i = 0; i < times; i++) region.ask(call);
    region.ask(last);
    const reply = region.ask('EXEC');
    return Array.isArray(reply) ? reply.at(-1) : reply;
  }

  test('shares one budget among its writes, and is undone when that runs out', async () => {
    const { regions, a, b } = await start();
    const reply = after(a, AFTER_WRITE_FACTOR * CALLS_MAX - 10, WRITE, ['BF.MADD', 'k', ...others(1000)]);
    expect(reply).toMatch(/^EXECABORT /);
    expect(reply).toContain(TOO_MUCH.error.replace(/^ERR /, ''));
    await regions.caughtUp(b, a);
    expect([a.ask('BF.CARD k'), b.ask('BF.CARD k'), a.ask('GET written')]).toEqual([ROWS, ROWS, null]);
  });

  test('is not needed for a cut, after which the standby gets only the items that were added', async () => {
    const { regions, a, b } = await start();
    a.node.machine.listener!.starts = (context) => void (context.work.unitsMax = 200 * ROWS);
    const replies = a.ask(['BF.MADD', 'k', ...others(1000)]) as unknown[];
    expect(replies).toContain(1);
    expect(String(replies.at(-1))).toContain(TOO_MUCH.error);
    await regions.caughtUp(b, a);
    expect(b.ask('BF.CARD k')).toBe(ROWS + replies.filter((reply) => reply === 1).length);
  });

  test('has another budget for its reads, which run on one node only', async () => {
    const { a } = await start();
    expect(String(after(a, CALLS_MAX, READ, READ))).toContain(TOO_MUCH.error);
    expect(after(a, CALLS_MAX, READ, ['BF.ADD', 'new', 'x'])).toBe(1);
  });
});
