// Kept pops when keys leave their cluster: in a switchover, a move of slots, a failover and a restore.
import { describe, expect, test, vi } from 'vitest';
import { KiB } from '../../../src/base/limits.ts';
import { SlotSet } from '../../../src/base/slot-set.ts';
import { slotOfName } from '../../../src/commands/cluster/slots.ts';
import { HOLD_MS } from '../../../src/commands/pops/kept-pops.ts';
import { RecordKind } from '../../../src/engine/machine/record-codec.ts';
import { ownershipOf } from '../../../src/features/shards/machine/part.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { SILENCE_MS } from '../../../src/server/pops/silent-nodes.ts';
import { beginNewCluster } from '../../../src/snapshots/restore/restore.ts';
import { reloaded } from '../../features/slots/manual-shards.ts';
import { pair, Regions } from '../../features/standby/regions.ts';
import { keeperOf } from '../../lib/features.ts';
import { ManualNode } from '../manual-node.ts';
import {
  beginHold,
  complaintsOf,
  type Handover,
  move,
  passOn,
  PLAIN,
  popOnOtherNode,
  QUEUE,
  stuckWorker,
  switchover,
  until,
} from './handovers.ts';
import { JOBS, pass, RELIABLE, Worker } from './workers.ts';

const LIST = `LRANGE ${QUEUE} 0 -1`;
/** A key that `reliable-pops` names, in a slot of the source that does not move. */
const STAYING = 'q{c}';

/** Fills QUEUE, PLAIN and STAYING with JOBS, and returns a client. */
function fill({ giver }: Handover): Worker {
  const client = new Worker(giver);
  for (const key of [QUEUE, PLAIN, STAYING]) client.ask('RPUSH', key, ...JOBS);
  return client;
}

async function blocked(handover: Handover, count: number, command = `BLPOP ${QUEUE} 0`): Promise<Worker[]> {
  const node = handover.giver;
  const before = node.machine.waiters.size;
  const workers = Array.from({ length: count }, () => new Worker(node));
  for (const worker of workers) worker.send(command);
  await until(handover, () => node.machine.waiters.size === before + count);
  return workers;
}

const errorCodeOf = (reply: unknown): string | undefined => (reply as { error?: string }).error?.split(' ')[0];

/** Lets workers pop without a pause until the handover is done. Every job must be delivered or arrive, once. */
async function workThrough(handover: Handover, limitMs: number): Promise<void> {
  const producer = new Worker(handover.giver);
  const jobs = Array.from({ length: 5000 }, (_, i) => String(i));
  producer.ask('RPUSH', QUEUE, ...jobs);
  const workers = [0, 1, 2].map(() => new Worker(handover.giver));
  const delivered: unknown[] = [];
  const take = (worker: Worker): boolean => {
    const reply = worker.reply();
    if (errorCodeOf(reply) === undefined) delivered.push(reply);
    return errorCodeOf(reply) === undefined;
  };
  for (const worker of workers) worker.send(`LPOP ${QUEUE}`);
  await until(handover, () => workers.every(({ hasReply }) => hasReply));
  handover.begin();
  let turn = 0;
  const work = (): boolean => {
    // Each worker takes a while for its job, so some pop is always kept.
    const worker = workers[turn++ % workers.length]!;
    if (worker.hasReply && take(worker)) worker.send(`LPOP ${QUEUE}`);
    return handover.isDone;
  };
  await until(handover, work, limitMs);
  for (const worker of workers) if (worker.hasReply) take(worker);
  expect([...delivered, ...(handover.askTaker(LIST) as string[])].toSorted()).toEqual(jobs.toSorted());
  expect(delivered.length).toBeLessThan(jobs.length);
}

describe.each([
  ['a switchover', switchover],
  ['a move', () => Promise.resolve(move())],
])('%s', (_name, make) => {
  test('waits for a kept pop, and takes its element along if it returns', async () => {
    const handover = await make();
    fill(handover);
    const worker = stuckWorker(handover.giver, `LPOP ${QUEUE} 2`);
    await beginHold(handover);
    await passOn(handover, HOLD_MS + 1000);
    expect([handover.isDone, handover.giver.machine.keptPops.hold !== undefined]).toEqual([false, true]);
    worker.reset();
    expect(await until(handover, () => handover.isDone)).toBeLessThan(300);
    expect(handover.askTaker(LIST)).toEqual(JOBS);
  });

  test('waits about a second for a worker that is busy with its job', async () => {
    const handover = await make();
    expect(fill(handover).ask(`LPOP ${QUEUE}`)).toBe('a');
    await beginHold(handover);
    expect(await until(handover, () => handover.isDone)).toBeLessThan(1500);
    expect(handover.askTaker(LIST)).toEqual(JOBS.slice(1));
  });

  test('stalls only the pops that would be kept, and then sends them to the other cluster', async () => {
    const handover = await make();
    const { giver } = handover;
    const client = fill(handover);
    const worker = stuckWorker(giver, `LPOP ${QUEUE}`);
    await beginHold(handover);
    const script = "EVAL return(redis.call('ZREM',KEYS[1],'a')) 1 qz{b}";
    const pops = [`RPOP ${QUEUE}`, `BLPOP none{b} ${QUEUE} 0`, `LMPOP 1 ${QUEUE} LEFT`, 'ZPOPMIN qz{b}', script];
    const stalled = pops.map((pop) => {
      const other = new Worker(giver);
      other.send(pop);
      return other;
    });
    const free = [`LPOP ${PLAIN}`, `RPUSH ${QUEUE} e`, `LLEN ${QUEUE}`, 'MULTI', `LPOP ${QUEUE}`, 'EXEC'];
    expect(free.map((command) => client.ask(command))).toEqual(['a', 4, 4, 'OK', 'QUEUED', ['b']]);
    await passOn(handover, 500);
    expect(stalled.filter(({ hasReply }) => hasReply)).toEqual([]);
    worker.reset();
    expect(await until(handover, () => stalled.every(({ hasReply }) => hasReply))).toBeLessThan(500);
    expect(stalled.map((other) => errorCodeOf(other.reply()))).toEqual(pops.map(() => handover.goneCode));
    await until(handover, () => handover.isDone);
    expect(handover.askTaker(LIST)).toEqual(['a', 'c', 'd', 'e']);
  });

  test.each(['leave', 'reset'] as const)(
    'ends although a client with a kept pop sends another, stops sending, and will %s',
    async (end) => {
      const handover = await make();
      const { giver } = handover;
      fill(handover);
      const worker = stuckWorker(giver, `LPOP ${QUEUE}`);
      await beginHold(handover);
      worker.send(`LPOP ${QUEUE}`);
      giver.server.ended(worker.socket);
      worker.socket.reads = true;
      worker.socket.drain();
      expect(await until(handover, () => worker.socket.closing)).toBeLessThan(1000);
      worker[end]();
      await until(handover, () => handover.isDone);
      expect(handover.askTaker(LIST)).toEqual(end === 'leave' ? JOBS.slice(2) : JOBS);
    },
  );

  test('ends under a steady stream of pops', async () => {
    await workThrough(await make(), 1000);
  });

  test('ends with many blocked workers, whose number does not add to the work of a push', async () => {
    const handover = await make();
    const { giver } = handover;
    const producer = new Worker(giver);
    const workers = await blocked(handover, 500);
    producer.ask(`RPUSH ${QUEUE} first`);
    await beginHold(handover);
    const before = giver.machine.commandsApplied;
    for (const job of JOBS) producer.ask('RPUSH', QUEUE, job);
    expect(giver.machine.commandsApplied - before).toBeLessThan(workers.length);
    expect(await until(handover, () => handover.isDone)).toBeLessThan(1500);
    expect(handover.askTaker(LIST)).toEqual(JOBS);
    expect(workers[0]!.reply()).toEqual([QUEUE, 'first']);
    const codes = new Set(workers.slice(1).map((worker) => errorCodeOf(worker.reply())));
    expect([...codes]).toEqual([handover.goneCode === 'MOVED' ? 'MOVED' : 'UNBLOCKED']);
  });

  test('lets its hold end if it dies, and the waiting clients are served in their order', async () => {
    const handover = await make();
    const { giver } = handover;
    const producer = new Worker(giver);
    const waiting = await blocked(handover, 2);
    waiting.push((await blocked(handover, 1, `BLMOVE ${QUEUE} ${PLAIN} LEFT LEFT 0`))[0]!);
    producer.ask(`RPUSH ${QUEUE} first`);
    expect(waiting.shift()!.reply()).toEqual([QUEUE, 'first']);
    await beginHold(handover);
    handover.cut();
    producer.ask('RPUSH', QUEUE, ...JOBS);
    waiting.push(new Worker(giver));
    waiting.at(-1)!.send(`LPOP ${QUEUE}`);
    const tookMs = await until(handover, () => waiting.some(({ hasReply }) => hasReply));
    expect(tookMs).toBeGreaterThan(HOLD_MS - 100);
    expect(tookMs).toBeLessThan(HOLD_MS + 1000);
    expect(waiting.map((worker) => worker.reply())).toEqual([[QUEUE, 'a'], 'b', 'c']);
    expect([handover.isDone, giver.machine.keptPops.hold]).toEqual([false, undefined]);
  });

  test.each([[[QUEUE]], [[STAYING, QUEUE]]])('closes a client that does not read its pops of %j', async (keys) => {
    const handover = await make();
    fill(handover);
    const complaints = complaintsOf(handover.giver);
    const worker = stuckWorker(handover.giver, ...keys.map((key) => `LPOP ${key}`)); // at most 2: the keys
    await beginHold(handover);
    expect(await until(handover, () => handover.isDone)).toBeLessThan(6000);
    expect([worker.socket.closing, handover.askTaker(LIST)]).toEqual([true, JOBS]);
    expect(complaints.map(([, text]) => text)).toEqual(['closing a client that does not read the reply to its pop']);
  });

  test('waits ten seconds for the pops of a lost node, and no more for its blocked clients', async () => {
    const handover = await make();
    const { giver } = handover;
    const producer = new Worker(giver);
    producer.ask(`RPUSH ${QUEUE} a b`);
    popOnOtherNode(giver, `LPOP ${QUEUE} 2`);
    popOnOtherNode(giver, `BLPOP ${QUEUE} 0`);
    await beginHold(handover);
    producer.ask(`RPUSH ${QUEUE} c d`);
    const tookMs = await until(handover, () => handover.isDone);
    expect(tookMs).toBeGreaterThan(SILENCE_MS - 1000);
    expect(tookMs).toBeLessThan(SILENCE_MS + 1500);
    expect(handover.askTaker(LIST)).toEqual(JOBS);
  });

  test('holds back nothing if no pop is kept', async () => {
    const handover = await make();
    fill(handover).ask(`LPOP ${PLAIN}`);
    handover.begin();
    await until(handover, () => {
      expect(handover.giver.machine.keptPops.hold).toBeUndefined();
      return handover.isDone;
    });
  });
});

describe('a move', () => {
  test('neither waits for the pops of other slots nor stalls them', async () => {
    const handover = move();
    const client = fill(handover);
    const [staying, worker] = [STAYING, QUEUE].map((key) => stuckWorker(handover.giver, `LPOP ${key}`));
    await beginHold(handover);
    expect(client.ask(`LPOP ${STAYING}`)).toBe('b');
    worker!.reset();
    expect(await until(handover, () => handover.isDone)).toBeLessThan(300);
    expect(staying!.socket.closing).toBe(false);
  });

  test('ends under a steady stream of pops even if each step outlasts a hold', async () => {
    await workThrough(move(HOLD_MS + 1000), 60_000);
  });

  test('sends a return into a large key, from a record that also serves a slot which stays', async () => {
    const handover = move();
    keeperOf(handover.giver.server).source.stepSize = { bytes: 4 * KiB, keys: 100, keysExamined: 100 };
    const client = fill(handover);
    client.ask('RPUSH', QUEUE, ...Array.from({ length: 200 }, (_, i) => String(i).padEnd(200, '.'))); // at most 200: fixed
    const before = client.ask(LIST);
    const worker = stuckWorker(handover.giver, `LPOP ${STAYING}`, `LPOP ${QUEUE} 2`, `RPOP ${QUEUE}`);
    await beginHold(handover);
    worker.reset();
    await until(handover, () => handover.isDone);
    expect([handover.askTaker(LIST), client.ask(`LRANGE ${STAYING} 0 -1`)]).toEqual([before, JOBS]);
  });

  test('lets pops go on once it is cancelled', async () => {
    const handover = move();
    const client = fill(handover);
    popOnOtherNode(handover.giver, `LPOP ${QUEUE}`);
    await beginHold(handover);
    client.send(`LPOP ${QUEUE}`);
    handover.shards.ask('from', 'HOLDFAST MOVESLOTS CANCEL');
    expect(await until(handover, () => client.hasReply)).toBeLessThan(HOLD_MS + 1000);
    expect([client.reply(), ownershipOf(handover.giver.machine).giving]).toEqual(['b', undefined]);
  });

  test('says why its attempt has failed if a pop stays kept, and tries again', async () => {
    const handover = move();
    const { giver } = handover;
    fill(handover);
    // The other node claims to be delivering the pop.
    const asked = vi.spyOn(giver.server.questions, 'ask');
    asked.mockImplementation((_topic, _question, done) => done({ answers: new Map([[2, 1]]) } as never));
    popOnOtherNode(giver, `LPOP ${QUEUE}`);
    await beginHold(handover);
    await until(handover, () => ownershipOf(giver.machine).fault !== undefined, 35_000);
    expect(ownershipOf(giver.machine).fault).toMatch(/^pops .* unconfirmed .*reliable-pops.*kept_pops/);
    asked.mockRestore();
    await until(handover, () => handover.isDone);
    expect(handover.askTaker(LIST)).toEqual(JOBS);
  });
});

describe('a restored shard', () => {
  /** Makes a backup while a pop of another node is kept. Returns the function that restores it. */
  function backUp(handover: Handover): () => void {
    const { giver } = handover;
    fill(handover);
    popOnOtherNode(giver, `LPOP ${QUEUE}`);
    const copy = reloaded(giver.machine);
    return () => {
      beginNewCluster(copy);
      copy.appliedIndex = giver.machine.appliedIndex--;
      giver.machine.adopt(copy);
      giver.server.applied();
    };
  }

  test('keeps its pops while its slots are closed, and returns them once they open', async () => {
    const handover = move();
    const { giver, shards } = handover;
    const { keptPops, slots } = giver.machine;
    backUp(handover)();
    pass(giver, 2 * SILENCE_MS);
    expect([slots.isOpen(slotOfName(QUEUE)), keptPops.size]).toEqual([false, 1]);
    shards.runToEnd();
    await until(handover, () => keptPops.size === 0);
    expect([shards.ask('from', LIST), keptPops.lostElements]).toEqual([JOBS, 0]);
  });

  test('drops the pops of slots that have left since, and says so', async () => {
    const handover = move();
    const { giver, shards } = handover;
    const restore = backUp(handover);
    handover.begin();
    await until(handover, () => handover.isDone);
    shards.runToEnd();
    restore();
    const complaints = complaintsOf(giver);
    shards.runToEnd();
    await until(handover, () => giver.machine.keptPops.size === 0);
    expect(JSON.stringify(complaints.at(-1))).toMatch(/q\{b\}.*another shard has the key.*are lost/);
    expect([shards.ask('from', 'DBSIZE'), handover.askTaker(LIST)]).toEqual([1, JOBS]);
  });
});

describe('a cluster that becomes a shard', () => {
  /** Returns the error of the step, if any. */
  function becomeShard(node: ManualNode, verb: string, slots: string): string | undefined {
    const step = commandFrame(['HOLDFAST', 'HANDOVER', verb, 'a', slots]);
    const done = vi.fn<(error: string | undefined) => void>();
    node.engine.submitInternal(RecordKind.command, 0, (builder) => builder.put(step, 0, step.length), done);
    node.clock.endTurn();
    node.commitAll();
    return done.mock.calls[0]![0];
  }

  /** Returns a cluster whose only element is kept, so that it has no key. */
  function emptied(db: number) {
    const node = ManualNode.leader(...RELIABLE);
    const worker = new Worker(node);
    for (const command of [`SELECT ${db}`, `RPUSH ${QUEUE} a`, `LPOP ${QUEUE}`]) worker.ask(command);
    return { node, worker };
  }

  test.each(['SHARD', 'JOIN'])('by %s counts a kept pop as a key, and serves its return', (verb) => {
    const { node, worker } = emptied(0);
    expect(becomeShard(node, verb, '8192-16383')).toMatch(/must begin as a shard with all slots/);
    expect(becomeShard(node, verb, '0-16383')).toBeUndefined();
    expect(ownershipOf(node.machine).open.size).toBe(SlotSet.ALL.size);
    worker.reset();
    expect(new Worker(node).ask(LIST)).toEqual(['a']);
  });

  test('waits for the kept pops of other databases', () => {
    const { node } = emptied(3);
    expect(becomeShard(node, 'SHARD', '0-16383')).toMatch(/database 3 has keys/);
    pass(node, 2500);
    expect(becomeShard(node, 'SHARD', '0-16383')).toBeUndefined();
  });
});

describe('a standby', () => {
  test.each(['LPOP q 2', 'RPOP q 9', 'ZPOPMAX qz 2', 'BZPOPMIN qz 0'])(
    'gets %s as a pop, and its return as a push',
    async (pop) => {
      const { regions, a, b } = await pair(...RELIABLE);
      for (const command of ['RPUSH q a b c d', 'EXPIRE q 900', 'ZADD qz -inf a 0.1 b inf c']) a.ask(command);
      const before = a.digest;
      const worker = stuckWorker(a.node, pop);
      await regions.caughtUp(b, a);
      expect([b.digest, b.node.machine.keptPops.size]).toEqual([a.digest, 0]);
      expect(b.digest).not.toBe(before);
      worker.reset();
      await regions.caughtUp(b, a);
      expect([b.digest, b.ask('PEXPIRETIME q'), b.info('follow_copies')]).toEqual([
        before,
        a.ask('PEXPIRETIME q'),
        '1',
      ]);
    },
  );

  test('knows how many pops its primary waits for, until the switchover has timed out', async () => {
    const { regions, a, b } = await pair(...RELIABLE);
    const awaited = (): string | undefined => b.info('follow_awaited_pops');
    a.ask('RPUSH q a b');
    popOnOtherNode(a.node, 'LPOP q');
    await regions.caughtUp(b, a);
    expect(awaited()).toBeUndefined();
    b.ask('HOLDFAST PROMOTE TIMEOUT 1000');
    await regions.pass(900);
    expect([awaited(), b.info('follow_link')]).toEqual(['1', 'up']);
    expect(reloaded(b.node.machine).digest()).toEqual(b.node.machine.digest());
    await regions.until('the end of the hold', () => awaited() === undefined);
    expect([a.role, b.role, a.ask('LPOP q')]).toEqual(['primary', 'follower', 'b']);
  });

  test('lacks the kept elements after a forced failover, and the fenced primary reports them', async () => {
    const { regions, a, b } = await pair(...RELIABLE);
    a.ask('RPUSH q a b c d');
    const [worker, other] = [stuckWorker(a.node, 'LPOP q 2'), stuckWorker(a.node, 'LPOP q')];
    await regions.caughtUp(b, a);
    const complaints = complaintsOf(a.node);
    b.ask('HOLDFAST PROMOTE FORCE');
    await regions.until('the fence', () => a.role === 'fenced');
    worker.reset();
    other.socket.drain();
    await regions.until('the end of all deliveries', () => !a.node.server.pops.isBusy);
    expect(complaints).toEqual([[{ elements: 3 }, expect.stringMatching(/unconfirmed popped elements .* lost/)]]);
    expect(a.node.server.info(undefined, ['stats'])).toMatch(/kept_pops:0\r[^]*returned:0\r\nkept_elements_lost:3\r/);
    expect([a, b].map((region) => region.ask('LRANGE q 0 -1'))).toEqual([['d'], ['d']]);
  });

  test('cannot be made of a cluster with kept pops without FLUSH', async () => {
    const regions = new Regions();
    const [a, b] = [regions.add('a'), regions.add('b', ...RELIABLE)];
    b.ask('RPUSH q a');
    stuckWorker(b.node, 'LPOP q');
    expect(await regions.ask(b, `HOLDFAST FOLLOW ${a.address}`)).toMatch(/this cluster has keys/);
    await regions.becomeStandby(b, a, ' FLUSH');
    expect(b.node.machine.keptPops.size).toBe(0);
  });
});

describe.each([
  ['a switchover', switchover],
  ['a move', () => Promise.resolve(move())],
])('the hold of %s that has died', (_name, make) => {
  /** Returns a node whose hold nobody renews, and a client that waits for the job which the hold keeps from it. */
  async function abandoned() {
    const handover = await make();
    const [first, waiting] = await blocked(handover, 2);
    const producer = new Worker(handover.giver);
    producer.ask(`RPUSH ${QUEUE} a`);
    await beginHold(handover);
    handover.cut();
    producer.ask(`RPUSH ${QUEUE} b`);
    first!.leave();
    expect(waiting!.hasReply).toBe(false);
    return { node: handover.giver, waiting: waiting! };
  }

  test('ends under a leader that is elected after its time', async () => {
    const { node, waiting } = await abandoned();
    node.state('follower', 2, 2);
    node.clock.pass(HOLD_MS);
    expect(node.machine.keptPops.hold).toBeDefined();
    node.state('leader', 1, 3);
    node.noop();
    pass(node, 1000);
    expect([node.machine.keptPops.hold, waiting.reply()]).toEqual([undefined, [QUEUE, 'b']]);
  });

  test('ends on an idle node that has it only from a snapshot', async () => {
    const { node } = await abandoned();
    const copy = reloaded(node.machine);
    pass(node, 2 * HOLD_MS);
    copy.appliedIndex = node.machine.appliedIndex--;
    node.machine.adopt(copy);
    node.server.applied();
    expect(node.machine.keptPops.hold).toBeDefined();
    pass(node, HOLD_MS + 1000);
    expect(node.machine.keptPops.hold).toBeUndefined();
  });
});

test('a snapshot has the hold, and the clients that wait for a held key', async () => {
  const handover = move();
  const { giver } = handover;
  await blocked(handover, 2);
  const producer = new Worker(giver);
  producer.ask(`RPUSH ${QUEUE} a`);
  await beginHold(handover);
  producer.ask(`RPUSH ${QUEUE} b`);
  const copy = reloaded(giver.machine);
  expect([copy.digest(), copy.keptPops.hold?.slots.text]).toEqual([giver.machine.digest(), String(slotOfName(QUEUE))]);
});
