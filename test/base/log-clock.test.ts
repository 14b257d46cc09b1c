// A wall clock that is wrong, on a node that follows and on one that leads: no key expires before its time.
import { expect, test } from 'vitest';
import { entryTimeMs } from '../../src/base/entry.ts';
import { CLOCK_AHEAD_MS_MAX, LogClock } from '../../src/base/log-clock.ts';
import { PeerClocks } from '../../src/log/consensus/peer-clocks.ts';
import { ManualNode } from '../server/manual-node.ts';

const HOUR_MS = 3_600_000;

/** It leads, has a key with an hour left, and has heard the others' clocks. */
function nodeWithKey(): ManualNode {
  const node = ManualNode.leader();
  const rightMs = node.clock.wallMs() - node.clock.monotonicMs();
  node.deliver({ type: 'clocks', majority: { withThisMs: rightMs, ofOthersMs: rightMs } });
  node.connect().send(`SET k v PX ${HOUR_MS}`);
  node.commitAll();
  return node;
}

function get(node: ManualNode): string {
  const client = node.connect();
  client.send('GET k');
  // A checkpoint may be on its way, and the key's deletion leaves behind it.
  node.commitAll();
  node.commitAll();
  return client.take();
}

test('a follower whose clock was wrong while somebody looked stamps as if it had not been, once it leads', () => {
  const node = nodeWithKey();
  node.state('follower', 2, 2);
  node.noop();
  node.clock.wallErrorMs = 2 * HOUR_MS;
  const client = node.connect();
  client.send('INFO');
  expect(client.take()).toContain('avg_ttl=');
  node.clock.wallErrorMs = 0;
  node.state('leader', 1, 3);
  node.noop();
  node.connect().send('SET other 1');
  expect(entryTimeMs(node.proposals[0]!.entry)).toBe(node.clock.wallMs());
  node.commitAll();
  expect(get(node)).toBe('$1\r\nv\r\n');
});

test('a leader whose clock runs away goes by those of the majority, and says by how much it is off', () => {
  const node = nodeWithKey();
  const rightMs = (): number => node.clock.wallMs() - node.clock.wallErrorMs;
  node.server.expiry.active = true;
  node.clock.wallErrorMs = 2 * HOUR_MS;
  node.clock.pass(500);
  node.connect().send('SET other 1');
  const [proposal] = node.proposals;
  expect(entryTimeMs(proposal!.entry) - rightMs()).toBeLessThanOrEqual(CLOCK_AHEAD_MS_MAX);
  node.commitAll();
  expect(get(node)).toBe('$1\r\nv\r\n');
  const client = node.connect();
  client.send('INFO raft');
  expect(client.take()).toContain(`clock_ahead_ms:${2 * HOUR_MS}\r\n`);
  // Log time goes on, and the key goes when its hour is over.
  node.server.expiry.active = false;
  node.clock.pass(HOUR_MS);
  expect(get(node)).toBe('$-1\r\n');
});

test('a leader whose clock jumps back goes on from the log', () => {
  const node = nodeWithKey();
  node.clock.wallErrorMs = -2 * HOUR_MS;
  node.clock.pass(HOUR_MS + 1);
  expect(get(node)).toBe('$-1\r\n');
});

test('a leader whose clock is behind stamps what the others have, though the log is old: no key loses time to the next leader', () => {
  const node = nodeWithKey();
  node.clock.wallErrorMs = -2 * HOUR_MS;
  node.clock.pass(5000);
  const rightMs = node.clock.wallMs() + 2 * HOUR_MS;
  // As after a start: what is applied late tells an earlier time.
  const late = new LogClock(node.clock);
  late.observe(rightMs - 3000);
  late.follow({ withThisMs: rightMs - node.clock.monotonicMs(), ofOthersMs: rightMs - node.clock.monotonicMs() });
  expect(late.nowMs()).toBe(rightMs);
  expect(late.aheadMs).toBe(-2 * HOUR_MS);
  // One other that is ahead moves nothing, and is no fault of this node.
  node.clock.wallErrorMs = 0;
  late.follow({
    withThisMs: rightMs + HOUR_MS - node.clock.monotonicMs(),
    ofOthersMs: rightMs - node.clock.monotonicMs(),
  });
  expect([late.nowMs(), late.aheadMs]).toEqual([rightMs, 0]);
});

test('the time that a majority of clocks has reached, this node counted or not', () => {
  const clocks = new PeerClocks();
  expect(clocks.majority([1], 1)).toEqual({ withThisMs: Infinity, ofOthersMs: -Infinity });
  expect(clocks.majority([1, 2, 3], 1)).toBeUndefined();
  for (const [node, wallMs] of [
    [2, 5000],
    [3, 100],
    [4, 90],
    [5, 80],
  ] as const)
    clocks.update(node, wallMs, 50);
  expect(clocks.majority([1, 2], 1)).toEqual({ withThisMs: 4950, ofOthersMs: -Infinity });
  expect(clocks.majority([1, 2, 3], 1)).toEqual({ withThisMs: 4950, ofOthersMs: 50 });
  // One of four that is wrong moves nothing.
  expect(clocks.majority([1, 2, 3, 4, 5], 1)).toEqual({ withThisMs: 50, ofOthersMs: 40 });
  clocks.lost(2);
  expect(clocks.majority([1, 2, 3], 1)).toEqual({ withThisMs: 50, ofOthersMs: -Infinity });
  clocks.lost(3);
  expect(clocks.majority([1, 2, 3], 1)).toBeUndefined();
});
