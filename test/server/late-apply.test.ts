// A follower applies late only while nobody reads, waits or listens there.
import { expect, onTestFinished, test, vi } from 'vitest';
import { ManualNode, sentBy } from './manual-node.ts';

/** Several ticks of the server, and less than any timeout. */
const IDLE_MS = 400;

function idleFollower(): ManualNode {
  const node = ManualNode.follower();
  node.clock.pass(IDLE_MS);
  expect(node.wakesForEntries).toBe(false);
  return node;
}

test('a leader never applies late', () => {
  const node = ManualNode.leader();
  node.clock.pass(IDLE_MS);
  expect(node.wakesForEntries).toBe(true);
});

test('a connection that was answered does not keep a follower from applying late', () => {
  const node = idleFollower();
  node.connect().send('PING');
  expect(node.wakesForEntries).toBe(true);
  node.clock.pass(IDLE_MS);
  expect(node.wakesForEntries).toBe(false);
});

test('all that is committed is applied before the first command runs', () => {
  const other = ManualNode.follower();
  other.connect().send('SET k v');
  const [forward] = other.forwards;
  const node = idleFollower();
  const reader = node.connect();
  reader.send('PING');
  node.clock.pass(IDLE_MS);
  node.arriveForward({ ...forward!, records: sentBy(3, forward!.records) });
  expect(node.machine.appliedIndex).toBeLessThan(node.cell.commit);
  reader.send('PING');
  expect(node.machine.appliedIndex).toBe(node.cell.commit);
  expect(node.machine.keyspace.database(0).size).toBe(1);
});

/** Returns an idle follower that applies one record a turn, and has seven committed: the last sets k. */
function followerWithBacklog(recordMs: number): { node: ManualNode; reader: ReturnType<ManualNode['connect']> } {
  const other = ManualNode.follower();
  other.connect().send(...['a', 'b', 'c', 'd', 'e', 'f', 'k'].map((key) => `SET ${key} v`));
  const [forward] = other.forwards;
  let isSlow = false;
  ManualNode.pace = { strideBytes: 1, isOver: () => isSlow };
  onTestFinished(() => void (ManualNode.pace = undefined));
  const node = ManualNode.follower();
  const reader = node.connect();
  reader.send('HOLDFAST READ eventual');
  reader.take();
  node.clock.pass(IDLE_MS);
  node.arriveForward({ ...forward!, records: sentBy(3, forward!.records) });
  node.machine.marker = { begins: () => void (node.clock.nowMs += recordMs) };
  isSlow = true;
  return { node, reader };
}

test('the first command waits for more than the share of one turn', () => {
  const { reader } = followerWithBacklog(5);
  reader.send('GET k');
  expect(reader.take()).toBe('$1\r\nv\r\n');
});

test.each([true, false])("another member's message overtakes the backlog if the node is starting: %s", (isStarting) => {
  const { node } = followerWithBacklog(60);
  const behind: boolean[] = [];
  vi.spyOn(node.server, 'fromEngine').mockImplementation(
    () => void behind.push(node.machine.appliedIndex < node.cell.commit),
  );
  node.engine.setStarting(isStarting);
  node.server.requested();
  node.deliver({ type: 'from-engine', from: 2, payload: Buffer.from('["ask",7,"probe",""]') });
  node.clock.pass(IDLE_MS);
  expect(behind[0]).toBe(isStarting);
});

test('the first command does not wait for an apply that is slow in any case', () => {
  const { node, reader } = followerWithBacklog(60);
  reader.send('EXISTS a k');
  expect(reader.take()).toBe(':1\r\n');
  node.clock.pass(IDLE_MS);
  expect(node.machine.keyspace.database(0).size).toBe(7);
});

test.each([
  'SET k v',
  'GET k',
  'BLPOP k 0',
  'XREAD BLOCK 0 STREAMS s $',
  'PSYNC ? -1',
  'SUBSCRIBE c',
  'PSUBSCRIBE *',
  'MONITOR',
  'CLIENT TRACKING ON BCAST',
  'MULTI',
])('a client that waits or listens after %s keeps a follower from applying late', (command) => {
  const node = idleFollower();
  const client = node.connect();
  client.send('HELLO 3', command);
  node.clock.pass(IDLE_MS);
  expect(node.wakesForEntries).toBe(true);
});

test('a change of leader ends late apply', () => {
  const node = idleFollower();
  node.state('follower', 0, 3);
  expect(node.wakesForEntries).toBe(true);
});
