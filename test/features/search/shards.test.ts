// Questions to other shards, with made-up replies.
import { describe, expect, test, vi } from 'vitest';
import { begun } from '../../../src/base/job.ts';
import type { SlotRange } from '../../../src/base/slot-ranges.ts';
import { OtherShards } from '../../../src/features/search/server/shards.ts';
import type { RespValue } from '../../../src/resp/reply-parser.ts';
import type { ServerHost } from '../../../src/server/host.ts';
import { ManualJobs, WAITS } from '../../lib/manual-jobs.ts';

const INDEX = { name: 'i', text: '[]' };

/** Returns the outcome of a purge on a shard beside one other, which replies these texts in turn. */
function purgeBeside(replies: string[], timeoutMs: number, own: readonly SlotRange[]): unknown {
  const ask = (_args: unknown, done: (reply: RespValue) => void): void =>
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

describe('a shard that does not answer', () => {
  /** Begins a purge beside a shard that takes the connection after `connectMs`, and never replies. */
  function besideSilent(connectMs: number) {
    const jobs = new ManualJobs();
    const { clock } = jobs;
    const shard = { slots: [[0, 99]], report: { name: 's2', term: 1 }, isLed: true };
    const connection = { ask: vi.fn(), close: vi.fn(), closed: false };
    const others = {
      all: () => [shard],
      connect: () => begun((done) => clock.after(connectMs, () => done(connection))),
      isSeeking: () => false,
    };
    const server = Object.assign(jobs, { monotonicMs: () => clock.nowMs, topology: { others } });
    const shards = new OtherShards(server as unknown as ServerHost);
    const outcomeAfter = jobs.start(shards.purge(INDEX, Infinity, () => []));
    const after = (ms: number): unknown => {
      for (let left = ms; left > 0; left -= 100) {
        outcomeAfter(100);
        shards.tick(clock.nowMs);
      }
      const outcome = outcomeAfter();
      return outcome instanceof Error ? outcome.message : outcome;
    };
    return { after, connection, shard };
  }

  test('is waited for while it reports a leader, and for three seconds more', () => {
    const { after, connection, shard } = besideSilent(0);
    expect(after(10_000)).toBe(WAITS);
    shard.isLed = false;
    expect(after(2800)).toBe(WAITS);
    expect(after(400)).toBe('TRYAGAIN shard s2 does not answer');
    expect(connection.close).toHaveBeenCalled();
  });

  test('gets no question on a connection that opens after the error', () => {
    const { after, connection, shard } = besideSilent(9000);
    shard.isLed = false;
    expect(after(3200)).toBe('TRYAGAIN shard s2 does not answer');
    after(7000);
    expect([connection.ask.mock.calls.length, connection.close.mock.calls.length]).toEqual([0, 1]);
  });
});
