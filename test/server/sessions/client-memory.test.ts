// Clients that do not read what they have asked for.
import { describe, expect, test, vi } from 'vitest';
import { OUTPUT_ALLOWANCE_BYTES } from '../../../src/server/sessions/client-memory.ts';
import { ManualNode, resp, type ManualSocket } from '../manual-node.ts';

const MiB = 1024 * 1024;
const TEXT = 'x'.repeat(MiB);
const COMMANDS = 60;

/** Asks for so many MiB, as far as the node reads; what it does not read yet is given back. */
function ask(node: ManualNode, client: ManualSocket, commands = COMMANDS): () => boolean {
  let sent = 0;
  client.reads = false;
  const more = (): boolean => {
    while (sent < commands && !client.paused && !client.closing) {
      client.sendBytes(resp(['ECHO', TEXT]));
      sent++;
    }
    return sent === commands;
  };
  more();
  expect(node.server.sessions.size).toBeGreaterThan(0);
  return more;
}

describe('a client that does not read', () => {
  test('has all its commands taken, if it takes nothing meanwhile', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    const more = ask(node, client);
    expect(client.bufferedBytes).toBeLessThan(OUTPUT_ALLOWANCE_BYTES + 2 * MiB);
    for (let checks = 0; !more(); checks++) {
      expect(checks, 'it waits for ever').toBeLessThan(20);
      node.clock.pass(100);
    }
    node.clock.pass(1000);
    expect(client.bufferedBytes).toBeGreaterThan(COMMANDS * MiB);
    // The next time it begins anew.
    client.drain();
    ask(node, client);
    expect(client.bufferedBytes).toBeLessThan(OUTPUT_ALLOWANCE_BYTES + 2 * MiB);
  });

  test('is read no further while it takes some of its replies', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    const more = ask(node, client);
    for (let i = 0; i < 50; i++) {
      client.takeSome(1000);
      node.clock.pass(100);
      expect(more()).toBe(false);
    }
    expect(client.bufferedBytes).toBeLessThan(OUTPUT_ALLOWANCE_BYTES + 2 * MiB);
  });

  test('is closed at client-output-buffer-limit', () => {
    const node = ManualNode.leader('--client-output-buffer-limit', 'normal', '40mb', '0', '0');
    const client = node.connect();
    const more = ask(node, client);
    for (let checks = 0; !client.closing && checks < 20; checks++) {
      node.clock.pass(100);
      more();
    }
    expect(client.closing).toBe(true);
    expect(client.bufferedBytes).toBeLessThan(50 * MiB);
  });
});

describe('maxmemory-clients', () => {
  test('closes who holds most, and nobody who is to be spared', () => {
    const node = ManualNode.leader('--maxmemory-clients', '30mb');
    const [spared, small, large] = [node.connect(), node.connect(), node.connect()] as [
      ManualSocket,
      ManualSocket,
      ManualSocket,
    ];
    spared.send('CLIENT NO-EVICT on');
    ask(node, spared, 14);
    ask(node, small, 8);
    ask(node, large, 12);
    node.clock.pass(200);
    expect([spared.closing, small.closing, large.closing]).toEqual([false, false, true]);
    expect(node.server.stats.evictedClients).toBe(1);
  });

  test('is a share of maxmemory, or of the machine', () => {
    const bytesMax = (...directives: string[]): number => ManualNode.leader(...directives).server.clientMemory.bytesMax;
    expect(bytesMax('--maxmemory-clients', '5%', '--maxmemory', '1gb')).toBe(Math.floor(1024 * MiB * 0.05));
    expect(bytesMax('--maxmemory-clients', '1gb')).toBe(1024 * MiB);
    expect(bytesMax()).toBe(Infinity);
    expect(() => ManualNode.leader('--maxmemory-clients', '101%')).toThrow(
      /percentage argument must be less or equal to 100/,
    );
  });
});

describe('a client’s watches and subscriptions count as its memory', () => {
  const long = 'x'.repeat(MiB / 4);

  test.each([
    ['WATCH', ['UNWATCH']],
    ['SUBSCRIBE', ['UNSUBSCRIBE']],
    ['PSUBSCRIBE', ['PUNSUBSCRIBE']],
  ])('%s', (command, end) => {
    const node = ManualNode.leader('--maxmemory-clients', '8mb');
    const client = node.connect();
    const other = node.connect();
    const take = (names: number): void => {
      for (let i = 0; i < names; i++) client.sendBytes(resp([command, `${i}${long}`]));
      node.clock.pass(200);
    };
    take(10);
    take(10);
    expect(client.closing).toBe(false);
    client.sendBytes(resp(end));
    node.clock.pass(200);
    expect([...node.server.sessions.values()].map(({ info }) => info.totalBytes)).toEqual([0, 0]);
    take(20);
    expect([client.closing, other.closing]).toEqual([true, false]);
  });
});

test('subscribers that a script would have sent more than there is room for are let go before it is copied', () => {
  const node = ManualNode.leader('--client-output-buffer-limit', 'pubsub', '0', '0', '0');
  vi.spyOn(node.server.clientMemory, 'roomBytes', 'get').mockReturnValue(40 * MiB);
  const subscribers = Array.from({ length: 20 }, () => node.connect());
  for (const subscriber of subscribers) {
    subscriber.send('SUBSCRIBE c');
    subscriber.reads = false;
  }
  const client = node.connect();
  client.sendBytes(resp(['EVAL', 'for i = 1, 10 do redis.call("PUBLISH", "c", ARGV[1]) end return 1', '0', TEXT]));
  node.commitAll();
  expect(client.take()).toBe(':1\r\n');
  const left = subscribers.filter(({ closing }) => !closing);
  expect(left.length).toBeGreaterThan(1);
  expect(left.length * 10).toBeLessThanOrEqual(40 + 64);
  vi.restoreAllMocks();
});
