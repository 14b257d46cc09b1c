// `reliable-pops` on one node: which pops are kept, what confirms them, and how their elements return.
import { describe, expect, test } from 'vitest';
import type { SessionView } from '../../../src/server/sessions/session-view.ts';
import { ManualNode } from '../manual-node.ts';
import { JOBS, pass, queues, RELIABLE, Worker } from './workers.ts';

const POPS = [
  'LPOP q',
  'RPOP q',
  'LPOP q 3',
  'RPOP q 9',
  'BLPOP none q 0',
  'BRPOP q 0',
  'LMPOP 2 none q LEFT COUNT 2',
  'BLMPOP 0 1 q RIGHT COUNT 3',
  'ZPOPMIN qz',
  'ZPOPMAX qz 9',
  'BZPOPMIN qz 0',
  'BZPOPMAX qz 0',
  'ZMPOP 1 qz MAX COUNT 2',
  'BZMPOP 0 1 qz MIN COUNT 4',
];

const infoOf = ({ server }: ManualNode, name: string): number =>
  Number(new RegExp(`^${name}:(.*)\r$`, 'm').exec(server.info(undefined, ['all']))![1]);

test('the cases cover every command that pops', () => {
  const declared = queues().node.machine.table.specs.filter((spec) => spec.popsElements === true);
  // script-pops.test.ts and moves.test.ts have these.
  const others = ['eval', 'evalsha', 'fcall', 'lmove', 'blmove', 'rpoplpush', 'brpoplpush'];
  expect(new Set([...POPS.map((pop) => pop.split(' ')[0]!.toLowerCase()), ...others])).toEqual(
    new Set(declared.map(({ name }) => name)),
  );
});

describe.each(POPS)('%s', (pop) => {
  test('is undone exactly after a reset', () => {
    const { kept, list, other, worker } = queues();
    const both = () => [list(), other.ask('ZRANGE qz 0 -1 WITHSCORES')];
    const before = both();
    worker.ask(pop);
    expect(both()).not.toEqual(before);
    worker.reset();
    expect(both()).toEqual(before);
    expect([kept.size, kept.bytes]).toEqual([0, 0]);
  });

  test('replies as without the setting', () => {
    const plain = queues();
    plain.other.ask('CONFIG', 'SET', 'reliable-pops', 'none');
    expect(queues().worker.ask(pop)).toEqual(plain.worker.ask(pop));
    expect(plain.kept.size).toBe(0);
  });
});

describe('a pop is confirmed', () => {
  test('by later input, in an entry that is logged anyway', () => {
    const { kept, list, node, worker } = queues();
    worker.ask('LPOP q');
    worker.send('SET k v');
    expect(node.commitAll()).toEqual([2]);
    expect(kept.size).toBe(0);
    worker.reset();
    expect(list()).toEqual(['b', 'c', 'd']);
  });

  test('by later input even if a reset comes before the record', () => {
    const { list, node, worker } = queues();
    worker.ask('LPOP q');
    worker.ask('PING');
    worker.reset();
    pass(node, 2000);
    expect(list()).toEqual(['b', 'c', 'd']);
  });

  test.each([
    ['the client', (worker: Worker) => worker.leave()],
    ['the node', (worker: Worker) => (worker.node.server.sessions.get(2)!.close(), worker.node.clock.endTurn())],
  ])('by an orderly close of %s', (_, close) => {
    const { kept, list, node, worker } = queues();
    worker.ask('LPOP q');
    close(worker);
    pass(node, 200);
    expect([node.server.sessions.size, kept.size, list()]).toEqual([1, 0, ['b', 'c', 'd']]);
  });

  test('by an orderly close of the node that lingers, although a client with TLS may answer it with a reset', () => {
    const { list, node, worker } = queues();
    Object.assign(worker.socket, { isTls: true });
    worker.ask('LPOP q');
    node.server.sessions.get(2)!.drain();
    node.server.flush();
    expect(worker.socket.closing).toBe(true);
    worker.reset();
    expect(list()).toEqual(['b', 'c', 'd']);
  });

  test('by a second of silence, and not earlier', () => {
    const { kept, node, worker } = queues();
    worker.ask('LPOP q');
    pass(node, 950);
    expect(kept.size).toBe(1);
    pass(node, 300);
    expect(kept.size).toBe(0);
  });

  test('by a second of silence after the end of the input, behind a command that may wait forever', () => {
    const { kept, node, worker } = queues();
    worker.socket.send('LPOP q', 'WAIT 9 0');
    node.commitAll();
    node.server.ended(worker.socket);
    pass(node, 1300);
    expect([worker.socket.closing, kept.size]).toEqual([false, 0]);
  });

  test('in at most one entry of its own a second', () => {
    const { kept, node, other } = queues();
    other.ask('RPUSH', 'q', ...Array.from({ length: 50 }, String));
    const workers = Array.from({ length: 50 }, () => new Worker(node));
    const idleEntries = pass(node, 2500);
    let entries = 0;
    for (const worker of workers) worker.ask('LPOP q');
    for (const worker of workers.slice(0, 18)) {
      worker.ask('PING');
      entries += pass(node, 50);
    }
    entries += pass(node, 1600);
    expect(kept.size).toBe(0);
    expect(entries).toBeLessThanOrEqual(idleEntries + 3);
  });

  test('at a clean stop, which waits for the record', () => {
    const { kept, node, worker } = queues();
    worker.ask('LPOP q');
    node.engine.gracefulStop.begin();
    node.clock.endTurn();
    expect(node.engine.policy.hasOpenWork()).toBe(true);
    node.commitAll();
    expect([kept.size, node.engine.policy.hasOpenWork()]).toEqual([0, false]);
  });

  test('without a reply if the client wants none', () => {
    const { kept, list, node, worker } = queues();
    worker.socket.send('CLIENT REPLY OFF', 'LPOP q');
    pass(node, 1500);
    expect([kept.size, list()]).toEqual([0, ['b', 'c', 'd']]);
  });
});

describe('a pop is not confirmed', () => {
  test('while the kernel has not taken its reply, whatever comes', () => {
    const { kept, list, node, worker } = queues();
    worker.socket.reads = false;
    worker.send('LPOP q');
    node.commitAll();
    worker.send('PING');
    pass(node, 15_000);
    expect(kept.size).toBe(1);
    node.server.sessions.get(2)!.close();
    pass(node, 200);
    expect(list()).toEqual(JOBS);
  });

  test('by input that came before its reply', () => {
    const { list, node, worker } = queues();
    worker.send('LPOP q');
    node.arriveCommitted();
    worker.send('PING');
    expect(worker.socket.take()).toBe('$1\r\na\r\n+PONG\r\n');
    worker.reset();
    expect(list()).toEqual(JOBS);
  });

  test('by an end of input that is followed by a reset: the client had gone', () => {
    const { list, node, worker } = queues();
    worker.send('LPOP q');
    node.server.ended(worker.socket);
    node.commitAll();
    expect([worker.socket.take(), worker.socket.closing]).toEqual(['$1\r\na\r\n', false]);
    pass(node, 400);
    expect(worker.socket.closing).toBe(true);
    worker.reset();
    expect(list()).toEqual(JOBS);
  });

  test('if it blocks and its input has ended before: a proxy would take the reply without a reset', () => {
    const { kept, list, node, worker } = queues();
    worker.send('BLPOP q 0');
    worker.leave();
    pass(node, 2000);
    expect([worker.socket.take(), kept.size, kept.returnedElements, list()]).toEqual(['', 0, 1, JOBS]);
  });

  test('by one long stall of the node', () => {
    const { list, node, worker } = queues();
    worker.ask('LPOP q');
    node.clock.nowMs += 5000;
    node.clock.pass(0);
    node.commitAll();
    worker.reset();
    expect(list()).toEqual(JOBS);
  });

  test('for a client that does not read during a stop, which disconnects it', () => {
    const { list, node, worker } = queues();
    worker.socket.reads = false;
    worker.send('LPOP q');
    node.commitAll();
    node.engine.gracefulStop.begin();
    pass(node, 100);
    const { id } = node.outbox.find((message) => message.type === 'transfer')!;
    node.deliver({ type: 'transferred', id, error: 'no other member is ready' });
    pass(node, 1200);
    expect([worker.socket.closing, node.engine.policy.hasOpenWork()]).toEqual([true, false]);
    expect(node.machine.keptPops.returnedElements).toBe(1);
    node.engine.gracefulStop.refusesWrites = false;
    expect(list()).toEqual(JOBS);
  });
});

describe('a client that has left before its reply came', () => {
  /** Its reset is in the kernel, and only `end` shows it: nothing reads a socket whose input has ended. */
  function answerWithReset({ node, socket }: Worker): void {
    const resetMs = node.clock.nowMs + 50;
    socket.end = () => {
      socket.closing = true;
      const error = node.clock.nowMs >= resetMs ? new Error('EPIPE') : undefined;
      node.clock.endOfTurn(() => node.server.closed(socket, error));
    };
  }

  test.each([
    ['kills it', (session: SessionView) => session.close()],
    ['hangs up', (session: SessionView) => session.hangUp()],
  ])('loses nothing if the node then %s', (_, close) => {
    const { list, node, worker } = queues();
    worker.send('LPOP q');
    node.server.ended(worker.socket);
    node.commitAll();
    answerWithReset(worker);
    close(node.server.sessions.get(2)!);
    node.server.flush();
    pass(node, 600);
    expect([worker.socket.closing, list()]).toEqual([true, JOBS]);
  });

  test('loses nothing if it is blocked in a later command', () => {
    const { list, node, worker } = queues();
    worker.socket.send('LPOP q', 'BLPOP none 0');
    node.commitAll();
    answerWithReset(worker);
    node.server.ended(worker.socket);
    pass(node, 600);
    expect([worker.socket.closing, list()]).toEqual([true, JOBS]);
  });

  test('loses nothing if a later command takes more than a second', () => {
    const { list, node, worker } = queues();
    worker.send('LPOP q');
    node.arriveCommitted();
    worker.send('SET k v');
    node.server.ended(worker.socket);
    answerWithReset(worker);
    for (let i = 0; i < 14; i++) node.clock.pass(100);
    pass(node, 600);
    expect([worker.socket.closing, list()]).toEqual([true, JOBS]);
  });
});

test('a client that has only stopped sending gets a moment to take its reply, although it is blocked', () => {
  const { list, node, worker } = queues();
  worker.socket.reads = false;
  worker.socket.send('LPOP q', 'BLPOP none 0');
  node.commitAll();
  node.server.ended(worker.socket);
  pass(node, 100);
  expect(worker.socket.closing).toBe(false);
  worker.socket.drain();
  worker.leave();
  expect(list()).toEqual(['b', 'c', 'd']);
});

describe('a slow reader on which the node hangs up', () => {
  function hungUp(): ReturnType<typeof queues> {
    const all = queues();
    all.worker.socket.reads = false;
    all.worker.send('LPOP q');
    all.node.commitAll();
    all.node.server.sessions.get(2)!.hangUp();
    all.node.server.flush();
    return all;
  }

  test('gets its element only once', () => {
    const { list, node, worker } = hungUp();
    worker.socket.drain();
    pass(node, 200);
    expect(worker.socket.closing).toBe(true);
    node.server.closed(worker.socket);
    pass(node, 200);
    expect(list()).toEqual(['b', 'c', 'd']);
  });

  test('does not hold up a stop', () => {
    const { node } = hungUp();
    node.engine.gracefulStop.begin();
    pass(node, 100);
    const { id } = node.outbox.find((message) => message.type === 'transfer')!;
    node.deliver({ type: 'transferred', id, error: 'no other member is ready' });
    pass(node, 1200);
    expect([node.engine.policy.hasOpenWork(), node.machine.keptPops.returnedElements]).toEqual([false, 1]);
  });
});

describe('nothing is kept', () => {
  test.each([
    ['of another key', ['RPUSH other x', 'LPOP other']],
    ['in a transaction', ['MULTI', 'LPOP q', 'EXEC']],
    ['in a script', ["EVAL return(redis.call('LPOP','q')) 0"]],
    ['with an id', ['HOLDFAST ONCE 1700000001000-x LPOP q']],
    ['of a move', ['LMOVE q q2 LEFT LEFT']],
  ])('%s', (_, commands) => {
    const { kept, worker } = queues();
    expect(JSON.stringify(commands.map((command) => worker.ask(command)).at(-1))).toMatch(/"[ax]"/);
    expect(kept.size).toBe(0);
  });
});

describe('an element that returns', () => {
  test('keeps its place among those of a pipeline', () => {
    const { list, node, worker } = queues();
    worker.socket.send('LPOP q', 'RPOP q', 'LPOP q 2');
    node.commitAll();
    worker.reset();
    expect(list()).toEqual(JOBS);
  });

  test('comes back once if its client has left before the pop was applied', () => {
    const { list, node, worker } = queues();
    worker.send('BLPOP q 0');
    node.server.closed(worker.socket);
    pass(node, 1000);
    expect(list()).toEqual(JOBS);
  });

  test('serves a waiting client, whose pop is kept too', () => {
    const { kept, node, other, worker } = queues();
    const second = new Worker(node);
    for (const one of [worker, second]) one.send('BRPOP q:empty 0');
    node.commitAll();
    other.ask('LPUSH q:empty job');
    expect(worker.reply()).toEqual(['q:empty', 'job']);
    worker.reset();
    expect([second.reply(), kept.size]).toEqual([['q:empty', 'job'], 1]);
  });

  test('notifies like a push', () => {
    const { other, worker } = queues('--notify-keyspace-events', 'KA');
    worker.ask('RPOP q');
    other.ask('SUBSCRIBE __keyspace@0__:q');
    worker.reset();
    expect(other.reply()).toEqual(['message', '__keyspace@0__:q', 'rpush']);
  });

  test('comes back after a DEL, and after the setting was turned off', () => {
    const { list, other, worker } = queues();
    worker.ask('LPOP q');
    other.ask('DEL q');
    other.ask('CONFIG', 'SET', 'reliable-pops', 'none');
    worker.reset();
    expect(list()).toEqual(['a']);
  });

  test.each([
    ['FLUSHALL', 0, []],
    ['FLUSHDB', 0, []],
    ['SWAPDB 0 3', 3, JOBS],
  ])('shares the fate of its database in %s', (command, db, left) => {
    const { list, other, worker } = queues();
    worker.ask('LPOP q 4');
    other.ask(command);
    worker.reset();
    other.ask('SELECT', db);
    expect(list()).toEqual(left);
  });

  test('outlives the flush of another database', () => {
    const { list, other, worker } = queues();
    worker.ask('LPOP q');
    for (const command of ['SELECT 1', 'FLUSHDB', 'SELECT 0']) other.ask(command);
    worker.reset();
    expect(list()).toEqual(JOBS);
  });

  test('restores the TTL of a key that its pop had emptied, and leaves that of a new key', () => {
    const { other, worker } = queues();
    other.ask('PEXPIREAT q 1800000000000');
    other.ask('PEXPIREAT qz 1800000000000');
    worker.socket.send('LPOP q 4', 'ZPOPMIN qz 4');
    worker.node.commitAll();
    other.ask('ZADD qz 7 a');
    worker.reset();
    expect([other.ask('PEXPIRETIME q'), other.ask('PTTL qz')]).toEqual([1_800_000_000_000, -1]);
    expect([other.ask('ZSCORE qz a'), other.ask('ZCARD qz')]).toEqual(['7', 4]);
  });

  test('is counted as lost if its key has another type', () => {
    const { kept, node, other, worker } = queues();
    worker.ask('LPOP q 2');
    other.ask('SET q text');
    worker.reset();
    expect([other.ask('GET q'), kept.size, infoOf(node, 'kept_elements_lost')]).toEqual(['text', 0, 2]);
  });

  test('comes back in order from a pop of many blocks, above maxmemory too', () => {
    const { list, node, other, worker } = queues();
    other.ask('EVAL', "for i = 1, 20000 do redis.call('RPUSH', 'q', i .. string.rep('x', i % 50)) end", 0);
    const before = list();
    const usedBytes = infoOf(node, 'used_memory');
    worker.ask('LPOP q 30000');
    expect(infoOf(node, 'kept_pops_bytes')).toBeGreaterThan(500_000);
    expect(infoOf(node, 'used_memory')).toBeGreaterThan(usedBytes - 100_000);
    other.ask('CONFIG SET maxmemory 1');
    worker.reset();
    expect(list()).toEqual(before);
    expect(infoOf(node, 'kept_elements_returned')).toBe(20_004);
  });
});

test('a follower sends confirmations with its next batch', () => {
  const node = ManualNode.follower(...RELIABLE);
  const worker = new Worker(node);
  const counts = ['RPUSH q a b', 'LPOP q', 'LPOP q'].map((command) => {
    worker.send(command);
    const [forward] = node.forwards;
    node.commitForward(forward!);
    return forward!.count;
  });
  expect([counts, node.machine.keptPops.size]).toEqual([[1, 1, 2], 1]);
});

test('a lone worker never waits for a batch to gather', () => {
  const { node, worker } = queues();
  for (const _ of JOBS) {
    worker.send('LPOP q');
    expect(node.proposals).toHaveLength(1);
    worker.reply();
  }
});

test('no confirmation rides behind a checkpoint, where no snapshot could be made then', () => {
  const { kept, node, other, worker } = queues();
  other.ask('RPUSH', 'q', ...Array.from({ length: 1000 }, String));
  const before = node.machine.lastCheckpointIndex;
  while (node.machine.lastCheckpointIndex === before) {
    expect(worker.ask('LPOP q')).not.toBeNull();
    worker.ask('PING');
    node.clock.pass(100);
    const [first] = node.proposals;
    if (first !== undefined) node.commitOne(first);
  }
  expect([node.machine.isAtCheckpoint, kept.size]).toEqual([true, 1]);
});
