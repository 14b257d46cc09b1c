// Questions to other shards, with made-up replies.
import { expect, test } from 'vitest';
import { begun } from '../../../src/base/job.ts';
import type { SlotRange } from '../../../src/base/slot-ranges.ts';
import { OtherShards } from '../../../src/features/search/server/shards.ts';
import type { RespValue } from '../../../src/resp/reply-parser.ts';
import type { ServerHost } from '../../../src/server/host.ts';
import { ManualJobs } from '../../lib/manual-jobs.ts';

const INDEX = { name: 'i', text: '[]' };

/** Returns the outcome of a purge on a shard beside one other, which replies these texts in turn. */
function purgeBeside(replies: string[], timeoutMs: number, own: readonly SlotRange[]): unknown {
  const ask = (_words: unknown, done: (reply: RespValue) => void): void =>
    done(
      replies.length === 0
        ? { kind: 'error', text: 'CLUSTERDOWN no leader' }
        : { kind: 'bulk', bytes: Buffer.from(replies.shift()!) },
    );
  const others = {
    all: () => [{ slots: [[0, 99]], report: { name: 's2', term: 1 } }],
    connect: () => begun((done) => done({ ask, close: () => undefined, closed: false })),
    isSeeking: () => false,
    refresh: () => begun<void>((done) => done()),
  };
  const jobs = new ManualJobs();
  const server = Object.assign(jobs, {
    monotonicMs: () => jobs.clock.nowMs,
    topology: { others },
  }) as unknown as ServerHost;
  return jobs.start(new OtherShards(server).purge(INDEX, jobs.clock.nowMs + timeoutMs, () => own))(timeoutMs);
}

test('DD is sent again if a slot has reached a shard after that had deleted its documents', () => {
  const replies = ['0-99', '0-199', 'unused'];
  expect(purgeBeside(replies, 1000, [[200, 16_383]])).toBeUndefined();
  expect(replies).toEqual(['unused']);
});

test('a timeout names the shard that has not answered', () => {
  expect((purgeBeside([], 250, []) as Error).message).toMatch(/Timeout .*shard s2 says: CLUSTERDOWN/);
});
