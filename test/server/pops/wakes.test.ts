// Blocking pops that have waited, on keys that `reliable-pops` does not cover: the machine keeps their elements until
// the leader grants them to the client's node, or returns them.
import { afterEach, describe, expect, test } from 'vitest';
import { EntryKind, makeEntry } from '../../../src/base/entry.ts';
import { SlotSet } from '../../../src/base/slot-set.ts';
import { idTextOf, type PopId } from '../../../src/commands/pops/saved.ts';
import { PopVerdict, putClients, RecordBuilder, RecordKind } from '../../../src/engine/machine/record-codec.ts';
import { beginNewCluster } from '../../../src/snapshots/restore/restore.ts';
import { THIS_BUILD } from '../../old/build.ts';
import { LogWriter } from '../../old/log.ts';
import { BOOT, ManualNode, type ManualSocket, resp } from '../manual-node.ts';
import { pass } from './workers.ts';

const bulks = (...args: string[]): string => Buffer.from(resp(args)).toString('latin1');
const JOB = bulks('k', 'job');
const OTHER = { node: 3, boot: 9 };

afterEach(() => {
  Object.assign(ManualNode, { boot: BOOT, previous: undefined });
});

function commit(node: ManualNode, id: PopId, kind: RecordKind, fill: (builder: RecordBuilder) => void): void {
  const builder = new RecordBuilder(0, 256);
  builder.begin(kind, 2, 0, id, id.session, id.sequence);
  fill(builder);
  builder.end();
  node.commitOther(makeEntry(EntryKind.commands, node.machine.version, 1, node.clock.wallMs(), builder.take()));
}

/** Commits the command of a client, by default of another node. Returns the id of its pop. */
function run(node: ManualNode, command: string, session = 100, origin = OTHER): PopId {
  const id = { ...origin, session, sequence: 1 };
  const bytes = resp(command.split(' '));
  commit(node, id, RecordKind.command, (builder) => builder.put(bytes, 0, bytes.length));
  return id;
}

/** Commits another node's verdict on all kept pops. */
function decide(node: ManualNode, verdict: PopVerdict): void {
  const pops = [...node.machine.keptPops];
  commit(node, { ...OTHER, session: 0, sequence: 1 }, RecordKind.pops, (builder) => putClients(builder, verdict, pops));
}

function read(node: ManualNode, command = 'LRANGE k 0 -1'): string {
  const client = node.connect();
  client.send('HOLDFAST READ eventual', command);
  return client.take().slice('+OK\r\n'.length);
}

/** Removes and returns the node's messages to other engines that match. */
function takeMessages(node: ManualNode, pattern: RegExp): unknown[][] {
  return [...node.outbox].flatMap((message) => {
    const text = message.type === 'to-engine' ? Buffer.from(message.payload).toString() : '';
    if (!pattern.test(text)) return [];
    node.outbox.splice(node.outbox.indexOf(message), 1);
    return [JSON.parse(text) as unknown[]];
  });
}

function tell(node: ManualNode, from: number, ...message: unknown[]): void {
  node.deliver({ type: 'from-engine', from, payload: Buffer.from(JSON.stringify(message)) });
}

function commitForwards(node: ManualNode): void {
  while (node.forwards.length > 0) node.commitForward(node.forwards[0]!);
}

describe('the leader', () => {
  const PUSHER = { node: 2, boot: 5 };

  function isGranted(node: ManualNode, pop: PopId): boolean {
    tell(node, pop.node, 'ask', 1, 'claim-pops', idTextOf(pop));
    return takeMessages(node, /^\["answer",1,/)[0]![2] === '1';
  }

  /** Returns a leader whose push has woken a client of another node. */
  function withWake(): { node: ManualNode; pop: PopId } {
    const node = ManualNode.leader();
    const pop = run(node, 'BLPOP k 0');
    run(node, 'RPUSH k job', 1, PUSHER);
    return { node, pop };
  }

  test.each([
    ['BLPOP k 0', 'BRPOP k 0', 'BLMPOP 0 1 k LEFT COUNT 2', 'RPUSH k a b c d e', 'LRANGE k 0 -1'],
    ['BZPOPMIN k 0', 'BZPOPMAX k 0', 'BZMPOP 0 1 k MAX COUNT 2', 'ZADD k 1 a 2 b 3 c 4 d 5 e', 'ZRANGE k 0 -1'],
  ])('returns what a silent node does not claim: %s and its like', (first, second, third, push, range) => {
    const node = ManualNode.leader();
    for (const [i, command] of [first, second, third, first.replace(' k ', ' other k ')].entries())
      run(node, command, 10 + i);
    run(node, 'BLPOP other 0', 20);
    run(node, push, 1, PUSHER);
    pass(node, 9000);
    expect(read(node, range)).toBe(bulks());
    pass(node, 2000);
    const { keptPops, waiters } = node.machine;
    expect([read(node, range), keptPops.size, waiters.size]).toEqual([bulks('a', 'b', 'c', 'd', 'e'), 0, 0]);
  });

  test('ends the waits of a silent node before it returns a job, so that its next idle worker does not take it', () => {
    const node = ManualNode.leader();
    for (const session of [10, 11, 12]) run(node, 'BRPOP queue:a 0', session);
    run(node, 'LPUSH queue:a job', 1, PUSHER);
    pass(node, 12_000);
    expect([read(node, 'LRANGE queue:a 0 -1'), node.machine.waiters.size]).toEqual([bulks('job'), 0]);
  });

  test('returns them sooner if it has lost the member', () => {
    const { node } = withWake();
    node.othersRun(0);
    pass(node, 1200);
    expect(read(node)).toBe(bulks('job'));
  });

  test('never returns what it has granted, even if the release takes long', () => {
    const { node, pop } = withWake();
    expect([isGranted(node, pop), isGranted(node, pop)]).toEqual([true, true]);
    node.clock.pass(30_000);
    pass(node, 2000);
    expect([read(node), node.machine.keptPops.size]).toEqual([bulks(), 0]);
  });

  test('never grants what it has proposed to return', () => {
    const { node, pop } = withWake();
    node.clock.pass(11_000);
    expect([node.machine.keptPops.size, isGranted(node, pop)]).toEqual([1, false]);
    pass(node, 100);
    expect(read(node)).toBe(bulks('job'));
  });

  test('neither grants nor returns the wakes of an earlier term, but releases them', () => {
    const { node, pop } = withWake();
    node.state('follower', 2, 2);
    expect(isGranted(node, pop)).toBe(false);
    node.state('leader', 1, 3);
    node.noop();
    expect(isGranted(node, pop)).toBe(false);
    pass(node, 2000);
    expect([read(node), node.machine.keptPops.size]).toEqual([bulks(), 0]);
  });

  test('answers its own clients at once, and keeps nothing if the push is its own too', () => {
    const node = ManualNode.leader();
    const worker = node.connect();
    worker.send('BLPOP k 0', 'BLPOP k 0');
    node.commitAll();
    node.connect().send('RPUSH k job');
    node.commitAll();
    node.commitAll();
    expect([worker.take(), node.machine.keptPops.size]).toEqual([JOB, 0]);
    run(node, 'RPUSH k job');
    expect(worker.take()).toBe(JOB);
    pass(node, 12_000);
    expect([read(node), node.machine.keptPops.size]).toEqual([bulks(), 0]);
  });

  test('serves no waiting client while a move or a switchover waits for the wakes to end', () => {
    const { node } = withWake();
    run(node, 'BLPOP k 0', 101);
    expect(node.machine.keptPops.drains(node.machine.timeMs, SlotSet.ALL)).toBe(false);
    run(node, 'RPUSH k next', 1, PUSHER);
    expect([read(node), node.machine.keptPops.size]).toEqual([bulks('next'), 1]);
    pass(node, 4000);
    expect(read(node)).toBe(bulks());
  });
});

describe('a follower', () => {
  /** Returns a follower with a client whose pop has been served, and has asked the leader for it. */
  function withWake(...commands: string[]): { node: ManualNode; worker: ManualSocket; answer: (text: string) => void } {
    const node = ManualNode.follower();
    const worker = node.connect();
    worker.send(...(commands.length === 0 ? ['BLPOP k 0'] : commands));
    commitForwards(node);
    worker.take();
    run(node, 'RPUSH k job');
    const claims = takeMessages(node, /"claim-pops"/);
    expect([worker.take(), claims.length, node.forwards]).toEqual(['', 1, []]);
    return { node, worker, answer: (text) => tell(node, 2, 'answer', claims[0]![1], text) };
  }

  test('replies after one round trip, and only then runs the next command', () => {
    const { node, worker, answer } = withWake('BLPOP k 0', 'SET a 1');
    answer('1');
    expect(worker.take()).toBe(JOB);
    commitForwards(node);
    expect(worker.take()).toBe('+OK\r\n');
    node.clock.pass(12_000);
    expect(node.forwards).toEqual([]);
  });

  test("replies in the client's protocol, or not at all if it wants no reply", () => {
    const node = ManualNode.follower();
    const [modern, silent] = [node.connect(), node.connect()];
    modern.send('HELLO 3');
    silent.send('CLIENT REPLY SKIP');
    for (const client of [modern, silent]) client.send('BZPOPMIN z 0', 'PING');
    commitForwards(node);
    modern.take();
    run(node, 'ZADD z 1.5 a 2 b');
    const [claim, ...others] = takeMessages(node, /"claim-pops"/);
    tell(node, 2, 'answer', claim![1], '1');
    const popped = '*3\r\n$1\r\nz\r\n$1\r\na\r\n,1.5\r\n';
    expect([modern.take(), silent.take(), others]).toEqual([`${popped}+PONG\r\n`, '+PONG\r\n', []]);
  });

  test('does not let a timeout end a pop that has been served', () => {
    const { node, worker, answer } = withWake('BLPOP k 0.2');
    node.clock.pass(400);
    answer('1');
    expect([worker.take(), worker.closing, node.forwards]).toEqual([JOB, false, []]);
  });

  test.each<[string, (wake: ReturnType<typeof withWake>) => void]>([
    ['refuses', ({ answer }) => answer('0')],
    ['does not answer', ({ node }) => node.clock.pass(1100)],
    ['changes', ({ node }) => node.state('follower', 3, 3)],
  ])('lets the log decide if the leader %s', (_, happen) => {
    const released = withWake();
    happen(released);
    expect(released.worker.take()).toBe('');
    commitForwards(released.node);
    expect([released.worker.take(), read(released.node)]).toEqual([JOB, bulks()]);

    const returned = withWake();
    happen(returned);
    decide(returned.node, PopVerdict.returned);
    commitForwards(returned.node);
    expect([returned.worker.take(), returned.worker.closing, read(returned.node)]).toEqual(['', true, bulks('job')]);
  });

  test('disconnects the client if the log does not decide, and puts the element back later', () => {
    const { node, worker, answer } = withWake();
    answer('0');
    node.clock.pass(6000);
    expect([worker.take(), worker.closing]).toEqual(['', true]);
    commitForwards(node);
    expect([worker.take(), read(node)]).toEqual(['', bulks('job')]);
  });

  test.each([false, true])('puts the element back once if the client has left; released first: %s', (isReleased) => {
    const { node, worker, answer } = withWake();
    node.server.ended(worker);
    answer('1');
    if (isReleased) decide(node, PopVerdict.confirmed);
    commitForwards(node);
    expect([worker.take(), read(node), node.server.pops.isBusy]).toEqual(['', bulks('job'), false]);
  });

  test('replies if a flush has dropped the element, which then cannot return', () => {
    const { node, worker } = withWake();
    run(node, 'FLUSHALL');
    expect([worker.take(), node.machine.keptPops.size]).toEqual([JOB, 0]);
  });

  test('does not reply if a snapshot hides how the pop has ended', () => {
    const { node, worker } = withWake();
    node.machine.keptPops.load({ fields: {}, take: () => new Uint8Array(0) });
    node.clock.pass(50);
    expect([worker.take(), worker.closing]).toEqual(['', true]);
  });

  test.each([PopVerdict.confirmed, PopVerdict.returned])(
    'has the element back once if its previous process has not applied the pop; verdict %i',
    (verdict) => {
      ManualNode.boot = BOOT + 1;
      ManualNode.previous = { boot: BOOT, unanswered: { index: 0, record: 0 }, lastEntryMs: 0 };
      const node = ManualNode.follower();
      run(node, 'BLPOP k 0', 1, { node: 1, boot: BOOT });
      run(node, 'RPUSH k job');
      expect(node.machine.keptPops.size).toBe(1);
      decide(node, verdict);
      commitForwards(node);
      expect(read(node)).toBe(bulks('job'));
    },
  );
});

test('a snapshot has the wakes with their terms, and a restored cluster drops them', () => {
  const log = new LogWriter(THIS_BUILD, { name: '', pins: [], write: () => undefined }, ManualNode.othersVersion);
  log.command(['BLPOP', 'k', 0], { origin: OTHER });
  log.run('RPUSH', 'k', 'job');
  const digest = log.machine.digest();
  log.restart();
  expect([log.machine.digest(), Array.from(log.machine.keptPops, ({ wakeTerm }) => wakeTerm)]).toEqual([digest, [1]]);
  beginNewCluster(log.machine);
  expect(log.machine.keptPops.size).toBe(0);
});
