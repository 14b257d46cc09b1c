// Writes that change nothing are answered without the log, as linearizable reads, and with the log's own replies.
import { describe, expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { sha1Hex } from '../../../src/base/sha.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { KEY_BYTES_MAX } from '../../../src/store/keyspace/record.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { type Make, READS, UNORDERED_READS, type Arg, WRITES } from '../../snapshots/any-command.ts';
import { anyScript } from '../../snapshots/any-script.ts';
import { ManualNode, type ManualSocket, resp } from '../manual-node.ts';

const PEEK = "return redis.call('GET', KEYS[1])";
const BUY = `local left = tonumber(redis.call('GET', KEYS[1]))
if left == 0 then return -1 end
return redis.call('DECR', KEYS[1])`;
/** Unlike the digest, this leaves out expired keys. A try has them deleted, as any read does, and a logged script not. */
const CONTENTS = `local keys, all = redis.call('KEYS', '*'), {}
table.sort(keys)
for i, key in ipairs(keys) do all[i] = {key, redis.call('DUMP', key), redis.call('PEXPIRETIME', key)} end
return all`;
const NIL = '$-1\r\n';

const latin1 = (arg: Arg): string => (arg instanceof Uint8Array ? Buffer.from(arg).toString('latin1') : `${arg}`);
const frame = (args: readonly Arg[]): Uint8Array => resp(args.map(latin1));
const script = (source: string, key = 'k'): Arg[] => ['EVAL', source, 1, key];
const stat = (node: ManualNode, name: string): string | undefined =>
  new RegExp(`^${name}:(.*)\r`, 'm').exec(node.server.info(undefined, ['everything']))?.[1];

class Caller {
  readonly node: ManualNode;
  readonly socket: ManualSocket;

  constructor(node = ManualNode.leader()) {
    this.node = node;
    this.socket = node.connect();
  }

  send(...commands: (readonly Arg[])[]): void {
    this.socket.sendBytes(...commands.map(frame));
  }

  /** Commits whatever is on its way to the log, and returns the number of records. */
  commit(): number {
    const { node } = this;
    let records = node.commitAll().reduce((sum, count) => sum + count, 0);
    for (let [forward] = node.forwards; forward !== undefined; [forward] = node.forwards) {
      records += forward.count;
      node.commitForward(forward);
    }
    return records;
  }

  /** Returns the reply, and whether the command was logged. */
  ask(...args: readonly Arg[]): [reply: string, way: 'logged' | 'tried'] {
    this.send(args);
    if (this.waitsForIndex) this.node.answerRead();
    const records = this.commit();
    return [this.socket.take(), records > 0 ? 'logged' : 'tried'];
  }

  /** Runs a script often enough for the longest wait that a try may take. */
  teach(args: readonly Arg[]): this {
    for (let i = 0; i < 32; i++) this.ask(...args);
    return this;
  }

  get waitsForIndex(): boolean {
    return this.node.outbox.some(({ type }) => type === 'read-index');
  }
}

describe('on the leader', () => {
  test('an empty pop and a lock that is taken need no log', () => {
    const caller = new Caller();
    expect(caller.ask('LPOP', 'jobs')).toEqual([NIL, 'tried']);
    caller.ask('RPUSH', 'jobs', 'a');
    expect(caller.ask('LPOP', 'jobs')).toEqual(['$1\r\na\r\n', 'logged']);
    expect(caller.ask('SET', 'lock', 'a', 'PX', 100, 'NX')).toEqual(['+OK\r\n', 'logged']);
    expect(caller.ask('SET', 'lock', 'b', 'PX', 100, 'NX')).toEqual([NIL, 'tried']);
    expect(caller.ask('SET', 'lock', 'NX', 'IFEQ', 'a')).toEqual(['+OK\r\n', 'logged']);
    expect(caller.ask('SET', 'lock', 'c', 'IFEQ', 'NX')).toEqual(['+OK\r\n', 'logged']);
    expect(stat(caller.node, 'unlogged_writes')).toBe('2');
  });

  test('a lock that has expired by the clock, but not by the log, is free', () => {
    const caller = new Caller();
    caller.ask('SET', 'lock', 'a', 'NX', 'PX', 100);
    caller.node.clock.pass(200);
    expect(caller.ask('SET', 'lock', 'b', 'NX')).toEqual(['+OK\r\n', 'logged']);
  });

  test('a shop is logged while it sells, and again once it has new stock', () => {
    const caller = new Caller();
    caller.ask('SET', 'k', 1);
    expect([1, 2, 3].map(() => caller.ask(...script(BUY)))).toEqual([
      [':0\r\n', 'logged'],
      [':-1\r\n', 'logged'],
      [':-1\r\n', 'tried'],
    ]);
    expect(caller.ask('EVALSHA', sha1Hex(BUY).toUpperCase(), 1, 'k')).toEqual([':-1\r\n', 'tried']);
    caller.ask('SET', 'k', 100);
    expect(caller.ask(...script(BUY))).toEqual([':99\r\n', 'logged']);
    for (let i = 0; i < 20; i++) caller.ask(...script(BUY));
    expect(stat(caller.node, 'stopped_tries')).toBe('8');
    // A try that stops is counted nowhere else.
    expect(stat(caller.node, 'cmdstat_get')).toMatch(/^calls=25,/);
    expect(stat(caller.node, 'cmdstat_eval')).toMatch(/^calls=24,/);
    expect(stat(caller.node, 'keyspace_hits')).toBe('2');
  });

  test('a function is tried like a script', () => {
    const caller = new Caller();
    caller.ask(
      'FUNCTION',
      'LOAD',
      "#!lua name=l\nredis.register_function('f', function(k) return redis.call('LPOP', k[1]) end)",
    );
    expect([1, 2].map(() => caller.ask('FCALL', 'f', 1, 'k')[1])).toEqual(['logged', 'tried']);
    caller.ask('RPUSH', 'k', 'a');
    expect(caller.ask('FCALL', 'f', 1, 'k')).toEqual(['$1\r\na\r\n', 'logged']);
  });

  test.for([
    "pcall(redis.call, 'SET', 'out', 1)",
    "redis.pcall('SET', 'out', 1)",
    "xpcall(function() redis.call('SET', 'out', 1) end, function() end)",
    "coroutine.resume(coroutine.create(function() redis.call('SET', 'out', 1) end))",
    "pcall(coroutine.wrap(function() redis.call('SET', 'out', 1) end))",
    "redis.call('TIME')",
    'math.random()',
    "redis.call('RANDOMKEY')",
    "redis.call('PUBLISH', 'news', 1)",
  ])('no script gets past the stop at %s', (call) => {
    const args = script(`if redis.call('EXISTS', KEYS[1]) == 1 then ${call} end return 1`);
    const caller = new Caller().teach(args);
    caller.ask('SET', 'k', 1);
    expect(caller.ask(...args)).toEqual([':1\r\n', 'logged']);
  });

  test.for(['math.random() < 0.25', "redis.call('SRANDMEMBER', 'four') == 'a'"])(
    'a script that writes if %s does so in a quarter of its runs',
    (condition) => {
      const caller = new Caller();
      caller.ask('SADD', 'four', 'a', 'b', 'c', 'd');
      for (let run = 0; run < 400; run++) caller.ask(...script(`if ${condition} then redis.call('INCR', KEYS[1]) end`));
      expect(Math.abs(Number(caller.ask('INCRBY', 'k', 0)[0].slice(1)) - 100)).toBeLessThan(30);
    },
  );

  test('a key that is too long gets the same error in a try', () => {
    const args = script(`return redis.pcall('DEL', string.rep('k', ${KEY_BYTES_MAX + 1}))`);
    const caller = new Caller();
    const [reply] = caller.ask(...args);
    expect(reply).toMatch(/^-ERR .*key/);
    expect([caller.ask(...args), caller.node.threw]).toEqual([[reply, 'tried'], []]);
  });

  test('a script that meets an expired key is logged, so that the key never comes back', () => {
    const caller = new Caller().teach(script(PEEK));
    caller.ask('SET', 'k', 1, 'PX', 100);
    caller.node.clock.pass(200);
    expect(caller.ask(...script(PEEK))).toEqual([NIL, 'logged']);
  });

  test('a try leaves the state alone, yet its script stays among the last 500', () => {
    const caller = new Caller().teach(script(PEEK));
    caller.ask(...script('return 0'));
    const digest = caller.node.machine.digest();
    expect(caller.ask(...script(PEEK))[1]).toBe('tried');
    expect(caller.node.machine.digest()).toEqual(digest);
    for (let i = 1; i < 1200; i++) {
      caller.ask(...script(`return ${i}`));
      if (i % 100 === 0) expect(caller.ask('EVALSHA', sha1Hex(PEEK), 1, 'k')[0]).toBe(NIL);
    }
  });

  test('ONCE, a pop that waits, and whatever MONITOR watches are logged', () => {
    const caller = new Caller();
    expect(caller.ask('HOLDFAST', 'ONCE', `${caller.node.clock.wallMs()}-id`, 'LPOP', 'k')).toEqual([NIL, 'logged']);
    expect(new Caller(caller.node).ask('BLPOP', 'k', 0)).toEqual(['', 'logged']);
    const monitor = caller.node.connect();
    monitor.send('MONITOR');
    expect(caller.ask('LPOP', 'k')).toEqual([NIL, 'logged']);
    expect(monitor.take()).toContain('"LPOP" "k"');
  });

  test('a denial inside a script is in ACL LOG once', () => {
    const admin = new Caller();
    const args = script("redis.pcall('GET', 'secret') return 1");
    admin.ask('ACL', 'SETUSER', 'app', 'on', 'nopass', '~k', '+@all');
    admin.teach(args);
    const app = new Caller(admin.node);
    app.ask('AUTH', 'app', 'any');
    expect(app.ask(...args)).toEqual([':1\r\n', 'logged']);
    expect(admin.ask('ACL', 'LOG')[0]).toContain('count\r\n:1\r\n');
  });

  test('a pipeline keeps its order, and gets one entry', () => {
    const caller = new Caller().teach(script(PEEK));
    caller.send(['SET', 'k', 1], script(PEEK), ['DEL', 'k'], script(PEEK), ['RPUSH', 'q', 'a'], ['LPOP', 'q']);
    expect(caller.node.commitAll()).toEqual([6]);
    expect(caller.socket.take()).toBe(`+OK\r\n$1\r\n1\r\n:1\r\n${NIL}:1\r\n$1\r\na\r\n`);
  });

  test('a connection that always has a script under way leaves the log too', () => {
    const caller = new Caller();
    caller.ask(...script(PEEK));
    caller.send(['SET', 'other', 1], ...Array.from({ length: 40 }, () => script(PEEK)));
    const [first] = caller.node.proposals;
    caller.send(script(PEEK));
    // Only the first entry commits, so the connection is not idle.
    caller.node.commitOne(first!);
    caller.send(script(PEEK), script(PEEK));
    expect(caller.commit()).toBe(1);
    expect(caller.socket.take()).toBe(`+OK\r\n${NIL.repeat(43)}`);
  });

  test('a leader without its lease first asks the others', () => {
    const caller = new Caller();
    caller.node.cell.leaseUntilMs = 0;
    caller.send(['LPOP', 'k']);
    expect([caller.socket.take(), caller.waitsForIndex]).toEqual(['', true]);
  });
});

describe('on a follower', () => {
  function follower(): Caller {
    const node = ManualNode.follower();
    node.clock.pass(100);
    expect(node.engine.isBehind).toBe(false);
    return new Caller(node);
  }

  test('a try waits for the read index at every read level, and sees what was committed until then', () => {
    const caller = follower();
    caller.ask('HOLDFAST', 'READ', 'eventual');
    caller.send(['GET', 'q'], ['LPOP', 'q']);
    expect(caller.socket.take()).toBe(NIL);
    new Caller(caller.node).send(['RPUSH', 'q', 'a']);
    caller.commit();
    caller.node.answerRead();
    expect([caller.commit(), caller.socket.take()]).toEqual([1, '$1\r\na\r\n']);
  });

  test('a read index serves the scripts that had arrived, and no later one', () => {
    const caller = follower().teach(script(PEEK));
    caller.send(script(PEEK), script(PEEK));
    caller.send(script(PEEK));
    caller.node.answerRead();
    expect([caller.socket.take(), caller.waitsForIndex]).toEqual([NIL + NIL, true]);
    caller.node.answerRead();
    expect([caller.socket.take(), caller.commit()]).toEqual([NIL, 0]);
  });

  test('a write behind an empty pop does not wait for a read index', () => {
    const caller = follower();
    caller.send(['DEL', 'k'], ['SET', 'k', 1]);
    expect([caller.waitsForIndex, caller.commit()]).toEqual([false, 2]);
  });

  test('without a read index the command goes to the log', () => {
    const caller = follower();
    caller.send(['LPOP', 'k']);
    caller.node.clock.pass(2100);
    expect([caller.commit(), caller.socket.take()]).toEqual([1, NIL]);
  });

  test('a right that is taken away during the wait counts', () => {
    const admin = follower();
    admin.ask('ACL', 'SETUSER', 'app', 'on', 'nopass', '~*', '+@all');
    const app = new Caller(admin.node);
    app.ask('AUTH', 'app', 'any');
    app.send(['LPOP', 'k']);
    admin.send(['ACL', 'SETUSER', 'app', '-lpop']);
    admin.commit();
    while (app.waitsForIndex) app.node.answerRead();
    app.commit();
    expect(app.socket.take()).toMatch(/^-NOPERM /);
  });
});

test('any command or script gets the reply of a node that logs everything, and leaves the same data', () => {
  const seed = freshSeed();
  const random = new Prng(seed, 87);
  const [trying, logging] = [new Caller(), new Caller()];
  logging.node.connect().send('MONITOR');
  const declared = DEFINITION.table.specs.filter(({ changesNothing }) => changesNothing).map(({ name }) => name);
  // Random draws differ between a try and the log, and so does the moment at which an expired key is deleted.
  const isSettled = (name: string): boolean =>
    !/rand|spop|^object|^memory|^dbsize|^keys/.test(name) && !UNORDERED_READS.has(name);
  const makes = (all: Readonly<Record<string, Make>>, names = Object.keys(all)): Make[] =>
    names.filter(isSettled).map((name) => all[name]!);
  const fills = makes(WRITES, ['set', 'rpush', 'zadd', 'sadd', 'hset', 'pexpire', 'hpexpire', 'del', 'del']);
  const writes = makes(WRITES, declared);
  const passed = new Set<string>();
  const both = (args: readonly Arg[]): void => {
    const nextMs = Math.max(trying.node.clock.nowMs, logging.node.clock.nowMs) + 5;
    for (const { node } of [trying, logging]) node.clock.pass(nextMs - node.clock.nowMs);
    const [[reply, way], [expected]] = [trying.ask(...args), logging.ask(...args)];
    if (way === 'tried') passed.add(latin1(args[0]!).toLowerCase());
    expect(reply, `seed ${seed}: ${args.map(latin1).join(' ')}`).toBe(expected);
  };
  for (let i = 0; i < 1000; i++) {
    const at = { random, timeMs: trying.node.clock.wallMs(), appliedIndex: 1 };
    for (const make of [random.pick(fills), random.pick(writes), random.pick(writes)]) both(make(at));
    const source = anyScript(at, random.chance(0.5) ? writes : makes(READS));
    if (i % 4 === 0 && !/math\.random|TIME|tostring\(\{/.test(source))
      for (let run = 0; run < 2; run++) both(['EVAL', source, 0]);
    if (i % 100 === 0) both(['FLUSHALL']);
    both(['EVAL_RO', CONTENTS, 0]);
  }
  expect([...declared.filter(isSettled), 'eval'].filter((name) => !passed.has(name))).toEqual([]);
  expect(trying.node.threw).toEqual([]);
});

test.for([
  ['noeviction', '1gb'],
  ['allkeys-lru', '0'],
  ['allkeys-lru', '1gb'],
] as const)("under %s and maxmemory %s, a follower's attempt at a taken lock is tried", ([policy, limit]) => {
  const caller = new Caller(ManualNode.follower('--maxmemory-policy', policy, '--maxmemory', limit));
  caller.node.clock.pass(100);
  caller.ask('SET', 'lock', 'a');
  expect(caller.ask('SET', 'lock', 'b', 'NX')).toEqual([NIL, 'tried']);
});
