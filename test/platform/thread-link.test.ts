// Messages between the two threads arrive as they were sent, and in that order, whether as frames or posted.
import { expect, onTestFinished, test, vi } from 'vitest';
import { crc32 } from '../../src/base/crc32.ts';
import type { CommittedEntry, ConsensusMessage, EngineMessage } from '../../src/base/interfaces/link.ts';
import { Prng } from '../../src/base/prng.ts';
import { createLink, PortConsensusLink, PortEngineLink } from '../../src/platform/thread-link.ts';

function linked() {
  const ends = createLink();
  const [engine, consensus] = [new PortEngineLink(ends.engine), new PortConsensusLink(ends.consensus)];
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

const flat = (messages: readonly ConsensusMessage[]) =>
  messages.flatMap((message): unknown[] => (message.type === 'committed' ? [...message.entries] : [message]));

test('entries of any size stay in order among other messages, also when the ring is full or wraps', () => {
  const { engine, consensus } = linked();
  const prng = new Prng(49);
  const sent: ConsensusMessage[] = [];
  const received: ConsensusMessage[] = [];
  engine.onMessage((message) => {
    received.push(message);
    engine.poll();
  });
  const summary = (messages: readonly ConsensusMessage[]) =>
    flat(messages).map((each) => {
      const { bytes, ...rest } = each as Partial<CommittedEntry>;
      return { ...rest, crc: bytes && crc32(bytes) };
    });
  for (let index = 1; index < 3000;) {
    const entries = Array.from({ length: 1 + prng.below(3) }, () => ({
      ...committed(index++, [1]),
      bytes: new Uint8Array(prng.below(prng.chance(0.3) ? 80_000 : 50)).fill(index),
    }));
    sent.push(prng.chance(0.05) ? { type: 'read-failed', id: index } : { type: 'committed', entries });
    consensus.send(sent.at(-1)!);
    if (prng.chance(0.01)) engine.poll();
  }
  engine.poll();
  expect(summary(received)).toEqual(summary(sent));
});

test('proposals stay in order among other messages, and the caller keeps their bytes', async () => {
  const { engine, consensus } = linked();
  const received: unknown[] = [];
  const entry = Uint8Array.of(1, 2);
  engine.propose(1, 3, entry);
  entry.fill(0);
  consensus.onMessage((message) =>
    received.push(message.type === 'propose' ? [message.id, message.entry[1]] : message),
  );
  await vi.waitFor(() => expect(received).toEqual([[1, 2]]), 60_000);
  const large = new Uint8Array(100_000).fill(7);
  engine.propose(2, 3, large);
  engine.propose(2 ** 40, 3, entry);
  engine.send({ type: 'shutdown' });
  await vi.waitFor(() => expect(received).toEqual([[1, 2], [2, 7], [2 ** 40, 0], { type: 'shutdown' }]), 60_000);
  expect(large).toHaveLength(100_000);
});

test('entries that wake nobody come with the next other message, or when they are to wake the engine again', async () => {
  const { engine, consensus } = linked();
  const received: ConsensusMessage[] = [];
  engine.onMessage((message) => received.push(message));
  engine.wakesForEntries(false);
  const send = (index: number) => consensus.send({ type: 'committed', entries: [committed(index, [1])] });
  const expectCount = (count: number) => vi.waitFor(() => expect(flat(received)).toHaveLength(count), 60_000);
  // The engine had asked for one more wake.
  send(1);
  await expectCount(1);
  send(2);
  for (let turn = 0; turn < 10; turn++) await new Promise(setImmediate);
  expect(received).toHaveLength(1);
  consensus.send({ type: 'log-mended' });
  await expectCount(3);
  send(3);
  engine.wakesForEntries(true);
  expect(received).toHaveLength(4);
  send(4);
  await expectCount(5);
});
