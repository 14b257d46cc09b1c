// Writers that send more than the log takes go on in turn, and what is under way is bounded however many they are.
import { describe, expect, test } from 'vitest';
import { KiB } from '../../../src/base/limits.ts';
import {
  BYPASS_BYTES,
  SMALL_WRITE_BYTES,
  TURN_RECORDS,
  WINDOW_BYTES,
} from '../../../src/server/sessions/stalled-writers.ts';
import { REPORT_LIFE_MS, REPORT_MS, SHARE_MIN } from '../../../src/server/sessions/writer-shares.ts';
import { ManualNode, type ManualSocket, resp, sentBy } from '../manual-node.ts';

const set = (valueBytes: number): Uint8Array => resp(['SET', 'k', 'x'.repeat(valueBytes)]);
const answers = ({ received }: ManualSocket): number => received.length / '+OK\r\n'.length;

function load(node: ManualNode, clients: number, writes: number, valueBytes: number): ManualSocket[] {
  const pipeline = Buffer.concat(Array<Uint8Array>(writes).fill(set(valueBytes)));
  return Array.from({ length: clients }, () => {
    const client = node.connect();
    client.sendBytes(pipeline);
    return client;
  });
}

/** Commits the oldest batch that is under way. */
function commitNext(node: ManualNode): void {
  if (node.forwards.length + node.proposals.length === 0) node.clock.pass(10);
  if (node.engine.isLeader) node.commitOne(node.proposals[0]!);
  else node.commitForward(node.forwards[0]!);
}

function commitUntil(node: ManualNode, isDone: () => boolean): void {
  while (!isDone()) commitNext(node);
}

const sum = (counts: readonly number[]): number => counts.reduce((a, b) => a + b, 0);

describe.each(['leader', 'follower'] as const)('on a %s', (role) => {
  test('loaders of large values get equal shares, however late they have connected', () => {
    const node = ManualNode[role]();
    const loaders = load(node, 16, 100, 50 * KiB);
    // The first loaders have filled the window before the others came.
    commitUntil(node, () => answers(loaders.at(-1)!) > 0);
    const before = loaders.map(answers);
    commitUntil(node, () => answers(loaders.at(-1)!) >= 12);
    const shares = loaders.map((loader, i) => answers(loader) - before[i]!);
    expect(Math.max(...shares) - Math.min(...shares)).toBeLessThanOrEqual(2);
  });

  test('writers go on in the order in which they stalled, not in that of their connections', () => {
    const node = ManualNode[role]();
    const clients = Array.from({ length: 5 }, () => node.connect());
    load(node, 1, 1, WINDOW_BYTES);
    const order = [3, 0, 4, 2, 1];
    for (const i of order) clients[i]!.send(`RPUSH list ${'x'.repeat(SMALL_WRITE_BYTES)}`);
    // More input must not cost a writer its place.
    clients[3]!.sendBytes(Buffer.from('*'));
    commitUntil(node, () => clients.every(({ received }) => received !== ''));
    expect(order.map((i) => clients[i]!.take())).toEqual([1, 2, 3, 4, 5].map((length) => `:${length}\r\n`));
  });

  test('a connection with nothing under way gets one small write in at once, and no more', () => {
    const node = ManualNode[role]();
    load(node, 16, 20, 100 * KiB);
    const { backlog } = node.engine;
    const before = backlog.underWay;
    const queue = node.server.gates.heldBy('log');
    const waiting = queue.size;
    node.connect().send('INCR a', 'INCR a');
    node.connect().sendBytes(set(SMALL_WRITE_BYTES));
    expect([backlog.underWay - before, queue.size - waiting]).toEqual([1, 2]);
  });

  test('thousands of loaders have a bounded number of writes under way, and an entry wakes only a few', () => {
    const node = ManualNode[role]();
    const [clients, writes] = [2000, 2 * TURN_RECORDS];
    const loaders = load(node, clients, writes, 1);
    const sessions = [...node.server.sessions.values()];
    const runs = (): number => sum(sessions.map(({ input }) => input.runs));
    // The clock stands still in apply, so the window grows with each entry. At first it has 1,250 records.
    expect(node.engine.backlog.underWay).toBeLessThan(clients + 1500);
    const before = runs();
    commitNext(node);
    expect(runs() - before).toBeLessThan(clients / 4);
    commitUntil(node, () => sum(loaders.map(answers)) === clients * writes);
    expect(node.server.gates.heldBy('log').size).toBe(0);
  });

  test('few loaders of small writes get long turns', () => {
    const node = ManualNode[role]();
    load(node, 1, 1, WINDOW_BYTES);
    const writes = 2 * TURN_RECORDS;
    const loaders = load(node, 4, 1, SMALL_WRITE_BYTES);
    for (const loader of loaders) loader.send(...Array<string>(writes - 1).fill('SET k x'));
    const sessions = [...node.server.sessions.values()].slice(1);
    const before = sessions.map(({ traffic }) => traffic.pipelines);
    commitUntil(node, () => sum(loaders.map(answers)) === 4 * writes);
    expect(sessions.map(({ traffic }, i) => traffic.pipelines - before[i]!)).toEqual([1, 1, 1, 1]);
  });

  test('small writes of thousands of connections are bounded too', () => {
    const node = ManualNode[role]();
    const clients = load(node, 3000, 1, SMALL_WRITE_BYTES - 100);
    expect(node.engine.unappliedBytes()).toBeLessThan(WINDOW_BYTES + BYPASS_BYTES + 100 * KiB);
    commitUntil(node, () => sum(clients.map(answers)) === clients.length);
  });

  test('a writer that disconnects leaves the queue', () => {
    const node = ManualNode[role]();
    load(node, 1, 1, WINDOW_BYTES);
    const [gone, next] = load(node, 2, 1, 10 * KiB);
    node.server.closed(gone!);
    expect(node.server.gates.heldBy('log').size).toBe(1);
    commitUntil(node, () => answers(next!) === 1);
  });
});

test("a follower's writes do not keep the leader's own clients out", () => {
  const follower = ManualNode.follower();
  load(follower, 1, 1, 2 * WINDOW_BYTES);
  const { id, count, records } = follower.forwards[0]!;
  const node = ManualNode.leader();
  node.deliver({ type: 'forwarded', from: 2, id, term: node.engine.term, count, records: sentBy(2, records) });
  load(node, 1, 10, 100 * KiB);
  expect(node.engine.backlog.underWay).toBe(11);
});

describe('between members', () => {
  function report(node: ManualNode, writers: number): void {
    const payload = Buffer.from(JSON.stringify(['ask', 1, 'waiting-writers', String(writers)]));
    node.deliver({ type: 'from-engine', from: 2, payload });
  }

  test.each([
    [1, 1],
    [4, 1 / 4],
    [1000, SHARE_MIN],
  ])('while another member has %i waiting writers, one loader gets %d of the window', (writers, share) => {
    const node = ManualNode.leader();
    report(node, writers);
    node.clock.pass(2 * REPORT_MS);
    load(node, 1, 80, 64 * KiB);
    expect(node.engine.backlog.underWay).toBe((share * WINDOW_BYTES) / (64 * KiB));
  });

  test('the window is whole again when that member falls silent', () => {
    const node = ManualNode.leader();
    report(node, 1000);
    node.clock.pass(REPORT_LIFE_MS + 2 * REPORT_MS);
    expect(node.server.writers.shares.own).toBe(1);
  });

  test('a member reports its waiting writers only while its writes get on', () => {
    const node = ManualNode.follower();
    const reported = (): string[] =>
      node.outbox.flatMap((message) =>
        message.type === 'to-engine'
          ? (/"waiting-writers","(\d+)"/.exec(Buffer.from(message.payload).toString())?.[1] ?? [])
          : [],
      );
    load(node, 3, 50, 100 * KiB);
    node.clock.pass(2 * REPORT_MS);
    expect(reported()).toEqual([]);
    commitNext(node);
    node.clock.pass(2 * REPORT_MS);
    expect(new Set(reported())).toEqual(new Set(['3']));
  });
});

test('`timeout` does not close a client that waits for its turn', () => {
  const node = ManualNode.leader('--timeout', '1');
  load(node, 1, 1, WINDOW_BYTES);
  const [waiting] = load(node, 1, 1, 10 * KiB);
  node.clock.pass(1500);
  expect(waiting!.closing).toBe(false);
});
