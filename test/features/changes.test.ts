// HOLDFAST CHANGES on one node: what a change says, where a reply ends, who waits, and who sees what.
import { describe, expect, onTestFinished, test } from 'vitest';
import { MiB } from '../../src/base/limits.ts';
import { Prng } from '../../src/base/prng.ts';
import { parseReplies, plain, type RespValue } from '../../src/resp/reply-parser.ts';
import { OneNode } from '../commands/one-node.ts';
import { feedOf } from '../lib/features.ts';
import { freshSeed } from '../lib/seeds.ts';
import { ManualNode, type ManualSocket, resp } from '../server/manual-node.ts';
import { RARE, type Arg, WRITES } from '../snapshots/any-command.ts';

type Change = [string, number, number | null, string | null, string, string | null, string[] | null, ...unknown[]];
type Answer = [next: string, changes: Change[], more: number];

const DEBUG = '--enable-debug-command';

const parsed = (text: string): RespValue[] => parseReplies(Buffer.from(text, 'latin1'));

function send(node: ManualNode, client: ManualSocket, ...commands: string[]): string {
  client.send(...commands);
  while (node.commitAll().length > 0);
  return client.take();
}

const answerOf = (text: string): Answer => plain(parsed(text)[0]!) as Answer;

class Consumed {
  readonly node: ManualNode;
  readonly consumer: ManualSocket;
  readonly writer: ManualSocket;
  position: string;

  constructor(...directives: string[]) {
    this.node = ManualNode.leader(...directives); // at most 4: two directives
    this.consumer = this.node.connect();
    this.writer = this.node.connect();
    [this.position] = answerOf(this.ask('$'));
  }

  ask(rest: string): string {
    return send(this.node, this.consumer, `HOLDFAST CHANGES FROM ${rest}`);
  }

  write(...commands: string[]): string {
    return send(this.node, this.writer, ...commands); // at most 16: a test's commands
  }

  read(options = ''): Change[] {
    const [next, changes] = answerOf(this.ask(`${this.position} ${options}`.trim()));
    this.position = next;
    return changes;
  }

  /** Returns database, event and command of the next changes. */
  lines(options = ''): string[] {
    return this.read(options).map(([, , db, , event, , command]) => `${db} ${event}: ${command?.join(' ')}`);
  }
}

describe('a change', () => {
  test('has its position, time, database, user, event, key and command; VALUES adds the state after it', () => {
    const feed = new Consumed();
    feed.write('SELECT 3', 'SET a 41', 'INCR a', 'RPUSH l x y', 'DEL l');
    const { timeMs, appliedIndex } = feed.node.server.engine.machine;
    const head = (record: number): unknown[] => [
      feed.position.replace(/^\d+-\d+/, `${appliedIndex}-${record}`),
      timeMs,
      3,
      'default',
    ];
    expect(feed.read('VALUES')).toEqual([
      [...head(1), 'set', 'a', ['SET', 'a', '41'], 'string', 2, '41'],
      [...head(2), 'incr', 'a', ['INCR', 'a'], 'string', 2, '42'],
      [...head(3), 'rpush', 'l', ['RPUSH', 'l', 'x', 'y'], 'list', 2, null],
      [...head(4), 'del', 'l', ['DEL', 'l'], 'none', 0, null],
    ]);
  });

  test('names one key, so commands on several are taken apart', () => {
    const feed = new Consumed();
    feed.write('MSET a 1 b 2', 'RENAME a c', 'RPUSH l x y', 'LMOVE l m LEFT RIGHT', 'SADD s 1', 'SMOVE s t 1');
    expect(feed.lines().toSorted()).toEqual(
      [
        ...['mset: SET a 1', 'mset: SET b 2', 'rename: DEL a', 'rename: SET c 1', 'rpush: RPUSH l x y'],
        ...['lmove: LPOP l', 'lmove: RPUSH m x', 'sadd: SADD s 1', 'smove: SREM s 1', 'smove: SADD t 1'],
      ]
        .map((line) => `0 ${line}`)
        .toSorted(),
    );
  });

  test('by HOLDFAST ONCE is there once, as the command itself', () => {
    const feed = new Consumed();
    const once = `HOLDFAST ONCE ${feed.node.clock.wallMs()}-a INCR n`;
    feed.write(once, once);
    expect(feed.lines()).toEqual(['0 incr: INCR n']);
  });

  test('is left by nothing that fails or changes no key', () => {
    const feed = new Consumed();
    feed.write('SET a x');
    const before = feed.read()[0]![0];
    feed.write('INCR a', 'DEL nosuch', 'SETNX a 2', 'ACL SETUSER u on', 'CONFIG SET maxmemory 1gb');
    expect(feed.read()).toEqual([]);
    expect(Number.parseInt(feed.position)).toBeGreaterThan(Number.parseInt(before) + 1);
  });

  test('to whole databases has no key and passes every pattern; an expiry and a served waiter have no user', () => {
    const feed = new Consumed();
    feed.write('SET a 1', 'SWAPDB 0 1', 'SELECT 1', 'FLUSHDB', 'SET b 1', 'FLUSHALL');
    expect(feed.lines('MATCH nosuch')).toEqual([
      'null swapdb: SWAPDB 0 1',
      '1 flushdb: FLUSHDB',
      'null flushall: FLUSHALL',
    ]);
    send(feed.node, feed.node.connect(), 'BLPOP q 0');
    feed.write('SELECT 0', 'RPUSH q job', 'SET short 1 PX 50');
    feed.node.clock.pass(100);
    feed.write('GET short');
    expect(feed.read().map(([, , , user, event, key]) => [user, event, key])).toEqual([
      ['default', 'rpush', 'q'],
      [null, 'blpop', 'q'],
      ['default', 'set', 'short'],
      [null, 'expired', 'short'],
    ]);
  });

  test('has no command if that is too large, and an overflow stands for what exceeds a record', () => {
    const feed = new Consumed();
    const write = (...args: string[]): void => {
      feed.writer.sendBytes(resp(args));
      feed.write();
    };
    feed.write(`SETRANGE a ${9 * MiB - 1} x`, 'RENAME a big');
    expect(feed.read('MATCH big VALUES')[0]!.slice(4)).toEqual(['rename', 'big', null, 'string', 9 * MiB, null]);
    write('EVAL', "local key = string.rep('k', 20000) for i = 1, 1000 do redis.call('INCR', key) end", '0');
    expect(feed.read('MATCH x').map((change) => change.slice(4))).toEqual([['overflow', null, null]]);
    feed.write('SET after 1');
    expect(feed.lines()).toEqual(['0 set: SET after 1']);
  });
});

describe('a reply', () => {
  test('never splits a record, and says whether there is more', () => {
    const feed = new Consumed();
    feed.write('MULTI', 'SET a 1', 'SET b 2', 'SET c 3', 'EXEC', 'SET d 4');
    const [next, changes, more] = answerOf(feed.ask(`${feed.position} COUNT 2`));
    expect([changes.map(([position]) => position), more]).toEqual([[next, next, next], 1]);
    expect(answerOf(feed.ask(`${next} COUNT 2`)).slice(1)).toEqual([[expect.arrayContaining(['d'])], 0]);
  });

  test('can begin at a time', () => {
    const feed = new Consumed();
    for (const key of ['a', 'b', 'c']) {
      feed.node.clock.pass(10);
      feed.write(`SET ${key} 1`);
    }
    const [, second] = feed.read();
    expect(answerOf(feed.ask(String(second![1])))[1].map((change) => change[5])).toEqual(['b', 'c']);
    expect(answerOf(feed.ask('999999999999999'))).toEqual([feed.position, [], 0]);
  });

  test('with BLOCK waits for a wanted change, and at its timeout has the position behind the others', () => {
    const feed = new Consumed();
    expect(feed.ask(`${feed.position} BLOCK 500 MATCH b*`)).toBe('');
    feed.write('SET a 1');
    expect(feed.consumer.take()).toBe('');
    feed.node.clock.pass(500);
    const [next, changes] = answerOf(feed.consumer.take());
    expect([changes, answerOf(feed.ask(next))[1]]).toEqual([[], []]);
    expect(feed.ask(`${next} BLOCK 0 MATCH b* DB 0`)).toBe('');
    feed.write('SELECT 1', 'SET b1 1', 'SELECT 0', 'SET b0 1');
    expect(answerOf(feed.consumer.take())[1].map((change) => change[5])).toEqual(['b0']);
  });

  test('for a position that the node has not reached repeats nothing from before it', () => {
    const feed = new Consumed();
    const ahead = feed.position.replace(/^\d+-0/, `${Number.parseInt(feed.position) + 1}-1`);
    expect(answerOf(feed.ask(ahead))).toEqual([ahead, [], 0]);
    expect(feed.ask(`${ahead} BLOCK 0`)).toBe('');
    feed.write('SET a 1');
    feed.write('SET b 1', 'SET c 1');
    expect(answerOf(feed.consumer.take())[1].map((change) => change[5])).toEqual(['c']);
  });

  test('has the keys and databases that the user may read', () => {
    const feed = new Consumed();
    feed.write(
      'ACL SETUSER c on nopass +holdfast|changes %R~a* %W~b* db=0 (+get ~c*)',
      'ACL SETUSER d on nopass ~* +get',
    );
    send(feed.node, feed.consumer, 'AUTH c x');
    feed.write('MSET a 1 b 2 c 3', 'RENAME b a2', 'SELECT 1', 'SET a 4', 'FLUSHDB');
    expect(feed.lines()).toEqual(['0 mset: SET a 1', '0 rename: SET a2 2']);
    expect(feed.ask(`${feed.position} BLOCK 0`)).toBe('');
    feed.write('ACL SETUSER c -@all');
    expect(feed.consumer.take()).toMatch(/^-NOPERM /);
    send(feed.node, feed.consumer, 'AUTH d x');
    expect(feed.ask('$')).toMatch(/^-NOPERM /);
  });

  test.each([
    ['0-0', 'ERR FROM needs a position'],
    ['yesterday', 'ERR FROM needs a position'],
    ['5-0@00000000', 'ERR this position is from another cluster'],
    ['$ COUNT 0', 'ERR COUNT must be'],
    ['$ BLOCK -1', 'ERR BLOCK must be'],
    ['$ DB 16', 'ERR DB index is out of range'],
    ['$ MATCH', 'ERR syntax error'],
    ['$ LIMIT 1', 'ERR syntax error'],
  ])('to FROM %s is an error', (rest, error) => {
    expect(new Consumed().ask(rest)).toContain(`-${error}`);
  });
});

describe('the buffer', () => {
  test('is bounded, and a position before it gets the oldest, from which nothing is missing', () => {
    const feed = new Consumed('--changes-buffer-bytes', '1mb');
    for (let i = 0; i < 200; i++) feed.write(`SET ${i} ${'x'.repeat(10_000)}`);
    expect(feedOf(feed.node.server).bufferBytes).toBeLessThanOrEqual(MiB);
    feed.position = /^-GONE .* the oldest position is (\S+)/.exec(feed.ask(feed.position))![1]!;
    const keys = [...feed.read(), ...feed.read()].map((change) => Number(change[5]));
    expect(keys.length).toBeGreaterThan(80);
    expect(keys).toEqual(keys.map((_, i) => 200 - keys.length + i));
  });

  test('is there only while somebody reads', () => {
    expect(feedOf(ManualNode.leader().server).recorder).toBeUndefined();
    const feed = new Consumed('--changes-idle-seconds', '2');
    feed.ask('$ BLOCK 3000');
    feed.node.clock.pass(4000);
    expect(feedOf(feed.node.server).recorder).toBeDefined();
    feed.node.clock.pass(2000);
    expect(feedOf(feed.node.server).recorder).toBeUndefined();
  });
});

test('the commands of the change stream give another node the same data, after any writes', async () => {
  const seed = Number(process.env['SEED'] ?? freshSeed());
  const random = new Prng(seed);
  const nodes = [await OneNode.start(DEBUG, 'yes'), await OneNode.start(DEBUG, 'yes')] as const;
  onTestFinished(() => nodes.forEach((node) => node.stop()));
  const [source, copy] = [nodes[0].connect(), nodes[1].connect()];
  const itemsOf = (value: RespValue): readonly RespValue[] => (value.kind === 'array' ? value.items : []);
  let [position] = answerOf((await source.wire([['HOLDFAST', 'CHANGES', 'FROM', '$']]))[0]!);
  // Two nodes have two clocks, so deadlines are left to the tests of replicas, whose commands these are.
  const isTimeless = (args: readonly Arg[]): boolean =>
    !args.some((arg) =>
      /expire|^p?setex$|^(ex|px)(at)?$|^[TN]\d+$|^restore|^xclaim|^xautoclaim|^xreadgroup/i.test(String(arg)),
    );
  const names = Object.keys(WRITES).filter(
    (name) => !/^(acl|holdfast|debug|function|script|eval|fcall|b[lrz])/.test(name),
  );
  for (let i = 0; i < Number(process.env['COMMANDS'] ?? 400); i++) {
    const name = random.pick(names);
    const { timeMs, appliedIndex } = nodes[0].server.engine.machine;
    const args = WRITES[name]!({ random, timeMs, appliedIndex });
    if (!isTimeless(args) || (RARE.has(name) && random.chance(0.9))) continue;
    await source.wire([args]);
    const [reply] = parsed((await source.wire([['HOLDFAST', 'CHANGES', 'FROM', position]]))[0]!);
    [position] = plain(reply!) as Answer;
    for (const change of itemsOf(itemsOf(reply!)[1]!).map(itemsOf)) {
      const command = itemsOf(change[6]!).map((arg) => (arg.kind === 'bulk' ? arg.bytes : ''));
      await copy.wire([['SELECT', Number(plain(change[2]!))], command]);
    }
    const [wanted, got] = await Promise.all([source, copy].map((client) => client.wire([['DEBUG', 'DIGEST']])));
    expect(wanted![0]).toMatch(/^\+[0-9a-f]{40}/);
    expect(got, `seed ${seed}, after ${args.map(String).join(' ').slice(0, 300)}`).toEqual(wanted);
  }
});
