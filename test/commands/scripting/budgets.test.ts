// Budgets of scripts and transactions: only a runaway meets them, and a cut that leaves writes is loud.
import { afterEach, describe, expect, test, vi } from 'vitest';
import { KiB, MiB } from '../../../src/base/limits.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { metricsSource } from '../../../src/server/info/metrics-source.ts';
import { metricsText } from '../../../src/server/info/metrics.ts';
import { ManualNode } from '../../server/manual-node.ts';
import type { Arg } from '../../snapshots/any-command.ts';
import { Harness } from '../harness.ts';
import { moveBullJobs, moveRedissonMessages } from './queue-scripts.ts';

const UNDONE = '(its writes were undone)';
const ENDLESS = 'while true do end';

afterEach(() => {
  ManualNode.replayTo = 0;
});

function ask(node: ManualNode, ...commands: Arg[][]): string {
  const client = node.connect();
  client.sendBytes(Buffer.concat(commands.map((args) => commandFrame(args))));
  while (node.commitAll().length > 0);
  return client.take();
}

const exec = (node: ManualNode, ...commands: Arg[][]): string =>
  ask(node, ['MULTI'], ...commands, ['EXEC']).replace(/^\+OK\r\n(?:\+QUEUED\r\n)*/, '');
const cutsOf = (node: ManualNode): number =>
  Number(/cut_records:(\d+)/.exec(node.server.info(undefined, ['stats']))![1]);
const turns = (count: number): string => `for i = 1, ${count} do end return 1`;

describe('queues', () => {
  test("Bull's script moves 1,000 delayed jobs with a priority into 30,000 waiting ones", () => {
    expect(moveBullJobs(new Harness(), 30_000, 1000)).toEqual({ errors: [], waiting: 31_000, delayed: 0 });
  });

  test("Redisson's script delivers each of 100 due messages once, beside 300,000", () => {
    expect(moveRedissonMessages(new Harness(), 300_000, 'head')).toEqual({ errors: [], delivered: 100, left: 299_900 });
  });
});

describe('steps', () => {
  const STEPS = ['--script-steps-max', '100000'];

  test('a record gets four times as many with its first write, in the script or before it', () => {
    const node = ManualNode.leader(...STEPS);
    const write = "redis.call('INCR', 'k') ";
    expect(ask(node, ['EVAL', turns(110_000), 0])).toMatch(/^-ERR Script used up its budget of steps script/);
    expect(ask(node, ['EVAL', write + turns(390_000), 0])).toBe(':1\r\n');
    expect(exec(node, ['SET', 'a', 1], ['EVAL', turns(390_000), 0])).toBe('*2\r\n+OK\r\n:1\r\n');
    expect(cutsOf(node)).toBe(0);
    expect(ask(node, ['EVAL', write + write + turns(410_000), 0])).toContain(UNDONE);
    // The scripts of a transaction share them.
    const half = ['EVAL', write + turns(210_000), 0];
    expect(exec(node, half, half)).toMatch(/^-EXECABORT .* Script used up its budget of steps/);
  });

  test('a write that changes nothing, or one in an earlier record of the entry, adds none', () => {
    const node = ManualNode.leader(...STEPS);
    const reply = ask(node, ['SET', 'a', 1], ['EVAL', `redis.call('DEL', 'none') ${turns(110_000)}`, 0]);
    expect(reply).toMatch(/^\+OK\r\n-ERR Script used up its budget of steps script/);
    expect(cutsOf(node)).toBe(0);
  });

  test('the reply of the first write is whole, although it costs more than was left', () => {
    const node = ManualNode.leader('--script-steps-max', '5000');
    ask(node, ['SADD', 's', ...Array.from({ length: 1500 }, (_, i) => i)]);
    expect(ask(node, ['EVAL', "return #redis.call('SPOP', 's', 1500)", 0])).toBe(':1500\r\n');
  });

  test('a cut after a write that stays is in the error, the log and the counter, once for a record', () => {
    const node = ManualNode.leader(...STEPS);
    const warn = vi.spyOn(node.server.log, 'warn');
    const reply = exec(node, ['FLUSHDB'], ['EVAL', ENDLESS, 0], ['EVAL', ENDLESS, 0]);
    expect(reply).toContain("(the writes up to its 'flushdb' stay");
    expect(warn.mock.calls.filter(([, line]) => line.includes('was cut after a write'))).toEqual([
      [expect.objectContaining({ entry: node.machine.appliedIndex, record: 0, user: 'default' }), expect.any(String)],
    ]);
    expect(JSON.stringify(warn.mock.calls)).toContain("up to its 'flushdb' stay");
    warn.mockRestore();
    expect(cutsOf(node)).toBe(1);
    expect(metricsText(metricsSource(node.server))).toContain('\nholdfast_cut_records_total 1\n');
  });

  test('a cut is not counted again when the log is replayed', () => {
    const node = ManualNode.leader(...STEPS);
    node
      .connect()
      .sendBytes(commandFrame(['EVAL', `redis.call('SET', 'a', 1) redis.call('SWAPDB', 1, 2) ${ENDLESS}`, 0]));
    node.clock.pass(1);
    ManualNode.replayTo = 100;
    node.commitAll();
    expect([node.machine.keyspace.database(0).size, cutsOf(node)]).toEqual([1, 0]);
  });

  test('a node warns while record-seconds-max is less than twice the time of a whole budget', () => {
    const node = ManualNode.leader();
    const warn = vi.spyOn(node.server.log, 'warn');
    node.clock.pass(200);
    ask(node, ['CONFIG', 'SET', 'script-steps-max', 1e9]);
    node.clock.pass(500);
    const fields = warn.mock.calls.filter(([, line]) => line.startsWith('record-seconds-max')).map(([each]) => each);
    warn.mockRestore();
    expect(fields).toEqual([{ seconds: 120, neededSeconds: 200 }]);
  });
});

describe('bytes', () => {
  const BYTES = ['--script-bytes-max', '1mb'];
  const VALUE = 'v'.repeat(100 * KiB);
  const STORES = ['EVAL', "for i = 1, 50 do redis.call('SET', 'k', ARGV[1]) end return 1", 0, VALUE];
  const HOLDS = ['EVAL', "redis.call('SET', 'k', 1) return #('x'):rep(700000)", 0];

  test("a call's arguments are given back", () => {
    expect(ask(ManualNode.leader(...BYTES), STORES)).toBe(':1\r\n');
  });

  test('a joined string that a call makes V8 copy still counts, and so do too many arguments at once', () => {
    const node = ManualNode.leader(...BYTES);
    const keeps = "local t = {} for i = 1, 50 do t[i] = ARGV[1] .. i redis.call('EXISTS', t[i]) end";
    expect(ask(node, ['EVAL', keeps, 0, VALUE])).toContain('budget of memory');
    const repeats = "local t = {} for i = 1, 50 do t[i] = ARGV[1] end redis.call('EXISTS', unpack(t))";
    expect(ask(node, ['EVAL', repeats, 0, VALUE])).toContain('budget of memory');
  });

  test('each script of a transaction has its own, and a write adds none', () => {
    const node = ManualNode.leader(...BYTES);
    expect(exec(node, HOLDS, HOLDS, HOLDS)).toBe(`*3\r\n${':700000\r\n'.repeat(3)}`);
    expect(ask(node, ['EVAL', "redis.call('SET', 'k', 2) return #('x'):rep(1100000)", 0])).toMatch(
      /budget of memory .* undone/,
    );
  });

  test('fresh bytes cost steps, so a transaction cannot keep the collector busy for ever', () => {
    const node = ManualNode.leader(...BYTES, '--script-steps-max', '100000');
    const tables = ['EVAL', 'for i = 1, 6000 do local t = {} end return 1', 0];
    expect(exec(node, tables)).toBe('*1\r\n:1\r\n');
    expect(exec(node, tables, tables, tables)).toMatch(/^-EXECABORT .* Script used up its budget of steps/);
  });
});

describe('work', () => {
  const document = (bytes: number): string => JSON.stringify(Array<string>(bytes / 16).fill('x'.repeat(13)));

  /** Returns a node whose records may do little work. */
  function narrow(): Harness {
    const node = new Harness();
    node.context.work.unitsMax = 20_000;
    return node;
  }

  test('a transaction that runs out of work after a write is undone', () => {
    const node = ManualNode.leader();
    ask(node, ['JSON.SET', 'j', '$', document(MiB / 4)]);
    // The budget has room for one of the commands, and for some more once that has written.
    node.machine.listener!.starts = (context) => void (context.work.unitsMax = 10_000);
    const appends = (count: number): string => exec(node, ...Array<Arg[]>(count).fill(['JSON.ARRAPPEND', 'j', '.', 1]));
    expect(appends(4)).toMatch(/^\*4\r\n(?::\d+\r\n){4}$/);
    const digest = node.machine.keyspace.digest();
    expect(appends(8)).toMatch(/^-EXECABORT .* LIMIT too much work on JSON documents/);
    expect([node.machine.keyspace.digest(), cutsOf(node)]).toEqual([digest, 0]);
  });

  test('the last of repeated names counts', () => {
    const node = narrow();
    node.run('JSON.SET', 'j', '$', '{"a":{"b":1,"bb":2},"c":[],"a":{"b":3,"c":4,"b":5}}');
    expect(node.run('JSON.GET', 'j')).toBe('{"a":{"b":5,"c":4},"c":[]}');
  });

  test('a command that has changed nothing gets the plain error', () => {
    expect(narrow().wire('JSON.SET', 'j', '$', document(MiB))).toMatch(/transaction or script\r\n$/);
  });
});

test.each(['CHANNELS', 'NUMSUB', 'NUMPAT', 'SHARDCHANNELS', 'SHARDNUMSUB'])(
  'PUBSUB %s is refused in a script',
  (what) => {
    const reply = new Harness().wire('EVAL', "return redis.call('PUBSUB', ARGV[1])", 0, what);
    expect(reply).toContain('-ERR This Redis command is not allowed from script');
  },
);
