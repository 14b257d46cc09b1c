// One client that has much to say, and everybody else: how much of a long pipeline is on its way to apply at once, and
// what its bookkeeping copies; commands of very many arguments.
import { afterEach, expect, test, vi } from 'vitest';
import { entryRecordCount } from '../../src/base/entry.ts';
import { CommandStat } from '../../src/server/info/stats.ts';
import { PendingStats } from '../../src/server/sessions/pending-stats.ts';
import { Transaction } from '../../src/server/sessions/transaction.ts';
import { ManualNode, resp, type ManualSocket } from './manual-node.ts';

const OK = '+OK\r\n';
const WRITES = 20_000;
/** What apply does in some ten milliseconds, before anything is known of it. */
const AHEAD_MAX = 1000;

afterEach(() => vi.restoreAllMocks());

const long = (client: ManualSocket): void =>
  client.sendBytes(...Array.from({ length: WRITES }, () => resp(['SET', 'a', '1'])));
const underWay = (node: ManualNode): number =>
  node.proposals.reduce((sum, { entry }) => sum + entryRecordCount(entry), 0);

test('a long pipeline runs ahead of apply by a little only, and all of it is answered', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  long(client);
  expect(underWay(node)).toBeGreaterThan(100);
  expect(underWay(node)).toBeLessThan(AHEAD_MAX);
  node.commitAll();
  expect(client.take()).toBe(OK.repeat(WRITES));
});

test('so does one that is forwarded', () => {
  const node = ManualNode.follower();
  const client = node.connect();
  long(client);
  const counts: number[] = [];
  while (node.forwards.length > 0) {
    counts.push(node.forwards.reduce((sum, { count }) => sum + count, 0));
    node.commitForward(node.forwards[0]!);
  }
  expect(counts[0]).toBeLessThan(AHEAD_MAX);
  expect(client.take()).toBe(OK.repeat(WRITES));
});

test('short pipelines are not held up by long ones, which share what there is', () => {
  const node = ManualNode.leader();
  const [first, second, short] = [node.connect(), node.connect(), node.connect()];
  long(first);
  long(second);
  const before = underWay(node);
  short.send(...Array.from({ length: 16 }, () => 'SET b 2'));
  node.commitAll();
  expect(before).toBeLessThan(AHEAD_MAX);
  expect(short.take()).toBe(OK.repeat(16));
  expect([first.take(), second.take()]).toEqual([OK.repeat(WRITES), OK.repeat(WRITES)]);
});

test('the counter of the answers to come copies each of them once at most, however long the pipeline', () => {
  const stats = new PendingStats();
  const [even, odd] = [new CommandStat(), new CommandStat()];
  let copied = 0;
  const { slice } = Array.prototype;
  vi.spyOn(Array.prototype, 'slice').mockImplementation(function (this: unknown[], from?: number, to?: number) {
    const part = slice.call(this, from, to) as unknown[];
    copied += part.length;
    return part;
  });
  const count = 200_000;
  for (let i = 1; i <= count; i++) stats.push(i % 2 === 0 ? even : odd);
  let wrong = 0;
  for (let i = 1; i <= count; i++) {
    if (stats.of(i) !== (i % 2 === 0 ? even : odd)) wrong++;
    stats.answered(i);
  }
  expect(wrong).toBe(0);
  expect(copied).toBeLessThanOrEqual(count);
});

test('a command of more than 1,048,576 arguments is served as any other', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  const args = ['MSET'];
  for (let i = 0; i < 600_000; i++) args.push(`k${i}`, 'v');
  client.sendBytes(resp(args));
  node.commitAll();
  expect(client.closing).toBe(false);
  expect(client.take()).toBe(OK);
  client.send('GET k599999');
  expect(client.take()).toBe('$1\r\nv\r\n');
});

test('the queue of a transaction is searched for its EXEC, and not for each command', () => {
  const searchesFor = (commands: number): number => {
    const searches = [vi.spyOn(Transaction.prototype, 'mayGrow'), vi.spyOn(Transaction.prototype, 'some')];
    const node = ManualNode.leader();
    const client = node.connect();
    client.send('MULTI', ...Array.from({ length: commands }, () => 'DEL k'), 'EXEC');
    node.commitAll();
    expect(client.take()).toContain(`*${commands}\r\n:0\r\n`);
    const count = searches.reduce((sum, { mock }) => sum + mock.calls.length, 0);
    vi.restoreAllMocks();
    return count;
  };
  expect(searchesFor(100)).toBe(searchesFor(1));
});
