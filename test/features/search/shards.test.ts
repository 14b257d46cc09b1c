// Questions to other shards, with made-up replies.
import { expect, test } from 'vitest';
import { OtherShards } from '../../../src/features/search/server/shards.ts';
import type { RespValue } from '../../../src/resp/reply-parser.ts';
import type { ServerHost } from '../../../src/server/host.ts';

/** Returns a shard beside one other, which replies these texts in turn. Only waiting lets time pass. */
function beside(replies: string[]): OtherShards {
  let nowMs = 0;
  const ask = (_words: unknown, done: (reply: RespValue) => void): void =>
    done(
      replies.length === 0
        ? { kind: 'error', text: 'CLUSTERDOWN no leader' }
        : { kind: 'bulk', bytes: Buffer.from(replies.shift()!) },
    );
  const others = {
    all: () => [{ slots: [[0, 99]], report: { name: 's2', term: 1 } }],
    connect: () => Promise.resolve({ ask, close: () => undefined, closed: false }),
    isSeeking: () => false,
    refresh: () => Promise.resolve(),
  };
  const after = (ms: number, callback: () => void): void => {
    nowMs += ms;
    callback();
  };
  return new OtherShards({ after, monotonicMs: () => nowMs, topology: { others } } as unknown as ServerHost);
}

const INDEX = { name: 'i', text: '[]' };

test('DD is sent again if a slot has reached a shard after that had deleted its documents', async () => {
  const replies = ['0-99', '0-199', 'unused'];
  await beside(replies).purge(INDEX, 1000, () => [[200, 16_383]]);
  expect(replies).toEqual(['unused']);
});

test('a timeout names the shard that has not answered', async () => {
  await expect(beside([]).purge(INDEX, 250, () => [])).rejects.toThrow(/Timeout .*shard s2 says: CLUSTERDOWN/);
});
