// The pace at which chunks of snapshots are given out, on manual time.
import { expect, test } from 'vitest';
import type { ConsensusMessage } from '../../../src/base/interfaces/link.ts';
import type { ChunkAnswer, ChunkRequest } from '../../../src/base/interfaces/snapshot-chunks.ts';
import { SNAPSHOT_CHUNK_BYTES_MAX } from '../../../src/base/interfaces/snapshot-chunks.ts';
import { ChunkServer } from '../../../src/log/consensus/chunk-server.ts';
import { StepClock } from '../../engine/step-clock.ts';

const request: ChunkRequest = {
  manifestKey: 'k',
  manifestSha256: 'ab'.repeat(32),
  part: 'data',
  from: 0,
  bytesMax: SNAPSHOT_CHUNK_BYTES_MAX,
};

const BYTES_PER_SECOND = 40_000_000;

function make() {
  const clock = new StepClock();
  const asked: number[] = [];
  const answered: [number, ChunkAnswer][] = [];
  const state = { halted: false };
  const unreachable = (): void => expect.unreachable();
  const server: ChunkServer = new ChunkServer({
    clock,
    link: {
      onMessage: unreachable,
      send: (message: ConsensusMessage) => {
        if (message.type === 'chunk-asked') asked.push(message.id);
      },
    },
    observers: {
      observe: unreachable,
      answer: unreachable,
      dropObserver: unreachable,
      answerChunk: (id, answer) => void answered.push([id, answer]),
    },
    isHalted: () => state.halted,
    snapshotBytesPerSecond: BYTES_PER_SECOND,
  });
  return { clock, asked, answered, server, state };
}

test('[chunks-paced] all who ask together get no more than the pace allows, also after an idle time', () => {
  const { clock, asked, server } = make();
  clock.pass(10_000);
  let given = 0;
  for (const observer of [1, 2, 3]) server.ask(observer, request);
  for (let ms = 0; ms < 1000; ms++) {
    clock.pass(1);
    for (const observer of asked.splice(0)) {
      given += SNAPSHOT_CHUNK_BYTES_MAX;
      server.answered(observer, { bytes: new Uint8Array(1), totalBytes: 10 });
      server.ask(observer, request);
    }
  }
  expect(given / BYTES_PER_SECOND).toBeGreaterThan(0.9);
  expect(given / BYTES_PER_SECOND).toBeLessThan(1.1);
});

test('an idle server answers at once; an observer that is gone is not answered, nor one of a node that stops asked for', () => {
  const { clock, asked, answered, server, state } = make();
  server.ask(1, request);
  clock.pass(1);
  expect(asked).toEqual([1]);
  server.gone(1);
  server.answered(1, { absent: 'late' });
  expect(answered).toEqual([]);
  server.ask(2, request);
  server.gone(2);
  clock.pass(1000);
  expect(asked).toEqual([1]);
  state.halted = true;
  server.ask(3, request);
  clock.pass(1000);
  expect(asked).toEqual([1]);
});
