// Refusals of the replay of older changes. test/e2e/changes.test.ts has the replay itself.
import { expect, test } from 'vitest';
import { OperationalError } from '../../src/base/errors.ts';
import type { LogFeed } from '../../src/base/interfaces/log-feed.ts';
import { GiB } from '../../src/base/limits.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { PastLog } from '../../src/features/changes/node/past-log.ts';
import type { OlderAnswer } from '../../src/features/changes/server/older-changes.ts';
import { NodeClock } from '../../src/platform/node-clock.ts';

const nothing = (): undefined => undefined;

const cutFeed: LogFeed = {
  clusterId: 'c',
  entries: () => ({
    [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(new OperationalError('LOG_CUT', 'the log is cut')) }),
  }),
  status: nothing,
  close: nothing,
};

function ask(dataBytes: number): Promise<OlderAnswer> {
  const log = new PastLog({
    clusterId: 'c',
    store: undefined,
    seeds: () => [],
    openFeed: () => cutFeed,
    availableBytes: () => GiB,
    definition: DEFINITION,
    clock: new NodeClock(),
    logger: { debug: nothing, info: nothing, warn: nothing, error: nothing },
  });
  const request = { start: { index: 5, record: 0 }, untilIndex: 100, firstIndex: 50, dataBytes };
  return new Promise((resolve) => log.ask(request, resolve));
}

test('without memory for a copy of the data, the answer says how much is needed', async () => {
  const answer = await ask(2 * GiB);
  expect(answer.kind === 'failed' && answer.reason).toMatch(/^a replay needs 2\.\d.* and this machine has 1/);
});

test('without a snapshot, a log that is cut leaves nothing older', async () => {
  expect(await ask(0)).toEqual({ kind: 'gone', oldest: undefined });
});
