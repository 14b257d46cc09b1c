// A real engine whose apply waits for the spill of a large value must go on answering its snapshotter.
import { expect, onTestFinished, test } from 'vitest';
import type { ChunkAnswer, ChunkPart } from '../../../src/base/interfaces/snapshot-chunks.ts';
import { MiB } from '../../../src/base/limits.ts';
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

/** Returns a node that has begun a snapshot, and whose open entry waits for a spill until the test ends more turns. */
function spilling(): ManualNode {
  ManualNode.pace = { stepBytes: 1, isOver: () => true };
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
  const node = ManualNode.leader();
  const client = node.connect();
  client.send(`SETRANGE large ${8 * MiB} x`);
  node.commitAll();
  ask(node, 'manifest', 0, { afterIndex: 0, mayLead: true });
  expect(decodeLiveStatus(answered(node)!)).toMatchObject({ state: 'waiting' });
  const checkpointBehind = node.machine.appliedIndex;
  node.server.snapshots.report(JSON.stringify({ name: 's', state: 'following', fault: '', checkpointBehind }));
  while (!node.machine.isAtCheckpoint) node.commitAll();
  client.send('APPEND large y');
  node.clock.holdsTurns = true;
  node.commitAll();
  expect(node.machine.isOpen).toBe(true);
  return node;
}

test('a node tells its status while an entry waits for a spill', () => {
  const node = spilling();
  ask(node, 'manifest', 0);
  expect(decodeLiveStatus(answered(node) ?? new Uint8Array(0))).toMatchObject({ state: 'writing' });
});

test('each request for data gets a byte in time while an entry waits for a minute', () => {
  const node = spilling();
  for (let from = 0; from < 10; from++) {
    ask(node, 'data', from);
    node.clock.pass(6000);
    expect(answered(node)).toHaveLength(1);
  }
  expect(node.machine.isOpen).toBe(true);
});
