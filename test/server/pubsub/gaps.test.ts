// A gap closes the connection: which clients are closed, when, and which are left alone.
import { describe, expect, test } from 'vitest';
import { MiB } from '../../../src/base/limits.ts';
import { encodeBatch, encodePublications } from '../../../src/server/pubsub/messages.ts';
import { ManualNode, type ManualSocket } from '../manual-node.ts';
import { heard, statOf, subscriber, Trio } from './trio.ts';

const closed = (clients: Readonly<Record<string, ManualSocket>>): string[] =>
  Object.keys(clients).filter((name) => clients[name]!.closing);

/** Connects clients of every kind that is sent more than replies. The node has a sentinel-port. */
function everyKind(node: ManualNode): Record<string, ManualSocket> {
  const redirecting = (...commands: string[]): ManualSocket[] => {
    const target = node.connect();
    target.send('CLIENT ID');
    const id = target.take().slice(1, -2);
    target.send(...commands);
    return [target, subscriber(node, `CLIENT TRACKING ON REDIRECT ${id}`)];
  };
  const [invalidations, redirects] = redirecting('SUBSCRIBE __redis__:invalidate');
  const [mixed, redirectsToMixed] = redirecting('SUBSCRIBE __redis__:invalidate c');
  const [silentTarget, redirectsToSilent] = redirecting('HELLO 3');
  const sentinelPort = node.connect(26379);
  sentinelPort.send('PSUBSCRIBE *');
  return {
    channel: subscriber(node),
    pattern: subscriber(node, 'PSUBSCRIBE +*'),
    shard: subscriber(node, 'SSUBSCRIBE c'),
    sentinelAndMore: subscriber(node, 'SUBSCRIBE +switch-master c'),
    mixed: mixed!,
    redirectsToMixed: redirectsToMixed!,
    tracking: subscriber(node, 'HELLO 3', 'CLIENT TRACKING ON'),
    invalidations: invalidations!,
    redirects: redirects!,
    silentTarget: silentTarget!,
    redirectsToSilent: redirectsToSilent!,
    sentinel: subscriber(node, 'SUBSCRIBE +switch-master +replica-reconf-done'),
    sentinelPort,
    monitor: subscriber(node, 'MONITOR'),
    plain: node.connect(),
  };
}

const SENTINEL_PORT = ['--sentinel-port', '26379'];
const SUBSCRIBERS = ['channel', 'pattern', 'shard', 'sentinelAndMore', 'mixed', 'redirectsToMixed'];
const CACHES = ['tracking', 'invalidations', 'redirects', 'silentTarget', 'redirectsToSilent'];

/** Delivers one publication of node 2. */
function receive(node: ManualNode, floor: number, first: number, boot = 1): void {
  const publication = { index: 0, kind: 'channel' as const, channel: Buffer.from('c'), message: Buffer.from('m') };
  const payload = encodePublications(boot, floor, first, encodeBatch([publication]), { acknowledged: 0, answered: 0 });
  node.deliver({ type: 'from-engine', from: 2, payload });
}

describe('skipped publications', () => {
  test('close subscribers, and the clients whose invalidations these get', () => {
    const trio = new Trio(...SENTINEL_PORT);
    const [, two, three] = trio.nodes;
    const [clients, elsewhere] = [everyKind(three), subscriber(two)];
    trio.cut(3, 1, 2);
    trio.publish(1, 'lost');
    trio.pass(11_000);
    expect(closed(clients)).toEqual([]);
    trio.mend();
    expect([closed(clients), elsewhere.closing]).toEqual([SUBSCRIBERS, false]);
    expect(statOf(three, 'pubsub_gap_disconnections')).toBe(SUBSCRIBERS.length);
    expect(trio.warnings.filter((line) => 'clients' in line)).toMatchObject([
      { nodeId: 3, clients: 6, reason: 'publications of n1 were lost' },
    ]);
    const again = subscriber(three);
    trio.pass(15_000);
    expect([trio.publish(1, 'next'), heard(again), again.closing]).toEqual([':3\r\n', ['next'], false]);
  });

  test('are none if the link comes back in time, or if nothing was published', () => {
    const trio = new Trio();
    const listener = subscriber(trio.nodes[2]);
    trio.cut(3, 1);
    trio.publish(1, 'late');
    trio.pass(9000);
    trio.mend();
    trio.cut(3, 1);
    trio.pass(20_000);
    trio.mend();
    trio.publish(1, 'next');
    expect([heard(listener), listener.closing]).toEqual([['late', 'next'], false]);
  });

  test("are noticed when the sender's queue overflows, before a later message is delivered", () => {
    const trio = new Trio();
    const [one, , three] = trio.nodes;
    const listener = subscriber(three);
    trio.cut(1, 2, 3);
    trio.publish(1, 'lost');
    const large = new Uint8Array(33 * MiB);
    for (let i = 0; i < 2; i++) {
      one.server.pubsub.publish('channel', Buffer.from('d'), large);
      one.clock.endTurn();
    }
    trio.publish(1, 'later');
    trio.mend();
    expect([heard(listener), listener.closing]).toEqual([[], true]);
  });

  test("are noticed when a node that lags has no room for its own clients' publications", () => {
    const trio = new Trio();
    const [one, , three] = trio.nodes;
    const listener = subscriber(three);
    one.noop();
    trio.publish(1, 'waits');
    three.deliver({ type: 'versions', others: [] });
    three.server.pubsub.publish('channel', Buffer.from('d'), new Uint8Array(65 * MiB));
    expect(listener.closing).toBe(false);
    three.connect().send('PUBLISH c lost');
    expect(listener.closing).toBe(true);
  });

  test('are noticed through a third node, while the sender stays out of reach', () => {
    const trio = new Trio();
    const listener = subscriber(trio.nodes[2]);
    trio.cut(1, 3);
    trio.publish(1, 'lost');
    trio.pass(1000);
    trio.cut(1, 2);
    trio.pass(11_000);
    expect(listener.closing).toBe(true);
  });

  test('are noticed when the sender has restarted with them unsent', () => {
    const node = ManualNode.leader();
    const listener = subscriber(node);
    receive(node, 1, 1);
    receive(node, 1, 1, 2);
    receive(node, 1, 3, 2);
    expect(listener.closing).toBe(false);
    receive(node, 1, 1, 3);
    expect([heard(listener), listener.closing]).toEqual([['m', 'm'], true]);
  });

  test.each([
    [1000, ['away', 'next'], false],
    [11_000, [], true],
  ])('reach a restarted node that was away for %i ms, or close its early subscribers', (awayMs, messages, isClosed) => {
    const trio = new Trio();
    trio.publish(1, 'before');
    trio.cut(3, 1, 2);
    trio.publish(1, 'away');
    trio.pass(awayMs);
    const listener = subscriber(trio.restart(3));
    trio.mend();
    trio.publish(1, 'next');
    expect([heard(listener), listener.closing]).toEqual([messages, isClosed]);
  });
});

describe('a subscriber that also sends commands', () => {
  function gapBehind(command: string): [ManualNode, ManualSocket] {
    const node = ManualNode.leader();
    receive(node, 1, 1);
    const client = subscriber(node, 'HELLO 3', 'SUBSCRIBE c');
    client.send(command);
    receive(node, 3, 3);
    client.send('INCR later');
    return [node, client];
  }

  test('gets the replies to those that have run, and nothing else', () => {
    const [node, client] = gapBehind('INCR n');
    expect(client.closing).toBe(false);
    expect([node.commitAll(), client.take(), client.closing]).toEqual([[1], ':1\r\n', true]);
  });

  test('is closed a second later if it is blocked', () => {
    const [node, client] = gapBehind('BLPOP q 0');
    node.commitAll();
    node.clock.pass(1000);
    expect([client.take(), client.closing]).toEqual(['', true]);
  });
});

test('an installed snapshot closes subscribers; clients that cache are told to drop everything', () => {
  const node = ManualNode.follower(...SENTINEL_PORT);
  const clients = everyKind(node);
  const ahead = ManualNode.follower();
  for (let i = 0; i < 5; i++) ahead.noop();
  const { appliedIndex: index, appliedTerm: term } = ahead.machine;
  node.noop();
  node.deliver({ type: 'restore', snapshot: { index, term, reference: new Uint8Array(0) } });
  node.restores[0]!.done(ahead.machine);
  node.install(index);
  expect(closed(clients)).toEqual(SUBSCRIBERS);
  expect(clients['tracking']!.take()).toBe('>2\r\n$10\r\ninvalidate\r\n_\r\n');
  expect(clients['invalidations']!.take()).toContain('__redis__:invalidate\r\n$-1\r\n');
});

describe('a node without a leader', () => {
  test('closes subscribers and clients that cache after five seconds, and again after five more', () => {
    const node = ManualNode.follower(...SENTINEL_PORT);
    const clients = everyKind(node);
    node.state('follower', 0, 2);
    node.clock.pass(4900);
    expect(closed(clients)).toEqual([]);
    node.clock.pass(300);
    expect(closed(clients)).toEqual([...SUBSCRIBERS, ...CACHES]);
    const again = subscriber(node);
    node.clock.pass(4000);
    expect(again.closing).toBe(false);
    node.clock.pass(1200);
    expect(again.closing).toBe(true);
  });

  test('is also one that keeps the name of a leader which it does not reach', () => {
    const node = ManualNode.follower();
    const listener = subscriber(node);
    node.othersRun(0);
    node.clock.pass(5200);
    expect(listener.closing).toBe(true);
  });

  test.each([
    [3, true],
    [1, false],
  ])('is also one of %i members whose log has failed, unless it is alone', (size, isClosed) => {
    const node = ManualNode.leader();
    const listener = subscriber(node);
    node.deliver({ type: 'members', members: node.server.options.members.slice(0, size) });
    node.deliver({ type: 'log-failed', reason: 'the disk is full', isLasting: false });
    node.clock.pass(5200);
    expect(listener.closing).toBe(isClosed);
  });

  test('waits for five election timeouts, if these are long', () => {
    const node = ManualNode.follower('--election-timeout-ms', '2000');
    const listener = subscriber(node);
    node.state('follower', 0, 2);
    node.clock.pass(9000);
    expect(listener.closing).toBe(false);
    node.clock.pass(1200);
    expect(listener.closing).toBe(true);
  });
});

test('failovers and a restart of the former leader close nobody', () => {
  const trio = new Trio(...SENTINEL_PORT);
  const [, two, three] = trio.nodes;
  const clients = everyKind(three);
  clients['channel']!.take();
  for (const term of [2, 3, 4]) {
    three.state('follower', 1, term);
    trio.publish(1, 'before');
    trio.cut(1, 2, 3);
    three.state('follower', 0, term);
    trio.publish(2, 'during');
    trio.pass(2000);
    three.state('follower', 2, term);
    trio.pass(11_000);
    trio.restart(1);
    trio.publish(1, 'after');
    trio.mend();
    expect(heard(clients['channel']!)).toEqual(['before', 'during', 'after']);
  }
  expect([closed(clients), statOf(two, 'pubsub_gap_disconnections')]).toEqual([[], 0]);
});
