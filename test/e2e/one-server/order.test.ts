// The order of commands on a follower, as a client of a single Redis would see it. A stall or an election voids a trial,
// never the test: the exact claims are in test/server/sessions/catch-up.test.ts and shared-tickets.test.ts.
import { expect, test } from 'vitest';
import { sharedCluster } from '../lib/cluster.ts';
import type { TestNode } from '../lib/node-process.ts';
import { encodeCommand, ErrorReply, type RespClient } from '../lib/resp.ts';
import { until } from '../lib/until.ts';

const cluster = sharedCluster();

const follower = async (): Promise<TestNode> => (await cluster().followers())[0]!;
const missedOn = async (node: TestNode): Promise<unknown> => (await node.info('stats')).get('missed_catch_ups');

/** Sends the command without awaiting its reply, which `onMessage` then gets. */
const post = (client: RespClient, ...args: string[]): Promise<void> =>
  client.writeRaw(Buffer.from(encodeCommand(args)));

/** Returns the kinds of all that the client gets from now on, up to the confirmation of an UNSUBSCRIBE. */
function untilUnsubscribed(client: RespClient): Promise<string[]> {
  const kinds: string[] = [];
  return new Promise((resolve) => {
    void client.closed.then(() => resolve([...kinds, 'closed']));
    client.onMessage = (message) => {
      kinds.push((message as string[])[0]!);
      if (kinds.at(-1) === 'unsubscribe') resolve(kinds);
    };
  });
}

test('300 pairs of ZINCRBY and ZREVRANK take at most 60 entries', async () => {
  const members = Array.from({ length: 300 }, (_, i) => i + 1);
  let trials = 0;
  let entries = 0;
  // A busy node reads the pipeline in many short turns, and each of them may have an entry.
  const wanted = (): string => `a pipeline without an error in at most 60 entries; the last one took ${entries}`;
  const replies = await until(wanted, async () => {
    const [node, key] = [await follower(), `board:${trials++}`];
    const before = await node.appliedIndex();
    // Each member takes the lead, and the next write would take it away.
    const pairs = members.flatMap((n) => [
      ['ZINCRBY', key, n, n],
      ['ZREVRANK', key, n],
    ]);
    const all = await node.withClient((client) => client.pipeline(pairs));
    if (all.some((reply) => reply instanceof ErrorReply)) return undefined;
    entries = (await node.appliedIndex()) - before;
    return entries <= 60 && all;
  });
  expect(replies).toEqual(members.flatMap((n) => [String(n), 0]));
});

test("an UNSUBSCRIBE comes after the message of another client's transaction", async () => {
  const trial = async (): Promise<string[] | undefined> => {
    const [leader, node] = [await cluster().leader(), await follower()];
    const missed = await missedOn(node);
    const kinds = await node.withClient(async (listener) => {
      await listener.ask('SUBSCRIBE', 'news');
      const heard = untilUnsubscribed(listener);
      return leader.withClient(async (publisher) => {
        const replies = await publisher.pipeline([['MULTI'], ['PUBLISH', 'news', 'hello'], ['EXEC']]);
        await post(listener, 'UNSUBSCRIBE');
        return Array.isArray(replies[2]) ? heard : undefined;
      });
    });
    return kinds?.includes('closed') === false && (await missedOn(node)) === missed ? kinds : undefined;
  };
  // A void trial's message may still come, so only a lost message counts.
  for (let i = 0; i < 40; i++) expect(await until('a trial in which no wait is given up', trial)).toContain('message');
});

test('a SUBSCRIBE that is not awaited is in time for a PUBLISH on the leader, even behind a command that waits', async () => {
  const TRIALS = 20;
  let lost = 0;
  // The two commands race on a single Redis too. A SUBSCRIBE that waited for a round would lose most of these races.
  await until(
    () => `a series with at most two lost messages; the last one lost ${lost} of ${TRIALS}`,
    async () => {
      const [leader, node] = [await cluster().leader(), await follower()];
      lost = 0;
      await leader.withClient(async (publisher) => {
        for (let i = 0; i < TRIALS; i++)
          await node.withClient(async (listener) => {
            await listener.ask('PING');
            await post(listener, 'PUBLISH', 'other', 'hello');
            await post(listener, 'SUBSCRIBE', `unawaited:${i}`);
            if ((await publisher.ask('PUBLISH', `unawaited:${i}`, 'hello')) === 0) lost++;
          });
      });
      return lost <= 2;
    },
  );
});
