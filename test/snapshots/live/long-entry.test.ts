// A real engine that writes a snapshot and is slow to apply an entry must go on answering, and must not lead that way.
import { expect, onTestFinished, test, vi } from 'vitest';
import type { ChunkAnswer, ChunkPart } from '../../../src/base/interfaces/snapshot-chunks.ts';
import { MiB } from '../../../src/base/limits.ts';
import { Errors } from '../../../src/commands/errors.ts';
import { decodeLiveStatus, encodeLiveKey, type LiveKey } from '../../../src/snapshots/live/messages.ts';
import { LiveWriter } from '../../../src/snapshots/live/writer.ts';
import { ManualNode } from '../../server/manual-node.ts';
import { silentLogger } from '../log-model.ts';
import { MemorySpill } from './memory-spill.ts';

function ask(node: ManualNode, part: ChunkPart, from: number, begin?: LiveKey['begin']): void {
  const manifestKey = encodeLiveKey({ attempt: '00000001', ...(begin && { begin }) });
  const request = { manifestKey, manifestSha256: 'a'.repeat(64), part, from, bytesMax: MiB };
  node.deliver({ type: 'chunk-asked', id: 1, request });
}

/** Takes the bytes of the node's next answer, if it has given one. */
function answered(node: ManualNode): Uint8Array | undefined {
  const at = node.outbox.findIndex(({ type }) => type === 'chunk');
  if (at < 0) return undefined;
  const { answer } = node.outbox.splice(at, 1)[0] as { answer: ChunkAnswer };
  if ('absent' in answer) throw new Error(answer.absent);
  return answer.bytes;
}

/** Returns a leader, and a follower that gets all its entries. */
function pair(): { leader: ManualNode; node: ManualNode } {
  const [leader, node] = [new ManualNode(), new ManualNode()];
  const deliver = leader.deliver.bind(leader);
  vi.spyOn(leader, 'deliver').mockImplementation((message) => {
    deliver(message);
    if (message.type !== 'committed') return;
    node.cell.commit = leader.cell.commit;
    node.deliver({ ...message, entries: message.entries.map((entry) => ({ ...entry, proposal: 0 })) });
  });
  // A follower that wakes catches up for 100 ms. Time stands still here, so that would end any entry.
  vi.spyOn(node.engine, 'wakesForEntries').mockReturnValue();
  node.state('follower', 2, 1);
  leader.state('leader', 1, 1);
  leader.noop();
  leader.commitAll();
  // It finds itself ready.
  node.clock.pass(500);
  return { leader, node };
}

/** Returns a follower that has begun a snapshot, and whose entry stays open until more turns end. */
function applying(): ManualNode {
  ManualNode.pace = { strideBytes: 1, isOver: () => true };
  ManualNode.makeSnapshotWriter = ({ machine, clock }, host) =>
    new LiveWriter({
      machine,
      host,
      clock,
      logger: silentLogger,
      openSpill: () => new MemorySpill(),
      isShortOfMemory: () => false,
    });
  onTestFinished(() => void (ManualNode.pace = ManualNode.makeSnapshotWriter = undefined));
  const { leader, node } = pair();
  // Both nodes have the same origin here, so the first session gets the replies for the leader's client.
  node.connect();
  const client = leader.connect();
  client.send(`SETRANGE large ${8 * MiB} x`);
  leader.commitAll();
  ask(node, 'manifest', 0, { afterIndex: 0, mayLead: false });
  expect(decodeLiveStatus(answered(node)!)).toMatchObject({ state: 'waiting' });
  const checkpointBehind = node.machine.appliedIndex;
  leader.server.snapshots.report(JSON.stringify({ name: 's', state: 'following', fault: '', checkpointBehind }));
  while (!node.machine.isAtCheckpoint) leader.commitAll();
  client.send(...Array.from({ length: 50 }, () => 'APPEND large y'));
  node.clock.holdsTurns = true;
  leader.commitAll();
  expect(node.machine.isOpen).toBe(true);
  return node;
}

test('a node tells its status while an entry is open', () => {
  const node = applying();
  ask(node, 'manifest', 0);
  expect(decodeLiveStatus(answered(node) ?? new Uint8Array(0))).toMatchObject({ state: 'writing' });
});

test('a read on a node that has fallen behind is not told that there is no leader', () => {
  const node = applying();
  const reader = node.connect();
  node.clock.pass(6000);
  reader.send('GET a');
  node.clock.pass(3000);
  node.clock.oneTurn();
  expect(reader.take()).toBe(`-${Errors.behind}\r\n`);
});

test('a read that waits for entries which the node lacks is not told that there is no leader', () => {
  const { node } = pair();
  node.connect();
  const reader = node.connect();
  reader.send('GET a');
  const { id } = node.outbox.findLast((message) => message.type === 'read-index')!;
  node.deliver({ type: 'read-state', id, index: node.machine.appliedIndex + 100, timeMs: node.clock.wallMs() });
  node.clock.pass(6000);
  expect(reader.take()).toBe(`-${Errors.behind}\r\n`);
});

test('a read on a node that has fallen behind and is elected is not told of another leader', () => {
  const node = applying();
  const reader = node.connect();
  node.clock.pass(6000);
  reader.send('GET a');
  node.clock.pass(1500);
  // The engine hears of the election only behind the entries that it has still to apply.
  Object.assign(node.cell, { term: 2, leaderId: 1, selfIsLeader: true });
  node.clock.pass(1500);
  node.clock.oneTurn();
  expect(reader.take()).toBe(`-${Errors.clusterDown}\r\n`);
});

test('a node that is elected goes on with the snapshot that it has begun', () => {
  const node = applying();
  node.state('leader', 1, 2);
  node.clock.pass(200);
  ask(node, 'manifest', 0);
  expect(decodeLiveStatus(answered(node)!)).toMatchObject({ state: 'writing' });
  expect(node.machine.isOpen).toBe(true);
});
