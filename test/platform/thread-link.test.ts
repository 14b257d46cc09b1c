// Messages between the two threads arrive as they were sent, also those that travel in a flat form.
import { MessageChannel } from 'node:worker_threads';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { CommittedEntry, ConsensusMessage, EngineMessage } from '../../src/base/interfaces/link.ts';
import { PortConsensusLink, PortEngineLink } from '../../src/platform/thread-link.ts';

function linked() {
  const { port1, port2 } = new MessageChannel();
  const [engine, consensus] = [new PortEngineLink(port1), new PortConsensusLink(port2)];
  onTestFinished(() => engine.close());
  return { engine, consensus };
}

const committed = (index: number, bytes: readonly number[]): CommittedEntry => ({
  index,
  term: 7,
  timeMs: 1_800_000_000_000 + index,
  proposal: bytes.length === 0 ? 2 ** 40 : 0,
  takenMs: 0.25,
  persistedMs: Infinity,
  committedMs: 3.5,
  bytes: Uint8Array.from(bytes),
});

test('committed entries keep their fields, their bytes and their place among other messages', () => {
  const { engine, consensus } = linked();
  const sent: ConsensusMessage[] = [
    { type: 'committed', entries: [committed(1, [])] },
    { type: 'log-room', isFull: true },
    { type: 'committed', entries: [committed(2, [1, 2, 3]), committed(3, []), committed(2 ** 50, [4, 5])] },
  ];
  const received: ConsensusMessage[] = [];
  engine.onMessage((message) => received.push(message));
  for (const message of sent) consensus.send(message);
  engine.poll();
  expect(received).toEqual(sent);
});

test('a proposal brings the bytes of its view, not those of the whole buffer', async () => {
  const { engine, consensus } = linked();
  const received: EngineMessage[] = [];
  consensus.onMessage((message) => received.push(message));
  engine.send({ type: 'propose', id: 2 ** 40, term: 3, entry: Uint8Array.of(9, 1, 2, 9).subarray(1, 3) });
  engine.send({ type: 'shutdown' });
  await vi.waitFor(() => expect(received).toHaveLength(2), 60_000);
  expect(received).toEqual([
    { type: 'propose', id: 2 ** 40, term: 3, entry: Uint8Array.of(1, 2) },
    { type: 'shutdown' },
  ]);
});
